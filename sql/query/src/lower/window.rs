//! Window functions: one sort and one operator for each distinct partitioning and order.

use std::sync::Arc;

use datafusion::physical_plan::{ExecutionPlan, sorts::sort_preserving_merge::SortPreservingMergeExec};
use optimizer::{expr::sql_type, ir::Column};
use plan::{Expr, FrameBound, FrameUnit, SortKey, WindowCall, WindowFrame};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Interval, Numeric, Oid, compare::compare};

use super::{Exprs, Lower, Lowered, schema_of, single};
use crate::{
    explain::{Note, deparse_all},
    operators::{Bound, Frame, OperatorExec, RangeOrder, Window, WindowColumn},
};

impl Lower<'_> {
    pub(crate) fn window(
        &self,
        input: Lowered,
        over: &[Column],
        calls: &[WindowCall],
        output: &[Column],
        rows: f64,
    ) -> SqlResult<Lowered> {
        let (mut lowered, mut columns) = (input, over.to_vec());
        // Where each call's column comes to be.
        let mut places = vec![0; calls.len()];
        for group in groups(calls) {
            for number in &group {
                places[*number] = columns.len();
                columns.push(output[over.len() + number].clone());
            }
            let calls: Vec<&WindowCall> = group.iter().map(|number| &calls[*number]).collect();
            lowered = self.window_group(lowered, &calls, &columns, rows)?;
        }
        let order: Vec<usize> = (0..over.len()).chain(places).collect();
        let exprs: Vec<Expr> =
            order.iter().map(|at| Expr::Column { index: *at, sql_type: columns[*at].sql_type }).collect();
        self.project(lowered, &columns, &exprs, output)
    }

    /// Calls with the same partitioning and order.
    fn window_group(&self, input: Lowered, calls: &[&WindowCall], columns: &[Column], rows: f64) -> SqlResult<Lowered> {
        let first = calls[0];
        let mut keys: Vec<SortKey> = first.partition_by.iter().cloned().map(ascending).collect();
        keys.extend(first.order_by.iter().cloned());
        let sorted = if keys.is_empty() {
            Lowered { plan: single(input.plan), note: input.note }
        } else if rows >= super::UNORDERED_ROWS_MIN && calls.iter().all(|call| is_divisible(call)) {
            let schema = input.plan.schema();
            let by = first.partition_by.iter().map(|expr| self.exprs(&schema).key(expr)).collect::<SqlResult<_>>()?;
            let Lowered { plan, note } = self.sort(self.divided(input, by)?, &keys, None, columns)?;
            // Each core has whole partitions of the window, so the sorted runs need no merging.
            let plan = plan.downcast_ref::<SortPreservingMergeExec>().map_or(&plan, |merge| merge.input()).clone();
            Lowered { note: self.note(|| note.metered(&plan)), plan }
        } else {
            self.sort(self.gathered(input, rows), &keys, None, columns)?
        };
        let schema = sorted.plan.schema();
        let exprs = self.exprs(&schema);
        let key = |expr: &Expr| exprs.key(expr);
        let lowered = calls.iter().map(|call| window_column(call, &exprs));
        let operator = Window {
            statement: Arc::clone(self.statement),
            partition_by: first.partition_by.iter().map(key).collect::<SqlResult<_>>()?,
            order_by: first.order_by.iter().map(|sort| key(&sort.expr)).collect::<SqlResult<_>>()?,
            calls: Arc::new(lowered.collect::<SqlResult<_>>()?),
        };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(operator, vec![sorted.plan], schema_of(columns)));
        let note = self.note(|| {
            let mut note = Note::titled("WindowAgg").metered(&plan);
            if !first.partition_by.is_empty() {
                note.details.push(format!("Partition By: {}", deparse_all(&first.partition_by, columns)));
            }
            note.with_child(sorted.note)
        });
        Ok(Lowered { plan, note })
    }
}

