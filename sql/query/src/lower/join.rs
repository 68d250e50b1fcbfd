//! Joins: by hash where an equality divides the sides, by sorting where an inequality does, otherwise by comparing each pair.

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::{
    common::{JoinSide, JoinType, NullEquality},
    physical_expr::{PhysicalExprRef, expressions::Column as ColumnExpr},
    physical_plan::{
        ExecutionPlan,
        joins::{
            HashJoinExec, PartitionMode,
            utils::{ColumnIndex, JoinFilter},
        },
        projection::ProjectionExec,
    },
};
use fragment::{FilteredNodes, HashJoin, KeyFilters, is_encodable};
use optimizer::{
    expr::{all_true, columns_of, is_immutable, remap, sql_type},
    ir::{Column, Join},
    optimize::{equality::divide, inequality::inequalities},
};
use plan::Expr;
use settings::{Shortcut, Shortcuts};
use sql_error::SqlResult;

use super::{Lower, Lowered, single, types_of, unions};
use crate::{
    context::failed,
    explain::{Note, deparse_all},
    operators::{NestedLoop, OperatorExec, RangeKey},
    scan::{Meeting, ShardScanExec, Side},
};

/// Estimated rows that a shard may keep in memory for a join: some hundred megabytes.
const PUSHED_ROWS_MAX: f64 = 1e6;

/// Estimated rows of a join and its sides, and where they lie.
#[derive(Clone, Copy)]
pub(crate) struct JoinSizes {
    pub left: f64,
    pub right: f64,
    pub joined: f64,
    /// Rows that match are in the same shard.
    pub colocated: bool,
}

/// Both inputs of a join with what is known of its condition.
struct Sides {
    left: Lowered,
    right: Lowered,
    /// Keys of the left and right side.
    keys: Vec<(PhysicalExprRef, PhysicalExprRef)>,
    nulls: NullEquality,
    filter: Option<JoinFilter>,
    /// The right side is built and the left one streams past it.
    build_right: bool,
    /// The built side's keys filter the scans of the other.
    filters_probe: bool,
    cores: usize,
}

