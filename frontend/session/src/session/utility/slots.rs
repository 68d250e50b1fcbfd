//! What a session does with replication slots, by a replication command or by a function.

use std::sync::Arc;

use catalog::{RoleDescriptor, publication, rights::Rights};
use catalog_store::replication::{Plugin, Slot};
use ddl::journaling::{Requester, journal_for_slot, unregister_all_tables_slot};
use functions::EvalContext;
use plan::RoutineCall;
use proto::{ClusterVersion, TxnId};
use replication::{
    FeedRequest, Format, Limits, Output, read_changes,
    slots::{self, ActiveSlot, NewSlot},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Extended, Oid, extended::Lsn};

use crate::{
    Engine,
    session::{Session, environment::host::SessionHost},
};

pub(super) fn check_replicates(role: Option<&RoleDescriptor>, what: &str) -> SqlResult<()> {
    if role.is_some_and(|role| role.superuser || role.replication) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::InsufficientPrivilege, format!("must be superuser or replication role to {what}")))
}

/// Lets the tables go without journals that only some slots, which are gone, have needed. A failure costs nothing but speed.
#[boxed::future]
pub(crate) async fn release_journals(engine: &Engine, removed: &[Slot], txn: TxnId) {
    for slot in removed {
        unregister(engine, Requester { database: slot.database, lock_timeout_ms: 0, txn }, slot.all_tables_id).await;
    }
}

async fn unregister(engine: &Engine, requester: Requester, all_tables_id: Option<u64>) {
    if let Some(id) = all_tables_id
        && let Err(error) = unregister_all_tables_slot(engine, requester, id).await
    {
        tracing::warn!(%error, "the tables of a replication slot that is gone stay journaled");
    }
}

pub(in crate::session) struct Slots<'s>(pub(in crate::session) &'s mut Session);

