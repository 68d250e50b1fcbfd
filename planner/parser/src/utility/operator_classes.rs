//! CREATE OPERATOR CLASS and FAMILY, and ALTER of these and of operators.

use plan::RoleName;
use sql_error::{SqlError, SqlResult};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    RelationName, grants,
    operators::{RawOperator, operator, symbol},
    split_commas,
    user_types::data_type,
};
use crate::cursor::Cursor;

/// CREATE OPERATOR CLASS
#[derive(Clone, Debug)]
pub struct RawOperatorClass {
    pub name: RelationName,
    pub default: bool,
    pub input: ast::DataType,
    pub method: String,
    pub family: Option<RelationName>,
    pub members: RawMembers,
}

/// Operators and functions by their numbers.
#[derive(Clone, Debug, Default)]
pub struct RawMembers {
    pub operators: Vec<(i16, RawMember)>,
    pub functions: Vec<(i16, RawMember)>,
}

/// An operator or function of a class, and the types that it takes; `None` if only the class says so.
#[derive(Clone, Debug)]
pub struct RawMember {
    pub name: RelationName,
    pub types: Option<Vec<ast::DataType>>,
}

/// What an ALTER is about.
#[derive(Clone, Debug)]
pub enum RawOperatorObject {
    Operator(RawOperator),
    Class { name: RelationName, method: String },
    Family { name: RelationName, method: String },
    Collation(RelationName),
    Cast(ast::DataType, ast::DataType),
}

/// What all of these can be given.
#[derive(Clone, Debug)]
pub enum RawOperatorPlace {
    /// `SET (…)` of an operator.
    Options {
        commutator: Option<RelationName>,
        negator: Option<RelationName>,
        can_merge: bool,
        can_hash: bool,
    },
    Schema(String),
    Rename(String),
    Owner(RoleName),
}

