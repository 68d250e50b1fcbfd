//! A future that runs to its end even if it is dropped. Until then it needs no task, and so no passes through the scheduler.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use futures::future::BoxFuture;
use tokio::runtime::Handle;

pub(crate) struct Uncancellable<T: Send + 'static>(Option<BoxFuture<'static, T>>);

impl<T: Send> Uncancellable<T> {
    pub(crate) fn new(work: impl Future<Output = T> + Send + 'static) -> Self {
        Self(Some(Box::pin(work)))
    }
}

impl<T: Send> Future for Uncancellable<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        // Taken out meanwhile, so that work which has panicked is not resumed.
        let mut work = self.0.take().expect("it has not ended");
        let outcome = work.as_mut().poll(cx);
        self.0 = outcome.is_pending().then_some(work);
        outcome
    }
}

impl<T: Send> Drop for Uncancellable<T> {
    fn drop(&mut self) {
        // Without a runtime the node has ended.
        if let Some(work) = self.0.take()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(work);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn dropped_work_goes_on() {
        let ((give, given), (answer, answered)) = (oneshot::channel(), oneshot::channel());
        let work = Uncancellable::new(async { answer.send(given.await) });
        assert_eq!(work.now_or_never(), None);
        give.send(7).expect("the work still waits");
        assert_eq!(answered.await, Ok(Ok(7)));
    }
}
