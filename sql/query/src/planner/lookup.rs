//! When a join reads its smaller side first and looks its keys up on the other (see `operators::Lookup`).

use access::eval;
use functions::resolve_operator;
use optimizer::{
    expr::relabelled_column,
    ir::{Join, Node, Rel, Scan},
    optimize::{
        equality::{divide, equality_of},
        estimate::{self, Estimator},
        inequality::inequalities,
    },
    virtual_tables::VirtualScan,
};
use plan::Expr;
use types::SqlType;

use crate::{
    lower::Lower,
    operators::{KEPT, KEYS_MAX, LookupKey, LookupSpec, Narrowing},
    scan::{LARGE_ROWS, paths_of},
};

/// The table looked up must have this many rows for each row of the smaller side, or reading it in order is as good.
pub(crate) const ROWS_PER_LOOKUP: f64 = 20.0;
/// Rows that a scan reads in the time that it takes to plan and test one key of a long list.
const ROWS_PER_KEY: f64 = 8.0;

/// The join as a lookup, if that promises to be cheaper than reading both sides.
pub(super) fn lookup_join<'r>(
    kind: Join,
    sides: (&'r Rel, &'r Rel),
    on: &[Expr],
    lower: Lower<'_>,
    estimator: &Estimator<'r>,
) -> Option<LookupSpec> {
    let context = &lower.context();
    let promising = |&kept_left: &bool| {
        let (kept, other) = if kept_left { sides } else { (sides.1, sides.0) };
        if matches!(kept.node, Node::Shared(KEPT, _)) || matches!(other.node, Node::Shared(..)) {
            return None;
        }
        let few = Some(estimator.rows(kept)).filter(|few| *few <= (KEYS_MAX / 2) as f64)?;
        let pays = |(key, cost): &(LookupKey, f64)| {
            let fetched = few * cost / estimator.distinct(&key.other, other);
            *cost >= few.max(1.0) * ROWS_PER_LOOKUP
                && (key.values != Narrowing::All || !lower.prefers_scan(fetched, *cost))
        };
        let find = if divide(on, sides.0.arity()).0.is_empty() { bounds } else { keys };
        let keys = find(sides, on, kept_left, context);
        keys.iter().any(pays).then(|| spec_of(kind, sides, on, kept_left, keys))
    };
    let choices: &[bool] = match kind {
        Join::Inner | Join::Semi => &[true, false],
        // Every left row comes out: only the right side can be narrowed.
        Join::Left | Join::Anti => &[true],
        Join::Right | Join::Full => &[],
    };
    choices.iter().find_map(promising)
}

/// The join as a lookup from one of its sides, if the other has an index for it.
pub(super) fn lookup_spec(
    kind: Join,
    sides: (&Rel, &Rel),
    on: &[Expr],
    kept_left: bool,
    context: &eval::Context<'_>,
) -> Option<LookupSpec> {
    let keys = keys(sides, on, kept_left, context);
    (!keys.is_empty()).then(|| spec_of(kind, sides, on, kept_left, keys))
}

fn spec_of(kind: Join, sides: (&Rel, &Rel), on: &[Expr], kept_left: bool, keys: Vec<(LookupKey, f64)>) -> LookupSpec {
    let (kept, other) = if kept_left { sides } else { (sides.1, sides.0) };
    let keys = keys.into_iter().map(|(key, _)| key).collect();
    LookupSpec { kind, kept_left, kept: kept.columns.clone(), other: other.clone(), on: on.to_vec(), keys, order: None }
}

/// The equalities that narrow the side that is looked up, each with the cost of reading that side without it.
fn keys(
    (left, right): (&Rel, &Rel),
    on: &[Expr],
    kept_left: bool,
    context: &eval::Context<'_>,
) -> Vec<(LookupKey, f64)> {
    let equalities = divide(on, left.arity()).0.into_iter().filter(|equality| !equality.nulls);
    let keys = equalities.filter_map(|equality| {
        let (own, other, side) =
            if kept_left { (equality.left, equality.right, right) } else { (equality.right, equality.left, left) };
        let (equal, cost) = (equality_of(&own, &other)?, indexed(side, &other, context)?);
        let values_max = ((cost / ROWS_PER_KEY) as usize).clamp(KEYS_MAX / 4, KEYS_MAX);
        Some((LookupKey { own, other, operator: equal, values: Narrowing::All, values_max }, cost))
    });
    keys.collect()
}

