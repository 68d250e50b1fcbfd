//! Bound INSERT, UPDATE and DELETE.

use std::sync::Arc;

use catalog::{ConstraintDescriptor, IndexId, SystemColumns, TableDescriptor};

use crate::{Cte, Expr, Field, Members, Query, Relation, TableScan};

/// RETURNING: expressions over the row as written (for DELETE: as it was), followed by the columns of FROM / USING.
#[derive(Clone, Debug)]
pub struct Returning {
    /// One for each output column.
    pub exprs: Vec<Expr>,
    /// Output columns.
    pub fields: Vec<Field>,
    /// Set if the expressions read OLD or NEW.
    pub versions: Option<RowVersions>,
}

impl Returning {
    /// One that answers the first columns of its input.
    pub fn of_columns(fields: Vec<Field>) -> Self {
        let columns = fields.iter().enumerate().map(|(index, field)| Expr::Column { index, sql_type: field.sql_type });
        Self { exprs: columns.collect(), fields, versions: None }
    }
}

/// Where the input of RETURNING has OLD, and behind it NEW. Each is the table's columns and `true`, or all NULL without such a row.
#[derive(Clone, Copy, Debug)]
pub struct RowVersions {
    /// Position of OLD's first column.
    pub at: usize,
    /// Columns of the table.
    pub width: usize,
}

impl RowVersions {
    /// The positions at which OLD and NEW begin.
    pub fn starts(self) -> [usize; 2] {
        [self.at, self.at + self.width + 1]
    }

    /// The table's column for a position in either version; other positions stay.
    pub fn column(self, position: usize) -> usize {
        position.checked_sub(self.at).map_or(position, |within| within % (self.width + 1))
    }

    /// Appends both versions to a row of values, or of what is known about them.
    pub fn append<T: Clone>(self, row: &mut Vec<T>, versions: [Option<&[T]>; 2], present: T, null: T) {
        row.resize(self.at, null.clone());
        for (version, start) in versions.into_iter().zip(self.starts()) {
            row.extend(version.into_iter().flat_map(|version| version[..self.width].iter().chain([&present])).cloned());
            row.resize(start + self.width + 1, null.clone());
        }
    }
}

/// What a new row must fulfil for whoever writes it: a policy of the table.
#[derive(Clone, Debug)]
pub struct RowCheck {
    /// The restrictive policy; `None` for all permissive ones together.
    pub policy: Option<String>,
    /// The condition over the table's row. Only true will do.
    pub condition: Expr,
}

/// What a row written through a view must satisfy.
#[derive(Clone, Debug)]
pub struct ViewCheck {
    /// Name of the view.
    pub view: String,
    /// Its condition over the table's row.
    pub condition: Expr,
}

/// INSERT.
#[derive(Clone, Debug)]
pub struct Insert {
    /// WITH queries.
    pub ctes: Vec<Cte>,
    /// Target.
    pub table: Arc<TableDescriptor>,
    /// Positions in `table.columns` that the source gives, in source order.
    pub columns: Vec<usize>,
    /// Where the rows come from, converted to the columns' types (assignment casts applied).
    pub source: InsertSource,
    /// A value for each live column that the source does not give (default, or NULL), by position in
    /// `table.columns`; also used where a VALUES row says DEFAULT. Bound without input row.
    pub defaults: Vec<Expr>,
    /// GENERATED ALWAYS AS … STORED columns: position in `table.columns` and value over the table's row.
    pub generated: Vec<(usize, Expr)>,
    /// CHECK constraints, each a condition over the table's row.
    pub checks: Vec<(ConstraintDescriptor, Expr)>,
    /// Policies for new rows.
    pub row_checks: Vec<RowCheck>,
    /// WITH CHECK OPTION of the views that it goes through, in the order in which they are checked.
    pub view_checks: Vec<ViewCheck>,
    /// OVERRIDING SYSTEM VALUE.
    pub overriding_system: bool,
    /// OVERRIDING USER VALUE.
    pub overriding_user: bool,
    /// ON CONFLICT.
    pub on_conflict: Option<(ConflictTarget, ConflictAction)>,
    /// RETURNING, over the table's row and `system` behind it.
    pub returning: Option<Returning>,
    /// Columns that tables do not show and that RETURNING names.
    pub system: SystemColumns,
    /// The tables that the rows go to, if not the table alone.
    pub members: Option<Arc<Members>>,
}

