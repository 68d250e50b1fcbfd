//! DECLARE CURSOR.

use parser::CursorOptions;
use plan::{DeclareCursor, Relation, Statement};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;

use crate::bind::Binder;

impl Binder<'_> {
    pub(super) fn declare(&mut self, name: &str, options: &CursorOptions, tree: &ast::Query) -> SqlResult<Statement> {
        let query = self.query(tree, None)?;
        if !self.changes.is_empty() {
            let message = "DECLARE CURSOR must not contain data-modifying statements in WITH";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        if let Some(lock) = query.locks.first() {
            let clause = lock.strength.clause();
            let refused = |what: &str, is: &str, kind: &str| {
                let state = match is {
                    "valid" => SqlState::InvalidCursorDefinition,
                    _ => SqlState::FeatureNotSupported,
                };
                SqlError::new(state, format!("DECLARE {what} ... {clause} is not {is}"))
                    .with_detail(format!("{kind} cursors must be READ ONLY."))
            };
            match () {
                () if options.hold => return Err(refused("CURSOR WITH HOLD", "supported", "Holdable")),
                () if options.scroll == Some(true) => {
                    return Err(refused("SCROLL CURSOR", "supported", "Scrollable"));
                }
                () if options.insensitive => return Err(refused("INSENSITIVE CURSOR", "valid", "Insensitive")),
                () => {}
            }
        }
        // Rows that are locked, and a row that is computed, cannot be had once more, unless they are kept.
        let is_computed = matches!(&query.body, Relation::Project { input, .. } if matches!(**input, Relation::Unit));
        let goes_forward = !query.locks.is_empty() || is_computed;
        Ok(Statement::DeclareCursor(Box::new(DeclareCursor {
            name: name.to_owned(),
            text: self.resolver.source.to_owned(),
            query,
            binary: options.binary,
            scroll: options.scroll.or(goes_forward.then_some(false)),
            hold: options.hold,
        })))
    }
}
