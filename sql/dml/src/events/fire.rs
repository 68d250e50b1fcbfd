//! Firing events, one after the other.
//!
//! The events of a *window* share their round trips without changing their order: the children of all its parents are searched for at
//! once, and the locks that its constraints are going to need are prefetched, up to the next trigger.

use std::{ops::Range, sync::Arc};

use access::{
    partitions::root_of,
    rows::{ForeignKey, yield_point},
};
use catalog::ReferentialAction;
use functions::RunAs;
use kv::Lookahead;
use settings::Shortcut;
use sql_error::SqlResult;
use triggers::RowVersion;
use types::{Datum, Oid};

use super::{Event, Kind, child_rows::KnownChildren, sparse_row};
use crate::{At, Host, Prefetcher, locking::key_in, statement::Scope};

/// Fires a statement's events, and those that these queue.
#[boxed::future]
pub(crate) async fn fire_all(host: &mut dyn Host, at: At<'_>, scope: &mut Scope) -> SqlResult<()> {
    let fired = async {
        loop {
            host.change_state().deferred.append(std::mem::take(&mut scope.events.deferred))?;
            let events = scope.events.pop_window()?;
            if events.is_empty() {
                return Ok(());
            }
            Window::new(host, at, scope, &events).fire().await?;
            host.txn().relieve().await?;
        }
    };
    let fired = fired.await;
    finish_inserts(host).await.and(fired)
}

/// A trigger after a row may leave its INSERTs to share a round trip with those of the next one. They come before anything else.
pub(super) async fn finish_inserts(host: &mut dyn Host) -> SqlResult<()> {
    match host.finish_inserts() {
        Some(finishing) => finishing.await,
        None => Ok(()),
    }
}

/// Events that are firing.
pub(super) struct Window<'w> {
    pub(super) host: &'w mut dyn Host,
    pub(super) at: At<'w>,
    pub(super) scope: &'w mut Scope,
    pub(super) events: &'w [Event],
    /// Once the first parent's turn has come.
    pub(super) children: Option<KnownChildren>,
}

impl<'w> Window<'w> {
    pub(super) fn new(host: &'w mut dyn Host, at: At<'w>, scope: &'w mut Scope, events: &'w [Event]) -> Self {
        Self { host, at, scope, events, children: None }
    }

    #[boxed::future]
    pub(super) async fn fire(&mut self) -> SqlResult<()> {
        let mut start = 0;
        for alike in self.events.chunk_by(|one, next| !one.kind.is_trigger() && !next.kind.is_trigger()) {
            yield_point().await?;
            match alike[0].kind.is_trigger() {
                true => self.fire_trigger(&alike[0]).await?,
                false => self.fire_constraints(start..start + alike.len()).await?,
            }
            start += alike.len();
        }
        Ok(())
    }

    async fn fire_trigger(&mut self, Event { kind, stamp, values }: &Event) -> SqlResult<()> {
        let Kind::Trigger { table, number, event, queuer, changes } = &**kind else { return Ok(()) };
        let trigger = &table.triggers.list[*number];
        let (old, new) = match trigger.descriptor.for_each_row {
            true => (RowVersion::of_values(values), RowVersion::of_values(&values[values.len() / 2..])),
            false if *stamp != self.scope.events.changes[*changes].last_end => return Ok(()),
            false => finish_inserts(self.host).await.map(|()| (RowVersion::absent(), RowVersion::absent()))?,
        };
        let mut firing = table.triggers.firing(trigger, *event, old, new);
        if trigger.descriptor.old_table.is_some() || trigger.descriptor.new_table.is_some() {
            let [old_rows, new_rows] = self.scope.events.changes[*changes].transition_tables().clone();
            (firing.old_rows, firing.new_rows) = (old_rows, new_rows);
        }
        let _queuer = self.host.switch_role(RunAs::Queuer(*queuer));
        self.host.fire(&firing).await.map(drop)
    }

    async fn fire_constraints(&mut self, all: Range<usize>) -> SqlResult<()> {
        let (events, mut lookahead, mut at) = (self.events, Lookahead::begin(self.host.txn()), all.start);
        if self.children.is_none() && events[all.clone()].iter().any(|event| matches!(*event.kind, Kind::Parent { .. }))
        {
            finish_inserts(self.host).await?;
            let is_wanted = self.scope.events.shortcuts.allow(Shortcut::ChildSearch);
            self.children =
                Some(KnownChildren::search(&mut self.host.storage(self.at), events, is_wanted.then_some(at)).await?);
        }
        while at < all.end {
            yield_point().await?;
            if let Some(ahead) =
                lookahead.due(self.host.txn(), at - all.start, all.len()).filter(|ahead| ahead.len() > 1)
            {
                self.prefetch(all.start + ahead.start..all.start + ahead.end).await?;
            }
            let event = &events[at];
            match &*event.kind {
                Kind::Child(key) => self.check_child(key, event).await?,
                Kind::Parent { key, is_delete, .. } => match key.action(*is_delete) {
                    ReferentialAction::NoAction => self.check_parent(key, at, false).await?,
                    ReferentialAction::Restrict => self.check_parent(key, at, true).await?,
                    ReferentialAction::SetDefault => {
                        self.act(at..at + 1).await?;
                        self.check_defaults(at, all.clone()).await?;
                    }
                    _ => at = self.act(at..all.end).await? - 1,
                },
                Kind::Unique { .. } => self.check_unique(event).await?,
                Kind::Trigger { .. } => unreachable!("triggers fire by themselves"),
            }
            at += 1;
        }
        lookahead.end(self.host.txn()).await;
        Ok(())
    }