impl Lower<'_> {
    /// `columns` are those of both sides.
    pub(crate) fn join(
        &self,
        kind: Join,
        (left_plan, right_plan): (Lowered, Lowered),
        columns: &[Column],
        on: &[Expr],
        sizes: JoinSizes,
    ) -> SqlResult<Lowered> {
        let (left_schema, right_schema) = (left_plan.plan.schema(), right_plan.plan.schema());
        let (equalities, rest) = divide(on, left_schema.fields().len());
        // What shards answer should not be more than what they read.
        let may_push = on.iter().all(is_immutable) && sizes.joined <= sizes.left + sizes.right;
        let (built_rows, build_right) = (sizes.left.min(sizes.right), sizes.right < sizes.left);
        let text = self.explain.then(|| (deparse_all(&without(on, &rest), columns), deparse_all(&rest, columns)));
        let mut keys = Vec::with_capacity(equalities.len());
        for equality in &equalities {
            keys.push(self.join_key((&equality.left, &equality.right), &left_schema, &right_schema)?);
        }
        let filter = self.join_filter(&rest, &left_schema, &right_schema)?;
        let nulls = match equalities.first() {
            Some(equality) if equality.nulls => NullEquality::NullEqualsNull,
            _ => NullEquality::NullEqualsNothing,
        };
        let sides = Sides {
            left: self.in_parallel(left_plan),
            right: self.in_parallel(right_plan),
            keys,
            nulls,
            filter,
            build_right,
            cores: self.cores(),
            filters_probe: Shortcuts::of(&self.statement.eval).allow(Shortcut::RuntimeFilters),
        };
        let hashed = !sides.keys.is_empty();
        let ranges = if hashed { Vec::new() } else { self.range_keys(on, &sides)? };
        let unhashed = if ranges.is_empty() { "Nested Loop" } else { "Range" };
        let pushed = if may_push && hashed { sides.push(kind, sizes.colocated, built_rows)? } else { None };
        let may_exchange = may_push && hashed && pushed.is_none();
        let pushed = if may_exchange { sides.exchange(kind, sizes, columns)? } else { pushed };
        let is_pushed = pushed.is_some();
        let (plan, mut left_note, mut right_note) = match pushed {
            Some(plan) => (plan, sides.left.note, sides.right.note),
            None => sides.finish(kind, ranges, on.len())?,
        };
        let mut gather = self.note(|| if may_exchange && !build_right { &right_note } else { &left_note }.clone());
        if is_pushed {
            let is_shuffle = may_exchange && Side::is_shuffled(built_rows);
            let inside = |note: Note, is_built: bool| match is_shuffle || (may_exchange && is_built) {
                true => note.into_exchange(if is_shuffle { "Shuffle" } else { "Broadcast" }),
                false => note.into_fragment(),
            };
            (left_note, right_note) = (inside(left_note, !build_right), inside(right_note, build_right));
            gather.details.retain(|_| !is_shuffle);
        }
        let note = self.note(|| {
            let mut note = Note::titled(title(kind, if hashed { "Hash" } else { unhashed }));
            let (hash, rest) = text.unwrap_or_default();
            note.details.extend((!hash.is_empty()).then(|| format!("Hash Cond: {hash}")));
            note.details.extend((!rest.is_empty()).then(|| format!("Join Filter: {rest}")));
            let build = |note: Note| if hashed { note.passed_through("Hash") } else { note };
            let note = match kind {
                _ if build_right => note.with_child(left_note).with_child(build(right_note)),
                // Programs tell from the kind which child's columns can be NULL.
                Join::Left | Join::Right => note.with_child(build(left_note)).with_child(right_note),
                _ => note.with_child(right_note).with_child(build(left_note)),
            };
            let note = if is_pushed { gather.in_fragment(&|_| note.clone().labelled("Fragment")) } else { note };
            note.metered(&plan)
        });
        Ok(Lowered { plan, note })
    }

    fn join_key(
        &self,
        operands: (&Expr, &Expr),
        left: &SchemaRef,
        right: &SchemaRef,
    ) -> SqlResult<(PhysicalExprRef, PhysicalExprRef)> {
        let (a, b) = (sql_type(operands.0).oid, sql_type(operands.1).oid);
        let (left, right) = (self.exprs(left), self.exprs(right));
        if a == b {
            return Ok((left.key(operands.0)?, right.key(operands.1)?));
        }
        Ok((left.widened(operands.0, b)?, right.widened(operands.1, a)?))
    }

    /// The inequalities by which a join without an equality searches its built side.
    fn range_keys(&self, on: &[Expr], sides: &Sides) -> SqlResult<Vec<RangeKey>> {
        let (left, right, mut keys) = (sides.left.plan.schema(), sides.right.plan.schema(), Vec::new());
        for found in inequalities(on, left.fields().len()) {
            let (left, right) = self.join_key((&found.left, &found.right), &left, &right)?;
            let (kept, streamed) = if sides.build_right { (right, left) } else { (left, right) };
            let kept_is_less = found.left_is_less != sides.build_right;
            keys.push(RangeKey {
                kept,
                streamed,
                kept_is_less,
                or_equal: found.or_equal,
                is_explicit: found.is_explicit,
            });
        }
        Ok(keys)
    }

    /// Conditions over both sides, evaluated over the columns that they read.
    fn join_filter(&self, on: &[Expr], left: &SchemaRef, right: &SchemaRef) -> SqlResult<Option<JoinFilter>> {
        if on.is_empty() {
            return Ok(None);
        }
        let mut condition = all_true(on);
        let columns: Vec<usize> = columns_of(&condition).into_iter().collect();
        let width = left.fields().len();
        let mut indexes = Vec::with_capacity(columns.len());
        let mut fields = Vec::with_capacity(columns.len());
        for at in &columns {
            let (index, side, schema) =
                if *at < width { (*at, JoinSide::Left, left) } else { (at - width, JoinSide::Right, right) };
            indexes.push(ColumnIndex { index, side });
            fields.push(Arc::new(schema.field(index).clone().with_nullable(true)));
        }
        remap(&mut condition, &|at| columns.binary_search(&at).unwrap_or_default());
        let schema = Arc::new(Schema::new(fields));
        let expression = self.exprs(&schema).lower(&condition)?;
        Ok(Some(JoinFilter::new(expression, indexes, schema)))
    }
}

