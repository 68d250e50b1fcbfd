//! The one row that a condition names by a whole unique key.

use std::ops::Bound;

use bytes::Bytes;
use catalog::{IndexId, TableDescriptor, key};
use functions::{EvalContext, RelationUse};
use plan::Expr;
use sql_error::SqlResult;

use super::{
    keys::Indexed,
    predicates::{Predicate, predicates},
    ranges::{Range, Sought},
};
use crate::{eval, relation_counts::Counted};

/// A value for every key of the primary key or of a unique index.
#[derive(Clone, Debug)]
pub struct Point {
    pub index: IndexId,
    values: Vec<Expr>,
}

impl Point {
    /// The point that a condition names, of the primary key if it can be, and what is left of the condition.
    pub fn of(indexed: Indexed<'_>, condition: &Expr) -> Option<(Self, Option<Expr>)> {
        let conjuncts = plan::conjuncts(condition);
        let predicates = predicates(indexed, &conjuncts, 0);
        let predicates: Vec<&Predicate<'_>> = predicates.iter().collect();
        let mut unique = indexed.ordered_indexes().filter(|(_, index)| index.is_always_unique());
        unique.find_map(|(_, index)| {
            let (range, used) = Range::of(&indexed.keys(index)?, &predicates);
            if !range.names_keys(index) || !indexed.has_all(index, &conjuncts) {
                return None;
            }
            let single = |sought| if let Sought::One(value) = sought { Some(value) } else { None };
            let values = range.equal.into_iter().map(single).collect::<Option<_>>()?;
            let rest = conjuncts.iter().enumerate().filter(|(at, _)| used.iter().all(|used| used.conjunct != *at));
            let rest: Vec<Expr> = rest.map(|(_, conjunct)| (*conjunct).clone()).collect();
            Some((Self { index: index.id, values }, (!rest.is_empty()).then(|| optimizer::expr::conjunction(rest))))
        })
    }

    /// Its key; `None` when nothing can match, as with a NULL.
    pub fn key(&self, table: &TableDescriptor, context: &eval::Context<'_>) -> SqlResult<Option<Bytes>> {
        let mut values = Vec::with_capacity(self.values.len());
        for expr in &self.values {
            let value = context.value(expr, &[])?;
            if value.is_null() {
                return Ok(None);
            }
            values.push(value);
        }
        let Some(index) = table.index(self.index) else { return Ok(None) };
        let spans = key::prefix_bounds(table, index, &values, Bound::Unbounded, Bound::Unbounded)?;
        Ok(spans.into_iter().next().map(|(start, _)| start.into()))
    }

    /// Whether the key is that of the row, not of an index entry.
    pub fn reads_rows(&self) -> bool {
        self.index == key::PRIMARY_INDEX
    }

    /// Counts one scan, which has found so many rows.
    pub fn count(&self, table: &TableDescriptor, session: &EvalContext, rows: usize) {
        let counted = Counted::index(table, self.index);
        counted.add(session, RelationUse::Scans, 1);
        counted.add(session, RelationUse::RowsRead, rows);
    }
}
