//! The tree that the vectorized path rewrites and lowers: relations with known columns.
//!
//! It differs from the bound plan in three ways: WITH queries and subqueries are nodes of the tree (`With`, `Apply`)
//! instead of being nested in expressions, every node knows its columns, and joins may be semi and anti joins.
//! Expressions are those of the bound plan without subqueries. They have parameters only in a generic plan.
//!
//! # Outer columns
//! `Expr::Outer` of depth 1 refers to the row of the nearest enclosing `Apply` call or the left row of the nearest
//! enclosing `Lateral`, of depth 2 to the one around that. Nothing else counts as a level.

use std::sync::Arc;

use catalog::TableDescriptor;
use plan::{AggregateCall, Expr, IndexShape, Member, Members, SetOperator, SortKey, WindowCall};
use types::{Datum, Oid, SqlType};

use crate::{optimize::estimate::SharedEstimate, virtual_tables::VirtualScan};

/// An output column.
#[derive(Clone, Debug)]
pub struct Column {
    /// Shown by EXPLAIN.
    pub name: Arc<str>,
    pub sql_type: SqlType,
}

/// A relation and its columns.
#[derive(Clone, Debug)]
pub struct Rel {
    pub node: Node,
    pub columns: Vec<Column>,
}

#[derive(Clone, Debug)]
pub enum Node {
    /// One row without columns.
    Unit,
    /// No rows.
    Empty,
    Scan(Box<Scan>),
    Values(Vec<Vec<Expr>>),
    /// A WITH query of the nearest `With` or `Recursive` that defines this number, and its estimate once it is optimized.
    Shared(usize, Option<Arc<SharedEstimate>>),
    /// Relations computed at most once, and what reads them. Later ones may read earlier ones.
    With {
        shared: Vec<(usize, Rel)>,
        body: Box<Rel>,
    },
    /// WITH RECURSIVE: `step` reads the rows of the last round as `Shared(id)`.
    Recursive {
        id: usize,
        first: Box<Rel>,
        step: Box<Rel>,
        distinct: bool,
    },
    /// A table of the system catalog, filled by the executor.
    Virtual(Box<VirtualScan>),
    Join {
        kind: Join,
        left: Box<Rel>,
        right: Box<Rel>,
        on: Vec<Expr>,
    },
    /// `right` is computed for each left row; with `outer`, left rows without a match are kept.
    Lateral {
        left: Box<Rel>,
        right: Box<Rel>,
        outer: bool,
        on: Vec<Expr>,
    },
    /// Adds one column for each call, whose subquery may refer to the input's row.
    Apply {
        input: Box<Rel>,
        calls: Vec<Call>,
    },
    Filter {
        input: Box<Rel>,
        conditions: Vec<Expr>,
    },
    Project {
        input: Box<Rel>,
        exprs: Vec<Expr>,
    },
    /// Set-returning functions in step: the input's columns, the functions', then the row number.
    ProjectSet {
        input: Box<Rel>,
        functions: Vec<SetCall>,
        ordinality: bool,
    },
    Aggregate(Box<Aggregate>),
    Window {
        input: Box<Rel>,
        calls: Vec<WindowCall>,
    },
    /// The first row of each value of `on`, or of the whole row, in input order if that matters.
    Distinct {
        input: Box<Rel>,
        on: Vec<Expr>,
    },
    Sort {
        input: Box<Rel>,
        keys: Vec<SortKey>,
    },
    Limit {
        input: Box<Rel>,
        limit: Option<Expr>,
        offset: Option<Expr>,
        ties: Option<Vec<SortKey>>,
    },
    SetOperation {
        operator: SetOperator,
        all: bool,
        left: Box<Rel>,
        right: Box<Rel>,
    },
}

/// Join kinds. Semi and anti joins have the left columns only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Join {
    Inner,
    Left,
    Right,
    Full,
    Semi,
    Anti,
}

/// Reads a table.
#[derive(Clone, Debug)]
pub struct Scan {
    pub table: Arc<TableDescriptor>,
    pub alias: Arc<str>,
    /// Positions in `table.columns`, one for each output column but the key. Behind the last of them stand those that tables do not
    /// show, in the order of `SystemColumn::ALL`.
    pub positions: Vec<usize>,
    /// The row's key (bytea) is the last column.
    pub with_key: bool,
    /// What indexes are made of that are not just over columns, over the table's row.
    pub shapes: Arc<[IndexShape]>,
    /// The tables that hold the rows, if not the table alone.
    pub members: Option<Arc<Members>>,
}

