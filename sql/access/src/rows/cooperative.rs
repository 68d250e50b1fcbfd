//! The yield point of loops over rows.
//!
//! Shards of this process answer at once, so a loop of requests may never wait. It would keep its thread from other tasks, and
//! nobody would see that its statement was cancelled or its time is over.

use std::cell::Cell;

use sql_error::SqlResult;
use types::interrupt;

/// Of so many calls one looks at the clock, which costs a tenth of what a short row does.
const SAMPLE: u8 = 16;

thread_local! {
    static CALLS: Cell<u8> = const { Cell::new(0) };
}

/// Fails with 57014 if the statement should end, and yields once the task has used up tokio's budget. Called for each row.
pub async fn yield_point() -> SqlResult<()> {
    if CALLS.replace(CALLS.get().wrapping_add(1)).is_multiple_of(SAMPLE) {
        interrupt::check_now()?;
    }
    tokio::task::coop::consume_budget().await;
    Ok(())
}
