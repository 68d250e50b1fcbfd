//! Texts written for `standard_conforming_strings = off`, where a backslash begins an escape in every string.
//!
//! They are written anew, with an `E` in front of such strings: so all that is kept of them means the same later, too.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Location;

use super::{Lexer, Positions, string::Kind};

/// A text for `standard_conforming_strings = on` that means what this one does with `off`, and a warning for each string
/// that was changed.
///
/// # Errors
/// 42601 for what is no token, 0A000 for `U&'…'`, of which nobody could tell what a backslash means.
pub fn conforming_text(sql: &str) -> SqlResult<(String, Vec<SqlError>)> {
    let positions = Positions::new(sql);
    let place = Location { line: 1, column: 1 };
    let mut lexer = Lexer { text: sql, at: 0, place, plain: Kind::Escaped, positions: &positions };
    let (mut written, mut copied) = (String::with_capacity(sql.len()), 0);
    let mut warnings = Vec::new();
    loop {
        lexer.skip_space()?;
        let start = lexer.at;
        if lexer.next()?.is_none() {
            break;
        }
        let token = &sql[start..lexer.at];
        let Some(escape) = token.find('\\').filter(|_| token.starts_with('\'')) else { continue };
        written.push_str(&sql[copied..start]);
        // A keyword may stand directly before the quote.
        written.push_str(" E");
        copied = start;
        warnings.push(warning(token[escape + 1..].chars().next()).with_position(positions.position(start)));
    }
    written.push_str(&sql[copied..]);
    Ok((written, warnings))
}

/// A routine's body as it reads with `standard_conforming_strings` on, in a session that may have it off.
pub fn conforming_body(body: &str, has_escapes: bool) -> SqlResult<std::borrow::Cow<'_, str>> {
    Ok(if has_escapes && body.contains('\\') { conforming_text(body)?.0.into() } else { body.into() })
}

/// What is said of a string by its first escape.
fn warning(escaped: Option<char>) -> SqlError {
    let (what, hint) = match escaped {
        Some('\'') => (r"\'", "Use '' to write quotes in strings, or use the escape string syntax (E'...')."),
        Some('\\') => (r"\\", r"Use the escape string syntax for backslashes, e.g., E'\\'."),
        _ => ("escape", r"Use the escape string syntax for escapes, e.g., E'\r\n'."),
    };
    let message = format!("nonstandard use of {what} in a string literal");
    SqlError::new(SqlState::NonstandardUseOfEscapeCharacter, message).with_hint(hint)
}

/// 0A000 for a string with Unicode escapes.
pub(super) fn unsafe_string() -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, "unsafe use of string constant with Unicode escapes")
        .with_detail("String constants with Unicode escapes cannot be used when standard_conforming_strings is off.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_strings_with_escapes_change() {
        let written = |sql| conforming_text(sql).map(|(text, warnings)| (text, warnings.len()));
        let same = r#"select 'a', E'\n', $$\$$, "\" -- '\"#;
        assert_eq!(written(same), Ok((same.to_owned(), 0)));
        let changed = (r"select E'a\'b' || E'\\', 'c'".to_owned(), 1);
        assert_eq!(written(r"select'a\'b' || E'\\', 'c'"), Ok(changed));
        assert_eq!(
            conforming_text(r"select U&'\0041'").map_err(|error| error.state()),
            Err(SqlState::FeatureNotSupported)
        );
    }
}
