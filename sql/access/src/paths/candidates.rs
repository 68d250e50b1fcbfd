//! The candidate paths of a table: what each index can do with some conditions and a wanted order, whatever the values are.

use std::{cmp::Reverse, sync::Arc};

use catalog::{IndexDescriptor, TableDescriptor, key};
use plan::{Expr, SortKey, walk::any};

use super::{
    keys::{Indexed, Key},
    nearest::Nearest,
    order::{Order, Wanted},
    postings::Formula,
    predicates::{Predicate, Test, predicates},
    ranges::{Limit, Range},
    search::{Lookup, Searcher},
    selectivity::Estimate,
};

/// Conditions that are looked at for indexes: one bit each. Further ones are checked on the rows.
pub(super) const CONJUNCTS_MAX: usize = u64::BITS as usize;

/// Alternatives of an OR that are looked up one by one.
pub(super) const ARMS_MAX: usize = 4096;

/// Levels of a row comparison that are followed: as many as an index has keys.
const NESTING_MAX: usize = 32;

/// Some of the conditions, by position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answered(u64);

impl Answered {
    pub fn has(self, conjunct: usize) -> bool {
        conjunct < CONJUNCTS_MAX && self.0 >> conjunct & 1 == 1
    }

    fn of(conjuncts: impl IntoIterator<Item = usize>) -> Self {
        Self(conjuncts.into_iter().filter(|at| *at < CONJUNCTS_MAX).fold(0, |bits, at| bits | 1 << at))
    }

    fn includes(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }
}

/// The candidate paths to the rows of one table that satisfy some conditions.
#[derive(Clone, Debug)]
pub struct Paths {
    pub(super) table: Arc<TableDescriptor>,
    /// Those that lead to a part of the table. None of them uses only conditions that another one uses, too.
    pub(super) narrowing: Vec<Arc<Candidate>>,
    /// Unions of several indexes, and terms of inverted ones.
    pub(super) searches: Vec<Formula<Lookup>>,
    /// Those that have the rows in the wanted order, the best one first.
    pub(super) ordered: Vec<Arc<Candidate>>,
    /// Those that have about the first rows in that order, if none has them exactly.
    pub nearest: Option<Box<Nearest>>,
}

/// Ranges of one index.
#[derive(Debug)]
pub(super) struct Candidate {
    /// Position among the table's indexes.
    pub(super) index: usize,
    /// Several for the alternatives of an OR.
    pub(super) ranges: Vec<Range>,
    /// The conditions that hold for all its entries.
    pub(super) answered: Answered,
    /// The conditions that make it smaller than the table.
    narrowed_by: Answered,
    pub(super) order: Option<Order>,
    /// The predicate of a partial index, and conditions that may imply it once their parameters have values.
    pub(super) unproven: Option<(Expr, Vec<Expr>)>,
    /// The columns that such a predicate fixes.
    pub(super) fixed: Option<Arc<[(usize, types::Datum)]>>,
}

impl Paths {
    /// The candidates for conditions over the table's row that all have to hold, and for an order, which may be empty.
    pub fn new(indexed: Indexed<'_>, conjuncts: &[&Expr], order: &[SortKey]) -> Self {
        let considered = &conjuncts[..conjuncts.len().min(CONJUNCTS_MAX)];
        let predicates = predicates(indexed, considered, 0);
        let disjunctions = Disjunction::all(indexed, considered, &predicates);
        let wanted = Wanted { table: indexed.table, keys: order, predicates: &predicates };
        let finder = Finder { indexed, conjuncts, wanted, disjunctions: &disjunctions };
        let all: Vec<_> = indexed.ordered_indexes().flat_map(|(at, index)| finder.candidates(at, index)).collect();
        let narrowing = undominated(indexed.table, &all);
        let searcher = Searcher { indexed, conjuncts, predicates: &predicates };
        let is_served = |at: usize| narrowing.iter().any(|one| one.unproven.is_none() && one.narrowed_by.has(at));
        let open = considered.iter().enumerate().filter(|(at, _)| !is_served(*at));
        let searches = open.filter_map(|(_, conjunct)| searcher.search(conjunct)).collect();
        let ordered = best_ordered(indexed.table, all);
        let nearest = Nearest::of(indexed, conjuncts, &predicates, order).filter(|_| ordered.is_empty()).map(Box::new);
        Self { table: Arc::clone(indexed.table), narrowing, searches, ordered, nearest }
    }

    /// Whether an index may lead to a part of the table.
    pub fn is_narrowed(&self) -> bool {
        !self.narrowing.is_empty() || !self.searches.is_empty()
    }

    /// By how many of the wanted keys an ordered path is sorted; 0 if there is none.
    pub fn sorted_keys(&self) -> usize {
        self.ordered.first().and_then(|best| best.order).map_or(0, |order| order.sorted)
    }

    /// Whether the ordered path uses every condition that any other one could.
    pub fn is_ordered_narrowest(&self) -> bool {
        let is_best =
            |best: &Arc<Candidate>| self.narrowing.iter().all(|one| best.narrowed_by.includes(one.narrowed_by));
        self.searches.is_empty() && self.ordered.first().is_some_and(is_best)
    }

