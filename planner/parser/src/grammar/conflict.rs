//! ON CONFLICT.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{ConflictTarget, DoUpdate, Expr, ObjectName, OnConflict, OnConflictAction, OnInsert, Setting},
    tokenizer::Token,
};

use super::{
    name::Place,
    notes::{conflict_target, note_conflict_condition},
};
use crate::cursor::Cursor;

impl Cursor<'_> {
    /// `ON CONFLICT (a) WHERE b DO UPDATE SET c = 1 WHERE d`, if it is next.
    pub(super) fn on_conflict(&mut self, notes: &mut Vec<Setting>) -> SqlResult<Option<OnInsert>> {
        if !self.take("on") {
            return Ok(None);
        }
        self.expect("conflict")?;
        let target = self.conflict_target(notes)?;
        self.expect("do")?;
        let action = if self.take("nothing") {
            OnConflictAction::DoNothing
        } else {
            self.expect("update")?;
            self.expect("set")?;
            let assignments = self.assignments()?;
            let selection = if self.take("where") { Some(self.expr()?) } else { None };
            OnConflictAction::DoUpdate(DoUpdate { assignments, selection })
        };
        Ok(Some(OnInsert::OnConflict(OnConflict { conflict_target: target, action })))
    }

    fn conflict_target(&mut self, notes: &mut Vec<Setting>) -> SqlResult<Option<ConflictTarget>> {
        if self.take_all(&["on", "constraint"]) {
            let name = ObjectName::from(vec![self.ident(Place::Column)?]);
            return Ok(Some(ConflictTarget::OnConstraint(name)));
        }
        if !self.take_token(&Token::LParen) {
            return Ok(None);
        }
        let keys = self.list(Self::conflict_key)?;
        self.expect_token(&Token::RParen)?;
        if self.take("where") {
            note_conflict_condition(notes, self.expr()?);
        }
        Ok(Some(conflict_target(notes, keys)))
    }

    /// A column, call or bracketed expression that an index has as key. A collation or operator class narrows nothing:
    /// all indexes over a type agree on what is equal.
    fn conflict_key(&mut self) -> SqlResult<Expr> {
        let key = if self.take_token(&Token::LParen) {
            let inside = self.expr()?;
            self.expect_token(&Token::RParen)?;
            inside
        } else {
            self.primary()?
        };
        if self.take("collate") {
            self.object_name()?;
        }
        if !self.looking_at(&["nulls"]) && self.names_ahead(0, Place::Column) {
            self.object_name()?;
        }
        if self.take_any(&["asc", "desc"]) {
            return Err(refused("ASC/DESC"));
        }
        if self.take("nulls") {
            return Err(refused("NULLS FIRST/LAST"));
        }
        Ok(key)
    }
}

/// A conflict target has no order.
fn refused(what: &str) -> SqlError {
    SqlError::new(SqlState::InvalidColumnReference, format!("{what} is not allowed in ON CONFLICT clause"))
}
