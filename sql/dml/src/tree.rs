//! The tables behind a parent, as those who write their rows need them.

use std::sync::{Arc, OnceLock};

use access::partitions;
use catalog::{Catalog, IndexId};
use functions::EvalContext;
use plan::{ConflictTarget, Member, Members, ViewCheck};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::{Dml, TablePlan};

/// The tables behind a parent. What writing one of them needs is made when its first row comes.
#[derive(Debug)]
pub struct Tree {
    pub members: Arc<Members>,
    plans: Vec<OnceLock<Arc<TablePlan>>>,
    /// What the views demand through which the rows are written.
    checks: Vec<ViewCheck>,
}

/// A table that rows go to: the one that a statement names, or one behind it.
#[derive(Clone, Debug)]
pub struct Place {
    pub table: Arc<TablePlan>,
    /// The tree that it is in, and where.
    member: Option<(Arc<Tree>, usize)>,
}

/// Rows for one table among those of a batch.
#[derive(Debug)]
pub(crate) struct Share {
    pub place: Place,
    pub rows: Vec<Vec<Datum>>,
    /// Where in the batch they stood; nothing if it is all theirs.
    pub numbers: Vec<usize>,
}

impl Tree {
    pub fn new(members: &Arc<Members>) -> Arc<Self> {
        Self::through_views(members, &[])
    }

    /// The same for rows that are written through views of the parent.
    pub fn through_views(members: &Arc<Members>, checks: &[ViewCheck]) -> Arc<Self> {
        let plans = members.tables.iter().map(|_| OnceLock::new()).collect();
        Arc::new(Self { members: Arc::clone(members), plans, checks: checks.to_vec() })
    }

    pub(crate) fn member(&self, at: usize) -> &Member {
        &self.members.tables[at]
    }

    pub fn number_of(&self, table: Oid) -> Option<usize> {
        self.members.tables.iter().position(|member| member.table.oid == table)
    }

    /// How many tables there are.
    pub fn table_count(&self) -> usize {
        self.members.tables.len()
    }

    /// What writing a table needs. That its rows belong there is known by the way that they came.
    pub fn plan(&self, at: usize, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Arc<TablePlan>> {
        if let Some(known) = self.plans[at].get() {
            return Ok(Arc::clone(known));
        }
        let member = self.member(at);
        let checks = partitions::checks_over_member(&self.checks, member);
        let plan = TablePlan::within(&member.table, catalog, eval)?.through_views(&checks);
        Ok(Arc::clone(self.plans[at].get_or_init(|| Arc::new(plan))))
    }

    /// Whether a change of these columns of the parent can take a row to another partition, or out of the parent.
    pub(crate) fn may_move(&self, columns: &[usize]) -> bool {
        let guarded = self.members.guards.iter().flat_map(|guard| &guard.keys);
        let mut keys = self.members.levels.iter().flat_map(|level| &level.keys).chain(guarded);
        keys.any(|key| plan::visit::columns_of(key).iter().any(|column| columns.contains(column)))
    }
}

impl Place {
    /// The table that a statement names.
    pub fn itself(table: &Arc<TablePlan>) -> Self {
        Self { table: Arc::clone(table), member: None }
    }

    /// A table behind it.
    pub fn behind(tree: &Arc<Tree>, at: usize, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Ok(Self { table: tree.plan(at, catalog, eval)?, member: Some((Arc::clone(tree), at)) })
    }

    /// Where it is in its tree.
    pub fn number(&self) -> Option<usize> {
        self.member.as_ref().map(|(_, at)| *at)
    }

    pub fn tree(&self) -> Option<(&Arc<Tree>, usize)> {
        self.member.as_ref().map(|(tree, at)| (tree, *at))
    }

    /// Columns of this table as those of the named one.
    pub fn named_columns(&self, columns: &[usize]) -> Vec<usize> {
        let Some(member) = self.member() else { return columns.to_vec() };
        columns.iter().filter_map(|column| member.places.iter().position(|place| place == column)).collect()
    }

