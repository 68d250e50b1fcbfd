//! Finding and replacing every OID in a value, by serializing it.
//!
//! Descriptors refer to each other in dozens of fields. Going through serde reaches all of them, also those that are added later.
//! serde passes no context to `Serialize`, so the replacements stand in a thread-local for the length of one call.

use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap},
};

use serde::{Serialize, Serializer};

use crate::Oid;

thread_local! {
    static ACTIVE: RefCell<Option<Renumbering>> = const { RefCell::new(None) };
}

/// New OIDs by old ones.
#[derive(Debug, Default)]
pub struct Renumbering {
    replacements: HashMap<Oid, Oid>,
    seen: BTreeSet<Oid>,
}

impl Renumbering {
    pub fn insert(&mut self, old: Oid, new: Oid) {
        self.replacements.insert(old, new);
    }

    /// What an OID becomes.
    pub fn get(&self, oid: Oid) -> Oid {
        self.replacements.get(&oid).copied().unwrap_or(oid)
    }

    /// Runs `serialize`, during which OIDs are written as they become.
    pub fn apply<T>(&mut self, serialize: impl FnOnce() -> T) -> T {
        /// Takes the replacements back, also when `serialize` panics.
        struct Active<'r>(&'r mut Renumbering);
        impl Drop for Active<'_> {
            fn drop(&mut self) {
                *self.0 = ACTIVE.take().unwrap_or_default();
            }
        }
        ACTIVE.set(Some(std::mem::take(self)));
        let _active = Active(self);
        serialize()
    }

    /// The OIDs that `serialize` writes.
    pub fn find<T>(serialize: impl FnOnce() -> T) -> (BTreeSet<Oid>, T) {
        let mut none = Self::default();
        let serialized = none.apply(serialize);
        (none.seen, serialized)
    }
}

impl Serialize for Oid {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let written = ACTIVE.with_borrow_mut(|active| match active {
            Some(renumbering) => {
                renumbering.seen.insert(*self);
                renumbering.get(*self)
            }
            None => *self,
        });
        serializer.serialize_newtype_struct("Oid", &written.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_oids_are_replaced_and_only_meanwhile() {
        let json = || serde_json::to_string(&(Oid(7), 7, [Oid(8)])).unwrap();
        let mut renumbering = Renumbering::default();
        renumbering.insert(Oid(7), Oid(9));
        assert_eq!(renumbering.apply(json), "[9,7,[8]]");
        assert_eq!((json().as_str(), renumbering.get(Oid(7))), ("[7,7,[8]]", Oid(9)));
        assert_eq!(Renumbering::find(json).0, [Oid(7), Oid(8)].into());
    }
}
