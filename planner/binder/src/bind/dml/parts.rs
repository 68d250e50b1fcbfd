//! Targets of INSERT and UPDATE: columns, and parts of them: `c.f`, `a[1]`, `a[2:3]`, `list[1].f`.
//!
//! A part is assigned by computing the whole column anew from its value before.

use catalog::TableDescriptor;
use parser::{fold, pg_syntax::PgNamePart};
use plan::Expr;
use resolver::data_types::type_name;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, dml::target_column, expr::whole_row::field_at, scope::Scope};

/// Bounds of a subscript as expressions have them: one index, or the ends of a slice.
type Bounds = (Option<Expr>, Option<Option<Expr>>);

/// A way into a value.
#[derive(Clone, Debug)]
enum Step {
    Field(String),
    Element(Vec<Bounds>),
    /// Keys and places within jsonb, as texts, and whether they are numbers.
    Keys(Vec<(Expr, bool)>),
    /// A key of hstore.
    Key(Expr),
}

/// What a target names.
#[derive(Clone, Debug)]
pub(in crate::bind) struct Place {
    /// Position of the column in the table.
    pub(in crate::bind) column: usize,
    /// Where in the column's value; nothing for all of it.
    steps: Vec<Step>,
    pub(super) span: Span,
}

impl Place {
    /// Whether all of the column is assigned.
    pub(in crate::bind) fn is_whole(&self) -> bool {
        self.steps.is_empty()
    }
}

