//! What a statement on the vectorized path runs with.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use access::rows::{Histograms, wire_span};
use bytes::Bytes;
use catalog::{TableDescriptor, key};
use datafusion::{
    execution::{
        TaskContext,
        memory_pool::{MemoryConsumer, MemoryReservation},
    },
    prelude::SessionConfig,
};
use encryption::SpillDirectory;
use fragment::{FragmentTransport, QueryMemory};
use functions::EvalContext;
use optimizer::virtual_tables::VirtualTables;
use parking_lot::Mutex;
use plan::Expr;
use proto::{TxnId, kv as wire};
use sql_error::{SqlError, SqlResult};
use tokio::sync::{mpsc, oneshot};
use types::Datum;

use crate::{batch_size::BATCH_ROWS, compute_pool::Computing, interpreter::KeptRowPlan, planner::Rules, queue::Queue};

/// Queries that run at once for each processor: some wait for disks and other nodes, and short ones get past long ones.
const QUERIES_OF_PROCESSOR: usize = 8;

/// Limits of the vectorized path.
#[derive(Clone, Debug)]
pub struct QueryOptions {
    /// Memory of all statements together for sorts, hash tables and kept rows. Beyond its share of it a statement's sorts,
    /// aggregates and hash joins go to disk, and everything else fails with 53200.
    pub memory_bytes: usize,
    /// What a node's columnar cache holds, in memory or on disk. Plans count on it only for tables that fit.
    pub columnar_bytes: usize,
    /// Where statements spill; the system's place for temporary files if not given.
    pub spill_directory: Option<SpillDirectory>,
    /// Partitions that one statement computes at the same time.
    pub parallelism: usize,
    /// Queries that run at the same time; further ones wait.
    pub active_queries: usize,
    /// Leaves joins to shards of this node too, as it does to those of others.
    pub near_joins: bool,
}

/// For tests, which should not depend on their machine.
impl Default for QueryOptions {
    fn default() -> Self {
        Self::for_processors(2)
    }
}

impl QueryOptions {
    /// The usual limits of a node with so many processors.
    pub fn for_processors(parallelism: usize) -> Self {
        let active_queries = QUERIES_OF_PROCESSOR * parallelism;
        Self {
            memory_bytes: 1 << 30,
            columnar_bytes: 0,
            spill_directory: None,
            parallelism,
            active_queries,
            near_joins: false,
        }
    }
}

/// What all statements of a process share.
pub struct QueryEngine {
    pub client: kv::Client,
    pub fragments: Arc<dyn FragmentTransport>,
    /// Made once: this costs more than many a query.
    config: SessionConfig,
    pub(crate) rules: Rules,
    memory: QueryMemory,
    pub(crate) spill_directory: SpillDirectory,
    traffic: Traffic,
    pub queue: Arc<Queue>,
    pub(crate) near_joins: bool,
    pub(crate) columnar_bytes: usize,
}

/// Counts of what crossed between shards and the executor: of a statement, or of all of them.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    rows: AtomicU64,
    batches: AtomicU64,
    bytes: AtomicU64,
    fragments: AtomicU64,
    resumed: AtomicU64,
}

/// A statement's counts, and with them those of all.
pub(crate) struct Counting<'a>([&'a Traffic; 2]);

impl Counting<'_> {
    pub(crate) fn add_batch(&self, rows: u64, bytes: u64) {
        self.add(|traffic| &traffic.rows, rows);
        self.add(|traffic| &traffic.batches, 1);
        self.add_bytes(bytes);
    }

    pub(crate) fn add_bytes(&self, bytes: u64) {
        self.add(|traffic| &traffic.bytes, bytes);
    }

    pub(crate) fn add_fragment(&self) {
        self.add(|traffic| &traffic.fragments, 1);
    }

    pub(crate) fn add_resumed(&self) {
        self.add(|traffic| &traffic.resumed, 1);
    }

    /// Rows of the statement.
    pub(crate) fn rows(&self) -> u64 {
        self.0[0].rows.load(Ordering::Relaxed)
    }

    /// Bytes of the statement.
    pub(crate) fn bytes(&self) -> u64 {
        self.0[0].bytes.load(Ordering::Relaxed)
    }

    fn add(&self, count: impl Fn(&Traffic) -> &AtomicU64, number: u64) {
        for traffic in self.0 {
            count(traffic).fetch_add(number, Ordering::Relaxed);
        }
    }
}

