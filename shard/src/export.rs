//! Serving exports: versions with their timestamps. For a history, only buckets with newer versions are read.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use proto::{
    Timestamp,
    kv::{self, export::Mode, find_unchanged},
};
use sql_error::SqlState;
use storage::{Cf, Cursor, Engine, Span};

use crate::{
    mvcc::{decode_version, split_version, version_key},
    read::inner_span,
    replica::{Failure, Replica, read_failure},
};

/// Versions that are looked at for one answer.
const STEPS_MAX: usize = if cfg!(test) { 4 } else { 1 << 18 };

/// Bytes from which an answer is full.
const ANSWER_BYTES: usize = 1 << 20;

/// Unwanted versions of one key that are stepped over before a seek, which costs about as much.
const STEPS_BEFORE_SEEK: usize = 8;

impl Replica {
    pub(crate) async fn export(&self, header: &kv::Header, export: kv::Export) -> Result<kv::Exported, Failure> {
        let (mut reader, mut served) = (Reader::new(&export), None);
        for span in &export.spans {
            let at = self.check_span(header, span)?;
            served.get_or_insert(at);
            self.settle(span, reader.until).await?;
            pause::task("export: after the intents").await;
            let parts = match export.mode() {
                Mode::Snapshot => vec![inner_span(span)],
                _ => self.shared.histogram.written_after(&inner_span(span), reader.since),
            };
            let read = || reader.read(self.engine(), &parts);
            if !parts.is_empty() && !storage::blocking(read).map_err(|error| read_failure(&error))? {
                break;
            }
            reader.answer.spans_done += 1;
        }
        served.map_or(Ok(()), |at| self.check_still(at))?;
        let oldest = if export.mode() == Mode::Snapshot { export.read_ts } else { export.since_ts };
        if oldest < self.shared.collected.load(Ordering::SeqCst) {
            let sqlstate = SqlState::ObjectNotInPrerequisiteState.code().to_owned();
            let message = "the requested time is too old: what was there then may have been removed".to_owned();
            return Err(Failure::Refused(kv::Refused { sqlstate, message }));
        }
        Ok(reader.answer)
    }

    /// Whether an export of a history would be empty, as far as that shows without waiting for a transaction or reading a version.
    pub(crate) fn is_unchanged(&self, asked: &find_unchanged::Shard, (since, until): (Timestamp, Timestamp)) -> bool {
        let (header, shared) =
            (kv::Header { shard: asked.shard, epoch: asked.epoch, ..Default::default() }, &self.shared);
        let Ok(at) = self.check(&header, std::iter::empty()) else { return false };
        shared.latches.raise_timestamp_cache(until);
        // In the order in which a write passes through them.
        let is_unchanged = |span: &kv::Span| {
            self.check_span(&header, span).is_ok()
                && !shared.latches.blocks_span(span, until)
                && shared.intents.first_in(span, 1).is_some_and(|keys| keys.is_empty())
                && shared.histogram.written_after(&inner_span(span), since).is_empty()
        };
        asked.spans.iter().all(is_unchanged)
            && self.check_still(at).is_ok()
            && since.0 >= shared.collected.load(Ordering::SeqCst)
    }
}

/// Fills one answer.
struct Reader {
    mode: Mode,
    since: Timestamp,
    until: Timestamp,
    /// The key within whose versions an earlier answer has ended, and the newest of those left.
    resumed: Option<(Bytes, Timestamp)>,
    answer: kv::Exported,
    steps: usize,
    bytes: usize,
}

impl Reader {
    fn new(export: &kv::Export) -> Self {
        let first = export.spans.first().filter(|_| export.resume_ts != 0);
        Self {
            mode: export.mode(),
            since: Timestamp(export.since_ts),
            until: Timestamp(export.read_ts),
            resumed: first.map(|span| (span.start.clone(), Timestamp(export.resume_ts))),
            answer: kv::Exported::default(),
            steps: 0,
            bytes: 0,
        }
    }

