//! UPDATEs and DELETEs by key that follow each other in a pipeline share one round trip for their locks.
//!
//! The rows of all of them are [prefetched](kv::Prefetch), and then each statement runs as it always does. The frontend ends the
//! prefetch after the last one, which has arrived already, so no such lock is held while the client takes its time.

use std::sync::Arc;

use access::eval;
use dml::TargetPlan;
use executable::{Plan, Work};
use futures::future::BoxFuture;
use kv::{Prefetch, WantedLocks};
use proto::kv::LockMode;
use sql_error::SqlResult;
use types::Datum;

use crate::session::{Columns, Prepared, Session};

/// The row of a statement by its primary key, and how it is locked. One that a policy hides must not be locked for long.
fn target(plan: &Plan) -> Option<(&TargetPlan, LockMode)> {
    let (target, mode) = match &plan.work {
        Work::Update(update) => (&update.target, update.lock),
        Work::Delete(delete) => (&delete.target, LockMode::Update),
        _ => return None,
    };
    (target.point.as_ref()?.reads_rows() && !target.table.access.rows.enabled).then_some((target, mode))
}

/// Prefetches the locks of a session's next statements.
pub struct PipelinedWrites<'s>(&'s mut Session);

impl<'s> PipelinedWrites<'s> {
    /// Those of a session.
    #[inline]
    pub fn of(session: &'s mut Session) -> Self {
        Self(session)
    }

    /// Whether that may pay for the runs of a statement.
    pub fn accepts(&self, prepared: &Prepared) -> bool {
        let plan = prepared.shared.plan.load();
        target(&plan).is_some() && self.0.state.holds_locks_of(&plan) && self.0.state.engine.client().has_peers()
    }

    /// Locks those rows of some runs of a statement that nobody else holds.
    pub fn prefetch(self, prepared: &'s Arc<Prepared>, runs: &'s [Vec<Datum>]) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let (cancel, deadline) = (self.0.cancel.clone(), self.0.statement_deadline());
            cancel.watch(deadline, self.lock(prepared, runs)).await
        })
    }

    async fn lock(self, prepared: &Prepared, runs: &[Vec<Datum>]) -> SqlResult<()> {
        let plan = self.0.current_plan(prepared, Columns::Described).await?;
        let state = &mut self.0.state;
        let may_write = plan.denied.is_none() && state.holds_locks_of(&plan) && !state.transaction().mode.read_only;
        let Some((target, mode)) = target(&plan).filter(|_| may_write && prepared.literals.is_empty()) else {
            return Ok(());
        };
        let ((session, _), mut wanted) = (state.environment(&plan.snapshot), WantedLocks::default());
        for params in runs {
            // A key that cannot be computed fails its own statement.
            let key = target
                .point
                .as_ref()
                .map(|point| point.key(&target.table, &eval::Context { session: &session, params }));
            if let Some(Ok(Some(key))) = key {
                wanted.add(mode, key);
            }
        }
        Ok(Prefetch::of(&mut state.transaction().kv).lock(wanted).await?)
    }

    /// Gives back the locks that no statement has taken.
    pub fn end(self) -> BoxFuture<'s, ()> {
        Box::pin(async move {
            if let Some(txn) = &mut self.0.state.txn {
                Prefetch::of(&mut txn.kv).end().await;
            }
        })
    }
}
