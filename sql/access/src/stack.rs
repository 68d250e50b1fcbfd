//! Futures that call each other deeply.
//!
//! A routine that calls itself is a chain of futures, and to poll the last one is to call through all of them. Each link
//! looks how much stack is left and goes on on another piece when that is less than a statement may need.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
};

use futures::future::BoxFuture;
use plan::limits::with_stack;

/// A future that finds enough stack whenever it is polled.
pub struct Deep<'a, T>(Work<'a, T>);

enum Work<'a, T> {
    /// There was nothing to wait for. Taken out by the first poll.
    Done(Option<T>),
    Left(BoxFuture<'a, T>),
}

// Nothing in it is pinned in its place.
impl<T> Unpin for Deep<'_, T> {}

impl<'a, T> Deep<'a, T> {
    pub fn new(inner: impl Future<Output = T> + Send + 'a) -> Self {
        Self(Work::Left(Box::pin(inner)))
    }

    /// What is known already.
    pub fn done(value: T) -> Self {
        Self(Work::Done(Some(value)))
    }
}

impl<T> Future for Deep<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        match &mut self.0 {
            Work::Done(value) => Poll::Ready(value.take().expect("a future is not polled after its end")),
            Work::Left(inner) => with_stack(|| inner.as_mut().poll(context)),
        }
    }
}
