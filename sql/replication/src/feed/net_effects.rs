//! The feed of a time without journals, which is that of cluster version 2: each transaction's net effect, from the versions of rows.
//!
//! A transaction that committed at `t` has the LSN `t`, as have all its changes. A window has no change of the catalog in it, or it
//! is the one commit that changes it. So all its rows are read with one catalog. The slot keeps the history pinned.

use std::{collections::BTreeMap, sync::Arc};

use access::rows::{expand, wire_span};
use bytes::Bytes;
use catalog::{Catalog, key};
use catalog_store::history::{CatalogImage, DescriptorChange};
use kv::{Client, ExportOf, SnapshotReader};
use proto::{Timestamp, TxnId, kv::Span};
use sql_error::SqlResult;
use types::Datum;

use super::{
    FeedRequest, Pace,
    catalogs::{after_commit, changes_between},
    changes::{Change, Changes, Kind},
    published::{PublishedTable, RowChange, Truncation},
    sender::{Sender, Transaction, xid_at},
};

/// By storage id.
type Published = BTreeMap<u32, Arc<PublishedTable>>;

pub(super) struct Reader<'r> {
    client: &'r Client,
    request: &'r FeedRequest,
    sender: &'r mut Sender,
    /// Everything up to here has been sent, and `catalog` is as it was then.
    position: Timestamp,
    catalog: Arc<Catalog>,
    tables: Published,
    /// The longest window to try. It shrinks while a backlog does not fit into memory.
    window_max: u64,
}

fn published(catalog: &Arc<Catalog>, request: &FeedRequest) -> SqlResult<Published> {
    let mut tables = Published::new();
    for table in catalog.publications().iter().flat_map(|publication| publication.published(catalog).into_values()) {
        tables.extend(PublishedTable::new(table, catalog, request)?.map(|found| (table.storage_id, Arc::new(found))));
    }
    Ok(tables)
}

fn row_spans(published: &PublishedTable) -> impl Iterator<Item = Span> + use<> {
    key::index_spans(&published.table, key::PRIMARY_INDEX).into_iter().map(wire_span)
}

/// A transaction with the LSN of its changes. Its number is no longer known, so one is made of the timestamp.
fn committed_at(Timestamp(lsn): Timestamp) -> (Transaction, u64) {
    (Transaction { begin: lsn, commit: lsn, xid: xid_at(lsn) }, lsn)
}

impl<'r> Reader<'r> {
    pub(super) async fn new(
        client: &'r Client,
        request: &'r FeedRequest,
        sender: &'r mut Sender,
        position: Timestamp,
    ) -> SqlResult<Self> {
        let catalog =
            Arc::new(CatalogImage::read(client, Some(request.database), position).await?.catalog(request.database)?);
        (request.on_catalog)(&catalog);
        let tables = published(&catalog, request)?;
        Ok(Self { client, request, sender, position, catalog, tables, window_max: u64::MAX })
    }

    /// Sends the commits up to a timestamp.
    pub(super) async fn run(mut self, end: Timestamp) -> SqlResult<()> {
        let mut pace = Pace::new();
        while self.position < end {
            let now = self.client.timestamp().await?;
            let (mut altered, until) =
                changes_between(self.client, self.request.database, (self.position, now.min(end))).await?;
            while let Some(at) = altered.front().map(|change| change.at) {
                self.send_rows(at.prev()).await?;
                let count = altered.iter().take_while(|change| change.at == at).count();
                self.send_ddl(at, &altered.drain(..count).collect::<Vec<_>>()).await?;
            }
            self.send_rows(until).await?;
            pace.end_round(self.sender, self.position, until == now).await?;
        }
        Ok(())
    }

    fn spans(&self) -> Vec<Span> {
        self.tables.values().flat_map(|table| row_spans(table)).collect()
    }

    /// Sends the transactions up to a timestamp, none of which changes the catalog.
    async fn send_rows(&mut self, until: Timestamp) -> SqlResult<()> {
        while self.position < until {
            let tried = until.min(Timestamp(self.position.0.saturating_add(self.window_max)));
            let (changes, reached) =
                Changes::new(self.client, self.spans(), self.position, tried).in_commit_order(tried).await?;
            if changes.is_empty() && reached < tried {
                self.position = reached.next();
                self.send_commit(self.position, self.spans()).await?;
                continue;
            }
            self.window_max =
                if reached < tried { reached.0 - self.position.0 } else { self.window_max.saturating_mul(2) };
            self.send_all(&changes).await?;
            self.position = reached;
            self.sender.reach(reached, false).await?;
        }
        Ok(())
    }

    async fn send_all(&mut self, changes: &[Change]) -> SqlResult<()> {
        for change in changes {
            if let Some(table) = proto::table_id(&change.key).and_then(|storage| self.tables.get(&storage)) {
                send_change(self.client, self.sender, table, change).await?;
            }
        }
        Ok(())
    }

