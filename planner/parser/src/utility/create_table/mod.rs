//! Clauses of CREATE TABLE that `sqlparser` does not know, or reads only where nothing else stands beside them: LIKE,
//! INHERITS, PARTITION BY, PARTITION OF and EXCLUDE. They are taken out, and it reads the rest.

mod columns;
mod exclusion;
mod like;
mod partition;

pub(super) use columns::{RawNotNull, without_storage};
pub use exclusion::RawExclusion;
pub(super) use exclusion::read as read_exclusion;
pub use like::{Copied, LikeTable};
pub(crate) use partition::RawPartitionOf;
pub(super) use partition::bound;
pub use partition::{RawBound, RawPartitionBy, RawPartitionKey, RawRangeValue, RawValue};
use plan::limits::{DEPTH_MAX, too_many};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{Command, RelationName, split_commas};
use crate::{Positions, cursor::Cursor, embedded};

/// What was taken out of a CREATE TABLE.
#[derive(Clone, Debug, Default)]
pub struct TableClauses {
    pub likes: Vec<LikeTable>,
    /// INHERITS.
    pub inherits: Vec<RelationName>,
    pub partition_by: Option<RawPartitionBy>,
    /// With it, the statement's columns have no types of their own.
    pub partition_of: Option<RawPartitionOf>,
    /// OF a composite type: the same.
    pub of_type: Option<RelationName>,
    pub unlogged: bool,
    /// EXCLUDE.
    pub exclusions: Vec<RawExclusion>,
    pub not_nulls: Vec<RawNotNull>,
    /// STORAGE and COMPRESSION, by column.
    pub column_changes: Vec<(String, plan::ColumnChange)>,
    /// A column's constraint is written as one of the table.
    pub rewritten: bool,
}

impl TableClauses {
    fn is_empty(&self) -> bool {
        self.likes.is_empty()
            && self.inherits.is_empty()
            && self.partition_by.is_none()
            && self.partition_of.is_none()
            && self.of_type.is_none()
            && self.exclusions.is_empty()
            && self.not_nulls.is_empty()
            && self.column_changes.is_empty()
            && !self.rewritten
    }
}

