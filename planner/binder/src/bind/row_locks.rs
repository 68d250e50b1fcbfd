//! FOR UPDATE and its weaker forms: which rows a clause locks, and what refuses it.
//!
//! A clause means relations of the query's own FROM. Behind a view or a subquery stand the rows of the tables that it reads, at
//! any depth; WITH queries, functions and VALUES have none that could be locked. Rows are known by the references of their tables
//! (`TableScan::reference`), and their keys travel beside the result while it runs.

use std::sync::Arc;

use catalog::{PolicyCommand, TableDescriptor};
use parser::{fold, lock_target};
use plan::{Ddl, LockStrength, LockWait, Relation, RowLock, Statement, nullable_rows};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;

use crate::bind::{Binder, nested_locks, policies, query::Body};

/// What a clause that means a relation of FROM locks.
#[derive(Clone, Debug)]
pub(super) enum Lockable {
    /// Rows of these tables.
    Rows(Vec<usize>),
    /// The rows of a view or subquery are none of a table's any more; the word says why.
    Lost(&'static str),
    /// It has no rows to lock, and must not be named by the clause; the word says what it is.
    Nothing(&'static str),
    /// The one row of a sequence, which cannot be locked.
    Sequence,
}

impl Lockable {
    /// What stands behind a subquery.
    pub(super) fn behind(relation: &Relation) -> Self {
        let mut references = Vec::new();
        match rows_behind(relation, &mut references) {
            Ok(()) => Self::Rows(references),
            Err(why) => Self::Lost(why),
        }
    }

    /// The same for a view, where PostgreSQL finds nothing to lock behind a set operation.
    pub(super) fn behind_view(relation: &Relation) -> Self {
        match lost(relation) {
            Some(SET_OPERATION) => Self::Rows(Vec::new()),
            _ => Self::behind(relation),
        }
    }
}

const SET_OPERATION: &str = "UNION/INTERSECT/EXCEPT";

/// Why the rows of a query are none of its tables' any more.
fn lost(relation: &Relation) -> Option<&'static str> {
    match relation {
        Relation::SetOperation { .. } => Some(SET_OPERATION),
        Relation::Distinct { .. } => Some("DISTINCT clause"),
        Relation::Aggregate { group_by, .. } if !group_by.is_empty() => Some("GROUP BY clause"),
        Relation::Aggregate { .. } => Some("aggregate functions"),
        Relation::Filter { input, .. } => match lost(input) {
            Some("aggregate functions") => Some("HAVING clause"),
            why => why,
        },
        Relation::Window { input, .. } => lost(input).or(Some("window functions")),
        Relation::ProjectSet { input, .. } => lost(input).or(Some("set-returning functions in the target list")),
        Relation::Project { input, .. } | Relation::Sort { input, .. } | Relation::Limit { input, .. } => lost(input),
        _ => None,
    }
}

fn rows_behind(relation: &Relation, references: &mut Vec<usize>) -> Result<(), &'static str> {
    if let Some(why) = lost(relation) {
        return Err(why);
    }
    match relation {
        Relation::Scan(scan) => references.push(scan.reference),
        Relation::Sample { table, .. } => references.push(table.reference),
        Relation::Derived { query, .. } => rows_behind(&query.body, references)?,
        other => {
            for input in plan::visit::inputs(other) {
                rows_behind(input, references)?;
            }
        }
    }
    Ok(())
}

impl Binder<'_> {
    /// Binds the clauses behind a query.
    pub(super) fn locks(&mut self, clauses: &[ast::LockClause], body: &mut Body) -> SqlResult<Vec<RowLock>> {
        plan::limits::check_items(clauses.len(), "locking clauses")?;
        let mut locks = Vec::with_capacity(clauses.len());
        for clause in clauses {
            let (strength, table) = lock_target(clause);
            if is_values(&body.relation) {
                return Err(refused(strength, "cannot be applied to VALUES"));
            }
            if let Some(why) = lost(&body.relation) {
                return Err(refused(strength, &format!("is not allowed with {why}")));
            }
            let references = match table {
                None => every(&body.lockable, strength)?,
                Some(table) => rows_named(&self.resolver, table, &body.lockable, strength)?,
            };
            self.using_locks(&references);
            self.narrow_to_changeable(&mut body.relation, &references)?;
            let wait = match clause.nonblock {
                None => LockWait::Block,
                Some(ast::NonBlock::Nowait) => LockWait::Nowait,
                Some(ast::NonBlock::SkipLocked) => LockWait::SkipLocked,
            };
            if !references.is_empty() {
                locks.push(RowLock { strength, wait, references });
            }
        }
        nullable_rows::refuse(&body.relation, &locks)?;
        Ok(locks)
    }

    /// Policies for UPDATE decide which rows can be locked; those behind a view are asked in the name of its owner.
    fn narrow_to_changeable(&mut self, relation: &mut Relation, references: &[usize]) -> SqlResult<()> {
        for (table, reference) in tables_of(relation, references) {
            if table.materialized.is_some() {
                let message = format!("cannot lock rows in materialized view \"{}\"", table.name);
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            let role = self.role_behind(reference);
            let condition = self.acting_as(role, |binder| binder.visible_rows(&table, &[PolicyCommand::Update]))?;
            if let Some(condition) = condition {
                policies::narrow(relation, reference, &condition);
            }
        }
        Ok(())
    }

    /// Takes over the locks that views in FROM have in their own queries: rows are locked when the whole is known.
    ///
    /// # Errors
    /// 0A000 where their rows are lost before that.
    pub(super) fn take_view_locks(&mut self, body: &mut Relation, locks: &mut Vec<RowLock>) -> SqlResult<()> {
        if self.views_lock { take_locks(body, true, locks) } else { Ok(()) }
    }

    /// 0A000 for a statement that would read a view which locks rows, and not lock them.
    pub(super) fn refuse_view_locks(&self, statement: &Statement) -> SqlResult<()> {
        let locks_or_keeps = match statement {
            Statement::Query(_) | Statement::DeclareCursor(_) | Statement::Explain(_) => true,
            Statement::Ddl(ddl) => matches!(**ddl, Ddl::CreateView(_)),
            _ => false,
        };
        if self.views_lock && !locks_or_keeps {
            return Err(nested_locks::refused("a view that this statement reads"));
        }
        Ok(())
    }
}

