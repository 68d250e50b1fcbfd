//! FOR UPDATE and its like below the top of a statement.
//!
//! Whoever takes jobs from a queue writes `UPDATE … WHERE id IN (SELECT id … FOR UPDATE SKIP LOCKED)`. Such a query is made a
//! WITH query of the statement: it runs first and locks its rows, and these stand where it was.

use std::ops::ControlFlow;

use parser::{
    parse_query,
    visit::{Visit, VisitMut, Visitor, VisitorMut},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr, Statement};

use crate::bind::causes::{CorrelatedLock, UnknownQualifier};

/// How such WITH queries are named. No other name has a space in front without being quoted.
const NAME: &str = " locked rows ";

/// The statement with its nested locking queries in WITH; `None` if it has none.
pub(super) fn lift(statement: &Statement) -> SqlResult<Option<Statement>> {
    if statement.visit(&mut Finder).is_continue() {
        return Ok(None);
    }
    let mut lifted = statement.clone();
    let mut taker = Taker::default();
    match &mut lifted {
        Statement::Query(query) => {
            // Its own locks and those of its WITH queries stay where they are.
            let (own, mut with) = (std::mem::take(&mut query.locks), query.with.take());
            if let Some(with) = &mut with {
                taker.take_from_with(with)?;
            }
            taker.take_nested(&mut **query)?;
            (query.locks, query.with) = (own, with);
        }
        other => taker.take_nested(other)?,
    }
    let Taker { found, count, .. } = taker;
    if found.is_empty() {
        return Ok((count > 0).then_some(lifted));
    }
    let mut query = match lifted {
        Statement::Query(query) => query,
        change => {
            let mut query = parse_query("SELECT 1")?;
            *query.body = match &change {
                Statement::Insert(_) => SetExpr::Insert(change),
                Statement::Update(_) => SetExpr::Update(change),
                Statement::Delete(_) => SetExpr::Delete(change),
                _ => return Err(refused("this statement")),
            };
            query
        }
    };
    match &mut query.with {
        Some(with) => with.cte_tables.extend(found),
        none => {
            *none =
                parse_query("WITH a AS (SELECT 1) SELECT 1")?.with.map(|with| ast::With { cte_tables: found, ..with })
        }
    }
    Ok(Some(Statement::Query(query)))
}

/// Whether a WITH query was nested in the statement. What it does not know is then the query's around it.
pub(super) fn was_nested(name: &str) -> bool {
    name.starts_with(NAME)
}

/// 0A000 for a place where rows cannot be locked.
pub(super) fn refused(place: &str) -> SqlError {
    SqlError::unsupported(format!("FOR UPDATE/SHARE in {place}"))
}

/// The error for a nested locking query that does not stand alone.
pub(super) fn refuse_correlated(error: SqlError) -> SqlError {
    let unknown_name = error.state() == SqlState::UndefinedColumn || error.has_cause::<UnknownQualifier>();
    if unknown_name {
        refused("a subquery that refers to the query around it").with_cause(CorrelatedLock)
    } else {
        error
    }
}

/// Whether a statement has failed with that error. It can be bound with [`locking_subquery`](super::Binder::locking_subquery).
pub(super) fn is_correlated(error: &SqlError) -> bool {
    error.has_cause::<CorrelatedLock>()
}

/// Stops at the first query that locks rows.
struct Finder;

impl Visitor for Finder {
    fn pre_visit_query(&mut self, query: &ast::Query) -> ControlFlow<()> {
        if query.locks.is_empty() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }
}

#[derive(Default)]
struct Taker {
    /// Those that have no place yet.
    found: Vec<ast::Cte>,
    /// All that were taken, which numbers their names.
    count: usize,
    /// What has ended the walk.
    failure: Option<SqlError>,
}

impl Taker {
    /// Takes every locking query out of a tree, inner ones first.
    fn take_nested(&mut self, tree: &mut impl VisitMut) -> SqlResult<()> {
        let _ = tree.visit_mut(self);
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Puts those that are nested in a WITH query right before it, where they see the same queries as it does.
    fn take_from_with(&mut self, with: &mut ast::With) -> SqlResult<()> {
        for mut cte in std::mem::take(&mut with.cte_tables) {
            let own = std::mem::take(&mut cte.query.locks);
            self.take_nested(&mut *cte.query)?;
            cte.query.locks = own;
            with.cte_tables.append(&mut self.found);
            with.cte_tables.push(cte);
        }
        Ok(())
    }

    fn take(&mut self, query: &mut ast::Query) -> SqlResult<()> {
        self.count += 1;
        let name = format!("{NAME}{}", self.count);
        let mut rest = parse_query(&format!("WITH \"{name}\" AS (SELECT 1) SELECT * FROM \"{name}\""))?;
        let mut ctes = rest.with.take().map(|with| with.cte_tables).unwrap_or_default();
        if let Some(mut cte) = ctes.pop() {
            *cte.query = std::mem::replace(query, *rest);
            self.found.push(cte);
        }
        Ok(())
    }
}

impl VisitorMut for Taker {
    fn post_visit_query(&mut self, query: &mut ast::Query) -> ControlFlow<()> {
        if query.locks.is_empty() {
            return ControlFlow::Continue(());
        }
        self.failure = self.take(query).err();
        if self.failure.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}
