//! CREATE and DROP of operators and casts.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    Command, RelationName,
    collations::RawCollation,
    operator_classes::{self, OperatorClassCommand},
    routines::{RawSignature, signature},
    split_commas,
    user_types::data_type,
};
use crate::cursor::Cursor;

/// An operator by its symbol, which may have a schema in front, and the types of its operands; `None` stands for NONE.
#[derive(Clone, Debug)]
pub struct RawOperator {
    pub name: RelationName,
    pub left: Option<ast::DataType>,
    pub right: Option<ast::DataType>,
}

/// How CREATE CAST says to convert.
#[derive(Clone, Debug)]
pub enum RawCastMethod {
    Function(RawSignature),
    Inout,
}

/// A statement about operators or casts.
#[derive(Clone, Debug)]
pub enum OperatorCommand {
    Create {
        operator: RawOperator,
        function: Option<RelationName>,
        commutator: Option<RelationName>,
        negator: Option<RelationName>,
        can_merge: bool,
        can_hash: bool,
    },
    Drop {
        operators: Vec<RawOperator>,
        if_exists: bool,
        cascade: bool,
    },
    CreateCast {
        source: ast::DataType,
        target: ast::DataType,
        method: RawCastMethod,
        context: char,
    },
    CreateCollation(RawCollation),
    OfClasses(OperatorClassCommand),
    DropCast {
        source: ast::DataType,
        target: ast::DataType,
        if_exists: bool,
        cascade: bool,
    },
}

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    if let Some(command) = operator_classes::read(cursor)? {
        return Ok(Some(Command::Operator(Box::new(OperatorCommand::OfClasses(command)))));
    }
    let follows =
        |words: &[&str]| cursor.looking_at(words) && !["class", "family"].iter().any(|word| cursor.is_word(2, word));
    let command = match () {
        () if follows(&["create", "operator"]) => create(skipped(cursor))?,
        () if follows(&["drop", "operator"]) => drop_operators(skipped(cursor))?,
        () if cursor.take_all(&["create", "cast"]) => create_cast(cursor)?,
        () if cursor.take_all(&["drop", "cast"]) => {
            let if_exists = cursor.take_if_exists();
            let (source, target) = types(cursor)?;
            OperatorCommand::DropCast { source, target, if_exists, cascade: cascade(cursor) }
        }
        () => return Ok(None),
    };
    Ok(Some(Command::Operator(Box::new(command))))
}

/// Behind the two first words.
fn skipped<'c, 't>(cursor: &'c mut Cursor<'t>) -> &'c mut Cursor<'t> {
    cursor.next();
    cursor.next();
    cursor
}

fn cascade(cursor: &mut Cursor<'_>) -> bool {
    let cascade = cursor.take("cascade");
    if !cascade {
        cursor.take("restrict");
    }
    cascade
}

/// `schema.@@`
pub(super) fn symbol(cursor: &mut Cursor<'_>) -> SqlResult<RelationName> {
    let mut parts = Vec::new();
    while matches!(cursor.peek(), Some(Token::Word(_))) {
        parts.push(cursor.name()?);
        cursor.expect_token(&Token::Period)?;
    }
    parts.push(match cursor.peek() {
        Some(Token::Neq) => "<>".to_owned(),
        Some(token) if is_symbol(&token.to_string()) => token.to_string(),
        _ => return cursor.error(),
    });
    cursor.next();
    Ok(parts)
}

fn is_symbol(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| "+-*/<>=~!@#%^&|`?".contains(c))
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<OperatorCommand> {
    let name = symbol(cursor)?;
    attributes(cursor, name)
}

