//! Reading the posting lists of an inverted index: for each term, the rows that have it.
//!
//! All lists are read in turns, more of each every time, until those that have ended bound the answer. So a search for a rare
//! and a common word costs what the rare one costs, without statistics that say which is which.
//!
//! Does not: read. It says which span is next, and takes the answer.

use bytes::Bytes;
use proto::kv::Span;

/// Entries of each list in the first turn, and in those that are largest: as many as one answer of a shard has.
const FIRST_ENTRIES: u32 = 256;
const TURN_ENTRIES_MAX: u32 = 16_384;
/// Entries of all lists together, some tens of megabytes. Beyond it the table is read instead.
const ENTRIES_MAX: usize = if cfg!(test) { 4096 } else { 1 << 19 };

/// Things joined by AND and OR.
#[derive(Clone, Debug)]
pub(super) enum Formula<T> {
    One(T),
    /// Never empty.
    All(Vec<Formula<T>>),
    Any(Vec<Formula<T>>),
}

impl<T> Formula<T> {
    /// All of some parts, of which `None` is one that nothing is known of.
    pub(super) fn all(parts: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        let known: Vec<Self> = parts.into_iter().flatten().collect();
        (!known.is_empty()).then_some(Self::All(known))
    }

    /// Any of such parts.
    pub(super) fn any(parts: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        parts.into_iter().collect::<Option<_>>().map(Self::Any)
    }

    fn map<U>(self, change: &mut impl FnMut(T) -> U) -> Formula<U> {
        match self {
            Self::One(one) => Formula::One(change(one)),
            Self::All(parts) => Formula::All(parts.into_iter().map(|part| part.map(change)).collect()),
            Self::Any(parts) => Formula::Any(parts.into_iter().map(|part| part.map(change)).collect()),
        }
    }
}

/// A search under way.
#[derive(Clone, Debug)]
pub struct Postings {
    /// Over positions in `lists`.
    formula: Formula<usize>,
    lists: Vec<List>,
    /// The lists whose turn is still to come.
    waiting: Vec<usize>,
    turn_entries: u32,
    entries: usize,
}

#[derive(Clone, Debug)]
struct List {
    /// What is not read yet.
    rest: Option<Span>,
    /// Keys of rows.
    rows: Vec<Bytes>,
}

impl Postings {
    pub(super) fn new(spans: Formula<Span>) -> Self {
        let mut lists = Vec::new();
        let formula = spans.map(&mut |span| {
            lists.push(List { rest: Some(span), rows: Vec::new() });
            lists.len() - 1
        });
        Self { formula, waiting: (0..lists.len()).collect(), lists, turn_entries: FIRST_ENTRIES, entries: 0 }
    }

    /// Everything that may still be read.
    pub fn spans(&self) -> impl Iterator<Item = &Span> {
        self.lists.iter().filter_map(|list| list.rest.as_ref())
    }

    /// The span to read next, and how many entries of it; `None` when the search has ended.
    pub fn next_read(&mut self) -> Option<(Span, u32)> {
        if self.waiting.is_empty() {
            self.waiting = self.needed(&self.formula);
            self.turn_entries = (self.turn_entries * 4).min(TURN_ENTRIES_MAX);
        }
        let next = self.waiting.last().filter(|_| self.entries <= ENTRIES_MAX)?;
        Some((self.lists[*next].rest.clone()?, self.turn_entries))
    }

    /// Takes the values of the entries that were read, and what is left of their span.
    pub fn take(&mut self, rows: impl IntoIterator<Item = Bytes>, rest: Option<Span>) {
        let Some(read) = self.waiting.pop() else { return };
        let list = &mut self.lists[read];
        self.entries -= list.rows.len();
        list.rows.extend(rows);
        self.entries += list.rows.len();
        list.rest = rest;
    }

    /// Keys of the rows that may have what is wanted, ascending and each once; `None` if they are too many.
    pub fn finish(mut self) -> Option<Vec<Bytes>> {
        rows_of(&self.formula, &mut self.lists)
    }

