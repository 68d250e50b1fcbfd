//! Calls that SQL writes with a syntax of their own: EXTRACT, SUBSTRING, TRIM and so on.

use plan::{Expr, worded::in_words};
use sql_error::{SqlError, SqlResult};
use sqlparser::ast::{self, Expr as E, TrimWhereField};
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, scope::Scope};

impl Binder<'_> {
    /// Everything that no other part of the binder takes.
    pub(super) fn special(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        let expr = self.special_call(tree, scope)?;
        // With commas, these are calls like any other.
        let plain = matches!(tree, E::Substring { special: true, .. });
        Ok(if self.keeps_conversions && !plain { in_words(expr) } else { expr })
    }

    fn special_call(&mut self, tree: &ast::Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
        match tree {
            E::Extract { field, expr, .. } => {
                let field = text(field.to_string().to_lowercase().trim_matches('\''));
                let input = self.expr(expr, scope)?;
                self.call("extract", vec![field, input])
            }
            E::Position { expr, r#in } => {
                let args = self.exprs([&**r#in, &**expr], scope)?;
                self.call("position", args)
            }
            E::Substring { expr, substring_from, substring_for, shorthand, .. } => {
                let name = if *shorthand { "substr" } else { "substring" };
                self.substring(name, expr, (substring_from.as_deref(), substring_for.as_deref()), scope)
            }
            E::Trim { trim_where, trim_what, expr, trim_characters } => {
                let name = match trim_where {
                    Some(TrimWhereField::Leading) => "ltrim",
                    Some(TrimWhereField::Trailing) => "rtrim",
                    Some(TrimWhereField::Both) | None => "btrim",
                };
                let what = trim_what.as_deref().into_iter().chain(trim_characters.iter().flatten());
                let args = self.exprs(std::iter::once(&**expr).chain(what), scope)?;
                self.call(name, args)
            }
            E::Overlay { expr, overlay_what, overlay_from, overlay_for } => {
                let args = [&**expr, overlay_what, overlay_from].into_iter().chain(overlay_for.as_deref());
                let args = self.exprs(args, scope)?;
                self.call("overlay", args)
            }
            E::Ceil { expr, field } => self.rounding("ceil", expr, field, scope),
            E::Floor { expr, field } => self.rounding("floor", expr, field, scope),
            E::AtTimeZone { timestamp, time_zone } => {
                let args = self.exprs([&**time_zone, &**timestamp], scope)?;
                self.call("timezone", args)
            }
            E::IsNormalized { expr, form, negated } => {
                let mut args = vec![self.expr(expr, scope)?];
                args.extend(form.map(|form| text(&form.to_string())));
                let found = self.call("is_normalized", args)?;
                let found = if self.keeps_conversions { in_words(found) } else { found };
                Ok(if *negated { Expr::Not(Box::new(found)) } else { found })
            }
            other => Err(SqlError::unsupported(format!("the expression {other}"))),
        }
    }

    fn substring(
        &mut self,
        name: &str,
        input: &ast::Expr,
        (from, length): (Option<&ast::Expr>, Option<&ast::Expr>),
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let mut args = vec![self.expr(input, scope)?];
        match (from, length) {
            (None, Some(length)) => {
                args.push(Expr::Constant { value: Datum::Int4(1), sql_type: SqlType::new(Oid::INT4) });
                args.push(self.expr(length, scope)?);
            }
            (from, length) => {
                for tree in from.into_iter().chain(length) {
                    args.push(self.expr(tree, scope)?);
                }
            }
        }
        self.call(name, args)
    }

    fn rounding(
        &mut self,
        name: &str,
        input: &ast::Expr,
        field: &ast::CeilFloorKind,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if !matches!(field, ast::CeilFloorKind::DateTimeField(ast::DateTimeField::NoDateTime)) {
            return Err(SqlError::unsupported(format!("{name} with a field or scale")));
        }
        let input = self.expr(input, scope)?;
        self.call(name, vec![input])
    }
}

fn text(value: &str) -> Expr {
    Expr::Constant { value: Datum::text(value), sql_type: SqlType::new(Oid::TEXT) }
}