/// The list in brackets of CREATE OPERATOR.
pub(super) fn attributes(cursor: &mut Cursor<'_>, name: RelationName) -> SqlResult<OperatorCommand> {
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    let (mut left, mut right, mut function, mut commutator, mut negator) = (None, None, None, None, None);
    let (mut can_merge, mut can_hash) = (false, false);
    for tokens in split_commas(inside) {
        let mut item = Cursor::new(tokens, cursor.positions);
        let parameter = item.name()?;
        let given = item.take_token(&Token::Eq);
        match parameter.as_str() {
            "merges" => can_merge = !given || item.flag(),
            "hashes" => can_hash = !given || item.flag(),
            _ if !given => return item.error(),
            "leftarg" => left = Some(whole_type(&mut item)?),
            "rightarg" => right = Some(whole_type(&mut item)?),
            "procedure" | "function" => function = Some(item.qualified_name()?),
            "commutator" => commutator = Some(operator_value(&mut item)?),
            "negator" => negator = Some(operator_value(&mut item)?),
            // Estimates are the planner's own.
            "restrict" | "join" => drop(item.qualified_name()?),
            _ => {
                let message = format!("operator attribute \"{parameter}\" not recognized");
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        }
        item.expect_end()?;
    }
    let operator = RawOperator { name, left, right };
    Ok(OperatorCommand::Create { operator, function, commutator, negator, can_merge, can_hash })
}

fn whole_type(item: &mut Cursor<'_>) -> SqlResult<ast::DataType> {
    let found = data_type(item.rest(), item.positions)?;
    while item.next().is_some() {}
    Ok(found)
}

/// A symbol, or `OPERATOR(schema.@@)`.
fn operator_value(item: &mut Cursor<'_>) -> SqlResult<RelationName> {
    if !item.take("operator") {
        return symbol(item);
    }
    item.expect_token(&Token::LParen)?;
    let name = symbol(item)?;
    item.expect_token(&Token::RParen)?;
    Ok(name)
}

fn drop_operators(cursor: &mut Cursor<'_>) -> SqlResult<OperatorCommand> {
    let if_exists = cursor.take_if_exists();
    let operators = cursor.list(operator)?;
    Ok(OperatorCommand::Drop { operators, if_exists, cascade: cascade(cursor) })
}

/// An operator with its operands: `schema.@@ (int, int)`.
pub(super) fn operator(cursor: &mut Cursor<'_>) -> SqlResult<RawOperator> {
    let name = symbol(cursor)?;
    cursor.expect_token(&Token::LParen)?;
    let operands = split_commas(cursor.inside_brackets()?);
    let [left, right] = operands.as_slice() else {
        let error = SqlError::new(SqlState::SyntaxError, "missing argument");
        return Err(error.with_hint("Use NONE to denote the missing argument of a unary operator."));
    };
    let operand = |tokens: &[TokenWithSpan]| {
        let none = tokens.len() == 1 && Cursor::new(tokens, cursor.positions).looking_at(&["none"]);
        if none { Ok(None) } else { data_type(tokens, cursor.positions).map(Some) }
    };
    Ok(RawOperator { name, left: operand(left)?, right: operand(right)? })
}

/// `(source AS target)`
pub(super) fn types(cursor: &mut Cursor<'_>) -> SqlResult<(ast::DataType, ast::DataType)> {
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    let is_as = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("as"));
    let Some(at) = inside.iter().position(is_as) else { return cursor.error() };
    Ok((data_type(&inside[..at], cursor.positions)?, data_type(&inside[at + 1..], cursor.positions)?))
}

fn create_cast(cursor: &mut Cursor<'_>) -> SqlResult<OperatorCommand> {
    let (source, target) = types(cursor)?;
    let method = match () {
        () if cursor.take_all(&["with", "inout"]) => RawCastMethod::Inout,
        () if cursor.take_all(&["without", "function"]) => {
            return Err(SqlError::unsupported("casts WITHOUT FUNCTION"));
        }
        () => {
            cursor.expect("with")?;
            cursor.expect("function")?;
            RawCastMethod::Function(signature(cursor)?)
        }
    };
    let context = match () {
        () if cursor.take_all(&["as", "implicit"]) => 'i',
        () if cursor.take_all(&["as", "assignment"]) => 'a',
        () => 'e',
    };
    Ok(OperatorCommand::CreateCast { source, target, method, context })
}
