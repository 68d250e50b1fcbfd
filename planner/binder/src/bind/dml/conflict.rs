//! ON CONFLICT.

use catalog::{IndexDescriptor, IndexId, IndexState, PolicyCommand, TableDescriptor, rights::Privileges};
use functions::EvalContext;
use parser::InsertClauses;
use plan::{
    ConflictAction, ConflictTarget, Expr, IndexShape,
    constants::with_values,
    implied::implies,
    same::same,
    visit::{self, columns_of},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::Datum;

use crate::bind::{
    Binder,
    dml::Target,
    index_shapes::index_shapes,
    joins,
    scope::{Clause, ScopeColumn, ScopeTable},
};

impl Binder<'_> {
    pub(super) fn on_conflict(
        &mut self,
        conflict: &ast::OnConflict,
        clauses: &InsertClauses,
        written: &Target,
        alias: Option<&str>,
    ) -> SqlResult<(ConflictTarget, ConflictAction)> {
        let table = &*written.shown.table;
        let condition = clauses.conflict_condition.as_ref();
        let target = match (&conflict.conflict_target, &clauses.conflict_keys) {
            (_, Some(keys)) => {
                let keys: Vec<&ast::Expr> = keys.iter().collect();
                self.infer_indexes(&keys, condition, written, alias)?
            }
            (None, None) => ConflictTarget::Any,
            (Some(ast::ConflictTarget::Columns { columns, .. }), None) => {
                let keys: Vec<ast::Expr> = columns.iter().cloned().map(ast::Expr::Identifier).collect();
                let keys: Vec<&ast::Expr> = keys.iter().collect();
                self.infer_indexes(&keys, condition, written, alias)?
            }
            (Some(ast::ConflictTarget::OnConstraint(name)), None) => {
                let name = self.resolver.object_name(name)?;
                ConflictTarget::Indexes(vec![constraint_index(table, &name.name)?])
            }
        };
        // Who learns of a conflict learns of the key.
        let indexes: Vec<IndexId> = match &target {
            ConflictTarget::Any => Vec::new(),
            ConflictTarget::Indexes(indexes) => indexes.clone(),
            ConflictTarget::Partial { indexes, .. } => indexes.iter().map(|(index, _)| *index).collect(),
        };
        if !indexes.is_empty() {
            let keys = indexes.iter().filter_map(|index| table.index(*index));
            let positions = keys.flat_map(|index| &index.columns).filter_map(|key| table.position(key.column));
            positions.for_each(|at| written.shown.note_select(at));
        }
        let action = match &conflict.action {
            ast::OnConflictAction::DoNothing => ConflictAction::Nothing,
            ast::OnConflictAction::DoUpdate(update) => {
                if matches!(target, ConflictTarget::Any) {
                    let message = "ON CONFLICT DO UPDATE requires inference specification or constraint name";
                    return Err(SqlError::new(SqlState::SyntaxError, message)
                        .with_hint("For example, ON CONFLICT (column_name)."));
                }
                let action = self.conflict_update(update, written, alias)?;
                check_updatable(table, &target)?;
                action
            }
        };
        // Names come first: only who carries a statement out looks for indexes.
        if matches!(&target, ConflictTarget::Indexes(indexes) if indexes.is_empty()) {
            return Err(no_index());
        }
        Ok((target, action))
    }

    fn conflict_update(
        &mut self,
        update: &ast::DoUpdate,
        written: &Target,
        alias: Option<&str>,
    ) -> SqlResult<ConflictAction> {
        written.shown.want(Privileges::UPDATE);
        let mut scope = written.shown.scope(self, None, alias, &[]);
        let width = written.shown.table.columns.len();
        // What a view shows of stored rows is not known of those that are to be.
        let is_plain = |column: &ScopeColumn| columns_of(&column.expr).iter().all(|index| *index < width);
        scope.columns.retain(is_plain);
        for column in written.shown.scope(self, None, Some("excluded"), &[]).columns.into_iter().filter(is_plain) {
            let mut excluded = ScopeColumn { table: Some(1), ..column };
            joins::shift_columns(&mut excluded.expr, width);
            scope.columns.push(excluded);
        }
        scope.tables.push(ScopeTable::plain("excluded"));
        scope.width = 2 * width;
        scope.clause.set(Clause::Set);
        let unread = self.unread_changes();
        let assignments = self.assignments_to(written, &update.assignments, &scope)?;
        assignments.iter().for_each(|(at, _)| written.shown.note_update(*at));
        scope.clause.set(Clause::Where);
        let condition = update.selection.as_ref().map(|tree| self.boolean(tree, "WHERE", &scope)).transpose()?;
        let reads_changes = self.unread_changes() < unread;
        let table = &written.shown.table;
        let (existing, row_checks) = self.acting_as(written.shown.writer(), |binder| -> SqlResult<_> {
            Ok((binder.existing_checks(table)?, binder.row_checks(table, PolicyCommand::Update, true)?))
        })?;
        Ok(ConflictAction::Update { assignments, condition, existing, row_checks, reads_changes })
    }

    /// Unique indexes over exactly these keys, if there are some; partial ones if the condition given implies theirs.
    fn infer_indexes(
        &mut self,
        keys: &[&ast::Expr],
        condition: Option<&ast::Expr>,
        written: &Target,
        alias: Option<&str>,
    ) -> SqlResult<ConflictTarget> {
        let table = &*written.shown.table;
        let scope = written.shown.scope(self, None, alias, &[]);
        // Lowered at once, like the expressions of the indexes.
        let over = crate::bind::collate::Over::Table(table);
        let given = condition
            .map(|tree| self.collated_expr(over, |binder| binder.boolean(tree, "WHERE", &scope)))
            .transpose()?;
        let mut wanted: Vec<Expr> = Vec::with_capacity(keys.len());
        for key in keys {
            let key = self.collated_expr(over, |binder| binder.expr(key, &scope))?;
            if !wanted.iter().any(|known| same(known, &key)) {
                wanted.push(key);
            }
        }
        let shapes = index_shapes(table, self.resolver.context);
        let shape = |index: &IndexDescriptor| shapes.iter().find(|shape| shape.index == index.id);
        let fits = |index: &&IndexDescriptor| {
            index.unique && index.state != IndexState::Building && has_keys(index, shape(index), &wanted, table)
        };
        let fitting: Vec<&IndexDescriptor> = table.indexes.iter().filter(fits).collect();
        let known = fitting.iter().filter(|index| holds_all(index, shape(index), given.as_ref()));
        let known: Vec<IndexId> = known.map(|index| index.id).collect();
        let is_parameter = |node: &Expr, _: usize| matches!(node, Expr::Parameter { .. });
        let Some(condition) = given.filter(|given| known.is_empty() && visit::any(given, &is_parameter)) else {
            return Ok(ConflictTarget::Indexes(known));
        };
        let partial = |index: &&IndexDescriptor| Some((index.id, shape(index)?.predicate.clone()?));
        let indexes: Vec<(IndexId, Expr)> = fitting.iter().filter_map(partial).collect();
        Ok(match indexes.is_empty() {
            true => ConflictTarget::Indexes(known),
            false => ConflictTarget::Partial { condition: Box::new(condition), indexes },
        })
    }
}

