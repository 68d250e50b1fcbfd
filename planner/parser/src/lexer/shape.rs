//! What a statement says apart from its constants, as `pg_stat_statements` tells statements apart.

use sql_error::SqlResult;
use sqlparser::tokenizer::{Location, Token};

use super::{Lexer, Positions, redact, redact::may_hold_secret, string::Kind};

/// What statements have in common that differ only in constants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The same on every node and in every version.
    pub id: i64,
    /// The text with `$1`, `$2` … for constants. Of statements that hold no rows (DDL and the like) it is as it was written,
    /// unless it may hold a secret.
    pub text: String,
}

/// Words that begin statements whose constants are taken out.
const WITH_CONSTANTS: [&str; 8] = ["select", "insert", "update", "delete", "merge", "with", "values", "table"];
/// Types whose numbers in brackets are parts of them.
const WITH_MODIFIERS: [&str; 13] = [
    "numeric",
    "decimal",
    "varchar",
    "char",
    "character",
    "varying",
    "bpchar",
    "bit",
    "varbit",
    "float",
    "time",
    "timestamp",
    "timestamptz",
];
/// Words behind which a list of columns by their positions has ended.
const AFTER_POSITIONS: [&str; 5] = ["select", "values", "having", "limit", "offset"];

/// The shape of a statement.
///
/// # Errors
/// As the parser's for what is no token.
pub fn shape(sql: &str) -> SqlResult<Shape> {
    let writer = write(sql)?;
    if !writer.replaces && may_hold_secret(sql) {
        // The id too, since it is a fast hash against which passwords could be tried.
        return write(&redact(sql)).map(Writer::finish);
    }
    Ok(writer.finish())
}

fn write(sql: &str) -> SqlResult<Writer<'_>> {
    let positions = Positions::new(sql);
    let place = Location { line: 1, column: 1 };
    let mut lexer = Lexer { text: sql, at: 0, place, plain: Kind::Plain, positions: &positions };
    let mut writer = Writer::new(sql);
    loop {
        lexer.skip_space()?;
        let start = lexer.at;
        let Some(token) = lexer.next()? else { return Ok(writer) };
        writer.add(token.token, start, lexer.at);
    }
}

struct Writer<'t> {
    sql: &'t str,
    written: String,
    copied: usize,
    hash: Hash,
    /// Constants are taken out.
    replaces: bool,
    /// The highest number of a parameter.
    parameters: usize,
    /// The last two tokens.
    before: [Option<Token>; 2],
    /// Brackets around the list of a GROUP BY or ORDER BY, and around this place.
    list: Option<usize>,
    depth: usize,
    /// In the brackets of a type.
    in_modifier: bool,
}

impl<'t> Writer<'t> {
    fn new(sql: &'t str) -> Self {
        Self {
            sql,
            written: String::with_capacity(sql.len()),
            copied: 0,
            hash: Hash::default(),
            replaces: false,
            parameters: highest_parameter(sql),
            before: [None, None],
            list: None,
            depth: 0,
            in_modifier: false,
        }
    }

    fn add(&mut self, token: Token, start: usize, end: usize) {
        if self.before[1].is_none() {
            self.replaces = token == Token::LParen || is_one_of(&token, &WITH_CONSTANTS);
        }
        self.look_around(&token);
        if self.replaces && self.is_constant(&token) {
            self.parameters += 1;
            self.written.push_str(&self.sql[self.copied..start]);
            self.written.push_str(&format!("${}", self.parameters));
            self.copied = end;
            self.hash.add(b"$");
        } else if matches!(token, Token::Placeholder(_)) {
            self.hash.add(b"$");
        } else if matches!(&token, Token::Word(word) if word.quote_style.is_none()) {
            self.hash.add(self.sql[start..end].to_ascii_lowercase().as_bytes());
        } else {
            self.hash.add(&self.sql.as_bytes()[start..end]);
        }
        self.before = [self.before[1].take(), Some(token)];
    }