    /// Answers false if the answer was full before their end.
    fn read(&mut self, engine: &dyn Engine, parts: &[Span]) -> storage::Result<bool> {
        let mut key = Vec::new();
        for part in parts {
            let mut cursor = engine.cursor(Cf::Data, part)?;
            let mut more = cursor.first()?;
            while more {
                version(cursor.as_ref())?.0.clone_into(&mut key);
                if self.is_full() {
                    self.answer.resume_key = Bytes::from(key);
                    return Ok(false);
                }
                more = self.read_key(cursor.as_mut(), &key)?;
                if self.answer.resume_ts != 0 {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Takes the wanted versions of the key at the cursor, and moves on to the next key. Answers whether there is one.
    fn read_key(&mut self, cursor: &mut dyn Cursor, key: &[u8]) -> storage::Result<bool> {
        let resumed = self.resumed.take().filter(|(resumed, _)| resumed == key).map(|(_, newest)| newest);
        let mut more = self.skip_newer(cursor, key, resumed.unwrap_or(self.until))?;
        let (mut has_changed, mut taken) = (resumed.is_some(), 0);
        while more {
            let (found, ts) = version(cursor)?;
            if found != key {
                return Ok(true);
            }
            if taken > 0 && self.is_full() {
                (self.answer.resume_key, self.answer.resume_ts) = (Bytes::copy_from_slice(key), ts.0);
                return Ok(true);
            }
            let is_history = self.mode != Mode::Snapshot && ts > self.since;
            let is_previous = self.mode == Mode::HistoryWithPrevious && has_changed;
            if is_history || is_previous || self.mode == Mode::Snapshot {
                self.take((key, ts), cursor.value(), is_history)?;
            }
            if !is_history {
                return self.skip_newer(cursor, key, Timestamp::ZERO);
            }
            (has_changed, taken) = (true, taken + 1);
            self.steps += 1;
            more = cursor.next()?;
        }
        Ok(false)
    }

    fn take(&mut self, (key, ts): (&[u8], Timestamp), stored: &[u8], with_deletions: bool) -> storage::Result<()> {
        let value = decode_version(stored).ok_or_else(|| storage::Error::Corrupt("a version is damaged".to_owned()))?;
        if value.is_some() || with_deletions {
            self.bytes += key.len() + stored.len();
            let (key, value) = (Bytes::copy_from_slice(key), value.map(Bytes::copy_from_slice));
            self.answer.revisions.push(kv::Revision { key, value, commit_ts: ts.0 });
        }
        Ok(())
    }

    /// Moves past the versions of a key that are newer than a timestamp. Answers whether anything follows.
    fn skip_newer(&mut self, cursor: &mut dyn Cursor, key: &[u8], newest: Timestamp) -> storage::Result<bool> {
        for _ in 0..STEPS_BEFORE_SEEK {
            let (found, ts) = version(cursor)?;
            if found != key || ts <= newest {
                return Ok(true);
            }
            self.steps += 1;
            if !cursor.next()? {
                return Ok(false);
            }
        }
        cursor.seek(&version_key(key, newest))
    }

    fn is_full(&self) -> bool {
        self.steps >= STEPS_MAX || self.bytes >= ANSWER_BYTES
    }
}

fn version(cursor: &dyn Cursor) -> storage::Result<(&[u8], Timestamp)> {
    split_version(cursor.key()).ok_or_else(|| storage::Error::Corrupt("a version's key is too short".to_owned()))
}

#[cfg(test)]
mod tests {
    use storage::{Batch, MemoryEngine};

    use super::*;
    use crate::mvcc::stored_value;

    /// Follows the answers to their end. A deletion is shown with a minus.
    fn exported(mode: Mode, since_ts: u64, read_ts: u64) -> String {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::default());
        let hot = (1..=30).map(|ts| ("b", ts, true));
        for (key, ts, is_put) in hot.chain([("a", 5, true), ("c", 3, true), ("c", 12, false), ("d", 20, true)]) {
            let stored = stored_value(is_put.then_some(b"v")).concat();
            batch.put(Cf::Data, version_key(key.as_bytes(), Timestamp(ts)), stored);
        }
        engine.write(&batch).unwrap();
        let (mut span, mut resume_ts, mut shown) = (kv::Span::default(), 0, String::new());
        loop {
            let export = kv::Export { spans: vec![span.clone()], mode: mode.into(), since_ts, read_ts, resume_ts };
            let mut reader = Reader::new(&export);
            let is_done = reader.read(&engine, &[inner_span(&span)]).unwrap();
            for kv::Revision { key, value, commit_ts } in reader.answer.revisions {
                shown += &format!("{}{}{commit_ts} ", char::from(key[0]), if value.is_some() { "" } else { "-" });
            }
            if is_done {
                return shown;
            }
            (span.start, resume_ts) = (reader.answer.resume_key, reader.answer.resume_ts);
        }
    }

    #[test]
    fn a_snapshot_has_the_newest_version_of_each_row() {
        assert_eq!(exported(Mode::Snapshot, 0, 11), "a5 b11 c3 ");
        assert_eq!(exported(Mode::Snapshot, 0, 25), "a5 b25 d20 ");
    }

    #[test]
    fn a_history_has_each_version_once_however_answers_end() {
        assert_eq!(exported(Mode::History, 9, 16), "b16 b15 b14 b13 b12 b11 b10 c-12 ");
        assert_eq!(
            exported(Mode::HistoryWithPrevious, 10, 20),
            "b20 b19 b18 b17 b16 b15 b14 b13 b12 b11 b10 c-12 c3 d20 "
        );
    }
}