impl Scan {
    /// The table's column that an output column is; none for the row's key and what tables do not show.
    pub fn column(&self, index: usize) -> Option<usize> {
        self.positions.get(index).copied().filter(|at| *at < self.table.columns.len())
    }

    /// The tables that hold rows.
    pub fn tables(&self) -> Vec<&Arc<TableDescriptor>> {
        match &self.members {
            Some(members) => members.tables.iter().map(|member| &member.table).collect(),
            None => vec![&self.table],
        }
    }

    /// Whether the table's keys hold for all rows: not for those of children by inheritance.
    pub(crate) fn has_own_keys(&self) -> bool {
        self.members.as_ref().is_none_or(|members| members.are_partitions())
    }

    /// The same of one of its members.
    pub fn of_member(&self, member: &Member) -> Self {
        let (before, width) = (self.table.columns.len(), member.table.columns.len());
        let place = |at: &usize| member.places.get(*at).copied().unwrap_or_else(|| width + at.saturating_sub(before));
        Self {
            table: Arc::clone(&member.table),
            alias: Arc::clone(&self.alias),
            positions: self.positions.iter().map(place).collect(),
            with_key: self.with_key,
            shapes: Arc::clone(&member.shapes),
            members: None,
        }
    }
}

/// A set-returning function and its result columns.
#[derive(Clone, Debug)]
pub struct SetCall {
    pub name: String,
    pub args: Vec<Expr>,
    pub width: usize,
}

#[derive(Clone, Debug)]
pub struct Aggregate {
    pub input: Rel,
    pub groups: Vec<Expr>,
    /// Positions in `groups`.
    pub sets: Vec<Vec<usize>>,
    pub calls: Vec<AggregateCall>,
    /// GROUPING calls as positions in `groups`.
    pub groupings: Vec<Vec<usize>>,
}

/// A subquery evaluated for each input row.
#[derive(Clone, Debug)]
pub struct Call {
    pub kind: CallKind,
    pub rel: Rel,
    pub sql_type: SqlType,
    /// Evaluated only where this is true (a branch of CASE or COALESCE); NULL elsewhere.
    pub guard: Option<Expr>,
}

/// What is asked of a subquery.
#[derive(Clone, Debug)]
pub enum CallKind {
    Scalar,
    Array,
    Exists,
    /// `inputs op ANY / ALL (subquery)`. Inputs are over the input's columns and the earlier calls' columns.
    Compare {
        inputs: Vec<Expr>,
        operators: Vec<&'static functions::Function>,
        all: bool,
    },
}

impl Column {
    pub fn new(name: impl Into<Arc<str>>, sql_type: SqlType) -> Self {
        Self { name: name.into(), sql_type }
    }
}

impl Rel {
    pub fn new(node: Node, columns: Vec<Column>) -> Self {
        Self { node, columns }
    }

    pub fn unit() -> Self {
        Self::new(Node::Unit, Vec::new())
    }

    /// Reads the shared rows that have a number.
    pub fn shared(id: usize, columns: Vec<Column>) -> Self {
        Self::new(Node::Shared(id, None), columns)
    }

    pub fn arity(&self) -> usize {
        self.columns.len()
    }

    /// A reference to one of its columns.
    pub fn column(&self, index: usize) -> Expr {
        Expr::Column { index, sql_type: self.columns[index].sql_type }
    }

    /// References to all its columns.
    pub fn all_columns(&self) -> Vec<Expr> {
        (0..self.arity()).map(|index| self.column(index)).collect()
    }

    /// Keeps rows for which every condition is true.
    pub fn filter(self, conditions: Vec<Expr>) -> Self {
        if conditions.is_empty() {
            return self;
        }
        let columns = self.columns.clone();
        Self::new(Node::Filter { input: Box::new(self), conditions }, columns)
    }

    /// The same rows under `LIMIT ALL`, through which no condition or expression is moved.
    #[must_use]
    pub(crate) fn limit_all(self) -> Self {
        let columns = self.columns.clone();
        Self::new(Node::Limit { input: Box::new(self), limit: None, offset: None, ties: None }, columns)
    }

    /// The same under `LIMIT 1`.
    #[must_use]
    pub fn first_row(self) -> Self {
        let (columns, limit) = (self.columns.clone(), Some(constant(Datum::Int8(1), SqlType::new(Oid::INT8))));
        Self::new(Node::Limit { input: Box::new(self), limit, offset: None, ties: None }, columns)
    }

