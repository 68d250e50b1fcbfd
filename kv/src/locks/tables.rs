//! Locking the rows of a table as a whole, at every shard that has some.

use std::sync::atomic::Ordering;

use proto::{
    ClusterVersion, TableMode,
    kv::{self, TableStep, WaitPolicy, request},
};

use crate::{Attempts, Error, Prefetch, Result, Route, Txn, client::Routed, fan_out::fan_out};

/// A request for a table's lock, but for its span.
#[derive(Clone, Copy)]
struct TableLock {
    /// `None` for a writer's share.
    step: Option<TableStep>,
    wait: WaitPolicy,
    timeout_ms: u32,
}

impl TableLock {
    fn new(step: TableStep, wait: WaitPolicy, timeout_ms: u32) -> Self {
        Self { step: Some(step), wait, timeout_ms }
    }

    fn mode(self) -> TableMode {
        self.step.map_or(TableMode::Writing, TableMode::from)
    }

    fn body(self, txn: &Txn, span: &kv::Span) -> request::Body {
        request::Body::LockTable(kv::LockTable {
            span: Some(span.clone()),
            wait: self.wait.into(),
            timeout_ms: self.timeout_ms,
            exclusive: self.step.is_some(),
            beside: txn.beside.load(Ordering::Relaxed),
            step: self.step.unwrap_or_default().into(),
        })
    }
}

impl Txn {
    /// Waits for every writer of a table and keeps new ones out, on each shard of its spans.
    #[boxed::future]
    pub async fn lock_table_exclusively(
        &mut self,
        spans: &[kv::Span],
        wait: WaitPolicy,
        timeout_ms: u32,
    ) -> Result<()> {
        let is_exclusive = self.locks.exclusive.covers(spans);
        if wait == WaitPolicy::Block
            && !is_exclusive
            && !self.is_in_one_place(spans)
            && !self.try_close_empty(spans).await?
        {
            // Not even for a moment is one place locked exclusively first: a writer that commits an index entry there would fail.
            for step in [TableStep::Close, TableStep::Empty] {
                self.lock_table_spans(spans, TableLock::new(step, wait, timeout_ms)).await?;
            }
        }
        if !is_exclusive {
            spans.iter().for_each(|span| self.log_table(&span.start, TableMode::Exclusive));
            self.locks.exclusive.request(spans);
        }
        self.lock_table_spans(spans, TableLock::new(TableStep::Exclusive, wait, timeout_ms)).await?;
        self.note_table_grant(spans).await
    }

    /// The same in a way that lets others lock rows, and that several transactions can share.
    #[boxed::future]
    pub async fn freeze_table(&mut self, spans: &[kv::Span], wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        if self.client.cluster_version() < ClusterVersion::OBJECT_LOCKS {
            return self.lock_table_exclusively(spans, wait, timeout_ms).await;
        }
        if wait != WaitPolicy::Block || self.is_in_one_place(spans) {
            self.lock_table_spans(spans, TableLock::new(TableStep::Freeze, wait, timeout_ms)).await?;
        } else if !self.try_freeze(spans).await? {
            // To wait for a writer at one place while another is frozen could deadlock, which the exclusive lock's steps avoid.
            self.lock_table_exclusively(spans, wait, timeout_ms).await?;
        }
        self.note_table_grant(spans).await
    }

    /// Takes the shared lock on a table. An exclusive lock covers all of its spans, so any one will do.
    #[boxed::future]
    pub async fn share_table(&mut self, span: kv::Span, wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        if proto::table_id(&span.start).is_some_and(|table| self.locks.tables.is_writing(table)) {
            return Ok(());
        }
        let (spans, beginning) = ([span], self.beginning());
        let (locked, beginning) =
            tokio::join!(self.lock_table_spans(&spans, TableLock { step: None, wait, timeout_ms }), beginning);
        self.begin_at(beginning?);
        locked
    }

    /// Both steps in one round, if nobody is in the table. A writer holds the first place that it has entered until it ends, so one
    /// that gets in before that place is closed is found there.
    async fn try_close_empty(&mut self, spans: &[kv::Span]) -> Result<bool> {
        match self.lock_table_spans(spans, TableLock::new(TableStep::Empty, WaitPolicy::Nowait, 0)).await {
            Err(Error::LockNotAvailable { .. }) => Ok(false),
            locked => locked.map(|()| true),
        }
    }

    /// Freezes a table everywhere without waiting, or else nowhere.
    async fn try_freeze(&mut self, spans: &[kv::Span]) -> Result<bool> {
        let prior = self.prior_tables(spans.iter().map(|span| &span.start), TableMode::Frozen);
        match self.lock_table_spans(spans, TableLock::new(TableStep::Freeze, WaitPolicy::Nowait, 0)).await {
            Err(Error::LockNotAvailable { .. }) => {
                self.restore_locks(prior).await;
                Ok(false)
            }
            locked => locked.map(|()| true),
        }
    }

    async fn note_table_grant(&mut self, spans: &[kv::Span]) -> Result<()> {
        if !self.locks.exclusive.covers(spans) {
            let at = self.pin(self.client.timestamp().await?);
            // The commit lands above every write that the lock has waited for.
            self.begin_at(at.timestamp());
            self.locks.exclusive.grant(spans, at);
        }
        Ok(())
    }

    fn is_in_one_place(&self, spans: &[kv::Span]) -> bool {
        matches!(spans, [span] if self.client.ranges().routes(span).len() == 1)
    }

    /// Asks all shards at once without waiting, and then waits at those that have refused, one after the other.
    #[boxed::future]
    async fn lock_table_spans(&mut self, spans: &[kv::Span], lock: TableLock) -> Result<()> {
        Prefetch::of(self).end().await;
        spans.iter().for_each(|span| self.log_table(&span.start, lock.mode()));
        if lock.wait != WaitPolicy::Block {
            self.client.inner.releasing.wait(None).await;
        }
        let (mut left, mut attempts) = (spans.to_vec(), Attempts::of_lock_wait());
        while !left.is_empty() {
            let parts: Vec<(Route, kv::Span)> =
                left.drain(..).flat_map(|span| self.client.ranges().routes(&span)).collect();
            parts.iter().for_each(|(route, _)| self.locks.sites.note(&self.client, self.id, route.node));
            let waits_later = parts.len() > 1 && lock.wait == WaitPolicy::Block;
            let first = if waits_later { TableLock { wait: WaitPolicy::Nowait, ..lock } } else { lock };
            let requests =
                parts.iter().map(|(route, part)| self.client.send(route, self.id, first.body(self, part))).collect();
            let answers = fan_out(requests).await;
            let mut stale = None;
            for ((route, part), mut answer) in parts.into_iter().zip(answers) {
                if waits_later && matches!(answer, Err(Error::LockNotAvailable { .. })) {
                    answer = self.client.send(&route, self.id, lock.body(self, &part)).await;
                }
                match answer? {
                    Routed::Done(_) => self.guard(&part.start, lock.mode()),
                    Routed::Stale(reason) => {
                        left.push(part);
                        stale = Some(reason);
                    }
                }
            }
            if let Some(reason) = stale {
                self.client.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(())
    }
}
