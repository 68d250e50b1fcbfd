//! A join that first reads its smaller side and then only those rows of the other side that have one of its keys.
//!
//! The other side is planned once the keys are known, with a condition `key IN (…)`, which becomes points in its key space.
//! With too many keys it is planned without. To keep the order of the smaller side, that is done for each of its batches.
//!
//! A join by inequalities gets the conditions `key >= least` and `key <= greatest` instead.

use std::{collections::BTreeMap, sync::Arc};

use arrow::record_batch::RecordBatch;
use datafusion::{
    execution::{SendableRecordBatchStream, memory_pool::MemoryReservation},
    physical_expr::PhysicalExprRef,
};
use fragment::Column;
use functions::Function;
use futures::{
    Stream, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use optimizer::{
    ir::{self, Join, Node, Rel, constant},
    optimize::{self, estimate::SharedEstimate},
};
use plan::{Expr, SortKey};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, ordered::write_value as canonical_key};

use super::{
    Inputs, Operator, Shared,
    keys::{evaluate, relabel},
};
use crate::{
    context::{Statement, failed},
    lower::Scope,
    planner,
};

/// Keys up to which rows are looked up: beyond, reading the other side in order is cheaper.
pub(crate) const KEYS_MAX: usize = 1000;

/// Number under which the rows of the smaller side are read; no WITH query has it.
pub(crate) const KEPT: usize = usize::MAX;

/// A join by looking up keys. Its input is the smaller side.
#[derive(Clone, Debug)]
pub(crate) struct Lookup {
    pub statement: Arc<Statement>,
    pub(crate) scope: Scope,
    pub(crate) spec: Arc<LookupSpec>,
    /// Keys over the smaller side.
    pub keys: Vec<PhysicalExprRef>,
}

/// What is joined.
#[derive(Debug)]
pub(crate) struct LookupSpec {
    pub kind: Join,
    /// The smaller side is the left one.
    pub(crate) kept_left: bool,
    /// Columns of the smaller side.
    pub kept: Vec<ir::Column>,
    /// The side that is looked up.
    pub other: Rel,
    pub on: Vec<Expr>,
    pub keys: Vec<LookupKey>,
    /// The order of the smaller side, over the join's columns, if the join keeps it.
    pub order: Option<Vec<SortKey>>,
}

/// A comparison by which rows are looked up.
#[derive(Debug)]
pub(crate) struct LookupKey {
    /// The key over the smaller side.
    pub own: Expr,
    /// The key over the side that is looked up.
    pub other: Expr,
    /// Compares the other side's key with the values.
    pub operator: &'static Function,
    pub values: Narrowing,
    /// Values up to which a list of them is cheaper than reading the other side whole.
    pub values_max: usize,
}

/// Which values of the smaller side narrow the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Narrowing {
    All,
    Least,
    Greatest,
}

impl Operator for Lookup {
    fn name(&self) -> &'static str {
        "Lookup Join"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (lookup, memory, schema) = (self.clone(), inputs.reservation(), Arc::clone(&inputs.schema));
        let input = inputs.single().map_err(failed);
        let joins = match self.spec.order {
            Some(_) => input.map_ok(slices).try_flatten().map(move |batch| lookup.join(vec![batch?])).boxed(),
            None => stream::once(lookup.join_all(input, memory)).boxed(),
        };
        Ok(inputs.answer(joins.try_flatten().map(move |batch| relabel(batch?, &schema))))
    }
}

type Batches = BoxStream<'static, SqlResult<RecordBatch>>;

impl Lookup {
    async fn join_all(
        self,
        input: impl Stream<Item = SqlResult<RecordBatch>>,
        memory: MemoryReservation,
    ) -> SqlResult<Batches> {
        let charged = |batch: SqlResult<RecordBatch>| {
            let batch = batch?;
            memory.try_grow(batch.get_array_memory_size()).map_err(failed)?;
            SqlResult::Ok(batch)
        };
        let rows = self.join(input.map(charged).try_collect().await?)?;
        // The memory is given back when the join has ended.
        Ok(rows
            .inspect(move |_| {
                let _held = &memory;
            })
            .boxed())
    }

