//! Net changes of rows, from their versions.

use bytes::Bytes;
use kv::{Client, ExportOf};
use proto::{
    Timestamp,
    kv::{Revision, Span},
};
use sql_error::SqlResult;

/// Bytes of changes that are put into commit order at once.
const WINDOW_BYTES: usize = 32 << 20;

#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) at: Timestamp,
    pub(super) key: Bytes,
    pub(super) old: Option<Bytes>,
    pub(super) new: Option<Bytes>,
}

/// In the order in which they are sent within a transaction: a unique value is given up before another row takes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Delete,
    Update,
    Insert,
}

impl Change {
    pub(super) fn kind(&self) -> Kind {
        match (&self.old, &self.new) {
            (_, None) => Kind::Delete,
            (Some(_), _) => Kind::Update,
            (None, _) => Kind::Insert,
        }
    }

    fn bytes(&self) -> usize {
        size_of::<Self>() + self.key.len() + self.old.iter().chain(&self.new).map(Bytes::len).sum::<usize>()
    }
}

/// The changes in some spans, by key.
pub(super) struct Changes {
    export: kv::Export,
    since: Timestamp,
    /// The last version that was read. The next one is what it has replaced, if it is of the same key.
    newer: Option<Revision>,
}

impl Changes {
    pub(super) fn new(client: &Client, spans: Vec<Span>, since: Timestamp, until: Timestamp) -> Self {
        Self { export: client.export(spans, ExportOf::HistoryWithPrevious(since, until)), since, newer: None }
    }

    pub(super) async fn next(&mut self) -> SqlResult<Option<Vec<Change>>> {
        let change = |Revision { key, value: new, commit_ts }, old: Option<Bytes>| {
            (old.is_some() || new.is_some()).then_some(Change { at: Timestamp(commit_ts), key, old, new })
        };
        let Some(page) = self.export.next_page().await? else {
            return Ok(self.newer.take().map(|last| change(last, None).into_iter().collect()));
        };
        let mut changes = Vec::new();
        for revision in page {
            if let Some(newer) = self.newer.take() {
                let old = revision.value.clone().filter(|_| revision.key == newer.key);
                changes.extend(change(newer, old));
            }
            self.newer = (revision.commit_ts > self.since.0).then_some(revision);
        }
        Ok(Some(changes))
    }

    /// As many of the earliest transactions as fit into memory, in commit order, and the timestamp up to which that is all.
    /// If the earliest alone is too large there are none, and the timestamp is the one before its commit.
    pub(super) async fn in_commit_order(mut self, mut until: Timestamp) -> SqlResult<(Vec<Change>, Timestamp)> {
        let (mut kept, mut bytes) = (Vec::new(), 0);
        while until > self.since
            && let Some(page) = self.next().await?
        {
            for change in page.into_iter().filter(|change| change.at <= until) {
                bytes += change.bytes();
                kept.push(change);
            }
            while bytes > WINDOW_BYTES {
                let middle = kept.len() / 2;
                until = kept.select_nth_unstable_by_key(middle, |change| change.at).1.at.prev();
                kept.retain(|change| change.at <= until);
                bytes = kept.iter().map(Change::bytes).sum();
            }
        }
        kept.sort_by_key(|change| (change.at, change.kind()));
        Ok((kept, until))
    }
}
