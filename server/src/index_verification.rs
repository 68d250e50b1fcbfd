//! Starts the [`IndexVerifier`] of this process, whose first round comes before the first client.

use std::sync::Arc;

use session::{Engine, IndexVerifier, PutEvent};
use tokio::{sync::oneshot, task::JoinSet};

use crate::{Volume, volumes::Volumes};

/// Returns when the first round has ended, which is at once if every index is verified, or when it has had its time.
pub(crate) async fn start(engine: &Engine, volumes: &Arc<Volumes>, background: &mut JoinSet<()>) {
    let (reporting, leading) = (Arc::clone(volumes), Arc::clone(volumes));
    let put_event: PutEvent = Box::new(move |event| {
        let volumes = Arc::clone(&reporting);
        Box::pin(async move { volumes.first().meta().put_event(event).await })
    });
    let (mut verifier, (ended, first_round)) =
        (IndexVerifier::new(engine.clone(), put_event), oneshot::channel::<()>());
    background.spawn(async move {
        verifier.run_first_round().await;
        drop(ended);
        verifier.run(move || leading.iter().any(Volume::leads_meta)).await;
    });
    if tokio::time::timeout(IndexVerifier::FIRST_ROUND_TIME, first_round).await.is_err() {
        tracing::warn!("some indexes are not verified yet; that goes on while clients are served");
    }
}
