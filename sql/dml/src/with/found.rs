//! The rows of WITH queries that have run, in the place of these queries.

use plan::{Cte, Expr, Field, Query, Relation, Rewritten, Statement, WithChanges};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::{At, Host, source::row_under};

/// Rows of a change that has run, by its position in the WITH.
pub(super) type Found = Vec<(usize, Vec<Vec<Datum>>)>;

/// The WITH queries of a statement.
pub(super) fn ctes_of(statement: &mut Statement) -> SqlResult<&mut Vec<Cte>> {
    match statement {
        Statement::Query(query) => Ok(&mut query.ctes),
        Statement::Insert(insert) => Ok(&mut insert.ctes),
        Statement::Update(update) => Ok(&mut update.ctes),
        Statement::Delete(delete) => Ok(&mut delete.ctes),
        Statement::Merge(merge) => Ok(&mut merge.rows.ctes),
        _ => Err(SqlError::internal("a statement that cannot stand with a WITH")),
    }
}

/// Puts rows where the changes stood in the WITH. Statements that rules have made have that WITH in the query for OLD and NEW, the
/// first of their own; `rules` counts how many lie one in the other.
pub(super) fn fill(statement: &mut Statement, found: &Found, rules: usize) -> SqlResult<()> {
    let mut ctes = match statement {
        Statement::WithChanges(with) => {
            with.changes.iter_mut().try_for_each(|(_, change)| fill(change, found, rules))?;
            return fill(&mut with.main, found, rules);
        }
        Statement::Rewritten(rewritten) => {
            return rewritten.parts.iter_mut().try_for_each(|part| fill(part, found, rules + 1));
        }
        statement => ctes_of(statement)?,
    };
    for _ in 0..rules {
        let Some(rows) = ctes.first_mut() else { return Ok(()) };
        ctes = &mut rows.query.ctes;
    }
    for (at, rows) in found {
        if let Some(cte) = ctes.get_mut(*at) {
            cte.recursive = None;
            *cte.query = Query {
                ctes: Vec::new(),
                body: values(rows.clone(), &cte.fields),
                fields: cte.fields.clone(),
                locks: Vec::new(),
                shown: None,
            };
        }
    }
    Ok(())
}

/// One of the statements that rules have made, ready to begin: with WHERE CURRENT OF, it has the cursor's row as that is now.
#[boxed::future]
pub async fn next_part(host: &mut dyn Host, rewritten: &Rewritten, part: usize, at: At<'_>) -> SqlResult<Statement> {
    let mut part = rewritten.parts[part].clone();
    if let Some((name, scan)) = &rewritten.cursor {
        let rows = Vec::from_iter(row_under(host, (name, scan), at).await?);
        fill_cursor_row(&mut part, &rows);
    }
    Ok(part)
}

fn fill_cursor_row(statement: &mut Statement, rows: &[Vec<Datum>]) {
    fn in_rule_rows(ctes: &mut [Cte], rows: &[Vec<Datum>]) {
        let Some(first) = ctes.first_mut().filter(|first| first.name == Rewritten::ROWS) else { return };
        match first.query.ctes.last_mut().filter(|last| last.name == Rewritten::CURSOR_ROW) {
            Some(last) => last.query.body = values(rows.to_vec(), &last.fields),
            // The rows of a rule for another rule's statement.
            None => in_rule_rows(&mut first.query.ctes, rows),
        }
    }
    match statement {
        Statement::WithChanges(with) => {
            with.changes.iter_mut().for_each(|(_, change)| fill_cursor_row(change, rows));
            fill_cursor_row(&mut with.main, rows);
        }
        Statement::Rewritten(rewritten) => rewritten.parts.iter_mut().for_each(|part| fill_cursor_row(part, rows)),
        statement => ctes_of(statement).into_iter().for_each(|ctes| in_rule_rows(ctes, rows)),
    }
}

/// For EXPLAIN, which runs no change: the parts of a statement with a row of NULLs for what each change returns.
pub fn with_placeholders(with: &WithChanges) -> SqlResult<WithChanges> {
    let mut with = with.clone();
    let ctes = ctes_of(&mut with.main).map(|ctes| ctes.clone()).unwrap_or_default();
    let width = |at: usize| ctes.get(at).map_or(0, |cte| cte.fields.len());
    let row = |(at, _): &(usize, Statement)| (*at, vec![vec![Datum::Null; width(*at)]]);
    let found: Found = with.changes.iter().map(row).collect();
    with.changes
        .iter_mut()
        .try_for_each(|(at, change)| fill(change, &found.iter().filter(|(of, _)| of != at).cloned().collect(), 0))?;
    fill(&mut with.main, &found, 0).map(|()| with)
}

/// Rows that are known as a relation.
fn values(rows: Vec<Vec<Datum>>, fields: &[Field]) -> Relation {
    let constant = |(value, field): (Datum, &Field)| Expr::Constant { value, sql_type: field.sql_type };
    let rows = rows.into_iter().map(|row| row.into_iter().zip(fields).map(constant).collect());
    Relation::Values { rows: rows.collect(), fields: fields.to_vec() }
}