/// The rows behind a relation that the clause names.
fn rows_named(
    resolver: &Resolver<'_>,
    table: &ast::Ident,
    known: &[(String, Lockable)],
    strength: LockStrength,
) -> SqlResult<Vec<usize>> {
    let name = fold(table);
    let error = match known.iter().find(|(alias, _)| *alias == name) {
        Some((_, Lockable::Nothing(what))) => refused(strength, &format!("cannot be applied to {what}")),
        Some((alias, lockable)) => return rows_of(alias, lockable, strength),
        None => {
            let message = format!("relation \"{name}\" in {} clause not found in FROM clause", strength.clause());
            SqlError::new(SqlState::UndefinedTable, message)
        }
    };
    Err(resolver.at(table.span, error))
}

fn take_locks(relation: &mut Relation, keeps_rows: bool, locks: &mut Vec<RowLock>) -> SqlResult<()> {
    match relation {
        Relation::Derived { query, .. } if !query.locks.is_empty() => {
            if !keeps_rows {
                return Err(nested_locks::refused("a view whose rows are grouped or compared"));
            }
            locks.append(&mut query.locks);
            Ok(())
        }
        Relation::Join { left, right, .. } => {
            take_locks(left, keeps_rows, locks)?;
            take_locks(right, keeps_rows, locks)
        }
        Relation::SetOperation { left, right, .. } => {
            take_locks(left, false, locks)?;
            take_locks(right, false, locks)
        }
        Relation::Aggregate { input, .. } | Relation::Distinct { input, .. } => take_locks(input, false, locks),
        Relation::Filter { input, .. }
        | Relation::Project { input, .. }
        | Relation::ProjectSet { input, .. }
        | Relation::Window { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. } => take_locks(input, keeps_rows, locks),
        _ => Ok(()),
    }
}

fn is_values(relation: &Relation) -> bool {
    match relation {
        Relation::Values { .. } => true,
        Relation::Sort { input, .. } | Relation::Limit { input, .. } => is_values(input),
        _ => false,
    }
}

/// The rows behind all relations of a FROM.
fn every(known: &[(String, Lockable)], strength: LockStrength) -> SqlResult<Vec<usize>> {
    let mut references = Vec::new();
    for (alias, lockable) in known {
        references.extend(rows_of(alias, lockable, strength)?);
    }
    Ok(references)
}

fn rows_of(alias: &str, lockable: &Lockable, strength: LockStrength) -> SqlResult<Vec<usize>> {
    match lockable {
        Lockable::Rows(references) => Ok(references.clone()),
        Lockable::Nothing(_) => Ok(Vec::new()),
        Lockable::Lost(why) => Err(refused(strength, &format!("is not allowed with {why}"))),
        Lockable::Sequence => {
            let message = format!("cannot lock rows in sequence \"{alias}\"");
            Err(SqlError::new(SqlState::WrongObjectType, message))
        }
    }
}

fn refused(strength: LockStrength, why: &str) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("{} {why}", strength.clause()))
}

/// The tables of some references, wherever a query reads them.
fn tables_of(relation: &Relation, references: &[usize]) -> Vec<(Arc<TableDescriptor>, usize)> {
    match relation {
        Relation::Scan(scan) if references.contains(&scan.reference) => {
            vec![(Arc::clone(&scan.table), scan.reference)]
        }
        Relation::Derived { query, .. } => tables_of(&query.body, references),
        other => plan::visit::inputs(other).into_iter().flat_map(|input| tables_of(input, references)).collect(),
    }
}
