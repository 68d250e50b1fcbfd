//! Serving the question which keys were written between two snapshots. Only buckets with newer versions are read.

use bytes::Bytes;
use proto::{Timestamp, kv};
use storage::{Cf, Engine, Span};

use crate::{
    mvcc::split_version,
    read::inner_span,
    replica::{Failure, Replica, read_failure},
};

/// Versions that are read for one answer.
const VERSIONS_MAX: usize = if cfg!(test) { 3 } else { 1 << 18 };

/// Bytes of the keys in one answer.
const ANSWER_BYTES_MAX: usize = 1 << 20;

impl Replica {
    pub(crate) async fn find_changes(
        &self,
        header: &kv::Header,
        find: kv::FindChanges,
    ) -> Result<kv::Changes, Failure> {
        let span = find.span.unwrap_or_default();
        let at = self.check_span(header, &span)?;
        let (since, until) = (Timestamp(find.since_ts), Timestamp(find.read_ts));
        self.settle(&span, until).await?;
        let written = self.shared.histogram.written_after(&inner_span(&span), since);
        let found = storage::blocking(|| changed_keys(self.engine(), &written, since, until));
        let (keys, resume) = found.map_err(|error| read_failure(&error))?;
        self.check_still(at)?;
        Ok(kv::Changes { keys, rest: resume.map(|start| kv::Span { start, end: span.end }) })
    }
}

/// The keys in ascending spans with a version in the interval, and the key to go on from if that is not all.
fn changed_keys(
    engine: &dyn Engine,
    spans: &[Span],
    since: Timestamp,
    until: Timestamp,
) -> storage::Result<(Vec<Bytes>, Option<Bytes>)> {
    let (mut keys, mut previous) = (Vec::<Bytes>::new(), Vec::new());
    let (mut versions, mut bytes) = (0, 0);
    for span in spans {
        let mut cursor = engine.cursor(Cf::Data, span)?;
        let mut more = cursor.first()?;
        while more {
            let damaged = || storage::Error::Corrupt("a version's key is too short".to_owned());
            let (key, ts) = split_version(cursor.key()).ok_or_else(damaged)?;
            if key != previous {
                if versions >= VERSIONS_MAX || bytes >= ANSWER_BYTES_MAX {
                    return Ok((keys, Some(Bytes::copy_from_slice(key))));
                }
                key.clone_into(&mut previous);
            }
            if since < ts && ts <= until && keys.last().is_none_or(|last| last != key) {
                bytes += key.len();
                keys.push(Bytes::copy_from_slice(key));
            }
            versions += 1;
            more = cursor.next()?;
        }
    }
    Ok((keys, None))
}

#[cfg(test)]
mod tests {
    use storage::{Batch, MemoryEngine};

    use super::*;
    use crate::mvcc::version_key;

    #[test]
    fn each_key_with_a_version_in_the_interval_is_listed_once() {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::default());
        for (key, ts) in [("a", 5), ("b", 4), ("b", 6), ("b", 7), ("b", 9), ("c", 9), ("d", 8)] {
            batch.put(Cf::Data, version_key(key.as_bytes(), Timestamp(ts)), [2]);
        }
        engine.write(&batch).unwrap();
        let from = |start| changed_keys(&engine, &[Span::new(start, "")], Timestamp(5), Timestamp(8)).unwrap();
        assert_eq!(from(""), (vec!["b".into()], Some("c".into())));
        assert_eq!(from("c"), (vec!["d".into()], None));
    }
}
