//! Which statements triggers attend.

use std::sync::Arc;

use access::rows::ForeignKey;
use catalog::{Catalog, ReferentialAction, TableDescriptor, TriggerEvent};
use dml::{
    DeletePlan, InsertPlan, TablePlan, UpdatePlan,
    source_queries::{is_simple_delete, is_simple_update},
};
use functions::EvalContext;
use plan::{ConflictAction, Insert, Members, Merge, MergeAction, Statement, TableScan};
use sql_error::SqlResult;
use types::Oid;

use crate::{
    cycles::has_cycle,
    partitions::Behind,
    row_by_row::needs_row_by_row,
    table::{TriggeredTable, is_active},
};

/// A change that triggers attend, ready to run.
#[derive(Debug)]
pub struct Triggered {
    pub(crate) table: Arc<TriggeredTable>,
    /// The tables behind it.
    pub(crate) behind: Option<Arc<Behind>>,
    pub(crate) way: Way,
}

/// How it finds its rows.
#[derive(Debug)]
pub(crate) enum Way {
    Insert(Arc<InsertPlan>),
    /// Without a plan, by a query.
    Update(Option<Box<UpdatePlan>>),
    Delete(Option<Box<DeletePlan>>),
    /// With a plan for each INSERT among the actions.
    Merge(Vec<Option<Arc<InsertPlan>>>),
}

