//! Reads the spans of one partition, by one fragment after the other.
//!
//! A join of tables that one shard holds is one fragment over the spans of all of them. Where these turn out to lie in
//! several shards now, it is computed here instead. So is a part of a broadcast or shuffle join that loses one of its nodes.
//!
//! Where the range map turns out to be old, the spans are routed anew and may take several fragments. A fragment that breaks
//! off, because its node or the way to it is gone, is sent to the shard's present leader at the same snapshot:
//!
//! * Rows that come with a key to go on from are handed on at once; only what lies behind them is read again.
//! * Other rows (partial aggregates, the first rows in some order, joins) are a result only as a whole. They are held back until the
//!   fragment has ended, and dropped if it breaks off. What would be too large to hold is handed on; after that the statement
//!   cannot go on and fails with 40001.
//!
//! A shard gives a fragment up when a row's value is stored out of line on another node. The rest of it is then run here
//! (`local_fragment`), by the same rules. Where that may happen, no partial result of the shard is handed on.

use std::{collections::VecDeque, sync::Arc};

use arrow::{datatypes::SchemaRef, record_batch::RecordBatch};
use bytes::Bytes;
use catalog::row::is_unexpanded;
use datafusion::{
    execution::{
        SendableRecordBatchStream,
        memory_pool::{MemoryConsumer, MemoryReservation},
    },
    physical_plan::metrics::Count,
};
use fragment::{FragmentEnd, FragmentError, FragmentPart, FragmentRows, FragmentStream};
use futures::StreamExt;
use proto::{
    NodeId, Timestamp,
    kv::{self as wire, failure},
};
use sql_error::{SqlError, SqlResult, SqlState};
use telemetry::round_trips::Wait;

use super::{
    ShardScanExec,
    figures::Entry,
    local_fragment,
    out_of_line::has_values_elsewhere,
    parts::{Part, one_route},
    request::{fragment_of, request},
};
use crate::context::failed;

/// Bytes of one fragment's rows that are held back: partial results of some ten thousand groups. With dozens of shards this
/// stays a small part of the memory that statements share, which is asked for too.
const HELD_BYTES_MAX: usize = if cfg!(test) { 32 << 10 } else { 8 << 20 };

/// Shards of one fragment. Each is made ready before the first is read, and holds a view of the storage until its turn.
const FRAGMENT_SHARDS_MAX: usize = 32;

/// Reads the spans of one partition.
pub(super) struct PartitionReader {
    exec: ShardScanExec,
    partition: usize,
    /// Spans not yet sent, of a scan of one table.
    pending: VecDeque<wire::Span>,
    /// The whole of a join, unless it was sent.
    joined: Option<Part>,
    running: Option<Running>,
    /// A join or the rest of a fragment that is computed here.
    apart: Option<SendableRecordBatchStream>,
    /// A replica that does not lead could not answer.
    leader_only: bool,
    /// A fragment of several shards has failed, which does not say at which.
    one_by_one: bool,
    /// Rows to be answered.
    ready: VecDeque<RecordBatch>,
    attempts: kv::Attempts,
    rows: Count,
}

/// A fragment on its way.
struct Running {
    stream: FragmentStream,
    /// A part of a shuffle join has none.
    route: Option<kv::Route>,
    /// It was sent to a replica that need not lead.
    follower: bool,
    /// It reads further shards than that of its route.
    is_combined: bool,
    part: Part,
    /// From where it would go on, if some of its rows were handed on.
    resume: Option<Bytes>,
    /// Rows that are a result only once it has ended.
    held: Vec<RecordBatch>,
    reservation: MemoryReservation,
    /// Such rows were handed on: there is no way to go on.
    exposed: bool,
    entry: Entry,
    /// Until the first answer of another node.
    wait: Option<Wait>,
}

