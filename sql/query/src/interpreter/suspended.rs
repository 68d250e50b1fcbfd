//! Ordered reads that have stopped early. An operator that runs again over more of its input continues the long ones.

use parking_lot::Mutex;

use super::{
    frames::{Frame, identity},
    table_read::{Leaf, Reading},
};

/// Shorter reads are repeated. Most have no second run, for which their entries would be copied in vain.
pub(super) const SUSPENDED_ENTRIES_MIN: usize = 64;

/// The last read of each table of a plan, for one attempt. Its budget has paid for their entries, and so bounds their memory.
#[derive(Default)]
pub(super) struct Suspended(Mutex<Vec<Read>>);

struct Read {
    /// By its address in the plan.
    leaf: usize,
    params: Vec<u8>,
    reading: Reading,
}

impl Suspended {
    /// Removes a table's read, and answers it if it was for the same parameters.
    pub(super) fn take(&self, leaf: &Leaf, frame: &Frame) -> Option<Reading> {
        let read = self.0.lock().extract_if(.., |read| read.leaf == std::ptr::from_ref(leaf).addr()).next()?;
        (read.params == identity(frame.params.iter())).then_some(read.reading)
    }

    /// For a table whose earlier read was [taken](Self::take).
    pub(super) fn put(&self, leaf: &Leaf, frame: &Frame, reading: Reading) {
        let (leaf, params) = (std::ptr::from_ref(leaf).addr(), identity(frame.params.iter()));
        self.0.lock().push(Read { leaf, params, reading });
    }
}
