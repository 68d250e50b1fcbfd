//! Errors of constraints, with PostgreSQL's messages, details and fields.
//!
//! A detail shows only values that the current user may select ([`Readable`]).

use catalog::{ColumnId, IndexDescriptor, IndexId, TableDescriptor};
use functions::EvalContext;
use sql_error::{SqlError, SqlState};
use types::Datum;

use super::Readable;
use crate::text::datum_text;

/// Longest value shown in a failing row, in characters.
const SHOWN_VALUE_CHARS: usize = 64;

/// `Key (a, b)=(1, x)` for some columns of a row; only `Key` for a user who may not read them all.
pub(crate) fn describe_key(
    table: &TableDescriptor,
    columns: impl Iterator<Item = ColumnId>,
    row: &[Datum],
    eval: &EvalContext,
) -> String {
    let readable = Readable::of(table, eval);
    let (mut names, mut values) = (Vec::new(), Vec::new());
    for id in columns {
        let Some(at) = table.position(id) else { continue };
        if !readable.has(id) {
            return "Key".to_owned();
        }
        names.push(table.columns[at].name.as_str());
        values.push(datum_text(&row[at], table.columns[at].sql_type, &eval.format));
    }
    format!("Key ({})=({})", names.join(", "), values.join(", "))
}

/// `(lower(a), b)=(x, 1)` for the keys of an index, of which `computed` are no columns; `None` for a user who may not read them.
pub(crate) fn describe_entry(
    table: &TableDescriptor,
    index: &IndexDescriptor,
    row: &[Datum],
    computed: &[Datum],
    eval: &EvalContext,
) -> Option<String> {
    let readable = Readable::of(table, eval);
    if !index.columns.iter().all(|key| readable.has(key.column)) {
        return None;
    }
    let (mut names, mut values, mut computed) = (Vec::new(), Vec::new(), computed.iter());
    for column in &index.columns {
        let value = match (column.expression.is_some(), table.position(column.column)) {
            (true, _) => computed.next(),
            (false, Some(at)) => row.get(at),
            (false, None) => None,
        };
        let (Some(value), Some(sql_type)) = (value, column.sql_type(table)) else { continue };
        names.push(match table.column(column.column) {
            Some(column) => column.name.clone(),
            None => functions::index_key_text(eval, table, column, true).unwrap_or_default(),
        });
        values.push(datum_text(value, sql_type, &eval.format));
    }
    Some(format!("({})=({})", names.join(", "), values.join(", ")))
}

/// An error with a detail, if there is one that may be shown.
pub(crate) fn detailed(error: SqlError, detail: Option<String>) -> SqlError {
    match detail {
        Some(detail) => error.with_detail(detail),
        None => error,
    }
}

/// 23505 for a row whose values an index has already; `computed` are those of its expressions.
pub(super) fn duplicate_key(
    table: &TableDescriptor,
    schema: &str,
    index: IndexId,
    (row, computed): (&[Datum], &[Datum]),
    eval: &EvalContext,
) -> SqlError {
    let Some(index) = table.index(index) else { return SqlError::internal("a duplicate in an unknown index") };
    let key = describe_entry(table, index, row, computed, eval);
    let message = format!("duplicate key value violates unique constraint \"{}\"", index.name);
    detailed(SqlError::new(SqlState::UniqueViolation, message), key.map(|key| format!("Key {key} already exists.")))
        .with_table(schema, &table.name)
        .with_constraint(&index.name)
}

/// 23502 for NULL in a column that takes none.
pub fn null_value(
    table: &TableDescriptor,
    schema: &str,
    position: usize,
    row: &[Datum],
    eval: &EvalContext,
) -> SqlError {
    let column = &table.columns[position].name;
    let message =
        format!("null value in column \"{column}\" of relation \"{}\" violates not-null constraint", table.name);
    detailed(SqlError::new(SqlState::NotNullViolation, message), failing_row(table, row, eval))
        .with_table(schema, &table.name)
        .with_column(column)
}

/// 23514 for a row that breaks a CHECK constraint.
pub fn check_violation(
    table: &TableDescriptor,
    schema: &str,
    constraint: &str,
    row: &[Datum],
    eval: &EvalContext,
) -> SqlError {
    let message = format!("new row for relation \"{}\" violates check constraint \"{constraint}\"", table.name);
    detailed(SqlError::new(SqlState::CheckViolation, message), failing_row(table, row, eval))
        .with_table(schema, &table.name)
        .with_constraint(constraint)
}

/// 23514 for a row that a partition does not take.
pub fn outside_partition(table: &TableDescriptor, schema: &str, row: &[Datum], eval: &EvalContext) -> SqlError {
    let message = format!("new row for relation \"{}\" violates partition constraint", table.name);
    detailed(SqlError::new(SqlState::CheckViolation, message), failing_row(table, row, eval))
        .with_table(schema, &table.name)
}

/// 44000 for a row that the view it was written through would not show.
pub fn hidden_row(table: &TableDescriptor, view: &str, row: &[Datum], eval: &EvalContext) -> SqlError {
    let message = format!("new row violates check option for view \"{view}\"");
    detailed(SqlError::new(SqlState::WithCheckOptionViolation, message), failing_row(table, row, eval))
}

fn failing_row(table: &TableDescriptor, row: &[Datum], eval: &EvalContext) -> Option<String> {
    let readable = Readable::of(table, eval);
    let (mut names, mut values) = (Vec::new(), Vec::new());
    for (value, column) in row.iter().zip(&table.columns).filter(|(_, column)| readable.has(column.id)) {
        let text = datum_text(value, column.sql_type, &eval.format);
        names.push(column.name.as_str());
        values.push(match text.char_indices().nth(SHOWN_VALUE_CHARS) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text,
        });
    }
    match readable {
        Readable::Rows => Some(format!("Failing row contains ({}).", values.join(", "))),
        Readable::Columns(_) if names.is_empty() => None,
        Readable::Columns(_) => Some(format!("Failing row contains ({}) = ({}).", names.join(", "), values.join(", "))),
    }
}

/// 23505 for a unique index over rows that share their values already, with one of these rows if it is known.
pub fn duplicated(
    catalog: &catalog::Catalog,
    (table, plan): (&TableDescriptor, &super::IndexPlan),
    row: Option<&[Datum]>,
    eval: &EvalContext,
) -> SqlError {
    let error =
        SqlError::new(SqlState::UniqueViolation, format!("could not create unique index \"{}\"", plan.index.name))
            .with_table(catalog.schema_name(table.schema).unwrap_or_default(), &table.name)
            .with_constraint(&plan.index.name);
    let Some(row) = row else { return error.with_detail("Duplicate keys exist.") };
    match plan.computed(row, &crate::eval::Context { session: eval, params: &[] }) {
        Ok(computed) => match describe_entry(table, &plan.index, row, &computed, eval) {
            Some(key) => error.with_detail(format!("Key {key} is duplicated.")),
            None => error.with_detail("Duplicate keys exist."),
        },
        Err(error) => error,
    }
}
