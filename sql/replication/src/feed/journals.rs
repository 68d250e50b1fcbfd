//! Following the journals of a database, whole milliseconds at a time.
//!
//! It reads the journals of all published tables, whichever publications it sends: [positions](super::positions) are counted over
//! them. A millisecond in which the catalog changes is read alone, at the places of every catalog that it has. The slot keeps the
//! history pinned.

use std::{collections::VecDeque, convert::Infallible, sync::Arc};

use access::rows::wire_span;
use catalog::{Catalog, Descriptor, key};
use catalog_store::{
    history::{CatalogImage, DescriptorChange},
    journal::{CatalogStep, Entry, Row, Step, Truncate},
};
use kv::Client;
use proto::{Timestamp, kv::Span};
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::{
    FeedRequest, Pace,
    catalogs::{Current, after_commit, changes_between},
    entries::{Committed, journals},
    positions::{Counter, Positions, before_millisecond},
    published::{RowChange, Truncation},
    sender::{Sender, Transaction, xid_at},
};

pub(super) struct Reader<'r> {
    client: &'r Client,
    request: &'r FeedRequest,
    sender: &'r mut Sender,
    /// The client has every commit below this LSN.
    from: u64,
    /// The end of a millisecond. Everything up to here has been sent, and `current` is as it was then.
    position: Timestamp,
    current: Current,
    /// Where journals lie by that catalog.
    spans: Vec<Span>,
    /// Milliseconds of the longest window to try. It shrinks while a backlog does not fit into memory.
    window_max: u64,
}

fn spans_of(catalog: &Catalog) -> impl Iterator<Item = Span> {
    let journaled = catalog.objects().filter_map(|object| match object {
        Descriptor::Table(table) if table.journaled => Some(key::journal_spans(table)),
        _ => None,
    });
    journaled.flatten().map(wire_span).chain([kv::database_journal_span(catalog.database_oid().0)])
}

impl<'r> Reader<'r> {
    pub(super) async fn new(
        client: &'r Client,
        request: &'r FeedRequest,
        sender: &'r mut Sender,
        from: u64,
    ) -> SqlResult<Self> {
        let position = before_millisecond(from);
        let catalog = CatalogImage::read(client, Some(request.database), position).await?.catalog(request.database)?;
        let (spans, current) = (spans_of(&catalog).collect(), Current::new(Arc::new(catalog), request));
        Ok(Self { client, request, sender, from, position, current, spans, window_max: u64::from(u32::MAX) })
    }

    pub(super) async fn run(mut self) -> SqlResult<Infallible> {
        let mut pace = Pace::new();
        loop {
            let newest = before_millisecond(self.client.timestamp().await?.0).max(self.position);
            let (mut altered, until) =
                changes_between(self.client, self.request.database, (self.position, newest)).await?;
            while let Some(millisecond) = altered.front().map(|change| change.at.millis()) {
                self.send_until(Timestamp::from_millis(millisecond).prev()).await?;
                let count = altered.iter().take_while(|change| change.at.millis() == millisecond).count();
                self.send_with_ddl(&altered.drain(..count).collect::<Vec<_>>()).await?;
            }
            self.send_until(until).await?;
            pace.end_round(self.sender, self.position, until == newest).await?;
        }
    }

    /// Sends the milliseconds up to a timestamp, in none of which the catalog changes.
    async fn send_until(&mut self, until: Timestamp) -> SqlResult<()> {
        while self.position < until {
            let tried = until.min(Timestamp(self.position.0 + Timestamp::from_millis(self.window_max).0));
            let (mut found, reached) = journals(self.client, &self.spans, (self.position, tried)).await?;
            let widened = u64::from(u32::MAX).min(2 * self.window_max);
            self.window_max = if reached < tried { reached.millis() - self.position.millis() } else { widened };
            for journals in found.chunk_by_mut(|one, other| one.at.millis() == other.at.millis()) {
                self.send_millisecond(journals, &mut VecDeque::new()).await?;
            }
            self.position = reached;
            self.sender.reach(reached, false).await?;
        }
        Ok(())
    }

