//! Calls of functions, with the clauses that aggregates and window functions take.

use sql_error::SqlResult;
use sqlparser::{
    ast::{
        DuplicateTreatment, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArgOperator, FunctionArgumentClause,
        FunctionArgumentList, FunctionArguments, Ident, ObjectName, OrderByExpr, TypeModifier, Value, WindowType,
    },
    tokenizer::Token,
};

use super::{
    name::Place,
    primary::{is_string, name_of},
};
use crate::cursor::Cursor;

/// A function that is called without brackets.
pub(super) fn without_arguments(name: Ident) -> Function {
    Function {
        name: name_of(vec![name]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::None,
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    }
}

/// A call of nothing but arguments.
pub(super) fn plain(name: Ident, args: Vec<Expr>) -> Function {
    let args = args.into_iter().map(argument_of).collect();
    let args = FunctionArguments::List(FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() });
    Function { args, ..without_arguments(name) }
}

fn argument_of(expr: Expr) -> FunctionArg {
    FunctionArg::Unnamed(match expr {
        Expr::QualifiedWildcard(name, _) => FunctionArgExpr::QualifiedWildcard(name),
        expr => FunctionArgExpr::Expr(expr),
    })
}

impl Cursor<'_> {
    /// A call whose name was read; the opening bracket is next.
    pub(super) fn call(&mut self, name: ObjectName) -> SqlResult<Expr> {
        self.next();
        let arguments = self.arguments()?;
        self.expect_token(&Token::RParen)?;
        if self.peek().is_some_and(is_string) {
            // `type(modifiers) 'literal'`
            let modifiers = modifiers(&arguments);
            return match modifiers {
                Some(modifiers) => self.string_of_type(name, modifiers),
                None => self.error(),
            };
        }
        let within_group = self.within_group()?;
        let filter = self.filter()?;
        let over = if self.take("over") { Some(self.over()?) } else { None };
        Ok(Expr::Function(Function {
            name,
            uses_odbc_syntax: false,
            parameters: FunctionArguments::None,
            args: FunctionArguments::List(arguments),
            filter,
            null_treatment: None,
            over,
            within_group,
        }))
    }

    /// What stands in a call's brackets.
    fn arguments(&mut self) -> SqlResult<FunctionArgumentList> {
        let mut list = FunctionArgumentList { duplicate_treatment: None, args: Vec::new(), clauses: Vec::new() };
        if self.peek() == Some(&Token::RParen) {
            return Ok(list);
        }
        if self.take_token(&Token::Mul) {
            list.args.push(FunctionArg::Unnamed(FunctionArgExpr::Wildcard));
            return Ok(list);
        }
        if self.take("all") {
            list.duplicate_treatment = Some(DuplicateTreatment::All);
        } else if self.take("distinct") {
            list.duplicate_treatment = Some(DuplicateTreatment::Distinct);
        }
        loop {
            let last = self.looking_at(&["variadic"]);
            list.args.push(self.argument()?);
            if last || !self.take_token(&Token::Comma) {
                break;
            }
        }
        if self.looking_at(&["order"]) {
            list.clauses.push(FunctionArgumentClause::OrderBy(self.order_by()?));
        }
        Ok(list)
    }

    /// An argument: VARIADIC, by name, or plain.
    fn argument(&mut self) -> SqlResult<FunctionArg> {
        let span = self.span();
        let named = |name, arg, operator| FunctionArg::Named { name, arg: FunctionArgExpr::Expr(arg), operator };
        if self.take("variadic") {
            let name = Ident { value: crate::VARIADIC.to_owned(), quote_style: Some('"'), span };
            return Ok(named(name, self.expr()?, FunctionArgOperator::RightArrow));
        }
        let is_named = matches!(self.peek_at(1), Some(Token::RArrow | Token::Assignment));
        if is_named && self.names_ahead(0, Place::Function) {
            let name = self.word()?;
            self.next();
            return Ok(named(name, self.expr()?, FunctionArgOperator::RightArrow));
        }
        self.expr().map(argument_of)
    }

    fn within_group(&mut self) -> SqlResult<Vec<OrderByExpr>> {
        if !self.take_all(&["within", "group"]) {
            return Ok(Vec::new());
        }
        self.expect_token(&Token::LParen)?;
        let keys = self.order_by()?;
        self.expect_token(&Token::RParen)?;
        Ok(keys)
    }

    pub(super) fn filter(&mut self) -> SqlResult<Option<Box<Expr>>> {
        if !self.looking_at(&["filter"]) || self.peek_at(1) != Some(&Token::LParen) {
            return Ok(None);
        }
        self.next();
        self.next();
        self.expect("where")?;
        let condition = self.expr()?;
        self.expect_token(&Token::RParen)?;
        Ok(Some(Box::new(condition)))
    }

    pub(super) fn over(&mut self) -> SqlResult<WindowType> {
        if self.peek() == Some(&Token::LParen) {
            return self.window_spec().map(WindowType::WindowSpec);
        }
        self.ident(Place::Column).map(WindowType::NamedWindow)
    }
}

/// Arguments as the modifiers of a type: numbers and words.
fn modifiers(list: &FunctionArgumentList) -> Option<Vec<TypeModifier>> {
    if list.duplicate_treatment.is_some() || !list.clauses.is_empty() {
        return None;
    }
    let modifier = |arg: &FunctionArg| match arg {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Value(value))) => match &value.value {
            Value::Number(digits, _) => Some(TypeModifier::Number(digits.clone(), false)),
            Value::SingleQuotedString(text) => Some(TypeModifier::String(text.clone())),
            _ => None,
        },
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(word))) => {
            Some(TypeModifier::Identifier(word.clone()))
        }
        _ => None,
    };
    list.args.iter().map(modifier).collect()
}
