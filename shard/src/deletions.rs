//! Serving a Get that asks which keys were deleted since a snapshot. A transaction that has waited for a row learns from this
//! whether the row was deleted or has got another key.
//!
//! Garbage collection spares the answer: it drops no version that is newer than a snapshot in use.

use proto::{Timestamp, after_prefix, kv};

use crate::{
    mvcc,
    read::inner_span,
    replica::{Failure, Replica, read_failure},
};

/// Deletions of one answer, some MiB: hundreds for each row of a batch while one statement ran.
const DELETIONS_MAX: usize = 1 << 17;

impl Replica {
    pub(crate) async fn deletions(&self, header: &kv::Header, get: kv::Get) -> Result<kv::GetResult, Failure> {
        let at = self.check(header, get.keys.iter())?;
        let (since, until) = (Timestamp(get.deleted_since), Timestamp(get.read_ts));
        let mut deletions = Vec::new();
        for (prefix, start) in (0..).zip(get.keys) {
            let span = kv::Span { end: after_prefix(&start), start };
            self.settle(&span, until).await?;
            let room = DELETIONS_MAX + 1 - deletions.len();
            let found = mvcc::deleted_between(self.engine(), &inner_span(&span), (since, until), room);
            let found = found.map_err(|error| read_failure(&error))?.into_iter();
            deletions.extend(found.map(|(key, commit_ts)| kv::Deletion { prefix, key, commit_ts: commit_ts.0 }));
            if deletions.len() > DELETIONS_MAX {
                let message = "could not follow rows because of too many concurrent updates".to_owned();
                return Err(Failure::Refused(kv::Refused { sqlstate: "40001".to_owned(), message }));
            }
        }
        self.check_still(at)?;
        Ok(kv::GetResult { versions: Vec::new(), deletions })
    }
}
