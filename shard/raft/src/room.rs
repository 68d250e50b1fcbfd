//! Admission of writes by the room on the disks of a group's replicas.
//!
//! A follower cannot decline an entry without falling behind, so the leader refuses a write unless its own disk and that of every
//! member that is alive have room. Nodes tell their room in their answers to heartbeats. A node that is silent counts for
//! nothing: stopping a full node lets the others go on.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use storage::DiskSpace;

use crate::{Error, Group, PROPOSAL_BYTES_MAX, RaftHost};

/// A written byte is on the disk up to three times: in the log, as an intent and as a version.
const COPIES: u64 = 3;

/// What an entry takes beside its keys and values.
const ENTRY_BYTES: u64 = 256;

/// Room that is not worth telling: the largest proposal fits twice.
const PLENTY_BYTES: u64 = 2 * COPIES * PROPOSAL_BYTES_MAX as u64;

/// The room of this node, and of those others that have little.
#[derive(Default)]
pub(crate) struct Room {
    own: OnceLock<Arc<DiskSpace>>,
    scarce: Mutex<BTreeMap<u64, u64>>,
    /// Whether `scarce` has entries: asked before every write, so without a lock.
    any_scarce: AtomicBool,
}

impl Room {
    /// What this node tells others.
    pub(crate) fn to_tell(&self) -> Option<u64> {
        self.own_bytes().filter(|room| *room < PLENTY_BYTES)
    }

    /// The room of this node, if it is watched.
    pub(crate) fn own_bytes(&self) -> Option<u64> {
        self.own.get().map(|space| space.room())
    }

    /// Whether freeing room on this node's disk is urgent.
    pub(crate) fn is_short(&self) -> bool {
        self.own.get().is_some_and(|space| space.is_short())
    }

    /// Notes what another node has told.
    pub(crate) fn note(&self, node: u64, room: Option<u64>) {
        let mut scarce = self.scarce.lock();
        match room {
            Some(room) => scarce.insert(node, room),
            None => scarce.remove(&node),
        };
        self.any_scarce.store(!scarce.is_empty(), Ordering::Relaxed);
    }
}

impl RaftHost {
    /// Has groups admit writes by the room on this disk. Without it, this node's disk refuses none.
    pub fn watch_space(&self, space: Arc<DiskSpace>) {
        self.host.room.own.get_or_init(|| space);
    }
}

impl Group {
    /// At the leader, the last entry that every other voter has that is alive.
    pub fn slowest_voter(&self) -> Option<u64> {
        let (host, members) = (self.replica().host(), self.replica().members());
        let votes = |node| members.membership().voter_ids().any(|voter| voter == node);
        let counts = |node| node != host.node && votes(node) && host.support.is_supported_by(node);
        self.progress().iter().filter(|follower| counts(follower.node)).map(|follower| follower.matched).min()
    }

    /// Takes room for a write of so many bytes, or names a node that has none. An `essential` write, which may be the one that
    /// frees room, draws on the reserves.
    pub fn admit(&self, bytes: usize, essential: bool) -> Result<(), Error> {
        let (host, cost) = (self.replica().host(), COPIES * bytes as u64 + ENTRY_BYTES);
        if host.room.own.get().is_some_and(|space| !space.admit(cost, essential)) {
            return Err(Error::DiskFull { node: host.node });
        }
        if essential || !host.room.any_scarce.load(Ordering::Relaxed) {
            return Ok(());
        }
        let members = self.replica().members();
        let counts = |node: &u64| members.membership().get_node(node).is_some() && host.support.is_supported_by(*node);
        for (node, room) in host.room.scarce.lock().iter_mut().filter(|(node, _)| counts(node)) {
            *room = room.checked_sub(cost).ok_or(Error::DiskFull { node: *node })?;
        }
        Ok(())
    }
}
