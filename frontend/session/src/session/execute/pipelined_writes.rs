//! UPDATEs and DELETEs by key that follow each other in a pipeline share one round trip for their locks.
//!
//! The rows of all of them are [prefetched](kv::Prefetch), and then each statement runs as it always does. The frontend ends the
//! prefetch after the last one, which has arrived already, so no such lock is held while the client takes its time.

use std::sync::Arc;

use access::eval;
use dml::locking::TargetPlan;
use executable::{Plan, Work};
use futures::future::BoxFuture;
use kv::{Prefetch, WantedLocks};
use proto::kv::LockMode;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::session::{Columns, Prepared, Session};

/// The row of a statement by its primary key, and how it is locked. One that a policy hides must not be locked for long.
fn target(plan: &Plan) -> Option<(&TargetPlan, LockMode)> {
    let Work::Change(change) = &plan.work else { return None };
    let (target, mode) = change.scan().filter(|_| change.may_prefetch())?;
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

    /// Prepares a statement ahead of its turn, when it will find its plan cached. An error is left for that time.
    pub fn prepare(self, sql: &'s str, declared: &'s [Oid]) -> BoxFuture<'s, Option<Arc<Prepared>>> {
        Box::pin(async move { self.0.prepare_text(sql, declared).await.ok() })
    }

    /// Locks those rows of some statements, each with its parameters, that nobody else holds.
    pub fn prefetch(self, runs: &'s [(Arc<Prepared>, Vec<Datum>)]) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let (cancel, deadline) = (self.0.cancel.clone(), self.0.statement_deadline());
            cancel.watch(deadline, self.lock(runs)).await
        })
    }

    async fn lock(self, runs: &[(Arc<Prepared>, Vec<Datum>)]) -> SqlResult<()> {
        let mut wanted = WantedLocks::default();
        for alike in runs.chunk_by(|(one, _), (next, _)| Arc::ptr_eq(&one.shared, &next.shared)) {
            // What cannot be planned or computed fails its own statement.
            let Ok(plan) = self.0.current_plan(&alike[0].0, Columns::Described).await else { break };
            let state = &mut self.0.state;
            let may_write = plan.denied.is_none() && state.holds_locks_of(&plan) && !state.transaction().mode.read_only;
            let Some((TargetPlan { point: Some(point), table, .. }, mode)) = target(&plan).filter(|_| may_write) else {
                break;
            };
            let (session, _) = state.environment(&plan.snapshot);
            for (_, params) in alike {
                if params.len() >= plan.parameters.len()
                    && let Ok(Some(key)) = point.key(table, &eval::Context { session: &session, params })
                {
                    wanted.add(mode, key);
                }
            }
        }
        Ok(Prefetch::of(&mut self.0.state.transaction().kv).lock(wanted).await?)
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
