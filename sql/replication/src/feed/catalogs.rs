//! The catalog as it was at the feed's position, and its changes ahead of that.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
};

use catalog::Catalog;
use catalog_store::history::{DescriptorChange, descriptor_spans};
use kv::{Client, ExportOf};
use proto::Timestamp;
use sql_error::SqlResult;
use types::Oid;

use super::{FeedRequest, published::PublishedTable};

/// Changes of the catalog that are kept in memory ahead of the feed, unless one millisecond has more.
const DESCRIPTORS_MAX: usize = 4096;

/// The next changes of a database's catalog in commit order, and the timestamp up to which that is all. It ends a millisecond if
/// `until` does.
pub(super) async fn changes_between(
    client: &Client,
    database: Oid,
    (since, mut until): (Timestamp, Timestamp),
) -> SqlResult<(VecDeque<DescriptorChange>, Timestamp)> {
    let spans = descriptor_spans(Some(database));
    let (mut export, mut found) = (client.export(spans, ExportOf::History(since, until)), Vec::new());
    while let Some(page) = export.next_page().await? {
        for revision in page.iter().filter(|revision| revision.commit_ts <= until.0) {
            found.extend(DescriptorChange::of(revision)?);
        }
        found.sort_by_key(|change| change.at);
        let end_of = |change: &DescriptorChange| Timestamp::from_millis(change.at.millis() + 1).prev();
        until = found.get(DESCRIPTORS_MAX).map_or(until, |change| until.min(end_of(change)));
        found.retain(|change| change.at <= until);
    }
    Ok((found.into(), until))
}

/// A catalog after the changes of one commit.
pub(super) fn after_commit(before: &Catalog, changes: &[DescriptorChange]) -> Arc<Catalog> {
    let mut after = before.clone();
    changes.iter().for_each(|change| after.remove(change.oid));
    changes.iter().filter_map(|change| change.object.clone()).for_each(|object| after.put(object));
    Arc::new(after)
}

/// The catalog by which rows are read now, with what the feed makes of its tables.
pub(super) struct Current {
    catalog: Arc<Catalog>,
    /// Those that were asked for.
    tables: HashMap<Oid, Option<Arc<PublishedTable>>>,
}

impl Current {
    pub(super) fn new(catalog: Arc<Catalog>, request: &FeedRequest) -> Self {
        (request.on_catalog)(&catalog);
        Self { catalog, tables: HashMap::new() }
    }

    pub(super) fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// `None` if none of the feed's publications has it.
    pub(super) fn table(&mut self, oid: Oid, request: &FeedRequest) -> SqlResult<Option<Arc<PublishedTable>>> {
        if let Some(known) = self.tables.get(&oid) {
            return Ok(known.clone());
        }
        let found = self.catalog.table(oid).map(|table| PublishedTable::new(table, &self.catalog, request));
        let found = found.transpose()?.flatten().map(Arc::new);
        self.tables.insert(oid, found.clone());
        Ok(found)
    }
}
