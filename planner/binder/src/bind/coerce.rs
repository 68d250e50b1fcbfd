//! Converting expressions to the types that operators, columns and set operations ask for.

use catalog::temporary::TEMP_SCHEMA_PREFIX;
use functions::cast::{cast, cast_context};
use plan::{Expr, constants::folds};
use resolver::{
    data_types::type_name,
    names::{single_name, split_name},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::{CastContext, Datum, Oid, SqlType, datetime::Now, text::parse_datum};

use crate::bind::{Binder, causes::InvalidLiteral, expr::row_items};

impl Binder<'_> {
    /// Converts as far as a context allows.
    ///
    /// # Errors
    /// 42804 or, for explicit casts, 42846 when there is no such conversion; 22P02 and its like when a literal does
    /// not read as the type.
    pub(super) fn coerce(&mut self, expr: Expr, target: SqlType, context: CastContext) -> SqlResult<Expr> {
        if target.domain == Oid::INVALID || matches!(expr, Expr::Default) {
            return self.coerce_to_base(expr, target, context);
        }
        if expr.sql_type().domain == target.domain {
            return Ok(expr);
        }
        let open = match &expr {
            Expr::Parameter { index, sql_type } if sql_type.oid == Oid::UNKNOWN => Some(*index),
            _ => None,
        };
        let value = self.coerce_to_base(expr, target.base(), context)?;
        if let Some(Some(decided)) = open.and_then(|index| self.parameters.get_mut(index)) {
            decided.domain = target.domain;
        }
        Ok(self.resolver.checked(value, target, context))
    }

    fn coerce_to_base(&mut self, expr: Expr, target: SqlType, context: CastContext) -> SqlResult<Expr> {
        let from = expr.sql_type();
        match expr {
            Expr::Default => return Ok(expr),
            Expr::Constant { value, sql_type } if sql_type.oid == Oid::UNKNOWN => {
                if self.keeps_conversions && target.modifier >= 0 {
                    let input = Box::new(self.literal(value, SqlType::new(target.oid), context)?);
                    return Ok(Expr::Cast { input, sql_type: target, context });
                }
                return self.literal(value, target, context);
            }
            Expr::Parameter { index, sql_type } if sql_type.oid == Oid::UNKNOWN => {
                return self.decide_parameter(index, target, context);
            }
            _ => {}
        }
        let leaves_domain = from.domain != Oid::INVALID && context == CastContext::Explicit;
        if from.oid == target.oid && (target.modifier < 0 || from.modifier == target.modifier) && !leaves_domain {
            return Ok(expr);
        }
        if matches!(target.oid, Oid::ANY | Oid::UNKNOWN) || (target.oid == Oid::RECORD && from.oid.is_row()) {
            return Ok(expr);
        }
        if context == CastContext::Explicit && functions::stands_for(target.oid, from.oid) {
            return Ok(expr);
        }
        if target.oid.row_relation().is_some()
            && let Some(items) = row_items(&expr).filter(|_| from.oid == Oid::RECORD)
        {
            return self.typed_row(items.to_vec(), target, context);
        }
        if let Some(converted) = self.own_cast(&expr, target, context)? {
            return Ok(converted);
        }
        if let Some(converted) = super::inherited_rows::as_ancestor(self.resolver.catalog(), &expr, target) {
            return Ok(converted);
        }
        if cast_context(from.oid, target.oid).is_none_or(|needed| needed > context) {
            return Err(no_cast(from, target, context));
        }
        self.converting(from.oid, target.oid);
        if let Expr::Constant { value, sql_type } = &expr
            && folds(from.oid, target.oid)
            && !self.keeps_conversions
        {
            let value = cast(value, *sql_type, target, context, self.resolver.eval_context())?;
            return Ok(Expr::Constant { value, sql_type: target });
        }
        if let Some(expr) = self.coerce_array(&expr, target, context)? {
            return Ok(expr);
        }
        Ok(Expr::Cast { input: Box::new(expr), sql_type: target, context })
    }

    /// `ARRAY[…]` is converted element by element, as PostgreSQL does.
    fn coerce_array(&mut self, expr: &Expr, target: SqlType, context: CastContext) -> SqlResult<Option<Expr>> {
        let Expr::Array { elements, .. } = expr else { return Ok(None) };
        let Some(element) = target.oid.element_type() else { return Ok(None) };
        let mut converted = Vec::with_capacity(elements.len());
        for item in elements {
            let inner = if item.sql_type().oid.element_type().is_some() { target.oid } else { element };
            let inner = SqlType::with_modifier(inner, target.modifier);
            converted.push(self.coerce(item.clone(), inner, context)?);
        }
        Ok(Some(Expr::Array { elements: converted, sql_type: target }))
    }

    /// Reads an untyped literal as a type.
    pub(super) fn literal(&self, value: Datum, target: SqlType, context: CastContext) -> SqlResult<Expr> {
        let Datum::Text(text) = &value else { return Ok(Expr::Constant { value, sql_type: target }) };
        if matches!(target.oid, Oid::ANY | Oid::UNKNOWN | Oid::ANYELEMENT) {
            return Ok(Expr::Constant { value, sql_type: target });
        }
        if reads_clock(target.oid, text) {
            self.reads_clock.set(true);
        }
        let env = self.resolver.eval_context();
        let now = Now(env.transaction_time);
        let value = match target.oid {
            oid if oid.is_object_name() => Datum::Oid(self.object_literal(oid, text)?),
            Oid::RECORD => {
                return Err(SqlError::new(
                    SqlState::FeatureNotSupported,
                    "input of anonymous composite types is not implemented",
                ));
            }
            _ => parse_datum(target, text, &env.format, now, context)
                .map_err(|error| error.with_cause(InvalidLiteral(text.clone())))?,
        };
        Ok(Expr::Constant { value, sql_type: target })
    }

    /// A literal of a `reg…` type: an OID or a name.
    fn object_literal(&self, oid: Oid, text: &str) -> SqlResult<u32> {
        if text == "-" && !matches!(oid, Oid::REGOPER | Oid::REGOPERATOR) {
            return Ok(0);
        }
        if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text.parse().map_err(|_| {
                let message = format!("value \"{text}\" is out of range for type oid");
                SqlError::new(SqlState::NumericValueOutOfRange, message)
            });
        }
        match oid {
            Oid::REGTYPE => parser::parse_type(text)
                .and_then(|parsed| self.resolver.sql_type(&parsed))
                .map(|found| found.declared().0),
            Oid::REGNAMESPACE => {
                let name = single_name(text)?;
                let found = self.resolver.catalog().schema(&name).map(|schema| schema.oid.0);
                let message = format!("schema \"{name}\" does not exist");
                found.ok_or_else(|| SqlError::new(SqlState::InvalidSchemaName, message))
            }
            Oid::REGROLE => {
                let name = single_name(text)?;
                let found = self.resolver.catalog().role(&name).map(|role| role.oid.0);
                let message = format!("role \"{name}\" does not exist");
                found.ok_or_else(|| SqlError::new(SqlState::UndefinedObject, message))
            }
            Oid::REGCLASS => {
                let parts = split_name(text)?;
                if parts.len() > 3 {
                    let message = format!("improper relation name (too many dotted names): {}", parts.join("."));
                    return Err(SqlError::new(SqlState::SyntaxError, message));
                }
                let name = self.resolver.name_of_parts(parts, Span::empty())?;
                if let Some(schema) = name.schema.as_ref().filter(|schema| !schema.starts_with(TEMP_SCHEMA_PREFIX)) {
                    self.resolver.catalog().schema(schema).ok_or_else(|| {
                        let message = format!("schema \"{schema}\" does not exist");
                        SqlError::new(SqlState::InvalidSchemaName, message)
                    })?;
                }
                // What the catalog keeps as text was allowed when it was written.
                if self.inlines {
                    self.resolver.check_schema_of(&name)?;
                }
                // A stored literal is rewritten by a rename, so it gives the present name and not the one that its text knows.
                let present = name
                    .schema
                    .as_ref()
                    .and_then(|_| resolver::Resolver::new(self.resolver.context, "").relation_oid(&name));
                let found = present.or_else(|| self.resolver.relation_oid(&name));
                found.map(|oid| oid.0).ok_or_else(|| self.resolver.unknown_relation(&name))
            }
            Oid::REGPROC | Oid::REGCONFIG | Oid::REGDICTIONARY => {
                functions::resolve_object(self.resolver.eval_context(), oid, text).or_else(|error| {
                    let name = self.resolver.name_of_parts(split_name(text)?, Span::empty())?;
                    Err(self.resolver.missing_schema(&name).unwrap_or(error))
                })
            }
            _ => functions::resolve_object(self.resolver.eval_context(), oid, text),
        }
    }

    /// The first use of an untyped parameter decides its type.
    fn decide_parameter(&mut self, index: usize, target: SqlType, context: CastContext) -> SqlResult<Expr> {
        let target = if matches!(target.oid, Oid::ANY | Oid::UNKNOWN) { SqlType::new(Oid::TEXT) } else { target };
        let plain = SqlType::new(target.oid);
        match self.parameters[index] {
            Some(decided) if decided.oid == plain.oid => {}
            Some(decided) => {
                let expr = Expr::Parameter { index, sql_type: decided };
                return self.coerce(expr, target, context).map_err(|_| {
                    let message = format!("inconsistent types deduced for parameter ${}", index + 1);
                    let detail = format!("{} versus {}", type_name(decided), type_name(plain));
                    SqlError::new(SqlState::AmbiguousParameter, message).with_detail(detail)
                });
            }
            None => self.parameters[index] = Some(plain),
        }
        let expr = Expr::Parameter { index, sql_type: plain };
        if target.modifier < 0 {
            return Ok(expr);
        }
        Ok(Expr::Cast { input: Box::new(expr), sql_type: target, context })
    }

    /// A condition: boolean, or 42804 naming the clause.
    pub(super) fn condition(&mut self, expr: Expr, clause: &str) -> SqlResult<Expr> {
        let from = expr.sql_type();
        if !matches!(from.oid, Oid::BOOL | Oid::UNKNOWN) {
            let message = format!("argument of {clause} must be type boolean, not type {}", type_name(from));
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        self.coerce(expr, SqlType::new(Oid::BOOL), CastContext::Implicit)
    }

    /// Expressions converted to their common type, which is answered too.
    pub(super) fn unify(&mut self, exprs: Vec<Expr>, context: &str) -> SqlResult<(Vec<Expr>, SqlType)> {
        let types: Vec<SqlType> = exprs.iter().map(Expr::sql_type).collect();
        let mut common = functions::common_type(context, &types)?;
        let known: Vec<&SqlType> = types.iter().filter(|known| known.oid != Oid::UNKNOWN).collect();
        // A literal is as long as it is.
        let all_known = known.len() == types.len();
        common = match known.split_first() {
            Some((first, rest)) if all_known && first.oid == common.oid && rest.iter().all(|other| other == first) => {
                **first
            }
            _ => SqlType::new(common.oid),
        };
        let target = SqlType::new(common.oid);
        let converted = exprs
            .into_iter()
            .map(|expr| {
                if expr.sql_type().oid == common.oid {
                    Ok(expr)
                } else {
                    self.coerce(expr, target, CastContext::Implicit)
                }
            })
            .collect::<SqlResult<_>>()?;
        Ok((converted, common))
    }

    /// A select list's untyped literals and parameters are text in the end.
    pub fn known_type(&mut self, expr: Expr) -> SqlResult<Expr> {
        if expr.sql_type().oid != Oid::UNKNOWN {
            return Ok(expr);
        }
        self.coerce(expr, SqlType::new(Oid::TEXT), CastContext::Implicit)
    }

    /// Converts a value for a column, with PostgreSQL's error when it does not fit.
    pub(super) fn assign(&mut self, expr: Expr, column: &str, target: SqlType) -> SqlResult<Expr> {
        self.assign_as(expr, "expression", column, target)
    }

    /// The same for a value that the error calls `what`.
    pub(super) fn assign_as(&mut self, expr: Expr, what: &str, column: &str, target: SqlType) -> SqlResult<Expr> {
        let from = expr.sql_type();
        let allowed = from.oid == Oid::UNKNOWN
            || from.oid == target.oid
            || self.resolver.own_cast_between(from.oid, target.oid).is_some_and(|(_, cast)| cast.context != 'e')
            || cast_context(from.oid, target.oid).is_some_and(|needed| needed <= CastContext::Assignment);
        if !allowed {
            let message = format!(
                "column \"{column}\" is of type {} but {what} is of type {}",
                type_name(target),
                type_name(from)
            );
            let hint = "You will need to rewrite or cast the expression.";
            return Err(SqlError::new(SqlState::DatatypeMismatch, message).with_hint(hint));
        }
        self.coerce(expr, target, CastContext::Assignment)
    }
}

/// Whether a literal of a type stands for the time at which it is read.
fn reads_clock(oid: Oid, text: &str) -> bool {
    matches!(oid, Oid::DATE | Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ)
        && text.split_whitespace().any(|word| {
            ["now", "today", "tomorrow", "yesterday"].iter().any(|special| word.eq_ignore_ascii_case(special))
        })
}

fn no_cast(from: SqlType, target: SqlType, context: CastContext) -> SqlError {
    let (from, target) = (type_name(from), type_name(target));
    match context {
        CastContext::Explicit => SqlError::new(SqlState::CannotCoerce, format!("cannot cast type {from} to {target}")),
        _ => {
            let message = format!("expression of type {from} cannot be converted to type {target}");
            SqlError::new(SqlState::DatatypeMismatch, message)
        }
    }
}
