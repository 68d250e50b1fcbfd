//! The newest versions of keys that were read lately, so that most points are read without a search in the tree.
//!
//! # Invariants
//! * What is kept of a key is its newest version, at any moment at which no write of the key is under way.
//! * A write takes out what it touches before it begins. Until it has ended, nothing that was read meanwhile is put in.

use std::sync::Arc;

use ahash::RandomState;
use parking_lot::Mutex;
use quick_cache::{Weighter, sync::Cache};
use storage::{Batch, Cf, Entry, Operation, Result};

/// Groups of keys that are guarded together. Reads and writes that meet in one by accident only cost a search.
const STRIPES: usize = 1024;
/// Bytes that an entry takes beside its key and value.
const ENTRY_BYTES: usize = 96;
/// Bytes of a usual entry; tells the cache how many to expect.
const USUAL_BYTES: usize = 256;

type Suffix = [u8; Cf::VERSION_SUFFIX];
/// Suffixes are inverted timestamps: no version sorts before this one.
const FIRST: Suffix = [0; Cf::VERSION_SUFFIX];

pub(crate) struct Newest {
    kept: Cache<Box<[u8]>, Kept, Weight>,
    stripes: Box<[Mutex<Stripe>]>,
    hasher: RandomState,
}

#[derive(Clone)]
struct Kept {
    suffix: Suffix,
    value: Arc<[u8]>,
}

#[derive(Clone)]
struct Weight;

impl Weighter<Box<[u8]>, Kept> for Weight {
    fn weight(&self, key: &Box<[u8]>, kept: &Kept) -> u64 {
        (key.len() + kept.value.len() + ENTRY_BYTES) as u64
    }
}

#[derive(Clone, Copy, Default)]
struct Stripe {
    /// Writes under way.
    writing: u32,
    /// Writes that have ended.
    written: u64,
}

/// What is kept of a key.
enum Known {
    /// The version that is looked for.
    Found(Entry),
    /// A newer one, as its newest.
    Newer,
    Nothing,
}

/// A stripe as it was before something was read.
struct Watch {
    stripe: usize,
    written: u64,
}

impl Newest {
    /// Keeps versions of up to so many bytes.
    pub(crate) fn new(bytes: usize) -> Self {
        Self {
            kept: Cache::with_weighter((bytes / USUAL_BYTES).max(1), bytes as u64, Weight),
            stripes: (0..STRIPES).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
        }
    }

    /// The first version at or after `version_key`: from here, or else as `seek` finds it in the engine.
    pub(crate) fn first_version(
        &self,
        version_key: &[u8],
        seek: impl Fn(&[u8]) -> Result<Option<Entry>>,
    ) -> Result<Option<Entry>> {
        match self.known(version_key) {
            Known::Found(newest) => return Ok(Some(newest)),
            Known::Newer => return seek(version_key),
            Known::Nothing => {}
        }
        // The newest version is nearly always the one that is looked for, and worth keeping.
        let watch = self.watch(version_key);
        let before = before_all(version_key);
        match seek(&before)? {
            Some(newest) => {
                if let Some(watch) = watch {
                    self.keep(&watch, &newest);
                }
                if newest.0[..] >= *version_key {
                    return Ok(Some(newest));
                }
            }
            None if before == version_key => return Ok(None),
            // A longer key may stand before the version.
            None => {}
        }
        seek(version_key)
    }

    fn known(&self, version_key: &[u8]) -> Known {
        let Some((key, wanted)) = split(version_key) else { return Known::Nothing };
        match self.kept.get(key) {
            None => Known::Nothing,
            Some(kept) if kept.suffix < *wanted => Known::Newer,
            Some(kept) => Known::Found(([key, &kept.suffix[..]].concat(), kept.value.to_vec())),
        }
    }

    /// To be called before the newest version of a key is read, to `keep` it. One that is being written cannot be kept.
    fn watch(&self, version_key: &[u8]) -> Option<Watch> {
        let (key, _) = split(version_key)?;
        let stripe = self.stripe_of(key);
        let Stripe { writing, written } = *self.stripes[stripe].lock();
        (writing == 0).then_some(Watch { stripe, written })
    }

    /// Keeps what was read under a watch, unless something was written meanwhile.
    fn keep(&self, watch: &Watch, (version_key, value): &Entry) {
        let Some((key, suffix)) = split(version_key) else { return };
        let stripe = self.stripes[watch.stripe].lock();
        if stripe.writing == 0 && stripe.written == watch.written {
            self.kept.insert(key.into(), Kept { suffix: *suffix, value: value.as_slice().into() });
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
        let begin = |stripe| Touched { stripe, written: self.begin(stripe), replacement: None };
        let touched = (0..STRIPES).map(begin).collect();
        self.kept.clear();
        Writing { newest: self, touched, done: false }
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
        let replaced = self.newest.kept.remove(key).filter(|(_, kept)| *suffix <= kept.suffix);
        let replacement = replaced.and(value).map(|value| (key, suffix, value));
        self.touched.push(Touched { stripe, written, replacement });
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        for Touched { stripe, written, replacement } in &self.touched {
            let mut stripe = self.newest.stripes[*stripe].lock();
            stripe.writing -= 1;
            stripe.written += 1;
            let was_alone = stripe.writing == 0 && stripe.written == written + 1;
            if let Some((key, suffix, value)) = replacement.filter(|_| self.done && was_alone) {
                self.newest.kept.insert(key.into(), Kept { suffix: *suffix, value: value.into() });
            }
        }
    }
}

/// Sorts before every version of the same key.
fn before_all(version_key: &[u8]) -> Vec<u8> {
    split(version_key).map_or_else(|| version_key.to_vec(), |(key, _)| [key, &FIRST[..]].concat())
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
