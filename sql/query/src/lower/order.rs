//! Sorting, limits, and set operations.

use std::sync::Arc;

use arrow::compute::SortOptions;
use datafusion::{
    physical_expr::{LexOrdering, PhysicalSortExpr},
    physical_plan::{
        ExecutionPlan,
        coalesce_partitions::CoalescePartitionsExec,
        limit::GlobalLimitExec,
        sorts::{sort::SortExec, sort_preserving_merge::SortPreservingMergeExec},
    },
};
use fragment::{PgSort, ScanLeaf, ScanSpec};
use optimizer::{expr::is_immutable, ir::Column};
use plan::{Expr, SortKey};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{Lower, Lowered, partitions, schema_of, single};
use crate::{
    explain::{Note, deparse_keys},
    operators::{Append, LimitTies, OperatorExec, Rule, SetOperation},
    scan::ShardScanExec,
};

/// Rows up to which the first ones are kept in memory while sorting, and sent alone by shards; beyond, everything is sorted,
/// which can go to disk.
pub(crate) const TOP_ROWS_MAX: usize = 100_000;

impl Lower<'_> {
    /// Sorts; with `fetch`, only the first rows are needed.
    pub(crate) fn sort(
        &self,
        mut input: Lowered,
        keys: &[SortKey],
        fetch: Option<usize>,
        columns: &[Column],
    ) -> SqlResult<Lowered> {
        let schema = input.plan.schema();
        let exprs = self.exprs(&schema);
        let mut sort_exprs = Vec::with_capacity(keys.len());
        for key in keys {
            let options = SortOptions { descending: key.descending, nulls_first: key.nulls_first };
            sort_exprs.push(PhysicalSortExpr::new(exprs.key(&key.expr)?, options));
        }
        // Rows without columns are all alike.
        let Some(ordering) = LexOrdering::new(sort_exprs).filter(|_| !schema.fields().is_empty()) else {
            return Ok(Lowered { plan: single(input.plan), note: input.note });
        };
        let text = if self.explain { format!("Sort Key: {}", deparse_keys(keys, columns)) } else { Default::default() };
        // Keeping no row at all is the limit's work.
        let fetch = fetch.filter(|fetch| *fetch <= TOP_ROWS_MAX).map(|fetch| fetch.max(1));
        if fetch.is_some() && keys.iter().all(|key| is_immutable(&key.expr)) {
            input = self.in_parallel(input);
            let sort = |plan| Ok(Arc::new(SortExec::new(ordering.clone(), plan).with_fetch(fetch)) as Arc<_>);
            if let Some(plan) = self.push(&input, sort)? {
                let note = self.note(|| {
                    let top = Note::titled("Top-N Sort").detail(text.clone());
                    input.note.wrap_fragment(top, (fetch.unwrap_or(0) * partitions(&plan)) as f64).metered(&plan)
                });
                input = Lowered { plan, note };
            }
        }
        let plan: Arc<dyn ExecutionPlan> = if partitions(&input.plan) > 1 {
            let sorted = SortExec::new(ordering.clone(), input.plan).with_fetch(fetch).with_preserve_partitioning(true);
            Arc::new(SortPreservingMergeExec::new(ordering, Arc::new(PgSort::new(sorted))).with_fetch(fetch))
        } else {
            Arc::new(PgSort::new(SortExec::new(ordering, input.plan).with_fetch(fetch)))
        };
        let note = self.note(|| {
            let title = if fetch.is_some() { "Top-N Sort" } else { "Sort" };
            Note::titled(title).detail(text).metered(&plan).with_child(input.note)
        });
        Ok(Lowered { plan, note })
    }

    pub(crate) fn limit(&self, input: Lowered, skip: usize, fetch: Option<usize>) -> Lowered {
        let rows: Arc<dyn ExecutionPlan> = match partitions(&input.plan) {
            1 => input.plan,
            _ => Arc::new(CoalescePartitionsExec::new(input.plan).with_fetch(fetch.map(|fetch| skip + fetch))),
        };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(GlobalLimitExec::new(rows, skip, fetch));
        Lowered { note: self.note(|| Note::titled("Limit").metered(&plan).with_child(input.note)), plan }
    }

    /// Has each shard stop after enough rows, if the input is a scan.
    pub(crate) fn limit_at_shards(&self, input: Lowered, needed: usize) -> SqlResult<Lowered> {
        let limited = self.push(&input, |fragment| {
            if let Some(leaf) = fragment.downcast_ref::<ScanLeaf>() {
                let spec = ScanSpec { limit: Some(needed), columnar: false, ..(**leaf.spec()).clone() };
                return Ok(Arc::new(ScanLeaf::new(Arc::new(spec))) as Arc<_>);
            }
            Ok(Arc::new(GlobalLimitExec::new(fragment, 0, Some(needed))))
        })?;
        Ok(match limited {
            // A sorted fragment has its limit already.
            Some(_)
                if input.plan.downcast_ref::<ShardScanExec>().is_some_and(|scan| scan.fragment().fetch().is_some()) =>
            {
                input
            }
            Some(plan) => {
                let note = self.note(|| input.note.in_fragment(&|leaf| leaf.detail(format!("Limit: {needed}"))));
                Lowered { note: self.note(|| note.metered(&plan)), plan }
            }
            None => input,
        })
    }

    pub(crate) fn limit_ties(&self, input: Lowered, skip: usize, fetch: usize, keys: &[SortKey]) -> SqlResult<Lowered> {
        let schema = input.plan.schema();
        let exprs = self.exprs(&schema);
        let keys = keys.iter().map(|key| exprs.key(&key.expr)).collect::<SqlResult<Vec<_>>>()?;
        let operator = LimitTies { skip, fetch, keys };
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(operator, vec![single(input.plan)], Arc::clone(&schema)));
        let note = self.note(|| Note::titled("Limit").metered(&plan).with_child(input.note));
        Ok(Lowered { plan, note })
    }

    /// The value of LIMIT or OFFSET; NULL is no limit.
    pub(crate) fn row_count(&self, expr: &Expr, offset: bool) -> SqlResult<Option<usize>> {
        let none = arrow::datatypes::Schema::empty();
        row_count(&self.exprs(&none).evaluate(expr)?, offset)
    }

    /// EXCEPT or INTERSECT of two inputs, each with its columns.
    pub(crate) fn set_operation(
        &self,
        [(left, left_columns), (right, right_columns)]: [(Lowered, Vec<Column>); 2],
        (except, all): (bool, bool),
        output: &[Column],
        rows: f64,
    ) -> SqlResult<Lowered> {
        let left_keys = self.all_keys(&left_columns, &left.plan.schema())?;
        let right_keys = self.all_keys(&right_columns, &right.plan.schema())?;
        let side = |side: Lowered, keys: &Vec<_>| {
            if rows < super::UNORDERED_ROWS_MIN || keys.is_empty() {
                Ok(Lowered { plan: single(side.plan), ..side })
            } else {
                self.divided(side, keys.clone())
            }
        };
        let (left, right) = (side(left, &left_keys)?, side(right, &right_keys)?);
        let (statement, rule) = (Arc::clone(self.statement), Rule { except, all });
        let operation = SetOperation { statement, rule, left_keys, right_keys: Some(right_keys) };
        let children = vec![left.plan, right.plan];
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(operation, children, schema_of(output)));
        let note = self.note(|| {
            let name = if except { "Except" } else { "Intersect" };
            let title = if all { format!("HashSetOp {name} All") } else { format!("HashSetOp {name}") };
            Note::titled(title).metered(&plan).with_child(left.note).with_child(right.note)
        });
        Ok(Lowered { plan, note })
    }

    /// UNION ALL.
    pub(crate) fn union(&self, arms: Vec<Lowered>, output: &[Column]) -> Lowered {
        let (plans, notes): (Vec<_>, Vec<_>) = arms.into_iter().map(|arm| (single(arm.plan), arm.note)).unzip();
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(Append::one_by_one(), plans, schema_of(output)));
        Lowered { note: self.note(|| Note { children: notes, ..Note::titled("Append").metered(&plan) }), plan }
    }
}

/// The value of LIMIT or OFFSET as a number of rows; NULL is no limit.
pub(crate) fn row_count(value: &Datum, offset: bool) -> SqlResult<Option<usize>> {
    let value = match value {
        Datum::Null => return Ok(None),
        Datum::Int2(value) => i64::from(*value),
        Datum::Int4(value) => i64::from(*value),
        Datum::Int8(value) => *value,
        _ => return Err(SqlError::internal("LIMIT is no integer")),
    };
    let (state, name) = match offset {
        false => (SqlState::InvalidRowCountInLimitClause, "LIMIT"),
        true => (SqlState::InvalidRowCountInResultOffsetClause, "OFFSET"),
    };
    usize::try_from(value).map(Some).map_err(|_| SqlError::new(state, format!("{name} must not be negative")))
}
