//! Merges that nobody finishes, because whoever began them has crashed or was cancelled. Their right shards serve nothing.

use std::time::Duration;

use kv::Client;
use shard::Node;

use crate::debounce::Debounce;

/// Time between looks. A merge is given up within three, well before requests for its right shard are.
const INTERVAL: Duration = Duration::from_millis(700);

/// Gives up such merges of the shards that this node leads, for as long as the task runs.
pub(crate) async fn recover_merges(node: Node, client: Client) {
    let mut looks = Debounce::default();
    loop {
        tokio::time::sleep(INTERVAL).await;
        for shard in looks.ripe(&node.pending_merges().into_iter().collect()) {
            match client.settle_merge(shard).await {
                Ok(_) => tracing::info!(%shard, "ended a merge that was left unfinished"),
                Err(error) => tracing::debug!(%shard, %error, "a merge is unfinished"),
            }
        }
    }
}
