//! Resharding a table while others write to it.
//!
//! The rows are copied into new storage as of one snapshot, without a lock. Then rounds of *catching up* repeat what has changed
//! since, each for a shorter time than the last. Only the final round runs under the table's lock.
//!
//! # Invariants
//! * After each round the new storage holds exactly the rows of one snapshot of the old one, which stays pinned until the next.
//! * A round deletes before it writes: a unique value may have gone from one row to another.

use std::{collections::BTreeSet, sync::Arc};

use access::{
    rows::{PartDecoder, StoredRow, expand, take_batch, wire_span, yield_point},
    statistics::RowCount,
};
use bytes::Bytes;
use catalog::{ColumnId, Descriptor, Sharding, TableDescriptor, key, row};
use kv::{KeyValue, SnapshotReader};
use plan::ShardingOptions;
use proto::{ClusterVersion, Timestamp, TxnId};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Changes, rewrite::Change, sharding::share_shards};

/// Rounds before the lock, if none is short enough.
const ROUNDS_MAX: usize = 8;

/// A round that finds no more changed rows is short enough for writers to wait out the next.
const FEW_CHANGES: usize = 500;

/// Changed rows of one round, whose keys are held in memory.
const CHANGES_MAX: usize = 4 << 20;

/// Rows that are read at a time, and spans that are searched for changes at once.
const BATCH_ROWS: usize = 1024;
const SPANS_AT_ONCE: usize = 16;

/// A table on its way to new storage.
struct Move {
    old: Arc<TableDescriptor>,
    new: TableDescriptor,
    count: RowCount,
    /// The snapshot of the old storage that the new one equals.
    copied_at: Timestamp,
}

