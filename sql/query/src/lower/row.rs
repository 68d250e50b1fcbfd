//! Operators that work row by row.

use std::sync::Arc;

use datafusion::physical_plan::{ExecutionPlan, filter::FilterExec, projection::ProjectionExec};
use functions::{ROUTINE_ROWS, set_function};
use optimizer::{
    expr::{calls_routine, columns_of, conjunction, has_effects, is_fence, is_immutable, is_volatile, sql_type},
    ir::{Call, CallKind, Node, Rel, SetCall},
};
use plan::Expr;
use proto::{SqlError, SqlResult};
use types::Oid;

use super::{Lower, Lowered, Scope, schema_of, single};
use crate::{
    context::failed,
    explain::{Note, deparse, deparse_all},
    operators::{
        Apply, Ask, Columns, Compute, Keep, Lateral, OperatorExec, PlainExec, ProjectSet, SetFunctionCall, Subplan,
        SubqueryColumn,
    },
};

impl Lower<'_> {
    pub(super) fn filter(&self, input: &Rel, conditions: &[Expr], scope: &Scope) -> SqlResult<Lowered> {
        if conditions.iter().all(is_fence) {
            return self.rel(input, scope);
        }
        let lowered = match &input.node {
            Node::Scan(scan) => self.scan(input, scan, conditions)?,
            Node::Virtual(scan) => self.virtual_table(input, scan, conditions),
            _ => self.rel(input, scope)?,
        };
        self.filtered(lowered, input, conditions)
    }

    /// Applies conditions to the lowered `input`, at the shards where they can be.
    pub(super) fn filtered(&self, lowered: Lowered, input: &Rel, conditions: &[Expr]) -> SqlResult<Lowered> {
        let conditions = conditions.iter().filter(|condition| !is_fence(condition));
        let (pushable, rest): (Vec<Expr>, Vec<Expr>) = conditions.cloned().partition(is_immutable);
        let lowered = self.filter_plan(lowered, pushable, input, true)?;
        self.filter_plan(lowered, rest, input, false)
    }

    fn filter_plan(&self, input: Lowered, conditions: Vec<Expr>, rel: &Rel, may_push: bool) -> SqlResult<Lowered> {
        if conditions.is_empty() {
            return Ok(input);
        }
        let text = self.explain.then(|| deparse_all(&conditions, &rel.columns));
        let schema = input.plan.schema();
        let predicate = self.exprs(&schema).lower(&conjunction(conditions))?;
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

    pub(super) fn project(&self, rel: &Rel, input: &Rel, exprs: &[Expr], scope: &Scope) -> SqlResult<Lowered> {
        let lowered = self.rel(input, scope)?;
        self.project_plan(lowered, rel, exprs)
    }

    /// A projection that calls routines.
    fn compute(&self, lowered: Lowered, rel: &Rel, input: &Rel, exprs: &[Expr]) -> SqlResult<Lowered> {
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
            input: Self::types(input),
            types: Self::types(rel),
        };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(lowered.plan)], schema_of(&rel.columns)));
        let note = self.note(|| lowered.note.metered(&plan));
        Ok(Lowered { plan, note })
    }

    /// Computes columns over a plan.
    pub(super) fn project_plan(&self, input: Lowered, rel: &Rel, exprs: &[Expr]) -> SqlResult<Lowered> {
        if exprs.iter().any(calls_routine)
            && let Node::Project { input: rows, .. } = &rel.node
        {
            return self.compute(input, rel, rows, exprs);
        }
        let schema = input.plan.schema();
        let lowered = self.exprs(&schema).lower_all(exprs)?;
        if OperatorExec::is_simple(&input.plan) && !exprs.iter().any(is_volatile) {
            let columns = Columns { exprs: Arc::new(lowered) };
            let plan = Arc::new(OperatorExec::new(columns, vec![input.plan], schema_of(&rel.columns)));
            return Ok(Lowered { plan, note: input.note });
        }
        let names = rel.columns.iter().map(|column| column.name.to_string());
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

    pub(super) fn project_set(
        &self,
        rel: &Rel,
        input: &Rel,
        functions: &[SetCall],
        ordinality: bool,
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let lowered = self.single_rel(input, scope)?;
        let schema = lowered.plan.schema();
        let mut column = input.arity();
        let mut calls = Vec::with_capacity(functions.len());
        for call in functions {
            let arg_types: Vec<Oid> = call.args.iter().map(|arg| sql_type(arg).oid).collect();
            let function = find_set_function(&call.name, &arg_types)?;
            let result = rel.columns[column..column + call.width].iter().map(|column| column.sql_type.oid).collect();
            column += call.width;
            calls.push(SetFunctionCall {
                function,
                args: self.exprs(&schema).lower_all(&call.args)?,
                arg_types,
                result,
            });
        }
        let is_spent = |at: &usize| *input.columns[*at].name == *ROUTINE_ROWS;
        let spent = Arc::new((0..input.arity()).filter(is_spent).collect());
        let operator = ProjectSet { statement: Arc::clone(self.statement), calls: Arc::new(calls), ordinality, spent };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![lowered.plan], schema_of(&rel.columns)));
        let note = self.note(|| match (&input.node, functions) {
            (Node::Unit, [call]) => Note::titled(format!("Function Scan on {}", call.name)).metered(&plan),
            _ => Note::titled("ProjectSet").metered(&plan).with_child(lowered.note),
        });
        Ok(Lowered { plan, note })
    }

    /// Types of a relation's columns.
    fn types(rel: &Rel) -> Vec<Oid> {
        rel.columns.iter().map(|column| column.sql_type.oid).collect()
    }

    fn subplan(&self, rel: &Rel, scope: &Scope, outer: &Rel) -> Subplan {
        Subplan::new(Arc::clone(self.statement), rel.clone(), scope.clone(), &Self::types(outer))
    }

    /// The note of a subquery, whose outer columns have no values yet.
    fn subquery_note(&self, rel: &Rel, scope: &Scope) -> SqlResult<Note> {
        if !self.explain {
            return Ok(Note::default());
        }
        let rel = optimizer::optimize::optimize(&self.statement.folding(), rel.clone())?;
        Ok(self.rel(&rel, scope)?.note.labelled("SubPlan"))
    }

    pub(super) fn apply(&self, rel: &Rel, input: &Rel, calls: &[Call], scope: &Scope) -> SqlResult<Lowered> {
        let lowered = self.single_rel(input, scope)?;
        let schema = schema_of(&rel.columns);
        let exprs = self.exprs(&schema);
        let mut columns = Vec::with_capacity(calls.len());
        let mut notes = Vec::new();
        for call in calls {
            let ask = match &call.kind {
                CallKind::Scalar => Ask::Scalar,
                CallKind::Array => Ask::Array,
                CallKind::Exists => Ask::Exists,
                CallKind::Compare { inputs, operators, all } => Ask::Compare {
                    inputs: exprs.lower_all(inputs)?,
                    input_types: inputs.iter().map(|input| sql_type(input).oid).collect(),
                    operators: operators.clone(),
                    all: *all,
                },
            };
            let guard = call.guard.as_ref().map(|guard| exprs.lower(guard)).transpose()?;
            notes.push(self.subquery_note(&call.rel, scope)?);
            columns.push(SubqueryColumn {
                ask,
                plan: self.subplan(&call.rel, scope, input),
                sql_type: call.sql_type,
                guard,
            });
        }
        let operator = Apply { statement: Arc::clone(self.statement), columns: Arc::new(columns) };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![lowered.plan], Arc::clone(&schema)));
        let note = self.note(|| {
            let mut note = Note::titled("Subqueries").metered(&plan).with_child(lowered.note);
            note.children.extend(notes);
            note
        });
        Ok(Lowered { plan, note })
    }

    pub(super) fn lateral(
        &self,
        rel: &Rel,
        left: &Rel,
        right: &Rel,
        outer: bool,
        on: &[Expr],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let lowered = self.rel(left, scope)?;
        let schema = schema_of(&rel.columns);
        let filter = (!on.is_empty()).then(|| self.exprs(&schema).lower(&conjunction(on.to_vec()))).transpose()?;
        let operator = Lateral {
            plan: Arc::new(self.subplan(right, scope, left)),
            outer,
            filter,
            right_types: Self::types(right),
        };
        let right_note = self.subquery_note(right, scope)?;
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(lowered.plan)], Arc::clone(&schema)));
        let note = self.note(|| {
            let mut note = Note::titled(if outer { "Nested Loop Left Join" } else { "Nested Loop" }).metered(&plan);
            note.details.extend(on.iter().map(|on| format!("Join Filter: {}", deparse(on, &rel.columns))));
            note.with_child(lowered.note).with_child(right_note)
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
