//! Changing rows that a query has found.

use std::sync::Arc;

use access::{partitions, rows::yield_point};
use bytes::Bytes;
use catalog::{Catalog, SystemColumns, TableDescriptor, row::RowDecoder};
use functions::EvalContext;
use plan::{Merge, MergeAction, Query, Returning, TableScan, ViewCheck};
use proto::kv::LockMode;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::{
    BATCH_ROWS, Change, Checked, Dml, Place, RowPolicies, Stored, TablePlan, Written, moving::Changed,
    references::Deferred, target::TargetRow, tree::Tree, wanted::returned_columns,
};

/// A row found: its key, the target's columns, those of FROM, and assigned values.
#[derive(Clone, Debug)]
pub struct JoinedRow {
    pub key: Bytes,
    pub values: Vec<Datum>,
}

/// What becomes of the rows.
pub enum JoinedChange<'p> {
    /// The last values go to these columns.
    Update { columns: Vec<usize>, returning: Option<&'p Returning>, policies: RowPolicies },
    /// They are removed.
    Delete { returning: Option<&'p Returning> },
}

impl JoinedChange<'_> {
    /// How the rows are locked at first. The writer strengthens the locks of those whose keys change.
    pub fn lock(&self) -> LockMode {
        match self {
            Self::Update { .. } => LockMode::NoKeyUpdate,
            Self::Delete { .. } => LockMode::Update,
        }
    }
}

/// How a statement wants the rows of its query locked.
pub struct RowRequest<'q> {
    pub query: &'q Query,
    pub target: &'q TableScan,
    pub mode: LockMode,
    /// Positions of the target's columns that it assigns to.
    pub assigned: Vec<usize>,
    pub is_merge: bool,
}

impl<'q> RowRequest<'q> {
    pub fn of_change(query: &'q Query, target: &'q TableScan, change: &JoinedChange<'_>) -> Self {
        let assigned = if let JoinedChange::Update { columns, .. } = change { columns.clone() } else { Vec::new() };
        Self { query, target, mode: change.lock(), assigned, is_merge: false }
    }

    pub fn of_merge(merge: &'q Merge) -> Self {
        let (mut mode, mut assigned) = (LockMode::NoKeyUpdate, Vec::new());
        for action in &merge.actions {
            match action {
                MergeAction::Update(columns) => assigned.extend(columns),
                MergeAction::Delete => mode = LockMode::Update,
                MergeAction::Insert(_) => {}
            }
        }
        Self { query: &merge.rows, target: &merge.target, mode, assigned, is_merge: true }
    }

    /// The target, and the tables behind it.
    pub fn tables(&self) -> Vec<Arc<TableDescriptor>> {
        let behind = self.target.members.iter().flat_map(|members| members.all_tables());
        behind.chain([Arc::clone(&self.target.table)]).collect()
    }

    /// Whether a row may get another key.
    pub fn may_move(&self) -> bool {
        let is_assigned = |name: &str| self.assigned.iter().any(|at| self.target.table.columns[*at].name == name);
        let changes_key = |table: &Arc<TableDescriptor>| {
            let mut columns = table.primary().columns.iter().filter_map(|key| table.column(key.column));
            columns.any(|column| column.generated.is_some() || is_assigned(&column.name))
        };
        let leaves_partition = self.target.members.as_ref().is_some_and(|all| Tree::new(all).may_move(&self.assigned));
        !self.assigned.is_empty() && (leaves_partition || self.tables().iter().any(changes_key))
    }
}

/// A statement that changes its rows batch by batch.
#[derive(Default)]
pub struct Unfinished {
    pub(crate) written: Written,
    /// Checks put off to its end.
    pub(crate) deferred: Vec<Deferred>,
}

impl Unfinished {
    /// Makes those checks.
    #[boxed::future]
    pub async fn finish(mut self, dml: &mut Dml<'_>) -> SqlResult<Written> {
        dml.deferred.append(&mut self.deferred);
        dml.run_deferred().await?;
        Ok(self.written)
    }
}

/// Columns of the target that may be large and that a change does not read. Its query answers NULL for them.
pub struct Omitted {
    /// Positions in the table.
    pub columns: Vec<usize>,
    decoder: RowDecoder,
}

impl Omitted {
    /// Takes their values from the locked version of a row, with placeholders for those that are stored out of line.
    pub fn fill(&self, row: &mut [Datum], stored: &[u8]) -> SqlResult<()> {
        for (at, value) in self.columns.iter().zip(self.decoder.decode_unread(stored)?) {
            row[*at] = value;
        }
        Ok(())
    }
}

/// The table that a statement changes.
#[derive(Debug)]
pub struct JoinedTarget {
    pub table: Arc<TablePlan>,
    /// The tables behind it.
    tree: Option<Arc<Tree>>,
    /// Stand behind the columns of a row.
    system: SystemColumns,
}

