//! A row plan as EXPLAIN shows it.

use access::eval;
use optimizer::ir::{Column, Join};
use plan::system_catalog::virtual_table;
use types::{Oid, SqlType};

use super::{
    operator::{Operator, Step},
    profile::Profile,
    table_read::TableRead,
};
use crate::explain::{Note, deparse_aggregate, deparse_all, index_note, output_column, path_note, qualified_columns};

/// `None` if no index serves the statement's values.
pub(super) fn note(operator: &Operator, context: &eval::Context<'_>, profile: &Profile) -> Option<Note> {
    let of = |operator: &Operator| note(operator, context, profile);
    let shown = match operator {
        Operator::Values(rows) if rows.is_empty() => Note::titled("Result").detail("One-Time Filter: false"),
        Operator::Values(rows) if rows.iter().all(Vec::is_empty) => Note::titled("Result"),
        Operator::Values(_) => Note::titled("Values Scan"),
        Operator::Table(read) => table(read, context)?,
        Operator::Catalog(read) => {
            Note::titled(format!("Catalog Scan on {}.{}", read.scan.schema, read.scan.name)).expecting(read.rows(), 0)
        }
        Operator::Kept(_) => Note::titled("CTE Scan"),
        Operator::With { rows, body, .. } => of(body)?.with_child(of(rows)?.labelled("CTE")),
        Operator::Initial { value, body } => of(body)?.with_child(of(value)?.children.pop()?.labelled("InitPlan")),
        Operator::Recursive { first, step, .. } => {
            Note::titled("Recursive Union").with_child(of(first)?).with_child(of(step)?)
        }
        Operator::Append { inputs, order } => {
            let children = inputs.iter().map(of).collect::<Option<_>>()?;
            Note { children, ..Note::titled(if order.is_empty() { "Append" } else { "Merge Append" }) }
        }
        Operator::Either(plans) => {
            let mut notes = plans.iter().filter_map(of);
            let first = notes.next()?;
            notes.fold(first, |first, other| first.with_child(other.labelled("Alternative")))
        }
        Operator::Limit(limit) => Note::titled("Limit").with_child(of(&limit.input)?),
        Operator::SetOperation { left, right, except, all, .. } => {
            let (name, all) = (if *except { "Except" } else { "Intersect" }, if *all { " All" } else { "" });
            Note::titled(format!("HashSetOp {name}{all}")).with_child(of(left)?).with_child(of(right)?)
        }
        Operator::Filter { input, .. } => of(input)?,
        Operator::Step { input, step } => step_note(step, of(input)?, &of)?,
    };
    Some(Note { actual: profile.of(operator), output: output(operator, &shown), ..shown })
}

/// The columns of an operator, from its note. Empty where they are not known, as for a WITH query that is kept.
fn output(operator: &Operator, note: &Note) -> Vec<Column> {
    let child = |at: usize| note.children.get(at).map_or(&[][..], |child| &child.output);
    match operator {
        Operator::Values(rows) => rows.iter().take(1).flatten().map(|expr| output_column(expr, &[])).collect(),
        Operator::Table(read) => qualified_columns(&read.scan.alias, &read.columns),
        Operator::Catalog(read) => {
            let table = virtual_table(&read.scan.schema, &read.scan.name);
            let column = |at: &usize| match table.and_then(|table| table.generated.get(*at)) {
                Some(column) => Column::new(column.name, column.sql_type),
                None => Column::new("tableoid", SqlType::new(Oid::OID)),
            };
            qualified_columns(&read.scan.name, &Vec::from_iter(read.scan.positions.iter().map(column)))
        }
        Operator::With { .. } | Operator::Initial { .. } | Operator::Either(_) | Operator::Filter { .. } => {
            note.output.clone()
        }
        Operator::Step { step, .. } => match &**step {
            Step::Project(exprs) => exprs.iter().map(|expr| output_column(expr, &note.output)).collect(),
            Step::Group { keys, calls, .. } => {
                let calls = calls.iter().map(|call| Column::new(deparse_aggregate(call, child(0)), call.sql_type));
                keys.iter().map(|key| output_column(key, child(0))).chain(calls).collect()
            }
            Step::Join { kind: Join::Semi | Join::Anti, .. } | Step::Distinct(_) | Step::Sort { .. } => {
                child(0).to_vec()
            }
            // What is added to unknown columns has no known position.
            _ if child(0).is_empty() => Vec::new(),
            Step::Join { width, .. } if child(1).len() == *width => [child(0), child(1)].concat(),
            Step::Subquery(subquery) => [child(0), &[Column::new("(SubPlan)", subquery.sql_type)]].concat(),
            Step::Join { .. } | Step::SetFunctions(_) => Vec::new(),
        },
        _ => child(0).to_vec(),
    }
}

fn step_note(step: &Step, input: Note, of: &dyn Fn(&Operator) -> Option<Note>) -> Option<Note> {
    let (title, inner) = match step {
        Step::Project(_) => return Some(input),
        Step::Join { kind, inner, .. } => {
            let title = match kind {
                Join::Left => "Nested Loop Left Join",
                Join::Semi => "Nested Loop Semi Join",
                Join::Anti => "Nested Loop Anti Join",
                _ => "Nested Loop",
            };
            (title, Some(of(&inner.operator)?))
        }
        Step::Subquery(subquery) => ("Subqueries", Some(of(&subquery.inner.operator)?.labelled("SubPlan"))),
        Step::SetFunctions(_) => ("ProjectSet", None),
        Step::Group { presorted, .. } => (if presorted.is_empty() { "Aggregate" } else { "GroupAggregate" }, None),
        Step::Distinct(_) => ("Unique", None),
        Step::Sort { presorted, .. } => (if *presorted == 0 { "Sort" } else { "Incremental Sort" }, None),
    };
    Some(Note { children: std::iter::once(input).chain(inner).collect(), ..Note::titled(title) })
}

fn table(read: &TableRead, context: &eval::Context<'_>) -> Option<Note> {
    let (table, paths) = (&read.scan.table, &read.own.paths);
    let mut note = match read.own.path(&read.goal, context) {
        _ if let Some(nearest) = &paths.nearest => {
            let distance = deparse_all(std::slice::from_ref(&read.goal.order.first()?.expr), &read.columns);
            index_note(table, &[nearest.index(context)?.id]).detail(format!("Order By: {distance}"))
        }
        Ok(None) => return None,
        Ok(Some(path)) => path_note(table, &path).index_only(path.covering(table, &read.scan.positions).is_some()),
        // Values come from outer rows, or the plan is a generic one.
        Err(_) => index_note(table, &paths.likeliest_indexes(!read.goal.order.is_empty())),
    };
    if !read.filter.conditions.is_empty() {
        note = note.detail(format!("Filter: {}", deparse_all(&read.filter.conditions, &read.columns)));
    }
    Some(note.detail("Path: few rows").expecting(paths.generic_rows(), 0))
}
