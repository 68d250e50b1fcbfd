//! Firing event triggers around a DDL statement, and what their functions may ask about it.

use std::sync::Arc;

use catalog::{DdlEvent, RoutineDescriptor};
use ddl::{DdlCommand, DroppedObject, EventReport, ObjectIdentity};
use plan::{Ddl, RoutineCall};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::session::Session;

#[derive(Default)]
pub(crate) struct DdlEvents {
    /// What the running statement has done so far, if event triggers are to hear of it.
    report: Option<EventReport>,
    /// The event whose trigger runs.
    firing: Option<(DdlEvent, Arc<EventReport>)>,
}

/// A statement that fires event triggers, with the report of the one around it.
pub(crate) struct WatchedDdl {
    tag: &'static str,
    outer: Option<EventReport>,
}

impl Session {
    /// Fires `ddl_command_start`. `None` if no event trigger can hear of the statement.
    pub(crate) async fn begin_ddl_events(&mut self, ddl: &Ddl) -> SqlResult<Option<WatchedDdl>> {
        let is_too_new = matches!(ddl, Ddl::Reindex { .. }) && !self.state.last_environment().enforces_18();
        if is_too_new || !ddl::fires_event_triggers(ddl) {
            return Ok(None);
        }
        // DDL changes the newest catalog, so the triggers of that one count, however old the transaction's snapshot is.
        let newest = self.state.newest_catalog().await?.ok_or_else(catalog_store::changed_concurrently)?;
        if newest.catalog.event_triggers().is_empty() {
            return Ok(None);
        }
        // Their functions may use objects that are as new. Only once it is read does the transaction know its catalog to be old.
        self.state.snapshot().await?;
        let txn = self.state.transaction();
        txn.follows_catalog |= txn.past.is_some();
        let tag = ddl::tag(ddl);
        self.fire_event(DdlEvent::CommandStart, tag, &Arc::default()).await?;
        Ok(Some(WatchedDdl { tag, outer: self.routines.ddl_events.report.replace(EventReport::default()) }))
    }

    /// Fires `sql_drop` and `ddl_command_end` if the statement has succeeded.
    pub(crate) async fn end_ddl_events<T>(
        &mut self,
        watched: Option<WatchedDdl>,
        outcome: SqlResult<T>,
    ) -> SqlResult<T> {
        let Some(WatchedDdl { tag, outer }) = watched else { return outcome };
        let report = Arc::new(std::mem::replace(&mut self.routines.ddl_events.report, outer).unwrap_or_default());
        let outcome = outcome?;
        if !report.dropped.is_empty() {
            self.fire_event(DdlEvent::Drop, tag, &report).await?;
        }
        self.fire_event(DdlEvent::CommandEnd, tag, &report).await?;
        Ok(outcome)
    }

    /// Fires `login` in a transaction of its own. A failure refuses the login.
    #[boxed::future]
    pub async fn fire_login(&mut self) -> SqlResult<()> {
        if !self.state.present.catalog.event_triggers().iter().any(|(trigger, _)| trigger.event == DdlEvent::Login) {
            return Ok(());
        }
        self.begin_implicit();
        self.state.start_transaction();
        let (cancel, deadline) = (self.cancel.clone(), self.statement_deadline());
        let fired = cancel.watch(deadline, self.fire_event(DdlEvent::Login, "LOGIN", &Arc::default())).await;
        let ended = self.end_implicit(fired.is_ok()).await;
        fired.and(ended)
    }

    async fn fire_event(&mut self, event: DdlEvent, tag: &str, report: &Arc<EventReport>) -> SqlResult<()> {
        if self.state.host.settings.lock().shown_value("event_triggers") == "off" {
            return Ok(());
        }
        let snapshot = self.state.snapshot().await?;
        let is_replica = self.state.environment(&snapshot).0.is_replica();
        let mut functions: Vec<&Arc<RoutineDescriptor>> = Vec::new();
        for (trigger, function) in snapshot.catalog.event_triggers() {
            let has_tag = trigger.tags.is_empty() || trigger.tags.iter().any(|known| known == tag);
            functions
                .extend((trigger.event == event && has_tag && trigger.enabled.fires(is_replica)).then_some(function));
        }
        for function in functions {
            let outer = self.routines.ddl_events.firing.replace((event, Arc::clone(report)));
            let fired = self.call_event_trigger(function, event, tag).await;
            self.routines.ddl_events.firing = outer;
            fired?;
        }
        Ok(())
    }
}

impl DdlEvents {
    /// Forgets what a cancelled statement has left.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    pub(crate) fn is_watching(&self) -> bool {
        self.report.is_some()
    }

    /// Adds a part of the running statement.
    pub(crate) fn add(&mut self, part: Option<EventReport>) {
        if let Some((report, part)) = self.report.as_mut().zip(part) {
            report.commands.extend(part.commands);
            report.dropped.extend(part.dropped);
        }
    }

    /// `pg_event_trigger_ddl_commands()`
    pub(crate) fn commands(&self, call: &RoutineCall) -> SqlResult<Vec<Datum>> {
        let (_, report) = self.firing.as_ref().ok_or_else(|| misplaced(call, "an"))?;
        let row = |DdlCommand { tag, kind, object, in_extension }: &DdlCommand| {
            let schema = text(object.as_ref().and_then(|object| object.schema.as_ref()));
            let identity = text(object.as_ref().map(|object| &object.identity));
            let rest = [text(Some(tag)), text(Some(kind)), schema, identity, Datum::Bool(*in_extension), Datum::Null];
            record(call, object.as_ref(), rest)
        };
        Ok(report.commands.iter().map(row).collect())
    }

    /// `pg_event_trigger_dropped_objects()`
    pub(crate) fn dropped_objects(&self, call: &RoutineCall) -> SqlResult<Vec<Datum>> {
        let Some((DdlEvent::Drop, report)) = &self.firing else { return Err(misplaced(call, "a sql_drop")) };
        let row = |DroppedObject { object, is_named, is_cascaded }: &DroppedObject| {
            let flags = [*is_named, *is_cascaded, object.is_temporary()].map(Datum::Bool);
            let names = [object.schema.as_ref(), object.name.as_ref(), Some(&object.identity)].map(text);
            let address = [&object.address.0, &object.address.1].map(|names| texts(names));
            record(call, Some(object), flags.into_iter().chain([Datum::text(object.kind)]).chain(names).chain(address))
        };
        Ok(report.dropped.iter().map(row).collect())
    }
}

fn misplaced(call: &RoutineCall, kind: &str) -> SqlError {
    let message = format!("{}() can only be called in {kind} event trigger function", call.routine.name);
    SqlError::new(SqlState::EventTriggerProtocolViolated, message)
}

/// A row of a function that begins with the address of an object.
fn record(call: &RoutineCall, object: Option<&ObjectIdentity>, rest: impl IntoIterator<Item = Datum>) -> Datum {
    let address =
        object.map(|object| [Datum::Oid(object.class.0), Datum::Oid(object.oid.0), Datum::Int4(object.column)]);
    let values = address.unwrap_or([Datum::Null, Datum::Null, Datum::Null]).into_iter().chain(rest);
    Datum::Record(call.routine.outputs().map(|output| output.of.oid).zip(values).collect())
}

fn text(value: Option<&String>) -> Datum {
    value.map_or(Datum::Null, |value| Datum::text(value.as_str()))
}

fn texts(values: &[String]) -> Datum {
    pg_catalog::array(Oid::TEXT, 1, values.iter().map(|value| text(Some(value))).collect())
}