/// The same for inequalities.
fn bounds(
    (left, right): (&Rel, &Rel),
    on: &[Expr],
    kept_left: bool,
    context: &eval::Context<'_>,
) -> Vec<(LookupKey, f64)> {
    let keys = inequalities(on, left.arity()).into_iter().filter_map(|found| {
        let (own, other, side) =
            if kept_left { (found.left, found.right, right) } else { (found.right, found.left, left) };
        let (symbol, values) =
            if found.left_is_less == kept_left { (">=", Narrowing::Least) } else { ("<=", Narrowing::Greatest) };
        let types = [&other, &own].map(|operand| operand.sql_type().oid);
        let operator = resolve_operator(symbol, Some(SqlType::new(types[0])), SqlType::new(types[1])).ok()?.function;
        let cost = indexed(side, &other, context).filter(|cost| *cost >= LARGE_ROWS && operator.args == types)?;
        Some((LookupKey { own, other, operator, values, values_max: 1 }, cost))
    });
    keys.collect()
}

/// Rows of a table of the system catalog below which making them all is as good as planning for some of them.
const MADE_AT_ONCE: f64 = 300.0;

/// Cost of reading the table whose keys or index a condition on this expression would narrow, or of grouping all rows where
/// it leaves few groups.
pub(crate) fn indexed(rel: &Rel, expr: &Expr, context: &eval::Context<'_>) -> Option<f64> {
    let index = &relabelled_column(expr)?;
    match &rel.node {
        Node::Scan(scan) => scan_indexed(scan, *index, &[], context),
        Node::Virtual(scan) => virtual_indexed(scan, *index, &[]),
        Node::Filter { input, conditions } if matches!(input.node, Node::Scan(_) | Node::Virtual(_)) => {
            match &input.node {
                Node::Scan(scan) => scan_indexed(scan, *index, conditions, context),
                Node::Virtual(scan) => virtual_indexed(scan, *index, conditions),
                _ => None,
            }
        }
        Node::Filter { input, .. } | Node::Sort { input, .. } => indexed(input, expr, context),
        Node::Project { input, exprs } => indexed(input, &exprs[*index], context),
        Node::Join { kind: Join::Inner, left, right, .. } => match index.checked_sub(left.arity()) {
            None => indexed(left, expr, context),
            Some(index) => indexed(right, &right.column(index), context),
        },
        Node::Join { kind: Join::Left | Join::Semi | Join::Anti, left, .. } if *index < left.arity() => {
            indexed(left, expr, context)
        }
        // What these add comes behind the columns of their input.
        Node::ProjectSet { input, .. } | Node::Apply { input, .. } | Node::Lateral { left: input, .. }
            if *index < input.arity() =>
        {
            indexed(input, expr, context)
        }
        Node::Aggregate(aggregate) if aggregate.sets.len() == 1 => {
            let group = aggregate.groups.get(*index)?;
            indexed(&aggregate.input, group, context).or_else(|| Some(estimate::rows(&aggregate.input)))
        }
        Node::Distinct { input, on } => {
            let is_key = on.iter().any(|key| relabelled_column(key) == Some(*index));
            is_key.then(|| indexed(input, expr, context).unwrap_or_else(|| estimate::rows(input)))
        }
        _ => None,
    }
}

fn virtual_indexed(scan: &VirtualScan, index: usize, conditions: &[Expr]) -> Option<f64> {
    scan.rows_of_value(index).map(|_| scan.cost(conditions)).filter(|cost| *cost > MADE_AT_ONCE)
}

fn scan_indexed(scan: &Scan, index: usize, conditions: &[Expr], context: &eval::Context<'_>) -> Option<f64> {
    if let Some(members) = &scan.members {
        let costs =
            members.tables.iter().map(|member| scan_indexed(&scan.of_member(member), index, conditions, context));
        return costs.sum();
    }
    let id = scan.table.columns[scan.column(index)?].id;
    let leads = scan
        .table
        .indexes
        .iter()
        .any(|index| index.is_whole() && index.columns.first().is_some_and(|column| column.column == id));
    leads.then(|| paths_of(scan, conditions, &[]).cheapest(context).map_or(0.0, |(_, cost)| cost))
}
