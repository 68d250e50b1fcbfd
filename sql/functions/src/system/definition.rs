//! Constraints and views as the SQL that makes them.

use catalog::{
    Catalog, ColumnId, ConstraintDescriptor, ConstraintKind, Deferrable, ReferentialAction, TableDescriptor,
    ViewDescriptor,
};
use types::{Oid, SqlType, quote::quote_identifier};

use super::{index_definition::exclusion, object_name};
use crate::EvalContext;

pub(super) fn column_name(table: &TableDescriptor, id: ColumnId) -> Option<String> {
    table.column(id).map(|column| quote_identifier(&column.name).into_owned())
}

fn column_list(table: &TableDescriptor, columns: &[ColumnId]) -> Option<String> {
    let names: Option<Vec<String>> = columns.iter().map(|id| column_name(table, *id)).collect();
    names.map(|names| names.join(", "))
}

pub(super) fn qualified(catalog: &Catalog, schema: Oid, name: &str) -> Option<String> {
    let schema = catalog.schema_name(schema)?;
    Some(format!("{}.{}", quote_identifier(schema), quote_identifier(name)))
}

fn action(event: &str, action: ReferentialAction) -> String {
    let shown = match action {
        ReferentialAction::NoAction => return String::new(),
        ReferentialAction::Restrict => "RESTRICT",
        ReferentialAction::Cascade => "CASCADE",
        ReferentialAction::SetNull => "SET NULL",
        ReferentialAction::SetDefault => "SET DEFAULT",
    };
    format!(" ON {event} {shown}")
}

/// An expression over a table's row, with brackets around every operation unless it is to be pretty.
pub fn expression_text(
    env: &EvalContext,
    table: &TableDescriptor,
    text: &str,
    expected: Option<SqlType>,
    pretty: bool,
) -> String {
    let shown = env.host.as_deref().and_then(|host| host.expression(env, table, text, expected, pretty));
    shown.unwrap_or_else(|| text.to_owned())
}

/// A view's query. What the session has no layout for is shown as it was written.
pub fn view_text(env: &EvalContext, view: &ViewDescriptor, pretty: bool) -> String {
    let shown = env.host.as_deref().and_then(|host| host.view_text(env, view, pretty));
    shown.unwrap_or_else(|| format!(" {};", view.query.trim_end_matches(';')))
}

/// INCLUDE of a key.
fn included(table: &TableDescriptor, constraint: &ConstraintDescriptor) -> Option<String> {
    match table.index_of(constraint).map(|index| index.include.as_slice()) {
        None | Some([]) => Some(String::new()),
        Some(columns) => Some(format!(" INCLUDE ({})", column_list(table, columns)?)),
    }
}

/// A constraint as pg_get_constraintdef shows it.
pub fn constraint_definition(
    env: &EvalContext,
    catalog: &Catalog,
    table: &TableDescriptor,
    constraint: &ConstraintDescriptor,
    pretty: bool,
) -> Option<String> {
    let mut out = match &constraint.kind {
        ConstraintKind::PrimaryKey { columns } => {
            format!("PRIMARY KEY ({}){}", column_list(table, columns)?, included(table, constraint)?)
        }
        ConstraintKind::Unique { columns, index } => {
            let distinct = table.index(*index).is_some_and(|index| index.nulls_not_distinct);
            let nulls = if distinct { " NULLS NOT DISTINCT" } else { "" };
            format!("UNIQUE{nulls} ({}){}", column_list(table, columns)?, included(table, constraint)?)
        }
        ConstraintKind::Exclude { columns, .. } if let Some(key) = constraint.temporal => {
            format!(
                "{} ({} WITHOUT OVERLAPS){}",
                key.keyword(),
                column_list(table, columns)?,
                included(table, constraint)?
            )
        }
        ConstraintKind::Exclude { index, .. } => exclusion(env, table, table.index(*index)?, pretty)?,
        ConstraintKind::Check { expression, .. } => {
            format!("CHECK ({})", expression_text(env, table, expression, None, pretty))
        }
        ConstraintKind::ForeignKey {
            columns,
            table: target,
            referenced,
            on_delete,
            on_update,
            match_full,
            set_columns,
            ..
        } => {
            let target = catalog.table(*target)?;
            format!(
                "FOREIGN KEY ({}) REFERENCES {}({}){}{}{}{}",
                column_list(table, columns)?,
                object_name(env, Oid::REGCLASS, target.oid.0),
                column_list(target, referenced)?,
                if *match_full { " MATCH FULL" } else { "" },
                action("UPDATE", *on_update),
                action("DELETE", *on_delete),
                match set_columns.as_slice() {
                    [] => String::new(),
                    some => format!(" ({})", column_list(table, some)?),
                }
            )
        }
    };
    out.push_str(match table.deferrable(constraint) {
        Deferrable::No => "",
        Deferrable::Immediate => " DEFERRABLE",
        Deferrable::Deferred => " DEFERRABLE INITIALLY DEFERRED",
    });
    if constraint.not_enforced {
        out.push_str(" NOT ENFORCED");
    } else if !constraint.validated {
        out.push_str(" NOT VALID");
    }
    Some(out)
}
