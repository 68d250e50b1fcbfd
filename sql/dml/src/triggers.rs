//! Parts of statements that the session puts together itself, since triggers and routines run between them.

use access::rows::yield_point;
use bytes::Bytes;
use catalog::IndexId;
use plan::ConflictAction;
use proto::kv::{LockMode, Span};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    BATCH_ROWS, Cascade, Dml, TablePlan,
    conflict::Proposed,
    references::same,
    target::{LockRequest, TargetPlan, TargetRow},
    update::UpdatePlan,
};

/// What has become of a row that was proposed for insertion.
pub enum Proposal {
    /// It is in the table.
    Inserted(Vec<Datum>),
    /// Another row is in the way, and DO NOTHING leaves both alone.
    LeftOut,
    /// This row is in the way, locked: its key and values, and the proposed ones.
    InTheWay(Bytes, Vec<Datum>, Vec<Datum>),
}

/// A row to be replaced: key, present values, new values.
pub type Replaced = (Bytes, Vec<Datum>, Vec<Datum>);

impl Dml<'_> {
    /// Leaves to the session what foreign keys do to other tables.
    pub fn attended(mut self) -> Self {
        self.cascades = Some(Vec::new());
        self
    }

    /// Inserts complete rows; answers them as they were stored.
    #[boxed::future]
    pub async fn insert_rows(&mut self, plan: &TablePlan, rows: Vec<Vec<Datum>>) -> SqlResult<Vec<Vec<Datum>>> {
        let rows = plan.writer.prepare(rows, &self.write_env()).await?;
        rows.iter().try_for_each(|new| plan.check_place(&new.row, &self.context()))?;
        self.write_new(plan, &rows).await?;
        Ok(rows.into_iter().map(|new| new.row).collect())
    }

    /// Inserts a row unless another one is in the way in one of some indexes, or in any.
    #[boxed::future]
    pub async fn propose(
        &mut self,
        plan: &TablePlan,
        row: Vec<Datum>,
        arbiters: Option<&[IndexId]>,
        (action, seen): (&ConflictAction, &mut Proposed),
    ) -> SqlResult<Proposal> {
        let updates = matches!(action, ConflictAction::Update { .. });
        match self.insert_unless_in_conflict(plan, row, arbiters, updates).await? {
            (new, None) => {
                seen.keys.insert(new.key);
                Ok(Proposal::Inserted(new.row))
            }
            (_, Some(_)) if !updates => Ok(Proposal::LeftOut),
            (new, Some((key, value))) => {
                let old = self.decode_locked(&plan.decoder, &key, value).await?;
                Ok(Proposal::InTheWay(key, old, new.row))
            }
        }
    }

    /// Notes that ON CONFLICT DO UPDATE changes a row, which it may do once.
    pub fn resolves(&self, plan: &TablePlan, key: &Bytes, new: &[Datum], seen: &mut Proposed) -> SqlResult<()> {
        seen.keys.extend([plan.writer.key_after(key, new)?, key.clone()]);
        Ok(())
    }

    /// The rows that an UPDATE of one table is about, locked, with their new values.
    #[boxed::future]
    pub async fn updated_rows(&mut self, plan: &UpdatePlan) -> SqlResult<Vec<Replaced>> {
        let rows = self.targets(&plan.target, plan.lock).await?;
        let mut replaced = Vec::with_capacity(rows.len());
        for (key, old) in rows {
            yield_point().await?;
            let new = self.assigned(&plan.table, &plan.assignments, &old, &old)?;
            replaced.push((key, old, new));
        }
        Ok(replaced)
    }

    /// The rows of one table that satisfy a condition, locked, in their newest version.
    #[boxed::future]
    pub async fn targets(&mut self, plan: &TargetPlan, mode: LockMode) -> SqlResult<Vec<TargetRow>> {
        let (lock, wanted) = (LockRequest::waiting(mode), plan.all_columns());
        if plan.is_point() {
            return Ok(self.point(plan, wanted, lock).await?.into_iter().collect());
        }
        let (mut found, mut moved) = (Vec::new(), Vec::new());
        let mut walk = self.candidates(plan).await?;
        while let Some(rows) = self.next_candidates(plan, wanted, &mut walk).await? {
            found.extend(self.lock_candidates(plan, wanted, rows, lock, &mut moved).await?);
        }
        for rows in moved.chunks(BATCH_ROWS) {
            found.extend(self.locked_rows(plan, wanted, rows, lock).await?);
        }
        Ok(found)
    }

    /// Whether a locked row is still as the statement has found it: a trigger may have changed it since.
    #[boxed::future]
    pub async fn is_as_found(&mut self, plan: &TablePlan, key: &Bytes, old: &[Datum]) -> SqlResult<bool> {
        let now = if self.txn.is_large() {
            self.txn.get_newest(std::slice::from_ref(key)).await?.swap_remove(0)
        } else {
            let end = [key, &[0][..]].concat();
            match self.txn.overlay(&Span { start: key.clone(), end: end.into() }).pop() {
                Some(own) => own.value,
                None => return Ok(true),
            }
        };
        let Some(now) = now else { return Ok(false) };
        let now = self.decode_locked(&plan.decoder, key, now).await?;
        Ok(now.iter().zip(old).all(|(now, old)| same(now, old)))
    }

    /// Puts checks off to the end of the statement, and answers what the session has to do to other tables.
    pub async fn end_part(mut self) -> SqlResult<Vec<Cascade>> {
        self.run_deferred().await?;
        self.txn.relieve().await?;
        Ok(self.cascades.take().unwrap_or_default())
    }
}
