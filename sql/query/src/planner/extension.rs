//! The nodes of a logical plan that DataFusion does not have, or has with other semantics than PostgreSQL's.
//!
//! Their expressions name columns by position. That stays valid because rules neither prune nor reorder an extension's inputs.

use std::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use datafusion::{
    common::{DFSchemaRef, Result},
    logical_expr::{self, Expr as LogicalExpr, LogicalPlan, UserDefinedLogicalNodeCore},
};
use optimizer::{
    ir::{Call, Rel, SetCall},
    virtual_tables::VirtualScan,
};
use plan::{Expr, SortKey, WindowCall};

use crate::{interpreter::RowPlan, lower::Lowered, operators::LookupSpec};

/// What an extension does. Most are described at their namesakes in [`optimizer::ir::Node`].
#[derive(Debug)]
pub(super) enum Kind {
    /// Already in Arrow form: millions of values would take too much memory as expressions.
    Values(Lowered),
    /// The rows of a system table that may satisfy some conditions.
    Catalog(VirtualScan, Vec<Expr>),
    Shared(usize),
    /// The inputs are the WITH queries with these numbers, and then the body.
    With(Vec<usize>),
    Recursive {
        id: usize,
        step: Arc<Rel>,
        distinct: bool,
    },
    Lookup(Arc<LookupSpec>),
    /// The input is the vectorized plan for the same relation.
    Interpreted(Arc<RowPlan>),
    Lateral {
        right: Rel,
        outer: bool,
        on: Vec<Expr>,
    },
    Apply(Vec<Call>),
    /// A projection that must be neither pruned nor merged with another.
    Compute(Vec<Expr>),
    ProjectSet {
        functions: Vec<SetCall>,
        ordinality: bool,
        /// Input columns that nothing above reads.
        unread: Vec<usize>,
    },
    Window(Vec<WindowCall>),
    /// The first row of each key, in input order.
    Unique(Vec<Expr>),
    LimitTies {
        skip: usize,
        fetch: usize,
        keys: Vec<SortKey>,
    },
    /// EXCEPT or INTERSECT.
    SetOperation {
        except: bool,
        all: bool,
    },
    /// Passes its rows on, and no rule moves anything through it. It keeps a user's conditions behind row security.
    Barrier,
}

#[derive(Clone, Debug)]
pub(super) struct Extension {
    pub(super) kind: Arc<Kind>,
    pub(super) inputs: Vec<LogicalPlan>,
    pub(super) schema: DFSchemaRef,
    /// Estimated.
    pub(super) rows: f64,
}

impl Extension {
    pub(super) fn of(plan: &LogicalPlan) -> Option<&Self> {
        let LogicalPlan::Extension(extension) = plan else { return None };
        extension.node.as_any().downcast_ref()
    }

    pub(super) fn into_plan(self) -> LogicalPlan {
        LogicalPlan::Extension(logical_expr::Extension { node: Arc::new(self) })
    }
}

impl PartialEq for Extension {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.kind, &other.kind) && self.inputs == other.inputs
    }
}

impl Eq for Extension {}

impl PartialOrd for Extension {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        (self == other).then_some(Ordering::Equal)
    }
}

impl Hash for Extension {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.kind).hash(state);
        self.inputs.hash(state);
    }
}

impl UserDefinedLogicalNodeCore for Extension {
    fn name(&self) -> &str {
        match *self.kind {
            Kind::Values(_) => "Values",
            Kind::Catalog(..) => "CatalogScan",
            Kind::Shared(_) => "CteScan",
            Kind::With(_) => "With",
            Kind::Recursive { .. } => "RecursiveUnion",
            Kind::Lookup(_) => "LookupJoin",
            Kind::Interpreted(_) => "Interpreted",
            Kind::Lateral { .. } => "Lateral",
            Kind::Apply(_) => "Apply",
            Kind::Compute(_) => "Compute",
            Kind::ProjectSet { .. } => "ProjectSet",
            Kind::Window(_) => "Window",
            Kind::Unique(_) => "Unique",
            Kind::LimitTies { .. } => "LimitWithTies",
            Kind::SetOperation { .. } => "SetOperation",
            Kind::Barrier => "Barrier",
        }
    }

    fn inputs(&self) -> Vec<&LogicalPlan> {
        self.inputs.iter().collect()
    }

    fn schema(&self) -> &DFSchemaRef {
        &self.schema
    }

    fn expressions(&self) -> Vec<LogicalExpr> {
        Vec::new()
    }

    fn fmt_for_explain(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(UserDefinedLogicalNodeCore::name(self))?;
        match &*self.kind {
            Kind::ProjectSet { unread, .. } => write!(f, ": unread={unread:?}"),
            _ => Ok(()),
        }
    }

    fn with_exprs_and_inputs(&self, _: Vec<LogicalExpr>, inputs: Vec<LogicalPlan>) -> Result<Self> {
        Ok(Self { kind: Arc::clone(&self.kind), inputs, schema: Arc::clone(&self.schema), rows: self.rows })
    }

    /// As in PostgreSQL, volatile functions run for the rows that OFFSET skips and LIMIT takes, and for no others.
    fn supports_limit_pushdown(&self) -> bool {
        matches!(*self.kind, Kind::Compute(_))
    }
}
