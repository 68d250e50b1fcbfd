//! Calls inside each other, of which only the innermost is polled.
//!
//! A routine that calls itself is a chain of futures. Whoever polled them as usual would go through all of them whenever the
//! last one is woken: time and stack for the square of their number. So a call that has to wait is handed to the [`Chain`];
//! the outermost one polls the last of it, and a call goes on when the one inside of it has ended.
//!
//! # Invariants
//! * A call waits for one call at a time and for nothing else meanwhile.
//! * What is behind a call in the chain is dropped before it.

use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use access::stack::Deep;
use futures::future::BoxFuture;
use parking_lot::Mutex;

/// The calls that have begun and not ended, from the outermost one. Those that are being polled have left an empty place.
#[derive(Default)]
pub struct Chain(Mutex<Vec<Option<Deep<'static, ()>>>>);

impl Chain {
    /// A place behind all others.
    fn enter(&self) -> usize {
        let mut calls = self.0.lock();
        calls.push(None);
        calls.len() - 1
    }

    /// Drops a call and what is inside of it, the innermost first.
    fn cut(&self, at: usize) {
        loop {
            let mut calls = self.0.lock();
            let last = if calls.len() > at { calls.pop() } else { return };
            drop(calls);
            drop(last);
        }
    }

    /// Polls the innermost call, and those around it as they get their answers.
    fn advance(&self, context: &mut Context<'_>) {
        loop {
            let (at, call) = {
                let mut calls = self.0.lock();
                (calls.len().saturating_sub(1), calls.last_mut().and_then(Option::take))
            };
            let Some(mut call) = call else { return };
            if Pin::new(&mut call).poll(context).is_pending() {
                self.0.lock()[at] = Some(call);
                return;
            }
            self.cut(at);
        }
    }
}

/// A call as its caller awaits it. It must not be forgotten (`mem::forget`) once it was polled.
pub struct Link<'a, T> {
    chain: Arc<Chain>,
    /// Until it has to wait for the first time.
    work: Option<Deep<'a, T>>,
    /// Its place in the chain, while it has one.
    at: Option<usize>,
    answer: Arc<Mutex<Option<T>>>,
}

impl<'a, T: Send + 'a> Link<'a, T> {
    pub fn new(chain: &Arc<Chain>, work: impl Future<Output = T> + Send + 'a) -> Self {
        Self { chain: Arc::clone(chain), work: Some(Deep::new(work)), at: None, answer: Arc::default() }
    }

    fn begin(&mut self, mut work: Deep<'a, T>, context: &mut Context<'_>) -> Poll<T> {
        let at = self.chain.enter();
        self.at = Some(at);
        if let Poll::Ready(answer) = Pin::new(&mut work).poll(context) {
            self.end();
            return Poll::Ready(answer);
        }
        let answer = Arc::clone(&self.answer);
        let waiting: BoxFuture<'a, ()> = Box::pin(async move {
            let value = work.await;
            *answer.lock() = Some(value);
        });
        // SAFETY: the future is dropped before anything it borrows: by `end`, which this link calls when it is dropped at the
        // latest, and the link itself cannot outlive 'a.
        let waiting = unsafe { std::mem::transmute::<BoxFuture<'a, ()>, BoxFuture<'static, ()>>(waiting) };
        self.chain.0.lock()[at] = Some(Deep::new(waiting));
        Poll::Pending
    }
}

impl<T> Link<'_, T> {
    fn end(&mut self) {
        if let Some(at) = self.at.take() {
            self.chain.cut(at);
        }
    }
}

impl<'a, T: Send + 'a> Future for Link<'a, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        if let Some(work) = self.work.take() {
            return self.begin(work, context);
        }
        if self.at == Some(0) {
            self.chain.advance(context);
        }
        let answer = self.answer.lock().take();
        match answer {
            Some(answer) => {
                self.end();
                Poll::Ready(answer)
            }
            None => Poll::Pending,
        }
    }
}

impl<T> Drop for Link<'_, T> {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    const DEPTH: usize = 5_000;

    /// Calls itself, waits on both ways, and counts how often it was polled.
    fn descend<'a>(chain: &'a Arc<Chain>, left: usize, polls: &'a AtomicUsize) -> Link<'a, usize> {
        Link::new(chain, async move {
            let counted = std::pin::pin!(async {
                tokio::task::yield_now().await;
                let below = if left == 0 { 0 } else { descend(chain, left - 1, polls).await + 1 };
                tokio::task::yield_now().await;
                below
            });
            let mut counted = counted;
            std::future::poll_fn(|context| {
                polls.fetch_add(1, Ordering::Relaxed);
                counted.as_mut().poll(context)
            })
            .await
        })
    }

    #[tokio::test]
    async fn a_call_is_polled_for_its_own_sake_only() {
        let (chain, polls) = (Arc::default(), AtomicUsize::new(0));
        assert_eq!(descend(&chain, DEPTH, &polls).await, DEPTH);
        assert!(polls.load(Ordering::Relaxed) < 5 * DEPTH);
        assert!(chain.0.lock().is_empty());
    }

    #[tokio::test]
    async fn what_is_given_up_is_dropped_from_within() {
        let (chain, polls) = (Arc::default(), AtomicUsize::new(0));
        let mut call = Box::pin(descend(&chain, DEPTH, &polls));
        for _ in 0..DEPTH / 2 {
            assert!(futures::poll!(call.as_mut()).is_pending());
        }
        assert!(chain.0.lock().len() > DEPTH / 4);
        drop(call);
        assert!(chain.0.lock().is_empty());
    }
}
