//! Another node: its address, the connection to it, and what is known when there is none.
//!
//! One task for each node keeps the connection. Requests wait for the first attempt. When it fails, or a connection is
//! lost, the breaker opens: requests are refused at once, so that they find another way, while the task goes on to try: at
//! once after a loss, then with pauses that grow and vary. The attempt that succeeds closes the breaker.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arc_swap::ArcSwapOption;
use futures::StreamExt;
use parking_lot::Mutex;
use proto::NodeId;
use tokio::{runtime::Handle, sync::Notify};
use tokio_util::sync::CancellationToken;

use crate::{
    codec::Batch,
    dial::{self, Channel, Driver},
    lane::Lane,
    link::{Link, Outgoing},
    nodes::Process,
    repoll::repolling,
};

/// Pauses grow for so many failures while no connection comes about. Such attempts are cheap, and a node that has lost its disk
/// listens only briefly for its old peers before it founds a cluster.
const UNANSWERED_FAILURES_MAX: u32 = 4;

/// Why an attempt to connect has failed.
struct Unconnected {
    reason: String,
    /// Whether somebody listened.
    is_answered: bool,
}

/// Another node.
#[derive(Debug)]
pub(crate) struct Peer {
    node: NodeId,
    lane: Lane,
    /// Absent while the breaker is open, and before the first request.
    link: ArcSwapOption<Link>,
    state: Mutex<State>,
    /// Told when the address changes.
    moved: Notify,
    removed: CancellationToken,
}

#[derive(Debug)]
struct State {
    address: String,
    started: bool,
    /// Why the breaker is open.
    down: Option<String>,
    /// The side connections of a main one, once they are needed.
    sides: BTreeMap<Lane, Arc<Peer>>,
}

impl Peer {
    pub(crate) fn new(node: NodeId, address: String, lane: Lane) -> Self {
        let state = Mutex::new(State { address, started: false, down: None, sides: BTreeMap::new() });
        Self {
            node,
            lane,
            link: ArcSwapOption::empty(),
            state,
            moved: Notify::new(),
            removed: CancellationToken::new(),
        }
    }

    /// The link to send on; why not, if there is none.
    pub(crate) fn link(self: &Arc<Self>, process: &Arc<Process>) -> Result<Arc<Link>, String> {
        if let Some(link) = self.link.load_full() {
            return Ok(link);
        }
        let mut state = self.state.lock();
        if let Some(reason) = &state.down {
            return Err(reason.clone());
        }
        if !std::mem::replace(&mut state.started, true) {
            let link = Link::new();
            self.link.store(Some(Arc::clone(&link)));
            let runtime = self.lane.runtime().or_else(|| process.runtime.clone()).unwrap_or_else(Handle::current);
            runtime.spawn(Arc::clone(self).run(Arc::clone(process), link));
        }
        // It has just been made, or the breaker has just closed.
        self.link.load_full().ok_or_else(|| format!("{} is being connected to", self.node))
    }

    /// The link of a side connection, while the main one has no trouble.
    pub(crate) fn side_link(self: &Arc<Self>, process: &Arc<Process>, lane: Lane) -> Result<Arc<Link>, String> {
        self.link(process)?;
        let mut state = self.state.lock();
        if let Some(reason) = &state.down {
            return Err(reason.clone());
        }
        let State { address, sides, .. } = &mut *state;
        let side =
            Arc::clone(sides.entry(lane).or_insert_with(|| Arc::new(Self::new(self.node, address.clone(), lane))));
        drop(state);
        side.link(process)
    }

    /// Whether it is connected, and if not, why.
    pub(crate) fn health(&self) -> (bool, Option<String>) {
        let up = self.link.load().as_ref().is_some_and(|link| link.is_up());
        (up, self.state.lock().down.clone())
    }

    pub(crate) fn move_to(&self, address: &str) {
        let mut state = self.state.lock();
        if state.address != address {
            address.clone_into(&mut state.address);
            drop(state);
            self.moved.notify_one();
        }
    }

    /// The node is no member any more.
    pub(crate) fn remove(&self) {
        self.removed.cancel();
    }

    async fn run(self: Arc<Self>, process: Arc<Process>, first: Arc<Link>) {
        let removed = self.removed.clone();
        let reason = match removed.run_until_cancelled(self.keep(&process, first)).await {
            Some(never) => match never {},
            None if self.lane != Lane::Main => "the connection to the node was lost",
            None => "the node is not a member of the cluster any more",
        };
        self.open_breaker(reason);
        if let Some(link) = self.link.swap(None) {
            link.lose(reason);
        }
    }

