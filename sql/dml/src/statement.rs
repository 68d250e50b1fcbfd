//! A statement from its first trigger to its last.

use std::sync::Arc;

use plan::Statement;
use query::Frozen;
use sql_error::SqlResult;

use crate::{
    At, ChangePlan, Host, Written,
    events::{self, EventQueue},
    pipeline::{Pipeline, Progress},
    planning::Visibility,
    source,
    write_log::WatchId,
};

/// Carries out a change that is a statement of its own.
#[boxed::future]
pub async fn run(host: &mut dyn Host, plan: &ChangePlan, at: At<'_>) -> SqlResult<Written> {
    let mut scope = Scope::begin(host, plan);
    let written = change(host, plan, at, &mut scope).await;
    scope.end(host, at, written).await
}

/// Changes the rows of a plan's source. Their events stay in the queue.
pub(crate) async fn change(
    host: &mut dyn Host,
    plan: &ChangePlan,
    at: At<'_>,
    scope: &mut Scope,
) -> SqlResult<Written> {
    let (mut freeze, mut progress) = (Freeze::begin(host, plan.traits.visibility), Progress::default());
    let mut pipeline = Pipeline::new(host, plan, at, scope, &mut progress);
    let mut changed = pipeline.begin().await;
    if changed.is_ok() {
        freeze.allow_flushes(pipeline.host);
        changed = source::drain(&mut pipeline).await;
    }
    let changed = pipeline.end(changed).await;
    freeze.end(host, changed.is_ok());
    changed.map(|()| progress.written)
}

/// The queries and changes that a statement is made of.
pub fn parts_of(statement: &Statement) -> Vec<&Statement> {
    match statement {
        Statement::WithChanges(with) => {
            with.changes.iter().map(|(_, change)| change).chain([&with.main]).flat_map(parts_of).collect()
        }
        Statement::Rewritten(rewritten) => rewritten.parts.iter().flat_map(parts_of).collect(),
        statement => vec![statement],
    }
}

/// What the changes of one statement share.
pub(crate) struct Scope {
    pub(crate) events: EventQueue,
    /// That of the change which is running. A referential action has its own.
    pub(crate) watch: Option<WatchId>,
    /// The row of WHERE CURRENT OF as it was before the changes in the WITH.
    pub(crate) cursor_row: Option<Box<crate::pipeline::Row>>,
}

impl Scope {
    pub(crate) fn new(shortcuts: settings::Shortcuts, watch: Option<WatchId>) -> Self {
        Self { events: EventQueue::new(shortcuts), watch, cursor_row: None }
    }

    pub(crate) fn begin(host: &mut dyn Host, plan: &ChangePlan) -> Self {
        if plan.shortcuts.small_thresholds {
            host.txn().flush_from(1);
        }
        Self::new(plan.shortcuts, plan.watch(host))
    }

    /// Fires the events, unless the changes have failed.
    pub(crate) async fn end<T>(&mut self, host: &mut dyn Host, at: At<'_>, mut outcome: SqlResult<T>) -> SqlResult<T> {
        let watch = self.watch.take();
        if outcome.is_ok() && !self.events.is_empty() {
            watch.into_iter().for_each(|watch| host.change_state().log.stop_recording(watch));
            outcome = events::fire_all(host, at, self).await.and(outcome);
        }
        watch.into_iter().for_each(|watch| host.change_state().log.end(watch));
        outcome
    }
}

/// Hides a statement's writes from its own subqueries and STABLE routines.
pub(crate) struct Freeze {
    visibility: Visibility,
    /// Keeps the writes in the buffer, where they can be told from earlier ones.
    savepoint: Option<kv::Savepoint>,
}

impl Freeze {
    pub(crate) fn begin(host: &mut dyn Host, visibility: Visibility) -> Self {
        if visibility == Visibility::Unobserved || host.frozen().is_some() {
            return Self { visibility: Visibility::Unobserved, savepoint: None };
        }
        let frozen = Arc::new(Frozen::take(host.txn()));
        *host.frozen() = Some(frozen);
        Self { visibility, savepoint: Some(host.txn().savepoint()) }
    }

    /// Between the triggers before the statement and the start of its source.
    pub(crate) fn allow_flushes(&mut self, host: &mut dyn Host) {
        if let Some(savepoint) = self.savepoint.take_if(|_| self.visibility == Visibility::HiddenUntilFlushed) {
            host.txn().release(savepoint);
        }
    }

    /// After a failure the savepoint stays open until the rollback.
    pub(crate) fn end(self, host: &mut dyn Host, is_ok: bool) {
        if self.visibility != Visibility::Unobserved {
            *host.frozen() = None;
        }
        self.savepoint.filter(|_| is_ok).into_iter().for_each(|savepoint| host.txn().release(savepoint));
    }
}
