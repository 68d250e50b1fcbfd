//! Parts of statements that the session puts together itself, since triggers and routines run between them.

use bytes::Bytes;
use catalog::IndexId;
use plan::ConflictAction;
use proto::kv::Span;
use sql_error::SqlResult;
use types::Datum;

use crate::{Cascade, Dml, TablePlan, conflict::Proposed, references::same};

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
                if updates {
                    seen.keys.insert(&new.key, self.queries)?;
                }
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
        seen.keys.insert(&plan.writer.key_after(key, new)?, self.queries)?;
        seen.keys.insert(key, self.queries).map(drop)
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