impl JoinedTarget {
    /// The table of a statement, with what views demand through which it is written.
    pub fn new(scan: &TableScan, checks: &[ViewCheck], catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Ok(Self {
            table: Arc::new(TablePlan::new(&scan.table, catalog, eval)?.through_views(checks)),
            tree: scan.members.as_ref().map(|members| Tree::through_views(members, checks)),
            system: scan.system,
        })
    }

    /// The target of a MERGE, whose rows come with their own columns alone.
    pub fn of_merge(scan: &TableScan, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Ok(Self { system: SystemColumns::default(), ..Self::new(scan, &[], catalog, eval)? })
    }

    /// What writing the table that holds a row needs.
    pub fn place_of(&self, key: &[u8], catalog: &Catalog, eval: &EvalContext) -> SqlResult<Place> {
        match &self.tree {
            Some(tree) => Place::behind(tree, partitions::owner(&tree.members, key)?, catalog, eval),
            None => Ok(Place::itself(&self.table)),
        }
    }

    /// What the query of a change need not read, if there is anything. Rows behind a parent may move, and are read whole.
    pub fn omitted(&self, change: &JoinedChange<'_>) -> SqlResult<Option<Omitted>> {
        if self.tree.is_some() {
            return Ok(None);
        }
        let table = self.table.table();
        let is_fixed = |at: usize| table.columns[at].sql_type.oid.type_info().is_some_and(|info| info.length > 0);
        let read = match change {
            JoinedChange::Update { columns, returning, policies } => {
                [self.table.read_by_update(columns), returned_columns(*returning), policies.columns(self.columns())]
                    .concat()
            }
            JoinedChange::Delete { returning } => [self.table.read_by_delete(), returned_columns(*returning)].concat(),
        };
        let columns: Vec<usize> = (0..self.columns()).filter(|at| !is_fixed(*at) && !read.contains(at)).collect();
        if columns.is_empty() {
            return Ok(None);
        }
        let decoder = RowDecoder::new(table, columns.iter().copied())?;
        Ok(Some(Omitted { columns, decoder }))
    }

    /// The table's part of a row that was found.
    fn found(&self, row: &JoinedRow) -> TargetRow {
        (row.key.clone(), row.values[..self.columns()].to_vec())
    }

    /// Columns of the table in a row that was found.
    fn columns(&self) -> usize {
        self.table.table().columns.len()
    }

    /// How many values of a row that was found are the table's.
    fn width(&self) -> usize {
        self.columns() + self.system.len()
    }

