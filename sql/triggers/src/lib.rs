//! Changes of tables that have triggers.
//!
//! The order is PostgreSQL's: triggers before the statement; for each row those before it, then the row itself; at the end
//! of the statement what foreign keys do to other tables, whose triggers fire as well, and the checks that have waited;
//! then the triggers after each row and after the statement, as things have happened. Defaults and conditions that call
//! routines are computed here, too. A statement comes here only if its plan says so ([`Triggered::of`]): all others are
//! carried out by `dml` alone.
//!
//! The session is a [`Host`], and its entry points are in [`steps`].

mod after;
mod before;
mod change;
mod cycles;
mod deferred;
mod firing;
mod host;
mod insert;
mod instead_of;
mod merge;
mod partitions;
mod planning;
mod row_by_row;
pub mod steps;
mod table;
mod truncate;

use std::{collections::HashMap, sync::Arc};

use access::eval::Over;
pub use after::After;
use catalog::{Catalog, TableDescriptor};
use catalog_store::Snapshot;
pub use deferred::{WaitingMark, WaitingTriggers};
use dml::{Cascade, Deferral, Dml, Written};
pub use firing::{Firing, TriggerRelation};
use functions::EvalContext;
pub use host::{CursorChange, Host, Roles, RowConsumer, RowSources};
pub use insert::Inserting;
use partitions::Behind;
use plan::Statement;
pub use planning::Triggered;
use sql_error::{SqlError, SqlResult};
use table::{Occasion, TriggeredTable};
pub use truncate::truncated;
use types::{Datum, Oid};

/// What a session keeps of tables with triggers.
#[derive(Default)]
pub struct TriggerState {
    known: Option<Known>,
    /// What waits for the end of the statement that runs, if its table has triggers.
    pub after: Option<After>,
    /// Tables that statements are changing, the outermost first.
    pub changing: Vec<Oid>,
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
pub struct At<'s> {
    pub snapshot: &'s Arc<Snapshot>,
    pub eval: &'s EvalContext,
    pub params: &'s [Datum],
}

impl<'s> At<'s> {
    fn catalog(&self) -> &'s Catalog {
        &self.snapshot.catalog
    }

    fn over(&self, row: &'s [Datum]) -> Over<'s> {
        Over { row, params: self.params, eval: self.eval }
    }
}

/// Carries out the parts of one statement.
struct Executor<'h> {
    host: &'h mut dyn Host,
}

impl Executor<'_> {
    fn state(&mut self) -> &mut TriggerState {
        self.host.trigger_state()
    }

    fn deferral(&mut self) -> &mut Deferral {
        self.host.deferred().1
    }

    /// Carries out a change with everything that belongs to it.
    async fn run(&mut self, triggered: &Triggered, statement: &Statement, at: At<'_>) -> SqlResult<Written> {
        let is_outermost = self.begin_events();
        self.state().changing.push(triggered.table.plan.table().oid);
        let mut result = match statement {
            Statement::Insert(insert) => self.insert(triggered, insert, at).await,
            Statement::Update(update) if let Some(view) = &update.view => {
                self.update_view(triggered, (update, view), at).await
            }
            Statement::Delete(delete) if let Some(view) = &delete.view => {
                self.delete_view(triggered, (delete, view), at).await
            }
            Statement::Update(update) => self.update(triggered, update, at).await,
            Statement::Delete(delete) => self.delete(triggered, delete, at).await,
            Statement::Merge(merge) => self.merge(triggered, merge, at).await,
            _ => Err(SqlError::internal("a statement that changes nothing")),
        };
        if is_outermost && let Err(error) = self.end_events(result.is_ok(), at).await {
            result = Err(error);
        }
        self.state().changing.pop();
        result
    }

    /// A table with its triggers.
    fn table_with_triggers(&mut self, table: &Arc<TableDescriptor>, at: At<'_>) -> SqlResult<Arc<TriggeredTable>> {
        let fingerprint = self.host.fingerprint(at.snapshot);
        let is_same = |known: &Known| Arc::ptr_eq(&known.snapshot, at.snapshot) && known.fingerprint == fingerprint;
        if !self.state().known.as_ref().is_some_and(is_same) {
            let (tables, behind) = Default::default();
            self.state().known = Some(Known { snapshot: Arc::clone(at.snapshot), fingerprint, tables, behind });
        }
        let known = self.state().known.as_ref().and_then(|known| known.tables.get(&table.oid));
        if let Some(known) = known {
            return Ok(Arc::clone(known));
        }
        let bound = Arc::new(TriggeredTable::new(table, &[], at.catalog(), at.eval)?);
        if let Some(known) = &mut self.state().known {
            known.tables.insert(table.oid, Arc::clone(&bound));
        }
        Ok(bound)
    }

    fn dml_at<'d>(&'d mut self, at: At<'d>) -> Dml<'d> {
        self.host.writer(at).attended()
    }

    /// Keeps for the end of the statement what foreign keys do to other tables.
    fn note_cascades(&mut self, cascades: Vec<Cascade>) -> SqlResult<()> {
        let Some(after) = &mut self.state().after else { return Ok(()) };
        cascades.into_iter().try_for_each(|cascade| after.cascades.push(cascade, &after.queries))
    }
}
