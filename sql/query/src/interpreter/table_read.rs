//! Tables in a row plan: read through an access path for each frame, with one request to each shard for many frames.

use std::sync::{Arc, OnceLock};

use access::{
    eval, partitions,
    paths::{Answered, Cursor, Entry, Path, Paths, Round, fill},
    relation_counts::Counted,
    rows::{expand, unread_bytes},
};
use bytes::Bytes;
use catalog::{
    ColumnId, Sharding, SystemColumn, TableDescriptor,
    row::{RowDecoder, writer_of},
    system_column::place,
};
use functions::RelationUse;
use optimizer::{
    expr::remap,
    ir::{Column, Scan},
};
use plan::{Expr, Members};
use sql_error::SqlResult;
use types::Datum;

use super::{
    budget::{Attempt, KEY_COST, REQUEST_COST, ROW_COST, SEEK_COST, SPANS_MAX, Stop, UNIT_BYTES},
    compile::{Goal, Planned},
    filter::Filter,
    frames::{Frame, Row, Rows},
    nearest::NearestRead,
    operator::Operator,
    run::Run,
    suspended::SUSPENDED_ENTRIES_MIN,
};
use crate::scan::paths_of;

/// Frames that share their requests.
const CONCURRENT_FRAMES: usize = 1024;

/// Entries of the first request where all are needed. Each further one asks for four times as many.
const FIRST_ENTRIES: usize = 128;

/// Slots of a table and its partitions for which the trial of a plan pays. Starting a span in further ones is exempt, or the
/// best plan would use up its trial before it has a row.
const TRIAL_SLOTS: usize = 32;

/// What it costs to start a span: the seek and the first few keys.
const SPAN_START_COST: usize = SEEK_COST + 3 * KEY_COST;

/// Entries that are read at least where a condition may leave some out.
const FILTERED_ENTRIES_MIN: usize = 8;

/// Up to so many rows come in the order of their keys under a LIMIT, too. More come in that of the index, on every page.
const KEY_ORDER_MAX: usize = 32;

#[derive(Debug)]
pub(super) struct TableRead {
    pub(super) scan: Scan,
    pub(super) columns: Vec<Column>,
    pub(super) filter: Filter,
    /// Its order has the keys that the paths give.
    pub(super) goal: Goal,
    /// For the table itself. That of a parent only tells which indexes its members will have.
    pub(super) own: Leaf,
    /// For each member, made when it is first read; `None` if no index helps there.
    members: Vec<OnceLock<Option<Leaf>>>,
    /// The conditions over the parent's row.
    pruning: Vec<Expr>,
}

/// One table that holds rows.
#[derive(Debug)]
pub(super) struct Leaf {
    pub(super) table: Arc<TableDescriptor>,
    pub(super) paths: Paths,
    /// Of the columns that are read.
    positions: Vec<usize>,
    decoder: RowDecoder,
    /// They stand behind the table's own columns.
    system: Vec<SystemColumn>,
}

fn sorted_keys(paths: &Paths) -> usize {
    paths.sorted_keys().max(paths.nearest.is_some().into())
}

impl Leaf {
    fn new(scan: &Scan, conditions: &[Expr], goal: &Goal) -> Option<Self> {
        let paths = paths_of(scan, conditions, &goal.order);
        let serves =
            if goal.order.is_empty() { goal.is_limited || paths.is_narrowed() } else { sorted_keys(&paths) > 0 };
        let (table, width) = (Arc::clone(&scan.table), scan.table.columns.len());
        let decoder = RowDecoder::new(&table, scan.positions.iter().copied().filter(|at| *at < width)).ok()?;
        let system =
            scan.positions.iter().filter_map(|at| SystemColumn::ALL.get(at.checked_sub(width)?)).copied().collect();
        (serves && table.is_populated()).then_some(Self {
            table,
            paths,
            positions: scan.positions.clone(),
            decoder,
            system,
        })
    }

    fn decode(&self, key: &[u8], value: &[u8]) -> SqlResult<Vec<Datum>> {
        let mut row = self.decoder.decode(value)?;
        for column in &self.system {
            row.push(match column {
                SystemColumn::Ctid => place(key),
                SystemColumn::Xmin => Datum::Oid(writer_of(value)?),
                other => other.missing(self.table.oid),
            });
        }
        Ok(row)
    }