impl Slots<'_> {
    fn requester(&self) -> Requester {
        let txn = self.0.state.txn.as_ref().map(|txn| txn.kv.id()).unwrap_or_default();
        Requester { database: self.0.state.database, lock_timeout_ms: 0, txn }
    }

    fn has_written(&self) -> bool {
        self.0.state.txn.as_ref().is_some_and(|txn| txn.kv.has_writes())
    }

    /// Has the published tables journaled, and answers whether they are.
    async fn prepare_journals(&mut self, all_tables_id: Option<u64>) -> SqlResult<bool> {
        let (engine, requester) = (self.0.state.engine.clone(), self.requester());
        // It could wait for itself. PostgreSQL refuses that; here the slot may have only net effects until its first connection.
        if self.has_written() {
            let catalog = &engine.catalog().get(requester.database).await?.catalog;
            return Ok(publication::needs_journals(catalog) && publication::unjournaled(catalog).is_empty());
        }
        if engine.client().cluster_version() < ClusterVersion::JOURNALS {
            return Ok(false);
        }
        journal_for_slot(&engine, requester, all_tables_id).await.map(|()| true)
    }

    #[boxed::future]
    pub(super) async fn create(&mut self, name: &str, plugin: &str, is_temporary: bool) -> SqlResult<kv::SnapshotPin> {
        let (plugin, engine, mut all_tables_id) = (Plugin::named(plugin)?, self.0.state.engine.clone(), None);
        slots::check_name(name)?;
        if !plugin.is_pgoutput() {
            engine
                .client()
                .require_version(ClusterVersion::TEXT_PLUGINS, &format!("the output plugin {}", plugin.name()))?;
            if self.has_written() {
                let message = "cannot create logical replication slot in transaction that has performed writes";
                return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
            }
            all_tables_id = Some(rand::random());
        }
        self.0.walsender.has_temporary_slots |= is_temporary;
        let (database, temporary_for) = (self.0.state.database, is_temporary.then(|| self.0.state.process_id()));
        let mut unfinished = UnfinishedSlot { engine: engine.clone(), name: name.to_owned(), database, all_tables_id };
        let has_journals = self.prepare_journals(all_tables_id).await?;
        let new = NewSlot { name, database, plugin, temporary_for, has_journals, all_tables_id };
        slots::create(engine.client(), new).await.inspect(|_| unfinished.all_tables_id = None)
    }

    #[boxed::future]
    pub(super) async fn remove(&mut self, name: &str, wait: bool) -> SqlResult<()> {
        let (engine, txn) = (self.0.state.engine.clone(), self.requester().txn);
        let removed = slots::remove(engine.client(), name, wait).await?;
        release_journals(&engine, &[removed], txn).await;
        Ok(())
    }

    pub(super) async fn acquire(&mut self, name: &str) -> SqlResult<ActiveSlot> {
        let (client, process) = (self.0.state.engine.client().clone(), self.0.state.process_id());
        ActiveSlot::acquire(&client, name, self.0.state.database, process).await
    }

    /// What a feed needs to read a slot with some options. It sets the session's catalog to that of the changes which it is at.
    #[boxed::future]
    pub(super) async fn reading(
        &mut self,
        slot: &mut ActiveSlot,
        options: &[(String, String)],
    ) -> SqlResult<(FeedRequest, Format)> {
        let (format, snapshot) = (Format::new(slot.plugin(), options)?, self.0.state.snapshot().await?);
        let mut eval = self.0.state.environment(&snapshot).0;
        if let Some(names) = &format.publications {
            let exists = |name: &&String| snapshot.catalog.publications().iter().any(|known| known.name == **name);
            if let Some(name) = names.iter().find(|name| !exists(name)) {
                return Err(SqlError::new(SqlState::UndefinedObject, format!("publication \"{name}\" does not exist")));
            }
            // A row filter means the same in every session.
            eval = EvalContext { search_path: [].into(), ..eval };
        }
        if slot.journal_from().is_none() && self.prepare_journals(None).await? {
            slot.begin_journals().await?;
        }
        let (host, database) = (Arc::clone(&self.0.state.host), self.0.state.database);
        let on_catalog =
            Box::new(move |catalog: &_| host.snapshot.store(Arc::new(snapshot.with_changes(Arc::clone(catalog)))));
        Ok((FeedRequest { database, publications: format.publications.clone(), eval, on_catalog }, format))
    }

    /// The rows of a function whose name has `_slot` in it.
    #[boxed::future]
    pub(in crate::session) async fn run_function(
        &mut self,
        call: &RoutineCall,
        args: &[Datum],
    ) -> SqlResult<Vec<Datum>> {
        let catalog = self.0.state.take_snapshot().await?;
        let user = self.0.state.host.current_user(&catalog);
        check_replicates(Rights::of(&catalog, &user).descriptor(), "use replication slots")?;
        let lsn = match args {
            [name, lsn, count, options] if call.routine.returns_set => {
                let (name, limits, options) = (slot_name(name)?, limits(lsn, count), option_pairs(options)?);
                let mut slot = self.acquire(name).await?;
                let rows = self.read(call, &mut slot, limits, &options).await;
                let released = slot.release().await;
                return rows.and_then(|rows| released.map(|()| rows));
            }
            [_, _, _, Datum::Bool(true)] => return Err(SqlError::unsupported("a two-phase replication slot")),
            [Datum::Text(name), Datum::Text(plugin), Datum::Bool(temporary), _] => {
                self.create(name, plugin, *temporary).await?.timestamp().next().0
            }
            [Datum::Text(name), Datum::Extended(Extended::Lsn(Lsn(wanted)))] => {
                let (mut slot, client) = (self.acquire(name).await?, self.0.state.engine.client().clone());
                slot.confirm(client.next_millisecond().await?.0.min(*wanted)).await?;
                let reached = slot.confirmed();
                slot.release().await.map(|()| reached)?
            }
            [Datum::Text(name)] => return self.remove(name, false).await.map(|()| vec![Datum::text("")]),
            _ => return Err(SqlError::internal("a function on slots with other arguments")),
        };
        Ok(vec![record(call, [args[0].clone(), Datum::Extended(Extended::Lsn(Lsn(lsn)))])])
    }

    /// `pg_logical_slot_get_changes`, and its forms that peek or are binary.
    async fn read(
        &mut self,
        call: &RoutineCall,
        slot: &mut ActiveSlot,
        limits: Limits,
        options: &[(String, String)],
    ) -> SqlResult<Vec<Datum>> {
        let (function, engine) = (&call.routine.name, self.0.state.engine.clone());
        let (is_binary, consumes) = (function.contains("_binary_"), function.contains("_get_"));
        let reading = self.reading(slot, options).await?;
        if slot.plugin().is_pgoutput() && !is_binary {
            let message = format!(
                "logical decoding output plugin \"pgoutput\" produces binary output, but function \"{function}(name,pg_lsn,integer,text[])\" expects textual data"
            );
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let (memory, mut rows) = (engine.queries().reservation("changes of a slot"), Vec::new());
        let mut take = |Output { lsn, xid, data, .. }| {
            memory.try_grow(4 * size_of::<Datum>() + data.len()).map_err(|error| {
                fragment::from_datafusion(&error).with_hint("Read fewer changes at a time, with upto_nchanges.")
            })?;
            // A message's content may be any bytes, and text may not.
            let text = || Datum::text(String::from_utf8_lossy(&data).replace('\0', "\u{fffd}"));
            let data = if is_binary { Datum::Bytes(data[..].into()) } else { text() };
            rows.push(record(call, [Datum::Extended(Extended::Lsn(Lsn(lsn))), Datum::Oid(xid), data]));
            Ok(())
        };
        let host = &self.0.state.host;
        let own_catalog = OwnCatalog { host, snapshot: host.snapshot.load_full() };
        let reached = read_changes(engine.client(), slot, reading, limits, &mut take).await?;
        drop(own_catalog);
        if consumes {
            self.0.routines.lasting_effects += 1;
            slot.confirm(reached).await?;
        }
        Ok(rows)
    }
}

