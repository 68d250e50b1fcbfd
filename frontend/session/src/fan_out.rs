//! Sessions of all nodes: `pg_stat_activity` and `pg_locks` show them, and a process id reaches them from any node. Likewise
//! what statements have cost anywhere, and how relations were used.

use std::{collections::HashMap, time::Duration};

use access::clock::micros_now;
use catalog::temporary::SESSION_BITS;
use catalog_store::prepared_transactions;
use proto::kv::{
    AskSessions, ForgetStatements, LockWait, RelationReport, SessionReport, SessionWait, Sessions, SignalSession,
    StatementReports, ask_sessions::Wish,
};
use types::Oid;

use crate::{Engine, engine::Signal, transaction_numbers::number_of_snapshot};

/// How long the list of prepared transactions may take. Sessions must be visible also while its shard is unavailable.
const PREPARED_TIME_MAX: Duration = Duration::from_millis(500);

impl Engine {
    /// What the sessions of this process answer to those of another node.
    pub(crate) fn answer_for_sessions(&self, ask: AskSessions) -> Sessions {
        match ask.wish {
            Some(Wish::List(_)) => Sessions { found: true, sessions: self.own_sessions(), ..Sessions::default() },
            Some(Wish::RunningSince(time)) => {
                Sessions { found: true, transactions: self.running_transactions(time), ..Sessions::default() }
            }
            Some(Wish::OutcomeOf(number)) => {
                Sessions { found: true, committed: self.transactions().outcome(number), ..Sessions::default() }
            }
            Some(Wish::Statements(_)) => {
                Sessions { found: true, statements: Some(self.statements().reports()), ..Sessions::default() }
            }
            Some(Wish::ForgetStatements(which)) => {
                self.statements().forget(&which);
                Sessions { found: true, ..Sessions::default() }
            }
            Some(Wish::RelationsOf(database)) => {
                Sessions { found: true, relations: self.own_relations(Oid(database)), ..Sessions::default() }
            }
            Some(Wish::ForgetRelationsOf(database)) => {
                self.relations().forget(Oid(database));
                Sessions { found: true, ..Sessions::default() }
            }
            Some(Wish::Signal(SignalSession { pid, terminate, secret })) => {
                let signal = match (terminate, secret) {
                    (_, Some(secret)) => Signal::CancelFor { secret },
                    (true, None) => Signal::Terminate,
                    (false, None) => Signal::Cancel,
                };
                Sessions { found: self.signal_own(pid, signal), ..Sessions::default() }
            }
            Some(Wish::History(_)) => Sessions { history: self.load_history().own(), ..Sessions::default() },
            Some(Wish::Certificates(_)) => Sessions { certificates: self.certificates(), ..Sessions::default() },
            Some(Wish::NotificationTail(_)) => {
                Sessions { notification_tail: self.notify().own_tail(), ..Sessions::default() }
            }
            Some(Wish::SessionHistory(_)) => {
                Sessions { session_history: self.session_history().own(), ..Sessions::default() }
            }
            // The shards answer for their waits.
            Some(Wish::Waits(_)) | None => Sessions::default(),
        }
    }

    fn own_sessions(&self) -> Vec<SessionReport> {
        let (progress, snapshots, now) =
            (ddl::Env::progress(self), self.client().snapshots_of_sessions(), micros_now());
        let snapshot_of = |pid| snapshots.get(&pid).map_or(0, |snapshot| number_of_snapshot(*snapshot, now));
        let complete = |report: SessionReport| SessionReport {
            progress: progress.of(report.pid),
            snapshot_number: snapshot_of(report.pid),
            ..report
        };
        self.sessions().all().iter().map(|session| complete(session.report())).collect()
    }

    /// Numbers of this process's transactions that run, or did at a time (microseconds since 1970).
    pub(crate) fn running_transactions(&self, time: i64) -> Vec<u64> {
        // One that ends between the two looks is found by the second.
        let mut running: Vec<u64> = self.sessions().all().iter().filter_map(|session| session.transaction()).collect();
        running.extend(self.transactions().ended_after(time));
        running
    }

    /// The sessions of every node that answers, in the order of their process ids.
    pub(crate) async fn all_sessions(&self) -> Vec<SessionReport> {
        let mut sessions = self.own_sessions();
        sessions.extend(self.client().other_sessions().await);
        sessions.sort_by_key(|session| session.pid);
        sessions
    }

    /// Whether a node that answers has a session with this process id.
    #[boxed::future]
    pub async fn has_session(&self, pid: i32) -> bool {
        pid != 0 && self.all_sessions().await.iter().any(|session| session.pid == pid)
    }

