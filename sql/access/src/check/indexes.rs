//! Compares secondary indexes with the entries that their rows call for.
//!
//! A sound index costs one sequential scan: the multiset hash of its entries equals that of the computed ones. Only an index that
//! differs is searched by lookups, from the rows to the entries and back. Entries are never decoded, so any bytes may be in them.

use std::sync::LazyLock;

use ahash::{AHashSet, RandomState};
use bytes::Bytes;
use catalog::{IndexDescriptor, IndexId, IndexState, Verification, key::PRIMARY_INDEX};
use kv::KeyValue;
use sql_error::SqlResult;
use types::Datum;

use super::{Problem, TableCheck, reader::LOOKUP_KEYS};
use crate::{
    bind,
    rows::{Entry, IndexPlan, PartDecoder},
};

/// Hashes of unique keys without an entry that are kept to find duplicates among them: 32 MiB at most. A duplicate beyond that is
/// named by the REINDEX that fails.
const MISSING_KEYS_MAX: usize = 1 << 20;

/// 128 bits with a secret key: neither chance nor a user makes two sets of entries look alike.
fn hash(key: &[u8], value: &[u8]) -> u128 {
    static STATES: LazyLock<[RandomState; 2]> = LazyLock::new(Default::default);
    let [first, second] = &*STATES;
    u128::from(first.hash_one((key, value))) << 64 | u128::from(second.hash_one((key, value)))
}

/// A multiset hash of entries, which does not depend on their order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Digest {
    entries: u64,
    sum: u128,
}

impl Digest {
    fn add(&mut self, key: &[u8], value: &[u8]) {
        self.entries += 1;
        self.sum = self.sum.wrapping_add(hash(key, value));
    }
}

/// The search for what is wrong with one index.
struct Search<'p> {
    plan: &'p IndexPlan,
    decoder: PartDecoder,
    missing_keys: AHashSet<u128>,
}

