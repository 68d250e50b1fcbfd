//! What logical replication stores: slots at a publisher, subscriptions and their origins at a subscriber.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{
    jobs::{Job, Task},
    keys,
    records::Record,
};

/// A replication slot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Slot {
    pub name: String,
    pub database: Oid,
    /// Its consumer has every commit below this LSN.
    pub confirmed: u64,
    /// It goes with the session that has made it.
    pub temporary: bool,
    /// The session that has used it last. It is active only for as long as that holds its claim.
    pub holder: i32,
    /// Commits from this timestamp on are read from journals, and earlier ones from the versions of rows. `None` for a slot of
    /// cluster version 2 that has not been read since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal_from: Option<u64>,
    #[serde(default, skip_serializing_if = "Plugin::is_pgoutput")]
    pub plugin: Plugin,
    /// Its id among its database's [slots for all tables](catalog::DatabaseDescriptor::all_tables_slots), unless it sends publications.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_tables_id: Option<u64>,
}

/// The output plugin of a slot, which gives its changes their format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Plugin {
    #[default]
    Pgoutput,
    TestDecoding,
    Wal2json,
}

impl Plugin {
    pub fn name(self) -> &'static str {
        match self {
            Self::Pgoutput => "pgoutput",
            Self::TestDecoding => "test_decoding",
            Self::Wal2json => "wal2json",
        }
    }

    pub fn named(name: &str) -> sql_error::SqlResult<Self> {
        [Self::Pgoutput, Self::TestDecoding, Self::Wal2json].into_iter().find(|known| known.name() == name).ok_or_else(
            || {
                sql_error::SqlError::unsupported(format!("the output plugin \"{name}\""))
                    .with_hint("Use pgoutput, test_decoding or wal2json.")
            },
        )
    }

    /// The others write text, and send every table.
    pub fn is_pgoutput(&self) -> bool {
        *self == Self::Pgoutput
    }
}

impl Record for Slot {
    const KIND: u32 = keys::SLOTS;

    fn name(&self) -> String {
        self.name.clone()
    }
}

impl Slot {
    /// The protected timestamp from which on its history is kept; `None` if the slot is lost. A session that reads the slot pins
    /// its history, also beyond the protection's expiry.
    pub fn kept_by<'p>(&self, protections: &'p [kv::Protection], is_active: bool) -> Option<&'p kv::Protection> {
        let name = Self::protection(&self.name);
        protections.iter().find(|protection| protection.name == name && (is_active || !protection.is_expired))
    }

    /// The name of the protected timestamp that keeps the history which a slot's consumer has yet to read.
    pub fn protection(name: &str) -> String {
        format!("slot {name}")
    }

    #[boxed::future]
    pub async fn remove(client: &kv::Client, name: &str) -> sql_error::SqlResult<()> {
        crate::records::update::<Self>(client, name, |_| Ok(None)).await?;
        Ok(client.release_protection(&Self::protection(name)).await?)
    }
}

/// CREATE SUBSCRIPTION, as the task of a job.
#[derive(Clone, Serialize, Deserialize)]
pub struct Subscription {
    pub oid: Oid,
    pub name: String,
    pub database: Oid,
    pub owner: Oid,
    /// With the password.
    pub connection: String,
    /// Without it.
    pub shown_connection: String,
    pub publications: Vec<String>,
    pub slot: Option<String>,
    pub tables: Vec<SubscribedTable>,
    /// The LSN of a transaction that is not to be applied; 0 if there is none.
    pub skip: u64,
}

impl std::fmt::Debug for Subscription {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Subscription").field("name", &self.name).finish_non_exhaustive()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SubscribedTable {
    /// The local table.
    pub oid: Oid,
    /// Its rows are copied before its changes are applied.
    pub copies: bool,
}

/// What `pg_stat_subscription` shows. Times are microseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamStatus {
    pub pid: i32,
    pub received_lsn: u64,
    /// Of the last message, by the publisher's clock and by this one.
    pub sent_at: i64,
    pub received_at: i64,
    /// The last keepalive.
    pub end_lsn: u64,
    pub end_at: i64,
}

impl Job {
    pub fn subscription(&self) -> Option<&Subscription> {
        match &self.task {
            Some(Task::Subscription(subscription)) => Some(subscription),
            _ => None,
        }
    }
}

/// How far a subscription has come. It is written in the transaction that applies the changes, so each is applied once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub subscription: Oid,
    /// The table whose copy it is about; invalid for the stream of changes.
    pub table: Oid,
    /// Everything that the publisher has committed below this LSN is here.
    pub lsn: u64,
}

impl Origin {
    /// The LSNs of a subscription, by table.
    #[boxed::future]
    pub async fn of(
        client: &kv::Client,
        subscription: Oid,
    ) -> sql_error::SqlResult<std::collections::HashMap<Oid, u64>> {
        let all = crate::records::all::<Self>(client).await?.into_iter();
        Ok(all.filter(|origin| origin.subscription == subscription).map(|origin| (origin.table, origin.lsn)).collect())
    }
}

impl Record for Origin {
    const KIND: u32 = keys::ORIGINS;

    fn name(&self) -> String {
        format!("{}.{}", self.subscription, self.table)
    }
}
