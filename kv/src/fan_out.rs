//! Requests that are under way together, so that they cost one round trip.

use futures::{StreamExt, stream};

/// Requests of one caller under way at once.
const REQUESTS_MAX: usize = 256;

/// The answers in the order of the requests. None of these may wait for a lock: a transaction waits for one at a time.
pub(crate) async fn fan_out<F: Future>(mut requests: Vec<F>) -> Vec<F::Output> {
    if requests.len() == 1 {
        return vec![requests.swap_remove(0).await];
    }
    stream::iter(requests).buffered(REQUESTS_MAX).collect().await
}