    /// Plans and starts the join of some rows of the smaller side.
    fn join(&self, batches: Vec<RecordBatch>) -> SqlResult<Batches> {
        let mut conditions = Vec::with_capacity(self.keys.len());
        for (spec, key) in self.spec.keys.iter().zip(&self.keys) {
            match spec.collect(key, &batches) {
                Ok(values) => conditions.extend(spec.condition(values)),
                Err(error) if spec.values == Narrowing::All => return Err(error),
                // A bound may fail on a row that another condition rules out. The join decides.
                Err(error) => tracing::debug!(sqlstate = ?error.state(), "a lookup join goes on without a bound"),
            }
        }
        let rows = batches.iter().map(RecordBatch::num_rows).sum();
        let scope = self.scope.with(KEPT, Arc::new(Shared::ready(batches)));
        let joined = self.spec.joined(&self.statement, rows, conditions);
        Ok(planner::start_lookup(&self.statement, &scope, &joined)?.map_err(failed).boxed())
    }
}

/// A batch in parts whose keys are few enough to be looked up.
fn slices(batch: RecordBatch) -> impl Stream<Item = SqlResult<RecordBatch>> {
    let rows = batch.num_rows();
    stream::iter((0..rows).step_by(KEYS_MAX).map(move |start| Ok(batch.slice(start, KEYS_MAX.min(rows - start)))))
}

impl LookupKey {
    /// The values that narrow the other side, ascending. One more than `values_max` tells that there are too many.
    fn collect(&self, key: &PhysicalExprRef, batches: &[RecordBatch]) -> SqlResult<Vec<Datum>> {
        let (oid, mut values) = (self.own.sql_type().oid, BTreeMap::new());
        for batch in batches {
            let arrays = evaluate(std::slice::from_ref(key), batch)?;
            let column = Column::new(oid, arrays[0].as_ref())?;
            for row in (0..batch.num_rows()).filter(|row| !column.is_null(*row)) {
                let (value, mut key) = (column.datum(row)?, Vec::with_capacity(16));
                canonical_key(SqlType::new(oid), &value, &mut key)?;
                values.insert(key, value);
                match self.values {
                    Narrowing::All if values.len() > self.values_max => return Ok(values.into_values().collect()),
                    Narrowing::Least if values.len() > 1 => drop(values.pop_last()),
                    Narrowing::Greatest if values.len() > 1 => drop(values.pop_first()),
                    _ => {}
                }
            }
        }
        Ok(values.into_values().collect())
    }

    fn condition(&self, mut values: Vec<Datum>) -> Option<Expr> {
        if self.values == Narrowing::All {
            return (values.len() <= self.values_max).then(|| one_of(&self.other, values, self.operator));
        }
        let bound = constant(values.pop().unwrap_or(Datum::Null), SqlType::new(self.own.sql_type().oid));
        Some(Expr::Call {
            function: self.operator,
            args: vec![self.other.clone(), bound],
            sql_type: SqlType::new(Oid::BOOL),
        })
    }
}

impl LookupSpec {
    /// The join over so many kept rows, with the other side narrowed to the keys.
    fn joined(&self, statement: &Arc<Statement>, rows: usize, conditions: Vec<Expr>) -> Rel {
        let other = optimize::push(&statement.folding(), self.other.clone(), conditions);
        let kept = Rel::new(Node::Shared(KEPT, Some(SharedEstimate::counted(rows))), self.kept.clone());
        let (left, right) = if self.kept_left { (kept, other) } else { (other, kept) };
        let joined = Rel::join(self.kind, left, right, self.on.clone());
        let Some(keys) = self.order.clone() else { return joined };
        let columns = joined.columns.clone();
        Rel::new(Node::Sort { input: Box::new(joined), keys }, columns)
    }
}

/// The condition that an expression has one of some values, which are of its type or integers of another width.
fn one_of(expr: &Expr, values: impl IntoIterator<Item = Datum>, equal: &'static Function) -> Expr {
    let sql_type = SqlType::new(expr.sql_type().oid);
    let list = values.into_iter().filter_map(|value| converted(value, sql_type.oid));
    let list = list.map(|value| constant(value, sql_type)).collect();
    Expr::InList { input: Box::new(expr.clone()), list, equal, negated: false }
}

/// An integer as one of another width; `None` if it does not fit and so equals nothing there.
fn converted(value: Datum, oid: Oid) -> Option<Datum> {
    let integer = match value {
        Datum::Int2(v) => i64::from(v),
        Datum::Int4(v) => i64::from(v),
        Datum::Int8(v) => v,
        other => return Some(other),
    };
    match oid {
        Oid::INT2 => i16::try_from(integer).ok().map(Datum::Int2),
        Oid::INT4 => i32::try_from(integer).ok().map(Datum::Int4),
        _ => Some(Datum::Int8(integer)),
    }
}
