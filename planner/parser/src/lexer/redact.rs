//! A statement without its values, for logs, traces, bug reports and the views that show it to other roles.

use sqlparser::tokenizer::{Location, Token};

use super::{Lexer, Positions, string::Kind};

/// Bytes of a redacted statement: enough to recognize it, and a bound on a line of the log.
const TEXT_BYTES_MAX: usize = 8192;
/// Bytes up to which a text is searched for [`SECRET_WORDS`]. A longer one is taken to have a secret, so that it is cheap to show.
const SEARCHED_BYTES_MAX: usize = 64 << 10;
/// What stands near a secret. Literals and comments are searched too, because a routine's body and dynamic SQL are literals.
const SECRET_WORDS: [&str; 4] = ["password", "passphrase", "crypt(", "crypt_"];
/// Stands for what is left out.
const ELLIPSIS: &str = " …";

/// The text with `?` for every literal, and without comments and line breaks between tokens. It ends with `…` where it becomes
/// too long, or at what is no token.
pub fn redact(sql: &str) -> String {
    redact_up_to(sql, TEXT_BYTES_MAX)
}

/// The same at any length, for the audit log: wherever that was cut, a client could put what matters behind the cut.
pub fn redact_whole(sql: &str) -> String {
    redact_up_to(sql, usize::MAX)
}

/// At most `bytes_max` bytes of a statement: as it was written, or [redacted](redact) if it may hold a secret.
pub fn without_secrets(sql: &str, bytes_max: usize) -> String {
    let head = &sql[..sql.floor_char_boundary(bytes_max)];
    let mut shown = if may_hold_secret(sql) { redact(head) } else { head.to_owned() };
    shown.truncate(shown.floor_char_boundary(bytes_max));
    shown
}

pub(super) fn may_hold_secret(sql: &str) -> bool {
    if sql.len() > SEARCHED_BYTES_MAX {
        return true;
    }
    let lower = sql.to_ascii_lowercase();
    // Elsewhere a URL is data. A block may hand it to BACKUP or CREATE SUBSCRIPTION, with credentials in it.
    SECRET_WORDS.iter().any(|word| lower.contains(word)) || (lower.starts_with("do") && lower.contains("://"))
}

fn redact_up_to(sql: &str, bytes_max: usize) -> String {
    let (positions, place) = (Positions::new(sql), Location { line: 1, column: 1 });
    let mut lexer = Lexer { text: sql, at: 0, place, plain: Kind::Plain, positions: &positions };
    let mut written = String::new();
    loop {
        let end = lexer.at;
        let (skipped, start) = (lexer.skip_space(), lexer.at);
        let token = match skipped.and_then(|()| lexer.next()) {
            Ok(Some(token)) => token.token,
            Ok(None) => return written,
            Err(_) => return written + ELLIPSIS,
        };
        let length = written.len();
        if start > end && length > 0 {
            written.push(' ');
        }
        write_token(&mut written, &token, &sql[start..lexer.at]);
        if written.len() > bytes_max {
            written.truncate(length);
            return written + ELLIPSIS;
        }
    }
}

/// A name is written as the server understands it: cut to its length, and with its escapes resolved.
fn write_token(written: &mut String, token: &Token, text: &str) {
    match token {
        Token::Word(word) if word.quote_style.is_some() => {
            written.extend(["\"", word.value.replace('"', "\"\"").as_str(), "\""]);
        }
        Token::Word(word) => written.push_str(&word.value),
        Token::Placeholder(_) => written.push_str(text),
        Token::Number(..) => written.push('?'),
        _ if text.contains(['\'', '$']) => written.push('?'),
        _ => written.push_str(text),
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
            ("drop role U&\"!0061nn\" /* secret */ UESCAPE '!', \"a\"\"b\"", "drop role \"ann\", \"a\"\"b\""),
        ] {
            assert_eq!(redact(sql), expected);
        }
    }

    #[test]
    fn padding_hides_nothing() {
        let (long, name) = ("é".repeat(TEXT_BYTES_MAX), "é".repeat(31));
        for (sql, expected) in [
            (format!("grant /*{long}*/ a --{long}\n to b"), "grant a to b".to_owned()),
            (format!("grant{}a to b", " ".repeat(2 * TEXT_BYTES_MAX)), "grant a to b".to_owned()),
            (format!("alter role a password '{long}' superuser"), "alter role a password ? superuser".to_owned()),
            (format!("grant {long}, \"{long}\" to b"), format!("grant {name}, \"{name}\" to b")),
        ] {
            assert_eq!(redact(&sql), expected);
        }
    }

    #[test]
    fn only_the_audit_log_has_every_token() {
        let sql = format!("grant {}a to b", "a, ".repeat(TEXT_BYTES_MAX));
        assert_eq!(redact_whole(&sql), sql);
        let cut = redact(&sql);
        assert!(cut.ends_with(ELLIPSIS) && cut.len() <= TEXT_BYTES_MAX + ELLIPSIS.len());
    }

    #[test]
    fn values_are_shown_unless_one_may_be_a_secret() {
        let late = format!("do $$declare p text := 'secret';{}begin set_password(p); end$$", " ".repeat(100));
        for (sql, expected) in [
            ("select 'https://a', 1 -- b", "select 'https://a', 1 -- b"),
            ("create user a PassWord 'secret'", "create user a PassWord ?"),
            ("select crypt('secret', salt)", "select crypt(?, salt)"),
            ("DO $$ f('postgresql://a:secret@b') $$", "DO ?"),
            (&late, "do …"),
            (&format!("select 'secret'{}", " ".repeat(SEARCHED_BYTES_MAX)), "select ?"),
            (&"é".repeat(100), &"é".repeat(25)),
        ] {
            assert_eq!(without_secrets(sql, 51), expected);
        }
    }
}