impl QueryEngine {
    /// Sets up memory, disk and threads.
    pub fn new(client: kv::Client, fragments: Arc<dyn FragmentTransport>, options: &QueryOptions) -> SqlResult<Self> {
        crate::spawned_tasks::attach_to_statements();
        let memory = QueryMemory::new(options.memory_bytes, options.spill_directory.as_ref())?;
        let parallelism = options.parallelism.max(1);
        let config = memory
            .config()
            .with_batch_size(BATCH_ROWS)
            .with_target_partitions(parallelism)
            .with_extension(Arc::new(Computing::start(parallelism)?));
        let (queue, near_joins) = (Queue::new(options.active_queries), options.near_joins);
        let rules = Rules::new();
        let of_system = || SpillDirectory { path: std::env::temp_dir(), is_encrypted: false };
        Ok(Self {
            client,
            fragments,
            config,
            rules,
            memory,
            spill_directory: options.spill_directory.clone().unwrap_or_else(of_system),
            traffic: Traffic::default(),
            queue,
            near_joins,
            columnar_bytes: options.columnar_bytes,
        })
    }

    /// The processors that it plans for.
    pub fn processors(&self) -> usize {
        self.config.target_partitions()
    }

    /// The runtime for long queries, whose threads yield to all others.
    pub fn threads(&self) -> tokio::runtime::Handle {
        Computing::of(&self.config)
    }

    /// Queries that wait now until they may run.
    pub fn queries_waiting(&self) -> u64 {
        self.queue.waiting()
    }

    /// An account for rows that are kept for a client; growing it fails with 53200 once memory is used up.
    pub fn reservation(&self, name: &str) -> MemoryReservation {
        MemoryConsumer::new(name).register(&self.memory.account())
    }

    /// Bytes that running queries and kept rows have reserved.
    pub fn reserved_bytes(&self) -> usize {
        self.memory.reserved()
    }

    /// Rows that shards have sent to the executor since the start.
    pub fn fragment_rows(&self) -> u64 {
        self.traffic.rows.load(Ordering::Relaxed)
    }

    /// Batches that shards have sent to the executor since the start.
    pub fn fragment_batches(&self) -> u64 {
        self.traffic.batches.load(Ordering::Relaxed)
    }

    /// Bytes of rows that shards have sent to the executor since the start.
    pub fn fragment_bytes(&self) -> u64 {
        self.traffic.bytes.load(Ordering::Relaxed)
    }

    /// Fragments that broke off behind some of their rows and were gone on with elsewhere.
    pub fn fragments_resumed(&self) -> u64 {
        self.traffic.resumed.load(Ordering::Relaxed)
    }

    /// Fragments that were sent to shards since the start.
    pub fn fragments_sent(&self) -> u64 {
        self.traffic.fragments.load(Ordering::Relaxed)
    }
}

impl Histograms for QueryEngine {
    fn blocks(&self, shard: proto::ShardId, spans: &[wire::Span]) -> Vec<(Bytes, u64)> {
        self.fragments.blocks(shard, spans)
    }
}

/// What a session gives for a statement.
#[derive(Clone)]
pub struct RunContext {
    /// The process's vectorized path.
    pub queries: Arc<QueryEngine>,
    /// What functions read.
    pub eval: Arc<EvalContext>,
    /// The system catalog.
    pub virtuals: Arc<dyn VirtualTables>,
    /// The transaction's own writes as the statement is to see them, if not as they are.
    pub frozen: Option<Arc<Frozen>>,
    /// Where calls of routines are asked for.
    pub routines: Option<mpsc::Sender<RoutineRequest>>,
    /// Nothing else happens before all rows were taken.
    pub takes_all: bool,
    /// Rows are taken one after the other, with other statements in between.
    pub one_by_one: bool,
    /// The row interpreter has not had its turn yet.
    pub interprets: bool,
    /// Where the query's row plan stays for its next run.
    pub kept_plan: Option<Arc<KeptRowPlan>>,
    /// The reader may stop after about so many rows, which an index's order may give without a sort.
    pub first_rows: Option<usize>,
    /// It will likely pass over so many more. Only the interpreter reads these ahead, since it has no effects.
    pub skipped_rows: usize,
    /// If it reads tables it waits for a place among the running queries. Those over the system catalog never do: by them
    /// people find out what is going on.
    pub queues: bool,
    /// Whether all scans use the columnar cache or none. By default large ones do.
    pub columnar: Option<bool>,
}

