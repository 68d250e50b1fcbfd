//! What functions remember within a session: how many triggers are running, and the sequence of `random()`.

use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicI32, Ordering},
};

/// One for each session.
#[derive(Debug, Default)]
pub struct FunctionState {
    trigger_depth: AtomicI32,
    /// The generator's state, once `setseed` was called.
    generator: Mutex<Option<[u64; 2]>>,
}

/// Counts as a running trigger until it is dropped, so that a cancelled statement leaves no count behind.
#[derive(Debug)]
pub struct InTrigger(Arc<FunctionState>);

impl Drop for InTrigger {
    fn drop(&mut self) {
        self.0.trigger_depth.fetch_sub(1, Ordering::Relaxed);
    }
}

impl FunctionState {
    /// A trigger begins to run.
    pub fn enter_trigger(self: &Arc<Self>) -> InTrigger {
        self.trigger_depth.fetch_add(1, Ordering::Relaxed);
        InTrigger(Arc::clone(self))
    }

    pub(crate) fn trigger_depth(&self) -> i32 {
        self.trigger_depth.load(Ordering::Relaxed)
    }

    /// Seeds the generator through SplitMix64. The algorithms are PostgreSQL's, so a seed gives the same numbers there.
    pub(crate) fn set_seed(&self, seed: f64) {
        let mut counter = ((((1_i64 << 52) - 1) as f64 * seed) as i64).cast_unsigned();
        let mut mixed = || {
            counter = counter.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let bits = (counter ^ (counter >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            bits ^ (bits >> 31)
        };
        *self.generator.lock().unwrap_or_else(PoisonError::into_inner) = Some([mixed(), mixed()]);
    }

    /// The next number of xoroshiro128**, from 0 to below 1; `None` without a seed.
    pub(crate) fn next_random(&self) -> Option<f64> {
        let mut generator = self.generator.lock().unwrap_or_else(PoisonError::into_inner);
        let [first, second] = (*generator)?;
        let mixed = first ^ second;
        *generator = Some([first.rotate_left(24) ^ mixed ^ (mixed << 16), mixed.rotate_left(37)]);
        let bits = first.wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        Some((bits >> 12) as f64 / (1_u64 << 52) as f64)
    }
}
