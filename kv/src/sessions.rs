//! Sessions of other nodes: what they do, and how they are reached.
//!
//! Does not: know sessions. Whoever has those of this process answers for them.

use std::time::Duration;

use futures::future::join_all;
use proto::{
    ClusterVersion, Coordinator, NodeId,
    kv::{self, ask_sessions::Wish, request, response},
};
use tokio::time::timeout;

use crate::Client;

/// How long another node may take to answer. One that is silent has no sessions that anybody could see.
const ANSWER_TIME_MAX: Duration = Duration::from_millis(500);

/// Answers for the sessions of a process.
pub type SessionsHost = dyn Fn(kv::AskSessions) -> kv::Sessions + Send + Sync;

impl Client {
    /// Says who answers for the sessions of this process. The first word counts.
    pub fn set_sessions(&self, host: Box<SessionsHost>) {
        let _ = self.inner.sessions.set(host);
    }

    /// What the sessions of this process answer to those of another.
    pub fn answer_for_sessions(&self, ask: kv::AskSessions) -> kv::Sessions {
        self.inner.sessions.get().map_or_else(kv::Sessions::default, |host| host(ask))
    }

    /// The sessions of every other node that answers.
    #[boxed::future]
    pub async fn other_sessions(&self) -> Vec<kv::SessionReport> {
        self.ask_others(Wish::List(kv::Done {})).await.into_iter().flat_map(|answer| answer.sessions).collect()
    }

    /// The requests that wait for locks at every node that answers, this one included.
    #[boxed::future]
    pub async fn lock_waits(&self) -> Vec<kv::LockWait> {
        if self.cluster_version() < ClusterVersion::OBJECT_LOCKS {
            return Vec::new();
        }
        let wish = Wish::Waits(kv::Done {});
        let (own, others) = tokio::join!(self.ask_sessions(NodeId(self.node()), wish), self.ask_others(wish));
        own.into_iter().chain(others).flat_map(|answer| answer.waits).collect()
    }

    /// Numbers of other nodes' transactions that run, or did at a time (microseconds since 1970).
    #[boxed::future]
    pub async fn other_transactions(&self, time: i64) -> Vec<u64> {
        self.ask_others(Wish::RunningSince(time)).await.into_iter().flat_map(|answer| answer.transactions).collect()
    }

    /// Whether a transaction of another node has committed; `None` if nobody knows.
    #[boxed::future]
    pub async fn outcome_elsewhere(&self, number: u64) -> Option<bool> {
        self.ask_others(Wish::OutcomeOf(number)).await.into_iter().find_map(|answer| answer.committed)
    }

    /// What the statements of every other node that answers have cost.
    #[boxed::future]
    pub async fn other_statements(&self) -> Vec<kv::StatementReports> {
        let answers = self.ask_others(Wish::Statements(kv::Done {})).await;
        answers.into_iter().filter_map(|answer| answer.statements).collect()
    }

    /// Lets every other node forget what statements have cost.
    #[boxed::future]
    pub async fn forget_statements(&self, which: kv::ForgetStatements) {
        self.ask_others(Wish::ForgetStatements(which)).await;
    }

    /// How every other node that answers has used the relations of a database.
    #[boxed::future]
    pub async fn other_relations(&self, database: u32) -> Vec<kv::RelationReport> {
        self.ask_others(Wish::RelationsOf(database)).await.into_iter().flat_map(|answer| answer.relations).collect()
    }

    /// Lets every other node forget that.
    #[boxed::future]
    pub async fn forget_relations(&self, database: u32) {
        self.ask_others(Wish::ForgetRelationsOf(database)).await;
    }

    /// The recent load of every other node that answers.
    #[boxed::future]
    pub async fn other_histories(&self) -> Vec<(NodeId, Vec<kv::LoadSample>)> {
        if self.cluster_version() < ClusterVersion::MONITORING {
            return Vec::new();
        }
        self.ask_each(Wish::History(kv::Done {}))
            .await
            .into_iter()
            .map(|(node, answer)| (node, answer.history))
            .collect()
    }

    /// What the sessions of every other node that answers have recently done.
    #[boxed::future]
    pub async fn other_session_histories(&self) -> Vec<(NodeId, Vec<kv::SessionInterval>)> {
        if self.cluster_version() < ClusterVersion::SESSION_HISTORY {
            return Vec::new();
        }
        let answers = self.ask_each(Wish::SessionHistory(kv::Done {})).await;
        answers.into_iter().map(|(node, answer)| (node, answer.session_history)).collect()
    }

    /// The oldest notification that the listeners of every other node that answers have yet to get.
    #[boxed::future]
    pub async fn other_notification_tails(&self) -> Vec<(NodeId, Option<kv::NotificationTail>)> {
        if self.cluster_version() < ClusterVersion::NOTIFICATION_TAILS {
            return Vec::new();
        }
        let answers = self.ask_each(Wish::NotificationTail(kv::Done {})).await;
        answers.into_iter().map(|(node, answer)| (node, answer.notification_tail)).collect()
    }

    /// The certificates of every node that answers, this one included.
    #[boxed::future]
    pub async fn certificates(&self) -> Vec<(NodeId, kv::CertificateReport)> {
        let wish = Wish::Certificates(kv::Done {});
        let mut answers = vec![(NodeId(self.node()), self.answer_for_sessions(kv::AskSessions { wish: Some(wish) }))];
        if self.cluster_version() >= ClusterVersion::MONITORING {
            answers.extend(self.ask_each(wish).await);
        }
        answers.into_iter().flat_map(|(node, answer)| std::iter::repeat(node).zip(answer.certificates)).collect()
    }

    async fn ask_others(&self, wish: Wish) -> Vec<kv::Sessions> {
        self.ask_each(wish).await.into_iter().map(|(_, answer)| answer).collect()
    }

    async fn ask_each(&self, wish: Wish) -> Vec<(NodeId, kv::Sessions)> {
        let others = self.inner.transport.others();
        let asking = others.into_iter().map(|node| async move { Some((node, self.ask_sessions(node, wish).await?)) });
        join_all(asking).await.into_iter().flatten().collect()
    }

    /// Reaches a session of another node, which is given modulo 4096. Answers whether there is such a session.
    #[boxed::future]
    pub async fn signal_session(&self, node: u64, signal: kv::SignalSession) -> bool {
        let others = self.inner.transport.others();
        let Some(node) = others.into_iter().find(|other| Coordinator::new(*other, 0).node == node) else {
            return false;
        };
        self.ask_sessions(node, Wish::Signal(signal)).await.is_some_and(|answer| answer.found)
    }

    async fn ask_sessions(&self, node: NodeId, wish: Wish) -> Option<kv::Sessions> {
        let ask = request::Body::AskSessions(kv::AskSessions { wish: Some(wish) });
        match timeout(ANSWER_TIME_MAX, self.exchange(node, kv::Header::default(), ask)).await {
            Ok(Some(response::Body::Sessions(sessions))) => Some(sessions),
            _ => {
                tracing::debug!(%node, "a node did not answer for its sessions");
                None
            }
        }
    }
}
