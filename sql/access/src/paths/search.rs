//! Searches: conditions that no single range answers, as unions and intersections of lookups in several indexes.
//!
//! A search only narrows what is read: the whole condition is still applied to the rows.

use catalog::{IndexId, TableDescriptor, key};
use optimizer::optimize::estimate::table_rows;
use plan::Expr;
use sql_error::SqlResult;

use super::{
    candidates::{ARMS_MAX, CONJUNCTS_MAX},
    inverted::TermTest,
    keys::Indexed,
    postings::{Formula, List},
    predicates::{Predicate, Test, predicates},
    ranges::{Limit, Range},
    selectivity::Estimate,
};
use crate::{eval, rows::wire_span};

/// The part of a table's rows that is taken to have the terms that somebody looks for, as in PostgreSQL.
const WITH_TERMS: f64 = 0.005;

/// Indexes that are searched together for rows that satisfy all of some conditions.
pub(super) const INTERSECTED_MAX: usize = 4;

/// ORs within ORs that are looked into.
const NESTING_MAX: usize = 4;

/// What a search asks of one index.
#[derive(Clone, Debug)]
pub(super) enum Lookup {
    /// The position of an index, and a range of it.
    Range(usize, Range),
    Terms(TermTest),
}

/// Finds searches for one of the conditions on a table's rows.
pub(super) struct Searcher<'s> {
    pub(super) indexed: Indexed<'s>,
    /// All the conditions, and the predicates among them.
    pub(super) conjuncts: &'s [&'s Expr],
    pub(super) predicates: &'s [Predicate<'s>],
}

impl Searcher<'_> {
    pub(super) fn search(&self, condition: &Expr) -> Option<Formula<Lookup>> {
        self.nested(condition, self.conjuncts, NESTING_MAX)
    }

    /// `given` holds for every row that the search has to find.
    fn nested(&self, condition: &Expr, given: &[&Expr], depth: usize) -> Option<Formula<Lookup>> {
        match condition {
            Expr::Or(arms) if depth > 0 && arms.len() <= ARMS_MAX => {
                Formula::any(arms.iter().map(|arm| self.arm(arm, given, depth - 1)))
            }
            _ => TermTest::find(self.indexed, condition, given).map(|test| Formula::One(Lookup::Terms(test))),
        }
    }

    fn arm(&self, arm: &Expr, given: &[&Expr], depth: usize) -> Option<Formula<Lookup>> {
        let parts = plan::conjuncts(arm);
        let given = [given, &parts[..]].concat();
        let own = predicates(self.indexed, &parts, CONJUNCTS_MAX);
        let all: Vec<&Predicate<'_>> = self.predicates.iter().chain(&own).collect();
        let narrows =
            |one: &&Predicate<'_>| one.conjunct >= CONJUNCTS_MAX && !matches!(one.test, Test::Within(Limit::NotNull));
        let ranges = self.indexed.ordered_indexes().filter_map(|(at, index)| {
            let (range, used) = Range::of(&self.indexed.keys(index)?, &all);
            let rows = Estimate { table: self.indexed.table, index }.generic_rows(&range);
            let used: Vec<usize> = used.into_iter().filter(narrows).map(|one| one.conjunct).collect();
            self.indexed.has_all(index, &given).then_some((rows, at, range, used))
        });
        let mut ranges: Vec<_> = ranges.collect();
        ranges.sort_by(|a, b| a.0.total_cmp(&b.0));
        // The estimates may be wrong, so every condition of the alternative gets an index if it has one.
        let (mut served, mut lookups) = (Vec::new(), Vec::new());
        for (_, at, range, used) in ranges {
            if lookups.len() < INTERSECTED_MAX && used.iter().any(|conjunct| !served.contains(conjunct)) {
                served.extend(used);
                lookups.push(Some(Formula::One(Lookup::Range(at, range))));
            }
        }
        Formula::all(lookups.into_iter().chain(parts.iter().map(|part| self.nested(part, &given, depth))))
    }
}

