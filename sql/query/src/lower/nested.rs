//! Operators that plan and run another relation for each row, batch or round of their input.

use std::sync::Arc;

use datafusion::physical_plan::ExecutionPlan;
use optimizer::{
    expr::{all_true, sql_type},
    ir::{Call, CallKind, Column, Join, Node, Rel},
};
use plan::Expr;
use sql_error::SqlResult;
use types::Datum;

use super::{Lower, Lowered, Scope, schema_of, single, types_of};
use crate::{
    explain::{Note, deparse, deparse_all, deparse_keys},
    operators::{Apply, Ask, Lateral, Lookup, LookupSpec, Operator, OperatorExec, Recursive, Subplan, SubqueryColumn},
};

impl Lower<'_> {
    pub(crate) fn apply(
        &self,
        input: Lowered,
        over: &[Column],
        calls: &[Call],
        output: &[Column],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let schema = schema_of(output);
        let exprs = self.exprs(&schema);
        let mut columns = Vec::with_capacity(calls.len());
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
            let plan = self.subplan(&call.rel, scope, over);
            columns.push(SubqueryColumn { ask, plan, sql_type: call.sql_type, guard });
        }
        let operator = Apply { statement: Arc::clone(self.statement), columns: Arc::new(columns) };
        Ok(self.above(input, operator, output, || Note::titled("Subqueries")))
    }

    pub(crate) fn lateral(
        &self,
        left: Lowered,
        over: &[Column],
        (right, outer, on): (&Rel, bool, &[Expr]),
        output: &[Column],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let schema = schema_of(output);
        let is_always = on.iter().all(|each| matches!(each, Expr::Constant { value: Datum::Bool(true), .. }));
        let filter = (!is_always).then(|| self.exprs(&schema).lower(&all_true(on))).transpose()?;
        let plan = Arc::new(self.subplan(right, scope, over));
        let operator = Lateral { plan, outer, filter, right_types: types_of(&right.columns) };
        Ok(self.above(left, operator, output, || {
            let mut note = Note::titled(if outer { "Nested Loop Left Join" } else { "Nested Loop" });
            note.details.extend(on.iter().map(|on| format!("Join Filter: {}", deparse(on, output))));
            note
        }))
    }

    pub(crate) fn recursive(
        &self,
        first: Lowered,
        (id, step, distinct): (usize, &Arc<Rel>, bool),
        output: &[Column],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        let distinct = distinct.then(|| self.all_keys(output, &schema_of(output))).transpose()?;
        let statement = Arc::clone(self.statement);
        let operator = Recursive { statement, scope: scope.clone(), id, step: Arc::clone(step), distinct };
        Ok(self.above(first, operator, output, || Note::titled("Recursive Union")))
    }

    pub(crate) fn lookup(
        &self,
        kept: Lowered,
        spec: &Arc<LookupSpec>,
        output: &[Column],
        scope: &Scope,
    ) -> SqlResult<Lowered> {
        self.note_lookups(&spec.other);
        let keys = self.exprs(&kept.plan.schema()).lower_all(spec.keys.iter().map(|key| &key.own))?;
        let statement = Arc::clone(self.statement);
        let operator = Lookup { statement, scope: scope.clone(), spec: Arc::clone(spec), keys };
        Ok(self.above(kept, operator, output, || {
            let sides = [spec.kept.as_slice(), &spec.other.columns];
            let columns = if spec.kept_left { sides } else { [sides[1], sides[0]] }.concat();
            let title = match spec.kind {
                Join::Inner => "Lookup Join",
                Join::Left => "Lookup Left Join",
                Join::Semi => "Lookup Semi Join",
                _ => "Lookup Anti Join",
            };
            let mut note = Note::titled(title).detail(format!("Lookup Cond: {}", deparse_all(&spec.on, &columns)));
            note.details.extend(spec.order.iter().map(|keys| format!("Presorted Key: {}", deparse_keys(keys, output))));
            note
        }))
    }

    /// Which rows will be read is not known yet: for SERIALIZABLE they are all.
    fn note_lookups(&self, rel: &Rel) {
        if let Node::Scan(scan) = &rel.node {
            scan.tables().into_iter().for_each(|table| self.statement.view.note_rows(table));
        }
        rel.inputs().into_iter().for_each(|input| self.note_lookups(input));
    }

    fn subplan(&self, rel: &Rel, scope: &Scope, outer: &[Column]) -> Subplan {
        Subplan::new(Arc::clone(self.statement), rel.clone(), scope.clone(), &types_of(outer))
    }

    /// An operator of ours over all rows of an input.
    pub(super) fn above(
        &self,
        input: Lowered,
        operator: impl Operator,
        output: &[Column],
        note: impl FnOnce() -> Note,
    ) -> Lowered {
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(input.plan)], schema_of(output)));
        Lowered { note: self.note(|| note().metered(&plan).with_child(input.note)), plan }
    }
}