impl Binder<'_> {
    /// The target of a name in a list of columns or before `=`.
    pub(in crate::bind) fn assigned(
        &mut self,
        name: &ast::ObjectName,
        table: &TableDescriptor,
        scope: &Scope<'_>,
    ) -> SqlResult<Place> {
        let mut parts = name.0.iter();
        let first = parts.next().and_then(|part| part.as_ident());
        let first = first.ok_or_else(|| SqlError::unsupported("computed names"))?;
        let column = target_column(&self.resolver, table, first)?;
        let mut steps: Vec<Step> = Vec::new();
        for part in parts {
            if let Some(field) = part.as_ident() {
                steps.push(Step::Field(fold(field)));
                continue;
            }
            let subscript = part.subscript().ok_or_else(|| SqlError::unsupported("computed names"))?;
            if table.columns[column].sql_type.oid == Oid::HSTORE {
                let key = self.hstore_key(&vec![&subscript; steps.len() + 1], scope);
                steps.push(Step::Key(key.map_err(|error| self.resolver.at(first.span, error))?));
                continue;
            }
            let within = steps.iter().any(|step| !matches!(step, Step::Keys(_)));
            if table.columns[column].sql_type.oid == Oid::JSONB && !within {
                let key = self.json_key(&subscript, scope).map_err(|error| self.resolver.at(first.span, error))?;
                match steps.last_mut() {
                    Some(Step::Keys(keys)) => keys.push(key),
                    _ => steps.push(Step::Keys(vec![key])),
                }
                continue;
            }
            let bounds = self.subscript_bounds(&subscript, scope)?;
            match steps.last_mut() {
                Some(Step::Element(all)) => all.push(bounds),
                _ => steps.push(Step::Element(vec![bounds])),
            }
        }
        Ok(Place { column, steps, span: first.span })
    }

    /// The column's value once a part of it is assigned; `before` is its value until then.
    pub(in crate::bind) fn assign_part(
        &mut self,
        target: &Place,
        before: Expr,
        value: Expr,
        column: &str,
    ) -> SqlResult<Expr> {
        if matches!(value, Expr::Default) {
            let what =
                if matches!(target.steps.last(), Some(Step::Field(_))) { "a subfield" } else { "an array element" };
            return Err(SqlError::new(SqlState::FeatureNotSupported, format!("cannot set {what} to DEFAULT")));
        }
        let whole = before.sql_type();
        // What a domain demands is asked once all parts are in their places.
        let before = match before {
            Expr::Call { function, mut args, .. } if std::ptr::eq(function, functions::domain_check()) => {
                args.swap_remove(0)
            }
            other => other,
        };
        let changed = self.assign_inside(&target.steps, before, value, column);
        let changed = changed.map_err(|error| self.resolver.at(target.span, error))?;
        let is_checked = whole.domain == Oid::INVALID || changed.sql_type().domain != Oid::INVALID;
        Ok(if is_checked { changed } else { self.resolver.checked(changed, whole, types::CastContext::Assignment) })
    }

    /// The type of what a target names, if there is such a thing.
    pub(super) fn type_of_part(&self, target: &Place, table: &TableDescriptor) -> Option<SqlType> {
        let mut sql_type = table.columns[target.column].sql_type;
        for step in &target.steps {
            sql_type = match step {
                Step::Field(name) => self.shape_of_type(sql_type)?.iter().find(|(known, _)| known == name)?.1,
                Step::Element(bounds) if bounds.iter().any(|(_, upper)| upper.is_some()) => sql_type.base(),
                Step::Element(_) => sql_type.element()?,
                Step::Keys(_) => SqlType::new(Oid::JSONB),
                Step::Key(_) => SqlType::new(Oid::TEXT),
            };
        }
        Some(sql_type)
    }

    fn assign_inside(&mut self, steps: &[Step], before: Expr, value: Expr, name: &str) -> SqlResult<Expr> {
        let sql_type = before.sql_type();
        let Some((step, rest)) = steps.split_first() else { return self.assign_at_end(value, sql_type, name) };
        let changed = match step {
            Step::Field(field) => self.assign_field(field, rest, before, value, name)?,
            Step::Element(bounds) => self.assign_element(bounds, rest, before, value, name)?,
            Step::Keys(keys) => self.assign_json(keys, before, value, name)?,
            Step::Key(key) => {
                let value = match rest {
                    [] => self.element_value(value, SqlType::new(Oid::TEXT), name)?,
                    _ => self.assign_inside(rest, key.clone(), value, name)?,
                };
                let args = vec![before, value, key.clone()];
                Expr::Call { function: functions::hstore_assign(), args, sql_type: sql_type.base() }
            }
        };
        if sql_type.domain == Oid::INVALID {
            return Ok(changed);
        }
        Ok(self.resolver.checked(changed, sql_type, types::CastContext::Assignment))
    }

    fn assign_at_end(&mut self, value: Expr, target: SqlType, name: &str) -> SqlResult<Expr> {
        let from = value.sql_type();
        let allowed = from.oid == Oid::UNKNOWN
            || functions::cast::cast_context(from.oid, target.oid)
                .is_some_and(|needed| needed <= types::CastContext::Assignment);
        if allowed {
            return self.coerce(value, target, types::CastContext::Assignment);
        }
        let (target, from) = (type_name(target), type_name(from));
        let message = format!("subfield \"{name}\" is of type {target} but expression is of type {from}");
        Err(SqlError::new(SqlState::DatatypeMismatch, message)
            .with_hint("You will need to rewrite or cast the expression."))
    }

    fn assign_field(&mut self, field: &str, rest: &[Step], before: Expr, value: Expr, name: &str) -> SqlResult<Expr> {
        let sql_type = before.sql_type();
        let shown = type_name(sql_type);
        let Some(shape) = self.shape_of_type(sql_type).filter(|_| sql_type.oid.is_row()) else {
            let message = format!(
                "cannot assign to field \"{field}\" of column \"{name}\" because its type {shown} is not a composite type"
            );
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        };
        let Some(at) = shape.iter().position(|(known, _)| known == field) else {
            let message = format!(
                "cannot assign to field \"{field}\" of column \"{name}\" because there is no such column in data type {shown}"
            );
            return Err(SqlError::new(SqlState::UndefinedColumn, message));
        };
        let inside = field_at(before.clone(), at, shape[at].1)?;
        let value = self.assign_inside(rest, inside, value, field)?;
        let args = vec![before, constant(Datum::Int4(at as i32)), value, constant(Datum::Oid(sql_type.oid.0))];
        Ok(Expr::Call { function: functions::record_assign(), args, sql_type: sql_type.base() })
    }

    fn assign_element(
        &mut self,
        bounds: &[Bounds],
        rest: &[Step],
        before: Expr,
        value: Expr,
        name: &str,
    ) -> SqlResult<Expr> {
        let sql_type = before.sql_type();
        if let (None, Some(part)) = (sql_type.element(), functions::subscript_type(sql_type.oid))
            && sql_type.oid != Oid::NAME
        {
            let value = self.element_value(value, SqlType::new(part), name)?;
            return assign_to_shape(bounds, before, value);
        }
        let Some(element) = sql_type.element() else {
            let message =
                format!("cannot subscript type {} because it does not support subscripting", type_name(sql_type));
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        };
        let slice = bounds.iter().any(|(_, upper)| upper.is_some());
        let target = if slice { sql_type.base() } else { element };
        let value = match rest {
            [] => self.element_value(value, target, name)?,
            _ => {
                let inside =
                    Expr::Subscript { array: Box::new(before.clone()), indexes: bounds.to_vec(), sql_type: target };
                self.assign_inside(rest, inside, value, name)?
            }
        };
        let mut args = vec![before, value, constant(Datum::Oid(element.oid.0)), constant(Datum::Bool(slice))];
        for (lower, upper) in bounds {
            // In a slice, a plain index n means 1:n.
            let (lower, upper) = match upper {
                None if slice => (Some(constant(Datum::Int4(1))), lower.clone()),
                None => (lower.clone(), None),
                Some(upper) => (lower.clone(), upper.clone()),
            };
            for bound in [lower, upper] {
                args.push(constant(Datum::Bool(bound.is_some())));
                args.push(bound.unwrap_or_else(|| constant(Datum::Int4(0))));
            }
        }
        Ok(Expr::Call { function: functions::array_assign(), args, sql_type: sql_type.base() })
    }

    fn assign_json(&mut self, keys: &[(Expr, bool)], before: Expr, value: Expr, name: &str) -> SqlResult<Expr> {
        let sql_type = before.sql_type();
        let value = self.element_value(value, SqlType::new(Oid::JSONB), name)?;
        let is_array = keys.first().is_some_and(|(_, is_number)| *is_number);
        let mut args = vec![before, value, constant(Datum::Bool(is_array))];
        args.extend(keys.iter().map(|(key, _)| key.clone()));
        Ok(Expr::Call { function: functions::json_assign(), args, sql_type: sql_type.base() })
    }

    fn element_value(&mut self, value: Expr, target: SqlType, name: &str) -> SqlResult<Expr> {
        let from = value.sql_type();
        self.coerce(value, target, types::CastContext::Assignment).map_err(|error| {
            if error.state() != SqlState::DatatypeMismatch {
                return error;
            }
            let (target, from) = (type_name(target), type_name(from));
            let message =
                format!("subscripted assignment to \"{name}\" requires type {target} but expression is of type {from}");
            SqlError::new(SqlState::DatatypeMismatch, message)
                .with_hint("You will need to rewrite or cast the expression.")
        })
    }
}

/// A point, line, segment or box with another part.
fn assign_to_shape(bounds: &[Bounds], before: Expr, value: Expr) -> SqlResult<Expr> {
    let at = match bounds {
        [(Some(at), None)] => at.clone(),
        [(_, Some(_)), ..] => {
            let message = "slices of fixed-length arrays not implemented";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        _ => return Err(SqlError::new(SqlState::ArraySubscriptError, "wrong number of array subscripts")),
    };
    let sql_type = before.sql_type().base();
    Ok(Expr::Call { function: functions::shape_assign(), args: vec![before, value, at], sql_type })
}

fn constant(value: Datum) -> Expr {
    let oid = match value {
        Datum::Bool(_) => Oid::BOOL,
        Datum::Oid(_) => Oid::OID,
        _ => Oid::INT4,
    };
    Expr::Constant { value, sql_type: SqlType::new(oid) }
}