/// A search with its values computed.
pub(super) struct Resolved {
    pub(super) lists: Formula<List>,
    /// Estimated.
    pub(super) rows: f64,
    pub(super) indexes: Vec<IndexId>,
}

impl Resolved {
    /// Spans of one index.
    pub(super) fn of(index: IndexId, spans: impl IntoIterator<Item = proto::kv::Span>, rows: f64) -> Self {
        let spans = spans.into_iter();
        let count = spans.size_hint().0;
        let list = |span| Formula::One(List::new(span, index == key::PRIMARY_INDEX).among(count));
        Self { lists: Formula::Any(spans.map(list).collect()), rows, indexes: vec![index] }
    }

    /// The intersection of some searches, or their union.
    pub(super) fn combined(parts: Vec<Self>, is_intersection: bool) -> Self {
        let rows = parts.iter().map(|part| part.rows);
        let rows = if is_intersection { rows.fold(f64::MAX, f64::min) } else { rows.sum() };
        let (mut lists, mut indexes) = (Vec::with_capacity(parts.len()), Vec::new());
        for mut part in parts {
            part.indexes.retain(|index| !indexes.contains(index));
            indexes.extend(part.indexes);
            lists.push(part.lists);
        }
        Self { lists: if is_intersection { Formula::All(lists) } else { Formula::Any(lists) }, rows, indexes }
    }
}

impl Formula<Lookup> {
    /// Estimated rows, whatever the values are.
    pub(super) fn generic_rows(&self, table: &TableDescriptor) -> f64 {
        match self {
            Self::One(Lookup::Range(at, range)) => Estimate { table, index: &table.indexes[*at] }.generic_rows(range),
            Self::One(Lookup::Terms(_)) => table_rows(table) * WITH_TERMS,
            Self::All(parts) => parts.iter().map(|part| part.generic_rows(table)).fold(f64::MAX, f64::min),
            Self::Any(parts) | Self::AtLeast(_, parts) => parts.iter().map(|part| part.generic_rows(table)).sum(),
        }
    }

    /// Adds the indexes that it looks into and that are not listed yet.
    pub(super) fn add_indexes(&self, table: &TableDescriptor, indexes: &mut Vec<IndexId>) {
        let index = match self {
            Self::One(Lookup::Range(at, _)) => table.indexes[*at].id,
            Self::One(Lookup::Terms(test)) => test.index,
            Self::All(parts) | Self::Any(parts) | Self::AtLeast(_, parts) => {
                return parts.iter().for_each(|part| part.add_indexes(table, indexes));
            }
        };
        if !indexes.contains(&index) {
            indexes.push(index);
        }
    }

    /// The entries to read for the values of a statement; `None` if with these any row may do.
    pub(super) fn resolve(&self, table: &TableDescriptor, context: &eval::Context<'_>) -> SqlResult<Option<Resolved>> {
        let each =
            |parts: &[Self]| parts.iter().map(|part| part.resolve(table, context)).collect::<SqlResult<Vec<_>>>();
        Ok(match self {
            Self::One(Lookup::Range(at, range)) => {
                let (index, mut spans) = (&table.indexes[*at], Vec::new());
                let Some(values) = range.values((table, index), context)? else {
                    return Ok(Some(Resolved::of(index.id, [], 0.0)));
                };
                values.spans((table, index), None, &mut spans)?;
                let rows = Estimate { table, index }.rows(&values, context.session);
                Some(Resolved::of(index.id, spans.into_iter().map(|(span, _)| wire_span(span)), rows))
            }
            Self::One(Lookup::Terms(test)) => {
                let (rows, indexes) = (self.generic_rows(table), vec![test.index]);
                test.lists(table, context)?.map(|lists| Resolved { lists, rows, indexes })
            }
            Self::All(parts) => {
                let known: Vec<Resolved> = each(parts)?.into_iter().flatten().collect();
                (!known.is_empty()).then(|| Resolved::combined(known, true))
            }
            Self::Any(parts) | Self::AtLeast(_, parts) => {
                each(parts)?.into_iter().collect::<Option<_>>().map(|parts| Resolved::combined(parts, false))
            }
        })
    }
}
