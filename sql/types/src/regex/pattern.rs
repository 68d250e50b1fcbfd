//! Compiled patterns and their cache.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use sql_error::SqlResult;

use super::{
    Options,
    dissect::{Dissection, Groups},
    machine::{Machine, Text, Wanted},
    parse::parse,
    search::Search,
    tree::{Builder, Node},
};
use crate::interrupt;

/// Patterns kept compiled in a thread: PostgreSQL keeps as many.
const CACHED_MAX: usize = 32;
/// Their memory, apart from the newest one's.
const CACHED_BYTES_MAX: usize = 8 << 20;
/// About what the tree takes for a byte of the pattern.
const TREE_BYTES: usize = 256;

/// Start and end of the match and of each group, in bytes.
pub type Places = Vec<Option<(usize, usize)>>;

/// A compiled pattern.
#[derive(Debug)]
pub struct Pattern {
    tree: Node,
    groups: usize,
    ignore_case: bool,
    /// Matches must be taken apart to know whether they are any.
    back: bool,
    /// Absent where automata do not help.
    search: Option<Search>,
}

impl Pattern {
    fn new(pattern: &str, options: Options) -> SqlResult<Self> {
        let parsed = parse(pattern, options)?;
        let tree = Builder::build(&parsed.branches, parsed.groups)?;
        let plain = !parsed.back && !parsed.looks;
        let language = if plain { tree.language.to_hir() } else { None };
        let search = language.and_then(|language| Search::new(&language, tree.traits.is_short()));
        if search.is_none() {
            // Says so at once if it is too large.
            tree.program()?;
        }
        Ok(Self { tree, groups: parsed.groups, ignore_case: parsed.options.ignore_case, back: parsed.back, search })
    }

    /// Number of groups.
    pub fn groups(&self) -> usize {
        self.groups
    }

    /// Whether there is a match anywhere.
    pub fn is_match(&self, text: &str) -> SqlResult<bool> {
        match &self.search {
            Some(search) => Ok(search.is_match(text)),
            None => Ok(self.find_at(text, 0)?.is_some()),
        }
    }

    /// The first match from a place on.
    pub fn find_at(&self, text: &str, start: usize) -> SqlResult<Option<Places>> {
        if start > text.len() {
            return Ok(None);
        }
        interrupt::check()?;
        match self.search.as_ref().map(|search| search.find_at(text, start)) {
            Some(Ok(None)) => Ok(None),
            Some(Ok(Some((from, to)))) if self.groups == 0 => Ok(Some(vec![Some((from, to))])),
            Some(Ok(Some((from, to)))) => self.groups_between(text, from, to).map(Some),
            Some(Err(())) | None => self.find_by_machine(text, start),
        }
    }

    /// Every match; after an empty one the search goes on a character further.
    pub fn find_all(&self, text: &str) -> SqlResult<Vec<Places>> {
        let mut all = Vec::new();
        let mut start = 0;
        while let Some(places) = self.find_at(text, start)? {
            let Some((from, to)) = places[0] else { break };
            start = if from == to { next_character(text, to) } else { to };
            all.push(places);
        }
        Ok(all)
    }

    /// The groups of a match that automata have found.
    fn groups_between(&self, text: &str, from: usize, to: usize) -> SqlResult<Places> {
        let chars: Vec<char> = text[from..to].chars().collect();
        let around = Text { chars: &chars, before: text[..from].chars().next_back(), after: text[to..].chars().next() };
        let groups = self.dissect(&mut Machine::default(), around, 0, chars.len())?;
        Ok(in_bytes(&groups.unwrap_or_default(), &chars, from, self.groups))
    }

    fn dissect(&self, machine: &mut Machine, text: Text<'_>, from: usize, to: usize) -> SqlResult<Option<Groups>> {
        let groups = vec![None; self.groups + 1];
        let mut dissection = Dissection { machine, text, ignore_case: self.ignore_case, groups };
        let fits = dissection.fits(&self.tree, from, to)?;
        dissection.groups[0] = Some((from, to));
        Ok(fits.then_some(dissection.groups))
    }

    /// Tries every beginning, and every end that the pattern may have there in the order it prefers.
    fn find_by_machine(&self, text: &str, start: usize) -> SqlResult<Option<Places>> {
        let chars: Vec<char> = text.chars().collect();
        let whole = Text { chars: &chars, before: None, after: None };
        let mut machine = Machine::default();
        let program = self.tree.program()?;
        let short = self.tree.traits.is_short();
        let first = text[..start].chars().count();
        // The nearest end of what looked like a match and was none, with what lies before it.
        let mut refused = None;
        for from in first..=chars.len() {
            // PostgreSQL does not look at the empty text behind the last character once it has begun anew there.
            if from == chars.len() && refused.is_some_and(|end: usize| end + 1 == from) {
                break;
            }
            let (mut nearest, mut farthest) = (from, chars.len());
            loop {
                let wanted = if short { Wanted::Shortest(nearest) } else { Wanted::Longest };
                let Some(to) = machine.end(program, whole, from, farthest, wanted)? else { break };
                if self.groups == 0 || !self.back {
                    let groups = self.dissect(&mut machine, whole, from, to)?.unwrap_or_default();
                    return Ok(Some(in_bytes(&groups, &chars, 0, self.groups)));
                }
                if let Some(groups) = self.dissect(&mut machine, whole, from, to)? {
                    return Ok(Some(in_bytes(&groups, &chars, 0, self.groups)));
                }
                refused = match refused {
                    Some(end) if from <= end => Some(end.min(to)),
                    _ => Some(to),
                };
                if to == if short { chars.len() } else { from } {
                    break;
                }
                (nearest, farthest) = if short { (to + 1, farthest) } else { (from, to - 1) };
            }
        }
        Ok(None)
    }
}

/// Places in characters as places in bytes, from that of the first character on.
fn in_bytes(groups: &Groups, chars: &[char], first: usize, count: usize) -> Places {
    let byte = |at: usize| first + chars[..at].iter().map(|c| c.len_utf8()).sum::<usize>();
    let place = |group: Option<&Option<(usize, usize)>>| group.copied().flatten().map(|(a, b)| (byte(a), byte(b)));
    (0..=count).map(|group| place(groups.get(group))).collect()
}

/// The place after the character at a place; beyond the end after the last.
pub fn next_character(text: &str, at: usize) -> usize {
    at + text[at..].chars().next().map_or(1, char::len_utf8)
}

thread_local! {
    static CACHE: RefCell<VecDeque<(String, Options, Rc<Pattern>)>> = const { RefCell::new(VecDeque::new()) };
}

/// The compiled form of a pattern: 2201B if it is none.
pub fn compile(pattern: &str, options: Options) -> SqlResult<Rc<Pattern>> {
    let options = Options { global: false, ..options };
    CACHE.with_borrow_mut(|cache| {
        if let Some(at) = cache.iter().position(|(known, with, _)| known == pattern && *with == options) {
            // The one asked for last stays longest.
            cache.swap(0, at);
            return Ok(cache[0].2.clone());
        }
        let compiled = Rc::new(Pattern::new(pattern, options)?);
        cache.push_front((pattern.to_owned(), options, compiled.clone()));
        let mut bytes = 0;
        let fits = |(known, _, compiled): &&(String, Options, Rc<Pattern>)| {
            bytes += known.len() * TREE_BYTES + compiled.search.as_ref().map_or(0, Search::memory_bytes);
            bytes <= CACHED_BYTES_MAX
        };
        let older = cache.iter().skip(1).take(CACHED_MAX - 1).take_while(fits).count();
        cache.truncate(1 + older);
        Ok(compiled)
    })
}