    /// Where a column of the named table is in this one.
    pub fn own_column(&self, column: usize) -> usize {
        self.member().map_or(column, |member| member.places[column])
    }

    fn member(&self) -> Option<&Member> {
        self.member.as_ref().map(|(tree, at)| tree.member(*at))
    }

    /// A row of the named table as one of this table.
    pub fn own_row(&self, row: Vec<Datum>) -> Vec<Datum> {
        match self.member() {
            Some(member) => partitions::to_member(member, row),
            None => row,
        }
    }

    /// A row of this table as one of the named table.
    pub fn named_row(&self, row: &[Datum]) -> Vec<Datum> {
        match self.member().filter(|member| !member.is_aligned()) {
            Some(member) => partitions::from_member(member, row),
            None => row.to_vec(),
        }
    }

    /// The indexes that ON CONFLICT looks at; `None` for all.
    pub fn arbiters(
        &self,
        target: &ConflictTarget,
        named: &TablePlan,
        dml: &Dml<'_>,
    ) -> SqlResult<Option<Vec<IndexId>>> {
        let indexes = match target {
            ConflictTarget::Any => return Ok(None),
            ConflictTarget::Indexes(indexes) => indexes.clone(),
            ConflictTarget::Partial { condition, indexes } => {
                binder::implied_indexes(condition, indexes, dml.params, dml.eval)?
            }
        };
        if self.member.is_none() {
            return Ok(Some(indexes));
        }
        let part = |index: &IndexId| {
            let whole = named.table().index(*index)?.oid;
            partitions::part_of_index(self.table.table(), whole, dml.catalog)
        };
        let parts = indexes.iter().map(part).collect::<Option<Vec<_>>>();
        parts.map(Some).ok_or_else(|| SqlError::internal("a partition lacks an index of its table"))
    }

    /// Whether a row of the named table is in the right partition here.
    pub fn keeps(&self, row: &[Datum], dml: &Dml<'_>) -> SqlResult<bool> {
        Ok(self.leaves_for(row, dml)?.is_none())
    }

    /// The partition that a row of the named table belongs to, if it is another one.
    pub fn leaves_for(&self, row: &[Datum], dml: &Dml<'_>) -> SqlResult<Option<usize>> {
        match &self.member {
            Some((tree, at)) if tree.members.are_partitions() => {
                let to = partitions::partition_of(&tree.members, row, &dml.context(), dml.catalog)?;
                Ok((to != *at).then_some(to))
            }
            _ => Ok(None),
        }
    }
}

impl Dml<'_> {
    /// The partition of a tree that a row of the named table goes to.
    pub fn partition_in(&self, tree: &Tree, row: &[Datum]) -> SqlResult<usize> {
        partitions::partition_of(&tree.members, row, &self.context(), self.catalog)
    }

    /// Divides rows of a partitioned table among its partitions.
    pub(crate) fn divide(&self, tree: &Arc<Tree>, rows: Vec<Vec<Datum>>, lines: &[u64]) -> SqlResult<Vec<Share>> {
        let context = self.context();
        let mut shares: Vec<Share> = Vec::new();
        let mut of_member: ahash::AHashMap<usize, usize> = ahash::AHashMap::new();
        for (number, row) in rows.into_iter().enumerate() {
            let in_line = |error| copy::at_line(error, lines.get(number).copied().unwrap_or(0));
            let at = partitions::partition_of(&tree.members, &row, &context, self.catalog).map_err(in_line)?;
            let share = match of_member.get(&at) {
                Some(share) => *share,
                None => {
                    let place = Place::behind(tree, at, self.catalog, self.eval)?;
                    shares.push(Share { place, rows: Vec::new(), numbers: Vec::new() });
                    of_member.insert(at, shares.len() - 1);
                    shares.len() - 1
                }
            };
            let share = &mut shares[share];
            let mut own = share.place.own_row(row);
            share.place.table.generate(&mut own, &context).map_err(in_line)?;
            share.rows.push(own);
            share.numbers.push(number);
        }
        Ok(shares)
    }
}
