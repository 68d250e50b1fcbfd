//! Bound MERGE.

use crate::{Insert, Query, Returning, RowCheck, TableScan};

/// MERGE.
#[derive(Clone, Debug)]
pub struct Merge {
    /// The table that is changed.
    pub target: TableScan,
    /// The rows that something is done for: the target's columns (NULL where no row of it matched), the number of the
    /// action as int4, and the values of all actions, one behind the other, of which only those of this action count.
    pub rows: Query,
    /// What is done.
    pub actions: Vec<MergeAction>,
    /// Policies for the rows that it changes.
    pub policies: MergePolicies,
    /// WITH CHECK OPTION of the views that it writes through.
    pub view_checks: Vec<crate::ViewCheck>,
    /// RETURNING, over a row of `rows` with the target's columns as they were written. Those rows then end with the columns that it
    /// reads of the source.
    pub returning: Option<Returning>,
}

/// Policies for the rows that MERGE changes; those for rows that it adds are in its INSERT.
#[derive(Clone, Debug, Default)]
pub struct MergePolicies {
    /// For a row that is going to be updated. Unlike for UPDATE it is an error if one does not hold.
    pub updated: Vec<RowCheck>,
    /// For a row that is going to be deleted.
    pub deleted: Vec<RowCheck>,
    /// For what an UPDATE has made of a row.
    pub changed: Vec<RowCheck>,
}

/// One action of MERGE.
#[derive(Clone, Debug)]
pub enum MergeAction {
    /// UPDATE: positions of the assigned columns.
    Update(Vec<usize>),
    /// DELETE.
    Delete,
    /// INSERT; the source is empty, and its columns are those that have values.
    Insert(Box<Insert>),
}

impl MergeAction {
    /// How many values it takes.
    pub fn width(&self) -> usize {
        match self {
            Self::Update(columns) => columns.len(),
            Self::Delete => 0,
            Self::Insert(insert) => insert.columns.len(),
        }
    }
}
