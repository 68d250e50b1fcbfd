//! Constructors of user-defined range types: calls of the type's name, or of its multirange type's.

use plan::Expr;
use resolver::names::Name;
use sql_error::SqlResult;
use sqlparser::ast;
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, scope::Scope};

impl Binder<'_> {
    /// A range or multirange of a user-defined type; `None` if the name is not that of one.
    pub(super) fn made_range(
        &mut self,
        name: &Name,
        args: &[&ast::Expr],
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Expr>> {
        let Some(made) = self.resolver.user_type(name.schema.as_deref(), &name.name) else { return Ok(None) };
        let types: Vec<Oid> = match (made.oid.range_subtype(), made.oid.range_of_multirange()) {
            _ if !made.oid.is_user_defined() => return Ok(None),
            (Some(subtype), _) if args.len() == 2 => vec![subtype; 2],
            (Some(subtype), _) if args.len() == 3 => vec![subtype, subtype, Oid::TEXT],
            (_, Some(range)) => vec![range; args.len()],
            _ => return Ok(None),
        };
        let oid = Expr::Constant { value: Datum::Oid(made.oid.0), sql_type: SqlType::new(Oid::OID) };
        let mut bound = vec![oid];
        for (tree, oid) in args.iter().zip(types) {
            let value = self.expr(tree, scope)?;
            bound.push(self.coerce(value, SqlType::new(oid), types::CastContext::Implicit)?);
        }
        Ok(Some(Expr::Call { function: functions::range_constructor(), args: bound, sql_type: made }))
    }
}
