//! Expressions of partition keys, before a descriptor keeps them.

use catalog::{TableDescriptor, Volatility};
use plan::{
    Expr,
    visit::{self, columns_of},
};
use resolver::{BindContext, data_types::type_name};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Category, Oid, SqlType};

use crate::bind::{Binder, clause::refuse_subquery, in_place::check_in_place, scope::Clause, standalone::row_scope};

/// Checks an expression of PARTITION BY and answers its type. `number` is its place in the key, from 1.
///
/// # Errors
/// 42P16 for a pseudo-type; 42P17 for a constant and what is not immutable or reads a generated column; 0A000 for subqueries.
pub fn check_partition_key(
    text: &str,
    number: usize,
    table: &TableDescriptor,
    context: &BindContext<'_>,
) -> SqlResult<SqlType> {
    let invalid = |message: &str| SqlError::new(SqlState::InvalidObjectDefinition, message);
    let tree = parser::parse_expression(text)?;
    refuse_subquery(&tree, "partition key expression")?;
    let mut binder = Binder::new(context, text);
    // What a simple function in SQL does counts, not what it promises.
    binder.inlines = true;
    let scope = row_scope(table, context);
    scope.clause.set(Clause::PartitionKey);
    let expr = binder.expr(&tree, &scope)?;
    binder.check_uses()?;
    let sql_type = expr.sql_type();
    let pseudo = sql_type.oid.type_info().is_some_and(|info| matches!(info.category, Category::Pseudo));
    if pseudo || sql_type.oid == Oid::UNKNOWN {
        let message = format!("partition key column {number} has pseudo-type {}", type_name(sql_type));
        return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
    }

    let changes = |node: &Expr, _: usize| match node {
        Expr::Call { function, .. } => function.volatility != Volatility::Immutable,
        Expr::Routine(call) => call.volatility() != Volatility::Immutable,
        _ => false,
    };
    if visit::any(&expr, &changes) {
        return Err(invalid("functions in partition key expression must be marked IMMUTABLE"));
    }
    let columns = columns_of(&expr);
    if columns.is_empty() {
        return Err(invalid("cannot use constant expression as partition key"));
    }
    match columns.into_iter().find(|at| table.columns[*at].generated.is_some()) {
        Some(at) => Err(generated_key(&table.columns[at].name)),
        None => Ok(sql_type),
    }
}

/// Checks what an operator class hashes a partition key by, an expression over the table's row.
///
/// # Errors
/// 0A000 if it does more than compute.
pub fn check_partition_hash(text: &str, table: &TableDescriptor, context: &BindContext<'_>) -> SqlResult<()> {
    let mut binder = Binder::new(context, text);
    binder.inlines = true;
    let hash = binder.expr(&parser::parse_expression(text)?, &row_scope(table, context))?;
    check_in_place(&hash, "hash partitions", context)
}

/// 42P17 for a generated column in a partition key.
pub fn generated_key(column: &str) -> SqlError {
    SqlError::new(SqlState::InvalidObjectDefinition, "cannot use generated column in partition key")
        .with_detail(format!("Column \"{column}\" is a generated column."))
}
