//! What this node requires of its peers: a binary that knows the cluster version, and a certificate or the join token.

use parking_lot::RwLock;
use proto::ClusterVersion;
use tokio::sync::watch;

use crate::JoinToken;

/// The terms of a process. They tighten while it runs, when the cluster version is raised.
#[derive(Debug)]
pub(crate) struct Terms {
    version: watch::Sender<ClusterVersion>,
    token: RwLock<Option<JoinToken>>,
    /// TLS authenticates every connection, so handshakes need no token.
    certified: bool,
}

impl Terms {
    pub(crate) fn new(certified: bool) -> Self {
        Self { version: watch::Sender::new(ClusterVersion::OLDEST), token: RwLock::default(), certified }
    }

    pub(crate) fn version(&self) -> ClusterVersion {
        *self.version.borrow()
    }

    pub(crate) fn raise_version(&self, to: ClusterVersion) {
        self.version.send_modify(|version| *version = to.max(*version));
    }

    /// Returns, with the reason, once the cluster version is above the protocol version of a connection.
    pub(crate) async fn outdates(&self, spoken: u32) -> String {
        // The sender is in this very value, so the wait ends in no other way.
        let _raised = self.version.subscribe().wait_for(|version| version.0 > spoken).await.map(drop);
        too_old(spoken, self.version())
    }

    pub(crate) fn set_token(&self, token: JoinToken) {
        *self.token.write() = Some(token);
    }

    pub(crate) fn is_certified(&self) -> bool {
        self.certified
    }

    /// The token that handshakes prove, if they prove one.
    pub(crate) fn token(&self) -> Option<JoinToken> {
        self.token.read().clone().filter(|_| !self.certified)
    }

    /// Whether a peer that does not prove the token is refused. During an upgrade nodes have different tokens or none.
    pub(crate) fn requires_token(&self) -> bool {
        self.version() >= ClusterVersion::JOIN_TOKENS && self.token().is_some()
    }
}

/// Why a binary is refused.
pub(crate) fn too_old(binary: u32, cluster: ClusterVersion) -> String {
    format!("the cluster is at version {cluster}, and the binary knows only version {binary}: upgrade it")
}
