//! The functions and the predicate of SQL/JSON. They are bound as calls whose first argument lists their options.

use functions::sql_json::Options;
use plan::Expr;
use types::{Datum, Oid, SqlType};

use crate::{
    constant::{Label, constant, type_shown},
    expression::Writer,
};

pub(super) struct JsonCall<'e> {
    whole: &'e Expr,
    form: &'static str,
    options: Options<'e>,
    args: &'e [Expr],
    returning: SqlType,
}

impl<'e> JsonCall<'e> {
    pub(super) fn of(whole: &'e Expr) -> Option<Self> {
        // The RETURNING of a constructor is bound as a cast.
        let (call, is_cast) = match whole {
            Expr::Cast { input, context: types::CastContext::Explicit, .. } => (&**input, true),
            _ => (whole, false),
        };
        let Expr::Call { function, args, .. } = call else { return None };
        let form = function.name.strip_prefix("sql_json_")?;
        let [Expr::Constant { value: Datum::Text(words), .. }, args @ ..] = &args[..] else { return None };
        (!is_cast || matches!(form, "array" | "object" | "serialize")).then(|| Self {
            whole,
            form,
            options: Options(words),
            args,
            returning: whole.sql_type(),
        })
    }

    /// Answers false, with nothing written, if the call has no such syntax.
    pub(super) fn write(&self, out: &mut Writer<'_>) -> bool {
        let unique = if self.options.has("unique") { " WITH UNIQUE KEYS" } else { "" };
        match (self.form, self.args) {
            ("is", [value]) => {
                out.push("(");
                out.operand(value, true, self.whole);
                let kind = ["scalar", "array", "object"].into_iter().find(|kind| self.options.has(kind));
                out.push(&format!(
                    " IS JSON{}{unique})",
                    kind.map(|kind| format!(" {}", kind.to_uppercase())).unwrap_or_default()
                ));
            }
            ("scalar", _) => out.named("JSON_SCALAR", self.args),
            ("parse", [value]) => {
                out.push("JSON(");
                out.expr(value, true);
                out.push(&format!("{unique})"));
            }
            ("array" | "object" | "serialize", _) => return self.constructor(unique, out),
            ("exists" | "query" | "value", _) => return self.path_call(out),
            _ => return false,
        }
        true
    }

    fn constructor(&self, unique: &str, out: &mut Writer<'_>) -> bool {
        let returning = format!("RETURNING {})", type_shown(self.returning));
        if self.options.has("elements") {
            let [Expr::Subquery { query, .. }] = self.args else { return false };
            let Some(shown) = &query.shown else { return false };
            out.push(&format!("JSON_ARRAY({shown} {returning}"));
            return true;
        }
        out.push(&format!("JSON_{}(", self.form.to_uppercase()));
        for (at, arg) in self.args.iter().enumerate() {
            out.push(match at {
                0 => "",
                _ if self.form == "object" && at % 2 == 1 => " : ",
                _ => ", ",
            });
            unlabelled(arg, out);
        }
        if !self.args.is_empty() {
            let nulls = match (self.form, self.options.has("strict")) {
                ("object", true) => " ABSENT ON NULL",
                ("array", false) => " NULL ON NULL",
                _ => "",
            };
            out.push(&format!("{nulls}{unique} "));
        }
        out.push(&returning);
        true
    }

    fn path_call(&self, out: &mut Writer<'_>) -> bool {
        let [document, path, variables, on_empty, on_error] = self.args else { return false };
        let Some(variables) = passed(variables) else { return false };
        out.push(&format!("JSON_{}(", self.form.to_uppercase()));
        out.expr(document, true);
        out.push(", ");
        unlabelled(path, out);
        for (at, (name, value)) in variables.into_iter().enumerate() {
            out.push(if at == 0 { " PASSING " } else { ", " });
            out.expr(value, true);
            out.push(&format!(" AS {}", types::quote::quote_identifier(name)));
        }
        if self.form != "exists" {
            out.push(&format!(" RETURNING {}", type_shown(self.returning)));
        }
        if self.form == "query" {
            out.push(match () {
                () if self.options.has("wrapper") => " WITH UNCONDITIONAL WRAPPER",
                () if self.options.has("conditional_wrapper") => " WITH CONDITIONAL WRAPPER",
                () => " WITHOUT WRAPPER",
            });
            out.push(if self.options.has("omit_quotes") { " OMIT QUOTES" } else { " KEEP QUOTES" });
        }
        self.behavior(on_empty, "error_on_empty", " ON EMPTY", out);
        self.behavior(on_error, "error_on_error", " ON ERROR", out);
        out.push(")");
        true
    }

    fn behavior(&self, mut value: &Expr, fails: &str, case: &str, out: &mut Writer<'_>) {
        // The clause itself converts the value to the returned type.
        if let Expr::Call { function, args, .. } = value
            && std::ptr::eq(*function, functions::domain_check())
        {
            value = &args[0];
        }
        if let Expr::Cast { input, .. } = value {
            value = input;
        }
        match (self.form, value) {
            _ if self.options.has(fails) => out.push(" ERROR"),
            ("exists", Expr::Constant { value: Datum::Bool(false), .. }) => return,
            ("exists", _) => out.push(if value.is_null() { " UNKNOWN" } else { " TRUE" }),
            _ if value.is_null() => return,
            _ => {
                out.push(" DEFAULT ");
                out.expr(value, true);
            }
        }
        out.push(case);
    }
}

/// The names and values of PASSING.
fn passed(variables: &Expr) -> Option<Vec<(&str, &Expr)>> {
    match variables {
        Expr::Constant { value: Datum::Jsonb(object), .. } if &object[..] == "{}" => Some(Vec::new()),
        Expr::Call { function, args, .. } if function.name == "jsonb_build_object" => args
            .chunks(2)
            .map(|pair| match pair {
                [Expr::Constant { value: Datum::Text(name), .. }, value] => Some((&name[..], value)),
                _ => None,
            })
            .collect(),
        _ => None,
    }
}

/// A literal gets its type from its place.
fn unlabelled(expr: &Expr, out: &mut Writer<'_>) {
    match expr {
        Expr::Constant { value, sql_type } if matches!(sql_type.oid, Oid::TEXT | Oid::JSONPATH) => {
            constant(value, *sql_type, Label::Never, out.format, &mut out.out)
        }
        _ => out.expr(expr, true),
    }
}
