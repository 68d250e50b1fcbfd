//! CREATE, ALTER and DROP of types and domains.

use plan::Neighbour;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{Command, RelationName, split_commas};
use crate::{Positions, cursor::Cursor, with_cursor, with_parser};

/// A statement about types.
#[derive(Clone, Debug)]
pub enum TypeCommand {
    /// CREATE TYPE … AS ENUM
    CreateEnum { name: RelationName, labels: Vec<String> },
    /// CREATE TYPE … AS (…)
    CreateComposite { name: RelationName, attributes: Vec<(String, ast::DataType)> },
    /// CREATE TYPE … AS RANGE
    CreateRange { name: RelationName, subtype: Option<ast::DataType>, parameters: Vec<(String, RelationName)> },
    /// CREATE DOMAIN
    CreateDomain { name: RelationName, definition: Box<ast::ColumnDef> },
    /// ALTER TYPE and ALTER DOMAIN
    Alter { domain: bool, name: RelationName, change: Box<RawTypeChange> },
    /// DROP TYPE and DROP DOMAIN
    Drop { domains: bool, names: Vec<RelationName>, if_exists: bool, cascade: bool },
}

/// What becomes of a type.
#[derive(Clone, Debug)]
pub enum RawTypeChange {
    Rename(String),
    SetSchema(String),
    OwnerTo(String),
    AddValue {
        label: String,
        place: Option<Neighbour>,
        if_not_exists: bool,
    },
    RenameValue {
        label: String,
        new_label: String,
    },
    RenameAttribute {
        name: String,
        new_name: String,
        cascade: bool,
    },
    Attributes {
        changes: Vec<RawAttributeChange>,
        cascade: bool,
    },
    /// `None` is DROP DEFAULT.
    SetDefault(Option<ast::Expr>),
    SetNotNull(bool),
    AddCheck {
        name: Option<String>,
        condition: ast::Expr,
        not_valid: bool,
    },
    /// ADD CONSTRAINT … NOT NULL
    AddNotNull,
    DropConstraint {
        name: String,
        if_exists: bool,
    },
    RenameConstraint {
        name: String,
        new_name: String,
    },
    ValidateConstraint(String),
}

/// One action of ALTER TYPE on a composite type.
#[derive(Clone, Debug)]
pub enum RawAttributeChange {
    Add { name: String, data_type: ast::DataType },
    Drop { name: String, if_exists: bool },
    SetType { name: String, data_type: ast::DataType },
}

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let command = match () {
        () if cursor.take_all(&["create", "type"]) => create_type(cursor)?,
        () if cursor.take_all(&["create", "domain"]) => create_domain(cursor)?,
        () if cursor.take_all(&["alter", "type"]) => alter(cursor, false)?,
        () if cursor.take_all(&["alter", "domain"]) => alter(cursor, true)?,
        () if cursor.take_all(&["drop", "type"]) => drop_types(cursor, false)?,
        () if cursor.take_all(&["drop", "domain"]) => drop_types(cursor, true)?,
        () => return Ok(None),
    };
    Ok(Some(Command::Type(Box::new(command))))
}

fn create_type(cursor: &mut Cursor<'_>) -> SqlResult<TypeCommand> {
    if cursor.looking_at(&["as"]) {
        return cursor.error();
    }
    let name = cursor.qualified_name()?;
    if cursor.at_end() {
        return Err(SqlError::unsupported("shell types"));
    }
    if cursor.peek() == Some(&Token::LParen) {
        return Err(SqlError::unsupported("base types written in C"));
    }
    cursor.expect("as")?;
    if cursor.take("range") {
        return range(cursor, name);
    }
    let is_enum = cursor.take("enum");
    cursor.expect_token(&Token::LParen)?;
    let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
    if is_enum {
        let labels = if inside.at_end() { Vec::new() } else { inside.list(Cursor::string)? };
        inside.expect_end()?;
        return Ok(TypeCommand::CreateEnum { name, labels });
    }
    let items = split_commas(inside.rest());
    plan::limits::check_items(items.len(), "attributes")?;
    let attributes = items.into_iter().map(|tokens| attribute(tokens, cursor.positions)).collect::<SqlResult<_>>()?;
    Ok(TypeCommand::CreateComposite { name, attributes })
}

