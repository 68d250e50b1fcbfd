//! Calls of functions that extensions of the database have.

use std::sync::Arc;

use plan::Expr;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::Subscript;
use types::{ArrayValue, CastContext, Datum, Oid, SqlType};

use crate::bind::{Binder, scope::Scope};

impl Binder<'_> {
    /// Calls that need to know names of a row's fields: `hstore(row)` and `populate_record(row, hstore)`.
    pub(super) fn hstore_call(&mut self, name: &str, args: &[Expr]) -> SqlResult<Option<Expr>> {
        match (name, args) {
            ("hstore", [row]) if row.sql_type().oid.is_row() && self.resolver.has_hstore() => {
                Ok(self.hstore_of_row(row))
            }
            ("populate_record", [row, pairs]) if self.resolver.has_hstore() => {
                let pairs = self.coerce(pairs.clone(), SqlType::new(Oid::HSTORE), CastContext::Implicit)?;
                let object = self.call("hstore_to_jsonb", vec![pairs])?;
                self.call("jsonb_populate_record", vec![row.clone(), object]).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn hstore_of_row(&self, row: &Expr) -> Option<Expr> {
        let values: Vec<Datum> = self.shape_of(row)?.into_iter().map(|(name, _)| Datum::text(name)).collect();
        let dims = vec![(i32::try_from(values.len()).unwrap_or(i32::MAX), 1)];
        let names = Datum::Array(Arc::new(ArrayValue { element: Oid::TEXT, dims, values }));
        let names = Expr::Constant { value: names, sql_type: SqlType::new(Oid::TEXT.array_type()?) };
        let sql_type = SqlType::new(Oid::HSTORE);
        Some(Expr::Call { function: functions::hstore_of_row(), args: vec![names, row.clone()], sql_type })
    }

    /// `hstore['key']`
    pub(super) fn hstore_part(&mut self, pairs: Expr, subscripts: &[&Subscript], scope: &Scope<'_>) -> SqlResult<Expr> {
        let key = self.hstore_key(subscripts, scope)?;
        self.operator("->", pairs, key)
    }

    /// The one subscript of an hstore, as text.
    pub(super) fn hstore_key(&mut self, subscripts: &[&Subscript], scope: &Scope<'_>) -> SqlResult<Expr> {
        let [Subscript::Index { index }] = subscripts else {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "hstore allows only one subscript"));
        };
        let key = self.expr(index, scope)?;
        self.coerce(key, SqlType::new(Oid::TEXT), CastContext::Assignment)
    }
}
