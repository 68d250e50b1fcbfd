//! Expressions and conditions of a table's indexes.

use catalog::{IndexDescriptor, TableDescriptor};
use plan::{Expr, IndexShape};
use resolver::BindContext;

use crate::bind::bind_row_expression;

/// What indexes are made of that are not just over columns. An index whose text does not bind is left out: it finds nothing
/// then, and whoever writes the table is told.
pub(super) fn index_shapes(table: &TableDescriptor, context: &BindContext<'_>) -> Vec<IndexShape> {
    let special = |index: &&IndexDescriptor| index.predicate.is_some() || index.has_expressions();
    table.indexes.iter().filter(special).filter_map(|index| index_shape(table, index, context)).collect()
}

fn index_shape(table: &TableDescriptor, index: &IndexDescriptor, context: &BindContext<'_>) -> Option<IndexShape> {
    let bind = |text: &str| -> Option<Expr> { bind_row_expression(text, table, None, context).ok() };
    let mut keys = Vec::with_capacity(index.columns.len());
    for column in &index.columns {
        keys.push(match &column.expression {
            Some(expression) => Some(bind(&expression.text)?),
            None => None,
        });
    }
    let predicate = match &index.predicate {
        Some(text) => Some(bind(text)?),
        None => None,
    };
    Some(IndexShape { index: index.id, keys, predicate })
}
