//! Admission of queries: some run at once, the others wait in the order in which they came.
//!
//! Without it a thousand queries would share the processor and the memory for sorts, all of them slow and many failing, and
//! statements by key would wait behind each of them.
//!
//! # Invariant
//! Nobody waits for good, whatever the running queries wait for: one that has had its place for [`PLACE_TIME`] goes on without
//! it once somebody else needs it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};

/// How long a query can keep others waiting: longer than most compute, and short enough for whoever has come behind queries
/// that sleep or wait for a lock.
const PLACE_TIME: Duration = Duration::from_secs(5);

/// The queries of a process that run, and those that wait to.
#[derive(Debug)]
pub struct Queue {
    places: usize,
    /// When each running query began, by its number. Numbers ascend.
    running: Mutex<BTreeMap<u64, Instant>>,
    /// Held by whoever is next, with how many have come in. Its waiters are served in order.
    front: tokio::sync::Mutex<u64>,
    /// A query has left.
    left: Notify,
    waiting: AtomicU64,
}

/// A place among the running queries, free again when this is dropped.
#[derive(Debug)]
pub struct Place {
    queue: Arc<Queue>,
    number: u64,
}

/// Counts a query as waiting, also one that is cancelled meanwhile.
struct Waiting<'q>(&'q AtomicU64);

impl Queue {
    pub(crate) fn new(places: usize) -> Arc<Self> {
        let (running, front, left, waiting) = Default::default();
        Arc::new(Self { places: places.max(1), running, front, left, waiting })
    }

    /// Waits for a place.
    pub(crate) async fn enter(self: &Arc<Self>) -> Place {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting);
        let mut number = self.front.lock().await;
        *number += 1;
        while let Err(overdue) = self.take(*number) {
            // Either way there may be a place now.
            let _ = timeout_at(overdue, self.left.notified()).await;
        }
        Place { queue: Arc::clone(self), number: *number }
    }

    /// Takes a place, or answers when there is one at the latest.
    fn take(&self, number: u64) -> Result<(), Instant> {
        let (mut running, now) = (self.running.lock(), Instant::now());
        if running.len() >= self.places
            && let Some(oldest) = running.first_entry()
        {
            let overdue = *oldest.get() + PLACE_TIME;
            if now < overdue {
                return Err(overdue);
            }
            oldest.remove();
        }
        running.insert(number, now);
        Ok(())
    }

    /// Queries that wait now.
    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.load(Ordering::Relaxed)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.queue.running.lock().remove(&self.number);
        self.queue.left.notify_one();
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, poll};

    use super::*;

    #[tokio::test]
    async fn places_go_to_those_who_came_first() {
        let queue = Queue::new(2);
        let (first, _second) = (queue.enter().await, queue.enter().await);
        let (mut third, mut fourth) = (queue.enter().boxed(), queue.enter().boxed());
        assert!(poll!(&mut third).is_pending() && poll!(&mut fourth).is_pending());
        drop(first);
        assert!(poll!(&mut fourth).is_pending() && queue.enter().now_or_never().is_none());
        let third = third.await;
        assert_eq!(queue.waiting(), 1);
        drop(third);
        assert_eq!(fourth.await.number, 4);
    }

    #[tokio::test]
    async fn who_gives_up_waiting_is_in_nobodys_way() {
        let queue = Queue::new(1);
        let first = queue.enter().await;
        let (mut second, mut third) = (queue.enter().boxed(), queue.enter().boxed());
        assert!(poll!(&mut second).is_pending() && poll!(&mut third).is_pending());
        drop((first, second));
        assert!(poll!(&mut third).is_ready());
        assert_eq!(queue.waiting(), 0);
    }

    #[tokio::test]
    async fn a_query_that_takes_long_goes_on_without_its_place() {
        let queue = Queue::new(1);
        let long = queue.enter().await;
        queue.running.lock().values_mut().for_each(|began| *began -= PLACE_TIME);
        let _next = queue.enter().now_or_never().expect("the place is free");
        drop(long);
        assert!(queue.enter().now_or_never().is_none());
    }
}
