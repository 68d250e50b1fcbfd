//! What follows from the code that a change runs: how large its batches are, what it hides and what it keeps track of.

use catalog::{Catalog, TriggerEvent, TriggerTiming};
use functions::EvalContext;
use plan::{Expr, walk::any};
use settings::Shortcut;
use sql_error::SqlResult;

use super::{Action, ChangePlan, Effects, Exprs, Role};
use crate::{source::Source, write_log::Recording};

/// Rows of a statement beyond which it fills a round trip by itself, and is not deferred.
const DEFERRED_ROWS_MAX: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Traits {
    /// Of all code that runs from its first row to its last, in the source or in a stage.
    pub(crate) effects: Effects,
    pub(crate) has_triggers: bool,
    /// Each row passes all stages before the next one enters.
    pub(crate) is_row_by_row: bool,
    /// Triggers before the statement may write.
    pub(crate) writes_first: bool,
    pub(crate) visibility: Visibility,
    /// `None` if it needs no watch.
    pub(crate) recording: Option<Recording>,
    /// Nothing that the statement does later can remove a parent that it has found.
    pub(crate) keeps_parents: bool,
    pub(crate) is_deferrable: bool,
}

/// What a statement's subqueries and STABLE routines see of its writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Visibility {
    /// None of them runs after a write.
    #[default]
    Unobserved,
    /// They see none, so all stay in the transaction's buffer.
    Hidden,
    /// They see those that have left the buffer. So a routine in a default or a constraint does not limit the size of a load.
    HiddenUntilFlushed,
}

impl Traits {
    pub(super) fn of(plan: &ChangePlan, role: Role, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let Code { source, of_statement, after_write, of_tables } = Code::of(plan, catalog, eval)?;
        let (stages, named) = (of_statement | of_tables, &plan.target.named);
        let effects = stages | source;
        let has_triggers =
            plan.target.tables_with_code(catalog, eval)?.iter().any(|table| !table.triggers.list.is_empty());
        let writes_first = writes_first(plan, catalog);
        let is_one_row = plan.source.is_one_row();
        let may_follow_write = !is_one_row || effects.sees_writes || writes_first || after_write.reads_snapshot;
        let is_interleaved = source.sees_writes && matches!(plan.source, Source::Joined(_));
        let is_small = is_one_row || matches!(plan.source, Source::Values(_));
        let visibility = match () {
            () if !may_follow_write => Visibility::Unobserved,
            () if (of_statement | source).reads_snapshot || is_interleaved => Visibility::Hidden,
            () if of_tables.reads_snapshot && is_small => Visibility::Hidden,
            () if of_tables.reads_snapshot || (writes_first && plan.source.reads_tables()) => {
                Visibility::HiddenUntilFlushed
            }
            () => Visibility::Unobserved,
        };
        let keeps_parents = role == Role::Statement && !effects.runs && !has_triggers && !changes_parents(plan);
        let only_inserts = plan.actions.iter().all(|action| action.event == TriggerEvent::Insert);
        let has_code = effects.runs || writes_first;
        let recording = match &plan.source {
            Source::Joined(_) => Some(Recording::All),
            _ if plan.on_conflict.is_some() && !only_inserts && (has_code || !is_one_row) => Some(Recording::All),
            _ if has_code && !only_inserts && !named.descriptor().is_view() => Some(Recording::Nested),
            _ => (!keeps_parents).then_some(Recording::Nothing),
        };
        Ok(Self {
            is_row_by_row: stages.sees_writes || draws_in_later_stage(plan) || !plan.shortcuts.allow(Shortcut::Batches),
            is_deferrable: keeps_parents && is_deferrable(plan),
            effects,
            has_triggers,
            writes_first,
            visibility,
            recording,
            keeps_parents,
        })
    }
}

/// The effects of a change's code, by where it stands.
struct Code {
    source: Effects,
    /// What the statement and its policies and views compute for a row.
    of_statement: Effects,
    /// The part of that which is computed once the row is written.
    after_write: Effects,
    /// Defaults, generated columns, constraints and triggers.
    of_tables: Effects,
}

