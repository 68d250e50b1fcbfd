//! Expressions.

use functions::{Function, shown};
use plan::{Expr, SubqueryKind, same::same};
use types::{CastContext, Datum, FormatSettings, Oid, SqlType};

use crate::{
    constant::{Label, constant, type_shown},
    simple::is_simple,
    sql_json::JsonCall,
};

/// Columns that a step of CASE is moved to the right.
const INDENT: usize = 4;

/// How what an expression reads is written.
pub(crate) trait Names {
    /// A column of the row.
    fn column(&self, index: usize) -> String;
    /// A column of an enclosing row.
    fn outer(&self, depth: usize, index: usize) -> String;
    /// A parameter.
    fn parameter(&self, index: usize) -> String {
        format!("${}", index + 1)
    }
    /// A field of the row that a parameter holds; `None` if it has no name.
    fn field(&self, parameter: usize, position: usize) -> Option<String> {
        let _ = (parameter, position);
        None
    }
    /// The name of the relation whose row these columns are.
    fn whole_row(&self, columns: &[Expr]) -> Option<String> {
        let _ = columns;
        None
    }
    /// The name of a field of a row.
    fn field_of(&self, row: &Expr, position: usize) -> Option<String> {
        let _ = (row, position);
        None
    }
    /// The name of a column that stands for the columns that a join merges.
    fn merged(&self, expr: &Expr) -> Option<String> {
        let _ = expr;
        None
    }
}

