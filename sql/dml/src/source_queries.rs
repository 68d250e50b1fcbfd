//! The queries whose rows a statement inserts, updates or deletes, if it does not find them by itself.

use access::paths::needs_session_over;
use plan::{Delete, Expr, Field, Insert, InsertSource, JoinKind, Query, Relation, TableScan, Update};
use sql_error::{SqlError, SqlResult};

use crate::{JoinedChange, RowPolicies, TablePlan};

/// Whether an UPDATE looks at no other table.
pub fn is_simple_update(update: &Update) -> bool {
    update.target.system.is_empty()
        && update.from.is_none()
        && update.cursor.is_none()
        && update.ctes.is_empty()
        && !update.condition.iter().any(|condition| needs_session_over(condition, &update.target))
        && !update.assignments.iter().any(|(_, expr)| plan::visit::has_subquery(expr))
}

/// The same for a DELETE.
pub fn is_simple_delete(delete: &Delete) -> bool {
    delete.target.system.is_empty()
        && delete.using.is_none()
        && delete.cursor.is_none()
        && delete.ctes.is_empty()
        && !delete.condition.iter().any(|condition| needs_session_over(condition, &delete.target))
}

/// The query whose rows an INSERT takes.
pub fn source_query(insert: &Insert) -> SqlResult<Query> {
    Ok(match &insert.source {
        InsertSource::Query(query) if insert.ctes.is_empty() => query.as_ref().clone(),
        InsertSource::Query(query) => {
            let fields = query.fields.clone();
            let body = Relation::Derived { query: query.clone(), lateral: false };
            Query { ctes: insert.ctes.clone(), body, fields, locks: Vec::new(), shown: None }
        }
        InsertSource::Values(rows) => values_query(insert, rows),
        InsertSource::Defaults => return Err(SqlError::internal("DEFAULT VALUES with a query")),
    })
}

/// What becomes of the rows of an UPDATE.
pub fn update_change(update: &Update) -> JoinedChange<'_> {
    let columns = update.assignments.iter().map(|(column, _)| *column).collect();
    let policies = RowPolicies::new(&update.row_checks);
    JoinedChange::Update { columns, returning: update.returning.as_ref(), policies }
}

/// The rows of an UPDATE with the values that they get.
pub fn update_query(update: &Update, table: &TablePlan) -> Query {
    let values = update.assignments.iter().map(|(column, value)| match value {
        Expr::Default => table.defaults[*column].clone(),
        value => value.clone(),
    });
    let sources = Sources { ctes: &update.ctes, target: &update.target, from: update.from.as_ref() };
    joined_query(&sources, update.condition.as_ref(), values.collect())
}

/// The rows of an UPDATE as they are.
pub fn rows_of_update(update: &Update) -> Query {
    let sources = Sources { ctes: &update.ctes, target: &update.target, from: update.from.as_ref() };
    joined_query(&sources, update.condition.as_ref(), Vec::new())
}

/// The rows of a DELETE.
pub fn delete_query(delete: &Delete) -> Query {
    let sources = Sources { ctes: &delete.ctes, target: &delete.target, from: delete.using.as_ref() };
    joined_query(&sources, delete.condition.as_ref(), Vec::new())
}

/// What a joined statement reads.
struct Sources<'s> {
    ctes: &'s [plan::Cte],
    target: &'s TableScan,
    from: Option<&'s Relation>,
}

/// The target's columns, those of FROM, and further values, of the rows that a condition chooses.
fn joined_query(sources: &Sources<'_>, condition: Option<&Expr>, values: Vec<Expr>) -> Query {
    let target = (Relation::Scan(sources.target.clone()), sources.target.fields.clone());
    rows_query(sources.ctes, target, (sources.from, condition), values)
}

/// The same for a target whose rows come from anywhere.
pub fn rows_query(
    ctes: &[plan::Cte],
    (mut body, mut fields): (Relation, Vec<Field>),
    (from, condition): (Option<&Relation>, Option<&Expr>),
    values: Vec<Expr>,
) -> Query {
    if let Some(from) = from {
        fields.extend(plan::fields_of(from));
        let (left, right) = (Box::new(body), Box::new(from.clone()));
        body = Relation::Join { left, right, kind: JoinKind::Inner, on: None };
    }
    if let Some(condition) = condition {
        body = Relation::Filter { input: Box::new(body), condition: condition.clone() };
    }
    let columns = fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
    let mut exprs: Vec<Expr> = columns.collect();
    for value in values {
        fields.push(Field { name: "value".to_owned(), sql_type: value.sql_type(), origin: (0, 0) });
        exprs.push(value);
    }
    let body = Relation::Project { input: Box::new(body), exprs, fields: fields.clone() };
    Query { ctes: ctes.to_vec(), body, fields, locks: Vec::new(), shown: None }
}

/// VALUES with subqueries as a query of its own.
fn values_query(insert: &Insert, rows: &[Vec<Expr>]) -> Query {
    let fields: Vec<Field> = insert
        .columns
        .iter()
        .map(|column| {
            let column = &insert.table.columns[*column];
            Field { name: column.name.clone(), sql_type: column.sql_type, origin: (0, 0) }
        })
        .collect();
    let row = |row: &Vec<Expr>| {
        let values = row.iter().zip(&insert.columns).map(|(expr, column)| match expr {
            Expr::Default => insert.defaults[*column].clone(),
            expr => expr.clone(),
        });
        values.collect()
    };
    let rows = rows.iter().map(row).collect();
    let body = Relation::Values { rows, fields: fields.clone() };
    Query { ctes: insert.ctes.clone(), body, fields, locks: Vec::new(), shown: None }
}
