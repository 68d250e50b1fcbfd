//! The rules of a table that a referential action changes. They apply to the UPDATE or DELETE that the action amounts to.

use access::rows::ForeignKey;
use catalog::{ReferentialAction, RuleDescriptor, TriggerEvent};
use functions::RunAs;
use plan::{Expr, Statement};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, quote::quote_identifier};

use super::{Event, actions::new_values, child_rows::Parent, fire::parent_row};
use crate::{At, Host, planning::Exprs, statement::Scope, with::run_among_events};

/// The active rules for an action's change.
pub(super) fn of<'r>(key: &'r ForeignKey, is_delete: bool, at: At<'r>) -> impl Iterator<Item = &'r RuleDescriptor> {
    let event = if deletes(key, is_delete) { TriggerEvent::Delete } else { TriggerEvent::Update };
    let rules = key.defining_table(at.catalog()).rules.iter();
    rules.filter(move |rule| rule.event == event && rule.enabled.fires(at.eval.is_replica()))
}

/// What conditional DO INSTEAD rules leave to an action. The other children stay as they are, as in PostgreSQL.
pub(super) struct LeftToAction {
    /// Over a child's row.
    pub(super) condition: Exprs,
    pub(super) params: Vec<Datum>,
}

/// Runs the statements of rules for the children of one parent, before these change.
///
/// # Errors
/// 0A000 if an unconditional DO INSTEAD rule would leave a child without its parent.
#[boxed::future]
pub(super) async fn apply(
    host: &mut dyn Host,
    (key, is_delete): (&ForeignKey, bool),
    event: &Event,
    (at, scope): (At<'_>, &mut Scope),
) -> SqlResult<Option<LeftToAction>> {
    let table = key.defining_table(at.catalog());
    if of(key, is_delete, at).any(RuleDescriptor::replaces) {
        let checked = host.storage(at).check_no_children(key, &parent_row(key, &event.values), false).await;
        return checked.map(|()| None).map_err(|error| match error.state() {
            SqlState::ForeignKeyViolation => {
                SqlError::unsupported("an unconditional DO INSTEAD rule for the rows of a referential action")
            }
            _ => error,
        });
    }
    let Some(parent) = Parent::of_all_partitions(key, event, at.eval) else { return Ok(None) };
    let owner = RunAs::ReferentialAction(table.owner).enter(at.catalog(), at.eval)?;
    let assigned = new_values(key, is_delete, &parent, At { eval: &owner.eval, ..at })?;
    let columns = key.columns.iter().chain(key.changed_columns(is_delete).iter().take(assigned.len()));
    let types: Vec<Oid> = columns.map(|column| key.child.columns[*column].sql_type.oid).collect();
    let (_running, params) = (host.enter_trigger(), [parent.values, assigned].concat());
    let (own, mut statements) = match host.bind(&statement(key, is_delete, at), &types).await? {
        Statement::Rewritten(mut rewritten) => {
            let own = rewritten.answers.expect("no rule stands in the place of the action");
            (rewritten.parts.remove(own), rewritten.parts)
        }
        own => (own, Vec::new()),
    };
    // Each partition has an event of its own. The first one's statements are about the rows of all.
    statements.retain(|_| !key.follows_sibling);
    statements.reverse();
    while let Some(statement) = statements.pop() {
        match statement {
            Statement::Rewritten(rewritten) => statements.extend(rewritten.parts.into_iter().rev()),
            Statement::Notify { .. } => host.notify(&statement)?,
            statement => {
                // It may take long, and no event has come to the rows that are locked ahead.
                kv::Prefetch::of(host.txn()).end().await;
                let running = host.txn().interrupt();
                let ran =
                    run_among_events(host, &statement, At { eval: &owner.eval, params: &params, ..at }, scope).await;
                host.txn().resume(running);
                ran?;
            }
        }
    }
    Ok(negated_conditions(own).map(|condition| LeftToAction { condition: Exprs::condition(&condition), params }))
}

/// The `condition IS NOT TRUE` that each conditional DO INSTEAD rule has added to the equations of an action's statement.
fn negated_conditions(change: Statement) -> Option<Expr> {
    let condition = match change {
        Statement::Update(update) => update.condition,
        Statement::Delete(delete) => delete.condition,
        _ => unreachable!("an action updates or deletes"),
    };
    let Some(Expr::And(mut parts)) = condition else { return None };
    parts.retain(|part| matches!(part, Expr::IsBool { expected: Some(true), negated: true, .. }));
    (!parts.is_empty()).then_some(Expr::And(parts))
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
    let conditions = equations(&key.columns, &|number| format!("${number}"));
    let only = if table.family.is_partitioned() { "" } else { "ONLY " };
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
