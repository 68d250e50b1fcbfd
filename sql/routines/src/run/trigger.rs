//! Trigger functions.

use std::sync::Arc;

use catalog::{DdlEvent, RoutineDescriptor, TriggerDescriptor, TriggerTiming};
use futures::future::BoxFuture;
use sql_error::SqlResult;
use triggers::{Firing, is_untouched};
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::{
    Host, ProgramKey,
    assign::{mismatch, numbered, reshaped},
    frame::Kind,
    run::{Answers, Run},
};

/// Runs a trigger's function; answers the row that it returns if that counts, or else NULL.
pub fn run_trigger<'s>(session: &'s mut dyn Host, firing: &'s Firing<'s>) -> BoxFuture<'s, SqlResult<Datum>> {
    Box::pin(async move {
        let counts = firing.trigger.for_each_row && firing.trigger.timing != TriggerTiming::After;
        let program =
            session.plpgsql(ProgramKey::of_trigger(firing.routine.oid, firing.relation.oid), firing.routine)?;
        let mut run = Run::new(program, Answers::of_trigger());
        run.declare_trigger(firing);
        run.leaves_deferred = firing.trigger.for_each_row && firing.trigger.timing == TriggerTiming::After;
        run.execute(session).await?;
        let answer = run.answers.rows.pop().unwrap_or(Datum::Null);
        if !counts || answer.is_null() {
            return Ok(Datum::Null);
        }
        if is_untouched(&firing.new, &answer) {
            return Ok(answer);
        }
        let columns = &firing.relation.columns;
        let exit = || format!("PL/pgSQL function {} during function exit", run.program.shown);
        let message = "returned row structure does not match the structure of the triggering table";
        let answered = run.answers.shape.take().or_else(|| numbered(&answer)).unwrap_or_else(|| [].into());
        if let Some(error) = mismatch(message, &answered, columns) {
            return Err(error.with_context(exit()));
        }
        let inner = session.inner().await?;
        reshaped(&answer, Some(&answered), columns, &inner.eval)
    })
}

/// Runs the function of an event trigger.
pub fn run_event_trigger<'s>(
    session: &'s mut dyn Host,
    function: &'s Arc<RoutineDescriptor>,
    event: DdlEvent,
    tag: &'s str,
) -> BoxFuture<'s, SqlResult<()>> {
    Box::pin(async move {
        let key = ProgramKey::of_trigger(function.oid, Oid::INVALID);
        let mut run = Run::new(session.plpgsql(key, function)?, Answers::nothing());
        for (name, value) in [("tg_event", event.name()), ("tg_tag", tag)] {
            run.frame.declare_plain(name, Kind::Value(SqlType::new(Oid::TEXT)), Datum::text(value));
        }
        run.execute(session).await
    })
}

impl Answers {
    fn of_trigger() -> Self {
        Self { is_row: true, is_void: false, is_trigger: true, ..Self::nothing() }
    }
}

impl Run {
    /// OLD, NEW and what tells of the trigger.
    fn declare_trigger(&mut self, firing: &Firing<'_>) {
        let Firing { trigger, relation, .. } = firing;
        let kind = || match relation.oid.row_type() {
            Some(oid) => Kind::Row(SqlType::new(oid), Arc::clone(&relation.columns)),
            None => Kind::Record(Some(Arc::clone(&relation.columns))),
        };
        // A view may have a column of its own with such a name.
        let system = self.program.system_columns.iter();
        let system: Vec<_> =
            system.filter(|column| relation.columns.iter().all(|(own, _)| own != column.name())).collect();
        for (name, row, version) in
            [("new", &firing.new, &firing.new_version), ("old", &firing.old, &firing.old_version)]
        {
            let slot = self.frame.declare_plain(name, kind(), row.clone());
            for column in &system {
                self.frame.declare_system(slot, *column, version.value(*column, relation.oid, row));
            }
        }
        for (name, rows) in [(&trigger.old_table, &firing.old_rows), (&trigger.new_table, &firing.new_rows)] {
            if let Some(name) = name {
                self.frame.declare_table(name, Arc::clone(&relation.columns), rows.clone());
            }
        }
        if self.program.asks_about_trigger {
            self.declare_trigger_facts(firing);
        }
    }

    fn declare_trigger_facts(&mut self, Firing { trigger, relation, event, .. }: &Firing<'_>) {
        let timing = match trigger.timing {
            TriggerTiming::Before => "BEFORE",
            TriggerTiming::After => "AFTER",
            TriggerTiming::InsteadOf => "INSTEAD OF",
        };
        let level = if trigger.for_each_row { "ROW" } else { "STATEMENT" };
        let texts = [
            ("tg_name", Oid::NAME, trigger.name.as_str()),
            ("tg_when", Oid::TEXT, timing),
            ("tg_level", Oid::TEXT, level),
            ("tg_op", Oid::TEXT, event.name()),
            ("tg_relname", Oid::NAME, relation.name.as_str()),
            ("tg_table_name", Oid::NAME, relation.name.as_str()),
            ("tg_table_schema", Oid::NAME, relation.schema.as_str()),
        ];
        for (name, oid, value) in texts {
            self.frame.declare_plain(name, Kind::Value(SqlType::new(oid)), Datum::text(value));
        }
        let count = i32::try_from(trigger.arguments.len()).unwrap_or(i32::MAX);
        self.frame.declare_plain("tg_relid", Kind::Value(SqlType::new(Oid::OID)), Datum::Oid(relation.oid.0));
        self.frame.declare_plain("tg_nargs", Kind::Value(SqlType::new(Oid::INT4)), Datum::Int4(count));
        self.frame.declare_plain(
            "tg_argv",
            Kind::Value(SqlType::new(Oid::TEXT.array_type().unwrap_or_default())),
            arguments(trigger, count),
        );
    }
}

/// TG_ARGV counts from 0.
fn arguments(trigger: &TriggerDescriptor, count: i32) -> Datum {
    if trigger.arguments.is_empty() {
        return Datum::Null;
    }
    let values = trigger.arguments.iter().map(|argument| Datum::text(argument.as_str())).collect();
    Datum::Array(Arc::new(ArrayValue { element: Oid::TEXT, dims: vec![(count, 0)], values }))
}
