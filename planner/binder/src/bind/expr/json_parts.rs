//! Subscripts of jsonb: `j['a'][1]`, read and assigned.

use plan::Expr;
use resolver::data_types;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::Subscript;
use types::{Oid, SqlType};

use crate::bind::{Binder, scope::Scope};

impl Binder<'_> {
    /// A subscript of jsonb: a number, or a text as which it is returned either way.
    pub(in crate::bind) fn json_key(&mut self, subscript: &Subscript, scope: &Scope<'_>) -> SqlResult<(Expr, bool)> {
        let Subscript::Index { index } = subscript else {
            return Err(SqlError::new(SqlState::DatatypeMismatch, "jsonb subscript does not support slices"));
        };
        let key = self.expr(index, scope)?;
        let is_number = match key.sql_type().oid {
            Oid::INT2 | Oid::INT4 => true,
            Oid::TEXT | Oid::UNKNOWN | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME => false,
            _ => {
                let message = format!("subscript type {} is not supported", data_types::type_name(key.sql_type()));
                return Err(SqlError::new(SqlState::DatatypeMismatch, message)
                    .with_hint("jsonb subscript must be coercible to either integer or text."));
            }
        };
        let text = SqlType::new(Oid::TEXT);
        Ok((self.coerce(key, text, types::CastContext::Explicit)?, is_number))
    }

    /// The part of a jsonb value that subscripts lead to.
    pub(super) fn json_part(&mut self, value: Expr, subscripts: &[&Subscript], scope: &Scope<'_>) -> SqlResult<Expr> {
        let keys = subscripts.iter().map(|subscript| self.json_key(subscript, scope).map(|(key, _)| key));
        let elements = keys.collect::<SqlResult<Vec<_>>>()?;
        let texts = data_types::array_of(SqlType::new(Oid::TEXT))?;
        let found = functions::resolve_operator("#>", Some(SqlType::new(Oid::JSONB)), texts)?;
        let args = vec![value, Expr::Array { elements, sql_type: texts }];
        Ok(Expr::Call { function: found.function, args, sql_type: found.result })
    }
}
