//! Admission of queries: some run at once, and the others of each role wait in the order in which they came.
//!
//! Without it a thousand queries would share the memory for sorts, all of them slow and many failing.
//!
//! # Invariants
//! * A role never waits for other roles while it has less than an equal part of the places, or none. So more queries run than there
//!   are places, until those of the roles that have more than their part have ended.
//! * Nobody waits for good, whatever the running queries wait for: one that has had its place for [`PLACE_TIME`] goes on without
//!   it once another of its role needs it.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use governor::WaitEvent;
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
    /// The roles that have running or waiting queries, by their OIDs.
    roles: Mutex<BTreeMap<u32, Role>>,
    /// Queries that have come.
    arrivals: AtomicU64,
    /// A query has left.
    left: Notify,
    waiting: AtomicU64,
}

#[derive(Debug, Default)]
struct Role {
    /// When each running query began, by its number. Numbers ascend.
    running: BTreeMap<u64, Instant>,
    /// Held by whoever is next. Its waiters are served in order.
    front: Arc<tokio::sync::Mutex<()>>,
    /// Its queries that wait or run, with a place or without.
    queries: usize,
}

/// A place among the running queries, or the wait for one. It is free again when this is dropped.
#[derive(Debug)]
pub struct Place {
    queue: Arc<Queue>,
    role: u32,
    number: u64,
}

/// Counts a query as waiting, also one that is cancelled meanwhile.
struct Waiting<'q>(&'q AtomicU64);

impl Queue {
    pub(crate) fn new(places: usize) -> Arc<Self> {
        let (roles, arrivals, left, waiting) = Default::default();
        Arc::new(Self { places: places.max(1), roles, arrivals, left, waiting })
    }

    /// Waits for a place for the running statement.
    pub(crate) async fn enter(self: &Arc<Self>) -> Place {
        let meter = governor::current();
        let _shown = meter.as_ref().map(|meter| meter.wait_for(WaitEvent::QueryQueue));
        self.enter_as(meter.map_or(0, |meter| meter.role())).await
    }

    async fn enter_as(self: &Arc<Self>, role: u32) -> Place {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(&self.waiting);
        let front = {
            let mut roles = self.roles.lock();
            let own = roles.entry(role).or_default();
            own.queries += 1;
            Arc::clone(&own.front)
        };
        let place = Place { queue: Arc::clone(self), role, number: self.arrivals.fetch_add(1, Ordering::Relaxed) };
        let _front = front.lock().await;
        loop {
            let left = pin!(self.left.notified());
            let Err(overdue) = self.take(&place) else { return place };
            // Either way there may be a place now.
            let _ = timeout_at(overdue, left).await;
        }
    }

    /// Takes a place, or answers when there is one at the latest.
    fn take(&self, place: &Place) -> Result<(), Instant> {
        let (mut roles, now) = (self.roles.lock(), Instant::now());
        let is_full = roles.values().map(|role| role.running.len()).sum::<usize>() >= self.places;
        let part = self.places / roles.len();
        let running = &mut roles.get_mut(&place.role).expect("a role is known while it has a query").running;
        if is_full
            && running.len() >= part
            && let Some(oldest) = running.first_entry()
        {
            let overdue = *oldest.get() + PLACE_TIME;
            if now < overdue {
                return Err(overdue);
            }
            oldest.remove();
        }
        running.insert(place.number, now);
        Ok(())
    }

    /// Queries that wait now.
    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.load(Ordering::Relaxed)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut roles = self.queue.roles.lock();
        let role = roles.get_mut(&self.role).expect("a role is known while it has a query");
        role.running.remove(&self.number);
        role.queries -= 1;
        if role.queries == 0 {
            roles.remove(&self.role);
        }
        drop(roles);
        self.queue.left.notify_waiters();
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
        assert_eq!(fourth.await.number, 3);
    }

    #[tokio::test]
    async fn a_role_gets_its_part_at_once_and_the_others_give_theirs_back() {
        let queue = Queue::new(4);
        let enter = |role| queue.enter_as(role).now_or_never();
        let mut first: Vec<Place> = std::iter::from_fn(|| enter(1)).collect();
        let second: Vec<Place> = std::iter::from_fn(|| enter(2)).collect();
        assert_eq!((first.len(), second.len()), (4, 2));
        first.truncate(2);
        assert!(enter(1).is_none() && enter(3).is_some());
        drop(second);
        assert!(enter(1).is_some());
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
        queue
            .roles
            .lock()
            .values_mut()
            .flat_map(|role| role.running.values_mut())
            .for_each(|began| *began -= PLACE_TIME);
        let _next = queue.enter().now_or_never().expect("the place is free");
        drop(long);
        assert!(queue.enter().now_or_never().is_none());
    }
}
