//! One play: the first transaction runs up to a boundary, a fault strikes, the second one runs as far as it can, and the first goes on.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use catalog::Descriptor;
use catalog_store::{POSTGRES_DATABASE, sequence::Position};
use proto::ClusterVersion;
use session::{Engine, Session};
use sim::Cluster;
use sql_error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use types::Datum;

use crate::{
    engines::{Engines, Rows, STATEMENT_MAX, execute},
    faults::{Fault, LEADER, ORACLE, SESSION},
    operations::{COMMIT_PREPARED, COUNT_PADDING, Operations, PADDING_ROWS, Pair, Path, Step},
};

/// A transaction that has not ended by then waits for the other one.
const BLOCKED: Duration = Duration::from_secs(3);
/// The same with a fault: an election and a node's lease fit in.
const BLOCKED_AFTER_FAULT: Duration = Duration::from_secs(8);
/// The fault lasts for so long after the first transaction has gone on.
const OVERLAP: Duration = Duration::from_millis(200);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The functions block a thread, and there is only one. So the store is called as they call it.
const NEXTVAL: &str = "SELECT nextval('numbers') >= 1000";
pub(crate) const SETVAL: &str = "SELECT setval('numbers', 1000)";
const SET_TO: i64 = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Ending {
    #[default]
    Committed,
    /// By an error that says something about the data.
    Refused(SqlState),
    Retry,
    Unknown,
}

/// What a client was told.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Transcript {
    pub(crate) answers: Vec<String>,
    pub(crate) ending: Ending,
}

#[derive(Debug)]
pub(crate) struct Played {
    pub(crate) first: Transcript,
    pub(crate) second: Transcript,
    /// The second had ended before the first went on.
    pub(crate) is_second_early: bool,
    pub(crate) state: Vec<String>,
}

impl Played {
    pub(crate) fn is_undisturbed(&self) -> bool {
        [&self.first, &self.second].iter().all(|one| matches!(one.ending, Ending::Committed | Ending::Refused(_)))
    }
}

struct Client {
    cluster: Arc<Cluster>,
    over: CancellationToken,
    engine: Engine,
    session: Session,
    told: Transcript,
}

impl Client {
    async fn send(&mut self, text: &str) -> SqlResult<String> {
        let work = async {
            match text {
                NEXTVAL | SETVAL => Box::pin(use_sequence(&self.engine, text)).await,
                _ => Box::pin(execute(&mut self.session, text)).await,
            }
        };
        let answer = timeout(STATEMENT_MAX, self.over.run_until_cancelled(work)).await;
        let answer = answer.unwrap_or_else(|_| panic!("{text} hangs")).filter(|_| !self.over.is_cancelled());
        let answer = answer.unwrap_or_else(|| Err(SqlError::new(SqlState::ConnectionFailure, "the node has ended")));
        let answer = answer.map(|rows| format!("{rows:?}"));
        self.cluster.note(format_args!("SQL {text}: {:?}", answer.as_ref().map_err(ToString::to_string)));
        answer
    }

    /// Goes on with its transaction, unless that has failed.
    async fn run(&mut self, steps: &[Step]) {
        for text in steps.iter().flatten() {
            if self.told.ending != Ending::Committed {
                return;
            }
            match self.send(text).await {
                Ok(rows) => {
                    let misses_rows = text == COUNT_PADDING
                        && self.told.answers.len() > 1
                        && rows != format!("{:?}", [[Datum::Int8(PADDING_ROWS)]]);
                    assert!(!misses_rows, "a transaction sees only {rows} of its own rows");
                    self.told.answers.push(rows);
                }
                Err(error) => {
                    self.told.ending = match error.state() {
                        _ if text == COMMIT_PREPARED => Ending::Unknown,
                        SqlState::SerializationFailure | SqlState::DeadlockDetected => Ending::Retry,
                        SqlState::StatementCompletionUnknown | SqlState::ConnectionFailure => Ending::Unknown,
                        state => Ending::Refused(state),
                    };
                    self.over.run_until_cancelled(self.session.abort()).await;
                }
            }
        }
    }

