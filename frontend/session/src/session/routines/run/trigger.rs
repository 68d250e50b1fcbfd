//! Trigger functions.

use std::sync::Arc;

use catalog::{DdlEvent, RoutineDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use super::{
    super::{
        super::Session,
        ProgramKey,
        assign::{mismatch, numbered, reshaped},
        chain::Link,
        frame::{Columns, Kind},
    },
    Answers, Run,
};

/// A relation as its triggers see it.
#[derive(Clone, Debug)]
pub(in crate::session) struct TriggerRelation {
    pub(in crate::session) oid: Oid,
    pub(in crate::session) name: String,
    pub(in crate::session) schema: String,
    pub(in crate::session) columns: Columns,
}

/// A trigger that fires.
pub(in crate::session) struct Firing<'f> {
    pub(in crate::session) trigger: &'f TriggerDescriptor,
    pub(in crate::session) routine: &'f Arc<RoutineDescriptor>,
    pub(in crate::session) relation: &'f TriggerRelation,
    pub(in crate::session) event: TriggerEvent,
    /// OLD and NEW; NULL where there is none.
    pub(in crate::session) old: Datum,
    pub(in crate::session) new: Datum,
    /// Rows of the transition tables.
    pub(in crate::session) old_rows: Datum,
    pub(in crate::session) new_rows: Datum,
}

impl Session {
    /// Runs a trigger's function. Answers the row that it returns, or NULL; only triggers before or instead of a row's change
    /// return one that counts.
    pub(in crate::session) fn fire<'s>(&'s mut self, firing: &'s Firing<'s>) -> Link<'s, SqlResult<Datum>> {
        let chain = Arc::clone(&self.routines.chain);
        Link::new(&chain, async move {
            let outside = self.enter(firing.routine)?;
            let _running = self.state.host.functions.enter_trigger();
            let answer = self.run_trigger(firing).await;
            self.leave(outside);
            answer
        })
    }

    /// Runs the function of an event trigger.
    pub(in crate::session) fn call_event_trigger<'s>(
        &'s mut self,
        function: &'s Arc<RoutineDescriptor>,
        event: DdlEvent,
        tag: &'s str,
    ) -> Link<'s, SqlResult<Datum>> {
        let chain = Arc::clone(&self.routines.chain);
        Link::new(&chain, async move {
            let key = ProgramKey {
                routine: function.oid,
                args: Vec::new(),
                columns: Vec::new(),
                collation: None,
                relation: Oid::INVALID,
            };
            let mut run = Run::new(self.program(key, function)?, Answers::nothing());
            for (name, value) in [("tg_event", event.name()), ("tg_tag", tag)] {
                run.frame.declare_plain(name, Kind::Value(SqlType::new(Oid::TEXT)), Datum::text(value));
            }
            let outside = self.enter(function)?;
            let ran = run.execute(self).await;
            self.leave(outside);
            ran.map(|()| Datum::Null)
        })
    }

    async fn run_trigger(&mut self, firing: &Firing<'_>) -> SqlResult<Datum> {
        let counts = firing.trigger.for_each_row && firing.trigger.timing != TriggerTiming::After;
        let program = self.program(ProgramKey::of_trigger(firing), firing.routine)?;
        let mut run = Run::new(program, Answers::of_trigger());
        run.declare_trigger(firing);
        run.execute(self).await?;
        let answer = run.answers.rows.pop().unwrap_or(Datum::Null);
        if !counts || answer.is_null() {
            return Ok(Datum::Null);
        }
        let columns = &firing.relation.columns;
        let exit = || format!("PL/pgSQL function {} during function exit", run.program.shown);
        let message = "returned row structure does not match the structure of the triggering table";
        let answered = run.answers.shape.take().or_else(|| numbered(&answer)).unwrap_or_else(|| [].into());
        if let Some(error) = mismatch(message, &answered, columns) {
            return Err(error.with_context(exit()));
        }
        let inner = self.inner().await?;
        reshaped(&answer, Some(&answered), columns, &inner.eval)
    }
}

impl ProgramKey {
    /// Each relation has a program of its own, since its rows are OLD and NEW.
    fn of_trigger(firing: &Firing<'_>) -> Self {
        Self {
            routine: firing.routine.oid,
            args: Vec::new(),
            columns: Vec::new(),
            collation: None,
            relation: firing.relation.oid,
        }
    }
}

impl Answers {
    fn of_trigger() -> Self {
        Self { is_row: true, is_void: false, is_trigger: true, ..Self::nothing() }
    }
}

impl Run {
    /// OLD, NEW and what tells of the trigger.
    fn declare_trigger(&mut self, firing: &Firing<'_>) {
        let Firing { trigger, relation, event, .. } = firing;
        let kind = || match relation.oid.row_type() {
            Some(oid) => Kind::Row(SqlType::new(oid), Arc::clone(&relation.columns)),
            None => Kind::Record(Some(Arc::clone(&relation.columns))),
        };
        self.frame.declare_plain("new", kind(), firing.new.clone());
        self.frame.declare_plain("old", kind(), firing.old.clone());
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
        for (name, rows) in [(&trigger.old_table, &firing.old_rows), (&trigger.new_table, &firing.new_rows)] {
            if let Some(name) = name {
                self.frame.declare_table(name, Arc::clone(&relation.columns), rows.clone());
            }
        }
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

/// 27000: a BEFORE trigger has changed the row that the statement was about to change.
pub(in crate::session) fn overtaken(event: TriggerEvent) -> SqlError {
    let what = if event == TriggerEvent::Delete { "deleted" } else { "updated" };
    let message = format!("tuple to be {what} was already modified by an operation triggered by the current command");
    SqlError::new(SqlState::TriggeredDataChangeViolation, message)
        .with_hint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}