impl Changes<'_> {
    /// ALTER TABLE … SET (shards = …) and the like.
    #[boxed::future]
    pub(crate) async fn reshard(
        &mut self,
        table: &TableDescriptor,
        options: &ShardingOptions,
        only: bool,
    ) -> SqlResult<()> {
        self.store.client().require_version(ClusterVersion::SELF_SHARDING, "resharding")?;
        let layouts = self.new_layouts(table, options, only).await?;
        self.move_tables(layouts).await
    }

    /// Copies tables, each given as it is and with its new sharding.
    #[boxed::future]
    pub(crate) async fn move_tables(&mut self, layouts: Vec<(Arc<TableDescriptor>, TableDescriptor)>) -> SqlResult<()> {
        // What this transaction has written to the tables is in no snapshot, and it may hold locks that writers wait for.
        let is_online = !self.txn.kv.has_writes();
        let (mut moves, mut pins) = (Vec::new(), Vec::new());
        for (old, mut new) in layouts {
            self.check_not_waiting(&old, "ALTER TABLE")?;
            let colocated = self.colocates_indexes(&new);
            new.indexes.iter_mut().skip(1).for_each(|index| index.colocated = colocated);
            if !is_online {
                self.lock_table(&old).await?;
            }
            let (count, scanner) = self.copy_rows(&old, &mut new, &Change::None).await?;
            moves.push(Move { old, new, count, copied_at: scanner.timestamp() });
            pins.push(scanner);
        }
        if is_online {
            let mut pin = None;
            for _ in 0..ROUNDS_MAX {
                let (changed, newer) = self.catch_up(&mut moves).await?;
                pins.clear();
                pin = Some(newer);
                if changed <= FEW_CHANGES {
                    break;
                }
            }
            for table in &moves {
                self.lock_table(&table.old).await?;
            }
            self.catch_up(&mut moves).await?;
            drop(pin);
        }
        for Move { old, mut new, count, .. } in moves {
            self.replace_storage(&old, &mut new, &count)?;
            self.put_table(new)?;
        }
        Ok(())
    }

    /// The table, its partitions and the tables that stay colocated with it, each as it is and with its new sharding.
    async fn new_layouts(
        &mut self,
        table: &TableDescriptor,
        options: &ShardingOptions,
        only: bool,
    ) -> SqlResult<Vec<(Arc<TableDescriptor>, TableDescriptor)>> {
        let mut root = TableDescriptor { pending_sharding: None, ..table.clone() };
        self.set_sharding(&completed(options, table), &mut root).await?;
        let mut layouts = vec![(self.draft.table(table.oid)?, root)];
        let mut next = 0;
        while let Some((_, whole)) = layouts.get(next).cloned() {
            let partitions =
                if whole.family.is_partitioned() && !only { self.draft.partitions(&whole) } else { Vec::new() };
            for old in partitions {
                let mut new = TableDescriptor { pending_sharding: None, ..TableDescriptor::clone(&old) };
                if !share_shards(&whole, &mut new) {
                    self.set_sharding(&completed(options, &old), &mut new).await?;
                }
                layouts.push((old, new));
            }
            next += 1;
        }
        let (Sharding::Hash { group: old_group, columns: old_key, .. }, false) =
            (&table.sharding, table.family.is_partition())
        else {
            return Ok(layouts);
        };
        let moved: BTreeSet<_> = layouts.iter().map(|(old, _)| old.oid).collect();
        let is_beside = |other: &&Arc<TableDescriptor>| {
            !moved.contains(&other.oid) && matches!(&other.sharding, Sharding::Hash { group, .. } if group == old_group)
        };
        let beside: Vec<_> = self.draft.tables().filter(is_beside).map(|other| other.oid).collect();
        match layouts[0].1.sharding.clone() {
            Sharding::Hash { shards, columns, group } if columns == *old_key && options.colocate_with.is_none() => {
                for oid in beside {
                    let old = self.draft.table(oid)?;
                    self.draft.rights().check_owns(&Descriptor::Table(Arc::clone(&old)))?;
                    let Sharding::Hash { columns, .. } = old.sharding.clone() else { continue };
                    let new = TableDescriptor {
                        sharding: Sharding::Hash { shards, columns, group },
                        ..TableDescriptor::clone(&old)
                    };
                    self.notice(format!("colocated table \"{}\" is resharded too", old.name));
                    layouts.push((old, new));
                }
            }
            Sharding::Hash { group, .. } if group == *old_group => {}
            _ if beside.is_empty() => {}
            _ => self.notice(format!("table \"{}\" is no longer colocated with the tables that it was", table.name)),
        }
        Ok(layouts)
    }

    /// Brings the new storage up to now. Answers how many rows had changed, and the pin of the new snapshot.
    async fn catch_up(&mut self, moves: &mut [Move]) -> SqlResult<(usize, kv::SnapshotPin)> {
        let (_, pin) = self.txn.kv.newest_reader().await?;
        let mut changed = 0;
        for table in moves {
            let keys = changed_keys(self.store.client(), table, pin.timestamp()).await?;
            self.mirror(table, &keys, table.copied_at, false).await?;
            self.mirror(table, &keys, pin.timestamp(), true).await?;
            table.copied_at = pin.timestamp();
            changed += keys.len();
        }
        Ok((changed, pin))
    }

    /// Writes into the new storage, or deletes from it, all that the rows with these old keys at a snapshot amount to.
    async fn mirror(&mut self, table: &Move, keys: &[Bytes], at: Timestamp, writes: bool) -> SqlResult<()> {
        let reader = SnapshotReader::new(self.store.client().clone(), TxnId::default(), at.0);
        let live: Vec<ColumnId> = table.old.columns.iter().map(|column| column.id).collect();
        for keys in keys.chunks(BATCH_ROWS) {
            let found = keys.iter().cloned().zip(reader.get(keys).await?);
            let mut pending: Vec<KeyValue> = found.filter_map(|(key, value)| Some((key, value?))).collect();
            while !pending.is_empty() {
                let mut rows = take_batch(&mut pending, &live);
                expand(&reader, &mut rows, &live).await?;
                let rows = self.mirror_entries(table, rows, writes).await?;
                if writes {
                    self.write_rows(rows)?
                } else {
                    self.delete_rows(rows).await?
                }
                self.txn.kv.relieve().await?;
            }
        }
        Ok(())
    }

    /// Writes or deletes the index entries of rows. Answers the rows under their new keys.
    async fn mirror_entries(
        &mut self,
        table: &Move,
        mut rows: Vec<KeyValue>,
        writes: bool,
    ) -> SqlResult<Vec<KeyValue>> {
        let (plans, mut entries) = (self.draft.rewrite_plans(&table.new)?, Vec::new());
        let mut decoder = PartDecoder::new(&table.old, 0..table.old.columns.len())?;
        let owner = self.draft.as_owner(&table.new)?;
        let context = access::eval::Context { session: &owner.eval, params: &[] };
        for (key, value) in &mut rows {
            yield_point().await?;
            let row = decoder.decode(value)?;
            *key = crate::rewrite::rewritten_key(self.store.client(), &table.old, &table.new, row, key).await?;
            for plan in &plans {
                plan.add_entries(&table.new, (row, key), &context, &mut entries)?;
            }
            for entry in entries.drain(..) {
                if writes {
                    self.txn.kv.put_guarded(entry.key, key.clone())
                } else {
                    self.txn.kv.delete_guarded(entry.key)
                }
            }
        }
        Ok(rows)
    }

    fn write_rows(&mut self, rows: Vec<KeyValue>) -> SqlResult<()> {
        for (key, value) in rows {
            // What is still out of line belongs to dropped columns, and stays behind.
            let value = if row::pointers(&value).count() > 0 { row::without_pointers(&value)?.into() } else { value };
            let StoredRow { value, out_of_line } = StoredRow::new(self.store.client(), &key, value, &[])?;
            out_of_line.into_iter().chain([(key, value)]).for_each(|(key, value)| self.txn.kv.put_guarded(key, value));
        }
        Ok(())
    }

    /// Only the copy of a row knows the ids that its large values have got.
    async fn delete_rows(&mut self, rows: Vec<KeyValue>) -> SqlResult<()> {
        let keys: Vec<Bytes> = rows.into_iter().map(|(key, _)| key).collect();
        let copies = self.txn.kv.get_newest(&keys).await?;
        for (key, copy) in keys.into_iter().zip(copies) {
            row::pointers(&copy.unwrap_or_default())
                .for_each(|pointer| self.txn.kv.delete_guarded(pointer.key(&key).into()));
            self.txn.kv.delete_guarded(key);
        }
        Ok(())
    }
}