    /// The same rows in an order.
    #[must_use]
    pub fn sorted(self, keys: Vec<SortKey>) -> Self {
        let columns = self.columns.clone();
        Self::new(Node::Sort { input: Box::new(self), keys }, columns)
    }

    /// The input of a relation that is nothing but a [fence](crate::expr::is_fence).
    pub fn fenced(&self) -> Option<&Self> {
        match &self.node {
            Node::Filter { input, conditions } if conditions.iter().all(crate::expr::is_fence) => Some(input),
            _ => None,
        }
    }

    /// Computes columns.
    pub fn project(self, exprs: Vec<Expr>, columns: Vec<Column>) -> Self {
        debug_assert_eq!(exprs.len(), columns.len(), "one expression for each column");
        Self::new(Node::Project { input: Box::new(self), exprs }, columns)
    }

    /// Keeps these columns, in this order.
    pub fn select(self, positions: &[usize]) -> Self {
        if positions.len() == self.arity() && positions.iter().enumerate().all(|(at, position)| at == *position) {
            return self;
        }
        let exprs = positions.iter().map(|at| self.column(*at)).collect();
        let columns = positions.iter().map(|at| self.columns[*at].clone()).collect();
        self.project(exprs, columns)
    }

    /// A join of two relations.
    pub fn join(kind: Join, left: Self, right: Self, on: Vec<Expr>) -> Self {
        let mut columns = left.columns.clone();
        if !matches!(kind, Join::Semi | Join::Anti) {
            columns.extend(right.columns.iter().cloned());
        }
        Self::new(Node::Join { kind, left: Box::new(left), right: Box::new(right), on }, columns)
    }

    /// The rows of relations one after the other, as a balanced tree: there may be very many.
    pub(crate) fn union_all(mut arms: Vec<Self>, columns: Vec<Column>) -> Self {
        if arms.len() < 2 {
            return arms.pop().unwrap_or_else(|| Self::empty(columns));
        }
        let right = Box::new(Self::union_all(arms.split_off(arms.len() / 2), columns.clone()));
        let left = Box::new(Self::union_all(arms, columns.clone()));
        Self::new(Node::SetOperation { operator: SetOperator::Union, all: true, left, right }, columns)
    }

    /// Adds subquery columns; without calls the relation itself.
    pub fn apply(self, calls: Vec<Call>) -> Self {
        if calls.is_empty() {
            return self;
        }
        let mut columns = self.columns.clone();
        columns.extend(calls.iter().map(|call| Column::new("?column?", call.sql_type)));
        Self::new(Node::Apply { input: Box::new(self), calls }, columns)
    }

    /// No rows, with these columns.
    pub fn empty(columns: Vec<Column>) -> Self {
        Self::new(Node::Empty, columns)
    }

    /// Its inputs without subqueries of calls.
    pub fn inputs(&self) -> Vec<&Rel> {
        match &self.node {
            Node::Unit | Node::Empty | Node::Scan(_) | Node::Values(_) | Node::Shared(..) | Node::Virtual(_) => {
                Vec::new()
            }
            Node::With { shared, body } => shared.iter().map(|(_, rel)| rel).chain([&**body]).collect(),
            Node::Recursive { first, step, .. } => vec![first, step],
            Node::Join { left, right, .. }
            | Node::Lateral { left, right, .. }
            | Node::SetOperation { left, right, .. } => vec![left, right],
            Node::Aggregate(aggregate) => vec![&aggregate.input],
            Node::Apply { input, .. }
            | Node::Filter { input, .. }
            | Node::Project { input, .. }
            | Node::ProjectSet { input, .. }
            | Node::Window { input, .. }
            | Node::Distinct { input, .. }
            | Node::Sort { input, .. }
            | Node::Limit { input, .. } => vec![input],
        }
    }

