//! A table with all that writing it takes, bound once for a plan.

use std::sync::Arc;

use access::{
    bind, eval,
    partitions::root_of,
    rows::{ForeignKey, TableWriter, admits, index_plans},
};
use catalog::{
    Catalog, ColumnId, ConstraintKind, Deferrable, IndexId, TableDescriptor, TriggerEvent, TriggerTiming, Volatility,
    row::RowDecoder,
};
use functions::EvalContext;
use plan::{Expr, Guard, visit::columns_of};
use resolver::BindContext;
use sql_error::SqlResult;
use triggers::Triggers;
use types::{Datum, Oid};

use super::{Check, Effects, Exprs};

#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) writer: TableWriter,
    pub(crate) decoder: RowDecoder,
    /// The highest table above a partition; any other table itself.
    pub(crate) root: Oid,
    pub(crate) generated: Vec<Generated>,
    /// CHECK constraints, in the order of their names.
    pub(crate) checks: Vec<Check>,
    /// What the tables above a partition demand. Left out where rows cannot change once they are routed.
    guards: Vec<Guard>,
    pub(crate) triggers: Triggers,
    /// Foreign keys of this table.
    pub(crate) outgoing: Vec<Arc<ForeignKey>>,
    /// Foreign keys that refer to it.
    pub(crate) incoming: Vec<Arc<ForeignKey>>,
    /// In the order in which their events for one row fire.
    pub(crate) handlers: Vec<Handler>,
    /// It matters who evaluates what is computed over each row.
    pub(crate) depends_on_role: bool,
}

#[derive(Debug)]
pub(crate) struct Generated {
    pub(crate) column: usize,
    pub(crate) value: Exprs,
    /// Positions of the columns that it is computed from.
    pub(crate) inputs: Vec<usize>,
}

/// What hears of a changed row when the statement ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Handler {
    /// An AFTER trigger for each row, by its position.
    Trigger(usize),
    /// A foreign key, by its position in `outgoing`.
    Child(usize),
    /// A foreign key, by its position in `incoming`.
    Parent(usize),
    /// A deferrable unique key or exclusion constraint.
    Unique(IndexId),
}

