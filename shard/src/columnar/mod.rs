//! The columnar cache: the scanned columns of large tables, which each replica derives for itself and keeps in memory.
//!
//! A [`Segment`] holds the rows of a span as of a timestamp. Apply notes every key that is written in that span afterwards, and a
//! scan merges the two. So the cache never lags, and any part of it can be dropped at any time.
//!
//! Does not: know of intents, which readers lay over it; change storage; outlive the process.

mod cache;
mod memory;
mod segment;

pub(crate) use self::{
    cache::{Changes, ColumnarCache, Found, Ticket},
    memory::ColumnarMemory,
    segment::{SEGMENT_ROWS, Segment},
};
