//! Statements whose text is so long that any step over them leaves its worker to other tasks first.

pub use governor::blocking;
use governor::hand_over;

/// Bytes of a statement that takes some milliseconds to plan, beside which a change of threads does not count.
const LONG_TEXT_BYTES: usize = 32 << 10;

/// Bytes of one that takes as long to free.
const HUGE_TEXT_BYTES: usize = 1 << 20;

/// Whether any step over a statement with this text may take long, also one that never asks whether to go on, such as copying or
/// freeing its trees.
pub fn is_long(text: &str) -> bool {
    text.len() > LONG_TEXT_BYTES
}

/// Called before the trees of a statement are freed.
pub fn before_freeing(text: &str) {
    if text.len() > HUGE_TEXT_BYTES {
        hand_over();
    }
}
