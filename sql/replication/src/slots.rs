//! Replication slots: a position, and a protected timestamp that keeps the history from there on.

use catalog_store::{
    records::{self, Claim},
    replication::{Plugin, Slot},
};
use kv::{Client, SnapshotPin};
use proto::{ClusterVersion, Timestamp};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

const SLOTS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 63;
/// How long a slot's last user gets to let go of it: a client may come back before its former connection has ended.
const RELEASE_MS: u32 = 1000;

pub fn check_name(name: &str) -> SqlResult<()> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::InvalidName, format!("invalid replication slot name \"{name}\"")).with_hint(
        "Replication slot names may only contain lower case letters, numbers, and the underscore character.",
    ))
}

fn missing(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("replication slot \"{name}\" does not exist"))
}

/// The oldest timestamp that a slot's feed reads at. Journals are read by whole milliseconds.
fn needed_by(slot: &Slot) -> Timestamp {
    match slot.journal_from {
        Some(from) if from <= slot.confirmed => crate::feed::before_millisecond(slot.confirmed),
        _ => Timestamp(slot.confirmed).prev(),
    }
}

/// What a new slot is to be.
pub struct NewSlot<'n> {
    pub name: &'n str,
    pub database: Oid,
    pub plugin: Plugin,
    /// The session with which it ends.
    pub temporary_for: Option<i32>,
    /// Every published table of the database is journaled.
    pub has_journals: bool,
    /// See [`Slot::all_tables_id`].
    pub all_tables_id: Option<u64>,
}

/// Makes a slot that sends what is committed after the snapshot that it answers.
#[boxed::future]
pub async fn create(client: &Client, new: NewSlot<'_>) -> SqlResult<SnapshotPin> {
    let NewSlot { name, database, plugin, temporary_for, has_journals, all_tables_id } = new;
    assert!(
        plugin.is_pgoutput() || (has_journals && all_tables_id.is_some()),
        "every table that it sends is journaled"
    );
    client.require_version(ClusterVersion::EXPORTS, "a replication slot")?;
    check_name(name)?;
    if records::all::<Slot>(client).await?.len() >= SLOTS_MAX {
        return Err(SqlError::new(
            SqlState::ConfigurationLimitExceeded,
            format!("all {SLOTS_MAX} replication slots are in use"),
        ));
    }
    let pin = client.pin_past(client.next_millisecond().await?.prev()).await?;
    let (confirmed, temporary, holder) =
        (pin.timestamp().next().0, temporary_for.is_some(), temporary_for.unwrap_or(0));
    let journal_from = has_journals.then_some(confirmed);
    let create = |existing: Option<Slot>| match existing {
        Some(_) => Err(SqlError::new(SqlState::DuplicateObject, format!("replication slot \"{name}\" already exists"))),
        None => Ok(Some(Slot {
            name: name.to_owned(),
            database,
            confirmed,
            temporary,
            holder,
            journal_from,
            plugin,
            all_tables_id,
        })),
    };
    records::update(client, name, create).await?;
    client.protect(&Slot::protection(name), &pin).await?;
    Ok(pin)
}

/// Answers the slot as it was. `wait` is for as long as somebody reads it.
#[boxed::future]
pub async fn remove(client: &Client, name: &str, wait: bool) -> SqlResult<Slot> {
    let (claim, slot) = loop {
        match claim(client, name).await {
            Err(error) if wait && error.state() == SqlState::ObjectInUse => {}
            taken => break taken?,
        }
    };
    Slot::remove(client, name).await?;
    claim.release().await;
    Ok(slot)
}

/// Removes the temporary slots of some sessions, and answers them.
pub async fn remove_temporary(client: &Client, has_ended: impl Fn(i32) -> bool) -> SqlResult<Vec<Slot>> {
    let mut slots = records::all::<Slot>(client).await?;
    slots.retain(|slot| slot.temporary && has_ended(slot.holder));
    for slot in &slots {
        Slot::remove(client, &slot.name).await?;
    }
    Ok(slots)
}

