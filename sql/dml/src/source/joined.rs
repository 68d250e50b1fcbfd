//! The locked rows of an UPDATE, DELETE or MERGE that a query feeds.
//!
//! Rows that fill no more than a batch are all locked before the first is changed. With more, the statement chooses an [`Order`].
//! Neither the query nor a recheck sees what the statement changes. A row of the target may come several times; the pipeline decides
//! what then becomes of it.

use bytes::Bytes;
use catalog::{
    Catalog, TriggerEvent,
    key::PRIMARY_INDEX,
    row::{RowDecoder, unread, writer_of},
};
use plan::{Expr, Query, Relation, TableScan};
use proto::kv::LockMode;
use query::{Spill, SpillQueue};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::{action_in, candidates::BATCH_ROWS};
use crate::{
    ChangePlan,
    locking::{KeptPlans, LockRequest, Locker, LockingQuery, Reading, StoredRow, key_in},
    pipeline::{Pipeline, Row},
    planning::Effects,
};

#[derive(Debug)]
pub(crate) struct JoinedSource {
    /// Its rows begin with the target's columns. For MERGE the number of the action follows.
    query: Query,
    target: TableScan,
    pub(super) effects: Effects,
    /// Several of its rows may be about one row of the target.
    pub(crate) may_repeat: bool,
    kept: KeptPlans,
    omitted: Option<Omitted>,
}

/// Columns of the target that may be large and that the change does not read. The query answers NULL for them, and they are taken
/// from the locked version, with placeholders for values that are stored out of line.
#[derive(Debug)]
struct Omitted {
    columns: Vec<usize>,
    decoder: RowDecoder,
}

/// How finding, locking and changing take turns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    /// Each row is changed before the query computes the next one, whose routines see that.
    Interleaved,
    /// Each batch is locked and changed while the query goes on.
    Pipelined,
    /// The query runs to its end. Then each batch is locked and changed.
    FindFirst,
    /// All rows are locked before the first is changed, so memory holds all of their locks.
    LockFirst,
}

struct LockedRow {
    /// `None` if a MERGE has matched no row.
    key: Option<Bytes>,
    /// The query's columns.
    values: Vec<Datum>,
    writer: u32,
    /// The stored version that was locked, if it has values that the query lacks.
    version: Option<Bytes>,
}

impl JoinedSource {
    pub(crate) fn new(mut query: Query, target: &TableScan, may_repeat: bool, catalog: &Catalog) -> Self {
        let (effects, target) = (Effects::of_query(&mut query, catalog), target.clone());
        Self { query, target, effects, may_repeat, kept: KeptPlans::default(), omitted: None }
    }

    pub(super) fn prepare(&mut self, plan: &ChangePlan) -> SqlResult<()> {
        let (false, None, Relation::Project { exprs, .. }) =
            (plan.is_merge, &self.target.members, &mut self.query.body)
        else {
            return Ok(());
        };
        let (table, read) = (plan.table(), plan.read_columns(&plan.actions[0], None));
        let is_fixed = |at: usize| table.columns[at].sql_type.oid.type_info().is_some_and(|info| info.length > 0);
        let columns: Vec<usize> = (0..table.columns.len()).filter(|at| !is_fixed(*at) && !read.contains(at)).collect();
        if !columns.is_empty() {
            columns.iter().for_each(|at| exprs[*at] = Expr::null(exprs[*at].sql_type()));
            self.omitted = Some(Omitted { decoder: RowDecoder::new(table, columns.iter().copied())?, columns });
        }
        Ok(())
    }

    #[boxed::future]
    pub(super) async fn drain(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        let deletes = pipeline.plan.actions.iter().any(|action| action.event == TriggerEvent::Delete);
        let lock = LockRequest::waiting(if deletes { LockMode::Update } else { LockMode::NoKeyUpdate });
        let locker = if pipeline.plan.is_merge { Locker::Merge } else { Locker::Change };
        let reading = Reading::All((!pipeline.plan.is_merge && self.target.members.is_none()).then_some(&self.kept));
        let (locks, reads_intents) = (vec![(vec![self.target.reference], lock)], pipeline.host.txn().is_large());
        let mut running =
            LockingQuery::start(pipeline.host, (&self.query, reading), (locker, locks), pipeline.at.params).await?;
        let (order, mut locked) = (self.order(pipeline, &running, reads_intents), pipeline.spill_queue());
        loop {
            let found = running.next_found(pipeline.host, BATCH_ROWS).await;
            let Some(found) = found.transpose() else { return self.change(pipeline, &mut locked).await };
            let rows = match found {
                Ok(found) => self.lock(pipeline, &mut running, found).await?,
                // An error of an earlier row comes first.
                Err(error) if error.is_about_data() => return self.change(pipeline, &mut locked).await.and(Err(error)),
                Err(error) => return Err(error),
            };
            locked.extend(rows, pipeline.host.engine())?;
            let is_due = locked.has_batch() || (pipeline.plan.shortcuts.small_thresholds && !locked.is_empty());
            if order == Order::FindFirst && is_due {
                running.materialize(pipeline.host).await?;
            }
            if order == Order::Interleaved || (order != Order::LockFirst && is_due) {
                self.change(pipeline, &mut locked).await?;
            }
        }
    }