    /// Sends the changes of one commit, however many they are: it reads them once for each kind.
    async fn send_commit(&mut self, at: Timestamp, spans: Vec<Span>) -> SqlResult<()> {
        for kind in [Kind::Delete, Kind::Update, Kind::Insert] {
            let (mut changes, mut has_later) = (Changes::new(self.client, spans.clone(), at.prev(), at), false);
            while let Some(mut page) = changes.next().await? {
                has_later |= page.iter().any(|change| change.kind() > kind);
                page.retain(|change| change.kind() == kind);
                self.send_all(&page).await?;
            }
            if !has_later {
                break;
            }
        }
        Ok(())
    }

    /// Sends a commit that changes the catalog. The history of a new storage does not tell its rows, which may have been
    /// loaded earlier, nor which of them the transaction has changed. So they are all sent, in place of those that there were.
    async fn send_ddl(&mut self, at: Timestamp, altered: &[DescriptorChange]) -> SqlResult<()> {
        let after = after_commit(&self.catalog, altered);
        let former = std::mem::replace(&mut self.tables, published(&after, self.request)?);
        let before = std::mem::replace(&mut self.catalog, after);
        let (mut kept, mut refilled, mut emptied) = (Vec::new(), Vec::new(), Vec::new());
        for (storage, new) in &self.tables {
            let Some(old) = before.table(new.table.oid) else {
                refilled.push(new);
                continue;
            };
            let is_truncated = new.table.truncated_storage != old.truncated_storage;
            let is_emptied = if is_truncated { new.actions.truncate } else { new.actions.insert && new.actions.delete };
            match former.get(&old.storage_id) {
                _ if old.storage_id == *storage => kept.extend(row_spans(new)),
                Some(old) if is_emptied => {
                    emptied.push((old, new, is_truncated));
                    refilled.push(new);
                }
                _ => refilled.extend(is_truncated.then_some(new)),
            }
        }
        // A subscriber refuses to truncate a table that another one refers to.
        let may_truncate = |&(_, new, is_truncated): &(_, &Arc<PublishedTable>, bool)| {
            new.sends_truncate() && (is_truncated || new.table.referenced_by.is_empty())
        };
        let (truncated, deleted): (Vec<_>, Vec<_>) = emptied.into_iter().partition(may_truncate);
        for (old, ..) in deleted {
            send_table(self.client, self.sender, old, (at, Kind::Delete)).await?;
        }
        (self.request.on_catalog)(&self.catalog);
        let tables = truncated.into_iter().map(|(_, new, _)| Arc::clone(new)).collect();
        self.sender.truncate(committed_at(at), &Truncation { tables, cascades: false, restarts_identity: false });
        for table in refilled {
            send_table(self.client, self.sender, table, (at, Kind::Insert)).await?;
        }
        self.position = at;
        self.send_commit(at, kept).await
    }
}

/// Sends every row that a table has had before a commit as deleted, or every row that it has after it as inserted.
async fn send_table(
    client: &Client,
    sender: &mut Sender,
    table: &PublishedTable,
    (at, kind): (Timestamp, Kind),
) -> SqlResult<()> {
    let read_at = if kind == Kind::Delete { at.prev() } else { at };
    let mut export = client.export(row_spans(table).collect(), ExportOf::Snapshot(read_at));
    while let Some(page) = export.next_page().await? {
        for row in page {
            let (old, new) = if kind == Kind::Delete { (row.value, None) } else { (None, row.value) };
            send_change(client, sender, table, &Change { at, key: row.key, old, new }).await?;
        }
    }
    Ok(())
}

async fn send_change(client: &Client, sender: &mut Sender, table: &PublishedTable, change: &Change) -> SqlResult<()> {
    let mut old = row_at(client, table, (&change.key, change.old.as_ref()), change.at.prev()).await?;
    let identity = table.table.identity_index();
    if let (Some(old), Some(index)) = (&mut old, identity) {
        let others = table.table.columns.iter().map(|column| index.columns.iter().all(|key| key.column != column.id));
        old.iter_mut().zip(others).filter(|(_, is_other)| *is_other).for_each(|(value, _)| *value = Datum::Null);
    }
    // A row keeps its key from version to version.
    let may_differ = identity.is_none_or(|index| index.id != key::PRIMARY_INDEX);
    let row = match (old, row_at(client, table, (&change.key, change.new.as_ref()), change.at).await?) {
        (None, Some(new)) => RowChange::Insert(new),
        (old, Some(new)) => RowChange::Update(new, old.filter(|_| may_differ)),
        (Some(old), None) => RowChange::Delete(old),
        (None, None) => return Ok(()),
    };
    sender.row(committed_at(change.at), table, row)?;
    sender.flush_if_full().await
}

/// The values of a row that a reader at a timestamp has seen.
async fn row_at(
    client: &Client,
    table: &PublishedTable,
    (key, row): (&Bytes, Option<&Bytes>),
    at: Timestamp,
) -> SqlResult<Option<Vec<Datum>>> {
    let Some(row) = row else { return Ok(None) };
    let mut rows = [(key.clone(), row.clone())];
    if catalog::row::pointers(row).count() > 0 {
        let reader = SnapshotReader::new(client.clone(), TxnId::default(), at.0);
        Box::pin(expand(&reader, &mut rows, table.decoder.columns())).await?;
    }
    table.decoder.decode(&rows[0].1).map(Some)
}