/// Rows of an INSERT.
#[derive(Clone, Debug)]
pub enum InsertSource {
    /// VALUES rows, over no input; `Expr::Default` allowed.
    Values(Vec<Vec<Expr>>),
    /// A query.
    Query(Box<Query>),
    /// DEFAULT VALUES.
    Defaults,
}

/// Which conflicts ON CONFLICT answers.
#[derive(Clone, Debug)]
pub enum ConflictTarget {
    /// Any unique index (only with DO NOTHING).
    Any,
    /// These unique indexes, inferred from columns or named by constraint.
    Indexes(Vec<IndexId>),
    /// Partial unique indexes whose predicates may follow from the target's condition once its parameters have values.
    Partial {
        /// WHERE.
        condition: Box<Expr>,
        /// The indexes and their predicates.
        indexes: Vec<(IndexId, Expr)>,
    },
}

/// What ON CONFLICT does.
#[derive(Clone, Debug)]
pub enum ConflictAction {
    /// DO NOTHING
    Nothing,
    /// DO UPDATE. Input row: the existing row's columns, then the proposed row's (`excluded`).
    Update {
        /// Position in `table.columns` and new value.
        assignments: Vec<(usize, Expr)>,
        /// WHERE.
        condition: Option<Expr>,
        /// Policies that the existing row must fulfil to be changed, over its columns.
        existing: Vec<RowCheck>,
        /// Policies for the changed row.
        row_checks: Vec<RowCheck>,
        /// Its expressions are all that reads the rows of some change in WITH, which so runs once a row stands in the way.
        reads_changes: bool,
    },
}

/// UPDATE.
#[derive(Clone, Debug)]
pub struct Update {
    /// WITH queries.
    pub ctes: Vec<Cte>,
    /// Target.
    pub target: TableScan,
    /// The rows of the target if it is a view, whose INSTEAD OF triggers are shown them.
    pub view: Option<Box<Relation>>,
    /// FROM, if any.
    pub from: Option<Relation>,
    /// WHERE, over the target's columns followed by those of FROM.
    pub condition: Option<Expr>,
    /// WHERE CURRENT OF: the cursor on whose row of the target the statement works.
    pub cursor: Option<CursorName>,
    /// Position in `table.columns` and new value, over the same input; `Expr::Default` allowed.
    pub assignments: Vec<(usize, Expr)>,
    /// Defaults as in `Insert`.
    pub defaults: Vec<Expr>,
    /// Generated columns as in `Insert`.
    pub generated: Vec<(usize, Expr)>,
    /// CHECK constraints over the table's row.
    pub checks: Vec<(ConstraintDescriptor, Expr)>,
    /// Policies for changed rows.
    pub row_checks: Vec<RowCheck>,
    /// WITH CHECK OPTION of the views that it goes through, in the order in which they are checked.
    pub view_checks: Vec<ViewCheck>,
    /// RETURNING, over the new row's columns followed by those of FROM.
    pub returning: Option<Returning>,
}

/// DELETE.
#[derive(Clone, Debug)]
pub struct Delete {
    /// WITH queries.
    pub ctes: Vec<Cte>,
    /// Target.
    pub target: TableScan,
    /// The rows of the target if it is a view, whose INSTEAD OF triggers are shown them.
    pub view: Option<Box<Relation>>,
    /// USING, if any.
    pub using: Option<Relation>,
    /// WHERE, over the target's columns followed by those of USING.
    pub condition: Option<Expr>,
    /// WHERE CURRENT OF: the cursor on whose row of the target the statement works.
    pub cursor: Option<CursorName>,
    /// RETURNING, over the same input.
    pub returning: Option<Returning>,
}

/// The cursor of WHERE CURRENT OF.
#[derive(Clone, Debug)]
pub struct CursorName {
    pub written: String,
    /// The parameter of the cursor variable that is called so, whose value is the cursor's name.
    pub variable: Option<usize>,
}
