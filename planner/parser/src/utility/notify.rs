//! LISTEN, UNLISTEN and NOTIFY.

use plan::Statement;
use sql_error::SqlResult;
use sqlparser::tokenizer::Token;

use crate::cursor::Cursor;

/// Reads what follows the first word.
pub(super) fn read(word: &str, cursor: &mut Cursor<'_>) -> SqlResult<Statement> {
    match word {
        "listen" => Ok(Statement::Listen(cursor.name()?)),
        "unlisten" => Ok(Statement::Unlisten(match cursor.take_token(&Token::Mul) {
            true => None,
            false => Some(cursor.name()?),
        })),
        _ => {
            let channel = cursor.name()?;
            let payload = if cursor.take_token(&Token::Comma) { cursor.string()? } else { String::new() };
            Ok(Statement::Notify { channel, payload })
        }
    }
}