async fn claim(client: &Client, name: &str) -> SqlResult<(Claim, Slot)> {
    check_name(name).map_err(|_| missing(name))?;
    let claim = Claim::take::<Slot>(client, name, RELEASE_MS).await?;
    let slot = records::get::<Slot>(client, name).await?.ok_or_else(|| missing(name))?;
    let holder = slot.holder;
    claim.map(|claim| (claim, slot)).ok_or_else(|| active(name, holder))
}

fn active(name: &str, holder: i32) -> SqlError {
    SqlError::new(SqlState::ObjectInUse, format!("replication slot \"{name}\" is active for PID {holder}"))
}

/// A slot that a session has to itself.
pub struct ActiveSlot {
    client: Client,
    claim: Claim,
    slot: Slot,
    /// At or below the slot's position.
    pin: SnapshotPin,
}

impl ActiveSlot {
    #[boxed::future]
    pub async fn acquire(client: &Client, name: &str, database: Oid, session: i32) -> SqlResult<Self> {
        let (claim, slot) = claim(client, name).await?;
        if slot.temporary && slot.holder != session {
            return Err(active(name, slot.holder));
        }
        if slot.database != database {
            let message = format!("replication slot \"{name}\" was not created in this database");
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        let pin = client.pin_past(needed_by(&slot)).await.map_err(|error| match SqlError::from(error) {
            error if error.state() == SqlState::ObjectNotInPrerequisiteState => {
                error.with_message(format!("cannot read from logical replication slot \"{name}\"")).with_detail(
                    "The history that it needs is gone: it was older than protected_history_max, or released.",
                )
            }
            error => error,
        })?;
        let slot = Slot { holder: session, ..slot };
        records::update(client, name, |known: Option<Slot>| {
            known.map(|_| Some(slot.clone())).ok_or_else(|| missing(name))
        })
        .await?;
        Ok(Self { client: client.clone(), claim, slot, pin })
    }

    pub fn confirmed(&self) -> u64 {
        self.slot.confirmed
    }

    pub fn plugin(&self) -> Plugin {
        self.slot.plugin
    }

    /// See [`Slot::journal_from`].
    pub fn journal_from(&self) -> Option<u64> {
        self.slot.journal_from
    }

    /// Has a slot of cluster version 2 read journals from now on. Every published table must be journaled.
    #[boxed::future]
    pub async fn begin_journals(&mut self) -> SqlResult<()> {
        let journal_from = Some(self.client.next_millisecond().await?.0);
        self.store(Slot { journal_from, ..self.slot.clone() }).await
    }

    /// Moves it on, and never back.
    #[boxed::future]
    pub async fn confirm(&mut self, lsn: u64) -> SqlResult<()> {
        if lsn <= self.slot.confirmed {
            return Ok(());
        }
        self.store(Slot { confirmed: lsn, ..self.slot.clone() }).await
    }

    async fn store(&mut self, slot: Slot) -> SqlResult<()> {
        let store = |known: Option<Slot>| match known {
            Some(known) if known.holder == self.slot.holder => Ok(Some(slot.clone())),
            // The claim was lost with a leader.
            Some(known) => Err(active(&slot.name, known.holder)),
            None => Err(missing(&slot.name)),
        };
        records::update(&self.client, &slot.name, store).await?;
        self.slot = slot;
        Ok(())
    }

    /// Lets go of the history that it has passed.
    #[boxed::future]
    pub async fn release_history(&mut self) -> SqlResult<()> {
        let needed = needed_by(&self.slot);
        if needed > self.pin.timestamp() {
            self.pin = self.client.pin_past(needed).await?;
            self.client.protect(&Slot::protection(&self.slot.name), &self.pin).await?;
        }
        Ok(())
    }

    #[boxed::future]
    pub async fn release(mut self) -> SqlResult<()> {
        let holder = if self.slot.temporary { self.slot.holder } else { 0 };
        self.store(Slot { holder, ..self.slot.clone() }).await?;
        self.release_history().await?;
        self.claim.release().await;
        Ok(())
    }
}
