//! Operators that work row by row.

use std::sync::Arc;

use datafusion::physical_plan::{ExecutionPlan, filter::FilterExec, projection::ProjectionExec};
use functions::set_function;
use optimizer::{
    expr::{all_true, calls_routine, columns_of, has_effects, is_immutable, is_volatile, sql_type},
    ir::{Column, SetCall},
};
use plan::{Expr, walk::any};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use super::{Lower, Lowered, schema_of, single, types_of};
use crate::{
    context::failed,
    explain::{Note, deparse_all},
    operators::{Columns, Compute, Keep, OperatorExec, PlainExec, ProjectSet, SetFunctionCall, in_single_rows},
};

fn takes_advisory_lock(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Call { function, .. } if function.name.contains("_advisory_")))
}

impl Lower<'_> {
    /// Applies conditions over an input's columns, at the shards where they can be.
    pub(crate) fn filter(&self, input: Lowered, over: &[Column], conditions: Vec<Expr>) -> SqlResult<Lowered> {
        let (pushable, rest): (Vec<Expr>, Vec<Expr>) = conditions.into_iter().partition(is_immutable);
        let mut input = self.filter_plan(input, pushable, over, true)?;
        // A LIMIT above must end the calls, or a worker would take the locks of a whole batch of jobs.
        if rest.iter().any(takes_advisory_lock) {
            input.plan = in_single_rows(single(input.plan));
        }
        self.filter_plan(input, rest, over, false)
    }

    fn filter_plan(
        &self,
        input: Lowered,
        conditions: Vec<Expr>,
        over: &[Column],
        may_push: bool,
    ) -> SqlResult<Lowered> {
        if conditions.is_empty() {
            return Ok(input);
        }
        let text = self.explain.then(|| deparse_all(&conditions, over));
        let schema = input.plan.schema();
        let predicate = self.exprs(&schema).lower(&all_true(&conditions))?;
        let operator = |plan: Arc<dyn ExecutionPlan>| -> SqlResult<Arc<dyn ExecutionPlan>> {
            let condition = Arc::clone(&predicate);
            if OperatorExec::is_simple(&plan) {
                let schema = plan.schema();
                return Ok(Arc::new(OperatorExec::new(Keep { condition }, vec![plan], schema)));
            }
            Ok(Arc::new(FilterExec::try_new(condition, plan).map_err(failed)?))
        };
        let detail = format!("Filter: {}", text.unwrap_or_default());
        if may_push && let Some(plan) = self.push(&input, operator)? {
            let note = self.note(|| input.note.in_fragment(&|leaf| leaf.detail(detail.clone())).metered(&plan));
            return Ok(Lowered { plan, note });
        }
        let mut plan = operator(input.plan)?;
        // By default it collects rows until it has a full batch, however wide they are and on nobody's account.
        if let Some(filter) = plan.downcast_ref::<FilterExec>() {
            plan = Arc::new(filter.with_batch_size(1).map_err(failed)?);
        }
        let note = self.note(|| input.note.detail(detail).metered(&plan));
        Ok(Lowered { plan, note })
    }

    /// A projection that calls routines.
    fn compute(&self, lowered: Lowered, over: &[Column], exprs: &[Expr], output: &[Column]) -> SqlResult<Lowered> {
        let schema = lowered.plan.schema();
        let (mut columns, mut called) = (Vec::with_capacity(exprs.len()), Vec::new());
        for expr in exprs {
            columns.push(if calls_routine(expr) {
                called.push(expr.clone());
                None
            } else {
                Some(self.exprs(&schema).lower(expr)?)
            });
        }
        let read = called.iter().flat_map(columns_of).collect();
        let operator = Compute {
            statement: Arc::clone(self.statement),
            columns: Arc::new(columns),
            one_by_one: called.iter().any(has_effects),
            called: called.into(),
            read,
            input: types_of(over),
            types: types_of(output),
        };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(lowered.plan)], schema_of(output)));
        let note = self.note(|| lowered.note.metered(&plan));
        Ok(Lowered { plan, note })
    }

    /// Computes the columns `output` from an input's.
    pub(crate) fn project(
        &self,
        input: Lowered,
        over: &[Column],
        exprs: &[Expr],
        output: &[Column],
    ) -> SqlResult<Lowered> {
        let is_in_place = |(at, expr): (usize, &Expr)| matches!(expr, Expr::Column { index, .. } if *index == at);
        if exprs.len() == over.len() && exprs.iter().enumerate().all(is_in_place) {
            return Ok(input);
        }
        if exprs.iter().any(calls_routine) {
            return self.compute(input, over, exprs, output);
        }
        let schema = input.plan.schema();
        let lowered = self.exprs(&schema).lower_all(exprs)?;
        if OperatorExec::is_simple(&input.plan) && !exprs.iter().any(is_volatile) {
            let columns = Columns { exprs: Arc::new(lowered) };
            let plan = Arc::new(OperatorExec::new(columns, vec![input.plan], schema_of(output)));
            return Ok(Lowered { plan, note: input.note });
        }
        let names = output.iter().map(|column| column.name.to_string());
        let columns: Vec<_> = lowered.into_iter().zip(names).collect();
        let operator = |plan: Arc<dyn ExecutionPlan>| -> SqlResult<Arc<dyn ExecutionPlan>> {
            Ok(Arc::new(ProjectionExec::try_new(columns.clone(), plan).map_err(failed)?))
        };
        if exprs.iter().all(is_immutable)
            && let Some(plan) = self.push(&input, operator)?
        {
            let note = self.note(|| input.note.metered(&plan));
            return Ok(Lowered { plan, note });
        }
        let mut plan = operator(input.plan)?;
        // DataFusion takes any function of constants for a constant.
        if exprs.iter().any(is_volatile) {
            plan = Arc::new(PlainExec::new(plan));
        }
        Ok(Lowered { plan, note: input.note })
    }

    pub(crate) fn project_set(
        &self,
        lowered: Lowered,
        over: &[Column],
        (functions, ordinality): (&[SetCall], bool),
        unread: &[usize],
        output: &[Column],
    ) -> SqlResult<Lowered> {
        let schema = lowered.plan.schema();
        let mut column = over.len();
        let mut calls = Vec::with_capacity(functions.len());
        for call in functions {
            let arg_types: Vec<Oid> = call.args.iter().map(|arg| sql_type(arg).oid).collect();
            let function = find_set_function(&call.name, &arg_types)?;
            let result = types_of(&output[column..column + call.width]);
            column += call.width;
            calls.push(SetFunctionCall {
                function,
                args: self.exprs(&schema).lower_all(&call.args)?,
                arg_types,
                result,
            });
        }
        let unread = Arc::new(unread.to_vec());
        let operator = ProjectSet { statement: Arc::clone(self.statement), calls: Arc::new(calls), ordinality, unread };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(lowered.plan)], schema_of(output)));
        let note = self.note(|| match functions {
            [call] if lowered.note.is_unit() => Note::titled(format!("Function Scan on {}", call.name)).metered(&plan),
            _ => Note::titled("ProjectSet").metered(&plan).with_child(lowered.note),
        });
        Ok(Lowered { plan, note })
    }
}

/// The set-returning function of a name for arguments of some types.
pub(crate) fn find_set_function(name: &str, args: &[Oid]) -> SqlResult<&'static functions::SetFunction> {
    set_function(name, args)
        .or_else(|| {
            let types: Vec<types::SqlType> = args.iter().map(|oid| types::SqlType::new(*oid)).collect();
            functions::resolve_set_function(name, &types).ok().map(|resolved| resolved.function)
        })
        .ok_or_else(|| SqlError::unsupported(format!("set-returning function {name}")))
}