/// The parameters of a range type, in any order.
fn range(cursor: &mut Cursor<'_>, name: RelationName) -> SqlResult<TypeCommand> {
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    let mut parameters = Vec::new();
    let mut subtype = None;
    for tokens in split_commas(inside) {
        let mut item = Cursor::new(tokens, cursor.positions);
        let parameter = item.name()?;
        item.expect_token(&Token::Eq)?;
        let is_subtype = parameter == "subtype";
        if (is_subtype && subtype.is_some()) || parameters.iter().any(|(known, _)| *known == parameter) {
            return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
        }
        if is_subtype {
            subtype = Some(data_type(item.rest(), cursor.positions)?);
            continue;
        }
        parameters.push((parameter, item.qualified_name()?));
        item.expect_end()?;
    }
    Ok(TypeCommand::CreateRange { name, subtype, parameters })
}

/// `name type [COLLATE collation]`
fn attribute(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<(String, ast::DataType)> {
    let mut cursor = Cursor::new(tokens, positions);
    let name = cursor.name()?;
    Ok((name, data_type(cursor.rest(), positions)?))
}

/// A type that takes all of the tokens, but for a collation at the end. Attributes of composite types keep none.
pub(super) fn data_type(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<ast::DataType> {
    let is_collate = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("collate"));
    let end = tokens.iter().position(is_collate).unwrap_or(tokens.len());
    if let Some(collation) = tokens.get(end + 1..) {
        let mut cursor = Cursor::new(collation, positions);
        let name = cursor.qualified_name()?.pop().unwrap_or_default();
        cursor.expect_end()?;
        if name != types::collation::DEFAULT && !types::collation::orders_by_bytes(&name) {
            return Err(SqlError::unsupported(format!("the collation \"{name}\" for an attribute of a type"))
                .with_hint("Use a domain with that collation."));
        }
    }
    with_cursor(&tokens[..end], positions, |cursor| cursor.type_name())
}

/// What follows a domain's name is a column's definition; the name that stands in for the column's is not looked at.
fn create_domain(cursor: &mut Cursor<'_>) -> SqlResult<TypeCommand> {
    let name = cursor.qualified_name()?;
    cursor.take("as");
    let rest = cursor.rest();
    let Some(first) = rest.first() else { return cursor.error() };
    let stand_in = TokenWithSpan { token: Token::make_word("value", Some('"')), span: first.span };
    let tokens: Vec<TokenWithSpan> = std::iter::once(stand_in).chain(rest.iter().cloned()).collect();
    let definition = with_parser(&tokens, cursor.positions, |parser| parser.parse_column_def())?;
    while cursor.next().is_some() {}
    Ok(TypeCommand::CreateDomain { name, definition: Box::new(definition) })
}

fn drop_types(cursor: &mut Cursor<'_>, domains: bool) -> SqlResult<TypeCommand> {
    let if_exists = cursor.take_if_exists();
    let names = cursor.list(Cursor::qualified_name)?;
    Ok(TypeCommand::Drop { domains, names, if_exists, cascade: cascade(cursor) })
}

/// CASCADE or RESTRICT, which is what happens without a word.
fn cascade(cursor: &mut Cursor<'_>) -> bool {
    let cascade = cursor.take("cascade");
    if !cascade {
        cursor.take("restrict");
    }
    cascade
}

fn alter(cursor: &mut Cursor<'_>, domain: bool) -> SqlResult<TypeCommand> {
    let name = cursor.qualified_name()?;
    let change = match () {
        () if cursor.take_all(&["rename", "to"]) => RawTypeChange::Rename(cursor.name()?),
        () if cursor.take_all(&["set", "schema"]) => RawTypeChange::SetSchema(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => RawTypeChange::OwnerTo(cursor.name()?),
        () if domain => alter_domain(cursor)?,
        () => alter_type(cursor)?,
    };
    Ok(TypeCommand::Alter { domain, name, change: Box::new(change) })
}

fn alter_type(cursor: &mut Cursor<'_>) -> SqlResult<RawTypeChange> {
    if cursor.take_all(&["add", "value"]) {
        let if_not_exists = cursor.take_if_not_exists();
        let label = cursor.string()?;
        let place = match () {
            () if cursor.take("before") => Some(Neighbour::Before(cursor.string()?)),
            () if cursor.take("after") => Some(Neighbour::After(cursor.string()?)),
            () => None,
        };
        return Ok(RawTypeChange::AddValue { label, place, if_not_exists });
    }
    if cursor.take_all(&["rename", "value"]) {
        let label = cursor.string()?;
        cursor.expect("to")?;
        return Ok(RawTypeChange::RenameValue { label, new_label: cursor.string()? });
    }
    if cursor.take_all(&["rename", "attribute"]) {
        let name = cursor.name()?;
        cursor.expect("to")?;
        let new_name = cursor.name()?;
        return Ok(RawTypeChange::RenameAttribute { name, new_name, cascade: cascade(cursor) });
    }
    if cursor.looking_at(&["set"]) {
        return Err(SqlError::unsupported("ALTER TYPE … SET of properties of base types"));
    }
    let items = split_commas(cursor.rest());
    let changes = items.into_iter().map(|tokens| attribute_change(&mut Cursor::new(tokens, cursor.positions)));
    let changes = changes.collect::<SqlResult<Vec<_>>>()?;
    if changes.is_empty() {
        return cursor.error();
    }
    let cascade = cursor.rest().iter().any(is_cascade);
    while cursor.next().is_some() {}
    Ok(RawTypeChange::Attributes { changes, cascade })
}

fn is_cascade(token: &TokenWithSpan) -> bool {
    matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("cascade"))
}

fn attribute_change(cursor: &mut Cursor<'_>) -> SqlResult<RawAttributeChange> {
    let rest = |cursor: &Cursor<'_>| {
        let tokens = cursor.rest();
        let is_behavior = |token: &TokenWithSpan| {
            let Token::Word(word) = &token.token else { return false };
            ["cascade", "restrict"].iter().any(|name| word.value.eq_ignore_ascii_case(name))
        };
        let end = if tokens.last().is_some_and(is_behavior) { tokens.len() - 1 } else { tokens.len() };
        data_type(&tokens[..end], cursor.positions)
    };
    if cursor.take_all(&["add", "attribute"]) {
        return Ok(RawAttributeChange::Add { name: cursor.name()?, data_type: rest(cursor)? });
    }
    if cursor.take_all(&["drop", "attribute"]) {
        let if_exists = cursor.take_if_exists();
        let name = cursor.name()?;
        cascade(cursor);
        cursor.expect_end()?;
        return Ok(RawAttributeChange::Drop { name, if_exists });
    }
    if cursor.take_all(&["alter", "attribute"]) {
        let name = cursor.name()?;
        if !cursor.take_all(&["set", "data"]) || cursor.looking_at(&["type"]) {
            cursor.expect("type")?;
            return Ok(RawAttributeChange::SetType { name, data_type: rest(cursor)? });
        }
    }
    cursor.error()
}

