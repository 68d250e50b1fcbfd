//! Tables that hold large values. Reading or resolving one takes up to seconds, however small the request.
//!
//! Requests are usually carried out where they arrive: on a worker of the runtime, or even in the task of the link that carries
//! a node's heartbeats. Those for such a table are carried out so that neither waits.
//!
//! Does not: outlive the process. The first read after a restart is what finds out.

use std::{
    future::poll_fn,
    pin::pin,
    sync::atomic::{AtomicBool, Ordering},
};

use ahash::AHashSet;
use parking_lot::RwLock;
use proto::kv::{self, request, response};

/// A value from which the copies of one request take a noticeable part of a lease.
const LARGE_BYTES: usize = 8 << 20;

/// Tables that are remembered. Dropped ones stay, so at this bound all are forgotten and found out again.
const TABLES_MAX: usize = 4096;

/// The tables of a node in which a large value was seen.
#[derive(Default)]
pub(crate) struct LargeTables {
    ids: RwLock<AHashSet<u32>>,
    /// Whether there is one: asked for every request, so without a lock.
    any: AtomicBool,
}

impl LargeTables {
    pub(crate) fn any(&self) -> bool {
        self.any.load(Ordering::Relaxed)
    }

    pub(crate) fn contains(&self, table: Option<u32>) -> bool {
        self.any() && table.is_some_and(|table| self.ids.read().contains(&table))
    }

    fn insert(&self, table: Option<u32>) {
        let mut ids = self.ids.write();
        if ids.len() >= TABLES_MAX {
            ids.clear();
        }
        ids.extend(table);
        self.any.store(true, Ordering::Relaxed);
    }

    pub(crate) fn note_writes(&self, writes: &[kv::Write]) {
        let is_large = |write: &&kv::Write| write.value.as_ref().is_some_and(|value| value.len() >= LARGE_BYTES);
        writes.iter().filter(is_large).for_each(|write| self.insert(proto::table_id(&write.key)));
    }

    /// Looks at the answer to a request for a table.
    pub(crate) fn note_answer(&self, table: Option<u32>, answer: &response::Body) {
        let is_large = |version: &kv::Version| version.value.len() >= LARGE_BYTES;
        let ends_large = |page: &kv::ScanResult| page.rows.last().is_some_and(|row| row.value.len() >= LARGE_BYTES);
        let has_large = match answer {
            response::Body::Get(got) => got.versions.iter().any(is_large),
            response::Body::Lock(locked) => locked.rows.iter().filter_map(|row| row.newest.as_ref()).any(is_large),
            response::Body::Scan(page) => ends_large(page),
            response::Body::ScanSpans(pages) => pages.results.iter().any(ends_large),
            _ => false,
        };
        if has_large {
            self.insert(table);
        }
    }
}

/// The table of the first key whose stored value a request may read.
pub(crate) fn table_of(request: &kv::Request) -> Option<u32> {
    let key = match request.body.as_ref()? {
        request::Body::Get(get) => get.keys.first()?,
        request::Body::Lock(lock) => lock.keys.first()?,
        request::Body::Scan(scan) => &scan.span.as_ref()?.start,
        request::Body::ScanSpans(scans) => &scans.spans.first()?.start,
        request::Body::Commit(commit) => &commit.writes.first()?.key,
        request::Body::Prepare(prepare) => &prepare.writes.first()?.key,
        request::Body::WriteIntents(intents) => &intents.writes.first()?.key,
        _ => return None,
    };
    proto::table_id(key)
}

/// Runs a future whose polls may take long.
pub(crate) async fn run_blocking<T>(future: impl Future<Output = T>) -> T {
    // A link polls a request once itself, and gives what is left a task of its own.
    tokio::task::yield_now().await;
    let mut future = pin!(future);
    poll_fn(|context| storage::blocking(|| future.as_mut().poll(context))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tables_with_a_large_value_leave_the_fast_path() {
        let write = |table: u32, bytes| kv::Write {
            key: [table.to_be_bytes(), [1; 4]].concat().into(),
            value: Some(vec![0; bytes].into()),
            ..kv::Write::default()
        };
        let tables = LargeTables::default();
        tables.note_writes(&[write(100, 10)]);
        assert!(!tables.any());
        tables.note_writes(&[write(100, 10), write(101, LARGE_BYTES)]);
        let version = kv::Version { present: true, value: vec![0; LARGE_BYTES].into(), commit_ts: 1 };
        tables.note_answer(
            Some(102),
            &response::Body::Get(kv::GetResult { versions: vec![version], deletions: Vec::new() }),
        );
        assert_eq!([100, 101, 102].map(|table| tables.contains(Some(table))), [false, true, true]);
    }
}
