//! An engine on a simulated disk: after a crash it holds what the last flush held and some of the writes after it, in order.
//!
//! Ingested files are there after a crash at once, whatever was written before them.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use storage::{Batch, Cf, Cursor, Engine, Entry, MemoryEngine, Result, Snapshot, Source, Span};

use crate::medium::{Damage, Medium};

/// Something that changed the engine.
#[derive(Clone)]
enum Change {
    Write(Batch),
    Ingest(Batch),
}

impl Change {
    fn batch(&self) -> &Batch {
        match self {
            Self::Write(batch) | Self::Ingest(batch) => batch,
        }
    }
}

/// What a crash leaves in any case, and what came after that.
#[derive(Default)]
struct Durable {
    flushed: MemoryEngine,
    unflushed: Vec<Change>,
}

/// The engine of one life of a node.
#[derive(Default)]
pub(crate) struct DiskEngine {
    now: MemoryEngine,
    durable: Mutex<Durable>,
    medium: Mutex<Medium>,
}

impl DiskEngine {
    /// What is left after a crash: of the writes since the last flush the first ones, as many as `keep` says of how many.
    pub(crate) fn crashed(&self, keep: impl FnOnce(usize) -> usize) -> Arc<Self> {
        let durable = self.durable.lock();
        let kept = keep(durable.unflushed.len());
        let medium = Mutex::new(self.medium.lock().clone());
        let left = Self { now: copy(&durable.flushed), durable: Mutex::default(), medium };
        for (at, change) in durable.unflushed.iter().enumerate() {
            if at < kept || matches!(change, Change::Ingest(_)) {
                left.now.write(change.batch()).expect("memory takes every batch");
            }
        }
        left.durable.lock().flushed = copy(&left.now);
        Arc::new(left)
    }

    /// Every entry of a column family.
    pub(crate) fn contents(&self, cf: Cf) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.now.contents(cf)
    }

    /// The key of the version that cannot be read.
    pub(crate) fn damage(&self) -> Option<Vec<u8>> {
        self.present_damage().0
    }

    pub(crate) fn set_damage(&self, version: Option<Vec<u8>>) {
        self.medium.lock().damage = Damage(version);
    }

    /// Whether a version was ever written here, in this life or an earlier one.
    pub(crate) fn has_written(&self, version: &[u8]) -> bool {
        self.medium.lock().written.contains(version)
    }

    fn present_damage(&self) -> Damage {
        self.medium.lock().damage.clone()
    }

    fn change(&self, change: Change) -> Result<()> {
        let mut durable = self.durable.lock();
        self.now.write(change.batch())?;
        self.medium.lock().note(change.batch());
        durable.unflushed.push(change);
        Ok(())
    }
}

fn copy(engine: &MemoryEngine) -> MemoryEngine {
    let copy = MemoryEngine::default();
    let mut batch = Batch::default();
    for cf in Cf::ALL {
        engine.contents(cf).into_iter().for_each(|(key, value)| batch.put(cf, key, value));
    }
    copy.write(&batch).expect("memory takes every batch");
    copy
}

impl Engine for DiskEngine {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.medium.lock().damage.check(key)?;
        self.now.get(cf, key)
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        self.change(Change::Write(batch.clone()))
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(self.present_damage().cursor(self.now.cursor(cf, span)?))
    }

    fn first_version(&self, version_key: &[u8]) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        let found = self.now.first_version(version_key)?;
        found.iter().try_for_each(|(key, _)| self.medium.lock().damage.check(key))?;
        Ok(found)
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        version_keys.iter().map(|version_key| self.first_version(version_key)).collect()
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        self.present_damage().snapshot(self.now.snapshot())
    }

    fn flush(&self) -> Result<()> {
        let mut durable = self.durable.lock();
        for change in std::mem::take(&mut durable.unflushed) {
            durable.flushed.write(change.batch())?;
        }
        Ok(())
    }

    fn checkpoint(&self, directory: &Path) -> Result<()> {
        self.now.checkpoint(directory)
    }

    fn write_table(&self, cf: Cf, cursor: &mut dyn Cursor, file: &Path, bytes_max: u64) -> Result<bool> {
        self.now.write_table(cf, cursor, file, bytes_max)
    }

    fn ingest(&self, cf: Cf, files: &[PathBuf]) -> Result<()> {
        let read = MemoryEngine::default();
        read.ingest(cf, files)?;
        self.change(Change::Ingest(Batch::of_entries(cf, read.contents(cf))))
    }

    fn load(&self, cf: Cf, entries: &mut dyn Source) -> Result<()> {
        let mut batch = Batch::default();
        while let Some((key, value)) = entries.next()? {
            batch.put(cf, key, value);
        }
        self.change(Change::Ingest(batch))
    }

    fn approximate_size(&self, cf: Cf, span: &Span) -> u64 {
        self.now.approximate_size(cf, span)
    }

    fn statistics(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &'static [u8]) -> Batch {
        let mut batch = Batch::default();
        batch.put(Cf::Data, key, *b"v");
        batch
    }

    fn keys(engine: &DiskEngine) -> Vec<Vec<u8>> {
        engine.contents(Cf::Data).into_iter().map(|(key, _)| key).collect()
    }

    #[test]
    fn a_crash_leaves_what_was_flushed_and_a_beginning_of_the_rest() {
        let engine = DiskEngine::default();
        engine.write(&put(b"a")).expect("written");
        engine.flush().expect("flushed");
        engine.write(&put(b"b")).expect("written");
        engine.write(&put(b"c")).expect("written");
        assert_eq!(keys(&engine), [b"a", b"b", b"c"]);
        assert_eq!(keys(&engine.crashed(|_| 0)), [b"a"]);
        let left = engine.crashed(|count| count - 1);
        assert_eq!(keys(&left), [b"a", b"b"]);
        assert_eq!(keys(&left.crashed(|_| 0)), [b"a", b"b"]);
    }

    #[test]
    fn a_damaged_version_cannot_be_read_until_it_is_deleted() {
        let engine = DiskEngine::default();
        engine.write(&put(b"a")).and_then(|()| engine.write(&put(b"b"))).expect("written");
        engine.set_damage(Some(b"b".to_vec()));
        let engine = engine.crashed(|count| count);
        for cursor in [engine.cursor(Cf::Data, &Span::default()), engine.snapshot().cursor(Cf::Data, &Span::default())]
        {
            let mut cursor = cursor.expect("opened");
            assert!(cursor.first().expect("the first version is sound"));
            assert_eq!(cursor.next().expect_err("the second is not").sqlstate(), "XX001");
        }
        let mut batch = Batch::default();
        batch.delete_range(Cf::Data, Span::default());
        engine.write(&batch).expect("deleted");
        assert_eq!((engine.damage(), engine.has_written(b"b")), (None, true));
    }
}
