//! Finding where matches begin and end by automata, for patterns without lookaround and back references.

use std::cell::RefCell;

use regex_automata::{
    Anchored, Input, MatchKind,
    hybrid::dfa::{Cache, DFA},
    meta,
    nfa::thompson,
};
use regex_syntax::hir::Hir;

/// Bytes an automaton may take: enough for large counted repetitions, too little to hurt.
const AUTOMATON_BYTES: usize = 16 << 20;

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

    pub(super) fn is_match(&self, text: &str) -> bool {
        self.first.is_match(text)
    }

    /// The first match from a place on; an error if the automata cannot tell.
    pub(super) fn find_at(&self, text: &str, start: usize) -> Result<Option<(usize, usize)>, ()> {
        let Some(first) = self.first.search(&Input::new(text).span(start..text.len())) else { return Ok(None) };
        let input = Input::new(text).range(first.start()..).anchored(Anchored::Yes).earliest(self.short);
        let end = self.all.try_search_fwd(&mut self.cache.borrow_mut(), &input).map_err(drop)?;
        end.map(|end| Some((first.start(), end.offset()))).ok_or(())
    }
}