    async fn prefetch(&mut self, ahead: Range<usize>) -> SqlResult<()> {
        let events = self.events;
        // The children of one wave are locked together anyway.
        let is_one_wave = events[ahead.clone()].iter().all(|event| event.joins(&events[ahead.start]));
        let (mut needy, is_wanted) = (Vec::new(), self.scope.events.shortcuts.allow(Shortcut::Prefetch));
        for at in ahead.filter(|_| is_wanted) {
            let needs_locks = match &*events[at].kind {
                Kind::Child(key) => !self.has_parent(key, &events[at]),
                Kind::Parent { key, is_delete, .. } if key.changes_children(*is_delete) && !is_one_wave => {
                    self.known_children(at).is_some_and(|children| !children.is_empty())
                }
                _ => false,
            };
            needy.extend(needs_locks.then_some(at));
        }
        if needy.len() < 2 {
            return Ok(());
        }
        finish_inserts(self.host).await?;
        let (mut dml, mut prefetcher) = (self.host.storage(self.at), Prefetcher::default());
        for at in needy {
            match &*events[at].kind {
                Kind::Child(key) => prefetcher.add_parent(&mut dml, key, &child_row(key, &events[at].values)),
                Kind::Parent { key, .. } => {
                    let children = self.children.as_ref().and_then(|known| known.of(at, &dml.state.log));
                    prefetcher.add_children(&mut dml, key, children.unwrap_or_default());
                }
                Kind::Trigger { .. } | Kind::Unique { .. } => {}
            }
        }
        prefetcher.lock(&mut dml).await
    }

    /// The keys of the children of an event's parent, unless these have to be searched for.
    pub(super) fn known_children(&mut self, at: usize) -> Option<&[bytes::Bytes]> {
        self.children.as_ref()?.of(at, &self.host.change_state().log)
    }

    /// Whether the parent that was found when a row was written is sure to be there still.
    fn has_parent(&mut self, key: &ForeignKey, event: &Event) -> bool {
        event.stamp != 0
            && event.stamp == self.host.change_state().log.stamp(root_of(&key.parent, self.at.catalog()).oid)
    }

    /// 23503 for a row without its parent, unless the row has gone or refers to something else by now.
    async fn check_child(&mut self, key: &ForeignKey, event: &Event) -> SqlResult<()> {
        if self.has_parent(key, event) {
            return Ok(());
        }
        finish_inserts(self.host).await?;
        let (mut dml, (values, own_key)) = (self.host.storage(self.at), event.values.split_at(key.columns.len()));
        match dml.missing_parent(key, &child_row(key, values)).await? {
            Some(error) if dml.has_child(key, values, key_in(&own_key[0]).unwrap_or_default()).await? => Err(error),
            _ => Ok(()),
        }
    }

    /// 23503 for a parent that has gone or changed and still has children.
    pub(super) async fn check_parent(&mut self, key: &ForeignKey, at: usize, restricts: bool) -> SqlResult<()> {
        if self.known_children(at).is_some_and(<[_]>::is_empty) {
            return Ok(());
        }
        finish_inserts(self.host).await?;
        let old = parent_row(key, &self.events[at].values);
        self.host.storage(self.at).check_no_children(key, &old, restricts).await
    }

    /// The check of a deferrable key or exclusion for one row, which may have gone or changed since.
    async fn check_unique(&mut self, event: &Event) -> SqlResult<()> {
        let (Kind::Unique { table, index, queuer, .. }, Some(row_key)) = (&*event.kind, key_in(&event.values[0]))
        else {
            return Ok(());
        };
        finish_inserts(self.host).await?;
        let is_other = *queuer != Oid::INVALID && *queuer != self.host.current_role(Some(self.at.catalog()));
        let queuer = is_other.then(|| RunAs::Queuer(*queuer).enter(self.at.catalog(), self.at.eval)).transpose()?;
        let mut dml =
            self.host.storage(At { eval: queuer.as_ref().map_or(self.at.eval, |queuer| &queuer.eval), ..self.at });
        let Some(value) = dml.txn.get_newest(std::slice::from_ref(&row_key)).await?.swap_remove(0) else {
            return Ok(());
        };
        let row = crate::locking::StoredRow::read(dml.txn, &table.decoder, row_key, value).await?;
        table.writer.settle_entry(*index, (&row.key, &row.values), &mut dml.write_env()).await
    }
}

impl Event {
    /// Whether the parents of both may be one wave of a referential action. One change writes no key twice, so they share no child.
    pub(super) fn joins(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.kind, &other.kind) && self.stamp == other.stamp
    }
}

pub(super) fn child_row(key: &ForeignKey, values: &[Datum]) -> Vec<Datum> {
    sparse_row(key.child.columns.len(), &key.columns, values)
}

pub(super) fn parent_row(key: &ForeignKey, values: &[Datum]) -> Vec<Datum> {
    sparse_row(key.parent.columns.len(), &key.referenced, values)
}