/// Text under construction.
pub(crate) struct Writer<'a> {
    names: &'a dyn Names,
    pretty: bool,
    pub(super) format: &'a FormatSettings,
    /// How far lines are moved to the right.
    indent: usize,
    /// There was something that has no text here.
    incomplete: bool,
    pub(super) out: String,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(names: &'a dyn Names, pretty: bool, format: &'a FormatSettings, indent: usize) -> Self {
        Self { names, pretty, format, indent, incomplete: false, out: String::new() }
    }

    /// The text; `None` if something in it could not be written.
    pub(crate) fn finish(self) -> Option<String> {
        (!self.incomplete).then_some(self.out)
    }

    pub(super) fn push(&mut self, text: &str) {
        self.out.push_str(text);
    }

    /// An expression that stands alone: `t.*` has its type, so that nobody takes it for a list of columns.
    pub(crate) fn alone(&mut self, expr: &Expr, implicit: bool) {
        self.expr(expr, implicit);
        if self.relation_of(expr).is_some() {
            let sql_type = expr.sql_type();
            self.push("::");
            self.push(&if sql_type.oid == Oid::RECORD { "record".to_owned() } else { type_shown(sql_type) });
        }
    }

    /// The relation whose row an expression is.
    fn relation_of(&self, expr: &Expr) -> Option<String> {
        match expr {
            Expr::Coalesce { args, .. } => match args.as_slice() {
                [Expr::Row(columns)] => self.names.whole_row(columns),
                _ => None,
            },
            // The row of an outer join without a match is NULL itself.
            Expr::Case { branches, otherwise, .. } => match branches.as_slice() {
                [(Expr::And(_), missing)] if missing.is_null() => self.relation_of(otherwise),
                _ => None,
            },
            _ => None,
        }
    }

    /// An expression. With `implicit`, conversions are shown that nobody asked for.
    pub(crate) fn expr(&mut self, expr: &Expr, implicit: bool) {
        if let Some(relation) = self.relation_of(expr) {
            return self.push(&format!("{relation}.*"));
        }
        if JsonCall::of(expr).is_some_and(|call| call.write(self)) {
            return;
        }
        match expr {
            Expr::Column { index, .. } => self.push(&self.names.column(*index)),
            Expr::Outer { depth, index, .. } => self.push(&self.names.outer(*depth, *index)),
            Expr::Parameter { index, .. } => {
                let name = self.names.parameter(*index);
                self.push(&name);
            }
            Expr::Constant { value, sql_type } => {
                constant(value, *sql_type, Label::Needed, self.format, &mut self.out);
            }
            Expr::Call { function, args, .. } => match self.field_of_parameter(function, args) {
                Some(field) => self.push(&field),
                None => self.call(expr, function, args),
            },
            Expr::Cast { input, sql_type, context } => {
                if let Some(name) = self.names.merged(expr) {
                    self.push(&name);
                } else if *context == CastContext::Explicit || implicit {
                    self.conversion(expr, input, *sql_type);
                } else {
                    self.operand(input, false, expr);
                }
            }
            Expr::And(args) => self.logic(expr, args, " AND "),
            Expr::Or(args) => self.logic(expr, args, " OR "),
            Expr::Not(input) if between(input).is_some() => self.not_between(expr, input),
            Expr::Not(input) => self.bracketed(|writer| {
                writer.push("NOT ");
                writer.operand(input, false, expr);
            }),
            Expr::IsNull { input, negated } => self.bracketed(|writer| {
                writer.operand(input, true, expr);
                writer.push(if *negated { " IS NOT NULL" } else { " IS NULL" });
            }),
            Expr::IsBool { input, expected, negated } => self.is_bool(expr, input, *expected, *negated),
            Expr::IsDistinct { left, right, negated, .. } => self.distinct(expr, left, right, *negated),
            Expr::Case { branches, otherwise, .. } => match null_if(branches, otherwise) {
                Some(args) => self.named("NULLIF", args),
                None => self.case(branches, otherwise),
            },
            Expr::Coalesce { args, sql_type } => self.coalesce(expr, args, *sql_type),
            Expr::InList { input, list, negated, .. } => self.in_list(expr, input, list, *negated),
            Expr::Quantified { input, array, operator, all } => self.quantified(expr, input, operator, *all, array),
            Expr::Array { elements, sql_type } => self.array(elements, *sql_type),
            Expr::Subscript { array, indexes, .. } => self.subscript(array, indexes),
            Expr::Row(items) => self.row(items),
            Expr::Routine(call) => self.named(&call.shown, &call.args[..call.given]),
            Expr::Subquery { kind, query, .. } => match &query.shown {
                Some(shown) => self.subquery(kind, shown),
                None => self.incomplete = true,
            },
            Expr::Default => self.incomplete = true,
        }
    }

    fn is_bool(&mut self, expr: &Expr, input: &Expr, expected: Option<bool>, negated: bool) {
        self.bracketed(|writer| {
            writer.operand(input, false, expr);
            writer.push(if negated { " IS NOT " } else { " IS " });
            writer.push(match expected {
                Some(true) => "TRUE",
                Some(false) => "FALSE",
                None => "UNKNOWN",
            });
        });
    }

    fn row(&mut self, items: &[Expr]) {
        self.push("ROW(");
        for (at, item) in items.iter().enumerate() {
            self.push(if at > 0 { ", " } else { "" });
            self.alone(item, true);
        }
        self.push(")");
    }

    /// COALESCE, and what is bound as one: a merged column of USING, and a row with a type.
    fn coalesce(&mut self, expr: &Expr, args: &[Expr], sql_type: SqlType) {
        match (self.names.merged(expr), args) {
            (Some(name), _) => self.push(&name),
            (None, [row @ Expr::Row(_)]) => {
                self.expr(row, false);
                if sql_type.oid != Oid::RECORD {
                    self.push("::");
                    self.push(&type_shown(sql_type));
                }
            }
            (None, args) => self.named("COALESCE", args),
        }
    }

    fn field_of_parameter(&self, function: &Function, args: &[Expr]) -> Option<String> {
        let [Expr::Parameter { index, .. }, Expr::Constant { value: Datum::Int4(position), .. }] = args else {
            return None;
        };
        let is_field = std::ptr::eq(function, functions::record_field());
        self.names.field(*index, usize::try_from(*position).ok().filter(|_| is_field)?)
    }

    /// An operand, in brackets where the pretty form needs them; the plain form has brackets around every operation.
    pub(super) fn operand(&mut self, expr: &Expr, implicit: bool, parent: &Expr) {
        let brackets = self.pretty && !is_simple(expr, parent);
        self.push(if brackets { "(" } else { "" });
        self.expr(expr, implicit);
        self.push(if brackets { ")" } else { "" });
    }

    /// An operation.
    pub(super) fn bracketed(&mut self, write: impl FnOnce(&mut Self)) {
        self.push(if self.pretty { "" } else { "(" });
        write(self);
        self.push(if self.pretty { "" } else { ")" });
    }

    fn list(&mut self, items: &[Expr]) {
        for (at, item) in items.iter().enumerate() {
            self.push(if at > 0 { ", " } else { "" });
            self.expr(item, true);
        }
    }

    pub(super) fn named(&mut self, name: &str, args: &[Expr]) {
        self.push(name);
        self.push("(");
        self.list(args);
        self.push(")");
    }

    /// `(row).field`
    fn field(&mut self, function: &Function, args: &[Expr]) -> Option<()> {
        let [row, Expr::Constant { value: Datum::Int4(position), .. }] = args else { return None };
        if !std::ptr::eq(function, functions::record_field()) {
            return None;
        }
        let name = self.names.field_of(row, usize::try_from(*position).ok()?)?;
        let bare = matches!(row, Expr::Call { function, .. } if std::ptr::eq(*function, functions::record_field()));
        self.push(if bare { "" } else { "(" });
        self.expr(row, true);
        self.push(if bare { "." } else { ")." });
        self.push(&types::quote::quote_identifier(&name));
        Some(())
    }

    fn call(&mut self, expr: &Expr, function: &Function, args: &[Expr]) {
        if self.field(function, args).is_some() {
            return;
        }
        if let [value, _, Expr::Constant { value: Datum::Bool(explicit), .. }] = args
            && std::ptr::eq(function, functions::domain_check())
        {
            // A domain of limited length says the length itself.
            let value = match value {
                Expr::Cast { input, sql_type, .. } if *sql_type == expr.sql_type().base() => input,
                value => value,
            };
            return match explicit {
                true => self.conversion(expr, value, expr.sql_type()),
                false => self.expr(value, true),
            };
        }
        // What the binder has added is not said.
        let args = if functions::is_enum_support(function) { &args[..function.args.len()] } else { args };
        match (function.operator.map(|_| shown::operator(function, self.format)), args) {
            (Some(symbol), [left, right]) => self.bracketed(|writer| {
                writer.operand(left, true, expr);
                writer.push(&format!(" {symbol} "));
                writer.operand(right, true, expr);
            }),
            (Some(symbol), [input]) => self.bracketed(|writer| {
                writer.push(&format!("{symbol} "));
                writer.operand(input, true, expr);
            }),
            (_, [row, ..]) if std::ptr::eq(function, functions::record_project()) => {
                self.conversion(expr, row, expr.sql_type())
            }
            _ if self.worded_call(expr, function.name, args) => {}
            _ => self.named(&shown::function(function, self.format), args),
        }
    }

    /// `input::type`
    fn conversion(&mut self, expr: &Expr, input: &Expr, to: SqlType) {
        match input {
            // A value of a domain's base type becomes one of the domain.
            Expr::Constant { value, sql_type }
                if sql_type.oid == to.oid && sql_type.modifier < 0 && to.domain == Oid::INVALID =>
            {
                constant(value, *sql_type, Label::Never, self.format, &mut self.out);
            }
            _ => self.bracketed(|writer| writer.operand(input, false, expr)),
        }
        self.push("::");
        self.push(&type_shown(to));
    }

    fn logic(&mut self, expr: &Expr, args: &[Expr], word: &str) {
        self.bracketed(|writer| {
            for (at, arg) in args.iter().enumerate() {
                writer.push(if at > 0 { word } else { "" });
                writer.operand(arg, false, expr);
            }
        });
    }

    /// NOT BETWEEN: below or above.
    fn not_between(&mut self, expr: &Expr, input: &Expr) {
        let Some((tested, low, high)) = between(input) else { return };
        self.bracketed(|writer| {
            for (bound, symbol, word) in [(low, " < ", ""), (high, " > ", " OR ")] {
                writer.push(word);
                writer.bracketed(|writer| {
                    writer.operand(tested, true, expr);
                    writer.push(symbol);
                    writer.operand(bound, true, expr);
                });
            }
        });
    }

    fn distinct(&mut self, expr: &Expr, left: &Expr, right: &Expr, negated: bool) {
        let write = |writer: &mut Self| {
            writer.bracketed(|writer| {
                writer.operand(left, true, expr);
                writer.push(" IS DISTINCT FROM ");
                writer.operand(right, true, expr);
            });
        };
        if !negated {
            return write(self);
        }
        self.bracketed(|writer| {
            writer.push("NOT ");
            write(writer);
        });
    }

    /// A line of its own for each step. What is tested against an operand is a row of both.
    fn case(&mut self, branches: &[(Expr, Expr)], otherwise: &Expr) {
        self.line("CASE");
        if let Some((Expr::Row(tested), _)) = branches.first() {
            self.push(" ");
            tested.iter().take(1).for_each(|operand| self.expr(operand, true));
        }
        self.indent += INDENT;
        for (when, then) in branches {
            self.line("WHEN ");
            match when {
                Expr::Row(tested) => tested.iter().skip(1).for_each(|value| self.expr(value, false)),
                condition => self.expr(condition, false),
            }
            self.push(" THEN ");
            self.expr(then, true);
        }
        self.line("ELSE ");
        self.expr(otherwise, true);
        self.indent -= INDENT;
        self.line("END");
    }

    fn line(&mut self, text: &str) {
        self.out.truncate(self.out.trim_end_matches(' ').len());
        self.push("\n");
        self.push(&" ".repeat(self.indent));
        self.push(text);
    }

    fn quantified(&mut self, expr: &Expr, input: &Expr, operator: &Function, all: bool, array: &Expr) {
        self.bracketed(|writer| {
            writer.operand(input, true, expr);
            let symbol = shown::operator(operator, writer.format);
            writer.push(&format!(" {symbol} {} (", if all { "ALL" } else { "ANY" }));
            writer.operand(array, true, expr);
            // With its type nobody takes it for a subquery that answers several values.
            if matches!(array, Expr::Subquery { kind: SubqueryKind::Scalar, .. }) {
                writer.push("::");
                writer.push(&type_shown(array.sql_type()));
            }
            writer.push(")");
        });
    }

    /// IN over a list is `= ANY` over an array, NOT IN is `<> ALL`; one element is compared with.
    fn in_list(&mut self, expr: &Expr, input: &Expr, list: &[Expr], negated: bool) {
        let (symbol, word) = if negated { ("<>", "ALL") } else { ("=", "ANY") };
        self.bracketed(|writer| {
            writer.operand(input, true, expr);
            if let [only] = list {
                writer.push(&format!(" {symbol} "));
                return writer.operand(only, true, expr);
            }
            writer.push(&format!(" {symbol} {word} ("));
            match input {
                // Strings are compared as text, but written in the column's own type.
                Expr::Cast { input, sql_type, context: CastContext::Implicit }
                    if sql_type.oid == Oid::TEXT && input.sql_type().oid == Oid::VARCHAR =>
                {
                    writer.bracketed_array(list, input.sql_type().oid);
                }
                _ => {
                    writer.push("ARRAY[");
                    writer.list(list);
                    writer.push("]");
                }
            }
            writer.push(")");
        });
    }

    /// An array of constants of one type, converted to text[].
    fn bracketed_array(&mut self, list: &[Expr], element: Oid) {
        self.push(if self.pretty { "" } else { "(" });
        self.push("ARRAY[");
        for (at, item) in list.iter().enumerate() {
            self.push(if at > 0 { ", " } else { "" });
            let bare = match item {
                Expr::Cast { input, context: CastContext::Implicit, .. } => input,
                other => other,
            };
            match bare {
                Expr::Constant { value, .. } => {
                    constant(value, SqlType::new(element), Label::Needed, self.format, &mut self.out);
                }
                other => self.expr(other, true),
            }
        }
        self.push("]");
        self.push(if self.pretty { "" } else { ")" });
        self.push("::text[]");
    }

    fn array(&mut self, elements: &[Expr], sql_type: SqlType) {
        self.push("ARRAY[");
        self.list(elements);
        self.push("]");
        if elements.is_empty() {
            self.push("::");
            self.push(&types::type_names::format_type(sql_type));
        }
    }

    fn subquery(&mut self, kind: &SubqueryKind, shown: &str) {
        let (inputs, words) = match kind {
            SubqueryKind::Scalar => return self.push(&format!("({shown})")),
            SubqueryKind::Array => return self.push(&format!("ARRAY({shown})")),
            SubqueryKind::Exists => return self.push(&format!("(EXISTS ({shown}))")),
            SubqueryKind::Any { inputs, operators } => match operators.first().and_then(|first| first.operator) {
                Some("=") => (inputs, " IN ".to_owned()),
                symbol => (inputs, format!(" {} ANY ", symbol.unwrap_or_default())),
            },
            SubqueryKind::All { inputs, operators } => {
                let symbol = operators.first().and_then(|first| first.operator);
                (inputs, format!(" {} ALL ", symbol.unwrap_or_default()))
            }
        };
        self.push("(");
        self.inputs(inputs);
        self.push(&format!("{words}({shown}))"));
    }

    /// Left operands of a subquery; several are a row.
    fn inputs(&mut self, inputs: &[Expr]) {
        match inputs {
            [only] => self.expr(only, true),
            _ => {
                self.push("(");
                self.list(inputs);
                self.push(")");
            }
        }
    }

    fn subscript(&mut self, array: &Expr, indexes: &[(Option<Expr>, Option<Option<Expr>>)]) {
        let brackets = !matches!(array, Expr::Column { .. });
        self.push(if brackets { "(" } else { "" });
        self.expr(array, true);
        self.push(if brackets { ")" } else { "" });
        for (lower, upper) in indexes {
            self.push("[");
            if let Some(lower) = lower {
                self.expr(lower, false);
            }
            if let Some(upper) = upper {
                self.push(":");
                if let Some(upper) = upper {
                    self.expr(upper, false);
                }
            }
            self.push("]");
        }
    }
}

/// What BETWEEN tests and its bounds.
pub(super) fn between(expr: &Expr) -> Option<(&Expr, &Expr, &Expr)> {
    let Expr::And(args) = expr else { return None };
    let [low, high] = &args[..] else { return None };
    let (tested, low) = comparison(low, ">=")?;
    let (again, high) = comparison(high, "<=")?;
    same(tested, again).then_some((tested, low, high))
}

fn comparison<'e>(expr: &'e Expr, symbol: &str) -> Option<(&'e Expr, &'e Expr)> {
    match expr {
        Expr::Call { function, args, .. } if function.operator == Some(symbol) => match &args[..] {
            [left, right] => Some((left, right)),
            _ => None,
        },
        _ => None,
    }
}

/// Arguments of NULLIF, which is a CASE in a plan.
fn null_if<'e>(branches: &'e [(Expr, Expr)], otherwise: &Expr) -> Option<&'e [Expr]> {
    let [(Expr::Call { function, args, .. }, then)] = branches else { return None };
    let equal = function.operator == Some("=") && then.is_null();
    (equal && args.first().is_some_and(|left| same(left, otherwise))).then_some(&args[..])
}