/// Rows for which the session is to compute expressions that call routines. While the query waits for the answer, the
/// session runs the routine in the query's own transaction.
pub struct RoutineRequest {
    /// The expressions, over the rows.
    pub exprs: Arc<[Expr]>,
    /// The rows.
    pub rows: Vec<Vec<Datum>>,
    /// Takes a value for each expression, row by row.
    pub reply: oneshot::Sender<SqlResult<Vec<Vec<Datum>>>>,
}

/// Requests that may wait at once: one for each operator that runs beside others.
pub const ROUTINE_REQUESTS_MAX: usize = 16;

/// A transaction's buffered writes as they were at one moment. What was flushed before is seen by all; nothing must be
/// flushed as long as this is in use.
pub struct Frozen {
    pub(crate) writes: kv::OwnWrites,
}

impl Frozen {
    /// Takes what is buffered now.
    pub fn take(txn: &kv::Txn) -> Self {
        Self { writes: txn.own_writes() }
    }

    /// Whether a key has been written since.
    pub fn is_changed(&self, txn: &kv::Txn, key: &Bytes) -> bool {
        txn.own_writes().get(key) != self.writes.get(key)
    }
}

/// A running statement. Operators that plan at run time keep it.
pub(crate) struct Statement {
    pub queries: Arc<QueryEngine>,
    pub eval: Arc<EvalContext>,
    pub virtuals: Option<Arc<dyn VirtualTables>>,
    task: Mutex<Arc<TaskContext>>,
    pub view: View,
    pub columnar: Option<bool>,
    /// For the headers of its fragments, which other tasks send.
    pub trace_parent: Bytes,
    /// Whom they count for at the shards.
    pub workload: Option<wire::Workload>,
    traffic: Traffic,
    routines: Option<mpsc::Sender<RoutineRequest>>,
}

/// What a statement sees of the data.
pub(crate) struct View {
    /// The snapshot.
    pub(crate) read_ts: u64,
    /// The snapshot lies in the past: any replica may answer.
    pub past: bool,
    /// Carried by reads that may meet own intents.
    pub txn: TxnId,
    /// Own buffered writes, if there are any to the tables read.
    own: kv::OwnWrites,
    /// Spans read, for SERIALIZABLE; taken over by the transaction before rows are answered.
    pub(crate) reads: Mutex<Vec<wire::Span>>,
    _pin: Option<kv::SnapshotPin>,
    _intents: Option<kv::IntentReader>,
}

impl View {
    /// Takes the statement's snapshot and the own writes to these tables.
    pub(crate) async fn take(
        txn: &mut kv::Txn,
        tables: &[Arc<TableDescriptor>],
        frozen: Option<&Frozen>,
    ) -> SqlResult<Self> {
        let read_ts = txn.snapshot().await?.0;
        let own = frozen.map_or_else(|| txn.own_writes(), |frozen| frozen.writes.clone());
        let is_written = |table: &Arc<TableDescriptor>| {
            let spans = key::table_spans(table.storage_id, &table.sharding);
            spans.iter().any(|(start, end)| own.range(start, end).next().is_some())
        };
        // While they are held, the transaction's next write copies them all.
        let is_needed = (frozen.is_some() || txn.has_writes()) && tables.iter().any(is_written);
        let own = if is_needed { own } else { kv::OwnWrites::default() };
        let spans = tables.iter().flat_map(|table| key::table_spans(table.storage_id, &table.sharding));
        let intents = kv::IntentReader::begin(txn, || spans.map(wire_span).collect());
        let id = if intents.is_some() { txn.id() } else { TxnId::default() };
        let past = txn.is_past();
        Ok(Self { read_ts, past, txn: id, own, reads: Mutex::default(), _pin: txn.pin_snapshot(), _intents: intents })
    }

    /// For a statement that reads no table.
    pub(crate) fn of_nothing() -> Self {
        let (txn, own, reads) = Default::default();
        Self { read_ts: 0, past: false, txn, own, reads, _pin: None, _intents: None }
    }

    pub(crate) fn reader(&self, client: &kv::Client) -> kv::SnapshotReader {
        kv::SnapshotReader::new(client.clone(), self.txn, self.read_ts).of_past(self.past).with_own(self.own.clone())
    }

    /// Whether buffered writes travel with its fragments.
    pub(crate) fn has_writes(&self) -> bool {
        self.own.range(&[], &[]).next().is_some()
    }

    /// Own writes within spans.
    pub(crate) fn overlay(&self, spans: &[wire::Span]) -> Vec<wire::Write> {
        let writes = spans.iter().flat_map(|span| self.own.range(&span.start, &span.end));
        writes
            .map(|(key, value)| wire::Write { key: key.clone(), value: value.clone(), ..wire::Write::default() })
            .collect()
    }