    /// The same, to change.
    pub fn inputs_mut(&mut self) -> Vec<&mut Rel> {
        match &mut self.node {
            Node::Unit | Node::Empty | Node::Scan(_) | Node::Values(_) | Node::Shared(..) | Node::Virtual(_) => {
                Vec::new()
            }
            Node::With { shared, body } => shared.iter_mut().map(|(_, rel)| rel).chain([&mut **body]).collect(),
            Node::Recursive { first, step, .. } => vec![first, step],
            Node::Join { left, right, .. }
            | Node::Lateral { left, right, .. }
            | Node::SetOperation { left, right, .. } => vec![left, right],
            Node::Aggregate(aggregate) => vec![&mut aggregate.input],
            Node::Apply { input, .. }
            | Node::Filter { input, .. }
            | Node::Project { input, .. }
            | Node::ProjectSet { input, .. }
            | Node::Window { input, .. }
            | Node::Distinct { input, .. }
            | Node::Sort { input, .. }
            | Node::Limit { input, .. } => vec![input],
        }
    }

    /// Its inputs and the subqueries of its calls, to change.
    pub(crate) fn children_mut(&mut self) -> Vec<&mut Rel> {
        if !matches!(self.node, Node::Apply { .. }) {
            return self.inputs_mut();
        }
        let Node::Apply { input, calls } = &mut self.node else { unreachable!("it was one a moment ago") };
        [&mut **input].into_iter().chain(calls.iter_mut().map(|call| &mut call.rel)).collect()
    }

    /// Its own expressions, not those of its inputs.
    pub fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        match &mut self.node {
            Node::Unit
            | Node::Empty
            | Node::Scan(_)
            | Node::Shared(..)
            | Node::With { .. }
            | Node::Recursive { .. }
            | Node::Virtual(_)
            | Node::SetOperation { .. } => Vec::new(),
            Node::Values(rows) => rows.iter_mut().flatten().collect(),
            Node::Join { on, .. } | Node::Lateral { on, .. } | Node::Distinct { on, .. } => on.iter_mut().collect(),
            Node::Apply { calls, .. } => calls.iter_mut().flat_map(Call::exprs_mut).collect(),
            Node::Filter { conditions: exprs, .. } | Node::Project { exprs, .. } => exprs.iter_mut().collect(),
            Node::ProjectSet { functions, .. } => functions.iter_mut().flat_map(|call| &mut call.args).collect(),
            Node::Aggregate(aggregate) => aggregate.exprs_mut(),
            Node::Window { calls, .. } => calls.iter_mut().flat_map(window_exprs_mut).collect(),
            Node::Sort { keys, .. } => keys.iter_mut().map(|key| &mut key.expr).collect(),
            Node::Limit { limit, offset, ties, .. } => {
                let ties = ties.iter_mut().flatten().map(|key| &mut key.expr);
                limit.iter_mut().chain(offset).chain(ties).collect()
            }
        }
    }
}

impl Call {
    /// Its expressions over the input's row.
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let inputs = if let CallKind::Compare { inputs, .. } = &self.kind { inputs.as_slice() } else { &[] };
        self.guard.iter().chain(inputs)
    }

    /// The same, to change.
    pub fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        let inputs = match &mut self.kind {
            CallKind::Compare { inputs, .. } => inputs.iter_mut().collect(),
            CallKind::Scalar | CallKind::Array | CallKind::Exists => Vec::new(),
        };
        self.guard.iter_mut().chain(inputs).collect()
    }
}

impl Aggregate {
    fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        let calls = self.calls.iter_mut().flat_map(aggregate_exprs_mut);
        self.groups.iter_mut().chain(calls).collect()
    }
}

/// Expressions of an aggregate call.
pub(crate) fn aggregate_exprs_mut(call: &mut AggregateCall) -> Vec<&mut Expr> {
    let keys = call.order_by.iter_mut().map(|key| &mut key.expr);
    call.args.iter_mut().chain(&mut call.filter).chain(keys).collect()
}

pub(crate) fn window_exprs_mut(call: &mut WindowCall) -> Vec<&mut Expr> {
    use plan::FrameBound;
    fn bound(bound: &mut FrameBound) -> Option<&mut Expr> {
        match bound {
            FrameBound::Preceding(expr) | FrameBound::Following(expr) => Some(expr),
            FrameBound::UnboundedPreceding | FrameBound::CurrentRow | FrameBound::UnboundedFollowing => None,
        }
    }
    let keys = call.order_by.iter_mut().map(|key| &mut key.expr);
    let frame = bound(&mut call.frame.start).into_iter().chain(bound(&mut call.frame.end));
    call.args.iter_mut().chain(&mut call.filter).chain(&mut call.partition_by).chain(keys).chain(frame).collect()
}

/// A constant of a type.
pub fn constant(value: Datum, sql_type: SqlType) -> Expr {
    Expr::Constant { value, sql_type }
}
