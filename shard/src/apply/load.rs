//! Writing what nobody else can read yet: rows of a table, or entries of an index, that a transaction has made.
//!
//! They become versions at once, in a table of the engine's own where they are many. A copy of the request that comes late
//! finds the first of them written since it set out, and changes nothing: the transaction may have changed the rows meanwhile.

use proto::{
    NewEntries, Timestamp, TxnId,
    kv::{self, response},
};
use raft::Fatal;
use storage::{Cf, Source, Span};

use super::machine::{Effect, Run, fatal};
use crate::mvcc;

/// New entries as versions.
struct Versions<'a> {
    entries: NewEntries<'a>,
    ts: Timestamp,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl Source for Versions<'_> {
    fn next(&mut self) -> storage::Result<Option<(&[u8], &[u8])>> {
        let Some(entry) = self.entries.next() else { return Ok(None) };
        let entry = entry.ok_or_else(|| storage::Error::Corrupt("loaded entries are cut off".to_owned()))?;
        mvcc::fill_put((entry.key, entry.value), self.ts, (&mut self.key, &mut self.value));
        Ok(Some((&self.key, &self.value)))
    }

    fn bytes(&self) -> u64 {
        self.entries.left() as u64
    }
}

impl Run<'_> {
    pub(super) fn load(&mut self, command: &kv::LoadCommand) -> Result<response::Body, Fatal> {
        self.settle()?;
        let (txn, ts) = (TxnId(command.txn), Timestamp(command.commit_ts));
        self.shared.marks.note_applied(ts.0);
        let entries = NewEntries::new(&command.entries);
        let first = entries.clone().next().flatten().ok_or_else(|| Fatal::damaged("a load begins with no entry"))?;
        let key = command.entries.slice_ref(first.key);
        let newest = mvcc::newest(self.shared.engine.as_ref(), &key).map_err(fatal)?;
        if newest.is_none_or(|newest| newest.commit_ts.0 <= command.begun_ts) {
            let mut versions = Versions { entries, ts, key: Vec::new(), value: Vec::new() };
            let load = || self.shared.engine.load(Cf::Data, &mut versions);
            let last = NewEntries::new(&command.entries).flatten().last().map_or(first.key, |entry| entry.key);
            self.shared.write_within(&Span::new(first.key, proto::after_prefix(last)), load).map_err(fatal)?;
            let sizes = NewEntries::new(&command.entries).flatten();
            let overhead = Cf::VERSION_SUFFIX + 1;
            self.shared
                .histogram
                .note(sizes.map(|entry| (entry.key, ts, entry.key.len() + entry.value.len() + overhead)));
        }
        // The mark of a load is that of its first key.
        self.after(Effect::Prepared((txn, ts), vec![kv::Write { key, ..kv::Write::default() }]));
        Ok(response::Body::Commit(kv::CommitResult { commit_ts: ts.0 }))
    }
}