    /// Sends the next millisecond, which has these changes of the catalog.
    async fn send_with_ddl(&mut self, altered: &[DescriptorChange]) -> SqlResult<()> {
        let (mut spans, mut last) = (std::mem::take(&mut self.spans), Arc::clone(self.current.catalog()));
        let mut catalogs = VecDeque::new();
        for commit in altered.chunk_by(|one, other| one.at == other.at) {
            last = after_commit(&last, commit);
            spans.extend(spans_of(&last));
            catalogs.push_back((commit[0].at, Arc::clone(&last)));
        }
        spans.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        spans.dedup();
        let end = Timestamp(self.position.0 + Timestamp::from_millis(1).0);
        let (mut found, reached) = journals(self.client, &spans, (self.position, end)).await?;
        assert!(reached == end, "a millisecond is read whole");
        self.send_millisecond(&mut found, &mut catalogs).await?;
        self.spans = spans_of(&last).collect();
        (self.position, self.current) = (end, Current::new(last, self.request));
        Ok(())
    }

    /// `catalogs` are those that its commits leave.
    async fn send_millisecond(
        &mut self,
        journals: &mut [Committed],
        catalogs: &mut VecDeque<(Timestamp, Arc<Catalog>)>,
    ) -> SqlResult<()> {
        let Some(first) = journals.first() else { return Ok(()) };
        let mut counter = Counter::new(first.at.millis(), journals.len())?;
        for journal in journals {
            while let Some((_, catalog)) = catalogs.pop_front_if(|(at, _)| *at < journal.at) {
                self.current = Current::new(catalog, self.request);
            }
            let positions = counter.take(journal.last_step, journal.reserved.take());
            if positions.commit < self.from {
                continue;
            }
            let committed = Arc::clone(self.current.catalog());
            self.send_transaction(journal, &positions).await?;
            if !Arc::ptr_eq(&committed, self.current.catalog()) {
                self.current = Current::new(committed, self.request);
            }
        }
        Ok(())
    }

    async fn send_transaction(&mut self, journal: &mut Committed, positions: &Positions) -> SqlResult<()> {
        let (begin, commit, mut former) = (positions.of_step(0)?, positions.commit, None);
        while let Some(entries) = journal.next_entries(self.client).await? {
            for entry in entries {
                let ((xid, step), lsn) = (Entry::read(entry.value)?, positions.of_step(entry.step)?);
                let at = (Transaction { begin, commit, xid }, lsn);
                match step {
                    Step::Former(row) => former = Some(row),
                    Step::Insert(new) => self.send_row(at, &new, |new, _| RowChange::Insert(new), None)?,
                    Step::Update(new) => self.send_row(at, &new, RowChange::Update, former.take())?,
                    Step::Delete(old) => self.send_row(at, &old, |old, _| RowChange::Delete(old), None)?,
                    Step::Truncate(truncate) => self.send_truncate(at, &truncate)?,
                    Step::Message(message) => self.sender.message(at, message)?,
                    Step::Catalog(step) => self.follow(&step)?,
                }
                self.sender.flush_if_full().await?;
            }
        }
        self.sender.end(Transaction { begin, commit, xid: xid_at(commit) });
        Ok(())
    }

    fn send_row(
        &mut self,
        at: (Transaction, u64),
        row: &Row,
        change: fn(Vec<Datum>, Option<Vec<Datum>>) -> RowChange,
        former: Option<Row>,
    ) -> SqlResult<()> {
        let Some(table) = self.current.table(Oid(row.table), self.request)? else { return Ok(()) };
        let former = former.map(|former| table.decoder.decode(&former.value)).transpose()?;
        self.sender.row(at, &table, change(table.decoder.decode(&row.value)?, former))
    }

    fn send_truncate(&mut self, at: (Transaction, u64), truncate: &Truncate) -> SqlResult<()> {
        let mut tables = Vec::new();
        for oid in &truncate.tables {
            tables.extend(self.current.table(Oid(*oid), self.request)?.filter(|table| table.sends_truncate()));
        }
        let Truncate { cascades, restarts_identity, .. } = *truncate;
        self.sender.truncate(at, &Truncation { tables, cascades, restarts_identity });
        Ok(())
    }

    /// Goes on with the catalog that the transaction has had after one of its statements.
    fn follow(&mut self, step: &CatalogStep) -> SqlResult<()> {
        let mut catalog = Catalog::clone(self.current.catalog());
        let objects = step.descriptors.iter().map(|stored| catalog_store::decode(stored));
        let objects = objects.collect::<SqlResult<Vec<_>>>()?;
        let replaced = step.removed.iter().map(|oid| Oid(*oid)).chain(objects.iter().map(Descriptor::oid));
        replaced.for_each(|oid| catalog.remove(oid));
        objects.into_iter().for_each(|object| catalog.put(object));
        self.current = Current::new(Arc::new(catalog), self.request);
        Ok(())
    }
}
