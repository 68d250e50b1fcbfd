//! The functions of SQL/JSON: [as the parser writes them](parser::SQL_JSON), or called with nothing but arguments.
//!
//! A call that is bound to be shown keeps the parser's arguments, so that its text means the same when it is read again.

use functions::sql_json::{self, Options};
use parser::SQL_JSON;
use plan::Expr;
use resolver::data_types::type_name;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Category, Datum, Oid, SqlType};

use crate::bind::Binder;

fn constant(value: Datum, oid: Oid) -> Expr {
    Expr::Constant { value, sql_type: SqlType::new(oid) }
}

fn text(text: &str) -> Expr {
    constant(Datum::text(text), Oid::TEXT)
}

/// The form that a call with so many arguments is, if any.
pub(super) fn form_of(name: &str, count: usize) -> Option<&str> {
    let fits = |form: &&str| match *form {
        "array" => count > 0,
        "object" => count % 2 == 1,
        "column" | "exists" | "query" | "value" => count == 6,
        "arrayagg" | "is" | "objectagg" | "parse" | "scalar" | "serialize" => count == 2,
        _ => false,
    };
    let is_plain = |form: &&str| {
        matches!((*form, count), ("array", _) | ("exists" | "query" | "value", 2) | ("scalar" | "serialize", 1))
    };
    name.strip_prefix(SQL_JSON).filter(fits).or_else(|| name.strip_prefix("json_").filter(is_plain))
}

/// The arguments of a plain call as the parser would have written them.
fn with_defaults(form: &str, mut args: Vec<Expr>) -> Vec<Expr> {
    args.insert(0, text(if form == "array" { "strict" } else { "" }));
    let usual = match form {
        "exists" => constant(Datum::Bool(false), Oid::BOOL),
        "query" => constant(Datum::Null, Oid::JSONB),
        "value" => constant(Datum::Null, Oid::TEXT),
        _ => return args,
    };
    args.extend([constant(Datum::Jsonb("{}".into()), Oid::JSONB), usual.clone(), usual]);
    args
}

impl Binder<'_> {
    pub(super) fn sql_json(&mut self, name: &str, form: &str, args: Vec<Expr>) -> SqlResult<Expr> {
        let mut args = if name.starts_with(SQL_JSON) { args } else { with_defaults(form, args) };
        if matches!(form, "column" | "exists" | "query" | "value") {
            return self.json_path_call(form, args);
        }
        args = args.into_iter().map(|arg| self.known_type(arg)).collect::<SqlResult<_>>()?;
        let result = match form {
            "array" | "object" if args.iter().any(|arg| arg.sql_type().oid == Oid::JSONB) => Oid::JSONB,
            "is" => Oid::BOOL,
            "serialize" => Oid::TEXT,
            _ => Oid::JSON,
        };
        if !matches!(form, "array" | "object" | "scalar") {
            check_json_text(args[1].sql_type())?;
        }
        let (function, sql_type) = (sql_json::function(form, false)?, SqlType::new(result));
        if self.keeps_conversions || !matches!(form, "array" | "object" | "scalar") {
            return Ok(Expr::Call { function, args, sql_type });
        }
        // `to_json` knows the names of a row's fields.
        let is_value = |at: usize| at > 0 && (form != "object" || at.is_multiple_of(2));
        let args = args
            .into_iter()
            .enumerate()
            .map(|(at, arg)| if is_value(at) { self.call("to_json", vec![arg]) } else { Ok(arg) });
        let call = Expr::Call { function, args: args.collect::<SqlResult<_>>()?, sql_type: SqlType::new(Oid::JSON) };
        self.coerce(call, sql_type, CastContext::Explicit)
    }

    fn json_path_call(&mut self, form: &str, given: Vec<Expr>) -> SqlResult<Expr> {
        let sql_type =
            if form == "exists" { SqlType::new(Oid::BOOL) } else { self.known_type(given[4].clone())?.sql_type() };
        if sql_type.oid.category().is_some_and(|(category, _)| category == Category::Pseudo) {
            return Err(SqlError::unsupported("returning pseudo-types in SQL/JSON functions"));
        }
        let types =
            [Oid::TEXT, Oid::JSONB, Oid::JSONPATH, Oid::JSONB].map(SqlType::new).into_iter().chain([sql_type; 2]);
        let args = given.into_iter().zip(types).map(|(arg, of)| self.coerce(arg, of, CastContext::Explicit));
        let mut args = args.collect::<SqlResult<Vec<_>>>()?;
        let is_formatted = matches!(&args[0], Expr::Constant { value: Datum::Text(words), .. } if Options(words).has("formatted"))
            || matches!(sql_type.oid, Oid::JSON | Oid::JSONB)
            || sql_type.oid.is_row()
            || sql_type.element().is_some();
        let form = match form {
            "column" if !self.keeps_conversions => {
                if is_formatted {
                    "query"
                } else {
                    "value"
                }
            }
            form => form,
        };
        let needs_session =
            sql_type.declared().is_user_defined() || !functions::builtin::is_steady_conversion(Oid::TEXT, sql_type.oid);
        let function = sql_json::function(form, needs_session && !self.keeps_conversions)?;
        if self.keeps_conversions {
            return Ok(Expr::Call { function, args, sql_type });
        }
        // A domain checks a default only if it is used.
        for default in &mut args[4..] {
            while let Expr::Call { function, args, .. } = default
                && std::ptr::eq(*function, functions::domain_check())
            {
                *default = args.swap_remove(0);
            }
        }
        let oid = |oid: Oid| constant(Datum::Oid(oid.0), Oid::OID);
        args.extend([oid(sql_type.oid), constant(Datum::Int4(sql_type.modifier), Oid::INT4), oid(sql_type.domain)]);
        Ok(Expr::Call { function, args, sql_type })
    }
}

fn check_json_text(sql_type: SqlType) -> SqlResult<()> {
    if matches!(sql_type.oid, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME | Oid::BYTEA | Oid::JSON | Oid::JSONB)
    {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DatatypeMismatch, format!("cannot use type {} as JSON", type_name(sql_type))))
}
