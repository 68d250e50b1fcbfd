//! Finding where matches begin and end by automata, for patterns without lookaround and back references.

use std::cell::RefCell;

use regex_automata::{
    Anchored, Input, MatchKind,
    hybrid::dfa::{Cache, DFA},
    meta,
    nfa::thompson,
};
use regex_syntax::hir::Hir;

use crate::interrupt::Polled;

/// Bytes an automaton may take: enough for large counted repetitions, too little to hurt.
const AUTOMATON_BYTES: usize = 16 << 20;
/// States times bytes that the library may search in one go. At worst it visits every state for every byte, at some nanoseconds each.
const UNPOLLED_STEPS_MAX: usize = 1 << 25;

/// The automata of a pattern.
#[derive(Debug)]
pub(super) struct Search {
    /// Finds where a match begins.
    first: meta::Regex,
    /// Finds where it may end.
    all: DFA,
    cache: RefCell<Cache>,
    short: bool,
}

impl Search {
    /// Automata for a language; `None` if they would be too large.
    pub(super) fn new(language: &Hir, short: bool) -> Option<Self> {
        let config = meta::Config::new().nfa_size_limit(Some(AUTOMATON_BYTES)).utf8_empty(true);
        let first = meta::Builder::new().configure(config).build_from_hir(language).ok()?;
        let config = thompson::Config::new().nfa_size_limit(Some(AUTOMATON_BYTES));
        let nfa = thompson::Compiler::new().configure(config).build_from_hir(language).ok()?;
        let config = DFA::config().match_kind(MatchKind::All).unicode_word_boundary(true);
        let all = DFA::builder().configure(config).build_from_nfa(nfa).ok()?;
        let cache = RefCell::new(all.create_cache());
        Some(Self { first, all, cache, short })
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.first.memory_usage() + self.all.get_nfa().memory_usage()
    }

    pub(super) fn is_match(&self, text: &str) -> bool {
        if self.is_long(text.len())
            && let Ok(end) = self.end(text, 0, Anchored::No, true)
        {
            return end.is_some();
        }
        self.first.is_match(text)
    }

    /// The first match from a place on; an error if the automata cannot tell.
    pub(super) fn find_at(&self, text: &str, start: usize) -> Result<Option<(usize, usize)>, ()> {
        if self.is_long(text.len() - start)
            && let Ok(found) = self.find_by_steps(text, start)
        {
            return Ok(found);
        }
        let Some(first) = self.first.search(&Input::new(text).span(start..text.len())) else { return Ok(None) };
        let end = self.end(text, first.start(), Anchored::Yes, self.short)?;
        end.map(|end| Some((first.start(), end))).ok_or(())
    }

    fn is_long(&self, bytes: usize) -> bool {
        bytes.saturating_mul(self.all.get_nfa().states().len()) > UNPOLLED_STEPS_MAX
    }

    /// The same in a way that can be interrupted. No match begins behind the nearest end of any.
    fn find_by_steps(&self, text: &str, start: usize) -> Result<Option<(usize, usize)>, ()> {
        let Some(nearest) = self.end(text, start, Anchored::No, true)? else { return Ok(None) };
        for from in (start..=nearest).filter(|from| text.is_char_boundary(*from)) {
            if let Some(end) = self.end(text, from, Anchored::Yes, self.short)? {
                return Ok(Some((from, end)));
            }
        }
        Err(())
    }

    /// The nearest or the farthest end of a match. The automaton cannot tell at a word's boundary that is not ASCII.
    fn end(&self, text: &str, from: usize, anchored: Anchored, nearest: bool) -> Result<Option<usize>, ()> {
        let (input, cache) = (Input::new(text).range(from..).anchored(anchored), &mut *self.cache.borrow_mut());
        let (mut state, mut end) = (self.all.start_state_forward(cache, &input).map_err(drop)?, None);
        for (at, byte) in (from..).zip(&text.as_bytes()[from..]).polled() {
            // A match shows one byte late.
            state = self.all.next_state(cache, state, *byte).map_err(drop)?;
            end = if state.is_match() { Some(at) } else { end };
            if state.is_quit() {
                return Err(());
            }
            if state.is_dead() || (nearest && end.is_some()) {
                return Ok(end);
            }
        }
        let state = self.all.next_eoi_state(cache, state).map_err(drop)?;
        Ok(if state.is_match() { Some(text.len()) } else { end })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_find_what_the_library_finds() {
        let patterns = ["a*b", "abc|b", "^b", "(?m)^b|a$", "b*", "é+a?", "a.*c|b", "", "(ab)*c$"];
        let texts = (0..5_usize.pow(4)).map(|number| {
            [1, 5, 25, 125].map(|unit| ['a', 'b', 'c', 'é', '\n'][number / unit % 5]).iter().collect::<String>()
        });
        for (pattern, short) in patterns.into_iter().flat_map(|pattern| [(pattern, false), (pattern, true)]) {
            let search = Search::new(&regex_syntax::parse(pattern).expect("a pattern"), short).expect("it is small");
            for text in texts.clone() {
                for start in (0..=text.len()).filter(|start| text.is_char_boundary(*start)) {
                    assert_eq!(search.find_by_steps(&text, start), search.find_at(&text, start), "{pattern} {text:?}");
                }
            }
        }
    }
}
