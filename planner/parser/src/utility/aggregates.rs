//! CREATE AGGREGATE.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::{RawArgument, RawType, RelationName, routines, split_commas};
use crate::cursor::{Cursor, text_of};

/// CREATE AGGREGATE as it was written.
#[derive(Clone, Debug, Default)]
pub struct CreateAggregate {
    pub name: RelationName,
    pub or_replace: bool,
    /// `None` in the old form, which tells the one argument among the options.
    pub arguments: Option<Vec<RawArgument>>,
    pub options: AggregateOptions,
}

/// What the brackets behind the arguments say. What only makes an aggregate faster is read and not kept.
#[derive(Clone, Debug, Default)]
pub struct AggregateOptions {
    /// The argument in the old form; `Some(None)` for any.
    pub base: Option<Option<RawType>>,
    pub plain: RawParts,
    /// What begins with M: for frames that lose their first rows.
    pub moving: RawParts,
    pub inverse: Option<RelationName>,
}

/// The functions that one way of an aggregate is made of.
#[derive(Clone, Debug, Default)]
pub struct RawParts {
    pub step: Option<RelationName>,
    pub state: Option<RawType>,
    pub initial: Option<String>,
    pub finish: Option<RelationName>,
    pub finish_extra: bool,
}

/// Reads CREATE AGGREGATE behind these words.
pub(super) fn create(cursor: &mut Cursor<'_>, or_replace: bool) -> SqlResult<CreateAggregate> {
    let name = cursor.qualified_name()?;
    cursor.expect_token(&Token::LParen)?;
    let first = cursor.inside_brackets()?;
    let (arguments, inside) = match cursor.take_token(&Token::LParen) {
        true => (Some(routines::aggregate_arguments(first, cursor)?), cursor.inside_brackets()?),
        false => (None, first),
    };
    let mut options = AggregateOptions::default();
    for tokens in split_commas(inside) {
        option(&mut Cursor::new(tokens, cursor.positions), &mut options)?;
    }
    Ok(CreateAggregate { name, or_replace, arguments, options })
}

fn option(cursor: &mut Cursor<'_>, options: &mut AggregateOptions) -> SqlResult<()> {
    let name = cursor.name()?;
    let (parts, name) = match name.strip_prefix('m') {
        Some(name @ ("sfunc" | "stype" | "initcond" | "finalfunc" | "finalfunc_extra")) => {
            (&mut options.moving, name.to_owned())
        }
        _ => (&mut options.plain, name),
    };
    if name == "finalfunc_extra" {
        parts.finish_extra = cursor.at_end() || (cursor.take_token(&Token::Eq) && cursor.flag());
        return Ok(());
    }
    if name == "hypothetical" {
        return Err(SqlError::new(
            SqlState::InvalidFunctionDefinition,
            "only ordered-set aggregates can be hypothetical",
        ));
    }
    if cursor.at_end() {
        return Ok(());
    }
    cursor.expect_token(&Token::Eq)?;
    match name.as_str() {
        "sfunc" | "sfunc1" => parts.step = Some(cursor.qualified_name()?),
        "minvfunc" => options.inverse = Some(cursor.qualified_name()?),
        "finalfunc" => parts.finish = Some(cursor.qualified_name()?),
        "stype" | "stype1" => parts.state = Some(routines::raw_type(cursor.rest(), cursor)?),
        "parallel" => one_of(cursor, &name, ["safe", "restricted", "unsafe"])?,
        "finalfunc_modify" | "mfinalfunc_modify" => one_of(cursor, &name, ["read_only", "shareable", "read_write"])?,
        "basetype" => options.base = Some(base(cursor.rest(), cursor)?),
        "initcond" | "initcond1" => {
            parts.initial = Some(match cursor.peek() {
                Some(Token::SingleQuotedString(_)) => cursor.string()?,
                _ => text_of(cursor.rest(), cursor.positions).to_owned(),
            });
        }
        _ => {}
    }
    Ok(())
}

fn one_of(cursor: &mut Cursor<'_>, option: &str, values: [&str; 3]) -> SqlResult<()> {
    if values.contains(&super::settings::value(cursor)?.as_str()) {
        return Ok(());
    }
    let [first, second, third] = values.map(str::to_uppercase);
    Err(SqlError::new(SqlState::SyntaxError, format!("parameter \"{option}\" must be {first}, {second}, or {third}")))
}

/// The argument's type; `None` for `ANY`, in quotes or not.
fn base(tokens: &[TokenWithSpan], cursor: &Cursor<'_>) -> SqlResult<Option<RawType>> {
    let any = match tokens {
        [only] => match &only.token {
            Token::SingleQuotedString(text) => text.eq_ignore_ascii_case("any"),
            Token::Word(word) => word.value.eq_ignore_ascii_case("any"),
            _ => false,
        },
        _ => false,
    };
    if any { Ok(None) } else { routines::raw_type(tokens, cursor).map(Some) }
}
