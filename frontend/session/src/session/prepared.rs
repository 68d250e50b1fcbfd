//! Parsed and prepared statements.

use std::sync::{Arc, OnceLock};

use access::{handover::before_freeing, point_get::KeyedSelect};
use arc_swap::ArcSwap;
use catalog_store::Snapshot;
use dml::{DeletePlan, InsertPlan, LockedSelect, ParentChange, UpdatePlan};
use parser::Shape;
use plan::{Expr, Field, Statement};
use proto::ObjectMode;
use query::interpreter::RowPlan;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, SqlType};

use super::triggers::Triggered;

/// One statement of a query string.
#[derive(Clone, Debug)]
pub struct Parsed {
    pub(crate) text: Arc<str>,
    pub(crate) source: Source,
}

/// Where a parsed statement's plan comes from.
#[derive(Clone, Debug)]
pub(crate) enum Source {
    /// It was parsed.
    Tree(parser::Parsed),
    /// It is known already, up to literals.
    Known(Arc<Prepared>),
}

impl Drop for Parsed {
    fn drop(&mut self) {
        before_freeing(&self.text);
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.tree.iter().for_each(|tree| before_freeing(tree.text()));
    }
}

impl Parsed {
    /// The statement's text.
    pub fn text(&self) -> &str {
        &self.text
    }
}

/// Whether a statement's columns may change when DDL has it planned anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Columns {
    /// The client relies on those that it was prepared with.
    Described,
    /// They are sent with the rows, as for a simple query.
    WithRows,
}

/// A statement ready to run. Shared between portals; planned again on its own when the catalog has changed.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// Types of its parameters.
    pub parameters: Vec<Oid>,
    /// Columns of its rows; `None` for a statement without rows.
    pub fields: Option<Arc<[Field]>>,
    /// Its text.
    pub text: Arc<str>,
    pub(crate) shared: Arc<Shared>,
    /// Values of parameters that stand for literals of the text.
    pub(crate) literals: Vec<Datum>,
    /// What it computes of its parameters alone is computed ahead where literals stand in their place.
    pub(crate) computes_parameters: bool,
}

impl Prepared {
    /// What it does, as it was bound last.
    pub fn statement(&self) -> impl AsRef<Statement> {
        PlannedStatement(self.shared.plan.load_full())
    }
}

/// A plan that is read for its statement.
struct PlannedStatement(Arc<Plan>);

impl AsRef<Statement> for PlannedStatement {
    fn as_ref(&self) -> &Statement {
        &self.0.statement
    }
}

/// What all preparations of one text have in common.
#[derive(Debug)]
pub(crate) struct Shared {
    /// `None` for an empty statement.
    pub(crate) tree: Option<parser::Parsed>,
    pub(crate) plan: ArcSwap<Plan>,
    /// What it says apart from constants, once it has run.
    pub(crate) shape: OnceLock<Option<Shape>>,
}

/// A bound statement with everything that can be decided before it runs.
#[derive(Debug)]
pub(crate) struct Plan {
    /// What it was bound against.
    pub(crate) snapshot: Arc<Snapshot>,
    /// It holds the time at which it was bound: a statement of the same text that comes later needs another one.
    pub(crate) reads_clock: bool,
    /// Its rows are made before the transaction commits.
    pub(crate) of_transaction: bool,
    /// Why the user may not run it. To prepare it is allowed.
    pub(crate) denied: Option<SqlError>,
    /// The session's names and formats when it was bound.
    pub(crate) fingerprint: u64,
    pub(crate) statement: Statement,
    /// The relations that it locks before it runs.
    pub(crate) locks: Vec<(Oid, ObjectMode)>,
    pub(crate) parameters: Vec<SqlType>,
    pub(crate) fields: Option<Arc<[Field]>>,
    pub(crate) work: Work,
    pub(crate) change: super::joined::KeptChange,
    /// Its text for the audit log, if it goes there.
    pub(crate) audited: Option<Arc<str>>,
}

impl Plan {
    /// The plan of a part of a statement, whose own plan has the privileges checked and the relations locked.
    pub(super) fn of_part(statement: Statement, work: Work, snapshot: Arc<Snapshot>) -> Self {
        let (reads_clock, of_transaction, denied, fingerprint, locks, parameters, fields, change) = Default::default();
        Self {
            snapshot,
            reads_clock,
            of_transaction,
            denied,
            fingerprint,
            statement,
            locks,
            parameters,
            fields,
            work,
            change,
            audited: None,
        }
    }

    /// 42501 if the user that it was made for may not run it.
    pub(super) fn check_allowed(&self) -> SqlResult<()> {
        self.denied.clone().map_or(Ok(()), Err)
    }
}

/// How a statement is carried out.
#[derive(Debug)]
pub(crate) enum Work {
    /// A SELECT without FROM: one row of these.
    Computed(Vec<Expr>),
    /// A SELECT of at most one row by key.
    Keyed(Box<KeyedSelect>),
    /// A SELECT that an index may lead to few rows of one table.
    Interpreted(Box<RowPlan>),
    /// A SELECT of at most one row by key, with a row lock.
    Locked(Box<LockedSelect>),
    /// INSERT … VALUES.
    Insert(Arc<InsertPlan>),
    /// An UPDATE of one table.
    Update(Box<UpdatePlan>),
    /// A DELETE from one table.
    Delete(Box<DeletePlan>),
    /// An UPDATE or DELETE of a parent.
    Parent(Box<ParentChange>),
    /// As the statement says.
    Statement,
    /// Several changes in one statement.
    Changing,
    /// A change between whose rows triggers or other routines run.
    Triggered(Box<Triggered>),
    /// No statement.
    Empty,
}