    async fn keep(&self, process: &Arc<Process>, mut link: Arc<Link>) -> std::convert::Infallible {
        let mut failures = 0;
        loop {
            // A node that has moved is not waited for at its old address, and its failures there do not count.
            let connected = tokio::select! {
                biased;
                () = self.moved.notified() => {
                    failures = 0;
                    continue;
                }
                connected = async {
                    pause(process, failures).await;
                    self.connect(process).await
                } => connected,
            };
            match connected {
                Err(Unconnected { reason, is_answered }) => {
                    failures = if is_answered { failures + 1 } else { UNANSWERED_FAILURES_MAX.min(failures + 1) };
                    self.give_up(&link, &format!("{} cannot be reached: {reason}", self.node));
                }
                Ok((channel, driver, version)) => {
                    failures = 0;
                    link.connected(channel.clone());
                    self.link.store(Some(Arc::clone(&link)));
                    self.state.lock().down = None;
                    let reason = tokio::select! {
                        biased;
                        reason = repolling(serve(&channel, driver, &link)) => reason,
                        reason = process.terms.outdates(version) => reason,
                    };
                    self.give_up(&link, &format!("the connection to {} was lost: {reason}", self.node));
                }
            }
            link = Link::new();
        }
    }

    /// Opens the breaker and ends a link.
    fn give_up(&self, link: &Link, reason: &str) {
        if self.open_breaker(reason) {
            tracing::warn!("{reason}");
        }
        self.link.store(None);
        link.lose(reason);
    }

    async fn connect(&self, process: &Process) -> Result<(Channel, Driver, u32), Unconnected> {
        let (address, mut is_answered) = (self.state.lock().address.clone(), false);
        let connecting = async {
            let (channel, mut driver) = dial::open(&address, self.lane, &process.security, &process.timing).await?;
            is_answered = true;
            let hello = process.identity.hello(self.node, process.number, process.terms.version());
            let version = dial::greet(&channel, &mut driver, hello, &process.terms).await?;
            Ok((channel, driver, version))
        };
        let limit = process.timing.connect;
        let connected = tokio::time::timeout(limit, connecting).await;
        let connected = connected.unwrap_or_else(|_| Err(format!("{address}: no connection within {limit:?}")));
        connected.map_err(|reason| Unconnected { reason, is_answered })
    }

    /// Ends the side connections, too. Answers whether the reason is another one than before.
    fn open_breaker(&self, reason: &str) -> bool {
        let mut state = self.state.lock();
        let news = state.down.as_deref() != Some(reason);
        state.down = Some(reason.to_owned());
        std::mem::take(&mut state.sides).into_values().for_each(|side| side.remove());
        news
    }
}

/// Waits before the next attempt.
async fn pause(process: &Process, failures: u32) {
    if failures > 0 {
        tokio::time::sleep(backoff(process.timing.backoff_min, process.timing.backoff_max, failures)).await;
    }
}

/// Doubles with each failure, and varies so that nodes do not try in step.
fn backoff(min: Duration, max: Duration, failures: u32) -> Duration {
    let doubled = min.saturating_mul(1 << failures.saturating_sub(1).min(16)).min(max);
    doubled.mul_f64(0.5 + rand::random::<f64>() / 2.0)
}

/// Opens the link and hands answers to it until the connection ends; answers why it did. Pings tell when that is, so
/// nothing here has a deadline.
async fn serve(channel: &Channel, mut driver: Driver, link: &Arc<Link>) -> String {
    let mut client = channel.client();
    let outgoing = Outgoing(Arc::clone(link));
    let mut incoming = match dial::alongside(&mut driver, client.link(outgoing)).await {
        Ok(answer) => answer.into_inner(),
        Err(reason) => return reason,
    };
    loop {
        tokio::select! {
            biased;
            reason = &mut driver => return reason,
            batch = incoming.next() => match batch {
                Some(Ok(Batch::Received(envelopes))) => link.receive(envelopes),
                Some(Ok(Batch::Encoded(_))) => unreachable!("decoding makes received batches"),
                Some(Err(status)) => return status.message().to_owned(),
                None => return "the node ended the link".to_owned(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_their_bound_and_vary() {
        let (min, max) = (Duration::from_millis(10), Duration::from_secs(1));
        for failures in 1..100 {
            let longest = min.saturating_mul(1 << (failures - 1).min(20)).min(max);
            let pause = backoff(min, max, failures);
            assert!(pause <= longest && pause >= longest / 2, "{failures} failures: {pause:?}");
        }
        let pauses: std::collections::BTreeSet<_> = (0..20).map(|_| backoff(min, max, 5)).collect();
        assert!(pauses.len() > 1);
    }
}
