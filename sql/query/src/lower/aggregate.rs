//! Aggregates and DISTINCT.
//!
//! Rows are grouped by the keys of the group expressions. Where a key is not the value itself (numeric, char(n) …), the
//! group shows the value of its first row.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::{
    physical_expr::{PhysicalExprRef, aggregate::AggregateExprBuilder, expressions::Column as ColumnExpr},
    physical_plan::{
        ExecutionPlan, Partitioning,
        aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy},
        projection::ProjectionExec,
        repartition::RepartitionExec,
        udaf::AggregateFunctionExpr,
    },
};
use fragment::{AggregateSpec, CallOrder, PgAggregate};
use functions::FIRST;
use optimizer::{
    expr::{is_immutable, sql_type},
    ir::Column,
};
use plan::{AggregateCall, Expr, SortKey};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use super::{Lower, Lowered, partitions, single};
use crate::{
    context::failed,
    explain::{Note, deparse, deparse_aggregate},
    lower::expr::{equal_as_they_are, literal},
    operators::{SetOperation, at_once},
    scan::LARGE_ROWS,
};

/// Group keys and calls of a physical aggregate.
struct Physical {
    group_by: Arc<PhysicalGroupBy>,
    calls: Vec<Arc<AggregateFunctionExpr>>,
    filters: Vec<Option<PhysicalExprRef>>,
    input: SchemaRef,
    /// Where each output column is among the physical aggregate's.
    output: Vec<usize>,
    /// For each group key that is a [field as a float](is_whole_field), the numeric again.
    restored: Vec<Option<PhysicalExprRef>>,
    /// Partitions that may finish its groups.
    finishers: usize,
}

impl Physical {
    fn node(&self, mode: AggregateMode, input: Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let first = matches!(mode, AggregateMode::Partial | AggregateMode::Single);
        let group_by = if first { Arc::clone(&self.group_by) } else { Arc::new(self.group_by.as_final()) };
        let filters = if first { self.filters.clone() } else { vec![None; self.filters.len()] };
        let node = AggregateExec::try_new(mode, group_by, self.calls.clone(), filters, input, Arc::clone(&self.input));
        Ok(Arc::new(node.map_err(failed)?))
    }

    /// The final stage over partial ones.
    fn merged(&self, partial: Arc<dyn ExecutionPlan>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        if self.finishers.min(partitions(&partial)) == 1 {
            return self.node(AggregateMode::Final, single(partial));
        }
        let by_keys = Partitioning::Hash(self.group_by.output_exprs(), self.finishers);
        self.node(
            AggregateMode::FinalPartitioned,
            Arc::new(RepartitionExec::try_new(partial, by_keys).map_err(failed)?),
        )
    }

    /// The output columns in order, named.
    fn finish(&self, plan: Arc<dyn ExecutionPlan>, output: &[Column]) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let schema = plan.schema();
        let columns = self.output.iter().zip(output).map(|(at, column)| {
            let value: PhysicalExprRef = Arc::new(ColumnExpr::new(schema.field(*at).name(), *at));
            (self.restored.get(*at).cloned().flatten().unwrap_or(value), column.name.to_string())
        });
        let columns: Vec<_> = columns.collect();
        Ok(Arc::new(ProjectionExec::try_new(columns, plan).map_err(failed)?))
    }
}

