//! Serial round trips: how many answers of other nodes a piece of work has waited for, one after the other.
//!
//! The count is the length of the longest chain, kept like a logical clock. A request notes the count when it is sent, and its answer
//! raises the count to one more than that, plus what the other node has waited for in turn. So requests that are under way together
//! count once. A round of consensus counts as one.
//!
//! A task that is spawned counts for nobody, unless it is [forked](fork). So background work stays out of a statement's count.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

#[derive(Default)]
struct Chain {
    length: AtomicU64,
    /// Of the work that waits for this.
    parent: Option<Arc<Chain>>,
}

tokio::task_local! {
    static CURRENT: Arc<Chain>;
}

/// Runs work with a count of its own, which begins at 0.
pub fn scope<F: Future>(work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(Arc::default(), work)
}

/// Prepares work for another task whose results the caller waits for. Its requests follow only each other, and those before this call.
pub fn fork<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let parent = CURRENT.try_with(Arc::clone).ok();
    CURRENT.scope(Arc::new(Chain { length: AtomicU64::new(count()), parent }), work)
}

/// The count of the running work; 0 outside a scope.
#[inline]
pub fn count() -> u64 {
    CURRENT.try_with(|chain| chain.length.load(Ordering::Relaxed)).unwrap_or(0)
}

/// Something that is waited for.
#[must_use]
pub struct Wait {
    began_at: u64,
}

impl Wait {
    #[inline]
    pub fn begin() -> Self {
        Self { began_at: count() }
    }

    /// It has ended after so many round trips.
    pub fn end(self, round_trips: u64, what: &'static str) {
        let length = self.began_at + round_trips;
        let _uncounted = CURRENT.try_with(|chain| {
            tracing::trace!(target: "round_trips", from = self.began_at, to = length, what);
            for chain in std::iter::successors(Some(chain), |chain| chain.parent.as_ref()) {
                chain.length.fetch_max(length, Ordering::Relaxed);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn request(round_trips: u64) {
        let wait = Wait::begin();
        tokio::task::yield_now().await;
        wait.end(round_trips, "test");
    }

    #[tokio::test]
    async fn requests_under_way_together_count_once() {
        let work = async {
            request(1).await;
            tokio::join!(request(1), request(2), request(1));
            count()
        };
        assert_eq!(scope(work).await, 3);
    }

    #[tokio::test]
    async fn forks_run_side_by_side_and_other_tasks_do_not_count() {
        let work = async {
            request(1).await;
            let forks = [fork(request(1)), fork(request(2))];
            for forked in forks {
                tokio::spawn(forked).await.expect("it ends");
            }
            tokio::spawn(request(10)).await.expect("it ends");
            count()
        };
        assert_eq!(scope(work).await, 3);
    }
}