impl Sides {
    fn finish(
        self,
        kind: Join,
        ranges: Vec<RangeKey>,
        conditions: usize,
    ) -> SqlResult<(Arc<dyn ExecutionPlan>, Note, Note)> {
        if self.keys.is_empty() {
            let Self { left, right, filter, build_right, .. } = self;
            let (left_note, right_note) = (left.note, right.note);
            let (left, right) = (single(left.plan), single(right.plan));
            let mut fields = left.schema().fields().to_vec();
            if !matches!(kind, Join::Semi | Join::Anti) {
                fields.extend(right.schema().fields().iter().cloned());
            }
            let fields = fields.iter().map(|field| field.as_ref().clone().with_nullable(true)).collect::<Vec<_>>();
            let filter = filter.map(Arc::new);
            let is_exact = ranges.iter().filter(|key| key.is_explicit).count() == conditions;
            let operator = NestedLoop { kind, keep_right: build_right, filter, is_exact, ranges };
            let plan = OperatorExec::new(operator, vec![left, right], Arc::new(Schema::new(fields)));
            return Ok((Arc::new(plan), left_note, right_note));
        }
        let (left, right) = (Arc::clone(&self.left.plan), Arc::clone(&self.right.plan));
        Ok((self.hash_join(kind, left, right)?, self.left.note, self.right.note))
    }

    /// A join by hash of two plans for the sides.
    fn hash_join(
        &self,
        kind: Join,
        left: Arc<dyn ExecutionPlan>,
        right: Arc<dyn ExecutionPlan>,
    ) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let build_right = self.build_right;
        let (left_width, right_width) = (left.schema().fields().len(), right.schema().fields().len());
        let join_type = join_type(kind, build_right);
        let (build, probe) = if build_right { (right, left) } else { (left, right) };
        let filter = self.filter.clone().map(|filter| if build_right { filter.swap() } else { filter });
        let in_order = |(left, right)| if build_right { (right, left) } else { (left, right) };
        let keys: Vec<_> = self.keys.iter().cloned().map(in_order).collect();
        let (build, probe) = (single(build), unions::dealt(probe, self.cores)?);
        let mode = PartitionMode::CollectLeft;
        let join = HashJoinExec::try_new(build, probe, keys, filter, &join_type, None, mode, self.nulls, false);
        let joined = Arc::new(HashJoin::new(join.map_err(failed)?));
        if self.filters_probe {
            let filters_of: fn(&Arc<dyn ExecutionPlan>) -> Option<&KeyFilters> =
                |plan| plan.downcast_ref().map(ShardScanExec::key_filters);
            joined.filter_probe(FilteredNodes { filters_of, is_union: unions::is_union });
        }
        let both = !matches!(kind, Join::Semi | Join::Anti);
        if build_right && both { swap_back(joined, left_width, right_width) } else { Ok(joined) }
    }

    /// The join as fragments that read one side or both from other shards, if that pays.
    fn exchange(&self, kind: Join, sizes: JoinSizes, columns: &[Column]) -> SqlResult<Option<Arc<dyn ExecutionPlan>>> {
        let (Some(left), Some(right)) = (self.left.plan.downcast_ref(), self.right.plan.downcast_ref()) else {
            return Ok(None);
        };
        let (types, keys): (_, (Vec<_>, Vec<_>)) = (types_of(columns), self.keys.iter().cloned().unzip());
        let types = types.split_at(self.left.plan.schema().fields().len());
        let left = Side { scan: left, types: types.0, keys: keys.0, rows: sizes.left };
        let right = Side { scan: right, types: types.1, keys: keys.1, rows: sizes.right };
        let may_broadcast = kind == Join::Inner
            || matches!(join_type(kind, self.build_right), JoinType::Right | JoinType::RightSemi | JoinType::RightAnti);
        let joined = match self.build_right {
            true => right.joined(&left, may_broadcast, |right, left| self.hash_join(kind, left, right))?,
            false => left.joined(&right, may_broadcast, |left, right| self.hash_join(kind, left, right))?,
        };
        Ok(joined.filter(|joined| is_encodable(joined.fragment())).map(|joined| Arc::new(joined) as Arc<_>))
    }

    /// The join as fragments of the shards that hold both sides, if there are such. The leaves are in the order of the plan:
    /// the built side first.
    fn push(&self, kind: Join, colocated: bool, built_rows: f64) -> SqlResult<Option<Arc<dyn ExecutionPlan>>> {
        let scan = |side: &Lowered| side.plan.downcast_ref::<ShardScanExec>().cloned();
        let (Some(left), Some(right)) = (scan(&self.left), scan(&self.right)) else { return Ok(None) };
        let needs = match kind {
            Join::Inner | Join::Semi => (true, true),
            Join::Left | Join::Anti => (true, false),
            Join::Right => (false, true),
            Join::Full => (false, false),
        };
        let join = |left, right| self.hash_join(kind, left, right);
        let pushed = if self.build_right {
            let meeting = Meeting { colocated, needs: (needs.1, needs.0) };
            right.joined(&left, meeting, |right, left| join(left, right))?
        } else {
            left.joined(&right, Meeting { colocated, needs }, join)?
        };
        let fits = |pushed: &ShardScanExec| built_rows <= PUSHED_ROWS_MAX * pushed.shards() as f64;
        let pushed = pushed.filter(|pushed| fits(pushed) && is_encodable(pushed.fragment()));
        Ok(pushed.map(|pushed| Arc::new(pushed) as Arc<_>))
    }
}

