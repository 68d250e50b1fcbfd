//! Parsed and prepared statements.

use std::sync::{Arc, OnceLock};

use access::handover::before_freeing;
use arc_swap::{ArcSwap, ArcSwapOption};
use executable::Plan;
use parser::Shape;
use plan::{Field, Statement};
use types::{Datum, Oid};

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
    /// About the memory of both.
    pub(crate) bytes: usize,
    /// That of the last session with a private catalog, which must not displace everybody else's.
    pub(crate) private_plan: ArcSwapOption<Plan>,
    /// What it says apart from constants, once it has run.
    pub(crate) shape: OnceLock<Option<Shape>>,
}
