//! Getting the most out of a replica whose group has lost its majority, and starting a group anew from a state.
//!
//! All of this is for groups that do not run. It sets Raft's guarantees aside: an entry that was never committed is applied like any
//! other, and a committed one that this replica lacks is gone.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use openraft::{EntryPayload, LogId, Membership};
use prost::Message;
use proto::raft as stored;

use crate::{
    RaftHost,
    error::{Error, stopped},
    log::GroupId,
    state_machine::{Driver, StateMachine},
    store::READ_BYTES_MAX,
    types::{
        Command, Committed, Entry, EntryId, Members, bootstrap_id, decode_applied, decode_entry, encode_applied,
        encode_id, runs_of_one_membership,
    },
};

/// A replica after all of its log was applied.
#[derive(Clone, PartialEq, Message)]
pub struct Replayed {
    /// Its last entry.
    #[prost(message, required, tag = "1")]
    pub last: stored::LogId,
    /// The voters as of that entry; during a change, the old and the new ones.
    #[prost(uint64, repeated, tag = "2")]
    pub voters: Vec<u64>,
    /// No change of the members was under way, and none was among the entries that had not been applied.
    #[prost(bool, tag = "3")]
    pub has_steady_members: bool,
    /// Its last entry is in the middle of such a change.
    #[prost(bool, tag = "4")]
    pub is_joint: bool,
}

impl Replayed {
    /// Orders the logs of one group as an election does.
    pub fn end(&self) -> (u64, u64, u64) {
        (self.last.term, self.last.node, self.last.index)
    }

    /// Whether the replicas on these nodes are a majority, and so hold every committed entry among them.
    pub fn has_majority(&self, nodes: &BTreeSet<u64>) -> bool {
        let present = self.voters.iter().filter(|voter| nodes.contains(voter)).count();
        // Which voters of a joint configuration are the old ones is not kept.
        if self.is_joint { present == self.voters.len() } else { present * 2 > self.voters.len() }
    }
}

fn first_entry(index: u64) -> EntryId {
    LogId { index, ..bootstrap_id() }
}

/// The position of a state from which a group begins with one voter, as if the entry at `index` had brought it.
pub fn sole_voter_position(node: u64, index: u64) -> Bytes {
    let membership = Membership::new_with_defaults(vec![BTreeSet::from([node])], []);
    encode_applied(Some(&first_entry(index)), &Members::new(Some(first_entry(index)), membership))
}

/// The same for a group without a log, which [`RaftHost::spawn_group`] starts.
pub fn sole_voter_bootstrap(node: u64) -> Bytes {
    sole_voter_position(node, bootstrap_id().index)
}

impl RaftHost {
    /// Installs a snapshot again whose installation a crash interrupted, as starting the group would.
    pub async fn finish_restore(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> Result<(), Error> {
        let driver = Driver::new(machine, Arc::default(), Arc::clone(&self.host), id, true).map_err(stopped)?;
        driver.finish_restore().await.map_err(stopped)
    }

    /// Applies the entries beyond a machine's position, committed or not, without the commands that `keeps` refuses. Writes
    /// nothing to the log. `None` for a replica that never got a state.
    pub fn replay(
        &self,
        id: GroupId,
        machine: &dyn StateMachine,
        mut keeps: impl FnMut(&Bytes) -> bool,
    ) -> Result<Option<Replayed>, Error> {
        assert!(self.group(id).is_none(), "a group that runs applies its own log");
        let (mut last, mut members) = decode_applied(machine.position().map_err(stopped)?).map_err(stopped)?;
        let mut has_steady_members = true;
        loop {
            let entries = self.entries_after(id, last)?;
            if entries.is_empty() {
                break;
            }
            for run in runs_of_one_membership(&entries) {
                let mut commands = Vec::new();
                for entry in run {
                    last = Some(entry.log_id);
                    match &entry.payload {
                        EntryPayload::Normal(Command(command)) if keeps(command) => {
                            commands.push(Committed { index: entry.log_id.index, command: command.clone() });
                        }
                        EntryPayload::Membership(new) => {
                            (members, has_steady_members) = (Members::new(last, new.clone()), false);
                        }
                        EntryPayload::Normal(_) | EntryPayload::Blank => {}
                    }
                }
                machine.apply(&commands, encode_applied(last.as_ref(), &members)).map_err(stopped)?;
            }
        }
        let crate::Members { voters, learners, joint } = crate::Members::of(&members);
        Ok(last.map(|last| Replayed {
            last: encode_id(&last),
            voters: voters.into_iter().collect(),
            has_steady_members: has_steady_members && !joint && learners.is_empty(),
            is_joint: joint,
        }))
    }

    /// Some of the entries that follow one without a gap. Those of an older leader were overtaken by a snapshot.
    fn entries_after(&self, id: GroupId, last: Option<EntryId>) -> Result<Vec<Entry>, Error> {
        let read = self.host.log.read_some(id, last.map_or(0, |last| last.index + 1), u64::MAX, READ_BYTES_MAX)?;
        let entries = read.into_iter().map(|(_, bytes)| decode_entry(bytes)).collect::<Result<Vec<_>, _>>();
        Ok(entries.map_err(stopped)?.into_iter().take_while(|entry| Some(entry.log_id) > last).collect())
    }

    /// Replaces a group's log by an empty one that goes on from a [`sole_voter_position`].
    pub async fn restart_log(&self, id: GroupId, index: u64) -> Result<(), Error> {
        self.remove_group(id).await?;
        let first = encode_id(&first_entry(index)).encode_to_vec().into();
        self.durable(|log, done| log.purge(id, index, first, done)).await
    }
}
