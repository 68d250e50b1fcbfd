//! Bound expressions inside a logical plan.
//!
//! DataFusion's coercion and simplifier do not have PostgreSQL's semantics, so its rules must not look into an expression. They see
//! one call of a function, [`Bound`], whose arguments are the columns that the expression reads. That is enough to move it, to prune
//! columns and to merge projections.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use ahash::AHashMap;
use arrow::datatypes::{DataType, FieldRef};
use datafusion::{
    common::{Column as ColumnName, Result, internal_err},
    logical_expr::{
        ColumnarValue, Expr as LogicalExpr, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
        expr::{AggregateFunction, ScalarFunction},
        utils::split_conjunction,
    },
};
use fragment::{PgAggregate, arrow_type};
use optimizer::{
    expr::{is_immutable, is_volatile, rewrite},
    ir::Column,
};
use plan::{AggregateCall, Expr, SortKey, walk::children_mut};
use sql_error::{SqlError, SqlResult};

use super::{columns::unknown, estimate::Facts};
use crate::lower::aggregate_spec;

/// A bound expression as a function of the columns that it reads.
#[derive(Debug)]
pub(super) struct Bound {
    /// Its columns are positions among the arguments. Each occurrence has an argument of its own, so that DataFusion does not merge
    /// a projection into an expression that would compute it twice.
    template: Expr,
    signature: Signature,
    /// About the node that the expression belongs to.
    pub(super) facts: Option<Facts>,
}

impl Bound {
    /// The function that an expression calls.
    pub(super) fn of(expr: &LogicalExpr) -> Option<&Self> {
        match expr {
            LogicalExpr::Alias(alias) => Self::of(&alias.expr),
            LogicalExpr::ScalarFunction(call) => (call.func.inner().as_ref() as &dyn std::any::Any).downcast_ref(),
            _ => None,
        }
    }
}

impl PartialEq for Bound {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Bound {}

impl Hash for Bound {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::hash(self, state);
    }
}

impl ScalarUDFImpl for Bound {
    /// The outermost operation.
    fn name(&self) -> &str {
        match &self.template {
            Expr::Call { function, .. } => function.operator.unwrap_or(function.name),
            Expr::Column { .. } => "column",
            Expr::Constant { .. } => "constant",
            _ => "expression",
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(arrow_type(self.template.sql_type().oid))
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        Ok(types.to_vec())
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        internal_err!("a bound expression must be lowered before it is evaluated")
    }
}

/// Wraps expressions that name their input's columns by position.
pub(super) struct Wrapper<'a> {
    names: Vec<ColumnName>,
    columns: &'a [Column],
}

impl<'a> Wrapper<'a> {
    pub(super) fn new(names: Vec<ColumnName>, columns: &'a [Column]) -> Self {
        Self { names, columns }
    }

    pub(super) fn value(&self, expr: &Expr) -> LogicalExpr {
        match expr {
            Expr::Column { index, sql_type } if *sql_type == self.columns[*index].sql_type => self.column(*index),
            _ => self.call(expr, None),
        }
    }

    pub(super) fn call(&self, expr: &Expr, facts: Option<Facts>) -> LogicalExpr {
        let (mut template, mut args) = (expr.clone(), Vec::new());
        rewrite(&mut template, &mut |node| {
            if let Expr::Column { index, .. } = node {
                args.push(self.column(*index));
                *index = args.len() - 1;
            }
        });
        let volatility = match is_immutable(expr) {
            true => Volatility::Immutable,
            false if is_volatile(expr) => Volatility::Volatile,
            false => Volatility::Stable,
        };
        let function = Bound { template, signature: Signature::user_defined(volatility), facts };
        LogicalExpr::ScalarFunction(ScalarFunction::new_udf(Arc::new(ScalarUDF::new_from_impl(function)), args))
    }

    /// The conditions of a filter or join. Each carries the facts, since rules may part them.
    pub(super) fn conditions<'e>(&self, all: impl IntoIterator<Item = &'e Expr>, facts: Facts) -> Option<LogicalExpr> {
        conjunction(all.into_iter().map(|condition| self.call(condition, Some(facts))).collect())
    }

    /// The call's sort keys follow its arguments, as [`PgAggregate`] takes them.
    pub(super) fn aggregate(&self, call: &AggregateCall) -> LogicalExpr {
        let keys = call.order_by.iter().map(|key| &key.expr);
        let args = call.args.iter().chain(keys).map(|arg| self.value(arg)).collect();
        let filter = call.filter.as_ref().map(|filter| Box::new(self.value(filter)));
        let function = PgAggregate::new(aggregate_spec(call)).into_udf();
        LogicalExpr::AggregateFunction(AggregateFunction::new_udf(function, args, false, filter, Vec::new(), None))
    }

    fn column(&self, index: usize) -> LogicalExpr {
        LogicalExpr::Column(self.names[index].clone())
    }
}