impl Triggered {
    /// What a statement needs besides its plan; `None` when nobody attends it.
    pub fn of(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Option<Self>> {
        let scan = match statement {
            Statement::Update(update) => Some(&update.target),
            Statement::Delete(delete) => Some(&delete.target),
            Statement::Merge(merge) => Some(&merge.target),
            _ => None,
        };
        if scan.is_some_and(|scan| !may_attend(&scan.table, scan.members.as_ref(), catalog)) {
            return Ok(None);
        }
        let is_cyclic = has_cycle(statement, catalog)?;
        let attends = |scan: &TableScan, event| {
            SqlResult::Ok(is_cyclic || attends_scan(&scan.table, scan.members.as_ref(), event, catalog, eval)?)
        };
        let (table, members, way) = match statement {
            Statement::Insert(insert) => return Self::of_insert(insert, asks_on_conflict(insert), catalog, eval),
            Statement::Update(update) if update.view.is_some() => {
                let table = TriggeredTable::new(&update.target.table, &update.view_checks, catalog, eval)?;
                (Arc::new(table), None, Way::Update(None))
            }
            Statement::Delete(delete) if delete.view.is_some() => {
                (Arc::new(TriggeredTable::new(&delete.target.table, &[], catalog, eval)?), None, Way::Delete(None))
            }
            Statement::Update(update) if needs_row_by_row(update) || attends(&update.target, TriggerEvent::Update)? => {
                let table = &update.target.table;
                let table = Arc::new(TriggeredTable::new(table, &update.view_checks, catalog, eval)?);
                let members = update.target.members.as_ref();
                let simple = is_simple_update(update) && members.is_none() && !table.plan.calls_routines();
                let plan = simple.then(|| UpdatePlan::new(update, catalog, eval).map(Box::new)).transpose()?;
                (table, members, Way::Update(plan))
            }
            Statement::Delete(delete) if attends(&delete.target, TriggerEvent::Delete)? => {
                let table = Arc::new(TriggeredTable::new(&delete.target.table, &[], catalog, eval)?);
                let members = delete.target.members.as_ref();
                let simple = is_simple_delete(delete) && members.is_none();
                let plan = simple.then(|| DeletePlan::new(delete, catalog, eval).map(Box::new)).transpose()?;
                (table, members, Way::Delete(plan))
            }
            Statement::Merge(merge) => return Self::of_merge(merge, is_cyclic, catalog, eval),
            _ => return Ok(None),
        };
        Ok(Some(Self { behind: Behind::of_members(members, &table), table, way }))
    }

    /// The same with another plan for its rows.
    pub fn with_plan(self, plan: Arc<InsertPlan>) -> Self {
        Self { way: Way::Insert(plan), ..self }
    }

    fn of_merge(merge: &Merge, is_cyclic: bool, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Option<Self>> {
        let TableScan { table, members, .. } = &merge.target;
        let mut attended = is_cyclic;
        for action in &merge.actions {
            let event = match action {
                MergeAction::Insert(_) => TriggerEvent::Insert,
                MergeAction::Update(_) => TriggerEvent::Update,
                MergeAction::Delete => TriggerEvent::Delete,
            };
            attended |= attends_scan(table, members.as_ref(), event, catalog, eval)?;
        }
        if !attended {
            return Ok(None);
        }
        let insert = |action: &MergeAction| match action {
            MergeAction::Insert(insert) => InsertPlan::new(insert, catalog, eval).map(|plan| Some(Arc::new(plan))),
            MergeAction::Update(_) | MergeAction::Delete => Ok(None),
        };
        let inserts = merge.actions.iter().map(insert).collect::<SqlResult<_>>()?;
        let table = Arc::new(TriggeredTable::new(table, &[], catalog, eval)?);
        Ok(Some(Self { behind: Behind::of_members(members.as_ref(), &table), table, way: Way::Merge(inserts) }))
    }

    /// The same for the rows of INSERT or COPY FROM. With `asks` its own expressions need the session.
    pub fn of_insert(insert: &Insert, asks: bool, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Option<Self>> {
        let may_attend = asks || may_attend(&insert.table, insert.members.as_ref(), catalog);
        if !may_attend || !(asks || insert.table.is_view() || attends_insert(insert, catalog, eval)?) {
            return Ok(None);
        }
        let table = Arc::new(TriggeredTable::new(&insert.table, &insert.view_checks, catalog, eval)?);
        let plan = Arc::new(InsertPlan::new(insert, catalog, eval)?);
        let behind = plan.tree.as_ref().map(|tree| Behind::new(tree, &table));
        Ok(Some(Self { table, behind, way: Way::Insert(plan) }))
    }
}

/// Without routines there are no triggers, and only a referential action can need the session: for its role, or in a cycle.
/// A partition is also referenced through the tables above it.
fn may_attend(table: &TableDescriptor, members: Option<&Arc<Members>>, catalog: &Catalog) -> bool {
    let mut members = members.iter().flat_map(|members| &members.tables);
    catalog.has_routines()
        || !table.referenced_by.is_empty()
        || table.family.is_partition()
        || members.any(|member| !member.table.referenced_by.is_empty())
}

/// Whether ON CONFLICT asks what needs the session.
fn asks_on_conflict(insert: &Insert) -> bool {
    match &insert.on_conflict {
        Some((_, ConflictAction::Update { assignments, condition, existing, .. })) => {
            assignments.iter().map(|(_, expr)| expr).chain(condition).any(plan::visit::has_subquery)
                || existing.iter().any(|check| plan::walk::needs_session(&check.condition))
        }
        _ => false,
    }
}

/// Whether triggers attend an INSERT.
fn attends_insert(insert: &Insert, catalog: &Catalog, eval: &EvalContext) -> SqlResult<bool> {
    let partitions = insert.members.as_ref().filter(|members| members.are_partitions());
    let attends = |event| attends_scan(&insert.table, partitions, event, catalog, eval);
    if attends(TriggerEvent::Insert)? {
        return Ok(true);
    }
    match &insert.on_conflict {
        Some((_, ConflictAction::Update { .. })) => attends(TriggerEvent::Update),
        _ => Ok(false),
    }
}

/// Whether anything attends a change of a table with those behind it.
fn attends_scan(
    table: &Arc<TableDescriptor>,
    members: Option<&Arc<Members>>,
    event: TriggerEvent,
    catalog: &Catalog,
    eval: &EvalContext,
) -> SqlResult<bool> {
    let mut attended = attends(table, event, catalog, eval)?;
    for member in members.iter().flat_map(|members| &members.tables) {
        attended = attended || attends(&member.table, event, catalog, eval)?;
    }
    // A row that leaves its partition is deleted there and inserted elsewhere.
    if event == TriggerEvent::Update && members.is_some_and(|members| members.are_partitions()) {
        for other in [TriggerEvent::Delete, TriggerEvent::Insert] {
            attended = attended || attends_scan(table, members, other, catalog, eval)?;
        }
    }
    Ok(attended)
}

/// Whether triggers, calls of routines or another role come in when a table changes, or one that its foreign keys reach.
pub(crate) fn attends(
    table: &Arc<TableDescriptor>,
    event: TriggerEvent,
    catalog: &Catalog,
    eval: &EvalContext,
) -> SqlResult<bool> {
    let mut seen: Vec<(Oid, TriggerEvent)> = Vec::new();
    let mut waiting = vec![(Arc::clone(table), event)];
    while let Some((table, event)) = waiting.pop() {
        if seen.contains(&(table.oid, event)) {
            continue;
        }
        seen.push((table.oid, event));
        if table.triggers.iter().any(|trigger| is_active(trigger, eval) && trigger.events.contains(&event)) {
            return Ok(true);
        }
        let writes = matches!(event, TriggerEvent::Insert | TriggerEvent::Update);
        if writes && catalog.has_routines() && TablePlan::new(&table, catalog, eval)?.calls_routines() {
            return Ok(true);
        }
        if event != TriggerEvent::Insert {
            for key in ForeignKey::incoming(&table, catalog)? {
                let Some(reaction) = reaction(&key, event) else { continue };
                if dml::needs_role_switch(&key, catalog, eval)? {
                    return Ok(true);
                }
                waiting.push((key.child, reaction));
            }
        }
    }
    Ok(false)
}

/// What a change of a parent does to its children.
pub(crate) fn reaction(key: &ForeignKey, event: TriggerEvent) -> Option<TriggerEvent> {
    let action = if event == TriggerEvent::Delete { key.on_delete } else { key.on_update };
    match action {
        ReferentialAction::NoAction | ReferentialAction::Restrict => None,
        ReferentialAction::Cascade => Some(event),
        ReferentialAction::SetNull | ReferentialAction::SetDefault => Some(TriggerEvent::Update),
    }
}
