//! Host-based access rules, as far as sessions have to do with them: they show them, have their file read again, and set those
//! that count on all nodes. Whoever lets clients in knows what they mean.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use proto::SqlResult;
use sharddb_kv as kv;
use sharddb_proto as proto;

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

/// The rules' file.
pub trait AccessFile: Send + Sync {
    /// What stands in it now, line by line, and then in the rules of the cluster. Without either, what counts instead, which
    /// depends on whether any role has a password.
    ///
    /// # Errors
    /// It cannot be read.
    fn rules(&self, of_cluster: Option<&str>, has_passwords: bool) -> SqlResult<Vec<FileRule>>;

    /// Whether a text could stand in it.
    ///
    /// # Errors
    /// 22023, with the line and what is wrong there.
    fn check(&self, rules: &str) -> SqlResult<()>;

    /// Whether, without rules of the cluster, clients are trusted only for as long as no role has a password.
    fn trusts_until_first_password(&self) -> bool;

    /// Has its rules, and the server's certificates, count for clients that come from now on, if they make sense.
    fn reload(&self);
}

/// One of its lines as `pg_hba_file_rules` shows it: with a mistake, or with everything else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileRule {
    /// Number of the line; `None` for what stands in no file.
    pub line: Option<i32>,
    /// Kind of connection.
    pub kind: Option<String>,
    /// Databases.
    pub databases: Option<Vec<String>>,
    /// Roles.
    pub users: Option<Vec<String>>,
    /// Where the client is.
    pub address: Option<String>,
    /// Mask of that, if it is a network.
    pub netmask: Option<String>,
    /// How the client proves who it is.
    pub method: Option<String>,
    /// What else it asks for, each as `name=value`.
    pub options: Option<Vec<String>>,
    /// What is wrong with it.
    pub error: Option<String>,
}
