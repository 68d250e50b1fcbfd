//! The newest versions of keys that were read lately, so that most points are read without a search in the engine.
//!
//! # Invariants
//! * What is kept of a key is its newest version, or that it has none, at any moment at which no write of the key is under way.
//! * A write takes out what it touches before it begins. Until it has ended, nothing that was read meanwhile is put in.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::SeqCst},
};

use ahash::RandomState;
use parking_lot::Mutex;
use quick_cache::{Weighter, sync::Cache};
use storage::{Batch, Cf, Cursor, Entry, Operation, Result, disk_waits};

/// Keys of one read beyond which it passes the cache by, as a scan does.
const KEYS_MAX: usize = 64;
/// Groups of keys that are guarded together. Reads and writes that meet in one by accident only cost a search.
const STRIPES: usize = 1024;
/// Bytes that an entry takes beside its key and value.
const ENTRY_BYTES: usize = 96;
/// Bytes of a usual entry; tells the cache how many to expect.
const USUAL_BYTES: usize = 256;
/// What is read beyond a key that was missing, counted as entries are here: a page of PostgreSQL's.
const READ_AHEAD_BYTES: usize = 8 << 10;
/// The part of the cache, in eighths, that reading ahead may fill. The cache is divided, and its parts fill unevenly.
const READ_AHEAD_EIGHTHS: u64 = 7;

type Suffix = [u8; Cf::VERSION_SUFFIX];
/// Suffixes are inverted timestamps: no version sorts before this one.
const FIRST: Suffix = [0; Cf::VERSION_SUFFIX];

/// The versions in an engine, past this cache.
pub(crate) trait StoredVersions {
    /// As [`storage::Engine::first_version`].
    fn seek(&self, version_key: &[u8]) -> Result<Option<Entry>>;

    /// As [`storage::Engine::first_versions`].
    fn seek_all(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>>;

    /// A cursor over all versions as they are now, whose steps are cheap or fail. Without one nothing is read ahead.
    fn bounded_cursor(&self) -> Option<Box<dyn Cursor>> {
        None
    }
}

pub(crate) struct Newest {
    kept: Cache<Box<[u8]>, Kept, Weight>,
    stripes: Box<[Mutex<Stripe>]>,
    hasher: RandomState,
    /// Searches that have begun.
    searches: AtomicU64,
}

/// `None` if the key has no version.
type Kept = Option<Version>;

#[derive(Clone)]
struct Version {
    suffix: Suffix,
    value: Arc<[u8]>,
}

#[derive(Clone)]
struct Weight;

impl Weighter<Box<[u8]>, Kept> for Weight {
    fn weight(&self, key: &Box<[u8]>, kept: &Kept) -> u64 {
        (key.len() + kept.as_ref().map_or(0, |version| version.value.len()) + ENTRY_BYTES) as u64
    }
}

#[derive(Clone, Copy, Default)]
struct Stripe {
    /// Writes under way.
    writing: u32,
    /// Writes that have ended.
    written: u64,
    /// Searches that had begun when the last write ended. All others see it.
    searches_before: u64,
}

/// The number of a search, taken before it reads anything.
#[derive(Clone, Copy)]
struct Search(u64);

impl Newest {
    /// Keeps versions of up to so many bytes.
    pub(crate) fn new(bytes: usize) -> Self {
        Self {
            kept: Cache::with_weighter((bytes / USUAL_BYTES).max(1), bytes as u64, Weight),
            stripes: (0..STRIPES).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
            searches: AtomicU64::new(0),
        }
    }

    /// The first version at or after `version_key`: from here, or else from the engine.
    pub(crate) fn first_version(&self, version_key: &[u8], stored: &impl StoredVersions) -> Result<Option<Entry>> {
        let Some((key, wanted)) = split(version_key) else { return stored.seek(version_key) };
        match self.kept.get(key) {
            Some(None) => return Ok(None),
            Some(Some(newest)) if newest.suffix < *wanted => return stored.seek(version_key),
            Some(Some(newest)) => return Ok(Some(([key, &newest.suffix[..]].concat(), newest.value.to_vec()))),
            None => {}
        }
        // The newest version is nearly always the one that is looked for, and worth keeping.
        let (search, waits) = (Search(self.searches.fetch_add(1, SeqCst)), disk_waits());
        match stored.seek(&[key, &FIRST[..]].concat())? {
            Some(newest) => {
                self.keep_version(search, &newest.0, &newest.1);
                // Nobody asked for the neighbours, so they are not worth a wait for the disk.
                if disk_waits() == waits && self.has_room() {
                    self.read_ahead(search, &newest.0, stored);
                }
                if newest.0[..] >= *version_key {
                    return Ok(Some(newest));
                }
            }
            // Who asks for the newest version is about to write the key, and then to read it.
            None if *wanted == FIRST => {
                self.keep(search, key, None);
                return Ok(None);
            }
            // A longer key may stand before the version.
            None => {}
        }
        stored.seek(version_key)
    }

