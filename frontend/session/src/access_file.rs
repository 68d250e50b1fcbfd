//! The host-based access rules that are set for all nodes of the cluster.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use sql_error::SqlResult;

/// The setting of the cluster that holds rules, which follow those of a node's file.
pub(crate) const CLUSTER_RULES: &str = "hba_rules";

/// How long a client waits for the rules. Without a leader of the meta group nobody changes them, and those known last count.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);

/// The rules of the cluster as they were known last.
pub(crate) struct ClusterRules(Mutex<Option<Arc<str>>>);

impl ClusterRules {
    pub(crate) async fn read(client: &kv::Client) -> SqlResult<Self> {
        let settings = client.meta().cluster().settings().await?;
        let set = settings.into_iter().find(|setting| setting.name == CLUSTER_RULES).and_then(|setting| setting.value);
        Ok(Self(Mutex::new(set.filter(|rules| !rules.trim().is_empty()).map(Arc::from))))
    }

    /// Whether there were any when they were read last.
    pub(crate) fn were_set(&self) -> bool {
        self.0.lock().is_some()
    }

    pub(crate) async fn get(&self, client: &kv::Client) -> Option<Arc<str>> {
        match tokio::time::timeout(ANSWER_TIME_MAX, Self::read(client)).await {
            Ok(Ok(now)) => *self.0.lock() = now.0.into_inner(),
            _ => tracing::warn!("the meta group does not tell {CLUSTER_RULES}; those known last count"),
        }
        self.0.lock().clone()
    }
}
