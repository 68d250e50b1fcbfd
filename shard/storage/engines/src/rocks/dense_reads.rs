//! Point reads of many keys that lie close together, as a large UPDATE or DELETE locks them.
//!
//! A seek searches every level anew, and costs about as much as twenty steps from one entry to the next.

use std::sync::Arc;

use rocksdb::DB;
use storage::{Cursor, Entry};

use super::view::RocksCursor;
use crate::newest::is_same_key;

/// Steps that each key adds to the budget, and those that it starts with.
const STEPS_PER_KEY: usize = 16;
const FIRST_STEPS: usize = 64;

/// As [`storage::Engine::first_versions`], in one pass. `None` if the keys are not ascending or too far apart, and after a failure,
/// which seeks will meet again.
pub(super) fn first_versions(db: &Arc<DB>, version_keys: &[Vec<u8>]) -> Option<Vec<Option<Entry>>> {
    if !version_keys.is_sorted() {
        return None;
    }
    let mut cursor = RocksCursor::for_steps(db);
    let mut more = cursor.seek(version_keys.first()?).ok()?;
    let (mut found, mut budget) = (Vec::with_capacity(version_keys.len()), FIRST_STEPS);
    for key in version_keys {
        budget += STEPS_PER_KEY;
        while more && cursor.key() < &key[..] {
            budget = budget.checked_sub(1)?;
            more = cursor.next().ok()?;
        }
        found.push((more && is_same_key(cursor.key(), key)).then(|| (cursor.key().to_vec(), cursor.value().to_vec())));
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use storage::{Batch, Cf, Engine};

    use super::*;
    use crate::{EngineOptions, rocks::RocksEngine};

    fn version(key: u32, suffix: u64) -> Vec<u8> {
        [&key.to_be_bytes()[..], &suffix.to_be_bytes()].concat()
    }

    #[test]
    fn steps_find_what_seeks_do_and_give_up_where_keys_are_far_apart() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let engine = RocksEngine::open(directory.path(), &EngineOptions::default()).expect("it opens");
        for suffix in [1, 3] {
            let entries = (0..9000).filter(|key| key % 7 != 0).map(|key| (version(key, suffix), vec![key as u8]));
            engine.write(&Batch::of_entries(Cf::Data, entries)).expect("a write");
            engine.flush().expect("a flush");
        }
        let mut collected = Batch::default();
        (5000..5100).for_each(|key| [1, 3].into_iter().for_each(|at| collected.delete(Cf::Data, version(key, at))));
        engine.write(&collected).expect("a write");
        for (first, distance, is_stepped) in [(0, 1, true), (8900, 3, true), (0, 40, false), (4950, 2, false)] {
            let keys: Vec<_> = (0..100).map(|at| version(first + at * distance, u64::from(at % 5))).collect();
            let sought: Vec<_> = keys.iter().map(|key| engine.first_version(key).expect("a read")).collect();
            assert_eq!(first_versions(&engine.db, &keys).is_some(), is_stepped, "from {first} by {distance}");
            assert_eq!(engine.first_versions(&keys).expect("a read"), sought);
        }
    }
}