/// The options, with what they leave open as the table has it.
fn completed(options: &ShardingOptions, table: &TableDescriptor) -> ShardingOptions {
    let mut options = options.clone();
    if let Sharding::Hash { shards, columns, .. } = &table.sharding
        && options.colocate_with.is_none()
        && options.by_hash != Some(false)
    {
        options.by_hash = Some(true);
        options.shards.get_or_insert(*shards);
        if options.key.is_empty() {
            options.key = columns.iter().filter_map(|id| Some(table.column(*id)?.name.clone())).collect();
        }
    }
    options
}

/// The keys of the rows that were written or deleted since the table was copied.
async fn changed_keys(client: &kv::Client, table: &Move, until: Timestamp) -> SqlResult<Vec<Bytes>> {
    let too_many = || {
        let message =
            format!("more than {CHANGES_MAX} rows of table \"{}\" have changed while it was resharded", table.old.name);
        SqlError::new(SqlState::ProgramLimitExceeded, message).with_hint("Try again when fewer rows are written.")
    };
    let mut open: Vec<proto::kv::Span> =
        key::index_spans(&table.old, key::PRIMARY_INDEX).into_iter().map(wire_span).collect();
    let mut keys = Vec::new();
    while !open.is_empty() {
        let spans = open.split_off(open.len().saturating_sub(SPANS_AT_ONCE));
        let searches: Vec<_> = spans.iter().map(|span| client.changes(span, table.copied_at, until)).collect();
        for (found, rest) in futures::future::try_join_all(searches).await? {
            keys.extend(found);
            open.extend(rest);
        }
        if keys.len() > CHANGES_MAX {
            return Err(too_many());
        }
    }
    Ok(keys)
}