    /// Keeps account of lists by position and of types in front of brackets.
    fn look_around(&mut self, token: &Token) {
        match token {
            Token::LParen => {
                self.depth += 1;
                self.in_modifier = self.before[1].as_ref().is_some_and(|word| is_one_of(word, &WITH_MODIFIERS));
            }
            Token::RParen => {
                self.in_modifier = false;
                self.depth = self.depth.saturating_sub(1);
            }
            token if is_one_of(token, &["by"]) => self.list = Some(self.depth),
            token if is_one_of(token, &AFTER_POSITIONS) => self.list = None,
            _ => {}
        }
    }

    fn is_constant(&self, token: &Token) -> bool {
        let before = self.before[1].as_ref();
        match token {
            Token::Number(..) => {
                let begins_item = before.is_some_and(|before| is_one_of(before, &["by"]) || *before == Token::Comma);
                !(self.in_modifier || begins_item && self.list == Some(self.depth))
            }
            Token::SingleQuotedString(_)
            | Token::SingleQuotedByteStringLiteral(_)
            | Token::HexStringLiteral(_)
            | Token::NationalStringLiteral(_)
            | Token::DollarQuotedString(_) => true,
            // `IS NOT NULL` asks.
            token if is_one_of(token, &["null", "true", "false"]) => {
                !before.is_some_and(|before| is_one_of(before, &["is", "not"]))
            }
            _ => false,
        }
    }

    fn finish(mut self) -> Shape {
        self.written.push_str(&self.sql[self.copied..]);
        Shape { id: self.hash.0.cast_signed(), text: self.written }
    }
}

/// Whether a token is one of these words, without quotes.
fn is_one_of(token: &Token, words: &[&str]) -> bool {
    matches!(token, Token::Word(word)
        if word.quote_style.is_none() && words.iter().any(|known| word.value.eq_ignore_ascii_case(known)))
}

fn highest_parameter(sql: &str) -> usize {
    let numbers = sql.split('$').skip(1).map(|rest| {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        rest[..digits].parse().unwrap_or(0)
    });
    // More than the protocol allows is part of a string.
    numbers.filter(|number| *number <= usize::from(u16::MAX)).max().unwrap_or(0)
}

/// Fowler, Noll and Vo's hash (1a) of some words.
struct Hash(u64);

impl Default for Hash {
    fn default() -> Self {
        Self(0xCBF2_9CE4_8422_2325)
    }
}

impl Hash {
    fn add(&mut self, word: &[u8]) {
        for byte in word.iter().chain(&[0]) {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01B3);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(sql: &str) -> String {
        shape(sql).expect("the text has only tokens").text
    }

    #[test]
    fn constants_become_parameters() {
        for (sql, expected) in [
            ("SELECT a, 'x', 1.5 FROM t WHERE b = -3", "SELECT a, $1, $2 FROM t WHERE b = -$3"),
            ("select $2 + 1, $1", "select $2 + $3, $1"),
            ("insert into t values (1, null, true)", "insert into t values ($1, $2, $3)"),
            ("select a is not null, not b from t", "select a is not null, not b from t"),
            ("select '1'::numeric(10, 2)", "select $1::numeric(10, 2)"),
            ("select a, f(2) from t group by 1, 2 limit 3", "select a, f($1) from t group by 1, 2 limit $2"),
            ("create table t (a int default 3)", "create table t (a int default 3)"),
            ("alter role a password 'secret'", "alter role a password ?"),
            ("do $$begin alter role a password 'secret'; end$$", "do ?"),
            ("select password from t where a = 'x' order by 1", "select password from t where a = $1 order by 1"),
        ] {
            assert_eq!(text(sql), expected);
        }
    }

    #[test]
    fn the_id_tells_what_is_said() {
        let id = |sql| shape(sql).expect("the text has only tokens").id;
        assert_eq!(id("SELECT a FROM t WHERE b = 1"), id("select  a from T where b = /* two */ 'x'"));
        assert_eq!(id("select a from t where b = $1"), id("select a from t where b = 2"));
        assert_eq!(id("alter role a password 'one'"), id("alter role a password 'two'"));
        assert_ne!(id("select a from t"), id("select b from t"));
        assert_ne!(id("select ab from t"), id("select a b from t"));
        assert_ne!(id("select \"a\" from t"), id("select \"A\" from t"));
    }
}