impl PartitionReader {
    pub(super) fn new(exec: ShardScanExec, partition: usize, rows: Count) -> Self {
        let (joined, pending) = if exec.is_join() {
            (Some(exec.scan().parts[partition].clone()), VecDeque::new())
        } else {
            (None, exec.spans(partition).to_vec().into())
        };
        let (running, apart, leader_only, one_by_one) = Default::default();
        let (ready, attempts) = Default::default();
        Self { exec, partition, pending, joined, running, apart, leader_only, one_by_one, ready, attempts, rows }
    }

    pub(super) async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            if let Some(batch) = self.ready.pop_front() {
                self.rows.add(batch.num_rows());
                return with_schema(batch, &self.exec.fragment().schema()).map(Some);
            }
            if let Some(apart) = &mut self.apart {
                match apart.next().await.transpose().map_err(failed)? {
                    Some(batch) => self.ready.push_back(batch),
                    None => self.apart = None,
                }
                continue;
            }
            if self.running.is_none() && !self.start().await? {
                return Ok(None);
            }
            let Some(running) = &mut self.running else { continue };
            let part = running.stream.next().await;
            running.wait.take().into_iter().for_each(|wait| wait.end(1, "fragment"));
            let statement = self.exec.statement();
            statement.queries.client.check_intents(statement.view.txn).await?;
            match part {
                Some(Ok(FragmentPart::Rows(rows))) => self.take(rows).await?,
                Some(Ok(FragmentPart::End(end))) => self.end(end),
                Some(Err(FragmentError::Failed(error))) if is_unexpanded(&error) => self.take_over()?,
                Some(Err(FragmentError::Failed(error))) if error.state() == SqlState::ConnectionFailure => {
                    self.take_over()?
                }
                Some(Err(FragmentError::Failed(error))) => return Err(error),
                Some(Err(FragmentError::Refused(kind))) => self.broken(kind).await?,
                None => self.broken(failure::Kind::Ambiguous("its answer was cut off".to_owned())).await?,
            }
        }
    }

    /// Sends the next fragment; answers whether there was one to send.
    async fn start(&mut self) -> SqlResult<bool> {
        let ranges = Arc::clone(&self.exec.statement().queries.client.ranges());
        if self.exec.is_join() {
            return self.start_join(&ranges).await;
        }
        let mut spans = Vec::new();
        let (mut route, mut further) = (None::<kv::Route>, Vec::<wire::FurtherShard>::new());
        while let Some(span) = self.pending.pop_front() {
            let (found, part) = ranges.routes(&span).swap_remove(0);
            if let Some(first) = &route
                && further.last().map_or(first.shard.0, |last| last.shard) != found.shard.0
            {
                if !self.may_combine(first, &found) || further.len() + 1 == FRAGMENT_SHARDS_MAX {
                    self.pending.push_front(span);
                    break;
                }
                further.push(wire::FurtherShard {
                    shard: found.shard.0,
                    epoch: found.epoch.0,
                    first_span: spans.len() as u32,
                });
            }
            if part.end != span.end {
                self.pending.push_front(wire::Span { start: part.end.clone(), end: span.end });
            }
            spans.push(part);
            route.get_or_insert(found);
        }
        let Some(route) = route else { return Ok(false) };
        self.send(Some(route), vec![spans], further).await?;
        Ok(true)
    }

    fn may_combine(&self, first: &kv::Route, next: &kv::Route) -> bool {
        self.exec.combines
            && !self.one_by_one
            && first.node == next.node
            && !first.has_read_leases
            && !next.has_read_leases
    }

    /// The same for a join: as one fragment, or here.
    async fn start_join(&mut self, ranges: &kv::RangeMap) -> SqlResult<bool> {
        let Some(part) = self.joined.take() else { return Ok(false) };
        match one_route(&part, ranges) {
            None if !self.exec.is_shuffled() => self.join_here()?,
            route => self.send(route, part, Vec::new()).await?,
        }
        Ok(true)
    }

    fn join_here(&mut self) -> SqlResult<()> {
        let task = self.exec.statement().task();
        self.apart = Some(self.exec.apart(self.partition)?.execute(0, task).map_err(failed)?);
        Ok(())
    }

    async fn send(
        &mut self,
        route: Option<kv::Route>,
        part: Part,
        further_shards: Vec<wire::FurtherShard>,
    ) -> SqlResult<()> {
        let (node, past_index) = match &route {
            Some(route) => self.replica(route).await?,
            None => (self.exec.scan().workers[self.partition], 0),
        };
        let Some(plan) = fragment_of(&self.exec, self.partition, &part)? else { return self.join_here() };
        let statement = self.exec.statement();
        statement.queries.client.check_snapshot(statement.view.read_ts)?;
        let is_combined = !further_shards.is_empty();
        assert!(!is_combined || past_index == 0, "only leaders share a fragment");
        let request =
            wire::Fragment { further_shards, ..request(&self.exec, &plan, &part, route.as_ref(), past_index)? };
        statement.traffic().add_fragment();
        let stream = statement.queries.fragments.fragment(node, request);
        let reservation = MemoryConsumer::new("rows of a fragment").register(statement.task().memory_pool());
        let entry = self.exec.figures().sent(route.as_ref().map_or(proto::ShardId(0), |route| route.shard), node);
        let (held, resume) = Default::default();
        let follower = past_index > 0;
        let wait = (!statement.queries.client.is_near(node)).then(Wait::begin);
        let running = Running {
            stream,
            route,
            follower,
            is_combined,
            part,
            resume,
            held,
            reservation,
            exposed: false,
            entry,
            wait,
        };
        self.running = Some(running);
        Ok(())
    }

    /// The replica to ask, and the index up to which it must have applied its log; 0 for the leader.
    async fn replica(&mut self, route: &kv::Route) -> SqlResult<(NodeId, u64)> {
        let statement = self.exec.statement();
        if let Some(leased) = statement.queries.client.read_leases().replica(route).filter(|_| !self.leader_only) {
            return Ok(leased);
        }
        if !statement.view.past || self.leader_only {
            return Ok((route.node, 0));
        }
        let near = statement.queries.client.past_route(route, Timestamp(statement.view.read_ts)).await?;
        Ok(near.unwrap_or((route.node, 0)))
    }

    async fn take(&mut self, FragmentRows { batch, bytes, resume }: FragmentRows) -> SqlResult<()> {
        let Some(running) = &mut self.running else { return Ok(()) };
        let was_exposed = running.exposed;
        // The shard answers: whatever happens next is a new trouble.
        self.attempts = kv::Attempts::default();
        self.exec.statement().traffic().add_batch(batch.num_rows() as u64, bytes);
        self.exec.figures().add(running.entry, batch.num_rows() as u64, bytes);
        if let Some(resume) = resume {
            running.resume = Some(resume);
            self.ready.push_back(batch);
        } else if running.may_hold(bytes) {
            running.held.push(batch);
        } else if !was_exposed && has_values_elsewhere(&self.exec, running.route.as_ref(), &running.part).await? {
            running.exposed = false;
            return self.take_over();
        } else {
            self.ready.extend(running.held.drain(..));
            running.reservation.free();
            self.ready.push_back(batch);
        }
        Ok(())
    }

    /// Ends the fragment at its shard, and runs here what it has not handed on.
    fn take_over(&mut self) -> SqlResult<()> {
        let Some(running) = self.running.take() else { return Ok(()) };
        self.exec.figures().lost(running.entry);
        if running.exposed {
            let message =
                "could not read on: a node or a value was not reached in the middle of a large partial result";
            let error = SqlError::new(SqlState::SerializationFailure, message);
            return Err(error.with_hint("The transaction might succeed if retried."));
        }
        if self.exec.is_join() {
            self.exec.statement().traffic().add_resumed();
            return self.join_here();
        }
        let part: Part = match &running.resume {
            Some(key) => running.part.into_iter().map(|spans| rest(spans, key)).collect(),
            None => running.part,
        };
        let Some(plan) = fragment_of(&self.exec, self.partition, &part)? else { return self.join_here() };
        self.apart = Some(local_fragment::run(self.exec.statement(), &plan, self.exec.scan().counted)?);
        Ok(())
    }

    fn end(&mut self, end: FragmentEnd) {
        let Some(running) = self.running.take() else { return };
        self.exec.statement().traffic().add_bytes(end.bytes);
        self.exec.figures().done(running.entry, end);
        if let Some(counted) = self.exec.scan().counted {
            let read = functions::RelationUse::RowsRead;
            counted.add(&self.exec.statement().eval, read, end.rows_scanned as usize);
        }
        self.ready.extend(running.held);
    }

    /// Finds the shard's new place and puts the rest of the fragment's spans back.
    async fn broken(&mut self, kind: failure::Kind) -> SqlResult<()> {
        let Some(route) = self.running.as_ref().and_then(|running| running.route.clone()) else {
            return self.take_over();
        };
        let Some(running) = self.running.take() else { return Ok(()) };
        self.exec.figures().lost(running.entry);
        let client = &self.exec.statement().queries.client;
        if running.is_combined {
            self.one_by_one = true;
        } else if running.follower && !matches!(kind, failure::Kind::Refused(_)) {
            // It says nothing about the leader, which is asked next.
            self.leader_only = true;
        } else if !client.reroute_fragment(&mut self.attempts, &route, &kind).await? {
            return Err(refusal(kind));
        }
        if running.exposed {
            return Err(cut_off(&kind));
        }
        if running.resume.is_some() || !running.held.is_empty() {
            self.exec.statement().traffic().add_resumed();
        }
        if self.exec.is_join() {
            self.joined = Some(running.part);
            return Ok(());
        }
        let spans = running.part.into_iter().flatten().collect();
        let rest = match &running.resume {
            Some(key) => rest(spans, key),
            None => spans,
        };
        for span in rest.into_iter().rev() {
            self.pending.push_front(span);
        }
        Ok(())
    }
}