fn alter_domain(cursor: &mut Cursor<'_>) -> SqlResult<RawTypeChange> {
    Ok(match () {
        () if cursor.take_all(&["set", "default"]) => {
            let value = with_cursor(cursor.rest(), cursor.positions, |cursor| cursor.expr())?;
            while cursor.next().is_some() {}
            RawTypeChange::SetDefault(Some(value))
        }
        () if cursor.take_all(&["drop", "default"]) => RawTypeChange::SetDefault(None),
        () if cursor.take_all(&["set", "not", "null"]) => RawTypeChange::SetNotNull(true),
        () if cursor.take_all(&["drop", "not", "null"]) => RawTypeChange::SetNotNull(false),
        () if cursor.take_all(&["drop", "constraint"]) => {
            let if_exists = cursor.take_if_exists();
            let name = cursor.name()?;
            cascade(cursor);
            RawTypeChange::DropConstraint { name, if_exists }
        }
        () if cursor.take_all(&["rename", "constraint"]) => {
            let name = cursor.name()?;
            cursor.expect("to")?;
            RawTypeChange::RenameConstraint { name, new_name: cursor.name()? }
        }
        () if cursor.take_all(&["validate", "constraint"]) => RawTypeChange::ValidateConstraint(cursor.name()?),
        () if cursor.take("add") => {
            let name = if cursor.take("constraint") { Some(cursor.name()?) } else { None };
            if cursor.take_all(&["not", "null"]) {
                return Ok(RawTypeChange::AddNotNull);
            }
            if !cursor.take("check") {
                return refuse_constraint(cursor);
            }
            cursor.expect_token(&Token::LParen)?;
            let inside = cursor.inside_brackets()?;
            let condition = with_cursor(inside, cursor.positions, |cursor| cursor.expr())?;
            RawTypeChange::AddCheck { name, condition, not_valid: cursor.take_all(&["not", "valid"]) }
        }
        () => return cursor.error(),
    })
}

/// Constraints that only tables can have.
fn refuse_constraint(cursor: &Cursor<'_>) -> SqlResult<RawTypeChange> {
    for (words, name) in [
        (&["unique"][..], "unique"),
        (&["primary", "key"], "primary key"),
        (&["exclude"], "exclusion"),
        (&["foreign", "key"], "foreign key"),
    ] {
        if cursor.looking_at(words) {
            let message = format!("{name} constraints not possible for domains");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
    }
    cursor.error()
}
