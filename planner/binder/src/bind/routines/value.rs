//! Expressions of PL/pgSQL: the select list of a query with one column.

use parser::{Command, Parsed};
use plan::{Expr, Query, Relation, Statement};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Oid, SqlType};

use crate::bind::{Binder, routines::variables::Variables};

/// An expression, bound.
#[derive(Clone, Debug)]
pub struct BoundValue {
    /// The query whose one value it is.
    pub query: Query,
    /// The expression alone, if there is no more to the query.
    pub plain: Option<Expr>,
    /// Its type.
    pub sql_type: SqlType,
    /// Names and types of its fields, if it is a row.
    pub fields: Option<Vec<(String, SqlType)>>,
}

/// Binds an expression, written as `SELECT expression`, inside of a routine. It is converted to a type if one is given, by
/// way of text where there is no conversion.
///
/// # Errors
/// What binding answers; 42601 when there is not one column.
pub fn bind_value(
    parsed: &Parsed,
    context: &BindContext<'_>,
    variables: &dyn Variables,
    target: Option<SqlType>,
) -> SqlResult<BoundValue> {
    parsed.with_stack(|| {
        let mut binder = Binder::new(context, parsed.source());
        binder.variables = Some(variables);
        binder.inlines = true;
        let no_query = || SqlError::new(SqlState::SyntaxError, "query is not a SELECT");
        let Command::Sql(_) = parsed.command() else { return Err(no_query()) };
        let Statement::Query(mut query) = binder.command(parsed.command())? else { return Err(no_query()) };
        plan::check_accesses(&binder.accesses(), &context.eval.user, context.catalog)?;
        let [field] = query.fields.as_slice() else {
            let message = format!("query returned {} columns", query.fields.len());
            return Err(SqlError::new(SqlState::SyntaxError, message));
        };
        // What a record's modifier means is known here only.
        let mut sql_type = field.sql_type;
        let probe = Expr::Column { index: 0, sql_type };
        let mut fields = binder.shape_of(&probe);
        if let Some(Expr::Row(items)) = plain(&query) {
            fields = binder.shape_of(&Expr::Row(items.clone()));
        }
        if let Some(target) = target.filter(|target| target.oid != Oid::RECORD && target.oid != Oid::VOID) {
            binder.convert_anyhow(&mut query, target)?;
            sql_type = target;
        }
        if sql_type.oid == Oid::RECORD {
            sql_type.modifier = -1;
        }
        Ok(BoundValue { plain: plain(&query).cloned(), query: *query, sql_type, fields })
    })
}

/// The one expression of a query that does nothing but compute it.
pub(super) fn plain(query: &Query) -> Option<&Expr> {
    match &query.body {
        Relation::Project { input, exprs, .. } if query.ctes.is_empty() && matches!(**input, Relation::Unit) => {
            exprs.first().filter(|_| exprs.len() == 1)
        }
        _ => None,
    }
}

impl Binder<'_> {
    /// Converts the one column of a query as an assignment of PL/pgSQL does.
    fn convert_anyhow(&mut self, query: &mut Query, target: SqlType) -> SqlResult<()> {
        let text = [SqlType::new(Oid::TEXT)];
        let attempt = |binder: &mut Self, query: &Query, target: SqlType, context: CastContext| {
            let mut converted = query.clone();
            binder.convert_query(&mut converted, &[target], context).map(|()| converted)
        };
        let found = match attempt(self, query, target, CastContext::Assignment) {
            Err(error) if matches!(error.state(), SqlState::DatatypeMismatch | SqlState::CannotCoerce) => {
                match attempt(self, query, target, CastContext::Explicit) {
                    Ok(converted) => converted,
                    Err(_) => {
                        let as_text = attempt(self, query, text[0], CastContext::Explicit)?;
                        attempt(self, &as_text, target, CastContext::Explicit)?
                    }
                }
            }
            other => other?,
        };
        *query = found;
        Ok(())
    }
}
