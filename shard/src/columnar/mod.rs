//! The columnar cache: the scanned columns of large tables, which each replica derives for itself and keeps in files and in memory.
//!
//! A [`Segment`] holds the rows of a span as of a timestamp. Apply notes every key that is written in that span afterwards, and a
//! scan merges the two. So the cache never lags, and any part of it can be dropped at any time. A [manifest] in the engine tells
//! after a restart which segments are still exact.
//!
//! Does not: know of intents, which readers lay over it; change replicated state.

mod cache;
mod files;
mod maintenance;
mod manifest;
mod memory;
mod segment;
mod warming;

pub use self::files::ColumnarDisk;
pub(crate) use self::{
    cache::{Changes, ColumnarCache, Found, Ticket},
    files::ColumnFiles,
    memory::{Charge, ColumnarMemory},
    segment::{SEGMENT_ROWS, Segment},
};
