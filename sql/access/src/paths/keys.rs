//! What the indexes of a table have keys of: columns, and expressions over the row.

use std::sync::Arc;

use catalog::{IndexDescriptor, IndexState, TableDescriptor};
use optimizer::expr::relabelled_column;
use plan::{Expr, IndexShape, TableScan};
use types::{Oid, SqlType};

/// A table with the bound expressions of its indexes.
#[derive(Clone, Copy)]
pub struct Indexed<'t> {
    pub table: &'t Arc<TableDescriptor>,
    pub shapes: &'t [IndexShape],
}

/// What an index has a key of.
#[derive(Clone, Copy)]
pub(super) enum Key<'e> {
    /// A column by position.
    Column(usize),
    /// An expression over the row.
    Expression(&'e Expr),
}

impl<'e> Key<'e> {
    /// The key that has the values of an expression.
    pub(super) fn of(expr: &'e Expr) -> Self {
        let name_as_text = || match expr {
            Expr::Cast { input, sql_type, .. } if sql_type.oid == Oid::TEXT && input.sql_type().oid == Oid::NAME => {
                relabelled_column(input)
            }
            _ => None,
        };
        relabelled_column(expr).or_else(name_as_text).map_or(Self::Expression(expr), Self::Column)
    }

    pub(super) fn is(self, other: Key<'_>) -> bool {
        match (self, other) {
            (Key::Column(a), Key::Column(b)) => a == b,
            (Key::Expression(a), Key::Expression(b)) => binder::same(a, b),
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
        let is_ready = |index: &IndexDescriptor| index.state == IndexState::Ready && index.has_entries();
        self.table.indexes.iter().enumerate().filter(move |(_, index)| !index.columns.is_empty() && is_ready(index))
    }

    /// The keys of an index in order; `None` if one cannot be told.
    pub(super) fn keys(self, index: &IndexDescriptor) -> Option<Vec<Key<'t>>> {
        let keys = index.columns.iter().enumerate().map(|(at, column)| match &column.expression {
            None => self.table.position(column.column).map(Key::Column),
            Some(_) => self.shape(index)?.keys.get(at)?.as_ref().map(Key::Expression),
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
            || self.predicate(index).is_some_and(|predicate| binder::implied_by_all(conditions, predicate))
    }

    /// The key that an index may have of an expression, and its type.
    pub(super) fn key_of<'e>(self, subject: &'e Expr) -> Option<(Key<'e>, SqlType)> {
        match Key::of(subject) {
            Key::Column(at) => Some((Key::Column(at), self.table.columns.get(at)?.sql_type)),
            Key::Expression(_) if self.shapes.is_empty() || binder::is_constant(subject) => None,
            key => Some((key, subject.sql_type())),
        }
    }
}