/// Those of the indexes of [`ConflictTarget::Partial`] whose predicates follow from its condition with these parameters.
///
/// # Errors
/// 42P10 if there are none.
pub fn implied_indexes(
    condition: &Expr,
    indexes: &[(IndexId, Expr)],
    params: &[Datum],
    context: &EvalContext,
) -> SqlResult<Vec<IndexId>> {
    let given = with_values(condition, params, context)?;
    let implied = indexes.iter().filter(|(_, predicate)| implies(&given, predicate));
    let implied: Vec<IndexId> = implied.map(|(index, _)| *index).collect();
    if implied.is_empty() { Err(no_index()) } else { Ok(implied) }
}

fn no_index() -> SqlError {
    let message = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
    SqlError::new(SqlState::InvalidColumnReference, message)
}

/// Whether the keys of an index are these, in any order.
fn has_keys(index: &IndexDescriptor, shape: Option<&IndexShape>, wanted: &[Expr], table: &TableDescriptor) -> bool {
    let key = |at: usize| -> Option<Expr> {
        match shape.and_then(|shape| shape.keys.get(at)?.clone()) {
            Some(expression) => Some(expression),
            None => {
                let position = table.position(index.columns[at].column)?;
                Some(Expr::Column { index: position, sql_type: table.columns[position].sql_type })
            }
        }
    };
    let keys: Option<Vec<Expr>> = (0..index.columns.len()).map(key).collect();
    let Some(keys) = keys.filter(|keys| !keys.is_empty()) else { return false };
    keys.iter().all(|key| wanted.iter().any(|wanted| same(wanted, key)))
        && wanted.iter().all(|wanted| keys.iter().any(|key| same(wanted, key)))
}

/// Whether an index holds every row that the condition of the conflict target admits.
fn holds_all(index: &IndexDescriptor, shape: Option<&IndexShape>, given: Option<&Expr>) -> bool {
    if index.predicate.is_none() {
        return true;
    }
    let predicate = shape.and_then(|shape| shape.predicate.as_ref());
    matches!((predicate, given), (Some(predicate), Some(given)) if implies(given, predicate))
}

/// More than one row can stand in the way of an exclusion constraint.
fn check_updatable(table: &TableDescriptor, target: &ConflictTarget) -> SqlResult<()> {
    let ConflictTarget::Indexes(indexes) = target else { return Ok(()) };
    if indexes.iter().filter_map(|index| table.index(*index)).any(IndexDescriptor::excludes) {
        let message = "ON CONFLICT DO UPDATE not supported with exclusion constraints";
        return Err(SqlError::new(SqlState::WrongObjectType, message));
    }
    Ok(())
}

fn constraint_index(table: &TableDescriptor, name: &str) -> SqlResult<IndexId> {
    let constraint = table.constraints.iter().find(|constraint| constraint.name == name);
    match constraint.map(|constraint| table.index_of(constraint)) {
        Some(Some(index)) => Ok(index.id),
        Some(None) => {
            Err(SqlError::new(SqlState::WrongObjectType, "constraint in ON CONFLICT clause has no associated index"))
        }
        None => {
            let message = format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
            Err(SqlError::new(SqlState::UndefinedObject, message))
        }
    }
}