/// A statement about operator classes and families, or the place of an operator.
#[derive(Clone, Debug)]
pub enum OperatorClassCommand {
    Create(RawOperatorClass),
    CreateFamily { name: RelationName, method: String },
    AddToFamily { name: RelationName, method: String, members: RawMembers },
    Alter { object: RawOperatorObject, place: RawOperatorPlace },
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<OperatorClassCommand>> {
    if cursor.take_all(&["create", "operator", "class"]) {
        return create(cursor).map(|class| Some(OperatorClassCommand::Create(class)));
    }
    if cursor.take_all(&["create", "operator", "family"]) {
        let (name, method) = of_method(cursor)?;
        return Ok(Some(OperatorClassCommand::CreateFamily { name, method }));
    }
    if cursor.take_all(&["alter", "collation"]) {
        let object = RawOperatorObject::Collation(cursor.qualified_name()?);
        // Columns and stored expressions know a collation by its name.
        if !cursor.take_all(&["owner", "to"]) {
            return Err(SqlError::unsupported("ALTER COLLATION other than OWNER TO"));
        }
        return Ok(Some(OperatorClassCommand::Alter { object, place: RawOperatorPlace::Owner(grants::role(cursor)?) }));
    }
    if !cursor.take_all(&["alter", "operator"]) {
        return Ok(None);
    }
    let object = if cursor.take("class") {
        let (name, method) = of_method(cursor)?;
        RawOperatorObject::Class { name, method }
    } else if cursor.take("family") {
        let (name, method) = of_method(cursor)?;
        if cursor.take("add") {
            return Ok(Some(OperatorClassCommand::AddToFamily { name, method, members: members(cursor)? }));
        }
        RawOperatorObject::Family { name, method }
    } else {
        RawOperatorObject::Operator(operator(cursor)?)
    };
    let place = match () {
        () if cursor.take_all(&["set", "schema"]) => RawOperatorPlace::Schema(cursor.name()?),
        () if matches!(object, RawOperatorObject::Operator(_)) && cursor.looking_at(&["rename"]) => {
            return cursor.error();
        }
        () if cursor.take_all(&["rename", "to"]) => RawOperatorPlace::Rename(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => RawOperatorPlace::Owner(grants::role(cursor)?),
        () if let RawOperatorObject::Operator(operator) = &object
            && cursor.take("set") =>
        {
            match super::operators::attributes(cursor, operator.name.clone())? {
                super::OperatorCommand::Create {
                    operator: RawOperator { left: None, right: None, .. },
                    function: None,
                    commutator,
                    negator,
                    can_merge,
                    can_hash,
                } => RawOperatorPlace::Options { commutator, negator, can_merge, can_hash },
                _ => {
                    return Err(SqlError::new(
                        sql_error::SqlState::SyntaxError,
                        "the function and the operands of an operator cannot be changed",
                    ));
                }
            }
        }
        () => return Err(SqlError::unsupported("this kind of ALTER OPERATOR")),
    };
    Ok(Some(OperatorClassCommand::Alter { object, place }))
}

/// One of these objects with the words for its kind, as COMMENT names it.
pub(super) fn object(cursor: &mut Cursor<'_>) -> SqlResult<Option<RawOperatorObject>> {
    Ok(Some(match () {
        () if cursor.take("collation") => RawOperatorObject::Collation(cursor.qualified_name()?),
        () if cursor.take("cast") => {
            super::operators::types(cursor).map(|(from, to)| RawOperatorObject::Cast(from, to))?
        }
        () if !cursor.take("operator") => return Ok(None),
        () if cursor.take("class") => {
            of_method(cursor).map(|(name, method)| RawOperatorObject::Class { name, method })?
        }
        () if cursor.take("family") => {
            of_method(cursor).map(|(name, method)| RawOperatorObject::Family { name, method })?
        }
        () => RawOperatorObject::Operator(operator(cursor)?),
    }))
}

/// `name USING method`
fn of_method(cursor: &mut Cursor<'_>) -> SqlResult<(RelationName, String)> {
    let name = cursor.qualified_name()?;
    cursor.expect("using")?;
    Ok((name, cursor.name()?))
}

fn create(cursor: &mut Cursor<'_>) -> SqlResult<RawOperatorClass> {
    let name = cursor.qualified_name()?;
    let default = cursor.take("default");
    cursor.expect("for")?;
    cursor.expect("type")?;
    let input = cursor.type_name()?;
    cursor.expect("using")?;
    let method = cursor.name()?;
    let family = if cursor.take("family") { Some(cursor.qualified_name()?) } else { None };
    cursor.expect("as")?;
    Ok(RawOperatorClass { name, default, input, method, family, members: members(cursor)? })
}

/// `OPERATOR …, FUNCTION …` up to the end.
fn members(cursor: &mut Cursor<'_>) -> SqlResult<RawMembers> {
    let mut members = RawMembers::default();
    for tokens in split_commas(cursor.rest()) {
        let mut item = Cursor::new(tokens, cursor.positions);
        if item.take("operator") {
            members.operators.push(class_operator(&mut item)?);
        } else if item.take("function") {
            members.functions.push(class_function(&mut item)?);
        } else if item.take("storage") {
            return Err(SqlError::unsupported("operator classes with STORAGE"));
        }
        item.expect_end()?;
    }
    while cursor.next().is_some() {}
    Ok(members)
}

fn number(item: &mut Cursor<'_>) -> SqlResult<i16> {
    let Some(Token::Number(digits, _)) = item.peek() else { return item.error() };
    let Ok(number) = digits.parse() else { return item.error() };
    item.next();
    Ok(number)
}

/// `1 < (int, int)`
fn class_operator(item: &mut Cursor<'_>) -> SqlResult<(i16, RawMember)> {
    let number = number(item)?;
    let name = symbol(item)?;
    let types = if item.take_token(&Token::LParen) { Some(types(item)?) } else { None };
    if item.take_all(&["for", "order", "by"]) {
        return Err(SqlError::unsupported("operator classes with FOR ORDER BY"));
    }
    item.take_all(&["for", "search"]);
    Ok((number, RawMember { name, types }))
}

/// `1 (int, int) function(int, int)`, where the first types only say which operands it is for.
fn class_function(item: &mut Cursor<'_>) -> SqlResult<(i16, RawMember)> {
    let number = number(item)?;
    if item.take_token(&Token::LParen) {
        item.inside_brackets()?;
    }
    let name = item.qualified_name()?;
    item.expect_token(&Token::LParen)?;
    Ok((number, RawMember { name, types: Some(types(item)?) }))
}

/// Types behind an opening bracket.
fn types(item: &mut Cursor<'_>) -> SqlResult<Vec<ast::DataType>> {
    let inside = item.inside_brackets()?;
    let read = |tokens: &[TokenWithSpan]| data_type(tokens, item.positions);
    split_commas(inside).into_iter().map(read).collect()
}