    /// A changed row as RETURNING reads it: what was stored for it, and how the named table shows it.
    fn answer(
        &self,
        (holder, stored): (&TablePlan, Stored<'_>),
        mut shown: Vec<Datum>,
        found: &[Datum],
        eval: &EvalContext,
    ) -> SqlResult<Vec<Datum>> {
        shown.extend(holder.system_values(self.system, stored, eval)?);
        shown.extend_from_slice(&found[self.width()..]);
        Ok(shown)
    }
}

impl Dml<'_> {
    /// Changes rows that are locked and known in their newest version, and adds them to those that were written.
    #[boxed::future]
    pub async fn change_joined(
        &mut self,
        target: &JoinedTarget,
        rows: Vec<JoinedRow>,
        change: &JoinedChange<'_>,
        so_far: &mut Unfinished,
    ) -> SqlResult<()> {
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let batch = rows.by_ref().take(BATCH_ROWS).collect();
            self.change_batch(target, batch, change, &mut so_far.written).await?;
        }
        so_far.deferred.append(&mut self.deferred);
        Ok(())
    }

    /// The same for as many rows as one request takes.
    pub(crate) async fn change_batch(
        &mut self,
        target: &JoinedTarget,
        batch: Vec<JoinedRow>,
        change: &JoinedChange<'_>,
        written: &mut Written,
    ) -> SqlResult<()> {
        self.cancel.check()?;
        written.count += batch.len() as u64;
        match change {
            JoinedChange::Update { columns, returning, policies } => {
                let assigned = (columns.as_slice(), policies);
                let reads_old = returning.is_some_and(|returning| returning.versions.is_some());
                let olds: Vec<_> =
                    batch.iter().map(|row| if reads_old { target.found(row).1 } else { Vec::new() }).collect();
                let answers = match &target.tree {
                    Some(tree) => self.update_in_tree(target, tree, batch, assigned, written).await?,
                    None => self.update_found(target, batch, assigned, written).await?,
                };
                for (row, old) in answers.into_iter().zip(olds) {
                    yield_point().await?;
                    self.returned(*returning, &row, Change::Updated(&old), written)?;
                }
            }
            JoinedChange::Delete { returning } => {
                for row in &batch {
                    yield_point().await?;
                    self.returned(*returning, &row.values, Change::Deleted, written)?;
                }
                self.delete_found(target, batch).await?;
            }
        }
        self.txn.relieve().await?;
        Ok(())
    }

    /// Assigns values to rows of one table; answers the rows as RETURNING reads them.
    async fn update_found(
        &mut self,
        target: &JoinedTarget,
        batch: Vec<JoinedRow>,
        (columns, policies): (&[usize], &RowPolicies),
        written: &mut Written,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let table = &target.table;
        let generated = table.outdated(columns);
        let mut changes = Vec::with_capacity(batch.len());
        let mut answers = Vec::with_capacity(batch.len());
        for JoinedRow { key, mut values } in batch {
            yield_point().await?;
            let assigned = values.split_off(values.len() - columns.len());
            let old = values[..target.columns()].to_vec();
            let mut new = old.clone();
            for (column, value) in columns.iter().zip(assigned) {
                new[*column] = value;
            }
            self.regenerate(&generated, &mut new)?;
            self.check_policies(policies, (Checked::New, &table.table().name), &new, written)?;
            if self.fails_unread(table, &new) {
                self.fill_unread(table, &key, &mut new).await?;
            }
            answers.push(target.answer((table, Stored::changed(&key, &new)), new.clone(), &values, self.eval)?);
            changes.push((key, old, new));
        }
        self.update_rows(table, changes).await?;
        Ok(answers)
    }

    /// The same for rows of the tables behind a parent.
    async fn update_in_tree(
        &mut self,
        target: &JoinedTarget,
        tree: &Arc<Tree>,
        batch: Vec<JoinedRow>,
        (columns, policies): (&[usize], &RowPolicies),
        written: &mut Written,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let may_move = tree.may_move(columns);
        let stored = self.stored_rows(tree, batch.iter().map(|row| target.found(row)).collect()).await?;
        let context = self.context();
        let mut changes = Vec::with_capacity(batch.len());
        let mut answers = Vec::with_capacity(batch.len());
        for (JoinedRow { mut values, .. }, (from, (key, old))) in batch.into_iter().zip(stored) {
            yield_point().await?;
            let assigned = values.split_off(values.len() - columns.len());
            let mut whole = values[..target.columns()].to_vec();
            let mut new = old.clone();
            for (column, value) in columns.iter().zip(assigned) {
                new[tree.member(from).places[*column]].clone_from(&value);
                whole[*column] = value;
            }
            let mut to = from;
            if may_move {
                to = partitions::partition_of(&tree.members, &whole, &context, self.catalog)?;
            }
            if to != from {
                new = partitions::to_member(tree.member(to), whole);
            }
            let plan = tree.plan(to, self.catalog, self.eval)?;
            plan.generate(&mut new, &context)?;
            let holder = tree.member(to);
            let named = partitions::from_member(holder, &new);
            self.check_policies(policies, (Checked::New, &target.table.table().name), &named, written)?;
            answers.push(target.answer((&plan, Stored::changed(&key, &new)), named, &values, self.eval)?);
            changes.push(Changed { from, to, key, old, new });
        }
        self.change_in_tree(tree, changes).await?;
        Ok(answers)
    }

    async fn delete_found(&mut self, target: &JoinedTarget, batch: Vec<JoinedRow>) -> SqlResult<()> {
        let found = batch.iter().map(|row| target.found(row)).collect();
        let Some(tree) = &target.tree else { return self.delete_rows(&target.table, found).await };
        let mut by_table: Vec<Vec<TargetRow>> = vec![Vec::new(); tree.members.tables.len()];
        for (at, row) in self.stored_rows(tree, found).await? {
            by_table[at].push(row);
        }
        for (at, rows) in by_table.into_iter().enumerate().filter(|(_, rows)| !rows.is_empty()) {
            let plan = tree.plan(at, self.catalog, self.eval)?;
            self.delete_rows(&plan, rows).await?;
        }
        Ok(())
    }

    /// Rows in the layout of the tables that hold them. What a child has beyond its parent's columns is read.
    #[boxed::future]
    pub async fn stored_rows(&mut self, tree: &Tree, rows: Vec<TargetRow>) -> SqlResult<Vec<(usize, TargetRow)>> {
        let mut found = Vec::with_capacity(rows.len());
        let (mut partial, mut keys) = (Vec::new(), Vec::new());
        for (number, (key, row)) in rows.into_iter().enumerate() {
            let at = partitions::owner(&tree.members, &key)?;
            let member = tree.member(at);
            if member.places.len() < member.table.columns.len() {
                partial.push(number);
                keys.push(key.clone());
            }
            found.push((at, (key, partitions::to_member(member, row))));
        }
        if keys.is_empty() {
            return Ok(found);
        }
        let values = self.txn.get_newest(&keys).await?;
        for ((number, key), value) in partial.into_iter().zip(keys).zip(values) {
            let value = value.ok_or_else(|| SqlError::internal("a locked row is gone"))?;
            let plan = tree.plan(found[number].0, self.catalog, self.eval)?;
            found[number].1.1 = self.decode_locked(&plan.decoder, &key, value).await?;
        }
        Ok(found)
    }
}
