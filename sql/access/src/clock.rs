//! The time of day, for statements and their statistics: the wall clock, or the cluster's time while that clock is off.

use std::{
    sync::{
        LazyLock,
        atomic::{AtomicI64, Ordering},
    },
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use proto::meta::CLOCK_TOLERANCE_MS;

static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);
/// The cluster's time at [`STARTED`]; 0 while it is unknown.
static BASE_MICROS: AtomicI64 = AtomicI64::new(0);
/// The wall clock when it was last compared with the cluster's time and found right.
static CHECKED_MICROS: AtomicI64 = AtomicI64::new(i64::MAX);
/// How far the wall clock may go on until it is compared again, which takes a second clock.
const UNCHECKED_MICROS_MAX: i64 = 1000;

fn uptime_micros() -> i64 {
    i64::try_from(STARTED.elapsed().as_micros()).unwrap_or(i64::MAX)
}

/// Takes note of the cluster's time.
pub fn follow(now_ms: u64) {
    BASE_MICROS.store(now_ms.saturating_mul(1000).cast_signed() - uptime_micros(), Ordering::Relaxed);
}

/// Microseconds since 1970.
pub fn micros_now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let own = i64::try_from(since.as_micros()).unwrap_or(i64::MAX);
    if (0..UNCHECKED_MICROS_MAX).contains(&own.saturating_sub(CHECKED_MICROS.load(Ordering::Relaxed))) {
        return own;
    }
    let agreed = Some(BASE_MICROS.load(Ordering::Relaxed)).filter(|base| *base != 0).map(|base| base + uptime_micros());
    let corrected = agreed.filter(|agreed| agreed.abs_diff(own) > CLOCK_TOLERANCE_MS * 1000);
    CHECKED_MICROS.store(if corrected.is_none() { own } else { i64::MAX }, Ordering::Relaxed);
    corrected.unwrap_or(own)
}
