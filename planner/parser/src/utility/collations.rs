//! CREATE COLLATION.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{Command, OperatorCommand, RelationName};
use crate::cursor::Cursor;

/// What CREATE COLLATION says.
#[derive(Clone, Debug)]
pub struct RawCollation {
    pub name: RelationName,
    pub if_not_exists: bool,
    /// FROM: the collation that it is another name for.
    pub from: Option<RelationName>,
    /// Attributes with their values.
    pub attributes: Vec<(String, String)>,
}

const ATTRIBUTES: [&str; 8] =
    ["from", "rules", "locale", "lc_collate", "lc_ctype", "provider", "deterministic", "version"];

/// The statement, if it is this one.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    if !cursor.take_all(&["create", "collation"]) {
        return Ok(None);
    }
    let if_not_exists = cursor.take_if_not_exists();
    let name = cursor.qualified_name()?;
    let (mut from, mut attributes) = (None, Vec::new());
    if cursor.take("from") {
        from = Some(cursor.qualified_name()?);
    } else {
        cursor.expect_token(&Token::LParen)?;
        let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
        attributes = inside.list(|inside| {
            let name = inside.name()?;
            inside.expect_token(&Token::Eq)?;
            if name == "from" {
                from = Some(inside.qualified_name()?);
                return Ok((name, String::new()));
            }
            Ok((name, super::settings::value(inside)?))
        })?;
        inside.expect_end()?;
    }
    check(&attributes)?;
    attributes.retain(|(name, _)| name != "from");
    let collation = RawCollation { name, if_not_exists, from, attributes };
    Ok(Some(Command::Operator(Box::new(OperatorCommand::CreateCollation(collation)))))
}

/// 42601 for attributes that do not exist, come twice, or say the same in two ways.
fn check(attributes: &[(String, String)]) -> SqlResult<()> {
    let given = |wanted: &str| attributes.iter().any(|(name, _)| name == wanted);
    for (at, (name, _)) in attributes.iter().enumerate() {
        if !ATTRIBUTES.contains(&name.as_str()) {
            let message = format!("collation attribute \"{name}\" not recognized");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        if attributes[..at].iter().any(|(known, _)| known == name) {
            return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
        }
    }
    let twice = given("locale") && (given("lc_collate") || given("lc_ctype"));
    if twice || (given("from") && attributes.len() > 1) {
        let detail = match twice {
            true => "LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.",
            false => "FROM cannot be specified together with any other options.",
        };
        return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options").with_detail(detail));
    }
    Ok(())
}