impl Code {
    fn of(plan: &ChangePlan, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let of = |all: &mut dyn Iterator<Item = &Exprs>| Effects::of_all(all.map(|exprs| exprs.effects(catalog)));
        let view_checks = plan.view_checks.iter().map(|check| &check.condition);
        let after_write = of(&mut view_checks.chain(plan.returning.iter().map(|output| &output.exprs)));
        let conflict =
            plan.on_conflict.iter().flat_map(|conflict| &conflict.update).flat_map(|update| &update.condition);
        let mut of_statement = after_write | of(&mut conflict.chain(&plan.filter).chain(plan.source.exprs()));
        let (mut of_tables, tables) = (Effects::default(), plan.target.tables_with_code(catalog, eval)?);
        for action in &plan.actions {
            let policies = action.old_policies.iter().chain(&action.new_policies);
            of_statement = of_statement | of(&mut policies.map(|policy| &policy.condition));
            let computed = action.computed.values.effects(catalog);
            match action.event == TriggerEvent::Insert && !action.computed.values.has_subqueries {
                true => of_tables = of_tables | computed,
                false => of_statement = of_statement | computed,
            }
            // A row that leaves its partition is deleted there and inserted elsewhere.
            let moves = [TriggerEvent::Delete, TriggerEvent::Insert].into_iter().filter(|_| action.may_move);
            for event in moves.chain([action.event]) {
                of_tables = of_tables | Effects::of_all(tables.iter().map(|table| table.effects(event, catalog)));
            }
        }
        Ok(Self { source: plan.source.effects(), of_statement, after_write, of_tables })
    }
}

/// Whether a trigger before the statement may write.
pub(super) fn writes_first(plan: &ChangePlan, catalog: &Catalog) -> bool {
    let triggers = &plan.target.named.triggers;
    let mut first =
        plan.actions.iter().flat_map(|action| triggers.matching(TriggerTiming::Before, false, action.event));
    first.any(|(_, trigger)| Effects::of_routine(&trigger.routine, catalog).sees_writes)
}

/// Whether it may remove a key to which a foreign key refers.
fn changes_parents(plan: &ChangePlan) -> bool {
    let is_referenced =
        plan.target.descriptors().any(|table| !table.referenced_by.is_empty() || table.family.is_partition());
    is_referenced
        && plan.actions.iter().any(|action| match action.event {
            TriggerEvent::Insert => false,
            TriggerEvent::Update => {
                action.may_move || plan.target.is_indexed_by(&action.assigned, |index| index.unique)
            }
            _ => true,
        })
}

/// Whether an expression's value depends on how many values the rows before have drawn.
pub(super) fn uses_sequence(expr: &Expr) -> bool {
    let names = ["currval", "lastval", "nextval", "setval", "identity.next"];
    any(expr, &mut |node| matches!(node, Expr::Call { function, .. } if names.contains(&function.name)))
}

/// Whether a row uses a sequence behind the stage that computes it. In a batch the rows after it would have drawn first.
fn draws_in_later_stage(plan: &ChangePlan) -> bool {
    let draws = |action: &Action| action.computed.values.list.iter().any(uses_sequence);
    let is_drawn_first =
        |insert: &Action| draws(insert) || plan.source.exprs().iter().flat_map(|exprs| &exprs.list).any(uses_sequence);
    plan.returning.iter().flat_map(|output| &output.exprs.list).any(uses_sequence)
        || (plan.on_conflict.is_some()
            && matches!(&plan.actions[..], [insert, update] if draws(update) && is_drawn_first(insert)))
}

/// Whether an INSERT without code can be answered from its values alone, unless it fails.
fn is_deferrable(plan: &ChangePlan) -> bool {
    let (Source::Values(rows), [action]) = (&plan.source, &plan.actions[..]) else { return false };
    let returned = plan.returning.iter().map(|output| &output.exprs);
    let mut computed =
        rows.iter().chain([&action.computed]).map(|row| &row.values).chain(returned).flat_map(|exprs| &exprs.list);
    rows.len() <= DEFERRED_ROWS_MAX
        && plan.shortcuts.allow(Shortcut::DeferredInserts)
        && plan.on_conflict.is_none()
        && plan.filter.is_none()
        && plan.target.members.is_none()
        && action.new_policies.is_empty()
        && plan.target.named.outgoing.iter().all(|key| !key.parent.family.is_partitioned())
        && (rows.len() == 1 || !draws_in_later_stage(plan))
        && !computed.any(has_outside_effects)
}

/// Such a call must not be made if an earlier statement fails, and others may expect that statement's rows to be locked by then.
fn has_outside_effects(expr: &Expr) -> bool {
    any(expr, &mut |node| match node {
        Expr::Call { function, .. } => functions::has_outside_effects(function.name) || function.is_of_transaction(),
        _ => false,
    })
}
