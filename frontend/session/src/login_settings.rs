//! The cluster settings that a login needs: host-based access rules, and the version of PostgreSQL to present.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use sql_error::SqlResult;

/// The setting of the cluster that holds rules, which follow those of a node's file.
pub(crate) const CLUSTER_RULES: &str = "hba_rules";

/// How long a client waits for the rules. Without a leader of the meta group nobody changes them, and those known last count.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);

/// The settings as they were known last.
pub(crate) struct LoginSettings(Mutex<Values>);

struct Values {
    rules: Option<Arc<str>>,
    version: Option<Arc<str>>,
}

impl LoginSettings {
    pub(crate) async fn read(client: &kv::Client) -> SqlResult<Self> {
        let all = client.meta().cluster().settings().await?;
        let value = |name: &str| {
            let set = all.iter().find(|setting| setting.name == name)?.value.as_deref();
            set.filter(|value| !value.trim().is_empty()).map(Arc::from)
        };
        Ok(Self(Mutex::new(Values { rules: value(CLUSTER_RULES), version: value(settings::PRESENTED_VERSION) })))
    }

    pub(crate) fn has_rules(&self) -> bool {
        self.0.lock().rules.is_some()
    }

    pub(crate) fn version(&self) -> Option<Arc<str>> {
        self.0.lock().version.clone()
    }

    /// Reads them again, and answers the rules.
    pub(crate) async fn refresh(&self, client: &kv::Client) -> Option<Arc<str>> {
        match tokio::time::timeout(ANSWER_TIME_MAX, Self::read(client)).await {
            Ok(Ok(now)) => *self.0.lock() = now.0.into_inner(),
            _ => tracing::warn!("the meta group does not tell {CLUSTER_RULES}; those known last count"),
        }
        self.0.lock().rules.clone()
    }
}