impl Lower<'_> {
    pub(crate) fn aggregate(
        &self,
        input: Lowered,
        over: &[Column],
        (groups, calls): (&[Expr], &[AggregateCall]),
        output: &[Column],
        estimated_groups: f64,
    ) -> SqlResult<Lowered> {
        // Without calls it is a DISTINCT, whose first rows come before all are read.
        let input = if calls.is_empty() { input } else { Lowered { plan: at_once(input.plan), note: input.note } };
        // Applications count on `array_agg` and the like to keep the order of a table.
        let keeps_order = calls.iter().any(|call| call.function.collects() && call.order_by.is_empty());
        let input = if keeps_order { input } else { self.in_parallel(input) };
        let has_large_state = estimated_groups >= LARGE_ROWS
            || (!groups.is_empty() && calls.iter().any(|call| call.distinct || !call.order_by.is_empty()));
        let finishers = if has_large_state { self.cores() } else { 1 };
        let physical = Physical { finishers, ..self.physical(&input.plan.schema(), groups, calls)? };
        let immutable = groups.iter().all(is_immutable) && calls.iter().all(is_pushable);
        let text = self.note(|| describe(groups, calls, over));
        let grouped = self.aggregate_plan(
            (output, estimated_groups),
            input,
            &physical,
            (immutable, immutable && !keeps_order),
            text,
        )?;
        let sorts = |call: &AggregateCall| call.distinct || !call.order_by.is_empty();
        if groups.is_empty() || !calls.iter().any(sorts) {
            return Ok(grouped);
        }
        // Calls that sort their rows keep PostgreSQL from hashing: its groups come sorted, and there are few beside the rows.
        let types = groups.iter().map(sql_type).enumerate().filter(|(_, of)| of.oid.has_order());
        let key = |(index, sql_type)| SortKey {
            expr: Expr::Column { index, sql_type },
            descending: false,
            nulls_first: false,
        };
        let note = grouped.note.clone();
        let sorted = self.sort(grouped, &types.map(key).collect::<Vec<_>>(), None, output)?;
        Ok(Lowered { plan: sorted.plan, note })
    }

    /// One stage over one partition; otherwise partial stages, at the shards if they can, and a final one.
    fn aggregate_plan(
        &self,
        (output, groups): (&[Column], f64),
        input: Lowered,
        physical: &Physical,
        (may_push, is_unordered): (bool, bool),
        text: Note,
    ) -> SqlResult<Lowered> {
        let partial = |plan| physical.node(AggregateMode::Partial, plan);
        let pushed = if may_push { self.push(&input, partial)? } else { None };
        if let Some(plan) = pushed {
            let finished = physical.merged(Arc::clone(&plan))?;
            let note = self.note(|| {
                let partial = Note { title: format!("Partial {}", text.title), ..text.clone() };
                let scan = input.note.wrap_fragment(partial, groups * partitions(&plan) as f64).metered(&plan);
                Note { title: format!("Finalize {}", text.title), ..text }.metered(&finished).with_child(scan)
            });
            return Ok(Lowered { plan: physical.finish(finished, output)?, note });
        }
        let rows = if is_unordered { super::unions::dealt(input.plan, self.cores())? } else { input.plan };
        let plan = match partitions(&rows) {
            1 => physical.node(AggregateMode::Single, rows)?,
            _ => physical.merged(partial(rows)?)?,
        };
        let note = self.note(|| text.metered(&plan).with_child(input.note));
        Ok(Lowered { plan: physical.finish(plan, output)?, note })
    }

    fn physical(&self, input: &SchemaRef, groups: &[Expr], calls: &[AggregateCall]) -> SqlResult<Physical> {
        let exprs = self.exprs(input);
        let mut keys = Vec::with_capacity(groups.len());
        let mut physical_calls = Vec::new();
        let mut output = Vec::with_capacity(groups.len() + calls.len());
        for (at, group) in groups.iter().enumerate() {
            let key = if is_whole_field(group) {
                exprs.lower(&cast(group.clone(), Oid::FLOAT8))
            } else {
                exprs.equality_key(group)
            };
            keys.push((key?, format!("group{at}")));
            if equal_as_they_are(sql_type(group)) || is_whole_field(group) {
                output.push(at);
            } else {
                output.push(groups.len() + physical_calls.len());
                let spec = first_of(sql_type(group));
                physical_calls.push(call_expr(spec, vec![exprs.lower(group)?], input, format!("first{at}"))?);
            }
        }
        let mut filters = vec![None; physical_calls.len()];
        for (at, call) in calls.iter().enumerate() {
            output.push(groups.len() + physical_calls.len());
            let keys = call.order_by.iter().map(|key| &key.expr);
            let args = exprs.lower_all(call.args.iter().chain(keys))?;
            let version = self.statement.queries.client.cluster_version();
            let (may_hash, may_buffer) =
                (version >= proto::ClusterVersion::EXCHANGES, version >= proto::ClusterVersion::BUFFERED_AGGREGATES);
            physical_calls.push(call_expr(
                AggregateSpec { may_hash, may_buffer, ..aggregate_spec(call) },
                args,
                input,
                format!("call{at}"),
            )?);
            filters.push(call.filter.as_ref().map(|filter| exprs.lower(filter)).transpose()?);
        }
        let group_by = Arc::new(PhysicalGroupBy::new_single(keys));
        let restore = |index| {
            let float = Expr::Column { index, sql_type: SqlType::new(Oid::FLOAT8) };
            self.exprs(&*group_by.group_schema(input).map_err(failed)?).lower(&cast(float, Oid::NUMERIC))
        };
        let restored =
            groups.iter().enumerate().map(|(at, group)| is_whole_field(group).then(|| restore(at)).transpose());
        let restored = restored.collect::<SqlResult<_>>()?;
        Ok(Physical {
            group_by,
            calls: physical_calls,
            filters,
            input: Arc::clone(input),
            output,
            restored,
            finishers: 1,
        })
    }

    /// The first row of each key, in the input's order.
    pub(crate) fn unique(&self, input: Lowered, over: &[Column], on: &[Expr]) -> SqlResult<Lowered> {
        let schema = input.plan.schema();
        let exprs = self.exprs(&schema);
        let keys = on.iter().map(|expr| exprs.key(expr)).collect::<SqlResult<Vec<_>>>()?;
        let unique = SetOperation::first_rows(Arc::clone(self.statement), keys);
        Ok(self.above(input, unique, over, || Note::titled("Unique").detail(format!("Key: {}", list(on, over)))))
    }

    /// Keys of every column.
    pub(super) fn all_keys(&self, columns: &[Column], schema: &SchemaRef) -> SqlResult<Vec<PhysicalExprRef>> {
        let exprs = self.exprs(schema);
        let key = |(index, column): (usize, &Column)| exprs.key(&Expr::Column { index, sql_type: column.sql_type });
        columns.iter().enumerate().map(key).collect()
    }
}

