//! CREATE, ALTER and DROP of dictionaries and configurations of text search.

use plan::{Ddl, MappingChange, SearchAlteration, SearchChange, SearchKind};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;
use types::textsearch::DictionaryOption;

use super::{grants, settings};
use crate::cursor::Cursor;

/// An option with its value, if it has one.
type Given = (String, Option<DictionaryOption>);

/// The statement, if it is one of these.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    let Some((verb, kind)) = beginning(cursor) else { return Ok(None) };
    let change = match (verb, kind) {
        ("create", SearchKind::Dictionary) => dictionary(cursor)?,
        ("create", SearchKind::Configuration) => configuration(cursor)?,
        ("drop", _) => {
            let if_exists = cursor.take_if_exists();
            let names = cursor.list(Cursor::qualified_name)?;
            SearchChange::Drop { kind, names, if_exists, cascade: grants::cascade(cursor) }
        }
        _ => alter(cursor, kind)?,
    };
    Ok(Some(Ddl::TextSearch(Box::new(change))))
}

/// The words that such a statement begins with.
fn beginning(cursor: &mut Cursor<'_>) -> Option<(&'static str, SearchKind)> {
    for verb in ["create", "alter", "drop"] {
        for (word, kind) in [("dictionary", SearchKind::Dictionary), ("configuration", SearchKind::Configuration)] {
            if cursor.take_all(&[verb, "text", "search", word]) {
                return Some((verb, kind));
            }
        }
    }
    None
}

/// `(name = value, …)`
fn options(cursor: &mut Cursor<'_>) -> SqlResult<Vec<Given>> {
    cursor.expect_token(&Token::LParen)?;
    let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
    let options = inside.list(|inside| {
        let name = inside.name()?;
        if !inside.take_token(&Token::Eq) {
            return Ok((name, None));
        }
        let is_number = matches!(inside.peek(), Some(Token::Number(..) | Token::Minus));
        let value = settings::value(inside)?;
        Ok((name.clone(), Some(DictionaryOption { name, value, is_number })))
    })?;
    inside.expect_end()?;
    Ok(options)
}

/// The name that an option stands for.
fn name_of(option: DictionaryOption) -> Vec<String> {
    option.value.split('.').map(str::to_owned).collect()
}

fn dictionary(cursor: &mut Cursor<'_>) -> SqlResult<SearchChange> {
    let name = cursor.qualified_name()?;
    let (mut template, mut given) = (None, Vec::new());
    for (option, value) in options(cursor)? {
        let Some(value) = value else {
            return Err(SqlError::new(SqlState::SyntaxError, format!("{option} requires a parameter")));
        };
        if option == "template" { template = Some(name_of(value)) } else { given.push(value) }
    }
    Ok(SearchChange::CreateDictionary { name, template, options: given })
}

fn configuration(cursor: &mut Cursor<'_>) -> SqlResult<SearchChange> {
    let name = cursor.qualified_name()?;
    let (mut parser, mut copied) = (None, None);
    for (option, value) in options(cursor)? {
        let place = match option.as_str() {
            "parser" => &mut parser,
            "copy" => &mut copied,
            _ => {
                let message = format!("text search configuration parameter \"{option}\" not recognized");
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        };
        let missing = || SqlError::new(SqlState::SyntaxError, format!("{option} requires a parameter"));
        *place = Some(name_of(value.ok_or_else(missing)?));
    }
    Ok(SearchChange::CreateConfiguration { name, parser, copied })
}

fn alter(cursor: &mut Cursor<'_>, kind: SearchKind) -> SqlResult<SearchChange> {
    let name = cursor.qualified_name()?;
    let change = match () {
        () if cursor.take_all(&["rename", "to"]) => SearchAlteration::Rename(cursor.name()?),
        () if cursor.take_all(&["owner", "to"]) => SearchAlteration::Owner(grants::role(cursor)?),
        () if cursor.take_all(&["set", "schema"]) => SearchAlteration::SetSchema(cursor.name()?),
        () if kind == SearchKind::Configuration => {
            return Ok(SearchChange::AlterMapping { name, change: mapping(cursor)? });
        }
        () => return Ok(SearchChange::AlterDictionary { name, options: options(cursor)? }),
    };
    Ok(SearchChange::Alter { kind, name, change })
}

fn mapping(cursor: &mut Cursor<'_>) -> SqlResult<MappingChange> {
    if cursor.take_all(&["add", "mapping", "for"]) {
        let kinds = cursor.list(Cursor::name)?;
        return Ok(MappingChange::Add { kinds, dictionaries: dictionaries(cursor)? });
    }
    if cursor.take_all(&["drop", "mapping"]) {
        let if_exists = cursor.take_if_exists();
        cursor.expect("for")?;
        return Ok(MappingChange::Drop { kinds: cursor.list(Cursor::name)?, if_exists });
    }
    if !cursor.take_all(&["alter", "mapping"]) {
        return cursor.error();
    }
    let kinds = if cursor.take("for") { cursor.list(Cursor::name)? } else { Vec::new() };
    if cursor.take("replace") {
        let old = cursor.qualified_name()?;
        cursor.expect("with")?;
        return Ok(MappingChange::Replace { kinds, old, new: cursor.qualified_name()? });
    }
    if kinds.is_empty() {
        return cursor.error();
    }
    Ok(MappingChange::Alter { kinds, dictionaries: dictionaries(cursor)? })
}

fn dictionaries(cursor: &mut Cursor<'_>) -> SqlResult<Vec<Vec<String>>> {
    cursor.expect("with")?;
    cursor.list(Cursor::qualified_name)
}
