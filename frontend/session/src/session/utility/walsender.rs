//! The commands of a logical replication connection, and the functions on slots that any session has.

use std::sync::Arc;

use catalog::{RoleDescriptor, publication, rights::Rights};
use ddl::journaling::{Requester, journal_for_slot};
use functions::EvalContext;
use futures::future::BoxFuture;
use plan::{Field, RoutineCall};
use proto::{ClusterVersion, TxnId, meta::Setting};
use replication::{
    Feed, FeedRequest,
    command::{Command, SnapshotUse},
    show_lsn,
    slots::{self, ActiveSlot},
};
use results::{CommandTag, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Encoding, Extended, Oid, SqlType, extended::Lsn};

use crate::session::{
    Block, Outcome, Session, commit::exported_snapshots::snapshot_name, prepare::planning::in_failed_block,
};

/// The setting of the meta group that has the cluster's system identifier, from the first time that it is asked for.
const SYSTEM_IDENTIFIER: &str = "replication:system_identifier";

pub(crate) struct Walsender {
    is_one: bool,
    /// The snapshot of the slot that was made last.
    exported: Option<kv::SnapshotPin>,
    has_temporary_slots: bool,
}

impl Walsender {
    pub(crate) fn new(is_one: bool, role: &RoleDescriptor) -> SqlResult<Self> {
        if is_one {
            check_replicates(Some(role), "start walsender")?;
        }
        Ok(Self { is_one, exported: None, has_temporary_slots: false })
    }
}

fn check_replicates(role: Option<&RoleDescriptor>, what: &str) -> SqlResult<()> {
    if role.is_some_and(|role| role.superuser || role.replication) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::InsufficientPrivilege, format!("must be superuser or replication role to {what}")))
}

/// The answer to a replication command.
pub enum Replicated {
    Done(Outcome),
    /// It goes back to [`Session::end_feed`].
    Stream(Box<Feed>),
}

fn one_row(tag: &'static str, columns: [(&str, Oid, Datum); 4]) -> Replicated {
    let field = |(name, oid, _): &(&str, Oid, Datum)| Field {
        name: (*name).to_owned(),
        sql_type: SqlType::new(*oid),
        origin: (0, 0),
    };
    let fields = columns.iter().map(field).collect();
    Replicated::Done(Outcome::Rows {
        fields,
        rows: RowStream::ready(vec![columns.map(|(.., value)| value).into()], CommandTag::Named(tag)),
    })
}

impl Session {
    /// Whether its client may send replication commands.
    pub fn is_walsender(&self) -> bool {
        self.walsender.is_one
    }

    #[inline(never)]
    pub fn replicate<'s>(&'s mut self, text: &'s str, command: Command) -> BoxFuture<'s, SqlResult<Replicated>> {
        Box::pin(async move {
            let cancel = self.cancel.clone();
            self.activity.begin(&Arc::from(text), access::clock::micros_now(), None);
            let answer = cancel.watch(None, self.run_replication(command)).await;
            if !matches!(answer, Ok(Replicated::Stream(_))) {
                self.note_end();
            }
            answer
        })
    }