impl Running {
    /// Whether rows may be held back with the others.
    fn may_hold(&mut self, bytes: u64) -> bool {
        let bytes = bytes as usize;
        let fits = !self.exposed
            && self.reservation.size() + bytes <= HELD_BYTES_MAX
            && self.reservation.try_grow(bytes).is_ok();
        self.exposed = !fits;
        fits
    }
}

/// What is left of ascending spans from a key on.
fn rest(spans: Vec<wire::Span>, from: &Bytes) -> Vec<wire::Span> {
    if from.is_empty() {
        return Vec::new();
    }
    let ahead = spans.into_iter().filter(|span| span.end.is_empty() || span.end > *from);
    ahead.map(|span| wire::Span { start: span.start.max(from.clone()), end: span.end }).collect()
}

/// The statement's error when a fragment broke off whose rows cannot be had a second time.
fn cut_off(kind: &failure::Kind) -> SqlError {
    let message = "could not read on: a shard was lost in the middle of a large partial result";
    SqlError::new(SqlState::SerializationFailure, message)
        .with_detail(format!("{kind:?}"))
        .with_hint("The transaction might succeed if retried.")
}
/// The statement's error for a refusal that routing cannot mend.
fn refusal(kind: wire::failure::Kind) -> SqlError {
    use proto::kv::failure::Kind;
    match kind {
        Kind::Refused(refused) | Kind::Unknown(refused) => {
            let state = SqlState::from_code(&refused.sqlstate).unwrap_or(SqlState::InternalError);
            SqlError::new(state, refused.message)
        }
        Kind::Internal(message) => SqlError::internal(message),
        Kind::StaleSchema(_) => kv::Error::StaleSchema { table: 0 }.into(),
        _ => SqlError::new(SqlState::ConnectionFailure, "no shard is available for the request: the range moved"),
    }
}

/// The batch under the scan's own schema, which names columns as the plan above knows them.
fn with_schema(batch: RecordBatch, schema: &SchemaRef) -> SqlResult<RecordBatch> {
    if batch.schema_ref() == schema {
        return Ok(batch);
    }
    let options = arrow::record_batch::RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    RecordBatch::try_new_with_options(Arc::clone(schema), batch.columns().to_vec(), &options)
        .map_err(|error| fragment::from_arrow(&error))
}