    /// The same for several keys.
    pub(crate) fn first_versions(
        &self,
        version_keys: &[Vec<u8>],
        stored: &impl StoredVersions,
    ) -> Result<Vec<Option<Entry>>> {
        if version_keys.len() > KEYS_MAX {
            return stored.seek_all(version_keys);
        }
        version_keys.iter().map(|version_key| self.first_version(version_key, stored)).collect()
    }

    /// What is read ahead never pushes out what was asked for.
    fn has_room(&self) -> bool {
        self.kept.weight() < self.kept.capacity() / 8 * READ_AHEAD_EIGHTHS
    }

    /// Keeps the keys after one, up to the next that is kept: a step costs a fraction of a search. A failure only ends it.
    fn read_ahead(&self, search: Search, version_key: &[u8], stored: &impl StoredVersions) -> Option<()> {
        let mut cursor = stored.bounded_cursor()?;
        let (mut previous, mut left) = (version_key.to_vec(), READ_AHEAD_BYTES);
        let mut more = cursor.seek(version_key).ok()?;
        while more {
            left = left.checked_sub(cursor.key().len() + cursor.value().len() + ENTRY_BYTES)?;
            let key = without_version(cursor.key());
            if !previous.starts_with(key) {
                if self.kept.contains_key(key) {
                    break;
                }
                self.keep_version(search, cursor.key(), cursor.value());
            }
            cursor.key().clone_into(&mut previous);
            more = cursor.next().ok()?;
        }
        Some(())
    }

    fn keep_version(&self, search: Search, version_key: &[u8], value: &[u8]) {
        if let Some((key, suffix)) = split(version_key) {
            self.keep(search, key, Some(Version { suffix: *suffix, value: value.into() }));
        }
    }

    /// Keeps what a search has found, unless it may have missed a write.
    fn keep(&self, search: Search, key: &[u8], kept: Kept) {
        let stripe = self.stripes[self.stripe_of(key)].lock();
        if stripe.writing == 0 && stripe.searches_before <= search.0 {
            self.kept.insert(key.into(), kept);
        }
    }

    /// To be called before a batch is written; the write ends when the answer is dropped.
    pub(crate) fn write<'n>(&'n self, batch: &'n Batch) -> Writing<'n> {
        let touched = Vec::with_capacity(batch.len());
        let mut writing = Writing { newest: self, touched, done: false };
        for operation in batch.operations() {
            match operation {
                Operation::Put(Cf::Data, version_key, value) => writing.touch(version_key, Some(value)),
                Operation::Delete(Cf::Data, version_key) => writing.touch(version_key, None),
                Operation::DeleteRange(Cf::Data, ..) => {
                    drop(writing);
                    return self.write_anything();
                }
                Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
            }
        }
        writing
    }

    /// The same for a write that may touch any key.
    pub(crate) fn write_anything(&self) -> Writing<'_> {
        let writing = self.begin_everywhere();
        self.kept.clear();
        writing
    }

    /// The same for a write of very many versions, of which none is to be kept.
    pub(crate) fn write_many<'k>(&self, version_keys: impl Iterator<Item = &'k [u8]>) -> Writing<'_> {
        let writing = self.begin_everywhere();
        if !self.kept.is_empty() {
            version_keys.for_each(|version_key| drop(self.kept.remove(without_version(version_key))));
        }
        writing
    }

    fn begin_everywhere(&self) -> Writing<'_> {
        let begin = |stripe| Touched { stripe, written: self.begin(stripe), replacement: None };
        Writing { newest: self, touched: (0..STRIPES).map(begin).collect(), done: false }
    }

    fn stripe_of(&self, key: &[u8]) -> usize {
        self.hasher.hash_one(key) as usize % STRIPES
    }

    fn begin(&self, stripe: usize) -> u64 {
        let mut stripe = self.stripes[stripe].lock();
        stripe.writing += 1;
        stripe.written
    }
}

/// A write under way.
pub(crate) struct Writing<'n> {
    newest: &'n Newest,
    touched: Vec<Touched<'n>>,
    done: bool,
}

struct Touched<'n> {
    stripe: usize,
    /// Writes that had ended in the stripe before.
    written: u64,
    /// What takes the place of the version that was kept.
    replacement: Option<(&'n [u8], &'n Suffix, &'n [u8])>,
}

impl<'n> Writing<'n> {
    /// Says that the write has succeeded: who reads the keys next finds the new versions kept where old ones were.
    pub(crate) fn succeeded(mut self) {
        self.done = true;
    }

