//! Which collation values have, and whether there is but one.
//!
//! All collations order text by its bytes, so rows are the same whatever it is. But PostgreSQL refuses what two of them claim, and
//! columns of new tables get that of the query. So collations are followed through a query as soon as one occurs in it that is
//! not a type's own. Until then COLLATE stands in expressions as a call.

mod exprs;
mod relations;
mod state;

use std::collections::HashMap;

use catalog::ColumnId;
use plan::{ColumnDefinition, Expr, Query};
use proto::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, quote::quote_identifier};

use self::{relations::Walk, state::State};
use super::{Binder, visit};
use crate::show::{collation_asked, collation_given};

/// What a statement's binder notes of collations.
#[derive(Debug, Default)]
pub(super) struct Collating {
    /// A query is being bound.
    inside: bool,
    /// It has a collation that is not a type's own.
    needed: bool,
    /// COLLATION FOR was asked so often.
    questions: i64,
    /// Why the statement cannot run.
    undetermined: Option<SqlError>,
    /// What the columns of the last query have, if anything but their types' own.
    columns: Vec<ColumnCollation>,
}

/// The collation of a query's column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ColumnCollation {
    /// That of its type, if that has any.
    Own,
    Named(String),
    /// Several have a claim.
    Undetermined,
}

const HINT: &str = "Use the COLLATE clause to set the collation explicitly.";

/// 42P22
fn undetermined(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::IndeterminateCollation, message).with_hint(HINT)
}

impl Binder<'_> {
    /// Whether COLLATE has to stay in expressions for now.
    pub(super) fn keeps_collations(&self) -> bool {
        self.collations.inside
    }

    /// The query being bound has a collation that is not a type's own.
    pub(super) fn note_collation(&mut self) {
        self.collations.needed = true;
    }

    /// Whether the query that was bound last had such a collation.
    pub(super) fn had_collations(&self) -> bool {
        !self.collations.columns.is_empty()
    }

    /// A number for a question of COLLATION FOR.
    pub(super) fn collation_question(&mut self) -> i64 {
        self.collations.questions += 1;
        self.note_collation();
        self.collations.questions
    }

    /// Why a statement cannot run: text has to be compared of which several collations have a claim.
    pub(super) fn undetermined_collation(&mut self) -> Option<SqlError> {
        self.collations.undetermined.take()
    }

    /// Binds a query, and looks at its collations if no other one is around it.
    pub(super) fn with_collations(&mut self, bind: impl FnOnce(&mut Self) -> SqlResult<Query>) -> SqlResult<Query> {
        if self.collations.inside || self.keeps_conversions {
            return bind(self);
        }
        self.collations.inside = true;
        let bound = bind(self);
        self.collations.inside = false;
        let needed = std::mem::take(&mut self.collations.needed);
        self.collations.columns.clear();
        let mut query = bound?;
        if needed {
            self.settle_collations(&mut query)?;
        }
        Ok(query)
    }

    /// Binds what stands inside of a query and does not become a part of it.
    pub(super) fn apart_from_collations<T>(&mut self, bind: impl FnOnce(&mut Self) -> T) -> T {
        let around = std::mem::take(&mut self.collations.inside);
        let needed = std::mem::take(&mut self.collations.needed);
        let bound = bind(self);
        (self.collations.inside, self.collations.needed) = (around, needed);
        bound
    }

    /// Finds conflicts, and leaves no COLLATE in the query.
    fn settle_collations(&mut self, query: &mut Query) -> SqlResult<()> {
        let mut walk = Walk::new(self.resolver.catalog());
        let columns = walk.query(query)?;
        let Walk { answers, undetermined, .. } = walk;
        self.collations.undetermined = self.collations.undetermined.take().or(undetermined);
        let columns = columns.iter().zip(&query.fields);
        self.collations.columns = columns.map(|(state, field)| of_column(state, field.sql_type)).collect();
        visit::query_exprs_mut(query, 0, &mut |expr, depth| {
            visit::walk_mut(expr, depth, &mut |node, _| leave_out(node, &answers));
        });
        Ok(())
    }

    /// Gives the columns of a new table the collations of the query that was bound last.
    pub(super) fn collate_columns(&mut self, columns: &mut [ColumnDefinition]) -> SqlResult<()> {
        for (column, found) in columns.iter_mut().zip(self.collations.columns.drain(..)) {
            column.tuning.collation = match found {
                ColumnCollation::Own => None,
                ColumnCollation::Named(name) => Some(name),
                ColumnCollation::Undetermined => {
                    let (name, of) = (&column.name, super::types::type_name(column.sql_type));
                    let message = format!("no collation was derived for column \"{name}\" with collatable type {of}");
                    return Err(undetermined(message));
                }
            };
        }
        Ok(())
    }

    /// The same for the columns of a view with these names.
    pub(super) fn view_collations(&mut self, names: &[String]) -> SqlResult<Vec<(ColumnId, String)>> {
        let mut collations = Vec::new();
        for ((number, name), found) in (1..).zip(names).zip(self.collations.columns.drain(..)) {
            match found {
                ColumnCollation::Own => {}
                ColumnCollation::Named(collation) => collations.push((ColumnId(number), collation)),
                ColumnCollation::Undetermined => {
                    let message = format!("could not determine which collation to use for view column \"{name}\"");
                    return Err(undetermined(message));
                }
            }
        }
        Ok(collations)
    }
}

fn of_column(state: &State, sql_type: SqlType) -> ColumnCollation {
    let own = State::of_type(sql_type);
    match (own.name(), state.name()) {
        (None, _) => ColumnCollation::Own,
        (Some(_), None) => ColumnCollation::Undetermined,
        (Some(own), Some(name)) if own == name => ColumnCollation::Own,
        (Some(_), Some(name)) => ColumnCollation::Named(name.to_owned()),
    }
}

/// Puts what COLLATE and COLLATION FOR mean in their places.
fn leave_out(node: &mut Expr, answers: &HashMap<i64, Option<String>>) {
    if let Some(number) = collation_asked(node).map(|(_, number)| number) {
        let name = answers.get(&number).and_then(Option::as_deref);
        let value = name.map_or(Datum::Null, |name| Datum::text(quote_identifier(name)));
        *node = Expr::Constant { value, sql_type: SqlType::new(Oid::TEXT) };
        return;
    }
    if collation_given(node).is_some()
        && let Expr::Call { args, .. } = node
    {
        *node = args.swap_remove(0);
    }
}