    #[boxed::future]
    async fn run_replication(&mut self, command: Command) -> SqlResult<Replicated> {
        if self.state.block == Block::Failed {
            return Err(in_failed_block());
        }
        self.walsender.exported = None;
        let (client, text) = (self.state.engine.client().clone(), Oid::TEXT);
        Ok(match command {
            Command::IdentifySystem => {
                let (now, database) =
                    (client.next_millisecond().await?, self.state.snapshot().await?.database.name.clone());
                let system = ("systemid", text, Datum::text(system_identifier(&client).await?));
                let position = ("xlogpos", text, Datum::text(show_lsn(now.0)));
                one_row(
                    "IDENTIFY_SYSTEM",
                    [
                        system,
                        ("timeline", Oid::INT4, Datum::Int4(1)),
                        position,
                        ("dbname", text, Datum::text(database)),
                    ],
                )
            }
            Command::CreateSlot { name, temporary, plugin, snapshot } => {
                if snapshot == SnapshotUse::Use {
                    self.state.check_may_import("CREATE_REPLICATION_SLOT ... (SNAPSHOT 'use')")?;
                }
                let pin = self.create_slot(&name, &plugin, temporary).await?;
                let (at, is_exported) = (pin.timestamp(), snapshot == SnapshotUse::Export);
                if snapshot == SnapshotUse::Use {
                    self.state.adopt_snapshot(at).await?;
                }
                self.walsender.exported = is_exported.then_some(pin);
                let columns = [
                    ("slot_name", text, Datum::text(name)),
                    ("consistent_point", text, Datum::text(show_lsn(at.next().0))),
                    ("snapshot_name", text, if is_exported { Datum::text(snapshot_name(at)) } else { Datum::Null }),
                    ("output_plugin", text, Datum::text(plugin)),
                ];
                one_row("CREATE_REPLICATION_SLOT", columns)
            }
            Command::DropSlot { name, wait } => {
                slots::remove(&client, &name, wait).await?;
                Replicated::Done(Outcome::Command(CommandTag::Named("DROP_REPLICATION_SLOT")))
            }
            Command::Start { slot, lsn, publications, messages } => {
                Replicated::Stream(Box::new(self.start_feed(&slot, lsn, (publications, messages)).await?))
            }
        })
    }

    async fn create_slot(&mut self, name: &str, plugin: &str, temporary: bool) -> SqlResult<kv::SnapshotPin> {
        self.walsender.has_temporary_slots |= temporary;
        let session = temporary.then(|| self.state.process_id());
        let (engine, database) = (&self.state.engine, self.state.database);
        let has_journals = match self.state.txn.as_ref().map(|txn| (txn.kv.id(), txn.kv.has_writes())) {
            // It could wait for itself. PostgreSQL refuses that; here the slot may have only net effects until its first connection.
            Some((_, true)) => {
                let catalog = &engine.catalog().get(database).await?.catalog;
                publication::needs_journals(catalog) && publication::unjournaled(catalog).is_empty()
            }
            txn => prepare_journals(engine, database, txn.unwrap_or_default().0).await?,
        };
        slots::create(self.state.engine.client(), name, (self.state.database, plugin), session, has_journals).await
    }

    async fn start_feed(
        &mut self,
        slot: &str,
        from: u64,
        (publications, messages): (Vec<String>, bool),
    ) -> SqlResult<Feed> {
        if self.state.block != Block::None {
            return Err(SqlError::new(
                SqlState::ActiveSqlTransaction,
                "START_REPLICATION cannot run inside a transaction block",
            ));
        }
        let snapshot = self.state.snapshot().await?;
        // A row filter means the same in every session.
        let eval = EvalContext { search_path: [].into(), ..self.state.environment(&snapshot).0 };
        let format = &eval.format;
        if ![Encoding::UTF8, Encoding::SQL_ASCII].contains(&format.encoding) {
            return Err(SqlError::unsupported(format!(
                "logical replication in client encoding {}",
                format.encoding.name()
            )));
        }
        let exists =
            |name: &&String| snapshot.catalog.publications().iter().any(|publication| publication.name == **name);
        if let Some(name) = publications.iter().find(|name| !exists(name)) {
            return Err(SqlError::new(SqlState::UndefinedObject, format!("publication \"{name}\" does not exist")));
        }
        let (client, database, host) = (self.state.engine.client(), self.state.database, Arc::clone(&self.state.host));
        let mut slot = ActiveSlot::acquire(client, slot, database, self.state.process_id()).await?;
        if slot.journal_from().is_none() && prepare_journals(&self.state.engine, database, TxnId::default()).await? {
            slot.begin_journals().await?;
        }
        let on_catalog =
            Box::new(move |catalog: &_| host.snapshot.store(Arc::new(snapshot.with_changes(Arc::clone(catalog)))));
        Feed::start(client, slot, FeedRequest { database, publications, from, messages, eval, on_catalog }).await
    }

