//! Constraint triggers that wait for the end of the transaction.

use access::rows::yield_point;
use dml::Deferral;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Executor, after::RowEvent};

/// What their rows may take.
const WAITING_BYTES_MAX: usize = 256 << 20;

/// Rows whose triggers wait, one trigger each. They are kept when these have fired, since a savepoint may bring them back.
#[derive(Default)]
pub struct WaitingTriggers {
    rows: Vec<RowEvent>,
    /// Whether they have fired.
    fired: Vec<bool>,
    bytes: usize,
    /// Places of those that have fired, in that order.
    log: Vec<usize>,
    /// All before this place have fired.
    next: usize,
}

/// A place to roll back to.
#[derive(Clone, Copy, Default)]
pub struct WaitingMark {
    rows: usize,
    bytes: usize,
    log: usize,
}

impl WaitingTriggers {
    pub(crate) fn push(&mut self, row: RowEvent) -> SqlResult<()> {
        self.bytes += size_of::<RowEvent>() + row.old.heap_bytes() + row.new.heap_bytes();
        if self.bytes > WAITING_BYTES_MAX {
            let message = "too many rows wait for deferred triggers";
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        self.rows.push(row);
        self.fired.push(false);
        Ok(())
    }

    pub fn mark(&self) -> WaitingMark {
        WaitingMark { rows: self.rows.len(), bytes: self.bytes, log: self.log.len() }
    }

    /// Forgets what statements have left that were undone.
    pub fn rollback_to(&mut self, mark: WaitingMark) {
        self.rows.truncate(mark.rows);
        self.fired.truncate(mark.rows);
        for place in self.log.split_off(mark.log.min(self.log.len())) {
            if let Some(fired) = self.fired.get_mut(place) {
                *fired = false;
                self.next = self.next.min(place);
            }
        }
        self.next = self.next.min(mark.rows);
        self.bytes = mark.bytes;
    }

    /// Whether no trigger has had to wait.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whether triggers of rows of a table wait.
    pub fn concerns(&self, table: Oid) -> bool {
        self.rows.iter().zip(&self.fired).any(|(row, fired)| !fired && row.table.relation.oid == table)
    }

    /// The next trigger whose time has come: any, or one that may wait no longer.
    fn next(&mut self, all: bool, deferral: &Deferral) -> Option<RowEvent> {
        while self.fired.get(self.next) == Some(&true) {
            self.next += 1;
        }
        let is_due = |row: &RowEvent| {
            let trigger = row.triggers.first().and_then(|number| row.table.triggers.get(*number));
            let constraint = trigger.and_then(|trigger| Some((trigger.descriptor.oid, trigger.descriptor.constraint?)));
            all || constraint.is_none_or(|(oid, deferrable)| !deferral.defers(oid, deferrable))
        };
        let place = (self.next..self.rows.len()).find(|place| !self.fired[*place] && is_due(&self.rows[*place]))?;
        self.fired[place] = true;
        self.log.push(place);
        Some(self.rows[place].clone())
    }
}

impl Executor<'_> {
    /// Fires the triggers that wait, and those that these bring about: all, or those that may wait no longer.
    pub(crate) async fn fire_waiting(&mut self, all: bool) -> SqlResult<()> {
        let fired = self.fire_each_waiting(all).await;
        self.finish_inserts().await.and(fired)
    }

    async fn fire_each_waiting(&mut self, all: bool) -> SqlResult<()> {
        let next = |(waiting, deferral): (&mut WaitingTriggers, &mut Deferral)| waiting.next(all, deferral);
        while let Some(row) = next(self.host.deferred()) {
            yield_point().await?;
            if row.queuer != self.host.current_role(None) {
                // By SET CONSTRAINTS, restricted code would have it run under settings of its own choice.
                self.host.restriction().check_may_leave("fire deferred trigger")?;
            }
            self.fire_after_row(&row, None).await?;
        }
        Ok(())
    }
}
