//! Handing the lead to another voter.
//!
//! The leader stops serving first: from then on it holds no lease, so the other one may be elected although everybody still
//! supports the leader's node. Its leave goes with the votes it asks for. If nothing comes of it, the leader takes the leave
//! back and collects acceptance anew; a voter that has accepted the newer appends refuses the old leave.
//!
//! The leader may leave something to its successor (a payload) that is not in the log. It counts only if the successor's term begins
//! right after the entry that was the last one then. So a leader that goes on after a failed attempt voids it by committing an entry.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use proto::raft::{Transfer, TransferLeader, message::Body};
use tokio::time::{Instant, sleep, timeout};

use crate::{
    election::view,
    error::{Error, stopped},
    group::Group,
    inbox::Job,
    link::Link,
    types::{EntryId, encode_id},
};

/// How long the other one may take to get nearly all entries, before the leader stops serving.
const CATCH_UP_WAIT: Duration = Duration::from_millis(1000);
/// How long it may take to get the last ones, while nobody serves.
const LAST_WAIT: Duration = Duration::from_millis(300);
/// Between looks whether it has them.
const CATCH_UP_CHECK: Duration = Duration::from_millis(5);
/// Entries that may be missing when the leader stops serving.
const CATCH_UP_ENTRIES: u64 = 64;
/// How long the other one may take to begin its election.
const ACCEPT_WAIT: Duration = Duration::from_millis(500);
/// Longest payload: it goes in one message, while nobody serves.
pub const PAYLOAD_BYTES_MAX: usize = 4 << 20;
/// How long the election may take.
const ELECTION_WAIT: Duration = Duration::from_millis(1500);

/// Counts the proposals between their check of the lease and openraft. Their tasks may be held up there for any time.
#[derive(Default)]
pub(crate) struct Submissions(AtomicUsize);

/// One of them, until it is dropped.
pub(crate) struct Submission<'s>(&'s Submissions);

impl Submissions {
    /// Before the lease is checked.
    pub(crate) fn begin(&self) -> Submission<'_> {
        self.0.fetch_add(1, Ordering::AcqRel);
        Submission(self)
    }

    /// Not a plain load: whoever begins afterwards must see that the lease was ended before.
    fn is_empty(&self) -> bool {
        self.0.fetch_add(0, Ordering::AcqRel) == 0
    }
}

impl Drop for Submission<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Group {
    /// Hands the lead to another voter, and returns once this replica knows it as leader. This replica stops serving for as
    /// long as that takes; after an error it leads on, if it still can.
    pub async fn transfer_leader(&self, to: u64) -> Result<(), Error> {
        self.transfer_with_payload(to, Bytes::new).await
    }

    /// The same, with a payload that is made once this replica does not serve any more. One of more than
    /// `PAYLOAD_BYTES_MAX` bytes is left out.
    pub async fn transfer_with_payload(&self, to: u64, payload: impl FnOnce() -> Bytes) -> Result<(), Error> {
        self.check_lease()?;
        if to == self.replica().node() {
            return Ok(());
        }
        if !self.members().voters.contains(&to) {
            return Err(Error::Transfer { to, reason: "it does not vote" });
        }
        self.await_most_entries(to).await?;
        let Some(leave) = self.replica().channel.lease.hand_over() else {
            return Err(Error::Transfer { to, reason: "the lead is being handed over already" });
        };
        // Also when whoever waits gives up.
        let _taken_back = TakeBack { group: self, leave };
        let last = self.await_last_entry(to).await?;
        let payload = Some(payload()).filter(|payload| payload.len() <= PAYLOAD_BYTES_MAX).unwrap_or_default();
        let transfer = TransferLeader { transfer: Some(leave), last: last.as_ref().map(encode_id), payload };
        self.ask_to_take_over(to, leave.term, transfer).await
    }

    /// What the last leader left to this replica, which leads in `term`. Once.
    pub fn take_transfer_payload(&self, term: u64) -> Option<Bytes> {
        let (from, last_index, payload) = self.replica().transfer_payload.lock().take()?;
        let first_index = self.replica().machine.applied_terms().borrow().first_index;
        (self.led_before(term) == Some(from) && first_index == last_index + 1).then_some(payload)
    }

    /// The term of the last leader that could do anything before `term`, in which this replica leads. Whoever could has an
    /// entry of its own term in every later leader's log; an election that came to nothing has not.
    pub fn led_before(&self, term: u64) -> Option<u64> {
        let applied = *self.replica().machine.applied_terms().borrow();
        (applied.newest == term && applied.before != 0).then_some(applied.before)
    }

    async fn ask_to_take_over(&self, to: u64, term: u64, request: TransferLeader) -> Result<(), Error> {
        let link = Link { channel: self.replica().channel.clone(), target: to };
        match link.ask(Body::Transfer(request), ACCEPT_WAIT).await {
            Ok(Body::TransferAnswer(answer)) if answer.accepted => {}
            Ok(_) | Err(_) => return Err(Error::Transfer { to, reason: "it did not begin an election" }),
        }
        let mut leadership = self.leadership();
        let elected = leadership.wait_for(|now| now.term > term && now.leader == Some(to));
        match timeout(ELECTION_WAIT, elected).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(stopped(error)),
            Err(_) => Err(Error::Transfer { to, reason: "it was not elected in time" }),
        }
    }

    /// Waits until few of the entries are missing there.
    async fn await_most_entries(&self, to: u64) -> Result<(), Error> {
        let last = || self.raft().data_metrics().borrow_watched().last_log.map_or(0, |id| id.index);
        let deadline = Instant::now() + CATCH_UP_WAIT;
        while last() > self.matched(to) + CATCH_UP_ENTRIES {
            self.wait_for(to, deadline).await?;
        }
        Ok(())
    }

    /// Waits until none is missing there, and answers the last. This replica serves no more, but what was proposed before may
    /// be on its way to the log: whoever lacks an entry that others have is not elected. So openraft is asked, once it has been
    /// handed whatever was proposed.
    async fn await_last_entry(&self, to: u64) -> Result<Option<EntryId>, Error> {
        let deadline = Instant::now() + LAST_WAIT;
        loop {
            let has_all = self.replica().submissions.is_empty();
            let last = view(self.replica()).await.map_err(stopped)?.last;
            if has_all && last.map_or(0, |id| id.index) <= self.matched(to) {
                return Ok(last);
            }
            self.wait_for(to, deadline).await?;
        }
    }

    fn matched(&self, node: u64) -> u64 {
        self.progress().into_iter().find(|progress| progress.node == node).map_or(0, |found| found.matched)
    }

    async fn wait_for(&self, to: u64, deadline: Instant) -> Result<(), Error> {
        self.flush_appends();
        if Instant::now() >= deadline {
            return Err(Error::Transfer { to, reason: "it is too far behind" });
        }
        sleep(CATCH_UP_CHECK).await;
        Ok(())
    }
}

/// Takes a leave back, which does nothing once another one leads.
struct TakeBack<'a> {
    group: &'a Group,
    leave: Transfer,
}

impl Drop for TakeBack<'_> {
    fn drop(&mut self) {
        let replica = self.group.replica();
        replica.channel.lease.take_back(self.leave);
        replica.stir();
        if replica.leads() {
            // With a full inbox the ticker asks again soon.
            let _enqueued = replica.enqueue(Job::Assert);
        }
    }
}