    /// How long a feed's client may stay silent (`wal_sender_timeout`).
    pub fn feed_timeout(&self) -> Option<std::time::Duration> {
        let millis = self
            .state
            .host
            .settings
            .lock()
            .describe()
            .into_iter()
            .find(|row| row.parameter.name == "wal_sender_timeout");
        millis.and_then(|row| row.value.parse().ok()).filter(|millis| *millis > 0).map(std::time::Duration::from_millis)
    }

    /// Stores what the feed's client has confirmed, and lets go of its slot.
    #[boxed::future]
    pub async fn end_feed(&mut self, feed: Box<Feed>) -> SqlResult<()> {
        let finished = Box::pin(feed.finish()).await;
        self.note_end();
        self.state.take_snapshot().await?;
        finished
    }

    pub(crate) async fn drop_temporary_slots(&mut self) {
        let own = self.state.process_id();
        if self.walsender.has_temporary_slots
            && let Err(error) =
                Box::pin(slots::remove_temporary(self.state.engine.client(), |session| session == own)).await
        {
            tracing::warn!(%error, "could not drop the temporary replication slots of a session that ended");
        }
    }

    /// `pg_create_logical_replication_slot`, `pg_replication_slot_advance` and `pg_drop_replication_slot`.
    #[boxed::future]
    pub(crate) async fn run_slot_function(&mut self, call: &RoutineCall, args: &[Datum]) -> SqlResult<Datum> {
        let catalog = self.state.take_snapshot().await?;
        check_replicates(
            Rights::of(&catalog, &self.state.host.current_user(&catalog)).descriptor(),
            "use replication slots",
        )?;
        let client = self.state.engine.client().clone();
        let lsn = match args {
            [_, _, _, Datum::Bool(true)] => return Err(SqlError::unsupported("a two-phase replication slot")),
            [Datum::Text(name), Datum::Text(plugin), Datum::Bool(temporary), _] => {
                self.create_slot(name, plugin, *temporary).await?.timestamp().next().0
            }
            [Datum::Text(name), Datum::Extended(Extended::Lsn(Lsn(wanted)))] => {
                let mut slot = ActiveSlot::acquire(&client, name, self.state.database, self.state.process_id()).await?;
                slot.confirm(client.next_millisecond().await?.0.min(*wanted)).await?;
                let reached = slot.confirmed();
                slot.release().await.map(|()| reached)?
            }
            [Datum::Text(name)] => return slots::remove(&client, name, false).await.map(|()| Datum::text("")),
            _ => return Err(SqlError::internal("a function on slots with other arguments")),
        };
        let values = [args[0].clone(), Datum::Extended(Extended::Lsn(Lsn(lsn)))];
        Ok(Datum::Record(call.routine.outputs().map(|output| output.of.oid).zip(values).collect()))
    }
}

/// Has the published tables of a database journaled. Answers false while the cluster's version has no journals.
async fn prepare_journals(engine: &crate::Engine, database: Oid, txn: TxnId) -> SqlResult<bool> {
    if engine.client().cluster_version() < ClusterVersion::JOURNALS {
        return Ok(false);
    }
    journal_for_slot(engine, Requester { database, lock_timeout_ms: 0, txn }).await.map(|()| true)
}

pub(in crate::session) async fn system_identifier(client: &kv::Client) -> SqlResult<String> {
    let settings = client.meta().cluster().settings().await?;
    if let Some(known) =
        settings.into_iter().find(|setting| setting.name == SYSTEM_IDENTIFIER).and_then(|setting| setting.value)
    {
        return Ok(known);
    }
    let value = (rand::random::<u64>() >> 1).to_string();
    client
        .meta()
        .cluster()
        .put_setting(Setting { name: SYSTEM_IDENTIFIER.to_owned(), value: Some(value.clone()) })
        .await?;
    Ok(value)
}
