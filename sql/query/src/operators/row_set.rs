//! A hash set of rows that answers `row IN (rows)` in SQL's three-valued logic.
//!
//! Two rows are unequal if they differ in a column in which neither is NULL. Otherwise they are equal if neither has a NULL, and
//! their comparison is unknown if one has. So rows are grouped by which of their columns are NULL, and a probe is looked up in
//! each group by the columns that both have. A probe with all columns of a group is a hash look-up; one with fewer is a binary
//! search in an index on those columns, which is built when it is first needed.
//!
//! A row's key has a field for each column: a length (u32) and the value's canonical bytes. The field of a NULL is empty, and that
//! of a value never is.

use std::{cmp::Ordering, collections::BTreeMap, sync::Arc};

use ahash::AHashSet;
use parking_lot::Mutex;
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, ordered::write_value};

/// Indexes of one group: enough for every subset of three columns. Probes that would need another one scan the group.
const INDEXES_MAX: usize = 6;

/// Bytes that the allocator and the hash table add to a key.
const KEY_OVERHEAD: usize = 56;

/// Bytes of a field's length.
const LENGTH_BYTES: usize = size_of::<u32>();

type Key = Arc<[u8]>;

/// Distinct rows, NULLs included.
pub(super) struct RowSet {
    /// The type that each column is encoded as.
    types: Vec<Oid>,
    /// By whether each column is NULL, so the rows without a NULL come first. No group is empty.
    groups: BTreeMap<Vec<bool>, Group>,
}

/// Rows with NULLs in the same columns.
#[derive(Default)]
struct Group {
    keys: AHashSet<Key>,
    indexes: Mutex<Vec<Index>>,
}

/// The keys of a group, sorted by some columns.
struct Index {
    /// Whether each column is left out.
    ignored: Vec<bool>,
    keys: Vec<Key>,
}

impl RowSet {
    pub(super) fn new(types: Vec<Oid>, rows: Vec<Vec<Datum>>) -> SqlResult<Self> {
        let mut groups: BTreeMap<Vec<bool>, Group> = BTreeMap::new();
        let mut key = Vec::new();
        for row in rows {
            let nulls: Vec<bool> = row.iter().take(types.len()).map(Datum::is_null).collect();
            encode(&types, &row, &nulls, &mut key)?;
            groups.entry(nulls).or_default().keys.insert(Key::from(key.as_slice()));
        }
        Ok(Self { types, groups })
    }

    /// Estimated bytes held, with the indexes that probes may yet need.
    pub(super) fn bytes(&self) -> usize {
        let indexes = match self.types.len() {
            0 | 1 => 0,
            2 => 2,
            _ => INDEXES_MAX,
        };
        let keys = self.groups.values().flat_map(|group| group.keys.iter());
        keys.map(|key| key.len() + KEY_OVERHEAD + indexes * size_of::<Key>()).sum()
    }

    /// Whether some row equals the probe; `None` if that is unknown.
    pub(super) fn contains(&self, probe: &[Datum]) -> SqlResult<Option<bool>> {
        let mut key = Vec::with_capacity(16 * probe.len());
        for (nulls, group) in &self.groups {
            let ignored: Vec<bool> = nulls.iter().zip(probe).map(|(null, value)| *null || value.is_null()).collect();
            encode(&self.types, probe, &ignored, &mut key)?;
            let found =
                if ignored == *nulls { group.keys.contains(key.as_slice()) } else { group.search(&key, &ignored) };
            if found {
                // Only the first group can hold an equal row, so no later one changes the answer.
                return Ok(if ignored.contains(&true) { None } else { Some(true) });
            }
        }
        Ok(Some(false))
    }
}

impl Group {
    /// Whether some key equals this one in the columns that are not ignored.
    fn search(&self, key: &[u8], ignored: &[bool]) -> bool {
        if !ignored.contains(&false) {
            return true;
        }
        let mut indexes = self.indexes.lock();
        if indexes.len() < INDEXES_MAX && !indexes.iter().any(|index| index.ignored == ignored) {
            let mut keys: Vec<Key> = self.keys.iter().cloned().collect();
            keys.sort_unstable_by(|a, b| order(a, b, ignored));
            indexes.push(Index { ignored: ignored.to_vec(), keys });
        }
        match indexes.iter().find(|index| index.ignored == ignored) {
            Some(index) => index.keys.binary_search_by(|other| order(other, key, ignored)).is_ok(),
            None => self.keys.iter().any(|other| order(other, key, ignored).is_eq()),
        }
    }
}

/// Makes `key` the key of a row, with NULLs in the ignored columns. The others must not be NULL.
fn encode(types: &[Oid], row: &[Datum], ignored: &[bool], key: &mut Vec<u8>) -> SqlResult<()> {
    key.clear();
    for ((oid, value), is_ignored) in types.iter().zip(row).zip(ignored) {
        let start = key.len() + LENGTH_BYTES;
        key.resize(start, 0);
        if !*is_ignored {
            write_value(SqlType::new(*oid), value, key)?;
            let length = (key.len() - start) as u32;
            key[start - LENGTH_BYTES..start].copy_from_slice(&length.to_be_bytes());
        }
    }
    Ok(())
}

/// The order of two keys by the columns that are not ignored.
fn order(a: &[u8], b: &[u8], ignored: &[bool]) -> Ordering {
    let compared = fields(a).zip(fields(b)).zip(ignored).filter(|(_, is_ignored)| !**is_ignored);
    compared.map(|((a, b), _)| a.cmp(b)).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

/// The canonical bytes of each column of a key.
fn fields(mut key: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = key.split_first_chunk::<LENGTH_BYTES>()?;
        let (field, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        key = rest;
        Some(field)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Four columns have more subsets than a group has indexes.
    const COLUMNS: u32 = 4;

    /// Every row of NULLs, ones and twos.
    fn all_rows() -> Vec<Vec<Option<i32>>> {
        let value = |number: i32, column: u32| Some(number / 3_i32.pow(column) % 3).filter(|digit| *digit > 0);
        (0..3_i32.pow(COLUMNS)).map(|number| (0..COLUMNS).map(|column| value(number, column)).collect()).collect()
    }

    fn datums(row: &[Option<i32>]) -> Vec<Datum> {
        row.iter().map(|value| value.map_or(Datum::Null, Datum::Int4)).collect()
    }

    fn equal(a: &[Option<i32>], b: &[Option<i32>]) -> Option<bool> {
        let differ = a.iter().zip(b).any(|(a, b)| a.is_some() && b.is_some() && a != b);
        (differ || a.iter().chain(b).all(Option::is_some)).then_some(!differ)
    }

    #[test]
    fn look_ups_answer_as_comparing_each_row_does() {
        let all = all_rows();
        for first in 0..all.len() {
            let rows: Vec<Vec<Option<i32>>> = all.iter().skip(first).step_by(first % 29 + 1).take(5).cloned().collect();
            let types = vec![Oid::INT8; COLUMNS as usize];
            let set = RowSet::new(types, rows.iter().map(|row| datums(row)).collect()).expect("integers have keys");
            for probe in &all {
                let each: Vec<Option<bool>> = rows.iter().map(|row| equal(row, probe)).collect();
                let expected = [Some(true), None].into_iter().find(|answer| each.contains(answer));
                let found = set.contains(&datums(probe)).expect("integers have keys");
                assert_eq!(found, expected.unwrap_or(Some(false)), "{probe:?} in {rows:?}");
            }
        }
    }
}
