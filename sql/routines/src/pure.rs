//! Functions that need no session: one expression in SQL, a query that reads no relation, or PL/pgSQL that can be [ready](Ready).

use std::sync::Arc;

use catalog::Language;
use executable::Work;
use functions::EvalContext;
use plan::{Expr, RoutineCall, Statement};
use query::interpreter::RowPlan;
use resolver::BindContext;
use sql_error::SqlResult;
use types::Datum;

use crate::{
    Inner,
    program::{Program, signature},
    run::Ready,
};

/// The planned body of such a function.
pub struct PureBody(Body);

enum Body {
    /// In SQL: a value over its arguments as parameters.
    Value(Expr),
    /// In SQL: a query of one column.
    Query(Box<RowPlan>),
    PlPgSql(Box<Ready>),
}

impl PureBody {
    /// `None` for a function that does more than compute.
    pub fn of(call: &RoutineCall, inner: &Arc<Inner>) -> SqlResult<Option<Self>> {
        Ok(Body::of(call, inner)?.map(Self))
    }

    /// Its value, under what it was planned with.
    pub fn value(&mut self, args: Vec<Datum>, inner: &Inner) -> SqlResult<Datum> {
        match &mut self.0 {
            Body::Value(value) => plan::eval(value, &[], &args, &inner.eval),
            Body::Query(query) => {
                let row = query.run_in_place(&access::eval::Context { session: &inner.eval, params: &args })?;
                Ok(row.and_then(|mut row| row.pop()).unwrap_or(Datum::Null))
            }
            Body::PlPgSql(ready) => ready.call(args, inner),
        }
    }
}

impl Body {
    fn of(call: &RoutineCall, inner: &Arc<Inner>) -> SqlResult<Option<Self>> {
        let routine = &call.routine;
        if routine.language == Language::PlPgSql {
            let program = Arc::new(Program::new(routine.oid, signature(routine), &routine.body)?);
            if !program.may_compute() {
                return Ok(None);
            }
            return Ok(Ready::new(call, &program, Arc::clone(inner))?.map(|ready| Self::PlPgSql(Box::new(ready))));
        }
        if routine.is_of_session() {
            return Ok(None);
        }
        let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
        let mut statements = binder::bind_sql_body(call, &context)?;
        let Some((tree, only)) = statements.pop().filter(|_| statements.is_empty()) else { return Ok(None) };
        let plan = inner.plan(only, tree.text())?;
        plan.check_allowed()?;
        Ok(match (plan.work, &plan.statement) {
            (Work::Computed(mut values), _) if values.len() == 1 && only_computes(&values[0], &inner.eval) => {
                values.pop().map(Self::Value)
            }
            (_, Statement::Query(query)) if query.fields.len() == 1 => {
                let extent = |schema: &str, name: &str| pg_catalog::extent(context.catalog, schema, name);
                RowPlan::of_given_rows(query, &extent).filter(RowPlan::reads_nothing).map(Box::new).map(Self::Query)
            }
            _ => None,
        })
    }
}

/// Whether an expression needs no session but for functions that only compute.
fn only_computes(expr: &Expr, eval: &EvalContext) -> bool {
    let in_place = |call: &RoutineCall| {
        let call = call.in_place().zip(eval.host.as_deref());
        call.is_some_and(|(call, host)| host.only_computes(eval, call).unwrap_or(false))
    };
    !plan::walk::any(expr, &mut |node| match node {
        Expr::Subquery { .. } => true,
        Expr::Routine(call) => !in_place(call),
        _ => false,
    })
}
