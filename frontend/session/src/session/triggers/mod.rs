//! Changes of tables that have triggers.
//!
//! The order is PostgreSQL's: triggers before the statement; for each row those before it, then the row itself; at the end
//! of the statement what foreign keys do to other tables, whose triggers fire as well, and the checks that have waited;
//! then the triggers after each row and after the statement, as things have happened. Defaults and conditions that call
//! routines are computed here, too. A statement comes here only if its plan says so ([`Triggered::of`]): all others are
//! carried out by `dml` alone.

mod after;
mod before;
mod behind;
mod change;
mod deferred;
mod insert;
mod instead;
mod late;
mod merge;
mod plan;
mod table;
mod truncate;

use std::{collections::HashMap, sync::Arc};

use ::plan::Statement;
pub(super) use after::After;
use behind::Behind;
use catalog::{Catalog, TableDescriptor};
use catalog_store::Snapshot;
pub(super) use deferred::{WaitingMark, WaitingTriggers};
use dml::{Cascade, Dml, Written};
use functions::EvalContext;
pub(super) use insert::Inserting;
pub(crate) use plan::Triggered;
use sql_error::{SqlError, SqlResult};
use table::{Occasion, TriggeredTable};
use types::{Datum, Oid};

use super::{Session, routines::Over};

/// What a session keeps of tables with triggers.
#[derive(Default)]
pub(super) struct TriggerState {
    known: Option<Known>,
    /// What waits for the end of the statement that runs, if triggers attend one.
    pub(super) after: Option<After>,
    /// Tables that statements are changing, the outermost first.
    pub(super) changing: Vec<Oid>,
}

/// Tables as they were bound last.
struct Known {
    snapshot: Arc<Snapshot>,
    fingerprint: u64,
    tables: HashMap<Oid, Arc<TriggeredTable>>,
    /// What is behind partitioned ones of them.
    behind: HashMap<Oid, Arc<Behind>>,
}

/// What the parts of a statement are computed with.
#[derive(Clone, Copy)]
pub(super) struct At<'s> {
    pub(super) snapshot: &'s Arc<Snapshot>,
    pub(super) eval: &'s EvalContext,
    pub(super) params: &'s [Datum],
}

impl<'s> At<'s> {
    fn catalog(&self) -> &'s Catalog {
        &self.snapshot.catalog
    }

    fn over(&self, row: &'s [Datum]) -> Over<'s> {
        Over { row, params: self.params, eval: self.eval }
    }
}

impl Session {
    /// Carries out a change with everything that belongs to it.
    pub(super) async fn run_attended(
        &mut self,
        attended: &Triggered,
        statement: &Statement,
        at: At<'_>,
    ) -> SqlResult<Written> {
        let is_outermost = self.begin_events();
        self.trigger_state.changing.push(attended.table.plan.table().oid);
        let mut result = match statement {
            Statement::Insert(insert) => self.insert_attended(attended, insert, at).await,
            Statement::Update(update) if let Some(view) = &update.view => {
                self.update_view(attended, (update, view), at).await
            }
            Statement::Delete(delete) if let Some(view) = &delete.view => {
                self.delete_view(attended, (delete, view), at).await
            }
            Statement::Update(update) => self.update_attended(attended, update, at).await,
            Statement::Delete(delete) => self.delete_attended(attended, delete, at).await,
            Statement::Merge(merge) => self.merge_attended(attended, merge, at).await,
            _ => Err(SqlError::internal("a statement that changes nothing")),
        };
        if is_outermost && let Err(error) = self.end_events(result.is_ok(), at).await {
            result = Err(error);
        }
        self.trigger_state.changing.pop();
        result
    }

    /// A table with its triggers.
    fn attended_table(&mut self, table: &Arc<TableDescriptor>, at: At<'_>) -> SqlResult<Arc<TriggeredTable>> {
        let (_, fingerprint) = self.state.environment(at.snapshot);
        let is_same = |known: &Known| Arc::ptr_eq(&known.snapshot, at.snapshot) && known.fingerprint == fingerprint;
        if !self.trigger_state.known.as_ref().is_some_and(is_same) {
            let (tables, behind) = Default::default();
            self.trigger_state.known = Some(Known { snapshot: Arc::clone(at.snapshot), fingerprint, tables, behind });
        }
        let known = self.trigger_state.known.as_ref().and_then(|known| known.tables.get(&table.oid));
        if let Some(known) = known {
            return Ok(Arc::clone(known));
        }
        let bound = Arc::new(TriggeredTable::new(table, &[], at.catalog(), at.eval)?);
        if let Some(known) = &mut self.trigger_state.known {
            known.tables.insert(table.oid, Arc::clone(&bound));
        }
        Ok(bound)
    }

    fn dml_at<'d>(&'d mut self, at: At<'d>) -> Dml<'d> {
        self.dml_over(at.catalog(), at.eval, at.params).attended()
    }

    /// Keeps for the end of the statement what foreign keys do to other tables.
    fn note_cascades(&mut self, cascades: Vec<Cascade>) {
        if let Some(after) = &mut self.trigger_state.after {
            after.cascades.extend(cascades);
        }
    }
}
