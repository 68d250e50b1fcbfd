//! Searching several lists of rows for those that a formula of ANDs and ORs wants. A list is a span of an index: the posting list
//! of a term, or a range.
//!
//! All lists are read in turns, more of each every time, until those that have ended bound the answer. So a search for a rare
//! and a common value costs what the rare one costs, without statistics that say which is which.
//!
//! Does not: read. It says which spans are next, and takes the answers.

use bytes::Bytes;
use kv::{KeyValue, SPANS_AT_ONCE_MAX};
use proto::kv::Span;

/// Entries of each list in the first turn, and in those that are largest: as many as one answer of a shard has.
const FIRST_ENTRIES: u32 = 64;
const TURN_ENTRIES_MAX: u32 = 16_384;

/// Parts into which a turn's entries are divided at most, among the spans of one range or list of values.
const SHARES_MAX: usize = 32;

/// Lists that share a round trip, although the first might have spared reading the others.
const REMOTE_LISTS: usize = 8;

/// Entries of all lists together, some tens of megabytes. Beyond it the table is read instead.
const ENTRIES_MAX: usize = if cfg!(test) { 4096 } else { 1 << 19 };

/// With so few entries, fetching their rows is cheaper than reading another list to rule some out.
const FEW: usize = 32;

/// Things joined by AND and OR.
#[derive(Clone, Debug)]
pub(super) enum Formula<T> {
    One(T),
    /// Never empty.
    All(Vec<Formula<T>>),
    Any(Vec<Formula<T>>),
    /// So many of the parts or more; at least one.
    AtLeast(usize, Vec<Formula<T>>),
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

    /// Whether no list can spare the reading of another, so that nothing is lost by reading them at once.
    fn needs_every_list(&self) -> bool {
        match self {
            Self::One(_) => true,
            Self::Any(parts) => parts.iter().all(Self::needs_every_list),
            Self::All(parts) | Self::AtLeast(_, parts) => matches!(&parts[..], [part] if part.needs_every_list()),
        }
    }

    fn map<U>(self, change: &mut impl FnMut(T) -> U) -> Formula<U> {
        let mut each = |parts: Vec<Self>| parts.into_iter().map(|part| part.map(change)).collect();
        match self {
            Self::All(parts) => Formula::All(each(parts)),
            Self::Any(parts) => Formula::Any(each(parts)),
            Self::AtLeast(count, parts) => Formula::AtLeast(count, each(parts)),
            Self::One(one) => Formula::One(change(one)),
        }
    }
}

/// A search under way.
#[derive(Clone, Debug)]
pub struct Postings {
    /// Over positions in `lists`.
    formula: Formula<usize>,
    lists: Vec<List>,
    /// The lists whose turn is still to come, the next one last.
    waiting: Vec<usize>,
    turn_entries: u32,
    entries: usize,
}

#[derive(Clone, Debug)]
pub(super) struct List {
    /// What is not read yet.
    rest: Option<Span>,
    /// The span is one of rows, not of index entries.
    of_rows: bool,
    /// How many lists share the entries of a turn with it, itself included.
    shares: usize,
    /// Keys of rows.
    rows: Vec<Bytes>,
}

impl List {
    pub(super) fn new(span: Span, of_rows: bool) -> Self {
        Self { rest: Some(span), of_rows, shares: 1, rows: Vec::new() }
    }

    /// The same as one of so many spans that stand for one condition.
    pub(super) fn among(self, spans: usize) -> Self {
        Self { shares: spans.clamp(1, SHARES_MAX), ..self }
    }
}

impl Postings {
    pub(super) fn new(formula: Formula<List>) -> Self {
        let mut lists = Vec::new();
        let formula = formula.map(&mut |list| {
            lists.push(list);
            lists.len() - 1
        });
        Self { formula, waiting: (0..lists.len()).rev().collect(), lists, turn_entries: FIRST_ENTRIES, entries: 0 }
    }

    /// The spans to read next, and how many entries of each; none when the search has ended. `is_remote` says that each
    /// call may cost a round trip.
    pub fn next_reads(&mut self, is_remote: bool) -> Vec<(Span, u32)> {
        let has_few = self.entries <= FEW && self.lists.len() <= FEW && self.needed(&self.formula).is_empty();
        if has_few || self.entries > ENTRIES_MAX {
            return Vec::new();
        }
        if self.waiting.is_empty() {
            self.waiting = self.needed(&self.formula);
            self.waiting.reverse();
            self.turn_entries = (self.turn_entries * 4).min(TURN_ENTRIES_MAX);
        }
        let waiting = self.waiting.iter().rev().map(|list| &self.lists[*list]);
        let together = match self.formula.needs_every_list() {
            true => SPANS_AT_ONCE_MAX.min(ENTRIES_MAX / self.turn_entries as usize),
            false if is_remote => REMOTE_LISTS,
            false => 0,
        };
        let together =
            waiting.clone().take(SPANS_AT_ONCE_MAX).take_while(|list| list.shares > 1).count().max(together).max(1);
        let read = |list: &List| Some((list.rest.clone()?, self.turn_entries / list.shares as u32));
        waiting.take(together).map_while(read).collect()
    }