    async fn close(mut self) -> Transcript {
        self.over.run_until_cancelled(self.session.close()).await;
        self.told
    }
}

async fn use_sequence(engine: &Engine, text: &str) -> SqlResult<Rows> {
    let (store, snapshot) = (engine.store(), engine.store().catalog().get(POSTGRES_DATABASE).await?);
    let Some(Descriptor::Sequence(sequence)) = snapshot.catalog.relation("public", "numbers") else {
        panic!("no sequence")
    };
    if text == SETVAL {
        return store
            .sequences()
            .set(sequence, Position { value: SET_TO, called: true }, false)
            .await
            .map(|()| Vec::new());
    }
    Ok(vec![vec![Datum::Bool(store.sequences().next(store, POSTGRES_DATABASE, sequence, true).await? >= SET_TO)]])
}

/// Repeats what must succeed while nothing goes wrong.
async fn insist<T>(what: &str, mut work: impl AsyncFnMut() -> SqlResult<T>) -> T {
    let begun = Instant::now();
    loop {
        match work().await {
            Ok(done) => return done,
            Err(error) => assert!(begun.elapsed() < STATEMENT_MAX, "{what} fails: {error}"),
        }
        sleep(RETRY_PAUSE).await;
    }
}

pub(crate) struct Stage {
    pub(crate) cluster: Arc<Cluster>,
    engines: Engines,
    operations: Operations,
}

impl Stage {
    pub(crate) async fn new(cluster: &Arc<Cluster>, operations: Operations) -> Self {
        let is_newest =
            |id| cluster.session_at(id).is_some_and(|at| at.client.cluster_version() == ClusterVersion::NEWEST);
        cluster.until("the cluster version is raised", || cluster.ids().into_iter().all(is_newest)).await;
        let stage = Self { cluster: Arc::clone(cluster), engines: Engines::default(), operations };
        stage.section(LEADER, "setup").await;
        stage
    }

    fn process(&self, node: u64) -> sim::Session {
        self.cluster.session_at(node).expect("the node runs")
    }

    async fn connect(&self, node: u64) -> Client {
        let process = self.process(node);
        let engine = insist("an engine", async || self.engines.at(node, &process).await).await;
        let session = insist("a session", async || self.engines.connect(node, &process).await).await;
        Client { cluster: Arc::clone(&self.cluster), over: process.over, engine, session, told: Transcript::default() }
    }

    async fn section(&self, node: u64, name: &str) -> Vec<String> {
        let (mut client, mut answers) = (Box::pin(self.connect(node)).await, Vec::new());
        for text in self.operations.section(name) {
            let send = async || {
                let answer = client.send(text).await;
                if answer.is_err() {
                    client.session.abort().await;
                }
                answer
            };
            answers.push(insist(text, send).await);
        }
        client.close().await;
        answers
    }

    /// For each table where its keys begin, and where its rows do.
    async fn borders(&self) -> (Vec<Bytes>, Vec<Bytes>) {
        let engine = self.engines.at(LEADER, &self.process(LEADER)).await.expect("it is open");
        let snapshot = insist("the catalog", async || engine.store().catalog().get(POSTGRES_DATABASE).await).await;
        let borders = |object: &Descriptor| {
            let Descriptor::Table(table) = object else { return None };
            let start = table.storage_id.to_be_bytes();
            Some((Bytes::copy_from_slice(&start), Bytes::from([start, proto::ROWS_INDEX.to_be_bytes()].concat())))
        };
        snapshot.catalog.objects().filter_map(borders).unzip()
    }

    async fn split_at(&self, keys: &[Bytes]) {
        insist("a split", async || Ok(self.process(LEADER).client.split_at(keys).await?)).await;
    }