    /// The sessions of every node that answers, with what they wait for.
    pub(crate) async fn sessions_with_waits(&self) -> Vec<SessionReport> {
        // Waits first: a session that was found waiting has entered its transaction before.
        let waits = self.client().lock_waits().await;
        let mut sessions = self.all_sessions().await;
        let places = places_of(&sessions);
        let is_behind_no_session = |wait: &LockWait| {
            places.contains_key(&wait.waiter) && wait.blockers.first().is_some_and(|txn| !places.contains_key(txn))
        };
        let prepared =
            if waits.iter().any(is_behind_no_session) { self.prepared_numbers().await } else { HashMap::new() };
        attach_waits(&mut sessions, waits, &prepared);
        sessions
    }

    /// The numbers of prepared transactions by their ids, if they can be read in time.
    #[boxed::future]
    async fn prepared_numbers(&self) -> HashMap<u64, u64> {
        match tokio::time::timeout(PREPARED_TIME_MAX, prepared_transactions::all(self.client())).await {
            Ok(Ok(entries)) => entries.iter().map(|entry| (entry.txn.txn, entry.number)).collect(),
            failed => {
                tracing::debug!(timed_out = failed.is_err(), "could not tell which prepared transactions hold locks");
                HashMap::new()
            }
        }
    }

    /// What statements have cost on every node that answers.
    pub(crate) async fn all_statements(&self) -> Vec<StatementReports> {
        let mut all = self.client().other_statements().await;
        all.push(self.statements().reports());
        all
    }

    /// Lets every node forget what some statements have cost.
    pub(crate) async fn forget_statements(&self, which: ForgetStatements) {
        self.statements().forget(&which);
        self.client().forget_statements(which).await;
    }

    /// How every node that answers has used the relations of a database.
    pub(crate) async fn all_relations(&self, database: Oid) -> Vec<RelationReport> {
        let mut all = self.client().other_relations(database.0).await;
        all.extend(self.own_relations(database));
        all
    }

    fn own_relations(&self, database: Oid) -> Vec<RelationReport> {
        let mut reports = self.relations().reports(database);
        reports.extend(self.dead_rows().reports(database, self.client().known_safe_point().millis()));
        reports
    }

    /// Lets every node forget that.
    pub(crate) async fn forget_relations(&self, database: Oid) {
        self.relations().forget(database);
        self.client().forget_relations(database.0).await;
    }

    /// Reaches a session wherever it is; answers whether there is one.
    #[boxed::future]
    pub async fn signal(&self, pid: i32, signal: Signal) -> bool {
        if self.signal_own(pid, signal) {
            return true;
        }
        let node = node_of(pid);
        if node == self.client().node() {
            return false;
        }
        let secret = if let Signal::CancelFor { secret } = signal { Some(secret) } else { None };
        let terminate = signal == Signal::Terminate;
        self.client().signal_session(node, SignalSession { pid, terminate, secret }).await
    }
}

/// The position of each transaction's session.
fn places_of(sessions: &[SessionReport]) -> HashMap<u64, usize> {
    (0..).zip(sessions).flat_map(|(at, session)| session.txns.iter().map(move |txn| (*txn, at))).collect()
}

/// Gives sessions the waits that the shards have reported. `prepared` has the numbers of prepared transactions by their ids.
pub(crate) fn attach_waits(sessions: &mut [SessionReport], waits: Vec<LockWait>, prepared: &HashMap<u64, u64>) {
    let places = places_of(sessions);
    for LockWait { waiter, blockers, for_table, object } in waits {
        let Some(at) = places.get(&waiter) else { continue };
        let session_of = |txn: &u64| places.get(txn).map(|at| &sessions[*at]);
        let of_session = blockers.first().and_then(session_of).map(|session| session.transaction_number);
        let of_prepared = blockers.first().and_then(|txn| prepared.get(txn)).copied();
        let wait = SessionWait {
            for_table,
            blockers: blockers.iter().map(|txn| session_of(txn).map_or(0, |session| session.pid)).collect(),
            object,
            blocker_number: of_prepared.or(of_session).unwrap_or(0),
            is_blocker_prepared: of_prepared.is_some(),
        };
        sessions[*at].wait = Some(wait);
    }
}

/// The node of a session, modulo 4096, as its process id tells it.
fn node_of(pid: i32) -> u64 {
    u64::try_from(pid >> SESSION_BITS).map_or(0, |node| (node + 1) & 0xFFF)
}

#[cfg(test)]
mod tests {
    use catalog::temporary::process_ids_of;

    use super::*;

    #[test]
    fn a_process_id_tells_its_node() {
        for node in [1, 2, 77, 4095] {
            assert_eq!(node_of(process_ids_of(node) + 1), node);
            assert_eq!(node_of(process_ids_of(node) + (1 << SESSION_BITS) - 1), node);
        }
    }
}
