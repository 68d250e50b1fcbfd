//! The rows of an UPDATE or DELETE of one table with triggers.
//!
//! All are found before the first is changed, since the walk would see what triggers write. They are locked a batch at a time.

use access::rows::{take_batch, yield_point};
use proto::kv::LockMode;
use query::SpillQueue;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    DeletePlan, Dml, LockRequest, Replaced, TargetPlan, UpdatePlan,
    candidates::Candidates,
    target::{Candidate, TargetRow},
};

pub struct Targets<'p> {
    plan: &'p TargetPlan,
    /// `None` for a DELETE.
    update: Option<&'p UpdatePlan>,
    has_begun: bool,
    found: SpillQueue<Candidate>,
    locked: SpillQueue<TargetRow>,
}

impl<'p> Targets<'p> {
    pub fn of_update(update: &'p UpdatePlan) -> Self {
        Self::new(&update.target, Some(update))
    }

    pub fn of_delete(delete: &'p DeletePlan) -> Self {
        Self::new(&delete.target, None)
    }

    fn new(plan: &'p TargetPlan, update: Option<&'p UpdatePlan>) -> Self {
        Self { plan, update, has_begun: false, found: SpillQueue::default(), locked: SpillQueue::default() }
    }

    pub fn is_done(&self) -> bool {
        self.has_begun && self.found.is_empty() && self.locked.is_empty()
    }

    /// The next rows, locked, in their newest version, and with the new values that an UPDATE gives them.
    #[boxed::future]
    pub async fn next(&mut self, dml: &mut Dml<'_>) -> SqlResult<Vec<Replaced>> {
        let lock = LockRequest::waiting(self.update.map_or(LockMode::Update, |update| update.lock));
        if !std::mem::replace(&mut self.has_begun, true) {
            self.find(dml, lock).await?;
        }
        while (self.locked.is_empty() || self.update.is_some_and(|update| update.changes_key))
            && let Some(mut rows) = self.found.pop_batch()?
        {
            while !rows.is_empty() {
                self.lock(dml, take_batch(&mut rows, self.plan.all_columns()), lock).await?;
            }
        }
        let mut replaced = Vec::new();
        for (key, old) in self.locked.pop_batch()?.unwrap_or_default() {
            yield_point().await?;
            let new = self.update.map(|update| dml.assigned(&update.table, &update.assignments, &old, &old));
            replaced.push((key, old, new.transpose()?.unwrap_or_default()));
        }
        Ok(replaced)
    }

    async fn find(&mut self, dml: &mut Dml<'_>, lock: LockRequest) -> SqlResult<()> {
        if self.plan.is_point() {
            let row = dml.point(self.plan, self.plan.all_columns(), lock).await?;
            return self.locked.extend(row, dml.queries);
        }
        let mut walk = Candidates::begin(dml, self.plan, self.plan.all_columns()).await?;
        while let Some(rows) = walk.next(dml).await? {
            self.found.extend(rows, dml.queries)?;
        }
        Ok(())
    }

    async fn lock(&mut self, dml: &mut Dml<'_>, rows: Vec<Candidate>, lock: LockRequest) -> SqlResult<()> {
        let mut locked = Vec::with_capacity(rows.len());
        for ((key, found), (_, seen)) in dml.lock_latest(&rows, lock).await?.into_iter().zip(rows) {
            if !found.newer_than_snapshot && found.value.as_ref() != Some(&seen) {
                return Err(overtaken(self.update.is_none()));
            }
            locked.push(((key, seen), found));
        }
        let rows = dml.qualifying(self.plan, self.plan.all_columns(), locked, self.plan.condition.as_ref()).await?;
        self.locked.extend(rows, dml.queries)
    }
}

/// 27000: a trigger or a routine has changed a row that its statement was about to change.
pub fn overtaken(is_delete: bool) -> SqlError {
    let what = if is_delete { "deleted" } else { "updated" };
    let message = format!("tuple to be {what} was already modified by an operation triggered by the current command");
    SqlError::new(SqlState::TriggeredDataChangeViolation, message)
        .with_hint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}
