//! CREATE and ALTER SEQUENCE, and the options that identity columns share with them.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Token};

use super::{Command, RelationName};
use crate::{cursor::Cursor, with_cursor};

/// CREATE SEQUENCE.
#[derive(Clone, Debug)]
pub struct CreateSequence {
    pub name: RelationName,
    pub temporary: bool,
    pub if_not_exists: bool,
    pub options: RawSequenceOptions,
}

/// ALTER SEQUENCE.
#[derive(Clone, Debug)]
pub struct AlterSequence {
    pub name: RelationName,
    pub if_exists: bool,
    pub options: RawSequenceOptions,
}

/// Sequence options as written.
#[derive(Clone, Debug, Default)]
pub struct RawSequenceOptions {
    pub data_type: Option<ast::DataType>,
    pub start: Option<i64>,
    pub restart: Option<Option<i64>>,
    pub increment: Option<i64>,
    pub min: Option<Option<i64>>,
    pub max: Option<Option<i64>>,
    pub cache: Option<i64>,
    pub cycle: Option<bool>,
    /// `Some(None)` is OWNED BY NONE.
    pub owned_by: Option<Option<RelationName>>,
    /// SEQUENCE NAME.
    pub name: Option<RelationName>,
    /// UNLOGGED, or SET LOGGED.
    pub unlogged: Option<bool>,
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let temporary = ["temp", "temporary"].iter().any(|word| cursor.take_all(&["create", word, "sequence"]));
    let unlogged = !temporary && cursor.take_all(&["create", "unlogged", "sequence"]);
    if temporary || unlogged || cursor.take_all(&["create", "sequence"]) {
        let if_not_exists = cursor.take_if_not_exists();
        let name = cursor.qualified_name()?;
        let options = RawSequenceOptions { unlogged: unlogged.then_some(true), ..options(cursor)? };
        return Ok(Some(Command::CreateSequence(Box::new(CreateSequence { name, temporary, if_not_exists, options }))));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take_all(&["alter", "sequence"]) {
        return Ok(None);
    }
    let if_exists = ahead.take_if_exists();
    let name = ahead.qualified_name()?;
    if ahead.looking_at(&["rename"]) || ahead.looking_at(&["set", "schema"]) {
        return Ok(None);
    }
    let options = match () {
        () if ahead.take_all(&["set", "logged"]) => persistence(false),
        () if ahead.take_all(&["set", "unlogged"]) => persistence(true),
        () if ahead.at_end() => return ahead.error(),
        () => options(&mut ahead)?,
    };
    *cursor = ahead;
    Ok(Some(Command::AlterSequence(Box::new(AlterSequence { name, if_exists, options }))))
}

fn persistence(unlogged: bool) -> RawSequenceOptions {
    RawSequenceOptions { unlogged: Some(unlogged), ..RawSequenceOptions::default() }
}

pub(super) fn options(cursor: &mut Cursor<'_>) -> SqlResult<RawSequenceOptions> {
    let mut options = RawSequenceOptions::default();
    while !cursor.at_end() {
        option(cursor, &mut options)?;
    }
    Ok(options)
}

/// Reads one option.
pub(super) fn option(cursor: &mut Cursor<'_>, options: &mut RawSequenceOptions) -> SqlResult<()> {
    if cursor.take("as") {
        let name = cursor.rest().get(..1).unwrap_or_default();
        options.data_type = Some(with_cursor(name, cursor.positions, |cursor| cursor.type_name())?);
        cursor.next();
    } else if cursor.take_all(&["sequence", "name"]) {
        set(&mut options.name, cursor.qualified_name()?)?;
    } else if cursor.take("increment") {
        cursor.take("by");
        set(&mut options.increment, number(cursor)?)?;
    } else if cursor.take("minvalue") {
        set(&mut options.min, Some(number(cursor)?))?;
    } else if cursor.take("maxvalue") {
        set(&mut options.max, Some(number(cursor)?))?;
    } else if cursor.take_all(&["no", "minvalue"]) {
        set(&mut options.min, None)?;
    } else if cursor.take_all(&["no", "maxvalue"]) {
        set(&mut options.max, None)?;
    } else if cursor.take("start") {
        cursor.take("with");
        set(&mut options.start, number(cursor)?)?;
    } else if cursor.take("restart") {
        let with = cursor.take("with");
        let value = cursor.integer();
        set(&mut options.restart, if with { Some(value?) } else { value.ok() })?;
    } else if cursor.take("cache") {
        set(&mut options.cache, number(cursor)?)?;
    } else if cursor.take_all(&["no", "cycle"]) {
        set(&mut options.cycle, false)?;
    } else if cursor.take("cycle") {
        set(&mut options.cycle, true)?;
    } else if cursor.take_all(&["owned", "by"]) {
        let owner = if cursor.take("none") { None } else { Some(cursor.qualified_name()?) };
        set(&mut options.owned_by, owner)?;
    } else {
        return cursor.error();
    }
    Ok(())
}

/// The value of an option, for which the grammar takes any number.
fn number(cursor: &mut Cursor<'_>) -> SqlResult<i64> {
    cursor.integer().map_err(|error| match cursor.peek() {
        Some(Token::Number(digits, _)) if digits.bytes().all(|byte| byte.is_ascii_digit()) => SqlError::new(
            SqlState::NumericValueOutOfRange,
            format!("value \"{digits}\" is out of range for type bigint"),
        ),
        Some(Token::Number(digits, _)) => SqlError::new(
            SqlState::InvalidTextRepresentation,
            format!("invalid input syntax for type bigint: \"{digits}\""),
        ),
        _ => error,
    })
}

fn set<T>(option: &mut Option<T>, value: T) -> SqlResult<()> {
    match option.replace(value) {
        None => Ok(()),
        Some(_) => Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options")),
    }
}
