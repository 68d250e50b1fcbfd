//! Whether a node that has started can run statements.

use std::time::Duration;

use proto::meta::{Node, NodeState};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use crate::Volume;

/// Longer than most elections, and shorter than a balancer waits for its answer.
const PATIENCE: Duration = Duration::from_secs(3);
/// Anybody may ask, so an answer serves all who do so within this time.
const VALID_FOR: Duration = Duration::from_millis(500);

/// The last answer, and when it was found.
#[derive(Default)]
pub(crate) struct Probe(Mutex<Option<(Instant, Option<&'static str>)>>);

impl Probe {
    /// Why it cannot. Every statement needs a timestamp and the catalog. The shards of tables do not count: those that have lost
    /// their majority have done so for all nodes, which can still serve the others.
    pub(crate) async fn trouble(&self, volume: &Volume) -> Option<&'static str> {
        let mut last = self.0.lock().await;
        if let Some((_, trouble)) = last.filter(|(at, _)| at.elapsed() < VALID_FOR) {
            return trouble;
        }
        let look = async {
            let nodes: Vec<Node> =
                volume.meta().nodes().await?.nodes.into_iter().filter_map(|report| report.node).collect();
            if let Some(reason) = taken_out(volume.id(), &nodes) {
                return Ok(Some(reason));
            }
            volume.client().timestamp().await?;
            volume.client().read_latest(catalog_store::version_key()).await.map(|_| None)
        };
        let trouble = match timeout(PATIENCE, look).await {
            Ok(Ok(trouble)) => trouble,
            Ok(Err(_)) | Err(_) => Some("cut off from a majority of the cluster, or decommissioned"),
        };
        last.insert((Instant::now(), trouble)).1
    }
}

/// How an operator has taken out the node that serves its clients through a volume. It is drained once none of its volumes is active.
fn taken_out(volume: u64, records: &[Node]) -> Option<&'static str> {
    let own = records.iter().find(|record| record.id == volume)?;
    if own.state() == NodeState::Gone {
        return Some("decommissioned");
    }
    let states = records.iter().filter(|record| record.owner() == own.owner()).map(Node::state);
    (states.min() == Some(NodeState::Draining)).then_some("drained")
}
