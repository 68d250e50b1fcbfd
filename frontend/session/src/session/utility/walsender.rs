//! The commands of a logical replication connection.

use std::sync::Arc;

use catalog::RoleDescriptor;
use futures::future::BoxFuture;
use plan::Field;
use proto::meta::Setting;
use replication::{
    Feed,
    command::{Command, SnapshotUse},
    show_lsn,
};
use results::{CommandTag, RowStream};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Encoding, Oid, SqlType};

use super::slots::{Slots, check_replicates, release_journals};
use crate::session::{
    Block, Outcome, Session, commit::exported_snapshots::snapshot_name, prepare::planning::in_failed_block,
};

/// The setting of the meta group that has the cluster's system identifier, from the first time that it is asked for.
const SYSTEM_IDENTIFIER: &str = "replication:system_identifier";

pub(crate) struct Walsender {
    is_one: bool,
    /// The snapshot of the slot that was made last.
    exported: Option<kv::SnapshotPin>,
    pub(super) has_temporary_slots: bool,
}

impl Walsender {
    pub(crate) fn new(is_one: bool, role: &RoleDescriptor) -> SqlResult<Self> {
        if is_one {
            check_replicates(Some(role), "start walsender")?;
        }
        Ok(Self { is_one, exported: None, has_temporary_slots: false })
    }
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
                let pin = Slots(self).create(&name, &plugin, temporary).await?;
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
                Slots(self).remove(&name, wait).await?;
                Replicated::Done(Outcome::Command(CommandTag::Named("DROP_REPLICATION_SLOT")))
            }
            Command::Start { slot, lsn, options } => {
                Replicated::Stream(Box::new(self.start_feed(&slot, lsn, &options).await?))
            }
        })
    }

    async fn start_feed(&mut self, slot: &str, from: u64, options: &[(String, String)]) -> SqlResult<Feed> {
        if self.state.block != Block::None {
            return Err(SqlError::new(
                SqlState::ActiveSqlTransaction,
                "START_REPLICATION cannot run inside a transaction block",
            ));
        }
        let snapshot = self.state.snapshot().await?;
        let encoding = self.state.environment(&snapshot).0.format.encoding;
        if ![Encoding::UTF8, Encoding::SQL_ASCII].contains(&encoding) {
            return Err(SqlError::unsupported(format!("logical replication in client encoding {}", encoding.name())));
        }
        let mut slot = Slots(self).acquire(slot).await?;
        match Slots(self).reading(&mut slot, options).await {
            Ok(reading) => Feed::start(self.state.engine.client(), slot, reading, from).await,
            Err(error) => slot.release().await.and(Err(error)),
        }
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
        if self.walsender.has_temporary_slots {
            let (engine, own) = (&self.state.engine, self.state.process_id());
            match Box::pin(replication::slots::remove_temporary(engine.client(), |session| session == own)).await {
                Ok(removed) => release_journals(engine, &removed, proto::TxnId::default()).await,
                Err(error) => {
                    tracing::warn!(%error, "could not drop the temporary replication slots of a session that ended")
                }
            }
        }
    }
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
