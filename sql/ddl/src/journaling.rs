//! Keeping published tables journaled, and telling the journal what a statement has changed.
//!
//! A table becomes journaled under a lock that waits for its writers, with a new version. The first slot of a database does
//! that for the tables that are published by then. As in PostgreSQL, it is the slot that waits for open transactions.
//!
//! # Invariants
//! * Once a database has had a slot, no commit publishes a table that is not journaled. `Store::validate` checks that against concurrent DDL.
//! * A table that was published earlier is journaled before the position at which a slot first reads journals.

use std::sync::{Arc, atomic::AtomicU64};

use access::rows::{Recorder, TableScanner, journal_of, wire_span};
use catalog::{
    Catalog, DatabaseDescriptor, Descriptor, Difference, TableDescriptor, key, publication, row::RowDecoder,
};
use catalog_store::journal::{CatalogStep, Entry, Step, Truncate};
use proto::{ClusterVersion, TxnId, kv::WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, Env, SystemChange, is_outdated};

/// Tables that become journaled in one transaction, whose writers wait for its commit.
const TABLES_AT_ONCE: usize = 64;
/// Such transactions in a row that may lose against other DDL.
const ATTEMPTS_MAX: usize = 10;

fn is_enabled(changes: &Changes<'_>) -> bool {
    changes.store.client().cluster_version() >= ClusterVersion::JOURNALS
}

/// The end of every DDL statement.
pub(crate) async fn finish(changes: &mut Changes<'_>) -> SqlResult<()> {
    let before = Arc::clone(&changes.base.catalog);
    if !is_enabled(changes)
        || !(publication::publishes_any(&before) || publication::publishes_any(&changes.draft.catalog))
    {
        return Ok(());
    }
    let after = changes.draft.catalog.clone();
    for table in publication::newly_published(&before, &after) {
        if changes.base.committed().catalog.table(table.oid).is_some() {
            if !publication::needs_journals(&after) {
                continue;
            }
            freeze(changes, table, WaitPolicy::Block).await?;
        }
        set_journaled(changes, table, true)?;
    }
    for table in publication::no_longer_published(&before, &after) {
        set_journaled(changes, table, false)?;
    }
    // Earlier statements have told the journal nothing if there was no publication.
    let known = if publication::publishes_any(&before) { &before } else { &changes.base.committed().catalog };
    let step = catalog_step(known, &changes.draft.catalog)?;
    if step != CatalogStep::default() {
        let mut journal = journal_of(changes.txn.kv, changes.draft.actor.database, &changes.draft.eval);
        journal.keep_apart();
        journal.append(None, Entry::stored(0, Step::Catalog(step)));
    }
    Ok(())
}

async fn freeze(changes: &mut Changes<'_>, table: &TableDescriptor, wait: WaitPolicy) -> SqlResult<()> {
    let spans: Vec<_> = key::table_spans(table.storage_id, &table.sharding).into_iter().map(wire_span).collect();
    Ok(changes.txn.kv.freeze_table(&spans, wait, changes.draft.actor.lock_timeout_ms).await?)
}

/// A writer that goes on recording does no harm, so only the beginning takes a new version.
fn set_journaled(changes: &mut Changes<'_>, table: &TableDescriptor, journaled: bool) -> SqlResult<()> {
    let table = TableDescriptor { journaled, version: table.version + u64::from(journaled), ..table.clone() };
    changes.put(Descriptor::Table(Arc::new(table)))
}

fn catalog_step(before: &Catalog, after: &Catalog) -> SqlResult<CatalogStep> {
    let read_by_feed = |object: Option<&Descriptor>, catalog: &Catalog| match object? {
        Descriptor::Table(table) if publication::is_publishable(table, catalog) => {
            Some(Descriptor::Table(Arc::new(TableDescriptor { statistics: None, ..TableDescriptor::clone(table) })))
        }
        Descriptor::Database(database) => Some(Descriptor::Database(Arc::new(DatabaseDescriptor {
            all_tables_slots: Vec::new(),
            ..DatabaseDescriptor::clone(database)
        }))),
        object @ (Descriptor::Schema(_) | Descriptor::Type(_)) => Some(object.clone()),
        _ => None,
    };
    let mut step = CatalogStep::default();
    for Difference { oid, old, new } in before.differences(after) {
        match (read_by_feed(old, before), read_by_feed(new, after)) {
            (old, new) if old == new => {}
            (_, Some(new)) => step.descriptors.push(catalog_store::encode(&new)?),
            (_, None) => step.removed.push(oid.0),
        }
    }
    Ok(step)
}

/// TRUNCATE.
pub(crate) fn record_truncate(changes: &mut Changes<'_>, truncate: Truncate) -> SqlResult<()> {
    let catalog = &changes.draft.catalog;
    let is_published = |oid: &u32| catalog.table(Oid(*oid)).is_some_and(|one| publication::is_published(one, catalog));
    if is_enabled(changes) && truncate.tables.iter().any(is_published) {
        let entry = Entry::stored(changes.draft.eval.writer()?, Step::Truncate(truncate));
        journal_of(changes.txn.kv, changes.draft.actor.database, &changes.draft.eval).append(None, entry);
    }
    Ok(())
}

