//! Functions that need no session: one expression in SQL, a query that reads no relation, or PL/pgSQL that names none.

use std::{ops::ControlFlow, sync::Arc};

use catalog::Language;
use executable::Work;
use functions::EvalContext;
use parser::Command;
use plan::{Expr, RoutineCall, Statement, system_catalog::virtual_table};
use query::interpreter::RowPlan;
use resolver::BindContext;
use sql_error::SqlResult;
use sqlparser::ast;
use types::Datum;

use crate::{
    Inner,
    in_place::{InPlace, plan_in_place},
};

/// The planned body of such a function.
pub struct PureBody(Body);

enum Body {
    /// In SQL: a value over its arguments as parameters.
    Value(Expr),
    /// In SQL: a query of one column.
    Query(Box<RowPlan>),
    PlPgSql(Box<(RoutineCall, InPlace)>),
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
                let rows =
                    query.run_in_place(&access::eval::Context { session: &inner.eval, params: &args }, Some(1))?;
                Ok(rows.into_iter().next().and_then(|mut row| row.pop()).unwrap_or(Datum::Null))
            }
            Body::PlPgSql(body) => body.1.call(&body.0, args),
        }
    }
}

impl Body {
    fn of(call: &RoutineCall, inner: &Arc<Inner>) -> SqlResult<Option<Self>> {
        let routine = &call.routine;
        if routine.language == Language::PlPgSql {
            let is_pure = !routine.is_of_session() && names_no_relation(&plpgsql::parse(&routine.body)?, inner);
            return Ok(is_pure.then(|| Self::PlPgSql(Box::new((call.clone(), InPlace::new(Arc::clone(inner)))))));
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
                plan_in_place(query, inner).map(Box::new).map(Self::Query)
            }
            _ => None,
        })
    }
}

/// Whether each statement of a function is a query, and none reads what may be a relation. What EXECUTE runs shows only later.
fn names_no_relation(function: &plpgsql::tree::Function, inner: &Inner) -> bool {
    let is_relation = |name: &ast::ObjectName| {
        let parts: Vec<_> = name.0.iter().filter_map(|part| part.as_ident()).map(parser::fold).collect();
        let is_in = |schema: &str, name: &str| {
            inner.snapshot.catalog.relation(schema, name).is_some() || virtual_table(schema, name).is_some()
        };
        match &parts[..] {
            [name] => inner.eval.search_path.iter().any(|schema| is_in(schema, name)) || is_in("pg_catalog", name),
            [.., schema, name] => is_in(schema, name),
            [] => false,
        }
    };
    let reads_nothing = |parsed: &parser::Parsed| match parsed.command() {
        Command::Sql(statement) if matches!(**statement, ast::Statement::Query(_)) => parsed.with_stack(|| {
            parser::visit::visit_relations(&**statement, |name| {
                if is_relation(name) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })
            .is_continue()
        }),
        _ => false,
    };
    plpgsql::parsed_texts(function).is_ok_and(|texts| texts.iter().all(reads_nothing))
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
