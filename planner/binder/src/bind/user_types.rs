//! Values of user-defined types: rows that are spelled out, and the defaults of domains.

use catalog::ColumnDescriptor;
use plan::Expr;
use resolver::{BindContext, data_types};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::bind::{Binder, bind_constant_expression};

impl Binder<'_> {
    /// A row of a type that has a name, made of fields that are spelled out.
    pub(super) fn typed_row(
        &mut self,
        items: Vec<Expr>,
        target: SqlType,
        context: types::CastContext,
    ) -> SqlResult<Expr> {
        let fields = self.resolver.catalog().row_fields(target.oid).unwrap_or_default();
        if items.len() != fields.len() {
            let few = if items.len() < fields.len() { "few" } else { "many" };
            let message = format!("cannot cast type record to {}", data_types::type_name(target));
            return Err(
                SqlError::new(SqlState::CannotCoerce, message).with_detail(format!("Input has too {few} columns."))
            );
        }
        let mut converted = Vec::with_capacity(items.len());
        for (at, (item, (_, sql_type))) in items.into_iter().zip(fields).enumerate() {
            let from = item.sql_type();
            let item = self.coerce(item, sql_type, context).map_err(|error| {
                if !matches!(error.state(), SqlState::CannotCoerce | SqlState::DatatypeMismatch) {
                    return error;
                }
                let message = format!("cannot cast type record to {}", data_types::type_name(target));
                let (from, to) = (data_types::type_name(from), data_types::type_name(sql_type));
                SqlError::new(SqlState::CannotCoerce, message)
                    .with_detail(format!("Cannot cast type {from} to {to} in column {}.", at + 1))
            })?;
            converted.push(item);
        }
        Ok(Expr::Coalesce { args: vec![Expr::Row(converted)], sql_type: target })
    }
}

/// What a column gets that no value is given for: its DEFAULT, that of its domain or of one that this is made from, or else NULL,
/// which the domain may refuse.
pub fn bind_default(column: &ColumnDescriptor, context: &BindContext<'_>) -> SqlResult<Expr> {
    let sql_type = column.sql_type;
    if let Some(text) = &column.default {
        return crate::bind::standalone::bind_own_default(column, text, context);
    }
    if sql_type.domain == Oid::INVALID {
        return Ok(Expr::null(sql_type));
    }
    let mut declared = sql_type;
    while let Some(domain) = context.catalog.user_type(declared.domain).and_then(|found| found.domain()) {
        if let Some(text) = &domain.default {
            return bind_constant_expression(text, sql_type, context);
        }
        declared = domain.base;
    }
    Ok(Binder::new(context, "").resolver.checked(Expr::null(sql_type), sql_type, types::CastContext::Implicit))
}
