//! Cursors with SKIP LOCKED and no LIMIT, which lock rows as they are fetched: the others are for other workers.
//!
//! The query runs when the cursor is declared. Each FETCH locks and rechecks rows under the snapshot of that time.

use dml::locking::{KeyedRow, LOCK_ROWS, LockRequest, Locker, LockingQuery, Reading, Suspended, TableLock, has_window};
use kv::Prefetch;
use plan::Query;
use proto::kv::WaitPolicy;
use sql_error::SqlResult;
use types::Datum;

use super::locked::is_changed;
use crate::session::Session;

/// The rows of such a cursor that are not locked yet.
pub(super) struct UnlockedRows {
    /// Without its locking clauses.
    query: Query,
    params: Vec<Datum>,
    rows: Suspended,
    snapshot: kv::Interrupted,
}

impl UnlockedRows {
    pub(super) fn suits(query: &Query) -> bool {
        query.locks.iter().any(|lock| LockRequest::from(lock).wait == WaitPolicy::Skip) && !has_window(&query.body)
    }

    /// Runs the query. Also answers the references of the tables whose keys are behind its columns.
    #[boxed::future]
    pub(super) async fn read(
        session: &mut Session,
        query: &Query,
        params: &[Datum],
    ) -> SqlResult<(Box<Self>, Vec<usize>)> {
        let locks: Vec<TableLock> = query.locks.iter().map(|lock| (lock.references.clone(), lock.into())).collect();
        let query = Query { locks: Vec::new(), ..query.clone() };
        let mut running =
            LockingQuery::start(session, (&query, Reading::All(None)), (Locker::Select, locks), params).await?;
        running.materialize(session).await?;
        let (references, rows) = (running.references.clone(), running.suspend());
        let txn = &mut session.state.transaction().kv;
        txn.snapshot().await?;
        let snapshot = txn.remembered();
        Ok((Box::new(Self { query, params: params.to_vec(), rows, snapshot }), references))
    }

    /// Gives a cursor of this kind so many more rows, or all that are left.
    #[boxed::future]
    pub(super) async fn supply(session: &mut Session, name: &str, count: usize) -> SqlResult<()> {
        let Some(cursor) = session.cursors.get_mut(name) else { return Ok(()) };
        let Some(unlocked) = cursor.unlocked.get_mut().take() else { return Ok(()) };
        // Until its rows are back: the statement may be cancelled.
        cursor.failed = true;
        let Self { query, params, rows, snapshot } = *unlocked;
        let now = session.state.transaction().kv.interrupt();
        session.state.transaction().kv.resume(snapshot);
        let mut running = rows.resume(&query, &params);
        let locked = lock_next(session, &mut running, name, count).await;
        let (rows, txn) = (running.suspend(), &mut session.state.transaction().kv);
        Prefetch::of(txn).end().await;
        let snapshot = txn.interrupt();
        txn.resume(now);
        // A routine that a recheck calls may have closed it.
        let Some(cursor) = session.cursors.get_mut(name) else { return locked.map(drop) };
        let locked = locked?;
        if locked.len() == count {
            *cursor.unlocked.get_mut() = Some(Box::new(Self { query, params, rows, snapshot }));
        }
        cursor.walk.extend(locked)?;
        cursor.failed = false;
        Ok(())
    }
}

async fn lock_next(
    session: &mut Session,
    running: &mut LockingQuery<'_>,
    cursor: &str,
    count: usize,
) -> SqlResult<Vec<KeyedRow>> {
    let (mut rows, keys) = (Vec::new(), running.references.len());
    while rows.len() < count
        && let Some(mut found) = running.next_found(session, (count - rows.len()).min(LOCK_ROWS)).await?
    {
        found.retain(|row| !is_changed(&row[row.len() - keys..], &session.state.transaction().dml.cursors, cursor));
        rows.extend(running.lock_found(session, found).await?.into_iter().flatten());
    }
    Ok(rows)
}
