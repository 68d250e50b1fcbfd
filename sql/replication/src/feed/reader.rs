//! Following the history of a database, one window of time after the other.
//!
//! A window has no change of the catalog in it, or it is the one commit that changes it. So all its rows are read with one
//! catalog. The slot keeps the history pinned.

use std::{collections::VecDeque, convert::Infallible, sync::Arc, time::Duration};

use catalog::Catalog;
use catalog_store::history::{CatalogImage, DescriptorChange, descriptor_spans};
use kv::{Client, ExportOf};
use proto::{Timestamp, kv::Span};
use sql_error::SqlResult;
use tokio::{sync::mpsc, time::Instant};

use super::{
    FeedRequest,
    changes::{Change, Changes, Kind},
    published::{Published, PublishedTable, published},
    sender::{Chunk, Sender},
};

/// The shortest pause between two looks at the shards. After a slow look the pause is as long, to leave them time.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// How often the client is told how far the feed has come.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(500);
/// Changes of the catalog that are kept in memory ahead of the feed, unless one commit has more.
const DESCRIPTORS_MAX: usize = 4096;

pub(super) struct Reader {
    client: Client,
    request: FeedRequest,
    sender: Sender,
    /// Everything up to here has been sent, and `catalog` is as it was then.
    position: Timestamp,
    catalog: Arc<Catalog>,
    tables: Published,
    /// The longest window to try. It shrinks while a backlog does not fit into memory.
    window_max: u64,
}

impl Reader {
    pub(super) async fn new(
        client: Client,
        request: FeedRequest,
        position: Timestamp,
        out: mpsc::Sender<SqlResult<Chunk>>,
    ) -> SqlResult<Self> {
        let catalog =
            Arc::new(CatalogImage::read(&client, Some(request.database), position).await?.catalog(request.database)?);
        (request.on_catalog)(&catalog);
        let (tables, sender) =
            (published(&catalog, &request.publications)?, Sender::new(client.clone(), request.format.clone(), out));
        Ok(Self { client, request, sender, position, catalog, tables, window_max: u64::MAX })
    }

    pub(super) async fn run(mut self) -> SqlResult<Infallible> {
        let mut told: Option<Instant> = None;
        loop {
            let (began, now) = (Instant::now(), self.client.timestamp().await?);
            let (mut altered, until) = self.catalog_changes(now).await?;
            while let Some(at) = altered.front().map(|change| change.at) {
                self.send_rows(at.prev()).await?;
                let count = altered.iter().take_while(|change| change.at == at).count();
                self.send_ddl(at, altered.drain(..count).collect()).await?;
            }
            self.send_rows(until).await?;
            let keepalive = told.is_none_or(|told| told.elapsed() >= KEEPALIVE_INTERVAL);
            told = if keepalive { Some(Instant::now()) } else { told };
            self.sender.reach(self.position, keepalive).await?;
            if until == now {
                tokio::time::sleep(began.elapsed().clamp(POLL_INTERVAL, POLL_INTERVAL_MAX)).await;
            }
        }
    }

    /// The next changes of the catalog in commit order, and the timestamp up to which that is all.
    async fn catalog_changes(&self, mut until: Timestamp) -> SqlResult<(VecDeque<DescriptorChange>, Timestamp)> {
        let spans = descriptor_spans(Some(self.request.database));
        let (mut export, mut found) = (self.client.export(spans, ExportOf::History(self.position, until)), Vec::new());
        while let Some(page) = export.next_page().await? {
            for revision in page.iter().filter(|revision| revision.commit_ts <= until.0) {
                found.extend(DescriptorChange::of(revision)?);
            }
            found.sort_by_key(|change| change.at);
            until = found.get(DESCRIPTORS_MAX).map_or(until, |change| change.at);
            found.retain(|change| change.at <= until);
        }
        Ok((found.into(), until))
    }

    fn spans(&self) -> Vec<Span> {
        self.tables.values().flat_map(PublishedTable::spans).collect()
    }

    /// Sends the transactions up to a timestamp, none of which changes the catalog.
    async fn send_rows(&mut self, until: Timestamp) -> SqlResult<()> {
        while self.position < until {
            let tried = until.min(Timestamp(self.position.0.saturating_add(self.window_max)));
            let (changes, reached) =
                Changes::new(&self.client, self.spans(), self.position, tried).in_commit_order(tried).await?;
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
                self.sender.change(table, change).await?;
            }
        }
        Ok(())
    }

    /// Sends the changes of one commit, however many they are: it reads them once for each kind.
    async fn send_commit(&mut self, at: Timestamp, spans: Vec<Span>) -> SqlResult<()> {
        for kind in [Kind::Delete, Kind::Update, Kind::Insert] {
            let (mut changes, mut has_later) = (Changes::new(&self.client, spans.clone(), at.prev(), at), false);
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
    async fn send_ddl(&mut self, at: Timestamp, altered: Vec<DescriptorChange>) -> SqlResult<()> {
        let (before, mut after) = (Arc::clone(&self.catalog), Catalog::clone(&self.catalog));
        altered.iter().for_each(|change| after.remove(change.oid));
        altered.into_iter().filter_map(|change| change.object).for_each(|object| after.put(object));
        let former = std::mem::replace(&mut self.tables, published(&after, &self.request.publications)?);
        self.catalog = Arc::new(after);
        let (mut kept, mut refilled, mut emptied) = (Vec::new(), Vec::new(), Vec::new());
        for (storage, new) in &self.tables {
            let Some(old) = before.table(new.table.oid) else {
                refilled.push(new);
                continue;
            };
            let is_truncated = new.table.truncated_storage != old.truncated_storage;
            let is_emptied = if is_truncated { new.actions.truncate } else { new.actions.insert && new.actions.delete };
            match former.get(&old.storage_id) {
                _ if old.storage_id == *storage => kept.extend(new.spans()),
                Some(old) if is_emptied => {
                    emptied.push((old, new, is_truncated));
                    refilled.push(new);
                }
                _ => refilled.extend(is_truncated.then_some(new)),
            }
        }
        // A subscriber refuses to truncate a table that another one refers to.
        let may_truncate = |&(_, new, is_truncated): &(_, &PublishedTable, bool)| {
            is_truncated || (new.actions.truncate && new.table.referenced_by.is_empty())
        };
        let (truncated, deleted): (Vec<_>, Vec<_>) = emptied.into_iter().partition(may_truncate);
        for (old, ..) in deleted {
            send_table(&self.client, &mut self.sender, old, (at, Kind::Delete)).await?;
        }
        (self.request.on_catalog)(&self.catalog);
        self.sender.truncate(at, &truncated.into_iter().map(|(_, new, _)| new).collect::<Vec<_>>());
        for table in refilled {
            send_table(&self.client, &mut self.sender, table, (at, Kind::Insert)).await?;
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
    let mut export = client.export(table.spans().collect(), ExportOf::Snapshot(read_at));
    while let Some(page) = export.next_page().await? {
        for row in page {
            let (old, new) = if kind == Kind::Delete { (row.value, None) } else { (None, row.value) };
            sender.change(table, &Change { at, key: row.key, old, new }).await?;
        }
    }
    Ok(())
}
