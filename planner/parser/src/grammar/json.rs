//! The functions and the predicate of SQL/JSON, as [calls with options](crate::SQL_JSON).
//!
//! ```text
//! JSON_VALUE(d, '$.a' RETURNING int ERROR ON ERROR)
//! sql_json_value('error_on_error', d, '$.a', '{}', CAST(NULL AS int), CAST(NULL AS int))
//! ```
//!
//! The last two arguments are the values ON EMPTY and ON ERROR. A call that has nothing but arguments stays an ordinary one, since
//! applications have functions of their own with these names.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{CastKind, DataType, Expr, Function, FunctionArgumentClause, FunctionArguments, Ident, Value},
    tokenizer::{Span, Token},
};

use super::{call, expression::literal, name::Place, xml::folded};
use crate::{SQL_JSON, cursor::Cursor};

/// The names without `json_`. JSON_TABLE writes `json_column` for each of its columns.
const FORMS: [&str; 9] =
    ["array", "arrayagg", "column", "exists", "object", "objectagg", "query", "serialize", "value"];

/// Words that no ordinary list of arguments has.
const CLAUSES: [&[&str]; 10] = [
    &["returning"],
    &["on"],
    &["select"],
    &["as"],
    &["unique"],
    &["format", "json"],
    &["keep", "quotes"],
    &["omit", "quotes"],
    &["with"],
    &["without"],
];

/// A call while it is read.
struct JsonCall {
    span: Span,
    options: Vec<&'static str>,
    args: Vec<Expr>,
}

impl JsonCall {
    fn text(&self, text: impl Into<String>) -> Expr {
        literal(Value::SingleQuotedString(text.into()), self.span)
    }

    fn function(&self, name: &str, args: Vec<Expr>) -> Function {
        call::plain(Ident::with_span(self.span, name), args)
    }

    fn finish(mut self, form: &str) -> Expr {
        let args = [self.text(self.options.join(" "))].into_iter().chain(self.args.drain(..)).collect();
        Expr::Function(self.function(&format!("{SQL_JSON}{form}"), args))
    }
}

fn cast(expr: Expr, data_type: DataType) -> Expr {
    Expr::Cast { kind: CastKind::Cast, expr: Box::new(expr), data_type, format: None }
}