    /// Takes the entries that were read of the next of those spans, and what is left of their span.
    pub fn take(&mut self, entries: Vec<KeyValue>, rest: Option<Span>) {
        let Some(read) = self.waiting.pop() else { return };
        let list = &mut self.lists[read];
        self.entries += entries.len();
        // The key of a row may share its memory with the row.
        let row = |(key, value): KeyValue| if list.of_rows { Bytes::copy_from_slice(&key) } else { value };
        list.rows.extend(entries.into_iter().map(row));
        list.rest = rest;
    }

    /// Keys of the rows that may have what is wanted, ascending and each once; `None` if they are too many.
    pub fn finish(mut self) -> Option<Vec<Bytes>> {
        rows_of(&self.formula, &mut self.lists)
    }

    /// The lists that have to be read on before something bounds a formula.
    fn needed(&self, formula: &Formula<usize>) -> Vec<usize> {
        let (wanted, parts) = match formula {
            Formula::One(list) => return self.lists[*list].rest.iter().map(|_| *list).collect(),
            Formula::Any(parts) => (1, parts),
            Formula::All(parts) => (parts.len(), parts),
            Formula::AtLeast(count, parts) => (*count, parts),
        };
        let open: Vec<Vec<usize>> =
            parts.iter().map(|part| self.needed(part)).filter(|lists| !lists.is_empty()).collect();
        // Then every wanted row is in a part that has ended.
        if open.len() < wanted { Vec::new() } else { open.concat() }
    }
}

fn rows_of(formula: &Formula<usize>, lists: &mut [List]) -> Option<Vec<Bytes>> {
    let (wanted, parts) = match formula {
        Formula::One(list) => {
            let List { rest: None, rows, .. } = &mut lists[*list] else { return None };
            return Some(repeated(std::mem::take(rows), 1));
        }
        Formula::Any(parts) => (1, parts),
        Formula::All(parts) => (parts.len(), parts),
        Formula::AtLeast(count, parts) => (*count, parts),
    };
    let ended: Vec<Vec<Bytes>> = parts.iter().filter_map(|part| rows_of(part, lists)).collect();
    // A row may be in every part that has not ended.
    let times = wanted.checked_sub(parts.len() - ended.len()).filter(|times| *times > 0)?;
    Some(repeated(ended.into_iter().flatten().collect(), times))
}

/// The rows that occur at least so many times, ascending.
fn repeated(mut rows: Vec<Bytes>, times: usize) -> Vec<Bytes> {
    rows.sort_unstable();
    rows.chunk_by(|a, b| a == b).filter(|same| same.len() >= times).map(|same| same[0].clone()).collect()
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

    fn multiples(step: u32) -> Formula<List> {
        Formula::One(List::new(span(step, 0), false))
    }

    /// The rows that are found, and how many entries were read.
    fn search(formula: Formula<List>) -> (Option<Vec<Bytes>>, usize) {
        let number = |key: &Bytes| u32::from_be_bytes(key[..].try_into().expect("four bytes"));
        let mut postings = Postings::new(formula);
        while let Some((rest, entries)) = postings.next_reads(false).into_iter().next() {
            let (from, step) = (number(&rest.start), number(&rest.end));
            let to = ROWS.min(from + step * entries);
            let entries = (from..to).step_by(step as usize).map(|row| (Bytes::new(), key(row))).collect();
            postings.take(entries, (to < ROWS).then(|| span(step, to)));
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
    fn the_spans_of_one_condition_share_a_turn() {
        let slots = Formula::Any(vec![Formula::One(List::new(span(1, 0), false).among(32)); 32]);
        let (found, entries) = search(Formula::All(vec![slots, multiples(10_000)]));
        assert_eq!((found, entries), (rows(|row| row % 10_000 == 0), FIRST_ENTRIES as usize + 10));
    }

    #[test]
    fn remote_lists_share_their_round_trip() {
        let reads =
            |is_remote| Postings::new(Formula::All(vec![multiples(2), multiples(3)])).next_reads(is_remote).len();
        assert_eq!((reads(false), reads(true)), (1, 2));
    }

    #[test]
    fn a_list_of_few_rows_ends_the_search_alone() {
        let (found, entries) = search(Formula::All(vec![multiples(10_000), multiples(3)]));
        assert_eq!((found, entries), (rows(|row| row % 10_000 == 0), 10));
    }

    #[test]
    fn rows_in_enough_lists_are_found_without_the_longest() {
        let all = Formula::AtLeast(2, vec![multiples(2000), multiples(3000), multiples(5000)]);
        assert_eq!(search(all).0, rows(|row| [2000, 3000, 5000].iter().filter(|step| row % *step == 0).count() >= 2));
        let one_open = Formula::AtLeast(3, vec![multiples(1), multiples(2000), multiples(3000)]);
        assert_eq!(search(one_open).0, rows(|row| row % 6000 == 0));
    }

    #[test]
    fn too_many_entries_end_the_search() {
        let (found, entries) = search(Formula::Any(vec![multiples(1), multiples(100)]));
        assert_eq!(found, None);
        assert!(entries <= ENTRIES_MAX + TURN_ENTRIES_MAX as usize, "{entries} entries were read");
    }
}