    fn touch(&mut self, version_key: &'n [u8], value: Option<&'n [u8]>) {
        let Some((key, suffix)) = split(version_key) else { return };
        let stripe = self.newest.stripe_of(key);
        let written = self.newest.begin(stripe);
        let is_newest = |(_, kept): &(_, Kept)| kept.as_ref().is_none_or(|kept| *suffix <= kept.suffix);
        let replaced = self.newest.kept.remove(key).filter(is_newest);
        let replacement = replaced.and(value).map(|value| (key, suffix, value));
        self.touched.push(Touched { stripe, written, replacement });
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        let searches = self.newest.searches.load(SeqCst);
        for Touched { stripe, written, replacement } in &self.touched {
            let mut stripe = self.newest.stripes[*stripe].lock();
            stripe.writing -= 1;
            stripe.written += 1;
            stripe.searches_before = stripe.searches_before.max(searches);
            let was_alone = stripe.writing == 0 && stripe.written == written + 1;
            if let Some((key, suffix, value)) = replacement.filter(|_| self.done && was_alone) {
                self.newest.kept.insert(key.into(), Some(Version { suffix: *suffix, value: value.into() }));
            }
        }
    }
}

fn split(version_key: &[u8]) -> Option<(&[u8], &Suffix)> {
    version_key.split_last_chunk()
}

pub(crate) fn without_version(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(Cf::VERSION_SUFFIX)]
}

/// Whether two keys differ at most in their versions.
pub(crate) fn is_same_key(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && without_version(one) == without_version(other)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use storage::{Engine, MemoryEngine, Span};

    use super::*;

    /// Counts its searches, and lets a test write between the making of a cursor and its steps.
    #[derive(Default)]
    struct Counting<'t> {
        engine: MemoryEngine,
        seeks: Cell<u32>,
        meanwhile: Option<&'t dyn Fn(&MemoryEngine)>,
    }

    impl StoredVersions for Counting<'_> {
        fn seek(&self, version_key: &[u8]) -> Result<Option<Entry>> {
            self.seeks.update(|seeks| seeks + 1);
            self.engine.first_version(version_key)
        }

        fn seek_all(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
            version_keys.iter().map(|version_key| self.seek(version_key)).collect()
        }

        fn bounded_cursor(&self) -> Option<Box<dyn Cursor>> {
            let cursor = self.engine.cursor(Cf::Data, &Span::default()).ok();
            self.meanwhile.inspect(|write| write(&self.engine));
            cursor
        }
    }

    fn version_key(number: u32, ts: u64) -> Vec<u8> {
        [&number.to_be_bytes()[..], &(!ts).to_be_bytes()].concat()
    }

    fn write(cache: &Newest, engine: &MemoryEngine, numbers: std::ops::Range<u32>, ts: u8) {
        let batch = Batch::of_entries(Cf::Data, numbers.map(|number| (version_key(number, ts.into()), vec![ts])));
        let writing = cache.write(&batch);
        engine.write(&batch).expect("a write");
        writing.succeeded();
    }

    fn read(cache: &Newest, stored: &Counting<'_>, number: u32) -> Option<u8> {
        cache.first_version(&version_key(number, u64::MAX), stored).expect("a read").map(|(_, value)| value[0])
    }

    #[test]
    fn a_miss_brings_its_neighbours_until_the_cache_is_nearly_full() {
        let (cache, stored) = (Newest::new(1 << 20), Counting::default());
        [1, 2].into_iter().for_each(|ts| write(&cache, &stored.engine, 0..20_000, ts));
        assert!((0..3700).all(|number| read(&cache, &stored, number) == Some(2)));
        // Two versions of 37 keys are read at a time.
        assert!(stored.seeks.get() <= 100, "{}", stored.seeks.get());
        assert!((3700..19_000).all(|number| read(&cache, &stored, number) == Some(2)));
        stored.seeks.take();
        assert!((19_000..20_000).all(|number| read(&cache, &stored, number) == Some(2)));
        assert_eq!(stored.seeks.get(), 1000);
    }

    #[test]
    fn a_new_key_is_searched_for_once() {
        let (cache, stored) = (Newest::new(1 << 20), Counting::default());
        assert_eq!([read(&cache, &stored, 7), read(&cache, &stored, 7)], [None, None]);
        write(&cache, &stored.engine, 7..8, 1);
        assert_eq!((read(&cache, &stored, 7), stored.seeks.get()), (Some(1), 1));
    }

    #[test]
    fn a_neighbour_that_is_written_while_it_is_read_ahead_is_not_kept() {
        let cache = Newest::new(1 << 20);
        let meanwhile = |engine: &MemoryEngine| write(&cache, engine, 1..2, 2);
        let stored = Counting { meanwhile: Some(&meanwhile), ..Counting::default() };
        write(&cache, &stored.engine, 0..2, 1);
        assert_eq!([read(&cache, &stored, 0), read(&cache, &stored, 1)], [Some(1), Some(2)]);
    }
}
