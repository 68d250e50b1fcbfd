//! The rules of a table that a referential action changes. They apply to the UPDATE or DELETE that the action amounts to.

use access::rows::ForeignKey;
use catalog::{ReferentialAction, RuleDescriptor, TriggerEvent};
use functions::RunAs;
use plan::{Expr, Statement};
use results::Executed;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::{Event, actions::new_values, child_rows::Parent, fire::parent_row};
use crate::{At, Host, queries::query_of};

/// Running statements beyond which no further rule applies. A rule's statement may set off the same action again.
const DEPTH_MAX: usize = 200;

/// The active rules for an action's change.
pub(super) fn of<'r>(key: &'r ForeignKey, is_delete: bool, at: At<'r>) -> impl Iterator<Item = &'r RuleDescriptor> {
    let event = if deletes(key, is_delete) { TriggerEvent::Delete } else { TriggerEvent::Update };
    let rules = key.defining_table(at.catalog()).rules.iter();
    rules.filter(move |rule| rule.event == event && rule.enabled.fires(at.eval.is_replica()))
}

/// Runs the statements of rules for the children of one parent, before these change.
///
/// # Errors
/// 0A000 if a DO INSTEAD rule would leave a child without its parent.
#[boxed::future]
pub(super) async fn apply(
    host: &mut dyn Host,
    (key, is_delete): (&ForeignKey, bool),
    event: &Event,
    at: At<'_>,
) -> SqlResult<()> {
    let table = key.defining_table(at.catalog());
    if of(key, is_delete, at).any(RuleDescriptor::replaces) {
        let checked = host.storage(at).check_no_children(key, &parent_row(key, &event.values), false).await;
        return checked.map_err(|error| match error.state() {
            SqlState::ForeignKeyViolation => taken_over(),
            _ => error,
        });
    }
    if host.change_state().log.depth() > DEPTH_MAX {
        return Err(SqlError::new(
            SqlState::StatementTooComplex,
            "rules and referential actions are nested too deeply",
        ));
    }
    let Some(parent) = Parent::of(key, event, None, at.eval) else { return Ok(()) };
    let owner = RunAs::ReferentialAction(table.owner).enter(at.catalog(), at.eval)?;
    let assigned = new_values(key, is_delete, &parent, At { eval: &owner.eval, ..at })?;
    let columns = key.columns.iter().chain(key.changed_columns(is_delete).iter().take(assigned.len()));
    let types: Vec<Oid> = columns.map(|column| key.child.columns[*column].sql_type.oid).collect();
    let _running = host.enter_trigger();
    let (params, conditional) =
        ([parent.values, assigned].concat(), of(key, is_delete, at).filter(|rule| rule.instead).count());
    let in_its_place = |change| (conditional > 0).then(|| rows_left(change, conditional)).flatten();
    let ran = host.run_rules((&statement(key, is_delete, at), &types), &in_its_place, &params).await?;
    let (Executed::Rows { mut rows, .. }, 1..) = (ran, conditional) else { return Ok(()) };
    if rows.next().await?.is_some_and(|batch| batch.rows() > 0) { Err(taken_over()) } else { Ok(()) }
}

fn taken_over() -> SqlError {
    SqlError::unsupported("a DO INSTEAD rule for the rows of a referential action")
}

/// The query for the rows that a change leaves to so many conditional rules, whose negated conditions end its own.
fn rows_left(mut change: Statement, conditional: usize) -> Option<Statement> {
    let condition = match &mut change {
        Statement::Update(update) => &mut update.condition,
        Statement::Delete(delete) => &mut delete.condition,
        _ => unreachable!("an action updates or deletes"),
    };
    let Some(Expr::And(parts)) = condition else {
        unreachable!("the conditions of rules stand beside those of the key")
    };
    let input = Box::new(Expr::And(parts.split_off(parts.len() - conditional)));
    parts.push(Expr::IsBool { input, expected: Some(true), negated: true });
    query_of(&change).map(|query| Statement::Query(Box::new(query)))
}

fn deletes(key: &ForeignKey, is_delete: bool) -> bool {
    is_delete && key.on_delete == ReferentialAction::Cascade
}

/// Its parameters are the old values of the referencing columns, and then any new ones.
fn statement(key: &ForeignKey, is_delete: bool, at: At<'_>) -> String {
    let table = key.defining_table(at.catalog());
    let schema = quote_identifier(at.catalog().schema_name(table.schema).unwrap_or_default());
    let equations = |columns: &[usize], value: &dyn Fn(usize) -> String| -> Vec<String> {
        let name = |column: &usize| quote_identifier(&key.child.columns[*column].name);
        (1..).zip(columns).map(|(number, column)| format!("{} = {}", name(column), value(number))).collect()
    };
    let mut conditions = equations(&key.columns, &|number| format!("${number}"));
    // Each partition has an event of its own.
    let only = if table.family.is_partitioned() { "" } else { "ONLY " };
    conditions.extend(table.family.is_partitioned().then(|| format!("tableoid = {}", key.child.oid.0)));
    let (target, condition) = (format!("{only}{schema}.{}", quote_identifier(&table.name)), conditions.join(" AND "));
    if deletes(key, is_delete) {
        return format!("DELETE FROM {target} WHERE {condition}");
    }
    let assignments = equations(key.changed_columns(is_delete), &|number| match key.action(is_delete) {
        ReferentialAction::SetDefault => "DEFAULT".to_owned(),
        _ => format!("${}", key.columns.len() + number),
    });
    format!("UPDATE {target} SET {} WHERE {condition}", assignments.join(", "))
}
