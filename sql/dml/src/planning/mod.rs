//! The plan of a change: where its rows come from, what is done to each, and which stages have nothing to do.
//!
//! INSERT, UPDATE and DELETE have one [`Action`]. MERGE has several, of which its source chooses one for each row. ON CONFLICT DO
//! UPDATE adds an update to an insert.

mod build;
mod exprs;
pub mod queries;
mod table;
mod target;
mod traits;
mod values;

use access::rows::ForeignKey;
use catalog::{ColumnId, SystemColumns, TableDescriptor, TriggerEvent};
use plan::{ConflictTarget, Cte, RowVersions};
use proto::kv::LockMode;
use results::CommandTag;
use settings::{Shortcut, Shortcuts};
use std::sync::Arc;

pub(crate) use self::{
    build::Role,
    exprs::{Assignments, Check, Effects, Exprs, has_subquery},
    table::{Handler, Table, column_ids},
    target::{Holder, Target},
    traits::{Traits, Visibility},
};
use crate::{Host, locking::TargetPlan, source::Source, write_log::WatchId};

/// INSERT, UPDATE, DELETE, MERGE, COPY FROM or a referential action, ready to run.
#[derive(Debug)]
pub struct ChangePlan {
    pub(crate) tag: fn(u64) -> CommandTag,
    pub(crate) target: Target,
    pub(crate) source: Source,
    /// Behind the target's columns, its source's rows begin with the position of their action.
    pub(crate) is_merge: bool,
    pub(crate) actions: Vec<Action>,
    /// Rows for which this is not true are left out: the WHERE of COPY.
    pub(crate) filter: Option<Exprs>,
    pub(crate) on_conflict: Option<OnConflict>,
    /// WITH CHECK OPTION of the views that rows are written through.
    pub(crate) view_checks: Vec<Check>,
    pub(crate) returning: Option<Output>,
    /// The system columns that stand behind the table's own in a row of the source, and for RETURNING.
    pub(crate) system: SystemColumns,
    /// WITH queries, if a stage has subqueries.
    pub(crate) ctes: Vec<Cte>,
    /// The foreign key whose action this is.
    pub(crate) action_of: Option<Arc<ForeignKey>>,
    pub(crate) traits: Traits,
    /// The columns that any of its actions updates. A trigger with UPDATE OF goes by these, whichever action a row has.
    pub(crate) updated: Vec<usize>,
    pub(crate) shortcuts: Shortcuts,
}

/// What is done to a row. Columns are those of the named table.
#[derive(Debug)]
pub(crate) struct Action {
    pub(crate) event: TriggerEvent,
    /// The columns that an update sets.
    pub(crate) assigned: Vec<usize>,
    /// Values that the source has computed: the column, and the position among [`Row::extra`](crate::pipeline::Row).
    pub(crate) given: Vec<(usize, usize)>,
    /// The source's values are the whole new row.
    pub(crate) is_given_whole: bool,
    /// Values that the pipeline computes, over the old row and what the source has put behind it.
    pub(crate) computed: Assignments,
    /// Policies that the old row must fulfil, or else the statement fails.
    pub(crate) old_policies: Vec<Check>,
    pub(crate) new_policies: Vec<Check>,
    /// The row may belong to another partition afterwards.
    pub(crate) may_move: bool,
}

#[derive(Debug)]
pub(crate) struct OnConflict {
    pub(crate) target: ConflictTarget,
    /// `None` for DO NOTHING.
    pub(crate) update: Option<DoUpdate>,
}

/// What DO UPDATE has beside its action, which is the second one.
#[derive(Debug)]
pub(crate) struct DoUpdate {
    /// WHERE, over the row in the way and the proposed one.
    pub(crate) condition: Option<Exprs>,
    /// The condition is leakproof, so it may be computed before the policies of the row in the way.
    pub(crate) precedes_policies: bool,
    /// As in [`plan::ConflictAction::Update`].
    pub(crate) reads_changes: bool,
}

/// RETURNING.
#[derive(Debug)]
pub(crate) struct Output {
    pub(crate) exprs: Exprs,
    pub(crate) versions: Option<RowVersions>,
}

impl ChangePlan {
    pub fn table(&self) -> &Arc<TableDescriptor> {
        self.target.named.descriptor()
    }

    /// How the rows of its one table are reached and locked, if it finds them without a query.
    pub fn scan(&self) -> Option<(&TargetPlan, LockMode)> {
        let Source::Scan(scan) = &self.source else { return None };
        scan.of_one_table().map(|scan| (&scan.rows, scan.lock))
    }

    /// Whether it finds its rows in its own tables, by their columns alone.
    pub fn scans(&self) -> bool {
        matches!(self.source, Source::Scan(_))
    }

    /// Whether a query yields its rows.
    pub fn has_query(&self) -> bool {
        matches!(self.source, Source::Query(_) | Source::Joined(_))
    }

    /// Whether it has triggers, or calls routines or runs subqueries for its rows.
    pub fn runs_code(&self) -> bool {
        self.traits.effects.runs || self.traits.has_triggers
    }

    /// Whether the locks of several runs may be asked for at once.
    pub fn may_prefetch(&self) -> bool {
        !self.runs_code() && self.shortcuts.allow(Shortcut::Prefetch)
    }

    /// Whether it can be a [`DeferredInsert`](crate::DeferredInsert).
    pub fn is_deferrable(&self) -> bool {
        self.traits.is_deferrable
    }

    pub(crate) fn watch(&self, host: &mut dyn Host) -> Option<WatchId> {
        let recording = self.traits.recording?;
        Some(host.change_state().log.watch(Arc::clone(&self.target.oids), recording))
    }

    /// The events of its actions, each once, in the order of the triggers before the statement.
    pub(crate) fn events(&self) -> impl DoubleEndedIterator<Item = TriggerEvent> {
        let is_used = |event: &TriggerEvent| self.actions.iter().any(|action| action.event == *event);
        [TriggerEvent::Insert, TriggerEvent::Update, TriggerEvent::Delete].into_iter().filter(is_used)
    }

    /// Positions of the columns of a table that an action reads of a row. Values of other columns that are stored out of line are
    /// not fetched: a placeholder stands for them (`catalog::row::is_unread`), and the writer keeps their pointers.
    pub(crate) fn read_columns(&self, action: &Action, holder: Holder) -> Vec<usize> {
        let table = self.target.table(holder);
        if self.traits.has_triggers || action.may_move || !self.shortcuts.allow(Shortcut::PartialRows) {
            return (0..table.width()).collect();
        }
        let checks = action.old_policies.iter().chain(&action.new_policies).chain(&self.view_checks);
        let condition =
            self.on_conflict.iter().flat_map(|conflict| &conflict.update).flat_map(|update| &update.condition);
        let exprs = checks.map(|check| &check.condition).chain(condition).chain([&action.computed.values]);
        let mut named: Vec<usize> = exprs.flat_map(Exprs::columns).collect();
        if let Some(Output { exprs, versions }) = &self.returning {
            named.extend(exprs.columns().into_iter().map(|at| versions.map_or(at, |versions| versions.column(at))));
        }
        let mut columns = match action.event {
            TriggerEvent::Delete => table.read_by_delete(),
            _ => table.read_by_update(&self.target.own_columns(holder, &action.assigned)),
        };
        columns.extend(self.target.own_columns(holder, &named));
        columns
    }

    pub(crate) fn read_column_ids(&self, action: &Action, holder: Holder) -> Vec<ColumnId> {
        column_ids(self.target.table(holder).descriptor(), self.read_columns(action, holder))
    }
}