    /// `reads_intents`: the query may read intents of its transaction, which then keeps all further writes in memory while it runs.
    fn order(&self, pipeline: &mut Pipeline<'_>, running: &LockingQuery<'_>, reads_intents: bool) -> Order {
        let (plan, table) = (pipeline.plan, &self.target.table);
        let changes_others =
            plan.traits.effects.runs || self.target.members.is_some() || !table.family.parents.is_empty();
        let would_see_changes = || {
            running.rechecks_by_reading() && (changes_others || plan::visit::count_scans(&self.query, table.oid) > 1)
        };
        let may_change_key = plan.actions.iter().filter(|action| action.event == TriggerEvent::Update).any(|action| {
            plan.target.is_partitioned_by(&action.assigned)
                || plan.target.is_indexed_by(&action.assigned, |index| index.id == PRIMARY_INDEX)
        });
        if self.effects.sees_writes {
            Order::Interleaved
        } else if pipeline.host.frozen().is_some() || running.calls_routines || may_change_key || would_see_changes() {
            Order::LockFirst
        } else if reads_intents || plan.traits.effects.runs || plan.is_merge {
            Order::FindFirst
        } else {
            Order::Pipelined
        }
    }

    /// Those of some rows that still qualify once they are locked. One of MERGE whose match has changed has got its action anew, which
    /// is one of NOT MATCHED if the match is gone.
    async fn lock(
        &self,
        pipeline: &mut Pipeline<'_>,
        running: &mut LockingQuery<'_>,
        found: Vec<Vec<Datum>>,
    ) -> SqlResult<Vec<LockedRow>> {
        let (rows, versions) = running.lock_versions(pipeline.host, found).await?;
        let keeps_version =
            self.omitted.is_some() || self.target.members.as_ref().is_some_and(|members| !members.are_partitions());
        let mut locked = Vec::with_capacity(rows.len());
        for (values, version) in rows.into_iter().zip(versions) {
            let Some(mut values) = values else { continue };
            let key = values.pop().as_ref().and_then(key_in);
            if key.is_some() || pipeline.plan.is_merge {
                let writer = version.as_deref().map_or(Ok(0), writer_of)?;
                locked.push(LockedRow { key, values, writer, version: version.filter(|_| keeps_version) });
            }
        }
        Ok(locked)
    }

    async fn change(&self, pipeline: &mut Pipeline<'_>, locked: &mut SpillQueue<LockedRow>) -> SqlResult<()> {
        while let Some(batch) = locked.pop_batch()? {
            let mut rows = Vec::with_capacity(batch.len());
            for row in batch {
                rows.push(self.row(pipeline, row).await?);
            }
            if !pipeline.plan.is_merge && self.target.members.is_some() {
                // Table by table, as a scan goes.
                rows.sort_by_key(|row| row.holder);
            }
            pipeline.process_all(rows).await?;
            // The next rows are locked, so none may be on its way.
            pipeline.settle().await?;
            pipeline.host.txn().relieve().await?;
        }
        Ok(())
    }

    async fn row(
        &self,
        pipeline: &mut Pipeline<'_>,
        LockedRow { key, mut values, writer, version }: LockedRow,
    ) -> SqlResult<Row> {
        let (plan, at) = (pipeline.plan, pipeline.at);
        let extra = values.split_off(plan.target.named.width());
        let action = action_in(plan, &extra)?;
        if plan.actions[action].event == TriggerEvent::Insert {
            return Ok(Row { action, extra, ..Row::default() });
        }
        let key = key.ok_or_else(|| SqlError::internal("a row of MERGE without its match"))?;
        let holder = plan.target.holder_of(&key)?;
        let table = plan.target.bind(holder, at.catalog(), at.eval)?;
        let mut stored = StoredRow { values: plan.target.own_row(holder, values), key, writer };
        let is_partial = self.omitted.is_some() || table.width() > plan.target.named.width();
        if is_partial {
            // The pipeline checks a row that the statement has written, but does not write it again.
            if pipeline.writer_of(&stored.key).is_some() && (version.is_none() || self.omitted.is_some()) {
                let omitted = self.omitted.iter().flat_map(|omitted| &omitted.columns).copied();
                let named = plan.target.own_columns(holder, &Vec::from_iter(0..plan.target.named.width()));
                let own = (0..table.width()).filter(|at| !named.contains(at));
                omitted.chain(own).for_each(|at| stored.values[at] = unread());
                return Ok(Row { action, extra, ..Row::stored(holder, stored) });
            }
            let version = version.ok_or_else(|| SqlError::internal("a locked row is gone"))?;
            match &self.omitted {
                Some(Omitted { columns, decoder }) => {
                    columns
                        .iter()
                        .zip(decoder.decode_unread(&version)?)
                        .for_each(|(at, value)| stored.values[*at] = value);
                }
                None => {
                    stored = Box::pin(StoredRow::read(pipeline.host.txn(), &table.decoder, stored.key, version)).await?
                }
            }
        }
        Ok(Row { action, extra, ..Row::stored(holder, stored) })
    }
}

impl Spill for LockedRow {
    fn memory(&self) -> usize {
        self.key.memory() + self.values.memory() + self.version.memory()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.key.encode(out);
        self.values.encode(out);
        self.writer.encode(out);
        self.version.encode(out);
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        let ((key, values), (writer, version)) = Spill::decode(input)?;
        Ok(Self { key, values, writer, version })
    }
}
