//! Collations in statements that change rows.
//!
//! Defaults, generated columns and CHECK constraints are left alone: they were bound by themselves, and are lowered already.

use plan::{
    ConflictAction, Delete, Expr, Insert, InsertSource, Merge, MergeAction, Relation, Returning, RowCheck, Statement,
    TableScan, Update, ViewCheck,
};
use sql_error::SqlResult;
use types::collation::derivation::State;

use crate::walk::{Row, Walk};

fn policies(checks: &mut [RowCheck]) -> impl Iterator<Item = &mut Expr> {
    checks.iter_mut().map(|check| &mut check.condition)
}

fn views(checks: &mut [ViewCheck]) -> impl Iterator<Item = &mut Expr> {
    checks.iter_mut().map(|check| &mut check.condition)
}

fn values(assignments: &mut [(usize, Expr)]) -> impl Iterator<Item = &mut Expr> {
    assignments.iter_mut().map(|(_, value)| value)
}

impl Walk<'_> {
    /// The columns that a statement answers.
    pub fn statement(&mut self, statement: &mut Statement) -> SqlResult<Row> {
        match statement {
            Statement::Query(query) => self.query(query),
            Statement::Insert(insert) => self.insert(insert),
            Statement::Update(update) => self.update(update),
            Statement::Delete(delete) => self.delete(delete),
            Statement::Merge(merge) => self.merge(merge),
            Statement::Call(call) => self.routine(call, &[]).map(|_| Row::new()),
            Statement::Execute { arguments, .. } => self.each(arguments, &[]).map(|_| Row::new()),
            Statement::CopyTo(copy) => self.statement(&mut copy.statement),
            Statement::CopyFrom(copy) => {
                self.each(&mut copy.condition, &self.table(&copy.insert.table))?;
                self.insert(&mut copy.insert)
            }
            Statement::WithChanges(with) => {
                with.changes.iter_mut().try_for_each(|(at, change)| self.change(*at, change))?;
                self.statement(&mut with.main)
            }
            Statement::Rewritten(rewritten) => {
                let parts =
                    rewritten.parts.iter_mut().map(|part| self.statement(part)).collect::<SqlResult<Vec<_>>>()?;
                Ok(parts.into_iter().find(|columns| !columns.is_empty()).unwrap_or_default())
            }
            _ => Ok(Row::new()),
        }
    }

    /// A change at a position of the statement's WITH.
    pub fn change(&mut self, at: usize, change: &mut Statement) -> SqlResult<()> {
        let returned = self.statement(change)?;
        self.changes.insert(at, returned);
        Ok(())
    }

    fn insert(&mut self, insert: &mut Insert) -> SqlResult<Row> {
        self.under_with(&mut insert.ctes, |walk| {
            match &mut insert.source {
                InsertSource::Values(rows) => rows.iter_mut().try_for_each(|row| walk.each(row, &[]).map(drop))?,
                InsertSource::Query(query) => drop(walk.query(query)?),
                InsertSource::Defaults => {}
            }
            let row = walk.table(&insert.table);
            walk.each(policies(&mut insert.row_checks).chain(views(&mut insert.view_checks)), &row)?;
            if let Some((_, ConflictAction::Update { assignments, condition, existing, row_checks, .. })) =
                &mut insert.on_conflict
            {
                walk.each(values(assignments).chain(condition), &[&row[..], &row[..]].concat())?;
                walk.each(policies(existing).chain(policies(row_checks)), &row)?;
            }
            walk.returning(&mut insert.returning, row)
        })
    }

    fn update(&mut self, update: &mut Update) -> SqlResult<Row> {
        self.under_with(&mut update.ctes, |walk| {
            let row = walk.joined(&update.target, update.view.as_deref_mut(), update.from.as_mut())?;
            walk.each(values(&mut update.assignments).chain(&mut update.condition), &row)?;
            walk.each(policies(&mut update.row_checks).chain(views(&mut update.view_checks)), &row)?;
            walk.returning(&mut update.returning, row)
        })
    }

    fn delete(&mut self, delete: &mut Delete) -> SqlResult<Row> {
        self.under_with(&mut delete.ctes, |walk| {
            let row = walk.joined(&delete.target, delete.view.as_deref_mut(), delete.using.as_mut())?;
            walk.each(&mut delete.condition, &row)?;
            walk.returning(&mut delete.returning, row)
        })
    }

    fn merge(&mut self, merge: &mut Merge) -> SqlResult<Row> {
        self.under_with(&mut merge.rows.ctes, |walk| {
            let row = walk.relation(&mut merge.rows.body, None)?;
            for checks in [&mut merge.policies.updated, &mut merge.policies.deleted, &mut merge.policies.changed] {
                walk.each(policies(checks), &row)?;
            }
            walk.each(views(&mut merge.view_checks), &row)?;
            for action in &mut merge.actions {
                if let MergeAction::Insert(insert) = action {
                    walk.each(policies(&mut insert.row_checks), &row)?;
                }
            }
            walk.returning(&mut merge.returning, row)
        })
    }

    /// The target's columns, and those of FROM or USING.
    fn joined(
        &mut self,
        target: &TableScan,
        view: Option<&mut Relation>,
        from: Option<&mut Relation>,
    ) -> SqlResult<Row> {
        let mut row = self.columns(&target.fields);
        if let Some(view) = view {
            self.relation(view, None)?;
        }
        if let Some(from) = from {
            row.extend(self.relation(from, None)?);
        }
        Ok(row)
    }

    fn returning(&mut self, returning: &mut Option<Returning>, mut row: Row) -> SqlResult<Row> {
        let Some(returning) = returning else { return Ok(Row::new()) };
        if let Some(versions) = returning.versions {
            let own = row[..versions.width].to_vec();
            versions.append(&mut row, [Some(&own), Some(&own)], State::none(), State::none());
        }
        self.each(&mut returning.exprs, &row)
    }
}