    /// The slots in which a path may have spans. A table that is not sharded by hash counts as one.
    fn slots(&self, path: &Path) -> usize {
        match &self.table.sharding {
            Sharding::Hash { group, .. } if path.reads_rows() && !path.names_keys => {
                path.spans.len().min(group.slots.into())
            }
            _ => 1,
        }
    }

    /// `None` if no index serves these values.
    pub(super) fn path(&self, goal: &Goal, context: &eval::Context<'_>) -> SqlResult<Option<Path>> {
        if !goal.order.is_empty() {
            return self.paths.ordered(context);
        }
        let spans_max = if goal.is_limited { usize::MAX } else { SPANS_MAX };
        Ok(self
            .paths
            .narrowest_within(spans_max, context)?
            .or_else(|| goal.is_limited.then(|| Path::full(&self.table))))
    }
}

impl TableRead {
    pub(super) fn planned(scan: Scan, columns: Vec<Column>, conditions: Vec<Expr>, goal: &Goal) -> Option<Planned> {
        let own = Leaf::new(&scan, &conditions, goal)?;
        let (rows, sorted, is_narrowest) =
            (own.paths.generic_rows(), sorted_keys(&own.paths), own.paths.is_ordered_narrowest());
        let goal = Goal { order: goal.order[..sorted].to_vec(), is_limited: goal.is_limited };
        let members = scan.members.iter().flat_map(|members| &members.tables).map(|_| OnceLock::new()).collect();
        let mut pruning = if scan.members.is_some() { conditions.clone() } else { Vec::new() };
        // The row's key is in no partition key.
        let place = |at: usize| scan.positions.get(at).copied().unwrap_or(usize::MAX);
        pruning.iter_mut().for_each(|condition| remap(condition, &place));
        let read = Self { scan, columns, filter: Filter::new(conditions), goal, own, members, pruning };
        Some(Planned { operator: Operator::Table(Box::new(read)), rows, sorted, is_narrowest })
    }

    fn member(&self, members: &Members, at: usize) -> Option<&Leaf> {
        let leaf = self.members[at].get_or_init(|| {
            let leaf = Leaf::new(&self.scan.of_member(&members.tables[at]), &self.filter.conditions, &self.goal)?;
            (sorted_keys(&leaf.paths) == self.goal.order.len()).then_some(leaf)
        });
        leaf.as_ref()
    }
}

/// What a path has led to.
struct Found {
    entries: Vec<Entry>,
    answered: Answered,
    ended: bool,
    /// So many of the entries an earlier run has had.
    repeated: usize,
    /// The read without these entries, if it may be continued.
    rest: Option<Box<Reading>>,
}

/// A path that is being read.
pub(super) struct Reading {
    cursor: Cursor,
    entries: Vec<Entry>,
    /// The entries that suffice, unless all are needed.
    count: Option<usize>,
    answered: Answered,
    counted: Counted,
    /// Entries that earlier runs have had.
    repeated: usize,
}

impl Reading {
    fn new(read: &TableRead, leaf: &Leaf, path: Path, asked: Option<usize>) -> Self {
        let (answered, counted) = (path.answered, path.counted(&leaf.table));
        let covering = path.covering(&leaf.table, &leaf.positions);
        let is_any_rows = read.goal.order.is_empty() && read.goal.is_limited;
        let least = if is_any_rows && !path.reads_rows() {
            KEY_ORDER_MAX + 1
        } else if (0..read.filter.conditions.len()).all(|at| answered.has(at)) {
            0
        } else {
            FILTERED_ENTRIES_MIN
        };
        let count = asked.map(|asked| asked.max(least));
        Self { cursor: Cursor::new(path, covering, count), entries: Vec::new(), count, answered, counted, repeated: 0 }
    }

    fn needs_more(&self) -> bool {
        !self.cursor.has_ended() && self.count.is_none_or(|count| self.entries.len() < count)
    }

    fn found(self, is_ordered: bool) -> Found {
        let Self { cursor, mut entries, count, answered, .. } = self;
        let ended = cursor.has_ended();
        if !is_ordered && ended && (count.is_none() || entries.len() <= KEY_ORDER_MAX) {
            entries.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        }
        Found { entries, answered, ended, repeated: 0, rest: None }
    }

    /// The same for an ordered read that a later run may continue.
    fn found_so_far(mut self) -> Found {
        let Some(count) = self.count.filter(|_| self.entries.len() >= SUSPENDED_ENTRIES_MIN) else {
            return self.found(true);
        };
        let entries = Vec::from_iter(self.entries.drain(..count.min(self.entries.len())));
        let (ended, repeated) = (self.entries.is_empty() && self.cursor.has_ended(), self.repeated);
        self.repeated = repeated.max(entries.len());
        Found { entries, answered: self.answered, ended, repeated, rest: Some(Box::new(self)) }
    }
}

