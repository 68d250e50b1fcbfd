//! What a replica inherits from a removed one of the same group on the same node.
//!
//! A member that has missed the removal still counts that node as a voter. If the new replica began without a past, the two would
//! be a majority that lacks committed entries.
//!
//! # Invariant
//! A replica's vote is never below its predecessor's, and it elects nobody, not even itself, whose log ends before that one's did.

use std::io;

use prost::Message;
use proto::raft::VoteRequest;

use crate::{
    RaftHost,
    error::{Error, stopped},
    log::GroupId,
    types::{EntryId, RaftVote, decode_id, decode_vote, encode_id, encode_vote, invalid},
    wire,
};

/// Stored as a [`VoteRequest`], which has just these parts. No bytes mean no predecessor.
pub(crate) struct Predecessor {
    vote: Option<RaftVote>,
    pub(crate) last: Option<EntryId>,
}

impl Predecessor {
    pub(crate) fn decode(stored: &[u8]) -> io::Result<Self> {
        let VoteRequest { vote, last, .. } = VoteRequest::decode(stored).map_err(invalid)?;
        Ok(Self { vote: vote.map(|vote| RaftVote::new(vote.term, vote.node)), last: last.as_ref().map(decode_id) })
    }

    /// Raises the vote in the log of a group that is about to start.
    pub(crate) async fn restore_vote(&self, host: &RaftHost, id: GroupId) -> Result<(), Error> {
        let Some(vote) = self.vote else { return Ok(()) };
        if stored_vote(host, id)?.is_none_or(|stored| stored.leader_id < vote.leader_id) {
            host.durable(|log, done| log.save_vote(id, encode_vote(&vote), done)).await?;
        }
        Ok(())
    }
}

fn stored_vote(host: &RaftHost, id: GroupId) -> Result<Option<RaftVote>, Error> {
    host.shared_log().vote(id).as_ref().map(decode_vote).transpose().map_err(stopped)
}

impl RaftHost {
    /// Stops a group that is to be removed, and answers the [predecessor](crate::StateMachine::predecessor) of its next replica
    /// here, given its own. The caller makes that durable before the log goes.
    pub async fn retire_group(&self, id: GroupId, predecessor: &[u8]) -> Result<Vec<u8>, Error> {
        self.stop_group(id).await;
        let earlier = Predecessor::decode(predecessor).map_err(stopped)?;
        let vote = stored_vote(self, id)?.into_iter().chain(earlier.vote).max_by_key(|vote| vote.leader_id);
        let last = self.log_end(id).await?.0.max(earlier.last);
        Ok(VoteRequest { vote: vote.as_ref().map(wire::vote), last: last.as_ref().map(encode_id), transfer: None }
            .encode_to_vec())
    }
}
