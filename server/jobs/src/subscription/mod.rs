//! A subscription: copies the tables that it has not copied yet, then applies the publisher's changes.
//!
//! The copies are made at one snapshot, which is later than where the stream stands. Each commits with that snapshot's LSN, and
//! changes below it are skipped for its table.
//!
//! The session is that of the subscription's owner, a superuser. It writes each table as that table's owner.

mod apply;
mod copy;
mod statements;

use std::{sync::atomic::Ordering, time::Duration};

use catalog::{Catalog, TableDescriptor, rights::Rights};
use catalog_store::replication::{Origin, StreamStatus, Subscription};
use futures::FutureExt;
use replication::{
    Publisher,
    pgoutput::Message,
    stream::{Sent, Status},
};
use session::JobTarget;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, timeout};

use self::apply::Applier;
use crate::runner::Running;

/// The publisher hears from its subscriber at least so often, and is given up after so long a silence.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The publisher's transactions that have already arrived commit together, for at most so long.
const BATCH_TIME: Duration = Duration::from_millis(50);

/// A table that is to be written as its owner. Fails if policies apply to the owner, as they would hide rows from the changes.
fn job_target(table: &TableDescriptor, catalog: &Catalog) -> SqlResult<JobTarget> {
    let owner = Rights::of_role(catalog, table.owner);
    if owner.is_filtered(table) {
        let (role, name) = (owner.descriptor().map_or("", |role| &role.name), &table.name);
        let message =
            format!("user \"{role}\" cannot replicate into relation with row-level security enabled: \"{name}\"");
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    JobTarget::of(catalog, table.oid).ok_or_else(|| SqlError::internal("a table has no schema"))
}

fn note_received(status: &mut StreamStatus, sent: &Sent, sent_at: i64) {
    let (Sent::Data { lsn, .. } | Sent::Keepalive { lsn, .. }) = *sent;
    (status.received_lsn, status.sent_at, status.received_at) =
        (status.received_lsn.max(lsn), sent_at, access::clock::micros_now());
    if matches!(sent, Sent::Keepalive { .. }) {
        (status.end_lsn, status.end_at) = (lsn, sent_at);
    }
}

pub(crate) async fn run(running: &Running, subscription: &Subscription) -> SqlResult<()> {
    let client = running.engine.client();
    copy::missing_tables(running, subscription, &Origin::of(client, subscription.oid).await?).await?;
    let mut applier = Applier::new(&running.engine, subscription, Origin::of(client, subscription.oid).await?).await?;
    let mut publisher = Publisher::connect(&subscription.connection, &subscription.name, true).await?;
    let slot = subscription.slot.as_deref().unwrap_or_default();
    publisher.start(slot, applier.committed(), &subscription.publications).await?;
    *running.stream.lock() = Some(StreamStatus { pid: applier.process_id(), ..StreamStatus::default() });
    let (mut flushed, mut told, mut heard) = (applier.committed(), (0, Instant::now()), Instant::now());
    // An earlier error stays in sight until it is clear that it does not come again.
    let (mut error_shown_since, mut batch_began) = (running.job.error.is_some().then(Instant::now), None);
    loop {
        let is_overdue = batch_began.is_some_and(|began: Instant| began.elapsed() >= BATCH_TIME);
        let arrived = if is_overdue && applier.may_commit() { None } else { publisher.data().now_or_never() };
        if arrived.is_none() && applier.may_commit() {
            applier.commit().await?;
            (flushed, batch_began) = (flushed.max(applier.committed()), None);
        }
        if error_shown_since.take_if(|since| since.elapsed() > STATUS_INTERVAL && applier.is_idle()).is_some() {
            running.update(|job| job.error = None).await?;
        }
        if flushed > told.0 || told.1.elapsed() >= STATUS_INTERVAL {
            told = (flushed, Instant::now());
            publisher.send(Status { flushed, wants_reply: heard.elapsed() > SILENCE_MAX / 4 }).await?;
        }
        let data = match arrived {
            Some(data) => data?,
            None => match timeout(STATUS_INTERVAL, publisher.data()).await {
                Ok(data) => data?,
                Err(_) if heard.elapsed() < SILENCE_MAX => continue,
                Err(_) => None,
            },
        };
        let data =
            data.ok_or_else(|| SqlError::new(SqlState::ConnectionFailure, "the publisher has stopped sending"))?;
        running.progress.bytes.fetch_add(data.len() as u64, Ordering::Relaxed);
        let (sent, sent_at) = Sent::decode(data)?;
        note_received(running.stream.lock().get_or_insert_default(), &sent, sent_at);
        match sent {
            Sent::Data { message, .. } => {
                batch_began.get_or_insert_with(Instant::now);
                Box::pin(applier.apply(Message::decode(&message)?)).await?;
            }
            Sent::Keepalive { lsn, .. } => {
                if applier.may_commit() {
                    applier.commit().await?;
                }
                flushed = if applier.is_idle() { flushed.max(lsn) } else { flushed };
            }
        }
        heard = Instant::now();
    }
}
