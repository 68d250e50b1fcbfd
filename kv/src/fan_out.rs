//! Requests that are under way together, so that they cost one round trip.

use futures::{StreamExt, stream};
use telemetry::round_trips::fork;

/// Requests of one caller under way at once.
const REQUESTS_MAX: usize = 256;

/// The answers in the order of the requests. None of these may wait for a lock: a transaction waits for one at a time.
pub(crate) async fn fan_out<F: Future>(mut requests: Vec<F>) -> Vec<F::Output> {
    if requests.len() == 1 {
        return vec![requests.swap_remove(0).await];
    }
    stream::iter(requests).map(fork).buffered(REQUESTS_MAX).collect().await
}

/// Sends them all at once. Each counts its own round trips: on a busy node one may be answered before the next is sent.
pub(crate) fn join_all<F: Future>(requests: impl IntoIterator<Item = F>) -> impl Future<Output = Vec<F::Output>> {
    futures::future::join_all(requests.into_iter().map(fork))
}

/// Requests for a caller that polls them together itself.
pub(crate) fn forked<F: Future>(requests: Vec<F>) -> Vec<impl Future<Output = F::Output>> {
    requests.into_iter().map(fork).collect()
}
