//! A statement without its values, for logs, traces and bug reports.

use sqlparser::tokenizer::{Location, Token};

use super::{Lexer, Positions, string::Kind};

/// Bytes of a statement that are looked at: enough to recognize it, and a bound on a line of the log.
const TEXT_BYTES_MAX: usize = 8192;

/// The text on one line, with `?` for every literal and without comments. What is too long or is no token becomes `…`.
pub fn redact(whole: &str) -> String {
    let sql = &whole[..whole.floor_char_boundary(TEXT_BYTES_MAX)];
    let (positions, place) = (Positions::new(sql), Location { line: 1, column: 1 });
    let mut lexer = Lexer { text: sql, at: 0, place, plain: Kind::Plain, positions: &positions };
    let mut written = String::new();
    loop {
        let end = lexer.at;
        let (skipped, start) = (lexer.skip_space(), lexer.at);
        let token = match skipped.and_then(|_| lexer.next()) {
            Ok(Some(token)) => token.token,
            Ok(None) if sql.len() == whole.len() => return written,
            Ok(None) | Err(_) => return written + " …",
        };
        if start > end && !written.is_empty() {
            written.push(' ');
        }
        let text = &sql[start..lexer.at];
        let is_literal = match token {
            Token::Word(_) | Token::Placeholder(_) => false,
            Token::Number(..) => true,
            _ => text.contains(['\'', '$']),
        };
        written.push_str(if is_literal { "?" } else { text });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_is_left() {
        for (sql, expected) in [
            ("ALTER ROLE \"it's\"\n  PASSWORD 'secret' -- secret", "ALTER ROLE \"it's\" PASSWORD ?"),
            ("select E'a\\'b', U&'c', x'ff', $t$d$t$, -1.5e3,/* e */$1::int", "select ?, ?, ?, ?, -?, $1::int"),
            ("select 'never closed", "select …"),
            (&format!("select '{}'", "é".repeat(TEXT_BYTES_MAX)), "select …"),
        ] {
            assert_eq!(redact(sql), expected);
        }
    }
}
