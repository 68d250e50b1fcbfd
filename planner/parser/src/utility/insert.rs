//! Clauses of INSERT that the syntax tree keeps as notes.

use sqlparser::ast;

use crate::pg_syntax::PgInsert;

/// What an INSERT says besides what its tree has a place for.
#[derive(Clone, Debug, Default)]
pub struct InsertClauses {
    /// OVERRIDING SYSTEM (true) or USER VALUE.
    pub overriding: Option<bool>,
    /// ON CONFLICT (…) WHERE: which partial indexes are meant.
    pub conflict_condition: Option<ast::Expr>,
    /// ON CONFLICT (…) where not only columns are named.
    pub conflict_keys: Option<Vec<ast::Expr>>,
}

impl InsertClauses {
    /// The clauses of a statement.
    pub fn of(insert: &ast::Insert) -> Self {
        Self {
            overriding: insert.overriding(),
            conflict_condition: insert.conflict_condition().cloned(),
            conflict_keys: insert.conflict_keys().map(<[_]>::to_vec),
        }
    }
}