/// Records the rows that a restore has loaded into a new table as inserts, if that is published.
#[boxed::future]
pub(crate) async fn record_rows(changes: &mut Changes<'_>, table: Oid) -> SqlResult<()> {
    let table = changes.draft.table(table)?;
    let Some(recorder) = Recorder::of(&table, &changes.draft.catalog) else { return Ok(()) };
    let (txn, decoder) = (&mut *changes.txn.kv, RowDecoder::all(&table)?);
    let mut scanner = TableScanner::new(txn, &table, decoder.columns()).await?;
    while let Some(rows) = scanner.next(txn).await? {
        for (key, value) in rows {
            recorder.insert(txn, &changes.draft.eval, &key, &decoder.decode(&value)?)?;
        }
        txn.relieve().await?;
    }
    Ok(())
}

/// Who has tables journaled ahead of their publication.
#[derive(Clone, Copy)]
pub struct Requester {
    pub database: Oid,
    pub lock_timeout_ms: u32,
    /// Its transaction, which stands still meanwhile.
    pub txn: TxnId,
}

/// Sees to it that every table which is or will be published in a database is journaled. With the id of a
/// [slot for all tables](DatabaseDescriptor::all_tables_slots) that is every table, until [`unregister_all_tables_slot`].
#[boxed::future]
pub async fn journal_for_slot(env: &dyn Env, requester: Requester, all_tables_id: Option<u64>) -> SqlResult<()> {
    let note_slot = |database: &mut DatabaseDescriptor| {
        database.has_had_slot = true;
        let new = all_tables_id.filter(|id| !database.all_tables_slots.contains(id));
        database.all_tables_slots.extend(new);
    };
    let tables = change_database(env, requester, &note_slot).await?;
    journal_ahead(env, requester, tables).await
}

/// After the last one, only the tables of publications stay journaled.
#[boxed::future]
pub async fn unregister_all_tables_slot(env: &dyn Env, requester: Requester, id: u64) -> SqlResult<()> {
    change_database(env, requester, &|database| database.all_tables_slots.retain(|known| *known != id)).await.map(drop)
}

/// Commits a change that may be repeated, unless it changes nothing. Answers the published tables that lack a journal then.
async fn change_database(
    env: &dyn Env,
    requester: Requester,
    edit: &(dyn Fn(&mut DatabaseDescriptor) + Sync),
) -> SqlResult<Vec<Oid>> {
    let mut failures = 0;
    loop {
        let mut change = beside(env, requester);
        let mut changes = change.begin().await?;
        changes.draft.actor.lock_timeout_ms = requester.lock_timeout_ms;
        let known = changes.draft.catalog.database().ok_or_else(|| SqlError::internal("a slot without a database"))?;
        let mut database = DatabaseDescriptor::clone(known);
        edit(&mut database);
        if database == **known {
            let tables = publication::unjournaled(&changes.draft.catalog);
            drop(changes);
            change.kv.rollback().await;
            return Ok(tables);
        }
        let stored = match store_database(changes, database).await {
            Ok(()) => change.commit().await,
            failed => failed,
        };
        match stored {
            Err(error) if error.state() == SqlState::SerializationFailure && failures < ATTEMPTS_MAX => failures += 1,
            stored => stored?,
        }
    }
}

async fn store_database(mut changes: Changes<'_>, database: DatabaseDescriptor) -> SqlResult<()> {
    // It may have published a table, which nobody can journal before it commits.
    if let Some((gid, _)) = changes.prepared.first() {
        return Err(catalog_store::prepared_transactions::not_available("pg_publication", gid));
    }
    changes.put(Descriptor::Database(Arc::new(database)))?;
    changes.finish().await
}

fn beside(env: &dyn Env, requester: Requester) -> SystemChange<'_> {
    let mut change = SystemChange::new(env, requester.database);
    change.kv.stand_beside(Arc::new(AtomicU64::new(requester.txn.0)));
    change
}

/// Journals tables in transactions of their own. None waits for the writers of one table while it keeps those of another waiting,
/// which could deadlock with an application that writes both.
#[boxed::future]
pub(crate) async fn journal_ahead(env: &dyn Env, requester: Requester, mut tables: Vec<Oid>) -> SqlResult<()> {
    let mut failures = 0;
    while !tables.is_empty() {
        let mut change = beside(env, requester);
        let mut changes = change.begin().await?;
        changes.draft.actor.lock_timeout_ms = requester.lock_timeout_ms;
        match journal_some(changes, &tables).await {
            Err(error) if is_outdated(&error) && failures < ATTEMPTS_MAX => failures += 1,
            done => {
                let done = done?;
                change.commit().await?;
                tables.retain(|table| !done.contains(table));
                failures = 0;
            }
        }
    }
    Ok(())
}

/// The first of some tables, and others that are free. Answers those that are journaled now, or gone.
async fn journal_some(mut changes: Changes<'_>, tables: &[Oid]) -> SqlResult<Vec<Oid>> {
    let mut locked = Vec::new();
    for oid in tables.iter().take(TABLES_AT_ONCE) {
        let wait = if locked.is_empty() { WaitPolicy::Block } else { WaitPolicy::Nowait };
        let lock = async {
            changes.lock_for_maintenance(&[*oid], wait).await?;
            match changes.draft.catalog.table(*oid).cloned() {
                Some(table) if !table.journaled => freeze(&mut changes, &table, wait).await,
                _ => Ok(()),
            }
        };
        match lock.await {
            Err(error) if wait == WaitPolicy::Nowait && error.state() == SqlState::LockNotAvailable => {}
            outcome => locked.push(outcome.map(|()| *oid)?),
        }
    }
    for oid in &locked {
        if let Some(table) = changes.draft.catalog.table(*oid).filter(|table| !table.journaled).cloned() {
            set_journaled(&mut changes, &table, true)?;
        }
    }
    changes.finish().await.map(|()| locked)
}
