//! What a volume's medium does to an engine: a version that cannot be read, as in a block with a wrong checksum.
//!
//! It also remembers every version that was ever written to it, for the check that no last copy is given up.

use std::collections::BTreeSet;

use storage::{Batch, Cf, Cursor, Error, Operation, Result, Snapshot, Span};

/// The state of a medium. It outlives crashes.
#[derive(Clone, Default)]
pub(crate) struct Medium {
    pub(crate) damage: Damage,
    /// The keys of versions. Whatever was applied is in the volume's log too, so a crash takes none away.
    pub(crate) written: BTreeSet<Vec<u8>>,
}

impl Medium {
    /// Takes note of a write. Damage goes with the version that has it.
    pub(crate) fn note(&mut self, batch: &Batch) {
        for operation in batch.operations() {
            match operation {
                Operation::Put(Cf::Data, key, _) => drop(self.written.insert(key.to_vec())),
                Operation::Delete(Cf::Data, key) => drop(self.damage.0.take_if(|damaged| damaged == key)),
                Operation::DeleteRange(Cf::Data, start, end) => {
                    self.damage.0.take_if(|damaged| Span::new(start, end).contains(damaged));
                }
                Operation::Put(..) | Operation::Delete(..) | Operation::DeleteRange(..) => {}
            }
        }
    }
}

/// The key of the version that cannot be read, if there is one.
#[derive(Clone, Default)]
pub(crate) struct Damage(pub(crate) Option<Vec<u8>>);

impl Damage {
    /// Fails for a read that has come to the damaged version.
    pub(crate) fn check(&self, key: &[u8]) -> Result<()> {
        if self.0.as_deref() == Some(key) { Err(Error::Corrupt("a block is damaged".to_owned())) } else { Ok(()) }
    }

    pub(crate) fn cursor(self, cursor: Box<dyn Cursor>) -> Box<dyn Cursor> {
        if self.0.is_some() { Box::new(Damaged { inner: cursor, damage: self }) } else { cursor }
    }

    pub(crate) fn snapshot(self, snapshot: Box<dyn Snapshot>) -> Box<dyn Snapshot> {
        if self.0.is_some() { Box::new(Damaged { inner: snapshot, damage: self }) } else { snapshot }
    }
}

/// A cursor or a snapshot over a damaged medium.
struct Damaged<T> {
    inner: T,
    damage: Damage,
}

impl Snapshot for Damaged<Box<dyn Snapshot>> {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.damage.check(key)?;
        self.inner.get(cf, key)
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(self.damage.clone().cursor(self.inner.cursor(cf, span)?))
    }
}

impl Damaged<Box<dyn Cursor>> {
    fn step(&mut self, step: impl FnOnce(&mut dyn Cursor) -> Result<bool>) -> Result<bool> {
        let found = step(self.inner.as_mut())?;
        if found {
            self.damage.check(self.inner.key())?;
        }
        Ok(found)
    }
}

impl Cursor for Damaged<Box<dyn Cursor>> {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.step(|cursor| cursor.seek(key))
    }

    fn seek_back(&mut self, key: &[u8]) -> Result<bool> {
        self.step(|cursor| cursor.seek_back(key))
    }

    fn first(&mut self) -> Result<bool> {
        self.step(|cursor| cursor.first())
    }

    fn last(&mut self) -> Result<bool> {
        self.step(|cursor| cursor.last())
    }

    fn next(&mut self) -> Result<bool> {
        self.step(|cursor| cursor.next())
    }

    fn prev(&mut self) -> Result<bool> {
        self.step(|cursor| cursor.prev())
    }

    fn key(&self) -> &[u8] {
        self.inner.key()
    }

    fn value(&self) -> &[u8] {
        self.inner.value()
    }
}
