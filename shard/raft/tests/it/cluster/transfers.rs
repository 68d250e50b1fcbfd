//! A handover keeps its payload beside a proposal that is held up.

use std::{pin::pin, time::Duration};

use bytes::Bytes;
use futures::poll;
use tokio::{task::coop, time::sleep};

use super::{Cluster, GROUP, simulate};

/// Hands the lead from node 1 to node 2. Answers what went wrong.
async fn hand_over(cluster: &Cluster) -> Result<(), String> {
    let (leader, next) = (cluster.group(1, GROUP), cluster.group(2, GROUP));
    let term = leader.term() + 1;
    leader.transfer_with_payload(2, || Bytes::from("locks")).await.map_err(|error| error.to_string())?;
    sleep(Duration::from_secs(3)).await;
    match (next.lease(), next.take_transfer_payload(term)) {
        (Some(led), Some(payload)) if led == term && payload == "locks" => Ok(()),
        (led, payload) => Err(format!("node 2 leads in {led:?} with {payload:?}, and should in {term}")),
    }
}

#[test]
fn a_proposal_that_has_passed_the_lease_is_in_the_log_before_the_payload_is_made() {
    for pause_ms in 0..6 {
        simulate(|| async {
            let cluster = Cluster::with_group(3, pause_ms).await;
            sleep(Duration::from_secs(2)).await;
            let leader = cluster.group(1, GROUP);
            let mut proposal = pin!(leader.propose_in(leader.term(), Bytes::from("command 1")));
            // A task without budget stops at openraft's channel, which is behind the check of the lease.
            while coop::has_budget_remaining() {
                coop::consume_budget().await;
            }
            assert!(poll!(&mut proposal).is_pending());
            let late = async {
                sleep(Duration::from_millis(pause_ms)).await;
                proposal.await
            };
            let (handed_over, _any_outcome) = tokio::join!(hand_over(&cluster), late);
            assert_eq!(handed_over, Ok(()), "with a pause of {pause_ms} ms");
        });
    }
}