/// The keys and rows that store a wanted value out of line.
fn lacking_values<'f>(found: &'f mut [Found], wanted: &[ColumnId]) -> Vec<(Bytes, &'f mut Bytes)> {
    let mut lacking = Vec::new();
    for (key, value) in found.iter_mut().flat_map(|found| &mut found.entries) {
        if let Some(value) = value
            && unread_bytes(value, wanted) > 0
        {
            lacking.push((key.clone(), value));
        }
    }
    lacking
}

impl Run<'_> {
    /// For each frame, the rows that satisfy the conditions among the first `asked` entries or more.
    pub(super) async fn table(self, read: &TableRead, frames: &[Frame], asked: Option<usize>) -> Attempt<Vec<Rows>> {
        // The lookups of a loop are what a trial is to find out about.
        let mut trial_slots = if frames.len() == 1 { TRIAL_SLOTS } else { usize::MAX };
        let Some(members) = &read.scan.members else {
            return self.leaf(read, &read.own, frames.iter().collect(), asked, &mut trial_slots).await;
        };
        let conditions: Vec<&Expr> = read.pruning.iter().collect();
        let mut readers: Vec<(usize, usize)> = Vec::new();
        for (number, frame) in frames.iter().enumerate() {
            let surviving = partitions::surviving(members, &conditions, &self.context(frame))?;
            self.budget.spend(surviving.len())?;
            readers.extend(surviving.into_iter().map(|member| (member, number)));
        }
        // One frame reads its members in their own order.
        if frames.len() > 1 {
            readers.sort_unstable();
        }
        let groups: Vec<&[(usize, usize)]> = readers.chunk_by(|a, b| a.0 == b.0).collect();
        let mut parts: Vec<Vec<Rows>> = vec![Vec::new(); frames.len()];
        for group in groups {
            let leaf = read.member(members, group[0].0).ok_or(Stop::TooMany)?;
            let own: Vec<&Frame> = group.iter().map(|(_, number)| &frames[*number]).collect();
            let found = self.leaf(read, leaf, own, asked, &mut trial_slots).await?;
            group.iter().zip(found).for_each(|((_, number), rows)| parts[*number].push(rows));
        }
        frames.iter().zip(parts).map(|(frame, parts)| self.merged(parts, &read.goal.order, frame)).collect()
    }

    async fn leaf(
        self,
        read: &TableRead,
        leaf: &Leaf,
        frames: Vec<&Frame>,
        asked: Option<usize>,
        trial_slots: &mut usize,
    ) -> Attempt<Vec<Rows>> {
        if let Some(nearest) = &leaf.paths.nearest {
            return Box::pin(NearestRead { run: self, read, leaf, nearest }.of_frames(&frames, asked)).await;
        }
        let is_ordered = !read.goal.order.is_empty();
        let may_continue = is_ordered && asked.is_some() && frames.len() == 1;
        let mut found: Vec<Found> = Vec::with_capacity(frames.len());
        for frames in frames.chunks(CONCURRENT_FRAMES) {
            let mut readings = Vec::with_capacity(frames.len());
            for frame in frames {
                self.budget.spend(1)?;
                if may_continue && let Some(reading) = self.suspended.take(leaf, frame) {
                    readings.push(Reading { count: asked, ..reading });
                    continue;
                }
                let path = leaf.path(&read.goal, &self.context(frame))?.ok_or(Stop::TooMany)?;
                path.count_scan(&leaf.table, self.session);
                let slots = leaf.slots(&path);
                self.budget.exempt(slots.saturating_sub(*trial_slots) * SPAN_START_COST);
                *trial_slots = trial_slots.saturating_sub(slots);
                readings.push(Reading::new(read, leaf, path, asked));
            }
            self.read_entries(&mut readings).await?;
            let finish =
                |reading: Reading| if may_continue { reading.found_so_far() } else { reading.found(is_ordered) };
            found.extend(readings.into_iter().map(finish));
        }
        self.fetched(read, leaf, frames, found).await
    }

    /// Those of some rows that satisfy the conditions.
    pub(super) async fn by_keys(
        self,
        read: &TableRead,
        leaf: &Leaf,
        frame: &Frame,
        keys: Vec<Bytes>,
    ) -> Attempt<Vec<Row>> {
        let found = Found {
            entries: keys.into_iter().map(|key| (key, None)).collect(),
            answered: Answered::default(),
            ended: true,
            repeated: 0,
            rest: None,
        };
        Ok(self.fetched(read, leaf, vec![frame], vec![found]).await?.swap_remove(0).rows)
    }

    async fn fetched(
        self,
        read: &TableRead,
        leaf: &Leaf,
        frames: Vec<&Frame>,
        mut found: Vec<Found>,
    ) -> Attempt<Vec<Rows>> {
        let entries: Vec<&mut Entry> = found.iter_mut().flat_map(|found| &mut found.entries).collect();
        self.budget.spend(entries.len() * ROW_COST)?;
        fill(self.reader()?, entries).await.map_err(Stop::Read)?;
        governor::before_computing().await;
        let lacking = lacking_values(&mut found, leaf.decoder.columns());
        if !lacking.is_empty() {
            self.expand_rows(lacking, leaf.decoder.columns()).await?;
        }
        frames.into_iter().zip(found).map(|(frame, found)| self.decoded(read, leaf, frame, found)).collect()
    }

    /// Fetches the values that rows store out of line, if there is enough budget left to decode them.
    async fn expand_rows(self, lacking: Vec<(Bytes, &mut Bytes)>, wanted: &[ColumnId]) -> Attempt<()> {
        let mut rows: Vec<kv::KeyValue> =
            lacking.iter().map(|(key, value)| (key.clone(), Bytes::clone(value))).collect();
        let bytes: usize = rows.iter().map(|(_, value)| unread_bytes(value, wanted)).sum();
        if bytes / UNIT_BYTES > self.budget.left() {
            return Err(Stop::TooMany);
        }
        expand(self.reader()?, &mut rows, wanted).await.map_err(Stop::Read)?;
        for ((_, value), (_, expanded)) in lacking.into_iter().zip(rows) {
            *value = expanded;
        }
        Ok(())
    }

    /// Steps through some paths together, until each has ended or has enough entries.
    async fn read_entries(self, readings: &mut [Reading]) -> Attempt<()> {
        let (mut open, mut step): (Vec<&mut Reading>, _) = (readings.iter_mut().collect(), FIRST_ENTRIES);
        loop {
            open.retain(|reading| reading.needs_more());
            if open.is_empty() {
                return Ok(());
            }
            // One more than can be paid for tells that there are too many.
            let (affordable, mut round) = (self.budget.left() / KEY_COST / open.len() + 1, Round::new(self.reader()?));
            for reading in &mut open {
                let more = reading.count.map_or(step, |count| count - reading.entries.len());
                reading.cursor.ask(more.min(affordable), &mut round);
            }
            self.budget.spend(open.len().min(round.lookups()) * REQUEST_COST + round.spans() * SEEK_COST)?;
            let mut answers = round.send().await.map_err(Stop::Read)?;
            governor::before_computing().await;
            let mut cost = 0;
            for reading in &mut open {
                let batch = reading.cursor.take(&mut answers).map_err(Stop::Read)?;
                reading.counted.add(self.session, RelationUse::RowsRead, batch.entries.len());
                let bytes: usize = batch.entries.iter().flat_map(|(_, row)| row).map(|row| row.len()).sum();
                cost += batch.keys_read.max(batch.entries.len()) * KEY_COST + bytes / UNIT_BYTES;
                reading.entries.extend(batch.entries);
            }
            self.budget.spend(cost)?;
            step = step.saturating_mul(4);
        }
    }

    fn decoded(self, read: &TableRead, leaf: &Leaf, frame: &Frame, found: Found) -> Attempt<Rows> {
        let mut rows = Vec::with_capacity(found.entries.len());
        if let Some(mut rest) = found.rest {
            rest.entries.splice(0..0, found.entries.iter().cloned());
            self.suspended.put(leaf, frame, *rest);
        }
        for (at, (key, value)) in found.entries.into_iter().enumerate() {
            let Some(value) = value else { continue };
            self.budget.spend(value.len() / UNIT_BYTES)?;
            if let Some(profile) = self.profile.filter(|_| at >= found.repeated) {
                profile.add_sent(key.len() + value.len());
            }
            let mut row = leaf.decode(&key, &value)?;
            row.extend(read.scan.with_key.then(|| Datum::Bytes(key[..].into())));
            if self.holds(&read.filter, |at| found.answered.has(at), frame, &row)? {
                rows.push(row);
            }
        }
        Ok(Rows { rows, ended: found.ended })
    }
}
