//! Which indexes are built as inverted indexes, and the warning for those that no query can use.
//!
//! A GiST index is inverted if a key has terms for its operators. One that was made without entries stays valid as it is and gets
//! them from REINDEX.

use catalog::{IndexColumn, IndexDescriptor, IndexMethod, TableDescriptor};
use functions::inverted::Terms;
use proto::ClusterVersion;
use sql_error::{Notice, SqlState};

use crate::Changes;

/// Before it, a node may write rows without knowing the terms of ranges, ltree and `gist_trgm_ops`.
const INVERTED_GIST: ClusterVersion = ClusterVersion(2);

impl Changes<'_> {
    /// Whether an index that is built now has an entry for each term.
    pub(crate) fn is_inverted(&self, table: &TableDescriptor, index: &IndexDescriptor) -> bool {
        // The GiST operators of arrays do not compare elements for equality.
        let is_served = |key: &IndexColumn| Terms::of_key(table, key).is_some_and(|terms| terms != Terms::Elements);
        match index.method {
            IndexMethod::Gin => true,
            IndexMethod::Gist => {
                !index.excludes()
                    && index.columns.iter().any(is_served)
                    && self.store.client().cluster_version() >= INVERTED_GIST
            }
            _ => false,
        }
    }

    /// Warns if a new index will have no entries.
    pub(crate) fn warn_if_unusable(&mut self, table: &TableDescriptor, index: &IndexDescriptor) {
        let has_terms = index.inverted && index.columns.iter().any(|key| Terms::of_key(table, key).is_some());
        if has_terms || index.has_entries() || index.codebook.is_some() {
            return;
        }
        let detail = format!("Access method \"{}\" stores no entries for these keys.", index.method.name());
        let hint = match index.method {
            IndexMethod::Hnsw | IndexMethod::Ivfflat => {
                "Searches read every row. Entries need declared dimensions, at most 16,000 unless they are sparse, and the newest cluster version."
            }
            _ => {
                "Use btree for comparisons and order, gist for range types and ltree, or gin for arrays, jsonb and text."
            }
        };
        let mut notice =
            Notice::warning(SqlState::Warning, format!("index \"{}\" will not speed up queries", index.name));
        notice.message = notice.message.with_detail(detail).with_hint(hint);
        self.notices.push(notice);
    }
}