/// Numbers of the calls that share partitioning and order.
fn groups(calls: &[WindowCall]) -> Vec<Vec<usize>> {
    let mut groups: Vec<(String, Vec<usize>)> = Vec::new();
    for (number, call) in calls.iter().enumerate() {
        let specification = format!("{:?} {:?}", call.partition_by, call.order_by);
        match groups.iter_mut().find(|(known, _)| *known == specification) {
            Some((_, group)) => group.push(number),
            None => groups.push((specification, vec![number])),
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

/// Whether its partitions can be computed on several cores.
fn is_divisible(call: &WindowCall) -> bool {
    let mut exprs = call.partition_by.iter().chain(&call.args).chain(&call.filter);
    !call.partition_by.is_empty()
        && !matches!(call.function, plan::WindowFunction::Own(_))
        && !exprs.any(optimizer::expr::is_volatile)
}

fn ascending(expr: Expr) -> SortKey {
    SortKey { expr, descending: false, nulls_first: false }
}

fn window_column(call: &WindowCall, exprs: &Exprs<'_>) -> SqlResult<WindowColumn> {
    Ok(WindowColumn {
        function: call.function.clone(),
        args: exprs.lower_all(&call.args)?,
        arg_types: call.args.iter().map(sql_type).collect(),
        filter: call.filter.as_ref().map(|filter| exprs.lower(filter)).transpose()?,
        frame: frame(&call.frame, &call.order_by, exprs)?,
        sql_type: call.sql_type,
    })
}

fn frame(frame: &WindowFrame, order_by: &[SortKey], exprs: &Exprs<'_>) -> SqlResult<Frame> {
    let is_of_times = matches!(order_by, [key] if matches!(sql_type(&key.expr).oid, Oid::TIME | Oid::TIMETZ));
    let start = bound(&frame.start, "starting", exprs, is_of_times)?;
    let end = bound(&frame.end, "ending", exprs, is_of_times)?;
    let has_offset = |bound: &Bound| matches!(bound, Bound::Preceding(..) | Bound::Following(..));
    let range = match order_by {
        [key] if frame.unit == FrameUnit::Range && (has_offset(&start) || has_offset(&end)) => Some(RangeOrder {
            value: exprs.lower(&key.expr)?,
            sql_type: sql_type(&key.expr),
            descending: key.descending,
            operators: Default::default(),
        }),
        _ => None,
    };
    Ok(Frame { unit: frame.unit, start, end, range, exclusion: frame.exclusion })
}

fn bound(bound: &FrameBound, which: &str, exprs: &Exprs<'_>, is_of_times: bool) -> SqlResult<Bound> {
    Ok(match bound {
        FrameBound::UnboundedPreceding => Bound::UnboundedPreceding,
        FrameBound::CurrentRow => Bound::CurrentRow,
        FrameBound::UnboundedFollowing => Bound::UnboundedFollowing,
        FrameBound::Preceding(expr) => Bound::Preceding(offset(expr, which, exprs, is_of_times)?, sql_type(expr)),
        FrameBound::Following(expr) => Bound::Following(offset(expr, which, exprs, is_of_times)?, sql_type(expr)),
    })
}

fn offset(expr: &Expr, which: &str, exprs: &Exprs<'_>, is_of_times: bool) -> SqlResult<Datum> {
    let value = match exprs.evaluate(expr)? {
        // Months and days say nothing of times of day.
        Datum::Interval(Interval { micros, .. }) if is_of_times => {
            Datum::Interval(Interval { micros, ..Interval::default() })
        }
        value => value,
    };
    if value.is_null() {
        let message = format!("frame {which} offset must not be null");
        return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
    }
    let zero = match &value {
        Datum::Int2(_) => Datum::Int2(0),
        Datum::Int4(_) => Datum::Int4(0),
        Datum::Int8(_) => Datum::Int8(0),
        Datum::Float4(_) => Datum::Float4(0.0),
        Datum::Float8(_) => Datum::Float8(0.0),
        Datum::Numeric(_) => Datum::Numeric(Numeric::Small { digits: 0, scale: 0 }),
        _ => Datum::Interval(Interval::default()),
    };
    let no_number = match &value {
        Datum::Float4(value) => value.is_nan(),
        Datum::Float8(value) => value.is_nan(),
        Datum::Numeric(value) => value.is_nan(),
        _ => false,
    };
    if no_number || compare(&value, &zero).is_lt() {
        let message = format!("frame {which} offset must not be negative");
        return Err(SqlError::new(SqlState::InvalidPrecedingOrFollowingSize, message));
    }
    Ok(value)
}
