//! SELECT … FOR UPDATE and its weaker forms.
//!
//! The query runs without its LIMIT and gives the keys of the rows it reads; these are locked one after the other in
//! the query's order until enough rows are had. So LIMIT counts only rows that could be locked, as SKIP LOCKED needs,
//! and that still qualify after a wait (`recheck`).
//! One row by key goes a shorter way ([`LockedSelect`](super::LockedSelect)).

use access::eval;
use kv::Prefetch;
use plan::{Expr, Query, Relation};
use proto::kv::WaitPolicy;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{KeptPlans, Locker, LockingQuery, Reading, TableLock};
use crate::{Host, host::all_rows, planning::queries::select};

/// Rows locked with one request when no LIMIT says that fewer will do.
pub const LOCK_ROWS: usize = 256;

/// Rows that SKIP LOCKED expects other workers to have.
const SKIPPED_ROWS: usize = 11;

/// What the statement does with the rows that it has locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Then {
    Nothing,
    /// It changes them with the locks that were prefetched, and then ends the prefetch.
    Change,
}

/// LIMIT and OFFSET of a query.
#[derive(Clone, Copy)]
struct Window {
    limit: usize,
    offset: usize,
}

impl Window {
    /// Another window over the rows of this one.
    fn narrowed(self, other: Self) -> Self {
        Self {
            limit: self.limit.saturating_sub(other.offset).min(other.limit),
            offset: self.offset.saturating_add(other.offset),
        }
    }
}

/// The rows of a query with a locking clause, for a reader that takes no more than `taken`. Only these are locked.
pub async fn locked_rows(
    host: &mut dyn Host,
    (query, kept): (&Query, Option<&KeptPlans>),
    (taken, then): (usize, Then),
    context: eval::Context<'_>,
) -> SqlResult<Vec<Vec<Datum>>> {
    let (mut rows, _) = locked_with_keys(host, (query, kept), (taken, then), context).await?;
    rows.iter_mut().for_each(|row| row.truncate(query.fields.len()));
    Ok(rows)
}

/// The same rows with the keys of the locked ones behind them, and the references of their tables.
#[boxed::future]
pub async fn locked_with_keys(
    host: &mut dyn Host,
    (query, mut kept): (&Query, Option<&KeptPlans>),
    (taken, then): (usize, Then),
    context: eval::Context<'_>,
) -> SqlResult<(Vec<Vec<Datum>>, Vec<usize>)> {
    let mut stripped = query.clone();
    stripped.locks.clear();
    if let Relation::Limit { limit, offset, .. } = &mut stripped.body {
        for bound in limit.iter_mut().chain(offset).filter(|bound| plan::visit::has_subquery(bound)) {
            let mut rows =
                all_rows(host, &select(&query.ctes, Relation::Unit, vec![bound.clone()]), context.params).await?;
            let value = rows.pop().and_then(|mut row| row.pop()).unwrap_or(Datum::Null);
            *bound = Expr::Constant { value, sql_type: bound.sql_type() };
            kept = None;
        }
    }
    let window = take_window(&mut stripped.body, &context)?.narrowed(Window { limit: taken, offset: 0 });
    let locks: Vec<TableLock> = query.locks.iter().map(|lock| (lock.references.clone(), lock.into())).collect();
    let wanted = window.limit.saturating_add(window.offset);
    let skips = locks.iter().any(|(_, lock)| lock.wait == WaitPolicy::Skip);
    let reading = match wanted {
        usize::MAX => Reading::All(kept),
        rows => Reading::First { kept, rows, skipped: if skips { SKIPPED_ROWS } else { 0 } },
    };
    let mut running = LockingQuery::start(host, (&stripped, reading), (Locker::Select, locks), context.params).await?;
    running.is_for_change = then == Then::Change;
    let mut rows = Vec::new();
    while rows.len() < wanted
        && let Some(found) = running.next_found(host, (wanted - rows.len()).min(LOCK_ROWS)).await?
    {
        rows.extend(running.lock_found(host, found).await?.into_iter().flatten());
    }
    if then == Then::Nothing {
        Prefetch::of(host.txn()).end().await;
    }
    rows.drain(..window.offset.min(rows.len()));
    Ok((rows, running.references))
}

/// Whether LIMIT or OFFSET bounds the outermost rows of a query.
pub fn has_window(body: &Relation) -> bool {
    match body {
        Relation::Project { input, .. } => has_window(input),
        Relation::Derived { query, lateral: false } => has_window(&query.body),
        other => matches!(other, Relation::Limit { .. }),
    }
}

/// How many rows of a WITH query, known by its position, a statement reads at most. That is known if it only shows them under
/// a LIMIT.
pub(crate) fn rows_taken_of(position: usize, reader: &Query, context: &eval::Context<'_>) -> SqlResult<usize> {
    let (mut body, mut taken) = (&reader.body, usize::MAX);
    loop {
        body = match body {
            Relation::CteScan { depth: 0, index, .. } if *index == position && position + 1 == reader.ctes.len() => {
                return Ok(taken);
            }
            Relation::Project { input, exprs, .. } if !exprs.iter().any(plan::visit::has_subquery) => input,
            Relation::Limit { input, limit, offset, with_ties: None }
                if !limit.iter().chain(offset).any(plan::visit::has_subquery) =>
            {
                let limit = count(limit.as_ref(), context, "LIMIT")?.unwrap_or(usize::MAX);
                taken = taken.min(limit).saturating_add(count(offset.as_ref(), context, "OFFSET")?.unwrap_or(0));
                input
            }
            _ => return Ok(usize::MAX),
        };
    }
}

/// Takes the limits of the outermost rows out of a query's body, also those of a view or subquery that these rows are.
/// What cannot be counted ahead stays: then only rows within it are locked.
fn take_window(body: &mut Relation, context: &eval::Context<'_>) -> SqlResult<Window> {
    match body {
        Relation::Limit { input, limit, offset, with_ties: None }
            if !limit.iter().chain(offset.iter()).any(plan::visit::has_subquery) =>
        {
            let own = Window {
                limit: count(limit.as_ref(), context, "LIMIT")?.unwrap_or(usize::MAX),
                offset: count(offset.as_ref(), context, "OFFSET")?.unwrap_or(0),
            };
            *body = std::mem::replace(&mut **input, Relation::Unit);
            Ok(take_window(body, context)?.narrowed(own))
        }
        Relation::Project { input, .. } => take_window(input, context),
        Relation::Derived { query, lateral: false } => take_window(&mut query.body, context),
        _ => Ok(Window { limit: usize::MAX, offset: 0 }),
    }
}

fn count(expr: Option<&Expr>, context: &eval::Context<'_>, clause: &str) -> SqlResult<Option<usize>> {
    let Some(expr) = expr else { return Ok(None) };
    match context.value(expr, &[])? {
        Datum::Int8(count) if count < 0 => {
            let state = match clause {
                "LIMIT" => SqlState::InvalidRowCountInLimitClause,
                _ => SqlState::InvalidRowCountInResultOffsetClause,
            };
            Err(SqlError::new(state, format!("{clause} must not be negative")))
        }
        Datum::Int8(count) => Ok(Some(usize::try_from(count).unwrap_or(usize::MAX))),
        _ => Ok(None),
    }
}
