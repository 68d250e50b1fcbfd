//! Handles for places that do not fit the 48 bits of the binary format.
//!
//! A shorter hash alone would give two rows of a large table one place. So the process remembers the places that it has sent, and
//! gives each a handle of its own. A handle that it does not know is an error.

use std::{
    collections::{HashMap, VecDeque},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
};

/// Bits of a handle. One of another node's is taken for one of this node's at most once in 2²¹ times.
pub(super) const HANDLE_BITS: u32 = 41;
/// About 60 MB, for a process that has sent so many. The oldest are forgotten.
const HANDLES_MAX: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Handles {
    places: HashMap<u64, [u8; 16]>,
    oldest_first: VecDeque<u64>,
}

impl Handles {
    pub(super) fn handle_of(&mut self, place: [u8; 16]) -> u64 {
        let mut handle = BuildHasherDefault::<DefaultHasher>::new().hash_one(place) % (1 << HANDLE_BITS);
        while self.places.get(&handle).is_some_and(|other| *other != place) {
            handle = (handle + 1) % (1 << HANDLE_BITS);
        }
        if self.places.insert(handle, place).is_none() {
            if self.oldest_first.len() == HANDLES_MAX
                && let Some(oldest) = self.oldest_first.pop_front()
            {
                self.places.remove(&oldest);
            }
            self.oldest_first.push_back(handle);
        }
        handle
    }

    pub(super) fn place_of(&self, handle: u64) -> Option<[u8; 16]> {
        self.places.get(&handle).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_with_one_hash_get_two_handles() {
        let mut handles = Handles::default();
        let taken = handles.handle_of([1; 16]);
        handles.places.insert(taken, [2; 16]);
        let other = handles.handle_of([1; 16]);
        assert_eq!([taken, other].map(|handle| handles.place_of(handle)), [Some([2; 16]), Some([1; 16])]);
    }

    #[test]
    fn the_oldest_handle_is_forgotten() {
        let mut handles = Handles::default();
        let oldest = handles.handle_of([1; 16]);
        handles.oldest_first.resize(HANDLES_MAX, 0);
        handles.handle_of([2; 16]);
        assert_eq!((handles.place_of(oldest), handles.oldest_first.len()), (None, HANDLES_MAX));
    }
}