    /// The lists that have to be read on before something bounds a formula.
    fn needed(&self, formula: &Formula<usize>) -> Vec<usize> {
        let each = |parts: &[Formula<usize>]| -> Vec<_> { parts.iter().map(|part| self.needed(part)).collect() };
        match formula {
            Formula::One(list) => self.lists[*list].rest.iter().map(|_| *list).collect(),
            Formula::Any(parts) => each(parts).concat(),
            Formula::All(parts) => {
                let needed = each(parts);
                if needed.iter().any(Vec::is_empty) { Vec::new() } else { needed.concat() }
            }
        }
    }
}

fn rows_of(formula: &Formula<usize>, lists: &mut [List]) -> Option<Vec<Bytes>> {
    match formula {
        Formula::One(list) => lists[*list].rest.is_none().then(|| in_order(std::mem::take(&mut lists[*list].rows))),
        Formula::Any(parts) => {
            let each: Vec<Vec<Bytes>> = parts.iter().map(|part| rows_of(part, lists)).collect::<Option<_>>()?;
            Some(in_order(each.into_iter().flatten().collect()))
        }
        Formula::All(parts) => parts.iter().filter_map(|part| rows_of(part, lists)).reduce(|mut rows, others| {
            rows.retain(|row| others.binary_search(row).is_ok());
            rows
        }),
    }
}

fn in_order(mut rows: Vec<Bytes>) -> Vec<Bytes> {
    rows.sort_unstable();
    rows.dedup();
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: u32 = 100_000;

    fn key(row: u32) -> Bytes {
        Bytes::copy_from_slice(&row.to_be_bytes())
    }

    /// The list of the rows whose numbers are multiples of `step`, from a row on.
    fn span(step: u32, from: u32) -> Span {
        Span { start: key(from), end: key(step) }
    }

    fn multiples(step: u32) -> Formula<Span> {
        Formula::One(span(step, 0))
    }

    /// The rows that are found, and how many entries were read.
    fn search(formula: Formula<Span>) -> (Option<Vec<Bytes>>, usize) {
        let number = |key: &Bytes| u32::from_be_bytes(key[..].try_into().expect("four bytes"));
        let mut postings = Postings::new(formula);
        while let Some((rest, entries)) = postings.next_read() {
            let (from, step) = (number(&rest.start), number(&rest.end));
            let to = ROWS.min(from + step * entries);
            postings.take((from..to).step_by(step as usize).map(key), (to < ROWS).then(|| span(step, to)));
        }
        let entries = postings.entries;
        (postings.finish(), entries)
    }

    fn rows(holds: impl Fn(&u32) -> bool) -> Option<Vec<Bytes>> {
        Some((0..ROWS).filter(holds).map(key).collect())
    }

    #[test]
    fn lists_that_have_ended_are_intersected_and_united() {
        let either = Formula::Any(vec![multiples(3000), multiples(5000)]);
        assert_eq!(search(either.clone()).0, rows(|row| row % 3000 == 0 || row % 5000 == 0));
        let both = Formula::All(vec![either, multiples(2000)]);
        assert_eq!(search(both).0, rows(|row| row % 6000 == 0 || row % 10_000 == 0));
        assert_eq!(search(Formula::Any(Vec::new())).0, rows(|_| false));
    }

    #[test]
    fn a_common_term_beside_a_rare_one_is_not_read_to_its_end() {
        let (found, entries) = search(Formula::All(vec![multiples(1), multiples(100)]));
        assert_eq!(found, rows(|row| row % 100 == 0));
        assert!(entries < 2500, "{entries} entries were read");
    }

    #[test]
    fn too_many_entries_end_the_search() {
        let (found, entries) = search(Formula::Any(vec![multiples(1), multiples(100)]));
        assert_eq!(found, None);
        assert!(entries <= ENTRIES_MAX + TURN_ENTRIES_MAX as usize, "{entries} entries were read");
    }
}