/// The statement, if it is a CREATE TABLE with such clauses.
pub(super) fn read(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Option<Command>> {
    let mut cursor = Cursor::new(tokens, positions);
    if !cursor.take("create") {
        return Ok(None);
    }
    cursor.take_any(&["global", "local"]);
    cursor.take_any(&["temp", "temporary"]);
    if !cursor.take("table") {
        return Ok(None);
    }
    cursor.take_if_not_exists();
    if cursor.qualified_name().is_err() {
        return Ok(None);
    }
    let head = &tokens[..tokens.len() - cursor.rest().len()];
    let mut clauses = TableClauses::default();
    let parent = if cursor.take_all(&["partition", "of"]) { Some(cursor.qualified_name()?) } else { None };
    clauses.of_type = if cursor.take("of") { Some(cursor.qualified_name()?) } else { None };
    let is_typed = parent.is_some() || clauses.of_type.is_some();
    let is_listed = cursor.peek() == Some(&Token::LParen);
    if !is_listed && !is_typed && !(0..cursor.rest().len()).any(|ahead| cursor.is_word(ahead, "as")) {
        return cursor.error();
    }
    let items = if cursor.take_token(&Token::LParen) { split_commas(cursor.inside_brackets()?) } else { Vec::new() };
    // Beside at most 1,600 columns there are constraints, and all of them are compared with each other.
    if items.len() > DEPTH_MAX {
        return Err(too_many("columns and constraints", DEPTH_MAX));
    }
    if items.is_empty() && !is_typed && cursor.looking_at(&["as"]) {
        return Ok(None);
    }
    let kept = elements(&items, is_typed, &mut clauses, positions)?;
    if let Some(parent) = parent {
        clauses.partition_of = Some(RawPartitionOf { parent, bound: bound(&mut cursor)? });
    }
    if cursor.take("inherits") {
        cursor.expect_token(&Token::LParen)?;
        clauses.inherits = cursor.list(Cursor::qualified_name)?;
        cursor.expect_token(&Token::RParen)?;
    }
    if cursor.take_all(&["partition", "by"]) {
        clauses.partition_by = Some(partition::by(&mut cursor)?);
    }
    clauses.rewritten |= (is_listed || is_typed) && place(&mut cursor)?;
    // All tables are without.
    let without_oids = cursor.take_all(&["without", "oids"]);
    let tail = with_values(&cursor)?;
    clauses.rewritten |= !tail.iter().map(|one| &one.token).eq(cursor.rest().iter().map(|one| &one.token));
    if clauses.is_empty() && !without_oids {
        return Ok(None);
    }
    let bracket = |token| vec![TokenWithSpan::new(token, head[head.len() - 1].span)];
    let plain = [head, &bracket(Token::LParen), &kept, &bracket(Token::RParen), &tail].concat();
    let statement = embedded::statement(&plain, positions)?;
    let ast::Statement::CreateTable(statement) = statement else { return cursor.error() };
    Ok(Some(Command::CreateTable { statement: Box::new(statement), clauses: Box::new(clauses) }))
}

/// USING and TABLESPACE, which can only name what all tables have. Answers whether there was one.
fn place(cursor: &mut Cursor<'_>) -> SqlResult<bool> {
    let before = cursor.rest().len();
    if cursor.take("using") {
        let name = cursor.name()?;
        if catalog::IndexMethod::of_name(&name).is_some() {
            let message = format!("access method \"{name}\" is not of type TABLE");
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        if name != "heap" {
            return Err(SqlError::new(SqlState::UndefinedObject, format!("access method \"{name}\" does not exist")));
        }
    }
    if cursor.take("tablespace") {
        super::missing::check_tablespace(&cursor.name()?)?;
    }
    Ok(cursor.rest().len() < before)
}

/// 0A000 for a constraint of a table that ends with what its kind cannot be.
pub(super) fn check_marks(item: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<()> {
    const OF_KEYS: &[&[&str]] = &[&["not", "valid"], &["no", "inherit"]];
    let mut cursor = Cursor::new(item, positions);
    if cursor.take("constraint") {
        cursor.next();
    }
    let (kind, marks): (&str, &[&[&str]]) = match () {
        () if cursor.take("unique") => ("UNIQUE", OF_KEYS),
        () if cursor.take("primary") => ("PRIMARY KEY", OF_KEYS),
        () if cursor.take("check") => ("CHECK", &[&["deferrable"]]),
        () => return Ok(()),
    };
    let behind = item.iter().rposition(|token| token.token == Token::RParen).map_or(0, |at| at + 1);
    let tail = Cursor::new(&item[behind..], positions);
    let Some(mark) = marks.iter().find(|mark| tail.looking_at(mark)) else { return Ok(()) };
    let message = format!("{kind} constraints cannot be marked {}", mark.join(" ").to_uppercase());
    Err(SqlError::new(SqlState::FeatureNotSupported, message).with_position(positions.of(tail.span().start)))
}

/// What follows the columns, with a value for each parameter in WITH that has none: it is on.
fn with_values(cursor: &Cursor<'_>) -> SqlResult<Vec<TokenWithSpan>> {
    let rest = cursor.rest();
    let mut ahead = Cursor::new(rest, cursor.positions);
    if !ahead.take("with") || !ahead.take_token(&Token::LParen) {
        return Ok(rest.to_vec());
    }
    let mut tail = rest[..2].to_vec();
    for (number, item) in split_commas(ahead.inside_brackets()?).into_iter().enumerate() {
        let Some(last) = item.last() else { return ahead.error() };
        if number > 0 {
            tail.push(TokenWithSpan::new(Token::Comma, last.span));
        }
        if item.get(1).is_some_and(|second| second.token == Token::Period) {
            // `sqlparser` reads names of one part.
            let mut named = Cursor::new(item, cursor.positions);
            let name = named.qualified_name()?.join(".");
            tail.push(TokenWithSpan::new(Token::make_word(&name, Some('"')), item[0].span));
            tail.extend_from_slice(named.rest());
        } else {
            tail.extend_from_slice(item);
        }
        if !item.iter().any(|token| token.token == Token::Eq) {
            tail.push(TokenWithSpan::new(Token::Eq, last.span));
            tail.push(TokenWithSpan::new(Token::make_keyword("TRUE"), last.span));
        }
    }
    tail.extend_from_slice(&rest[rest.len() - ahead.rest().len() - 1..]);
    Ok(tail)
}

/// The definitions that are left for `sqlparser`. Columns of a partition or of a table of a type get the name of a type, which
/// it insists on.
fn elements(
    items: &[&[TokenWithSpan]],
    partition: bool,
    clauses: &mut TableClauses,
    positions: &Positions<'_>,
) -> SqlResult<Vec<TokenWithSpan>> {
    let mut kept: Vec<TokenWithSpan> = Vec::new();
    let mut columns = 0;
    for item in items {
        let mut cursor = Cursor::new(item, positions);
        if item.is_empty() {
            return cursor.error();
        }
        if cursor.looking_at(&["like"]) {
            if partition {
                return cursor.error();
            }
            clauses.likes.push(like::read(cursor, columns)?);
            continue;
        }
        if let Some(found) = exclusion::read(&mut cursor)? {
            clauses.exclusions.push(found);
            continue;
        }
        if let Some(found) = RawNotNull::read(item, positions)? {
            clauses.not_nulls.push(found);
            continue;
        }
        if !kept.is_empty() {
            kept.push(TokenWithSpan::new(Token::Comma, item[0].span));
        }
        if is_constraint(&cursor) {
            check_marks(item, positions)?;
            // A new table has no rows that would have to be looked at.
            let valid = without_not_valid(item);
            clauses.rewritten |= valid.len() < item.len();
            kept.extend_from_slice(valid);
            continue;
        }
        columns += 1;
        if !partition {
            let item = &without_storage(item, positions, &mut clauses.column_changes)?;
            match unique_nulls(item) {
                Some((column, constraint)) => {
                    kept.extend(column);
                    kept.push(TokenWithSpan::new(Token::Comma, item[0].span));
                    kept.extend(constraint);
                    clauses.rewritten = true;
                }
                None => kept.extend_from_slice(item),
            }
            continue;
        }
        cursor.name()?;
        kept.push(item[0].clone());
        kept.push(TokenWithSpan::new(Token::make_word("int", None), item[0].span));
        if cursor.take("with") {
            cursor.expect("options")?;
        }
        kept.extend_from_slice(cursor.rest());
    }
    Ok(kept)
}

/// A column that is UNIQUE NULLS [NOT] DISTINCT as the column and a constraint of the table, for which alone `sqlparser` knows it.
fn unique_nulls(item: &[TokenWithSpan]) -> Option<(Vec<TokenWithSpan>, Vec<TokenWithSpan>)> {
    let is_word = |at: usize, word: &str| match item.get(at).map(|token| &token.token) {
        Some(Token::Word(found)) => found.quote_style.is_none() && found.value.eq_ignore_ascii_case(word),
        _ => false,
    };
    let unique = (1..item.len()).find(|at| is_word(*at, "unique") && is_word(at + 1, "nulls"))?;
    let end = unique + if is_word(unique + 2, "not") { 4 } else { 3 };
    if !is_word(end - 1, "distinct") {
        return None;
    }
    let begin = if unique > 2 && is_word(unique - 2, "constraint") { unique - 2 } else { unique };
    let mut constraint = item[begin..end].to_vec();
    constraint.push(TokenWithSpan::new(Token::LParen, item[unique].span));
    constraint.push(item[0].clone());
    constraint.push(TokenWithSpan::new(Token::RParen, item[unique].span));
    Some(([&item[..begin], &item[end..]].concat(), constraint))
}

/// A constraint without NOT VALID at its end.
fn without_not_valid(item: &[TokenWithSpan]) -> &[TokenWithSpan] {
    let is_word = |token: &TokenWithSpan, word: &str| matches!(&token.token, Token::Word(found) if found.quote_style.is_none() && found.value.eq_ignore_ascii_case(word));
    match item {
        [valid @ .., not, last] if is_word(not, "not") && is_word(last, "valid") => valid,
        _ => item,
    }
}

pub(super) fn is_constraint(cursor: &Cursor<'_>) -> bool {
    ["constraint", "primary", "unique", "check", "foreign", "exclude"].iter().any(|word| cursor.looking_at(&[word]))
}

/// 42601 with a message of its own.
fn refused(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SyntaxError, message)
}