/// Whether it extracts a small whole number, or an infinity. A float holds that exactly and is a cheaper key than a numeric.
fn is_whole_field(group: &Expr) -> bool {
    const FIELDS: [&str; 11] =
        ["year", "isoyear", "quarter", "month", "week", "day", "dow", "isodow", "doy", "hour", "minute"];
    let Expr::Call { function, args, .. } = group else { return false };
    let is_whole = |name: &str| FIELDS.iter().any(|field| field.eq_ignore_ascii_case(name));
    function.name == "extract"
        && matches!(args.first(), Some(Expr::Constant { value: Datum::Text(name), .. }) if is_whole(name))
}

fn cast(value: Expr, to: Oid) -> Expr {
    Expr::Cast { input: Box::new(value), sql_type: SqlType::new(to), context: types::CastContext::Explicit }
}

/// What a call computes. Its sort keys are further arguments.
pub(crate) fn aggregate_spec(call: &AggregateCall) -> AggregateSpec {
    let keys = call.order_by.iter().map(|key| &key.expr);
    let order = |key: &SortKey| CallOrder { descending: key.descending, nulls_first: key.nulls_first };
    AggregateSpec {
        function: call.function,
        args: call.args.iter().chain(keys).map(sql_type).collect(),
        result: call.sql_type,
        distinct: call.distinct,
        may_hash: false,
        may_buffer: false,
        order: call.order_by.iter().map(order).collect(),
    }
}

/// Whether a call may run at a shard.
fn is_pushable(call: &AggregateCall) -> bool {
    let keys = call.order_by.iter().map(|key| &key.expr);
    call.args.iter().chain(&call.filter).chain(keys).all(is_immutable)
}

/// The aggregate that shows a group's first value.
fn first_of(sql_type: SqlType) -> AggregateSpec {
    AggregateSpec {
        function: &FIRST,
        args: vec![sql_type],
        result: sql_type,
        distinct: false,
        may_hash: false,
        may_buffer: false,
        order: Vec::new(),
    }
}

fn call_expr(
    spec: AggregateSpec,
    mut args: Vec<PhysicalExprRef>,
    input: &SchemaRef,
    name: String,
) -> SqlResult<Arc<AggregateFunctionExpr>> {
    if args.is_empty() {
        // count(*) counts the rows of something.
        args.push(literal(Oid::BOOL, &Datum::Bool(true))?);
    }
    let builder = AggregateExprBuilder::new(PgAggregate::new(spec).into_udf(), args);
    Ok(Arc::new(builder.schema(Arc::clone(input)).alias(name).build().map_err(failed)?))
}

fn list(exprs: &[Expr], over: &[Column]) -> String {
    exprs.iter().map(|expr| deparse(expr, over)).collect::<Vec<_>>().join(", ")
}

fn describe(groups: &[Expr], calls: &[AggregateCall], over: &[Column]) -> Note {
    let mut note = Note::titled(if groups.is_empty() { "Aggregate" } else { "HashAggregate" });
    if !groups.is_empty() {
        note.details.push(format!("Group Key: {}", list(groups, over)));
    }
    if !calls.is_empty() {
        let calls = calls.iter().map(|call| deparse_aggregate(call, over));
        note.details.push(format!("Aggregates: {}", calls.collect::<Vec<_>>().join(", ")));
    }
    note
}