    pub(crate) fn note_read(&self, span: wire::Span) {
        self.reads.lock().push(span);
    }

    /// Every row of a table may be read.
    pub(crate) fn note_rows(&self, table: &TableDescriptor) {
        self.reads.lock().extend(key::index_spans(table, key::PRIMARY_INDEX).into_iter().map(wire_span));
    }
}

impl Statement {
    pub(crate) fn new(context: &RunContext, view: View, batch_rows: usize) -> Arc<Self> {
        let queries = Arc::clone(&context.queries);
        let config = queries.config.clone();
        // Changing a setting copies all of them.
        let task =
            queries.memory.task(if batch_rows == BATCH_ROWS { config } else { config.with_batch_size(batch_rows) });
        Arc::new(Self {
            queries,
            eval: Arc::clone(&context.eval),
            virtuals: Some(Arc::clone(&context.virtuals)),
            task: Mutex::new(task),
            view,
            columnar: context.columnar,
            trace_parent: telemetry::trace::current().map(|parent| parent.encode()).unwrap_or_default(),
            workload: governor::current().map(|meter| meter.workload()),
            traffic: Traffic::default(),
            routines: context.routines.clone(),
        })
    }

    /// One that reads only stored tables, and so needs no session.
    pub(crate) fn of_tables(queries: &Arc<QueryEngine>, eval: Arc<EvalContext>, view: View) -> Arc<Self> {
        let (task, queries) = (Mutex::new(queries.memory.task(queries.config.clone())), Arc::clone(queries));
        let trace_parent = telemetry::trace::current().map(|parent| parent.encode()).unwrap_or_default();
        let (virtuals, columnar, traffic, routines) = Default::default();
        let workload = governor::current().map(|meter| meter.workload());
        Arc::new(Self { queries, eval, virtuals, task, view, columnar, trace_parent, workload, traffic, routines })
    }

    /// What its operators run with.
    pub(crate) fn task(&self) -> Arc<TaskContext> {
        Arc::clone(&self.task.lock())
    }

    /// Gives what is planned from now on batches of no more rows. The width of a subquery's value is known only once that has run.
    pub(crate) fn limit_batches(&self, rows: usize) {
        let mut task = self.task.lock();
        if rows < task.session_config().batch_size() {
            let config = task.session_config().clone().with_batch_size(rows);
            *task = Arc::new(TaskContext::default().with_session_config(config).with_runtime(task.runtime_env()));
        }
    }

    /// Has the session compute expressions that call routines.
    pub(crate) async fn call_routines(&self, exprs: &Arc<[Expr]>, rows: Vec<Vec<Datum>>) -> SqlResult<Vec<Vec<Datum>>> {
        let gone = || SqlError::unsupported("a function of one's own in this place");
        let (reply, answer) = oneshot::channel();
        let requests = self.routines.as_ref().ok_or_else(gone)?;
        requests.send(RoutineRequest { exprs: Arc::clone(exprs), rows, reply }).await.map_err(|_| gone())?;
        answer.await.map_err(|_| gone())?
    }
}

impl Statement {
    /// Counts of what shards send for it.
    pub(crate) fn traffic(&self) -> Counting<'_> {
        Counting([&self.traffic, &self.queries.traffic])
    }

    /// A part of the statement's account; growing it fails with 53200 once memory is used up.
    pub(crate) fn reservation(&self, name: &str) -> MemoryReservation {
        MemoryConsumer::new(name).register(self.task().memory_pool())
    }

    /// Reads keys at the statement's snapshot, own writes included.
    pub(crate) fn reader(&self) -> kv::SnapshotReader {
        self.view.reader(&self.queries.client)
    }
}

impl std::fmt::Debug for Statement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Statement").finish_non_exhaustive()
    }
}

/// An error of DataFusion as a statement's error.
pub(crate) fn failed(error: datafusion::error::DataFusionError) -> SqlError {
    fragment::from_datafusion(&error)
}

impl Statement {
    /// How the optimizer computes this statement's constant expressions.
    pub(crate) fn folding(&self) -> optimizer::optimize::Folding<'_> {
        optimizer::optimize::Folding::Custom {
            eval: &self.eval,
            evaluate: |eval, expr| crate::lower::Exprs::new(eval, &arrow::datatypes::Schema::empty()).evaluate(expr),
        }
    }
}