impl Table {
    /// `is_routed`: its rows come through a parent, which has chosen this table for them.
    pub(crate) fn new(
        table: &Arc<TableDescriptor>,
        is_routed: bool,
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlResult<Self> {
        let indexes = index_plans(table, |text| bind::row_expression(catalog, eval, table, text))?;
        let (generated, checks) = (generated_columns(table, catalog, eval)?, checks(table, catalog, eval)?);
        let triggers = Triggers::new(table, catalog, eval)?;
        let guards = match is_routed && !triggers.has(TriggerTiming::Before, true, TriggerEvent::Insert) {
            true => Vec::new(),
            false => binder::guards_of(table, &BindContext { catalog, eval })?,
        };
        let mut computed = (indexes.iter().flat_map(|index| index.expressions.iter().chain(&index.predicate)))
            .chain(checks.iter().flat_map(|check| &check.condition.list))
            .chain(generated.iter().flat_map(|generated| &generated.value.list))
            .chain(guards.iter().flat_map(|guard| &guard.keys));
        let depends_on_role = computed.any(depends_on_role) || indexes.iter().any(|index| index.exclusion.is_some());
        let is_enabled = |key: &ForeignKey| !eval.is_replica() && !table.disabled_foreign_keys.contains(&key.oid);
        let [outgoing, incoming] = [ForeignKey::outgoing(table, catalog)?, ForeignKey::incoming(table, catalog)?]
            .map(|keys| keys.into_iter().filter(is_enabled).map(Arc::new).collect::<Vec<_>>());
        let schema = Arc::from(triggers.relation.schema.as_str());
        Ok(Self {
            writer: TableWriter::new(Arc::clone(table), schema, indexes).recording(catalog),
            decoder: RowDecoder::all(table)?,
            root: root_of(table, catalog).oid,
            handlers: handlers(table, &triggers, &outgoing, &incoming),
            generated,
            checks,
            guards,
            triggers,
            outgoing,
            incoming,
            depends_on_role,
        })
    }

    pub(crate) fn descriptor(&self) -> &Arc<TableDescriptor> {
        &self.writer.table
    }

    pub(crate) fn width(&self) -> usize {
        self.descriptor().columns.len()
    }

    /// Whether a row lies within the bounds of this partition.
    pub(crate) fn admits(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<bool> {
        self.guards.iter().try_fold(true, |all, guard| Ok(all && admits(guard, row, context)?))
    }

    /// The generated columns that an UPDATE of some columns computes anew. The others keep their values, which may have taken long
    /// to compute.
    pub(crate) fn outdated<'t>(&'t self, assigned: &'t [usize]) -> impl Iterator<Item = &'t Generated> {
        let may_change_any = self.triggers.has(TriggerTiming::Before, true, TriggerEvent::Update);
        self.generated.iter().filter(move |generated| {
            may_change_any || assigned.iter().any(|at| *at == generated.column || generated.inputs.contains(at))
        })
    }

    /// The columns that count for UPDATE OF.
    pub(crate) fn with_outdated(&self, assigned: &[usize]) -> Vec<usize> {
        assigned.iter().copied().chain(self.outdated(assigned).map(|generated| generated.column)).collect()
    }

    /// Of the code that runs while a row is changed.
    pub(crate) fn effects(&self, event: TriggerEvent, catalog: &Catalog) -> Effects {
        let computed = self.generated.iter().map(|generated| &generated.value);
        let computed = computed.chain(self.checks.iter().map(|check| &check.condition));
        let mut effects =
            Effects::of_all(computed.filter(|_| event != TriggerEvent::Delete).map(|exprs| exprs.effects(catalog)));
        for trigger in self.triggers.list.iter().filter(|trigger| trigger.descriptor.events.contains(&event)) {
            effects = effects
                | trigger.condition.as_ref().map_or_else(Effects::default, |when| Effects::of_expr(when, catalog));
            if trigger.descriptor.for_each_row && trigger.descriptor.timing != TriggerTiming::After {
                effects = effects | Effects::of_routine(&trigger.routine, catalog);
            }
        }
        effects
    }

    /// Positions of the columns that are read to delete a row.
    pub(crate) fn read_by_delete(&self) -> Vec<usize> {
        let mut columns = self.writer.indexed_columns(&|_| true);
        columns.extend(self.incoming.iter().flat_map(|key| &key.referenced));
        columns
    }

    /// Positions of the columns that are read to assign some columns, apart from what the new values are computed from.
    pub(crate) fn read_by_update(&self, assigned: &[usize]) -> Vec<usize> {
        let (table, changed) = (self.descriptor(), self.with_outdated(assigned));
        if table.primary().columns.iter().filter_map(|key| table.position(key.column)).any(|at| changed.contains(&at)) {
            // Values move with their row.
            return (0..self.width()).collect();
        }
        let mut columns = self.writer.indexed_columns(&|at| changed.contains(&at));
        columns.extend(self.checks.iter().flat_map(|check| check.condition.columns()));
        columns.extend(self.outdated(assigned).flat_map(|generated| &generated.inputs));
        columns.extend(self.guards.iter().flat_map(|guard| &guard.keys).flat_map(columns_of));
        columns.extend(self.outgoing.iter().flat_map(|key| &key.columns));
        columns.extend(self.incoming.iter().flat_map(|key| &key.referenced));
        // The writer compares them with their old values, which need not be written again if they are the same.
        columns.extend(changed);
        columns
    }
}

/// The numbers of the columns at some positions. System columns, which stand behind the table's own, are left out.
pub(crate) fn column_ids(table: &TableDescriptor, positions: impl IntoIterator<Item = usize>) -> Vec<ColumnId> {
    let mut ids: Vec<ColumnId> = positions.into_iter().filter_map(|at| Some(table.columns.get(at)?.id)).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

fn generated_columns(table: &TableDescriptor, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Vec<Generated>> {
    let mut generated = Vec::new();
    for (column, described) in table.columns.iter().enumerate() {
        let Some(text) = &described.generated else { continue };
        let value = Exprs::one(bind::generated_expression(catalog, eval, table, text, described.sql_type)?);
        generated.push(Generated { column, inputs: value.columns(), value });
    }
    Ok(generated)
}

fn checks(table: &TableDescriptor, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Vec<Check>> {
    let mut checks = Vec::new();
    for constraint in table.constraints.iter().filter(|constraint| !constraint.not_enforced) {
        if let ConstraintKind::Check { expression, .. } = &constraint.kind {
            let condition = Exprs::one(bind::row_expression(catalog, eval, table, expression)?);
            checks.push(Check::named(&constraint.name, condition));
        }
    }
    checks.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(checks)
}

/// In PostgreSQL constraints are triggers too, and all fire by name. Theirs end in a number that ascends as they are made.
fn handlers(
    table: &TableDescriptor,
    triggers: &Triggers,
    outgoing: &[Arc<ForeignKey>],
    incoming: &[Arc<ForeignKey>],
) -> Vec<Handler> {
    let mut named: Vec<(&str, Oid, Handler)> = Vec::new();
    for (at, trigger) in triggers.list.iter().enumerate() {
        if trigger.descriptor.for_each_row && trigger.descriptor.timing == TriggerTiming::After {
            named.push((&trigger.descriptor.name, Oid::INVALID, Handler::Trigger(at)));
        }
    }
    named.extend(
        (0..).zip(incoming).map(|(at, key)| ("RI_ConstraintTrigger_a_1", key.defined_as(), Handler::Parent(at))),
    );
    named.extend(
        (0..).zip(outgoing).map(|(at, key)| ("RI_ConstraintTrigger_c_1", key.defined_as(), Handler::Child(at))),
    );
    for index in table.indexes.iter().filter(|index| index.deferrable != Deferrable::No) {
        let constraint = table.constraints.iter().find(|constraint| Some(constraint.oid) == index.constraint);
        let is_primary =
            constraint.is_some_and(|constraint| matches!(constraint.kind, ConstraintKind::PrimaryKey { .. }));
        let name = if is_primary { "PK_ConstraintTrigger_1" } else { "Unique_ConstraintTrigger_1" };
        named.push((name, index.oid, Handler::Unique(index.id)));
    }
    named.sort_by_key(|(name, oid, _)| (*name, *oid));
    named.into_iter().map(|(.., handler)| handler).collect()
}

/// Whether an expression may answer or do something else for another user.
fn depends_on_role(expr: &Expr) -> bool {
    plan::walk::any(expr, &mut |node| match node {
        Expr::Routine(_) => true,
        Expr::Call { function, .. } => function.volatility != Volatility::Immutable,
        // Its elements or fields may be of domains.
        Expr::Cast { sql_type, .. } => sql_type.declared().is_user_defined(),
        _ => false,
    })
}
