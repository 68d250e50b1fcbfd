//! In which order the windows of a select are computed.
//!
//! Each distinct window sorts the rows anew, and rows come out as the last one has left them. PostgreSQL begins with the
//! windows whose keys were named last; so do we, since queries without ORDER BY show it.

use std::cmp::Ordering;

use plan::{Expr, Relation, SortKey, WindowCall, same::same};
use sql_error::SqlResult;
use types::interrupt;

use crate::bind::{
    scope::CallKind,
    select::place_calls,
    sets::{self, Sets, Spread},
};

/// A key of a window: when its expression was named, and how it sorts.
type Key = (usize, bool, bool);

/// Puts window calls on top of a relation of `width` columns. `named` are the expressions that ORDER BY and GROUP BY name.
pub(super) fn windowed(
    relation: Relation,
    width: usize,
    mut windows: Vec<WindowCall>,
    mut named: Vec<Expr>,
    exprs: &mut [Expr],
    sets: &mut Sets,
) -> SqlResult<(Relation, usize)> {
    if windows.is_empty() {
        return Ok((relation, width));
    }
    let sorted: Vec<Expr> = windows.iter().flat_map(sorted_by).map(|key| key.expr).collect();
    let spread = Spread::new(relation, width, sets::take_read(sets, sorted.iter()));
    spread.place_all(exprs, &mut windows, sets);
    let mut ordered: Vec<(usize, Vec<Key>, WindowCall)> = Vec::with_capacity(windows.len());
    for (number, call) in windows.into_iter().enumerate() {
        ordered.push((number, keys(&call, &mut named)?, call));
    }
    ordered.sort_by(|(_, a, _), (_, b, _)| last_named_first(a, b));
    let mut places = vec![0; ordered.len()];
    ordered.iter().enumerate().for_each(|(place, (number, ..))| places[*number] = place);
    let place = |expr: &mut Expr| place_calls(expr, CallKind::Window, &|number| spread.width + places[number]);
    exprs.iter_mut().chain(sets.values_mut().flat_map(|(_, args, _)| args)).for_each(place);
    let calls = ordered.into_iter().map(|(_, _, call)| call).collect::<Vec<_>>();
    let width = spread.width + calls.len();
    Ok((Relation::Window { input: Box::new(spread.relation), calls }, width))
}

/// What a window sorts by.
fn sorted_by(call: &WindowCall) -> Vec<SortKey> {
    let partition = call.partition_by.iter().cloned();
    let partition = partition.map(|expr| SortKey { expr, descending: false, nulls_first: false });
    partition.chain(call.order_by.iter().cloned()).collect()
}

fn keys(call: &WindowCall, named: &mut Vec<Expr>) -> SqlResult<Vec<Key>> {
    // The keys of ORDER BY count as named before those of PARTITION BY.
    for expr in call.order_by.iter().map(|key| &key.expr).chain(&call.partition_by) {
        interrupt::check()?;
        if !named.iter().any(|known| same(known, expr)) {
            named.push(expr.clone());
        }
    }
    let mut keys: Vec<Key> = Vec::new();
    for SortKey { expr, descending, nulls_first } in sorted_by(call) {
        interrupt::check()?;
        let number = named.iter().position(|known| same(known, &expr)).unwrap_or_default();
        let key = (number, descending, nulls_first);
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    Ok(keys)
}

/// Windows with a common beginning stand together, the longer one first: its order serves the other, too.
fn last_named_first(a: &[Key], b: &[Key]) -> Ordering {
    let differing = a.iter().zip(b).map(|(a, b)| b.cmp(a)).find(|order| order.is_ne());
    differing.unwrap_or_else(|| b.len().cmp(&a.len()))
}
