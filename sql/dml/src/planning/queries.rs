//! The queries whose rows a statement inserts, updates or deletes, if it does not find them by itself.

use std::collections::BTreeSet;

use plan::{
    Cte, Delete, Expr, Field, Insert, InsertSource, JoinKind, Query, Relation, Rewritten, Statement, TableScan, Update,
    visit::columns_of,
};
use sql_error::{SqlError, SqlResult};
use types::SqlType;

/// The query that yields the rows of a change or query; `None` for any other statement.
pub fn query_of(statement: &Statement) -> Option<Query> {
    match statement {
        Statement::Query(query) => Some(Query::clone(query)),
        Statement::Insert(insert) => source_query(insert).ok(),
        Statement::Update(update) => Some(update_query(update)),
        Statement::Delete(delete) => Some(delete_query(delete)),
        Statement::Merge(merge) => Some(merge.rows.clone()),
        _ => None,
    }
}

/// The query whose rows an INSERT takes.
pub(crate) fn source_query(insert: &Insert) -> SqlResult<Query> {
    let (body, fields) = match &insert.source {
        InsertSource::Query(query) if insert.ctes.is_empty() => return Ok(Query::clone(query)),
        InsertSource::Query(query) => {
            (Relation::Derived { query: query.clone(), lateral: false }, query.fields.clone())
        }
        InsertSource::Values(rows) => {
            let described = insert.columns.iter().map(|at| &insert.table.columns[*at]);
            let fields: Vec<Field> =
                described.map(|column| Field { name: column.name.clone(), ..field(column.sql_type) }).collect();
            let row = |row: &Vec<Expr>| {
                row.iter().zip(&insert.columns).map(|(value, at)| with_default(value, *at, &insert.defaults)).collect()
            };
            (Relation::Values { rows: rows.iter().map(row).collect(), fields: fields.clone() }, fields)
        }
        InsertSource::Defaults => return Err(SqlError::internal("DEFAULT VALUES with a query")),
    };
    Ok(Query { ctes: insert.ctes.clone(), body, fields, locks: Vec::new(), shown: None })
}

/// The rows of an UPDATE: the target's columns, those of FROM, and the new values.
pub(crate) fn update_query(update: &Update) -> Query {
    let values = update.assignments.iter().map(|(at, value)| with_default(value, *at, &update.defaults));
    let read = update.assignments.iter().map(|(_, value)| value).chain(&update.condition);
    let read = read.chain(update.returning.iter().flat_map(|returning| &returning.exprs));
    let from = update.from.as_ref().map(|from| only_read((from, &update.ctes), update.target.fields.len(), read));
    let (rows, fields) = joined((&update.target, update.view.as_deref()), from, update.condition.as_ref());
    projected(&update.ctes, rows, fields, values)
}

/// The rows of a DELETE: the target's columns and those of USING.
pub(crate) fn delete_query(delete: &Delete) -> Query {
    let read = delete.returning.iter().flat_map(|returning| &returning.exprs).chain(&delete.condition);
    let using = delete.using.as_ref().map(|using| only_read((using, &delete.ctes), delete.target.fields.len(), read));
    let (rows, fields) = joined((&delete.target, delete.view.as_deref()), using, delete.condition.as_ref());
    projected(&delete.ctes, rows, fields, [])
}

/// A value for a column, or the column's default if the statement says DEFAULT.
pub(crate) fn with_default(value: &Expr, column: usize, defaults: &[Expr]) -> Expr {
    if matches!(value, Expr::Default) { &defaults[column] } else { value }.clone()
}

pub(crate) fn field(sql_type: SqlType) -> Field {
    Field { name: "value".to_owned(), sql_type, origin: (0, 0) }
}

/// A query that computes values for each row of a relation.
pub(crate) fn select(ctes: &[Cte], input: Relation, exprs: Vec<Expr>) -> Query {
    projected(ctes, input, Vec::new(), exprs)
}

/// The rows of a relation.
pub(crate) fn all_of(ctes: &[Cte], rows: &Relation) -> Query {
    projected(ctes, rows.clone(), plan::fields_of(rows), [])
}

/// FROM, whose columns begin at `first`, with NULL in those of its subqueries that no expression reads: computing them might fail.
fn only_read<'e>((from, ctes): (&Relation, &[Cte]), first: usize, exprs: impl Iterator<Item = &'e Expr>) -> Relation {
    fn narrow(rows: &mut Relation, first: usize, read: &BTreeSet<usize>) {
        match rows {
            Relation::Join { left, right, on: None, .. }
                if matches!(**right, Relation::Scan(_)) || is_subquery(right) =>
            {
                narrow(right, first + plan::fields_of(left).len(), read);
                narrow(left, first, read);
            }
            rows if is_subquery(rows) => {
                let fields = plan::fields_of(rows);
                let value = |(index, field): (usize, &Field)| match read.contains(&(first + index)) {
                    true => Expr::Column { index, sql_type: field.sql_type },
                    false => Expr::null(field.sql_type),
                };
                if (first..first + fields.len()).any(|at| !read.contains(&at)) {
                    let (exprs, input) = (fields.iter().enumerate().map(value).collect(), Box::new(rows.clone()));
                    *rows = Relation::Project { input, exprs, fields };
                }
            }
            _ => {}
        }
    }
    let mut from = from.clone();
    if !ctes.first().is_some_and(|rows| rows.name == Rewritten::ROWS && is_list_of_rows(&rows.query.body)) {
        narrow(&mut from, first, &exprs.flat_map(columns_of).collect());
    }
    from
}

/// Whether the rows of a rule are several of VALUES, which are computed whole.
fn is_list_of_rows(rows: &Relation) -> bool {
    match rows {
        Relation::Project { input, .. } | Relation::Filter { input, .. } => is_list_of_rows(input),
        rows => matches!(rows, Relation::Values { rows, .. } if rows.len() > 1),
    }
}

/// One that reads nothing to its left.
fn is_subquery(rows: &Relation) -> bool {
    matches!(rows, Relation::Derived { lateral: false, .. } | Relation::CteScan { .. })
}

fn joined(
    (target, view): (&TableScan, Option<&Relation>),
    from: Option<Relation>,
    condition: Option<&Expr>,
) -> (Relation, Vec<Field>) {
    let (mut rows, mut fields) =
        (view.cloned().unwrap_or_else(|| Relation::Scan(target.clone())), target.fields.clone());
    if let Some(from) = from {
        fields.extend(plan::fields_of(&from));
        rows = Relation::Join { left: Box::new(rows), right: Box::new(from), kind: JoinKind::Inner, on: None };
    }
    if let Some(condition) = condition {
        rows = Relation::Filter { input: Box::new(rows), condition: condition.clone() };
    }
    (rows, fields)
}

/// The first columns of a relation, which have these fields, and further values behind them.
fn projected(ctes: &[Cte], input: Relation, mut fields: Vec<Field>, values: impl IntoIterator<Item = Expr>) -> Query {
    let columns = fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
    let mut exprs: Vec<Expr> = columns.collect();
    for value in values {
        fields.push(field(value.sql_type()));
        exprs.push(value);
    }
    let body = Relation::Project { input: Box::new(input), exprs, fields: fields.clone() };
    Query { ctes: ctes.to_vec(), body, fields, locks: Vec::new(), shown: None }
}