impl Cursor<'_> {
    /// The form that begins here, unless it is an ordinary call.
    pub(crate) fn json_form(&self) -> Option<&'static str> {
        let (Token::Word(word), Token::LParen) = (self.peek()?, self.peek_at(1)?) else { return None };
        let (prefix, rest) = word.value.split_at_checked("json".len()).filter(|_| word.quote_style.is_none())?;
        let form = match rest.strip_prefix('_') {
            _ if !prefix.eq_ignore_ascii_case("json") => return None,
            Some(rest) => FORMS.into_iter().find(|form| form.eq_ignore_ascii_case(rest))?,
            None => rest.is_empty().then_some("parse")?,
        };
        let is_clause = |at: usize| {
            CLAUSES.iter().any(|words| (at..).zip(*words).all(|(at, word)| self.is_word(at, word)))
                && !self.is_word(at + 1, "time")
        };
        let is_pair = |at: usize| match self.peek_at(at - 1) {
            _ if self.peek_at(at) == Some(&Token::Colon) => true,
            Some(Token::LParen | Token::Comma | Token::Period) => false,
            _ => self.is_word(at, "value") && !matches!(self.peek_at(at + 1), Some(Token::Comma | Token::RParen)),
        };
        let is_empty = form == "object" && self.peek_at(2) == Some(&Token::RParen);
        (is_empty || self.has_in_brackets(|at| is_clause(at) || (form.starts_with("object") && is_pair(at))))
            .then_some(form)
    }

    /// Whether a test holds for a token directly inside the brackets behind the next word.
    pub(super) fn has_in_brackets(&self, test: impl Fn(usize) -> bool) -> bool {
        let mut depth = 0_usize;
        for (at, token) in self.rest().iter().enumerate().skip(2) {
            match token.token {
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket if depth == 0 => break,
                Token::RParen | Token::RBracket => depth -= 1,
                _ if depth == 0 && test(at) => return true,
                _ => {}
            }
        }
        false
    }

    pub(super) fn json_call(&mut self, form: &str) -> SqlResult<Expr> {
        let mut call = JsonCall { span: self.open()?.span, options: Vec::new(), args: Vec::new() };
        if matches!(form, "column" | "exists" | "query" | "value") {
            self.json_path_call(form, &mut call)?;
            return self.closed(call.finish(form));
        }
        self.json_members(form, &mut call)?;
        let order = (form == "arrayagg" && self.looking_at(&["order"])).then(|| self.order_by()).transpose()?;
        if form.starts_with("array") || form.starts_with("object") {
            let is_absent = self.take_all(&["absent", "on", "null"])
                || (!self.take_all(&["null", "on", "null"]) && form.starts_with("array"));
            call.options.extend(is_absent.then_some("strict"));
        }
        if (form.starts_with("object") || form == "parse") && self.unique_keys() {
            call.options.insert(0, "unique");
        }
        let returning = self.json_returning()?;
        self.expect_token(&Token::RParen)?;
        if form.ends_with("agg") {
            let name = [&[if form == "arrayagg" { "json_agg" } else { "json_object_agg" }], &call.options[..]]
                .concat()
                .join("_");
            let args = std::mem::take(&mut call.args);
            let mut aggregate = Function { filter: self.filter()?, ..call.function(&name, args) };
            aggregate.over = self.take("over").then(|| self.over()).transpose()?;
            if let FunctionArguments::List(list) = &mut aggregate.args {
                list.clauses.extend(order.map(FunctionArgumentClause::OrderBy));
            }
            call.args.push(Expr::Function(aggregate));
            call.options.clear();
        }
        Ok(returning.into_iter().fold(call.finish(form), cast))
    }

    /// The values of a constructor, or its keys and values in turn.
    fn json_members(&mut self, form: &str, call: &mut JsonCall) -> SqlResult<()> {
        let is_list = matches!(form, "array" | "object");
        if is_list && (self.peek() == Some(&Token::RParen) || self.looking_at(&["returning"])) {
            return Ok(());
        }
        if form == "array" && self.begins_query() {
            let args = FunctionArguments::Subquery(Box::new(self.nested(Self::query)?));
            call.args.push(Expr::Function(Function { args, ..call.function("array", Vec::new()) }));
            call.options.push("elements");
            return Ok(());
        }
        loop {
            if form.starts_with("object") {
                call.args.push(self.json_key()?);
            }
            call.args.push(self.json_input()?);
            if !is_list || !self.take_token(&Token::Comma) {
                return Ok(());
            }
        }
    }

    /// `key VALUE` or `key :`
    fn json_key(&mut self) -> SqlResult<Expr> {
        let key = self.expr()?;
        if !self.take_token(&Token::Colon) {
            self.expect("value")?;
        }
        Ok(key)
    }

    /// `value [FORMAT JSON]`
    fn json_input(&mut self) -> SqlResult<Expr> {
        let value = self.expr()?;
        Ok(if self.format_json()? { cast(value, DataType::JSON) } else { value })
    }

    pub(super) fn format_json(&mut self) -> SqlResult<bool> {
        let is_given = self.take_all(&["format", "json"]);
        if is_given && self.take("encoding") {
            return Err(SqlError::unsupported("ENCODING of JSON"));
        }
        Ok(is_given)
    }

    fn json_returning(&mut self) -> SqlResult<Option<DataType>> {
        if !self.take("returning") {
            return Ok(None);
        }
        let data_type = self.type_name()?;
        self.format_json()?;
        Ok(Some(data_type))
    }

    /// `[{WITH | WITHOUT} UNIQUE [KEYS]]`
    fn unique_keys(&mut self) -> bool {
        let is_unique = self.take_all(&["with", "unique"]);
        if is_unique || self.take_all(&["without", "unique"]) {
            self.take("keys");
        }
        is_unique
    }

    /// What follows IS JSON.
    pub(crate) fn is_json(&mut self, value: Expr) -> Expr {
        let span = self.span();
        let kind = ["value", "scalar", "array", "object"].into_iter().find(|kind| self.take(kind));
        let options = kind.into_iter().chain(self.unique_keys().then_some("unique")).collect();
        JsonCall { span, options, args: vec![value] }.finish("is")
    }

    fn json_path_call(&mut self, form: &str, call: &mut JsonCall) -> SqlResult<()> {
        call.args.push(self.json_input()?);
        self.expect_token(&Token::Comma)?;
        call.args.push(self.expr()?);
        let mut variables = call.text("{}");
        if self.take("passing") {
            let pairs = self.list(|cursor| {
                let value = cursor.json_input()?;
                cursor.expect("as")?;
                Ok([call.text(folded(&cursor.ident(Place::Label)?)), value])
            })?;
            variables = Expr::Function(call.function("jsonb_build_object", pairs.into_flattened()));
        }
        call.args.push(variables);
        let data_type = match form {
            "exists" => DataType::Boolean,
            "query" => self.json_returning()?.unwrap_or(DataType::JSONB),
            _ => self.json_returning()?.unwrap_or(DataType::Text),
        };
        if matches!(form, "query" | "column") {
            self.wrapper_and_quotes(call)?;
        }
        let usual = literal(if form == "exists" { Value::Boolean(false) } else { Value::Null }, call.span);
        let mut values = [usual.clone(), usual];
        let mut cases = [("empty", "error_on_empty"), ("error", "error_on_error")]
            .into_iter()
            .zip(&mut values)
            .skip(usize::from(form == "exists"));
        while self.peek() != Some(&Token::RParen) {
            let given = self.json_behavior(form, call)?;
            self.expect("on")?;
            let Some(((_, option), value)) = cases.find(|((word, _), _)| self.take(word)) else { return self.error() };
            match given {
                Some(given) => *value = given,
                None => call.options.push(option),
            }
        }
        call.args.extend(values.map(|value| cast(value, data_type.clone())));
        Ok(())
    }

    fn wrapper_and_quotes(&mut self, call: &mut JsonCall) -> SqlResult<()> {
        let wraps = self.take("with");
        if wraps {
            call.options.push(if !self.take("unconditional") && self.take("conditional") {
                "conditional_wrapper"
            } else {
                "wrapper"
            });
        }
        if wraps || self.take("without") {
            self.take("array");
            self.expect("wrapper")?;
            call.options.push("formatted");
        }
        let omits = self.take_all(&["omit", "quotes"]);
        if omits || self.take_all(&["keep", "quotes"]) {
            self.take_all(&["on", "scalar", "string"]);
            call.options.extend(["formatted"].into_iter().chain(omits.then_some("omit_quotes")));
        }
        if wraps && omits {
            let message = "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        Ok(())
    }

    /// The value ON EMPTY or ON ERROR; `None` for ERROR.
    fn json_behavior(&mut self, form: &str, call: &JsonCall) -> SqlResult<Option<Expr>> {
        let is_test = form == "exists";
        Ok(Some(match () {
            () if self.take("error") => return Ok(None),
            () if self.take(if is_test { "unknown" } else { "null" }) => literal(Value::Null, call.span),
            () if is_test && (self.is_word(0, "true") || self.is_word(0, "false")) => self.primary()?,
            () if !is_test && self.take("default") => self.expr()?,
            () if matches!(form, "query" | "column") && self.take("empty") => {
                call.text(if !self.take("array") && self.take("object") { "{}" } else { "[]" })
            }
            () => return self.error(),
        }))
    }
}
