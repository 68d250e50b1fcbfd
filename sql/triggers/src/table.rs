//! Tables with their triggers, bound.

use std::sync::Arc;

use catalog::{Catalog, Language, RoutineDescriptor, TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use dml::{Place, TablePlan};
use functions::EvalContext;
use plan::{Expr, ViewCheck, walk::needs_session};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::{Datum, SqlType};

use crate::TriggerRelation;

/// A trigger that is active.
#[derive(Debug)]
pub(crate) struct Trigger {
    pub(crate) descriptor: TriggerDescriptor,
    pub(crate) routine: Arc<RoutineDescriptor>,
    /// WHEN: OLD is its first parameter, NEW its second.
    pub(crate) condition: Option<Expr>,
    /// Positions of UPDATE OF.
    columns: Vec<usize>,
    /// It sees nothing of what the statement has done, so that rows can be written many at once.
    pub(crate) only_computes: bool,
}

/// What happens to a table or to its rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Occasion<'c> {
    pub(crate) event: TriggerEvent,
    /// Positions of the columns that an UPDATE sets.
    pub(crate) columns: &'c [usize],
}

/// A table as statements see it that its triggers attend.
#[derive(Debug)]
pub(crate) struct TriggeredTable {
    pub(crate) plan: Arc<TablePlan>,
    pub(crate) relation: TriggerRelation,
    /// In the order in which they fire.
    pub(crate) triggers: Vec<Trigger>,
    /// Where it is behind the table that the statement names.
    pub(crate) place: Place,
    /// The latter.
    named: Option<Arc<TriggeredTable>>,
}

/// Whether a trigger fires at all.
pub(crate) fn is_active(trigger: &TriggerDescriptor, eval: &EvalContext) -> bool {
    trigger.enabled.fires(eval.is_replica())
}

impl TriggeredTable {
    pub(crate) fn new(
        table: &Arc<TableDescriptor>,
        checks: &[ViewCheck],
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlResult<Self> {
        let plan = Arc::new(TablePlan::new(table, catalog, eval)?.through_views(checks));
        Self::at(Place::itself(&plan), None, catalog, eval)
    }

    /// A table behind the one that a statement names.
    pub(crate) fn behind(place: Place, named: &Arc<Self>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Self::at(place, Some(Arc::clone(named)), catalog, eval)
    }

    fn at(place: Place, named: Option<Arc<Self>>, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let plan = Arc::clone(&place.table);
        let table = plan.table();
        let columns: Vec<(String, SqlType)> =
            table.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect();
        let context = BindContext { catalog, eval };
        let bind = |descriptor: &TriggerDescriptor| {
            let routine = catalog.routine(descriptor.function).cloned();
            let routine = routine.ok_or_else(|| SqlError::internal("a trigger without a function"))?;
            let condition = descriptor.condition.as_deref();
            let condition = condition
                .map(|text| {
                    binder::bind_trigger_condition(text, (columns.clone(), table.oid.row_type()), descriptor, &context)
                })
                .transpose()?;
            let places = descriptor.columns.iter().filter_map(|column| table.position(*column)).collect();
            let is_routine = |name: &str| catalog.routines_named(name).next().is_some();
            let only_computes = !condition.as_ref().is_some_and(needs_session)
                && routine.language == Language::PlPgSql
                && plpgsql::only_computes(&routine.body, &is_routine);
            Ok(Trigger { descriptor: descriptor.clone(), routine, condition, columns: places, only_computes })
        };
        let triggers =
            table.triggers.iter().filter(|trigger| is_active(trigger, eval)).map(bind).collect::<SqlResult<_>>()?;
        let relation = TriggerRelation {
            oid: table.oid,
            name: table.name.clone(),
            schema: catalog.schema_name(table.schema).unwrap_or_default().to_owned(),
            columns: columns.into(),
        };
        Ok(Self { relation, triggers, place, named, plan })
    }

    /// The table that the statement names: this one, or the one that it is behind.
    pub(crate) fn named(self: &Arc<Self>) -> &Arc<Self> {
        self.named.as_ref().unwrap_or(self)
    }

    /// Positions that an UPDATE sets. As in PostgreSQL, generated columns count.
    pub(crate) fn with_generated(&self, columns: &[usize]) -> Vec<usize> {
        let generated = self.plan.generated.iter().map(|(column, _)| *column);
        columns.iter().copied().chain(generated).collect()
    }

    /// The triggers for an occasion, with their numbers.
    pub(crate) fn firing(
        &self,
        timing: TriggerTiming,
        for_each_row: bool,
        occasion: Occasion<'_>,
    ) -> impl Iterator<Item = (usize, &Trigger)> {
        self.triggers.iter().enumerate().filter(move |(_, trigger)| {
            trigger.descriptor.timing == timing
                && trigger.descriptor.for_each_row == for_each_row
                && trigger.fires_for(occasion)
        })
    }

    /// Whether something that may look at the table comes between the rows of a statement.
    pub(crate) fn is_seen_between(&self, event: TriggerEvent) -> bool {
        let sees = |trigger: &Trigger| {
            let Trigger { descriptor, .. } = trigger;
            descriptor.timing == TriggerTiming::Before
                && descriptor.for_each_row
                && descriptor.events.contains(&event)
                && !trigger.only_computes
        };
        self.triggers.iter().any(sees) || (event != TriggerEvent::Delete && self.plan.calls_routines())
    }

    /// Whether triggers want to see all rows that a statement has changed.
    pub(crate) fn wants_rows(&self, event: TriggerEvent) -> bool {
        self.triggers.iter().any(|trigger| {
            let Trigger { descriptor, .. } = trigger;
            descriptor.events.contains(&event) && (descriptor.old_table.is_some() || descriptor.new_table.is_some())
        })
    }

    /// A row as OLD or NEW.
    pub(crate) fn record(&self, row: &[Datum]) -> Datum {
        let field = |(value, (_, sql_type)): (&Datum, &(String, SqlType))| (sql_type.oid, value.clone());
        Datum::Record(row.iter().zip(self.relation.columns.iter()).map(field).collect())
    }
}

impl Trigger {
    fn fires_for(&self, occasion: Occasion<'_>) -> bool {
        let Occasion { event, columns } = occasion;
        self.descriptor.events.contains(&event)
            && (event != TriggerEvent::Update
                || self.columns.is_empty()
                || self.columns.iter().any(|column| columns.contains(column)))
    }
}
