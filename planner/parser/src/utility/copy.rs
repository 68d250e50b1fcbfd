//! COPY, with the options of today and those from before 9.0.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Token};

use super::RelationName;
use crate::{cursor::Cursor, with_cursor};

/// COPY as written.
#[derive(Clone, Debug)]
pub struct Copy {
    pub source: CopySource,
    /// TO STDOUT, not FROM STDIN.
    pub to: bool,
    /// A file of the server instead of these.
    pub file: Option<String>,
    pub options: RawCopyOptions,
    /// WHERE of COPY FROM.
    pub condition: Option<ast::Expr>,
}

/// What is copied.
#[derive(Clone, Debug)]
pub enum CopySource {
    Table {
        name: RelationName,
        columns: Vec<String>,
    },
    Query(Box<ast::Query>),
    /// INSERT, UPDATE or DELETE.
    Change(Box<ast::Statement>),
}

/// Options as written; names of columns are not resolved.
#[derive(Clone, Debug, Default)]
pub struct RawCopyOptions {
    pub format: Option<String>,
    pub delimiter: Option<String>,
    pub null: Option<String>,
    /// How many lines.
    pub header: Option<u64>,
    /// HEADER MATCH.
    pub header_matches: bool,
    pub quote: Option<String>,
    pub escape: Option<String>,
    /// Here and in the next two, `Some(empty)` is `*`.
    pub force_quote: Option<Vec<String>>,
    pub force_not_null: Option<Vec<String>>,
    pub force_null: Option<Vec<String>>,
    pub encoding: Option<String>,
    pub freeze: Option<bool>,
    pub decimal_separator: Option<String>,
    pub skip_blank_lines: Option<bool>,
    pub on_error: Option<String>,
    pub reject_limit: Option<i64>,
    pub log_verbosity: Option<String>,
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Copy> {
    let mut options = RawCopyOptions::default();
    if cursor.take("binary") {
        options.format = Some("binary".to_owned());
    }
    let source = source(cursor)?;
    let to = if cursor.take("to") {
        true
    } else {
        cursor.expect("from")?;
        false
    };
    if cursor.take("program") {
        return Err(SqlError::unsupported("COPY to or from a program of the server")
            .with_hint("Use psql's \\copy, or COPY with STDIN and STDOUT."));
    }
    let file = if cursor.take_any(&["stdin", "stdout"]) { None } else { Some(cursor.string()?) };
    cursor.take("with");
    if cursor.take_token(&Token::LParen) {
        let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
        inside.list(|inside| option(inside, &mut options))?;
        inside.expect_end()?;
    } else {
        while !cursor.at_end() && !cursor.looking_at(&["where"]) {
            old_option(cursor, &mut options)?;
        }
    }
    let condition = if !to && cursor.take("where") {
        let condition = with_cursor(cursor.rest(), cursor.positions, |cursor| cursor.expr())?;
        while cursor.next().is_some() {}
        Some(condition)
    } else {
        None
    };
    Ok(Copy { source, to, file, options, condition })
}

fn source(cursor: &mut Cursor<'_>) -> SqlResult<CopySource> {
    if cursor.take_token(&Token::LParen) {
        let tokens = cursor.inside_brackets()?;
        let statement = with_cursor(tokens, cursor.positions, |cursor| cursor.query_or_change())?;
        return Ok(match statement {
            ast::Statement::Query(query) if !is_change(&query) => CopySource::Query(query),
            change => CopySource::Change(Box::new(change)),
        });
    }
    let name = cursor.qualified_name()?;
    let columns = if cursor.take_token(&Token::LParen) { column_list(cursor)? } else { Vec::new() };
    Ok(CopySource::Table { name, columns })
}

/// Whether a WITH stands before a change.
fn is_change(query: &ast::Query) -> bool {
    use ast::SetExpr as S;
    matches!(*query.body, S::Insert(_) | S::Update(_) | S::Delete(_) | S::Merge(_))
}

fn column_list(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    let names = cursor.names()?;
    cursor.expect_token(&Token::RParen)?;
    Ok(names)
}

fn option(cursor: &mut Cursor<'_>, options: &mut RawCopyOptions) -> SqlResult<()> {
    let name = cursor.name()?;
    match name.as_str() {
        "format" => set(&mut options.format, word_or_string(cursor)?)?,
        "delimiter" => set(&mut options.delimiter, cursor.string()?)?,
        "null" => set(&mut options.null, cursor.string()?)?,
        "quote" => set(&mut options.quote, cursor.string()?)?,
        "escape" => set(&mut options.escape, cursor.string()?)?,
        "encoding" => set(&mut options.encoding, cursor.string()?)?,
        "decimal_separator" => set(&mut options.decimal_separator, cursor.string()?)?,
        "header" => header(cursor, options)?,
        "on_error" => set(&mut options.on_error, word_or_string(cursor)?.to_lowercase())?,
        "reject_limit" => set(&mut options.reject_limit, cursor.integer()?)?,
        "log_verbosity" => set(&mut options.log_verbosity, word_or_string(cursor)?.to_lowercase())?,
        "default" => return Err(SqlError::unsupported("the option DEFAULT of COPY")),
        "freeze" => set(&mut options.freeze, switch(cursor))?,
        "skip_blank_lines" => set(&mut options.skip_blank_lines, cursor.boolean(&name)?)?,
        "force_quote" => set(&mut options.force_quote, bracketed(cursor, &name)?)?,
        "force_not_null" => set(&mut options.force_not_null, bracketed(cursor, &name)?)?,
        "force_null" => set(&mut options.force_null, bracketed(cursor, &name)?)?,
        _ => {
            let message = format!("option \"{name}\" not recognized");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
    }
    Ok(())
}

/// A Boolean value, MATCH, or a number of lines.
fn header(cursor: &mut Cursor<'_>, options: &mut RawCopyOptions) -> SqlResult<()> {
    let is_match = matches!(cursor.peek(), Some(Token::SingleQuotedString(text)) if text.eq_ignore_ascii_case("match"));
    options.header_matches = cursor.take("match") || (is_match && cursor.next().is_some());
    let lines = match cursor.peek() {
        _ if options.header_matches => 1,
        Some(Token::Number(..)) => cursor.integer()?.unsigned_abs(),
        _ => u64::from(switch(cursor)),
    };
    set(&mut options.header, lines)
}

/// An option without a value is on.
fn switch(cursor: &mut Cursor<'_>) -> bool {
    matches!(cursor.peek(), None | Some(Token::Comma)) || cursor.flag()
}

/// Columns in brackets, or none for `*`.
fn bracketed(cursor: &mut Cursor<'_>, option: &str) -> SqlResult<Vec<String>> {
    if cursor.take_token(&Token::Mul) {
        return Ok(Vec::new());
    }
    if !cursor.take_token(&Token::LParen) {
        let message = format!("argument to option \"{option}\" must be a list of column names");
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    column_list(cursor)
}

fn word_or_string(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    match cursor.peek() {
        Some(Token::Word(_)) => cursor.name(),
        _ => cursor.string(),
    }
}

fn old_option(cursor: &mut Cursor<'_>, options: &mut RawCopyOptions) -> SqlResult<()> {
    let name = cursor.name()?;
    match name.as_str() {
        "binary" | "csv" => set(&mut options.format, name)?,
        "delimiter" | "delimiters" | "null" | "quote" | "escape" | "encoding" => {
            cursor.take("as");
            let option = match name.as_str() {
                "null" => &mut options.null,
                "quote" => &mut options.quote,
                "escape" => &mut options.escape,
                "encoding" => &mut options.encoding,
                _ => &mut options.delimiter,
            };
            set(option, cursor.string()?)?;
        }
        "header" => set(&mut options.header, 1)?,
        "freeze" => set(&mut options.freeze, true)?,
        "force" if cursor.take("quote") => {
            let columns = if cursor.take_token(&Token::Mul) { Vec::new() } else { cursor.names()? };
            set(&mut options.force_quote, columns)?;
        }
        "force" if cursor.take_all(&["not", "null"]) => set(&mut options.force_not_null, cursor.names()?)?,
        "force" if cursor.take("null") => set(&mut options.force_null, cursor.names()?)?,
        _ => return cursor.error(),
    }
    Ok(())
}

fn set<T>(option: &mut Option<T>, value: T) -> SqlResult<()> {
    match option.replace(value) {
        None => Ok(()),
        Some(_) => Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options")),
    }
}