/// AND of conditions in their order, as a balanced tree: there may be very many.
pub(super) fn conjunction(mut conditions: Vec<LogicalExpr>) -> Option<LogicalExpr> {
    if conditions.len() < 2 {
        return conditions.pop();
    }
    let right = conjunction(conditions.split_off(conditions.len() / 2))?;
    Some(conjunction(conditions)?.and(right))
}

/// The reverse of [`Wrapper`], for the columns that the input has after the rules have run.
pub(super) struct Unwrapper<'a> {
    positions: AHashMap<&'a str, usize>,
    pub(super) columns: Vec<Column>,
}

impl<'a> Unwrapper<'a> {
    pub(super) fn new(fields: impl IntoIterator<Item = &'a FieldRef>, columns: Vec<Column>) -> Self {
        let positions = fields.into_iter().enumerate().map(|(at, field)| (field.name().as_str(), at)).collect();
        Self { positions, columns }
    }

    pub(super) fn value(&self, expr: &LogicalExpr) -> SqlResult<Expr> {
        match (expr, Bound::of(expr)) {
            (LogicalExpr::Alias(alias), _) => self.value(&alias.expr),
            (LogicalExpr::Column(name), _) => {
                let index = self.position(name)?;
                Ok(Expr::Column { index, sql_type: self.columns[index].sql_type })
            }
            (LogicalExpr::ScalarFunction(call), Some(bound)) => {
                let mut expr = bound.template.clone();
                self.fill(&mut expr, &call.args)?;
                Ok(expr)
            }
            _ => Err(foreign(expr)),
        }
    }

    pub(super) fn values<'e>(&self, exprs: impl IntoIterator<Item = &'e LogicalExpr>) -> SqlResult<Vec<Expr>> {
        exprs.into_iter().map(|expr| self.value(expr)).collect()
    }

    pub(super) fn conditions(&self, predicate: Option<&LogicalExpr>) -> SqlResult<Vec<Expr>> {
        self.values(predicate.into_iter().flat_map(split_conjunction))
    }

    pub(super) fn aggregate(&self, expr: &LogicalExpr) -> SqlResult<AggregateCall> {
        let AggregateFunction { func, params } = match expr {
            LogicalExpr::Alias(alias) => return self.aggregate(&alias.expr),
            LogicalExpr::AggregateFunction(call) => call,
            _ => return Err(foreign(expr)),
        };
        let function = (func.inner().as_ref() as &dyn std::any::Any).downcast_ref::<PgAggregate>();
        let spec = function.ok_or_else(|| foreign(expr))?.spec();
        let mut args = self.values(&params.args)?;
        let keys = args.split_off(spec.arity()).into_iter().zip(&spec.order);
        let keys = keys.map(|(expr, by)| SortKey { expr, descending: by.descending, nulls_first: by.nulls_first });
        Ok(AggregateCall {
            function: spec.function,
            order_by: keys.collect(),
            args,
            distinct: spec.distinct,
            filter: params.filter.as_deref().map(|filter| self.value(filter)).transpose()?,
            sql_type: spec.result,
        })
    }

    fn fill(&self, template: &mut Expr, args: &[LogicalExpr]) -> SqlResult<()> {
        let Expr::Column { index, .. } = template else {
            return children_mut(template).into_iter().try_for_each(|operand| self.fill(operand, args));
        };
        match &args[*index] {
            LogicalExpr::Column(name) => *index = self.position(name)?,
            merged => *template = self.value(merged)?,
        }
        Ok(())
    }

    fn position(&self, column: &ColumnName) -> SqlResult<usize> {
        self.positions.get(column.name.as_str()).copied().ok_or_else(|| unknown(&column.name))
    }
}

fn foreign(expr: &LogicalExpr) -> SqlError {
    SqlError::internal(format!("a rule has made an expression that cannot be lowered: {}", expr.variant_name()))
}
