//! Where a SELECT names a column that it should have grouped by.
//!
//! Grouping is checked over bound expressions, which no longer know their place in the text.

use std::ops::ControlFlow;

use functions::is_aggregate;
use parser::{
    fold,
    visit::{Visit, visit_expressions},
};
use resolver::Resolver;
use sql_error::SqlError;
use sqlparser::{
    ast::{self, Expr},
    tokenizer::Span,
};

use crate::bind::causes::UngroupedColumn;

/// The error with the place of the column that it names.
pub(super) fn at_ungrouped(
    resolver: &Resolver<'_>,
    error: SqlError,
    select: &ast::Select,
    order_by: &[ast::OrderByExpr],
) -> SqlError {
    let Some(UngroupedColumn(name)) = error.cause() else { return error };
    let found = place_in(&select.projection, name)
        .or_else(|| place_in(&select.having, name))
        .or_else(|| order_by.iter().find_map(|item| place_in(&item.expr, name)));
    resolver.at(found.unwrap_or_else(Span::empty), error)
}

/// The first place of a column outside of aggregates.
fn place_in<T: Visit>(part: &T, column: &str) -> Option<Span> {
    let mut aggregated = Vec::new();
    let mut places = Vec::new();
    let _: ControlFlow<()> = visit_expressions(part, |expr| {
        match expr {
            Expr::Function(call) if names_aggregate(call) => {
                let _: ControlFlow<()> = visit_expressions(&call.args, |inner| {
                    aggregated.extend(place_of(inner, column));
                    ControlFlow::Continue(())
                });
            }
            expr => places.extend(place_of(expr, column)),
        }
        ControlFlow::Continue(())
    });
    places.into_iter().find(|place| !aggregated.contains(place))
}

fn names_aggregate(call: &ast::Function) -> bool {
    call.over.is_none()
        && call.name.0.last().and_then(|part| part.as_ident()).is_some_and(|name| is_aggregate(&fold(name)))
}

fn place_of(expr: &Expr, column: &str) -> Option<Span> {
    match expr {
        Expr::Identifier(name) if fold(name) == column => Some(name.span),
        Expr::CompoundIdentifier(parts) if parts.last().is_some_and(|name| fold(name) == column) => {
            parts.first().map(|first| first.span)
        }
        _ => None,
    }
}