    /// The secondary indexes of which a path may be ranges.
    pub fn secondary_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        let indexes = self.narrowing.iter().map(|candidate| &self.table.indexes[candidate.index]);
        indexes.filter(|index| index.id != key::PRIMARY_INDEX)
    }
}

impl Candidate {
    pub(super) fn names_keys(&self, table: &TableDescriptor) -> bool {
        self.ranges.iter().all(|range| range.names_keys(&table.indexes[self.index]))
    }

    /// Spans for each combination of values: rows are looked for in every slot unless the values tell theirs.
    pub(super) fn slots(&self, table: &TableDescriptor) -> usize {
        let index = &table.indexes[self.index];
        let known = &index.columns[..self.ranges.iter().map(|range| range.equal.len()).min().unwrap_or(0)];
        let Some((group, columns)) = key::slots_of(table, index) else { return 1 };
        let is_known = columns.iter().all(|column| known.iter().any(|key| key.column == *column));
        if is_known { 1 } else { usize::from(group.slots) }
    }

    /// Rows themselves are better than entries of them, unless they have to be looked for in every slot.
    fn rank(&self, table: &TableDescriptor) -> (bool, bool, bool) {
        let is_primary = table.indexes[self.index].id == key::PRIMARY_INDEX;
        (self.names_keys(table), self.slots(table) == 1, is_primary)
    }
}

/// The candidates that narrow, without those that are never better than another one.
fn undominated(table: &TableDescriptor, all: &[Arc<Candidate>]) -> Vec<Arc<Candidate>> {
    let mut sorted: Vec<_> = all.iter().filter(|one| one.narrowed_by != Answered::default()).collect();
    sorted.sort_by_key(|one| Reverse((one.narrowed_by.0.count_ones(), one.rank(table))));
    let mut kept: Vec<Arc<Candidate>> = Vec::new();
    for one in sorted {
        let is_better = |other: &Arc<Candidate>| {
            other.unproven.is_none()
                && other.narrowed_by.includes(one.narrowed_by)
                && (other.names_keys(table) || !one.names_keys(table))
        };
        if !kept.iter().any(is_better) {
            kept.push(Arc::clone(one));
        }
    }
    kept
}

/// The best candidate with an order, and those that can stand in for it if its index turns out to lack rows.
fn best_ordered(table: &TableDescriptor, mut all: Vec<Arc<Candidate>>) -> Vec<Arc<Candidate>> {
    let sorted = |one: &Candidate| one.order.map_or(0, |order| order.sorted);
    all.retain(|one| sorted(one) > 0);
    all.sort_by_key(|one| Reverse((one.narrowed_by.0.count_ones(), sorted(one), one.rank(table))));
    let keys = all.first().map_or(0, |best| sorted(best));
    all.retain(|one| sorted(one) >= keys);
    all
}

/// An OR that is no list of one key's values.
struct Disjunction<'e> {
    conjunct: usize,
    /// The predicates of each alternative, numbered from [`CONJUNCTS_MAX`], and how many conditions it has.
    arms: Vec<(Vec<Predicate<'e>>, usize)>,
}

impl<'e> Disjunction<'e> {
    fn all(indexed: Indexed<'_>, conjuncts: &[&'e Expr], known: &[Predicate<'_>]) -> Vec<Self> {
        let one = |(conjunct, condition): (usize, &&'e Expr)| match condition {
            Expr::Or(arms) if arms.len() <= ARMS_MAX && known.iter().all(|known| known.conjunct != conjunct) => {
                let mut found = Self { conjunct, arms: Vec::with_capacity(arms.len()) };
                arms.iter().for_each(|arm| found.add(indexed, plan::conjuncts(arm)));
                Some(found)
            }
            _ => None,
        };
        conjuncts.iter().enumerate().filter_map(one).collect()
    }

    /// A comparison of rows nests as `a < 1 OR a = 1 AND (b < 2 OR …)`. Each level becomes an alternative.
    fn add(&mut self, indexed: Indexed<'_>, parts: Vec<&'e Expr>) {
        let own = predicates(indexed, &parts, CONJUNCTS_MAX);
        let are_equal = |count: usize| {
            own.len() == count
                && own.iter().all(|one| matches!(one.test, Test::Equal(_)) && one.conjunct < CONJUNCTS_MAX + count)
        };
        match parts.split_last() {
            Some((Expr::Or(nested), before))
                if nested.len() == 2 && (1..NESTING_MAX).contains(&before.len()) && are_equal(before.len()) =>
            {
                nested.iter().for_each(|arm| self.add(indexed, [before, &plan::conjuncts(arm)].concat()));
            }
            _ => self.arms.push((own, parts.len())),
        }
    }
}

struct Finder<'f> {
    indexed: Indexed<'f>,
    conjuncts: &'f [&'f Expr],
    wanted: Wanted<'f>,
    disjunctions: &'f [Disjunction<'f>],
}