/// DataFusion builds its left side, so a join whose right side is built has its sides exchanged.
fn join_type(kind: Join, swapped: bool) -> JoinType {
    match (kind, swapped) {
        (Join::Inner, _) => JoinType::Inner,
        (Join::Full, _) => JoinType::Full,
        (Join::Left, false) | (Join::Right, true) => JoinType::Left,
        (Join::Right, false) | (Join::Left, true) => JoinType::Right,
        (Join::Semi, false) => JoinType::LeftSemi,
        (Join::Semi, true) => JoinType::RightSemi,
        (Join::Anti, false) => JoinType::LeftAnti,
        (Join::Anti, true) => JoinType::RightAnti,
    }
}

/// Puts the columns of a join with exchanged sides back in order.
fn swap_back(plan: Arc<dyn ExecutionPlan>, left: usize, right: usize) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let schema = plan.schema();
    let order = (right..right + left).chain(0..right);
    let columns: Vec<(PhysicalExprRef, String)> = order
        .map(|at| {
            let name = schema.field(at).name();
            (Arc::new(ColumnExpr::new(name, at)) as PhysicalExprRef, name.clone())
        })
        .collect();
    Ok(Arc::new(ProjectionExec::try_new(columns, plan).map_err(failed)?))
}

fn without(on: &[Expr], rest: &[Expr]) -> Vec<Expr> {
    let texts: Vec<String> = rest.iter().map(|expr| format!("{expr:?}")).collect();
    on.iter().filter(|expr| !texts.contains(&format!("{expr:?}"))).cloned().collect()
}

fn title(kind: Join, method: &str) -> String {
    match kind {
        Join::Inner if method == "Nested Loop" => method.to_owned(),
        Join::Inner => format!("{method} Join"),
        Join::Left => format!("{method} Left Join"),
        Join::Right => format!("{method} Right Join"),
        Join::Full => format!("{method} Full Join"),
        Join::Semi => format!("{method} Semi Join"),
        Join::Anti => format!("{method} Anti Join"),
    }
}
