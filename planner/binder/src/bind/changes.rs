//! INSERT, UPDATE and DELETE inside WITH, and queries there that lock rows.
//!
//! Such a statement runs before the one that it stands in, which then finds its RETURNING rows where the WITH query
//! was; those of a locking query stand there as they are. All parts see the database as it was before, which is the executor's care.

use std::{cell::Cell, rc::Rc};

use plan::{Cte, Field, Query, Relation, Statement, WithChanges};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr};

use crate::bind::{Binder, nested_locks, rules, scope::Scope, statement, untyped::Untyped, with::VisibleCte};

/// A data-modifying statement of a WITH.
pub(super) struct Change {
    /// Its position in the WITH.
    pub(super) at: usize,
    pub(super) statement: Statement,
    /// Somebody reads its rows.
    read: Rc<Cell<bool>>,
}

/// What a data-modifying statement inside WITH sees of the queries before it.
#[derive(Clone, Default)]
pub(super) struct Inherited {
    pub(super) frame: Vec<VisibleCte>,
    pub(super) ctes: Vec<Cte>,
}

/// Whether a WITH query modifies data or locks rows.
pub(super) fn is_change(tree: &ast::Cte) -> bool {
    !tree.query.locks.is_empty()
        || matches!(&*tree.query.body, SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_))
}

impl Binder<'_> {
    /// Binds a data-modifying WITH query; answers its columns, and those whose types are left to the place that it was lifted from.
    pub(super) fn change(
        &mut self,
        tree: &ast::Cte,
        before: &[Cte],
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<(Vec<Field>, Untyped)> {
        let locks = !tree.query.locks.is_empty();
        if locks && (self.ctes.len() != 1 || parent.is_some()) {
            return Err(nested_locks::refused("a WITH query that is not at the top level"));
        }
        if self.ctes.len() != 1 || parent.is_some() {
            let message = "WITH clause containing a data-modifying statement must be at the top level";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let frame = self.ctes.last().cloned().unwrap_or_default();
        self.inherited = Inherited { frame, ctes: before.to_vec() };
        let (with, mut untyped) = (tree.query.with.as_ref(), Untyped::default());
        let statement = match &*tree.query.body {
            _ if locks => {
                let mut query = if nested_locks::was_nested(&tree.alias.name.value) {
                    let mut query = self.locking_query(&tree.query).map_err(nested_locks::refuse_correlated)?;
                    untyped = Untyped::take_from_query(&mut query);
                    query
                } else {
                    self.locking_query(&tree.query)?
                };
                self.close_types(&mut query)?;
                Statement::Query(Box::new(query))
            }
            SetExpr::Insert(ast::Statement::Insert(insert)) => {
                self.change_in_with(&rules::Change::Insert(insert), with)?
            }
            SetExpr::Update(ast::Statement::Update(update)) => {
                self.change_in_with(&rules::Change::Update(update), with)?
            }
            SetExpr::Delete(ast::Statement::Delete(delete)) => {
                self.change_in_with(&rules::Change::Delete(delete), with)?
            }
            SetExpr::Merge(ast::Statement::Merge(merge)) => Statement::Merge(Box::new(self.merge(merge, with)?)),
            _ => return Err(SqlError::internal("a WITH query that neither locks nor changes rows")),
        };
        let fields = statement::fields(&statement).unwrap_or_default();
        self.changes.push(Change { at: before.len(), statement, read: Rc::default() });
        Ok((fields, untyped))
    }

    /// The newest change is what this WITH query stands for.
    pub(super) fn watch_change(&mut self, cte: &VisibleCte) {
        if let Some(change) = self.changes.last_mut() {
            change.read = Rc::clone(&cte.read);
        }
    }

    /// How many changes nobody has read until now.
    pub(super) fn unread_changes(&self) -> usize {
        self.changes.iter().filter(|change| !change.read.get()).count()
    }

    /// The WITH of a data-modifying statement, behind what it inherits from the WITH it stands in.
    pub(super) fn with_inherited(&mut self, with: Option<&ast::With>) -> SqlResult<Vec<Cte>> {
        let Inherited { frame, ctes } = std::mem::take(&mut self.inherited);
        self.ctes.push(frame);
        self.with_behind(with, None, ctes)
    }

    /// The statement with the changes in its WITH, if there are any.
    pub(super) fn with_changes(&mut self, main: Statement) -> SqlResult<Statement> {
        let changes = std::mem::take(&mut self.changes);
        if changes.is_empty() {
            return Ok(main);
        }
        let is_known = match &main {
            Statement::Query(_)
            | Statement::Insert(_)
            | Statement::Update(_)
            | Statement::Delete(_)
            | Statement::Merge(_) => true,
            Statement::Rewritten(rewritten) => rewritten.parts.len() == 1,
            _ => false,
        };
        if !is_known {
            return Err(SqlError::unsupported("data-modifying statements in WITH of this statement"));
        }
        let unread = changes.iter().filter(|change| !change.read.get()).map(|change| change.at).collect();
        let changes = changes.into_iter().map(|change| (change.at, change.statement)).collect();
        Ok(Statement::WithChanges(Box::new(WithChanges { changes, unread, main })))
    }
}

/// Stands for the rows of a change until it has run.
pub(super) fn placeholder(name: &str, fields: Vec<Field>) -> Cte {
    let body = Relation::Values { rows: Vec::new(), fields: fields.clone() };
    let query = Query { ctes: Vec::new(), body, fields: fields.clone(), locks: Vec::new(), shown: None };
    Cte {
        name: name.to_owned(),
        query: Box::new(query),
        recursive: None,
        recursive_distinct: false,
        fields,
        materialized: None,
    }
}
