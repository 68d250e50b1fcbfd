//! A client's connection, and which errors a correct database may answer under faults.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use chaos::history::Outcome;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use session::{Session, TransactionStatus};
use sim::Cluster;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use types::Datum;

pub(crate) use crate::engines::Rows;
use crate::engines::{Engines, STATEMENT_MAX, execute};

/// After these the transaction has certainly not committed.
const REFUSALS: [SqlState; 4] =
    [SqlState::SerializationFailure, SqlState::DeadlockDetected, SqlState::LockNotAvailable, SqlState::QueryCanceled];
/// After these it may have.
const INTERRUPTIONS: [SqlState; 2] = [SqlState::StatementCompletionUnknown, SqlState::ConnectionFailure];
/// A client goes to another node after one transaction in so many.
const RECONNECT_IN: u32 = 5;
/// One step in so many has one of these timeouts, which cancel its statements wherever they wait.
const TIMEOUT_IN: u32 = 6;
const TIMEOUTS_MS: [u32; 8] = [1, 2, 4, 7, 12, 20, 50, 200];

/// The error says what became of the statement, if it was one that commits.
pub(crate) type Answer<T = Rows> = Result<T, Outcome>;

/// What all clients share.
#[derive(Clone)]
pub(crate) struct World {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) engines: Arc<Engines>,
    pub(crate) stop: Arc<AtomicBool>,
}

struct Open {
    node: u64,
    over: CancellationToken,
    session: Session,
}

/// A session at a random node, which is made anew after it has broken.
pub(crate) struct Connection {
    pub(crate) world: World,
    pub(crate) random: StdRng,
    name: &'static str,
    /// The only node to connect to.
    pinned: Option<u64>,
    open: Option<Box<Open>>,
}

impl Connection {
    pub(crate) fn new(world: &World, name: &'static str, pinned: Option<u64>) -> Self {
        let random = StdRng::seed_from_u64(world.cluster.random(RngExt::random));
        Self { world: world.clone(), random, name, pinned, open: None }
    }

    pub(crate) fn violation(&self, what: &str) {
        self.world.cluster.violation(format!("{}: {what}", self.name));
    }

    pub(crate) fn one_in(&mut self, times: u32) -> bool {
        self.random.random_ratio(1, times)
    }

    pub(crate) fn choose<T: Clone>(&mut self, among: &[T]) -> T {
        among.choose(&mut self.random).expect("a choice").clone()
    }

    pub(crate) async fn pause(&mut self, max_ms: u64) {
        sleep(Duration::from_millis(self.random.random_range(1..max_ms))).await;
    }

    /// Rolls back what the last step has left open, and pauses. Answers whether to take another step.
    pub(crate) async fn goes_on(&mut self, pause_max_ms: u64) -> bool {
        self.leave_block().await;
        self.pause(pause_max_ms).await;
        let goes_on = !self.world.stop.load(Ordering::Relaxed);
        if !goes_on || self.one_in(RECONNECT_IN) {
            self.close().await;
        }
        if goes_on {
            let timeout_ms = if self.one_in(TIMEOUT_IN) { self.choose(&TIMEOUTS_MS) } else { 0 };
            let _failed = self.sql(&format!("SET statement_timeout = {timeout_ms}")).await;
        }
        goes_on
    }

    async fn leave_block(&mut self) {
        let is_in_block = self.open.as_ref().is_some_and(|open| open.session.status() != TransactionStatus::Idle);
        if is_in_block && self.sql("ROLLBACK").await.is_err() {
            self.close().await;
        }
    }

    pub(crate) async fn close(&mut self) {
        if let Some(mut open) = self.open.take() {
            open.over.run_until_cancelled(open.session.close()).await;
        }
    }

    pub(crate) async fn begin(&mut self) -> Answer {
        let level = self.choose(&["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]);
        self.sql(&format!("BEGIN ISOLATION LEVEL {level}")).await
    }

    pub(crate) async fn sql(&mut self, text: &str) -> Answer {
        self.sql_or(text, &[]).await
    }

    /// `refusals` are further errors with which the statement may fail.
    pub(crate) async fn sql_or(&mut self, text: &str, refusals: &[SqlState]) -> Answer {
        let answer = timeout(STATEMENT_MAX, Box::pin(self.send(text))).await;
        let node = self.open.as_ref().map_or(0, |open| open.node);
        let told = answer.as_ref().ok().map(|told| told.as_ref().map(|told| told.as_ref().map(Vec::len)));
        let told = told.flatten().map(|told| told.map_err(|error| format!("{} {error}", error.code())));
        self.world.cluster.note(format_args!("{} at {node}: {text:.200}: {told:?}", self.name));
        let is_refusal = |error: &SqlError| REFUSALS.iter().chain(refusals).any(|state| *state == error.state());
        match answer {
            Ok(Some(Ok(rows))) => return Ok(rows),
            Ok(Some(Err(error))) if is_refusal(&error) => return Err(Outcome::Failed),
            Ok(Some(Err(error))) if INTERRUPTIONS.contains(&error.state()) => {}
            Ok(Some(Err(error))) => self.violation(&format!("{text} fails with {} {error}", error.code())),
            Ok(None) => {}
            Err(_) => {
                self.violation(&format!("{text} hangs"));
                self.open = None;
            }
        }
        self.close().await;
        Err(Outcome::Unknown)
    }

    /// Repeats what must succeed once nothing goes wrong any more.
    pub(crate) async fn insist<T>(
        &mut self,
        what: &str,
        mut work: impl AsyncFnMut(&mut Self) -> Answer<T>,
    ) -> Option<T> {
        let begun = Instant::now();
        while begun.elapsed() < STATEMENT_MAX {
            let done = work(self).await;
            self.leave_block().await;
            if let Ok(done) = done {
                return Some(done);
            }
            self.pause(500).await;
        }
        self.violation(&format!("{what} does not succeed"));
        None
    }

    /// `None` if the node's process has ended.
    async fn send(&mut self, text: &str) -> Option<SqlResult<Rows>> {
        if self.open.is_none() {
            let (node, process) = match self.pinned {
                Some(node) => (node, self.world.cluster.session_at(node)?),
                None => self.world.cluster.session(&mut self.random).await,
            };
            match process.over.run_until_cancelled(Box::pin(self.world.engines.connect(node, &process))).await? {
                Ok(session) => self.open = Some(Box::new(Open { node, over: process.over, session })),
                Err(error) => return Some(Err(error)),
            }
        }
        let Open { over, session, .. } = &mut **self.open.as_mut()?;
        let work = async {
            let answer = Box::pin(execute(session, text)).await;
            if answer.is_err() {
                session.abort().await;
            }
            answer
        };
        // What a process that has crashed still computes reaches no client.
        over.run_until_cancelled(work).await.filter(|_| !over.is_cancelled())
    }
}

/// Rows of so many integers each, in order.
pub(crate) fn integers<const COLUMNS: usize>(rows: Rows) -> Vec<[i64; COLUMNS]> {
    let integer = |datum: &Datum| match *datum {
        Datum::Int4(value) => value.into(),
        Datum::Int8(value) => value,
        ref other => panic!("{other:?} is no integer"),
    };
    let mut rows: Vec<_> = rows.iter().map(|row| std::array::from_fn(|column| integer(&row[column]))).collect();
    rows.sort_unstable();
    rows
}