/// Gives a statement its catalog back after a feed has had the session's.
struct OwnCatalog<'h> {
    host: &'h SessionHost,
    snapshot: Arc<catalog_store::Snapshot>,
}

impl Drop for OwnCatalog<'_> {
    fn drop(&mut self) {
        self.host.snapshot.store(Arc::clone(&self.snapshot));
    }
}

/// Unregisters a slot for all tables whose making has failed or was cancelled, unless the slot is there after all.
struct UnfinishedSlot {
    engine: Engine,
    name: String,
    database: Oid,
    all_tables_id: Option<u64>,
}

impl Drop for UnfinishedSlot {
    fn drop(&mut self) {
        let Some(id) = self.all_tables_id else { return };
        let (engine, name) = (self.engine.clone(), std::mem::take(&mut self.name));
        let requester = Requester { database: self.database, lock_timeout_ms: 0, txn: TxnId::default() };
        tokio::spawn(async move {
            let mut is_missing = false;
            // An update waits for a write of the record that is still under way.
            let look = |known: Option<Slot>| {
                is_missing = known.as_ref().is_none_or(|slot| slot.all_tables_id != Some(id));
                Ok(known)
            };
            match catalog_store::records::update(engine.client(), &name, look).await {
                Ok(_) if is_missing => unregister(&engine, requester, Some(id)).await,
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(%error, "tables may stay journaled for a replication slot that was not made")
                }
            }
        });
    }
}

fn record<const N: usize>(call: &RoutineCall, values: [Datum; N]) -> Datum {
    Datum::Record(call.routine.outputs().map(|output| output.of.oid).zip(values).collect())
}

fn slot_name(name: &Datum) -> SqlResult<&str> {
    let Datum::Text(name) = name else {
        return Err(SqlError::new(SqlState::NullValueNotAllowed, "slot name must not be null"));
    };
    Ok(name)
}

/// NULL and zero are no limit.
fn limits(lsn: &Datum, count: &Datum) -> Limits {
    Limits {
        lsn: if let Datum::Extended(Extended::Lsn(Lsn(lsn @ 1..))) = lsn { *lsn } else { u64::MAX },
        outputs: match count {
            Datum::Int4(count) if *count != 0 => (*count).max(1) as usize,
            _ => usize::MAX,
        },
    }
}

/// Of an array of names and values in turn.
fn option_pairs(options: &Datum) -> SqlResult<Vec<(String, String)>> {
    let Datum::Array(array) = options else {
        return Err(SqlError::new(SqlState::NullValueNotAllowed, "options array must not be null"));
    };
    let refused = |message: &str| SqlError::new(SqlState::FeatureNotSupported, format!("array must {message}"));
    let pair = |pair: &[Datum]| match pair {
        _ if array.dims.len() > 1 => Err(refused("be one-dimensional")),
        [Datum::Text(name), Datum::Text(value)] => Ok((name.to_string(), value.to_string())),
        [Datum::Text(_)] => Err(refused("have even number of elements")),
        _ => Err(refused("not contain nulls")),
    };
    array.values.chunks(2).map(pair).collect()
}