impl TableCheck<'_> {
    /// Which of the wanted secondary indexes differ from the rows. Skips those that are being built or store nothing.
    pub async fn differing_indexes(&mut self, wanted: impl Fn(&IndexDescriptor) -> bool) -> SqlResult<Vec<IndexId>> {
        let plans = self.plans(wanted)?;
        Ok(self.differing(plans).await?.iter().map(|plan| plan.index.id).collect())
    }

    /// Finds out how they differ.
    pub async fn check_indexes(&mut self, wanted: impl Fn(&IndexDescriptor) -> bool) -> SqlResult<()> {
        let plans = self.plans(wanted)?;
        let damaged = plans.iter().filter(|plan| plan.index.verification == Verification::Damaged);
        let mut damaged: Vec<String> = damaged.map(|plan| plan.index.name.clone()).collect();
        for plan in &self.differing(plans).await? {
            damaged.retain(|name| *name != plan.index.name);
            let before = self.findings.total();
            let decoder = self.decoder(std::slice::from_ref(plan))?;
            let mut search = Search { plan, decoder, missing_keys: AHashSet::new() };
            self.find_missing(&mut search).await?;
            self.find_strays(&mut search).await?;
            // Keys of another shape may lie between the versions of an entry, and hide it from scans alone.
            if self.findings.total() == before && self.findings.count(&plan.index.name, Problem::UnreadableIndex) {
                let detail = "A scan of the index does not return the entries that lookups find.".to_owned();
                self.findings.list((&plan.index.name, Problem::UnreadableIndex), detail, None);
            }
        }
        for name in &damaged {
            if self.findings.count(name, Problem::DisabledIndex) {
                let detail = "Queries do not use the index until it is rebuilt.".to_owned();
                self.findings.list((name, Problem::DisabledIndex), detail, None);
            }
        }
        Ok(())
    }

    fn plans(&self, wanted: impl Fn(&IndexDescriptor) -> bool) -> SqlResult<Vec<IndexPlan>> {
        let bind = |text: &str| bind::row_expression(self.catalog, self.context.session, self.table, text);
        let complete = |index: &&IndexDescriptor| index.is_stored() && index.state == IndexState::Ready;
        let indexes = self.table.indexes.iter().skip(1).filter(complete).filter(|index| wanted(index));
        indexes.map(|index| IndexPlan::of(self.table, index, &bind)).collect()
    }

    /// Decodes what entries are made of, and the primary key, which names a row in a finding.
    fn decoder(&self, plans: &[IndexPlan]) -> SqlResult<PartDecoder> {
        let key = self.table.primary().columns.iter().filter_map(|key| self.table.position(key.column));
        PartDecoder::new(self.table, plans.iter().flat_map(|plan| plan.columns(self.table)).chain(key))
    }

    /// The entries that a row should have, each once.
    fn entries(&self, plan: &IndexPlan, row_key: &[u8], row: &[Datum]) -> SqlResult<Vec<Entry>> {
        let mut entries = Vec::new();
        plan.add_entries(self.table, (row, row_key), &self.context, &mut entries)?;
        entries.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        entries.dedup();
        Ok(entries)
    }

    async fn differing(&mut self, plans: Vec<IndexPlan>) -> SqlResult<Vec<IndexPlan>> {
        if plans.is_empty() {
            return Ok(plans);
        }
        let (mut decoder, mut expected) = (self.decoder(&plans)?, vec![Digest::default(); plans.len()]);
        let mut rows = self.reader.scan(self.table, PRIMARY_INDEX).await?;
        while let Some((row_key, row)) = self.reader.next_row(&mut rows, &mut decoder).await? {
            for (plan, digest) in plans.iter().zip(&mut expected) {
                self.entries(plan, &row_key, &row)?.iter().for_each(|entry| digest.add(&entry.key, &row_key));
            }
        }
        let mut differing = Vec::new();
        for (plan, expected) in plans.into_iter().zip(expected) {
            let (mut entries, mut stored) = (self.reader.scan(self.table, plan.index.id).await?, Digest::default());
            while let Some((key, value)) = self.reader.next(&mut entries).await? {
                stored.add(&key, &value);
            }
            if stored != expected {
                differing.push(plan);
            }
        }
        Ok(differing)
    }

    /// Looks up the entries of every row.
    async fn find_missing(&mut self, search: &mut Search<'_>) -> SqlResult<()> {
        let (mut rows, mut wanted) = (self.reader.scan(self.table, PRIMARY_INDEX).await?, Vec::new());
        while let Some((row_key, row)) = self.reader.next_row(&mut rows, &mut search.decoder).await? {
            for entry in self.entries(search.plan, &row_key, &row)? {
                wanted.push((entry, row_key.clone()));
                if wanted.len() == LOOKUP_KEYS {
                    self.look_up_entries(search, std::mem::take(&mut wanted)).await?;
                }
            }
        }
        self.look_up_entries(search, wanted).await
    }

    async fn look_up_entries(&mut self, search: &mut Search<'_>, wanted: Vec<(Entry, Bytes)>) -> SqlResult<()> {
        let keys: Vec<Bytes> = wanted.iter().map(|(entry, _)| entry.key.clone()).collect();
        let found = self.reader.get(&keys).await?;
        for ((entry, row_key), stored) in wanted.into_iter().zip(found) {
            if stored.as_ref() == Some(&row_key) {
                continue;
            }
            let is_duplicate = entry.unique && self.is_duplicate(search, &entry, stored).await?;
            for problem in is_duplicate.then_some(Problem::DuplicateKey).into_iter().chain([Problem::MissingEntry]) {
                if self.findings.count(&search.plan.index.name, problem) {
                    self.list_row(search, problem, &row_key).await?;
                }
            }
        }
        Ok(())
    }

    /// Whether another row has the same unique key: the one that `holder` names, or an earlier one that lacks its entry too.
    async fn is_duplicate(&mut self, search: &mut Search<'_>, entry: &Entry, holder: Option<Bytes>) -> SqlResult<bool> {
        if let Some(holder) = holder
            && let Some(row) = self.reader.row(self.table, &mut search.decoder, &holder).await?
            && self.entries(search.plan, &holder, &row)?.contains(entry)
        {
            return Ok(true);
        }
        let hash = hash(&entry.key, &[]);
        let is_known = search.missing_keys.contains(&hash);
        if search.missing_keys.len() < MISSING_KEYS_MAX {
            search.missing_keys.insert(hash);
        }
        Ok(is_known)
    }

    async fn list_row(&mut self, search: &mut Search<'_>, problem: Problem, row_key: &Bytes) -> SqlResult<()> {
        let (row, index) = (self.row_again(&mut search.decoder, row_key).await?, &search.plan.index);
        let key = self.findings.key_name(index, &row, &search.plan.computed(&row, &self.context)?);
        let name = self.findings.row_name((row_key, &row));
        let detail = match problem {
            Problem::DuplicateKey => format!("Key{key} of {name} is also that of another row."),
            _ => format!("The index lacks the key{key} of {name}."),
        };
        self.findings.list((&index.name, problem), detail, Some((row_key, &row)));
        Ok(())
    }

    /// Looks up the row of every entry.
    async fn find_strays(&mut self, search: &mut Search<'_>) -> SqlResult<()> {
        let (mut entries, mut stored) = (self.reader.scan(self.table, search.plan.index.id).await?, Vec::new());
        while let Some(entry) = self.reader.next(&mut entries).await? {
            stored.push(entry);
            if stored.len() == LOOKUP_KEYS {
                self.look_up_rows(search, std::mem::take(&mut stored)).await?;
            }
        }
        self.look_up_rows(search, stored).await
    }

    async fn look_up_rows(&mut self, search: &mut Search<'_>, stored: Vec<KeyValue>) -> SqlResult<()> {
        let keys: Vec<Bytes> = stored.iter().map(|(_, row_key)| row_key.clone()).collect();
        let (found, name) = (self.reader.rows_at(self.table, &keys).await?, &search.plan.index.name);
        for ((key, row_key), value) in stored.into_iter().zip(found) {
            let mut row = None;
            if let Some(value) = value {
                let row = row.insert(self.reader.decode(&mut search.decoder, &row_key, value).await?);
                if self.entries(search.plan, &row_key, row)?.iter().any(|entry| entry.key == key) {
                    continue;
                }
            }
            if self.findings.count(name, Problem::StrayEntry) {
                let detail = match row.map(|row| self.findings.row_name((&row_key, &row))) {
                    Some(row) => format!("An entry points to {row}, which has no such key."),
                    None => "An entry points to no row.".to_owned(),
                };
                self.findings.list((name, Problem::StrayEntry), detail, None);
            }
        }
        Ok(())
    }
}
