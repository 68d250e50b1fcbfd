//! GROUP BY, aggregates, DISTINCT, INTERSECT and EXCEPT over few rows.

use access::eval;
use ahash::{AHashMap, AHashSet};
use functions::Accumulator;
use plan::{AggregateCall, Expr, SortKey};
use sql_error::SqlResult;
use types::{
    Datum, SqlType,
    interrupt::{self, Polled},
    ordered::write_value as canonical_key,
};

use super::{
    frames::Row,
    sort::{compare_by, sorted},
};

/// A group: its keys and the states of its aggregates.
type Group = (Vec<Datum>, Vec<State>);

/// An aggregate on its way.
struct State {
    accumulator: Box<dyn Accumulator>,
    /// Sort keys and arguments of its rows, if it takes them in an order.
    waiting: Vec<(Vec<Datum>, Vec<Datum>)>,
}

/// A call and the order in which it takes its rows. Different ones are told by sorting, too.
struct Call<'c> {
    call: &'c AggregateCall,
    order: Vec<SortKey>,
}

/// One row for each group: the keys, then the aggregates. They come in the order in which they begin, or with `may_sort` as the
/// vectorized path has them: sorted, if a call sorts its rows.
pub(super) fn group(
    rows: &[Row],
    (keys, calls): (&[Expr], &[AggregateCall]),
    may_sort: bool,
    context: &eval::Context<'_>,
) -> SqlResult<Vec<Row>> {
    let calls: Vec<Call<'_>> = calls.iter().map(Call::of).collect();
    let fresh = || calls.iter().map(Call::begin).collect::<Vec<_>>();
    let mut groups: Vec<Group> = Vec::new();
    let mut known: AHashMap<Vec<u8>, usize> = AHashMap::new();
    if keys.is_empty() {
        groups.push((Vec::new(), fresh()));
    }
    for row in rows {
        let at = if keys.is_empty() {
            0
        } else {
            let values = keys.iter().map(|key| context.value(key, row)).collect::<SqlResult<Vec<_>>>()?;
            *known.entry(identity(keys, &values)?).or_insert_with(|| {
                groups.push((values, fresh()));
                groups.len() - 1
            })
        };
        for (call, state) in calls.iter().zip(&mut groups[at].1) {
            call.add(row, state, context)?;
        }
    }
    let finished = |(mut row, states): Group| {
        for (call, state) in calls.iter().zip(states) {
            row.push(call.finish(state)?);
        }
        Ok(row)
    };
    let groups = groups.into_iter().map(finished).collect::<SqlResult<_>>()?;
    if !may_sort || calls.iter().all(|call| call.order.is_empty()) {
        return Ok(groups);
    }
    let types = keys.iter().map(Expr::sql_type).enumerate().filter(|(_, of)| of.oid.has_order());
    let key =
        |(index, sql_type)| SortKey { expr: Expr::Column { index, sql_type }, descending: false, nulls_first: false };
    sorted(groups, &types.map(key).collect::<Vec<_>>(), context)
}

/// The first row of each value of some expressions that is not among those `seen`, to which it is added.
pub(super) fn unseen(
    rows: Vec<Row>,
    keys: &[Expr],
    seen: &mut AHashSet<Vec<u8>>,
    context: &eval::Context<'_>,
) -> SqlResult<Vec<Row>> {
    let mut first = Vec::with_capacity(rows.len());
    seen.reserve(rows.len());
    for row in rows {
        let values = keys.iter().map(|key| context.value(key, &row)).collect::<SqlResult<Vec<_>>>()?;
        if seen.insert(identity(keys, &values)?) {
            first.push(row);
        }
    }
    Ok(first)
}

/// INTERSECT, or with `except` EXCEPT, of rows whose columns are `keys`. With `all`, each right row matches one left row.
pub(super) fn combine(
    (left, right): (Vec<Row>, &[Row]),
    keys: &[Expr],
    (except, all): (bool, bool),
    context: &eval::Context<'_>,
) -> SqlResult<Vec<Row>> {
    let mut unmatched: AHashMap<Vec<u8>, usize> = AHashMap::new();
    for row in right {
        *unmatched.entry(identity(keys, row)?).or_default() += 1;
    }
    let mut kept = Vec::new();
    for row in if all { left } else { unseen(left, keys, &mut AHashSet::new(), context)? } {
        let partner = unmatched.get_mut(&identity(keys, &row)?).filter(|count| **count > 0);
        if partner.map(|count| *count -= 1).is_some() != except {
            kept.push(row);
        }
    }
    Ok(kept)
}

impl<'c> Call<'c> {
    fn of(call: &'c AggregateCall) -> Self {
        let ascending = |arg: &Expr| SortKey { expr: arg.clone(), descending: false, nulls_first: false };
        let args = call.args.iter().filter(|_| call.distinct).map(ascending);
        Self { call, order: call.order_by.iter().cloned().chain(args).collect() }
    }

    fn begin(&self) -> State {
        let types: Vec<SqlType> = self.call.args.iter().map(Expr::sql_type).collect();
        State { accumulator: (self.call.function.accumulator)(&types), waiting: Vec::new() }
    }

    fn add(&self, row: &[Datum], state: &mut State, context: &eval::Context<'_>) -> SqlResult<()> {
        if let Some(filter) = &self.call.filter
            && !context.condition(filter, row)?
        {
            return Ok(());
        }
        let args = self.call.args.iter().map(|arg| context.value(arg, row)).collect::<SqlResult<Vec<_>>>()?;
        if self.call.function.strict && args.iter().any(Datum::is_null) {
            return Ok(());
        }
        if self.order.is_empty() {
            return interrupt::catching(|| state.accumulator.update(&args));
        }
        let keys = self.order.iter().map(|key| context.value(&key.expr, row)).collect::<SqlResult<_>>()?;
        state.waiting.push((keys, args));
        Ok(())
    }

    fn finish(&self, State { mut accumulator, mut waiting }: State) -> SqlResult<Datum> {
        waiting.sort_by(|a, b| compare_by(&self.order, &a.0, &b.0));
        if self.call.distinct {
            waiting.dedup_by(|a, b| compare_by(&self.order, &a.0, &b.0).is_eq());
        }
        interrupt::catching(|| {
            waiting.iter().polled().try_for_each(|(_, args)| accumulator.update(args))?;
            accumulator.finish()
        })
    }
}

/// The same bytes for values that are one group.
fn identity(keys: &[Expr], values: &[Datum]) -> SqlResult<Vec<u8>> {
    let mut bytes = Vec::with_capacity(values.iter().map(|value| 24 + value.heap_bytes()).sum());
    for (key, value) in keys.iter().zip(values) {
        bytes.push(u8::from(value.is_null()));
        let start = bytes.len();
        if !value.is_null() {
            canonical_key(key.sql_type(), value, &mut bytes)?;
        }
        // Keys may be prefixes of each other; the length tells them apart.
        let length = bytes.len() - start;
        bytes.extend_from_slice(&length.to_be_bytes());
    }
    Ok(bytes)
}