impl Finder<'_> {
    /// The range of an index that the plain conditions give, and the ranges that each OR gives with them.
    fn candidates(&self, at: usize, index: &IndexDescriptor) -> Vec<Arc<Candidate>> {
        let Some(keys) = self.indexed.keys(index) else { return Vec::new() };
        let Some(whole) = self.whole(at, index) else { return Vec::new() };
        let outer: Vec<&Predicate<'_>> = self.wanted.predicates.iter().collect();
        let (range, used) = Range::of(&keys, &outer);
        // IS NOT NULL leaves nearly all rows, unless the statistics say otherwise.
        let is_sparse = Estimate { table: self.indexed.table, index }.is_mostly_null(range.equal.len());
        let narrows = used.iter().filter(|one| is_sparse || !matches!(one.test, Test::Within(Limit::NotNull)));
        let plain = (vec![range], exact(&used), Answered::of(narrows.map(|one| one.conjunct)));
        let of_arms = self.disjunctions.iter().filter_map(|disjunction| united(&keys, &outer, disjunction));
        let candidate = |(ranges, answered, narrowed_by): Found| {
            let known = ranges.iter().map(|range| range.equal.len()).min().unwrap_or(0);
            // Keys are fetched all at once, which is cheaper than merging them.
            let has_spans = !ranges.iter().all(|range| range.names_keys(index));
            let order = self.wanted.in_index(index, &keys, known).filter(|_| has_spans);
            let narrowed_by = Answered(narrowed_by.0 | whole.narrowed_by.0);
            Arc::new(Candidate {
                index: at,
                ranges,
                answered,
                narrowed_by,
                order,
                unproven: whole.unproven.clone(),
                fixed: whole.fixed.clone(),
            })
        };
        std::iter::once(plain).chain(of_arms).map(candidate).collect()
    }

    /// All of an index; `None` if it lacks rows that are wanted.
    fn whole(&self, at: usize, index: &IndexDescriptor) -> Option<Candidate> {
        let (answered, narrowed_by) = Default::default();
        let whole = Candidate {
            index: at,
            ranges: Vec::new(),
            answered,
            narrowed_by,
            order: None,
            unproven: None,
            fixed: None,
        };
        if index.predicate.is_none() {
            return Some(whole);
        }
        let predicate = self.indexed.predicate(index)?;
        let whole = Candidate { fixed: Some(plan::implied::fixed_columns(predicate).into()), ..whole };
        let conjuncts = || self.conjuncts.iter().copied().enumerate();
        if plan::implied::implied_by_all(self.conjuncts, predicate) {
            let given = plan::conjuncts(predicate);
            let implied = conjuncts().take(CONJUNCTS_MAX).filter(|(_, one)| plan::implied::implied_by_all(&given, one));
            return Some(Candidate { narrowed_by: Answered::of(implied.map(|(at, _)| at)), ..whole });
        }
        let columns = plan::visit::columns_of(predicate);
        let is_about = |node: &Expr| matches!(node, Expr::Column { index, .. } if columns.contains(index));
        let about: Vec<_> = conjuncts().filter(|(_, one)| any(one, &mut |node| is_about(node))).collect();
        let has_parameter = |one: &Expr| any(one, &mut |node| matches!(node, Expr::Parameter { .. }));
        about.iter().any(|(_, one)| has_parameter(one)).then(|| Candidate {
            narrowed_by: Answered::of(about.iter().map(|(at, _)| *at)),
            unproven: Some((predicate.clone(), about.iter().map(|(_, one)| (*one).clone()).collect())),
            ..whole
        })
    }
}

/// Ranges, the conditions that they answer, and those that narrow them.
type Found = (Vec<Range>, Answered, Answered);

fn exact(used: &[&Predicate<'_>]) -> Answered {
    Answered::of(used.iter().filter(|one| one.is_exact()).map(|one| one.conjunct))
}

/// One range for each alternative of an OR, as for `(a, b) > (1, 2)`; `None` unless each of them narrows the index.
fn united(keys: &[Key<'_>], outer: &[&Predicate<'_>], disjunction: &Disjunction<'_>) -> Option<Found> {
    let (mut ranges, mut answered, mut narrowed_by, mut is_exact) = (Vec::new(), u64::MAX, u64::MAX, true);
    for (own, conditions) in &disjunction.arms {
        let all: Vec<&Predicate<'_>> = outer.iter().copied().chain(own).collect();
        let (range, used) = Range::of(keys, &all);
        let of_arm = || used.iter().filter(|one| one.conjunct >= CONJUNCTS_MAX);
        of_arm().find(|one| !matches!(one.test, Test::Within(Limit::NotNull)))?;
        is_exact &= of_arm().filter(|one| one.is_exact()).count() == *conditions;
        answered &= exact(&used).0;
        narrowed_by &= Answered::of(used.iter().map(|one| one.conjunct)).0;
        ranges.push(range);
    }
    let own = 1 << disjunction.conjunct;
    Some((ranges, Answered(answered | if is_exact { own } else { 0 }), Answered(narrowed_by | own)))
}
