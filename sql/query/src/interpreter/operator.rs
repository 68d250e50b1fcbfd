//! The operators of a row plan.

use optimizer::ir::{CallKind, Join};
use plan::{AggregateCall, Expr, SortKey};
use types::{Oid, SqlType};

use super::{catalog_read::CatalogRead, filter::Filter, functions::SetFunctions, table_read::TableRead};

/// Makes rows for each of some frames.
#[derive(Debug)]
pub(super) enum Operator {
    Values(Vec<Vec<Expr>>),
    Table(Box<TableRead>),
    Catalog(Box<CatalogRead>),
    /// The rows that are kept under a number.
    Kept(usize),
    /// `body` with the rows of `rows` kept.
    With {
        id: usize,
        rows: Box<Operator>,
        body: Box<Operator>,
    },
    /// `body` with the one value of `value` as a further parameter.
    Initial {
        value: Box<Operator>,
        body: Box<Operator>,
    },
    /// `step` finds the rows of the last round kept. With UNION, `distinct` are all columns.
    Recursive {
        id: usize,
        first: Box<Operator>,
        step: Box<Operator>,
        distinct: Option<Vec<Expr>>,
    },
    /// UNION ALL of inputs that are sorted by `order`, which may be empty.
    Append {
        inputs: Vec<Operator>,
        order: Vec<SortKey>,
    },
    /// Plans for the same rows, the likeliest first. Which one reads few rows shows when they are tried.
    Either(Vec<Operator>),
    Limit(Box<Limit>),
    /// INTERSECT, or with `except` EXCEPT. `keys` are all columns.
    SetOperation {
        left: Box<Operator>,
        right: Box<Operator>,
        keys: Vec<Expr>,
        except: bool,
        all: bool,
    },
    /// Frames that agree in the parameters that the input `reads` share its rows.
    Filter {
        input: Box<Operator>,
        reads: Vec<usize>,
        filter: Filter,
    },
    Step {
        input: Box<Operator>,
        step: Box<Step>,
    },
}

/// LIMIT and OFFSET.
#[derive(Debug)]
pub(super) struct Limit {
    pub(super) input: Operator,
    pub(super) limit: Option<Expr>,
    pub(super) offset: Option<Expr>,
    /// The keys of WITH TIES, or none.
    pub(super) ties: Vec<SortKey>,
}

/// What is done with the rows of one input.
#[derive(Debug)]
pub(super) enum Step {
    Project(Vec<Expr>),
    /// Joins each row with those of `inner`, which has `width` columns.
    Join {
        kind: Join,
        inner: Inner,
        width: usize,
    },
    /// Adds a column.
    Subquery(Subquery),
    SetFunctions(SetFunctions),
    /// The input is sorted by `presorted`, which are some of the keys or none.
    Group {
        keys: Vec<Expr>,
        calls: Vec<AggregateCall>,
        presorted: Vec<SortKey>,
    },
    /// The first row of each value.
    Distinct(Vec<Expr>),
    /// The input is sorted by the first `presorted` keys.
    Sort {
        keys: Vec<SortKey>,
        presorted: usize,
    },
}

/// What runs for each outer row.
#[derive(Debug)]
pub(super) struct Inner {
    pub(super) operator: Operator,
    /// Columns of the outer row that are its further parameters.
    pub(super) arguments: Vec<usize>,
}

#[derive(Debug)]
pub(super) struct Subquery {
    pub(super) inner: Inner,
    pub(super) kind: CallKind,
    /// Evaluated only where this is true; NULL elsewhere.
    pub(super) guard: Option<Expr>,
    pub(super) sql_type: SqlType,
    /// Of the inner rows' columns.
    pub(super) types: Vec<Oid>,
}

impl Operator {
    pub(super) fn then(self, step: Step) -> Self {
        Self::Step { input: Box::new(self), step: Box::new(step) }
    }
}
