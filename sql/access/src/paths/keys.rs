//! What the indexes of a table have keys of: columns, and expressions over the row.

use std::sync::Arc;

use catalog::{IndexColumn, IndexDescriptor, TableDescriptor};
use optimizer::expr::relabelled_column;
use plan::{Expr, IndexShape, TableScan};
use types::{Oid, SqlType, collation::Collator};

/// A table with the bound expressions of its indexes.
#[derive(Clone, Copy)]
pub struct Indexed<'t> {
    pub table: &'t Arc<TableDescriptor>,
    pub shapes: &'t [IndexShape],
}

/// What an index has a key of.
#[derive(Clone, Copy)]
pub(super) struct Key<'e> {
    pub(super) value: Value<'e>,
    /// It is the sort key of that value.
    pub(super) collator: Option<Collator<'e>>,
}

#[derive(Clone, Copy)]
pub(super) enum Value<'e> {
    /// A column by position.
    Column(usize),
    /// An expression over the row.
    Expression(&'e Expr),
}

impl<'e> Key<'e> {
    /// The key that has the values of an expression.
    pub(super) fn of(expr: &'e Expr) -> Self {
        let (sorted, collator) = collation_pass::sort_key_of(expr).unzip();
        Self { value: Value::of(sorted.unwrap_or(expr)), collator }
    }

    /// The key of an index that is a column.
    pub(super) fn of_column(table: &TableDescriptor, column: &'e IndexColumn) -> Option<Self> {
        let value = Value::Column(table.position(column.column)?);
        (!column.is_outdated()).then(|| Self { value, collator: column.collator() })
    }

    pub(super) fn is(self, other: Key<'_>) -> bool {
        self.value.is(other.value) && self.collator == other.collator
    }
}

impl<'e> Value<'e> {
    fn of(expr: &'e Expr) -> Self {
        let name_as_text = || match expr {
            Expr::Cast { input, sql_type, .. } if sql_type.oid == Oid::TEXT && input.sql_type().oid == Oid::NAME => {
                relabelled_column(input)
            }
            _ => None,
        };
        relabelled_column(expr).or_else(name_as_text).map_or(Self::Expression(expr), Self::Column)
    }

    pub(super) fn is(self, other: Value<'_>) -> bool {
        match (self, other) {
            (Value::Column(a), Value::Column(b)) => a == b,
            (Value::Expression(a), Value::Expression(b)) => plan::same::same(a, b),
            _ => false,
        }
    }
}

impl<'t> Indexed<'t> {
    pub fn of(scan: &'t TableScan) -> Self {
        Self { table: &scan.table, shapes: &scan.shapes }
    }

    fn shape(self, index: &IndexDescriptor) -> Option<&'t IndexShape> {
        self.shapes.iter().find(|shape| shape.index == index.id)
    }

    /// The indexes whose entries are ordered by their keys and that readers may use, with their positions.
    pub(super) fn ordered_indexes(self) -> impl Iterator<Item = (usize, &'t IndexDescriptor)> {
        let is_ready = |index: &IndexDescriptor| index.is_readable() && index.has_entries();
        self.table.indexes.iter().enumerate().filter(move |(_, index)| !index.columns.is_empty() && is_ready(index))
    }

    /// The keys of an index in order; `None` if one cannot be told.
    pub(super) fn keys<'i>(self, index: &'i IndexDescriptor) -> Option<Vec<Key<'i>>>
    where
        't: 'i,
    {
        let keys = index.columns.iter().enumerate().map(|(at, column)| match &column.expression {
            None => Key::of_column(self.table, column),
            Some(_) => {
                let value = Value::Expression(self.shape(index)?.keys.get(at)?.as_ref()?);
                (!column.is_outdated()).then(|| Key { value, collator: column.collator() })
            }
        });
        keys.collect()
    }

    /// The condition of a partial index.
    pub(super) fn predicate(self, index: &IndexDescriptor) -> Option<&'t Expr> {
        self.shape(index)?.predicate.as_ref()
    }

    /// Whether an index has an entry for every row that satisfies some conditions.
    pub(super) fn has_all(self, index: &IndexDescriptor, conditions: &[&Expr]) -> bool {
        index.predicate.is_none()
            || self.predicate(index).is_some_and(|predicate| plan::implied::implied_by_all(conditions, predicate))
    }

    /// The key that an index may have of an expression, and its type.
    pub(super) fn key_of<'e>(self, subject: &'e Expr) -> Option<(Key<'e>, SqlType)> {
        let key = Key::of(subject);
        match key.value {
            Value::Column(at) if key.collator.is_none() => Some((key, self.table.columns.get(at)?.sql_type)),
            Value::Expression(_) if self.shapes.is_empty() || plan::constants::is_constant(subject) => None,
            _ => Some((key, subject.sql_type())),
        }
    }
}
