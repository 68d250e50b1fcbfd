//! The first copy of a subscription's tables, several at a time and each in one transaction.

use std::{collections::HashMap, sync::atomic::Ordering};

use bytes::BytesMut;
use catalog::Descriptor;
use catalog_store::replication::{Origin, Subscription};
use futures::{StreamExt, TryStreamExt, stream};
use replication::{Publisher, RemoteTable};
use session::{Outcome, RunAs, Session};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::job_target;
use crate::runner::Running;

const TABLES_AT_ONCE: usize = 4;
/// Bytes of rows that are handed to the session at once.
const CHUNK_BYTES: usize = 256 << 10;

/// Copies the tables that have no origin yet. One that is no longer published is left alone.
#[boxed::future]
pub(super) async fn missing_tables(
    running: &Running,
    subscription: &Subscription,
    origins: &HashMap<Oid, u64>,
) -> SqlResult<()> {
    let is_missing = |oid: Oid| {
        !origins.contains_key(&oid) && subscription.tables.iter().any(|table| table.oid == oid && table.copies)
    };
    if !subscription.tables.iter().any(|table| is_missing(table.oid)) {
        return Ok(());
    }
    let snapshot = running.engine.store().catalog().get(subscription.database).await?;
    let mut exporter = Publisher::connect(&subscription.connection, &subscription.name, true).await?;
    let local = |remote: &RemoteTable| snapshot.catalog.relation(&remote.schema, &remote.name).map(Descriptor::oid);
    let remote = exporter.tables(&subscription.publications).await?;
    let tables: Vec<_> = remote
        .into_iter()
        .filter_map(|remote| Some((local(&remote).filter(|oid| is_missing(*oid))?, remote)))
        .collect();
    let slot = format!("sharddb_copy_{}_{}", subscription.oid, running.engine.client().timestamp().await?.0);
    let (lsn, exported) = exporter.export_snapshot(&slot).await?;
    let copies = tables.iter().map(|(table, remote)| {
        let origin = Origin { subscription: subscription.oid, table: *table, lsn };
        Box::pin(copy(running, subscription, (remote, &exported), origin))
    });
    stream::iter(copies.collect::<Vec<_>>()).buffer_unordered(TABLES_AT_ONCE).try_collect::<()>().await?;
    exporter.close().await;
    Ok(())
}

async fn copy(
    running: &Running,
    subscription: &Subscription,
    (remote, snapshot): (&RemoteTable, &str),
    origin: Origin,
) -> SqlResult<()> {
    let name = format!("{}.{}", quote_identifier(&remote.schema), quote_identifier(&remote.name));
    let copied = async {
        let mut publisher = Publisher::connect(&subscription.connection, &subscription.name, false).await?;
        publisher.use_snapshot(snapshot).await?;
        let columns = publisher.begin_copy(remote, &subscription.publications).await?;
        let columns = if columns.is_empty() { columns } else { format!("({columns})") };
        let mut session = Session::for_subscription(&running.engine, subscription).await?;
        session.execute_text("BEGIN").await?;
        session.advance_origin(None, origin).await?;
        let now = running.engine.store().catalog().get(subscription.database).await?;
        let named = now.catalog.relation(&remote.schema, &remote.name).map(Descriptor::oid);
        let table = now.catalog.table(origin.table).filter(|table| named == Some(table.oid));
        let table = table.ok_or_else(|| SqlError::new(SqlState::UndefinedTable, "it was renamed or dropped"))?;
        let target = job_target(table, &now.catalog)?;
        let owner = session.run_as(RunAs::OnBehalf(target.owner)).await?;
        let statement = Box::pin(session.prepare(&format!("COPY {name} {columns} FROM STDIN"), &[])).await?;
        let Outcome::CopyIn(mut rows) = session.execute_on(&target, &statement, Vec::new()).await? else {
            return Err(SqlError::internal("COPY has not begun"));
        };
        let mut chunk = BytesMut::new();
        loop {
            let row = publisher.copied_row().await?;
            chunk.extend_from_slice(row.as_deref().unwrap_or_default());
            if row.is_none() || chunk.len() >= CHUNK_BYTES {
                running.progress.bytes.fetch_add(chunk.len() as u64, Ordering::Relaxed);
                Box::pin(rows.write(&mut session, chunk.split().freeze())).await?;
            }
            if row.is_none() {
                break;
            }
        }
        publisher.close().await;
        Box::pin(rows.finish(&mut session)).await?;
        drop(owner);
        session.execute_text("COMMIT").await.map(drop)
    };
    copied.await.map_err(|error| {
        let message = format!("could not copy {name}: {}", error.message());
        error.with_message(message)
    })
}