    async fn merge_at(&self, key: &Bytes) {
        let client = self.process(LEADER).client;
        let merge = async || {
            client.refresh_ranges().await?;
            let routes: Vec<_> = client.ranges().all().cloned().collect();
            match routes.windows(2).find(|pair| pair[1].start == key) {
                Some(pair) => Ok(client.merge_shards(pair[0].shard, pair[1].shard).await?),
                None => Ok(()),
            }
        };
        insist("a merge", merge).await;
    }

    /// Answers where rows begin.
    async fn prepare(&self, path: Path, fault: Option<Fault>) -> Vec<Bytes> {
        let left: Vec<Bytes> =
            self.process(LEADER).client.ranges().all().skip(1).map(|route| route.start.clone()).collect();
        for border in &left {
            self.merge_at(border).await;
        }
        self.section(LEADER, "reset").await;
        let (tables, rows) = self.borders().await;
        if path != Path::OnePhase {
            self.split_at(&tables).await;
        }
        if fault == Some(Fault::Merge) {
            self.split_at(&rows).await;
        }
        for node in self.cluster.ids() {
            self.section(node, "warm up").await;
        }
        self.cluster.assign_leads(LEADER, ORACLE).await;
        rows
    }

    async fn strike(&self, fault: Fault, rows: &[Bytes]) {
        match fault {
            Fault::At(node, mishap) => self.cluster.strike(node, mishap).await,
            Fault::Split => self.split_at(rows).await,
            Fault::Merge => {
                for border in rows {
                    self.merge_at(border).await;
                }
            }
            Fault::Move => self.cluster.assign_leads(ORACLE, LEADER).await,
        }
    }

    /// Commits the prepared transaction of a client that is gone.
    async fn settle(&self) {
        let mut client = self.connect(LEADER).await;
        let settle = async || match client.send(COMMIT_PREPARED).await {
            Err(error) if error.state() != SqlState::UndefinedObject => Err(error),
            _ => Ok(()),
        };
        insist("the end of a prepared transaction", settle).await;
        client.close().await;
    }

    /// While every clock is set right. They drift apart, and a leap of one may leave the fastest in the middle.
    async fn check_time(&self) {
        let now = insist("a timestamp", async || Ok(self.process(LEADER).client.timestamp().await?)).await;
        assert!(now.millis() <= self.cluster.timestamp_bound_ms(), "one clock has moved the cluster's time");
    }

    pub(crate) async fn play(
        &self,
        pair: &Pair,
        (steps, others): (&[Step], &[Step]),
        boundary: usize,
        fault: Option<Fault>,
    ) -> Played {
        self.cluster.note(format_args!("PLAY {fault:?} before step {boundary}"));
        let rows = Box::pin(self.prepare(pair.path, fault)).await;
        self.check_time().await;
        let (mut first, mut second) = (self.connect(SESSION).await, self.connect(Fault::bystander(fault)).await);
        Box::pin(first.run(&steps[..boundary])).await;
        if let Some(fault) = fault {
            Box::pin(self.strike(fault, &rows)).await;
        }
        let others = others.to_vec();
        let mut second = tokio::spawn(async move {
            Box::pin(second.run(&others)).await;
            second.close().await
        });
        let early = timeout(if fault.is_some() { BLOCKED_AFTER_FAULT } else { BLOCKED }, &mut second).await.ok();
        let recover = async {
            if let Some(Fault::At(node, mishap)) = fault {
                sleep(OVERLAP).await;
                self.cluster.recover(node, mishap).await;
            }
        };
        tokio::join!(Box::pin(first.run(&steps[boundary..])), recover);
        let first = first.close().await;
        if pair.path == Path::Prepared && first.ending == Ending::Unknown {
            Box::pin(self.settle()).await;
        }
        let is_second_early = early.is_some();
        let second = match early {
            Some(ended) => ended,
            None => second.await,
        };
        let second = second.expect("the second transaction ends");
        let state = self.section(SESSION, "state").await;
        for node in [LEADER, ORACLE] {
            assert_eq!(self.section(node, "state").await, state, "node {node} sees what the others do");
        }
        self.check_time().await;
        Played { first, second, is_second_early, state }
    }
}
