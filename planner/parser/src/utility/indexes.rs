//! CREATE INDEX, its keys, REINDEX, CLUSTER and ALTER INDEX.

use plan::{IndexChange, ReindexTarget};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{Command, RelationName, split_commas};
use crate::{
    Positions,
    cursor::{Cursor, text_of},
    with_cursor,
};

/// The greatest number that a column can have.
const COLUMN_MAX: u16 = 32_767;

/// CREATE INDEX as written.
#[derive(Clone, Debug)]
pub struct RawIndex {
    pub unique: bool,
    pub concurrently: bool,
    pub if_not_exists: bool,
    pub name: Option<String>,
    pub table: RelationName,
    /// ON ONLY: not on the partitions that there are.
    pub only: bool,
    /// USING.
    pub method: Option<String>,
    pub keys: Vec<RawIndexKey>,
    pub include: Vec<String>,
    pub nulls_not_distinct: bool,
    /// WITH: names and values.
    pub options: Vec<(String, String)>,
    /// WHERE.
    pub predicate: Option<String>,
}

/// A key of an index, or of the target of ON CONFLICT.
#[derive(Clone, Debug)]
pub struct RawIndexKey {
    pub expression: ast::Expr,
    /// The expression as written, without brackets around it.
    pub text: String,
    pub collation: Option<RelationName>,
    pub operator_class: Option<RelationName>,
    /// Parameters of the class.
    pub class_options: Vec<(String, String)>,
    pub descending: bool,
    pub nulls_first: Option<bool>,
}

/// The statement, if it is one about indexes.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let unique = cursor.looking_at(&["create", "unique", "index"]);
    if unique || cursor.looking_at(&["create", "index"]) {
        for _ in 0..2 + usize::from(unique) {
            cursor.next();
        }
        return create(cursor, unique).map(|index| Some(Command::CreateIndex(Box::new(index))));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if !ahead.take_all(&["alter", "index"]) {
        return Ok(None);
    }
    let if_exists = ahead.take_if_exists();
    let name = ahead.qualified_name()?;
    if ahead.take("alter") {
        let change = column_change(&mut ahead)?;
        *cursor = ahead;
        return Ok(Some(Command::AlterIndex { name, if_exists, change }));
    }
    let changes = if ahead.take("set") {
        if ahead.take("tablespace") {
            return Err(SqlError::unsupported("tablespaces"));
        }
        ahead.expect_token(&Token::LParen)?;
        options(&mut ahead)?.into_iter().map(|(name, value)| (name, Some(value))).collect()
    } else if ahead.take("reset") {
        ahead.expect_token(&Token::LParen)?;
        let mut inside = Cursor::new(ahead.inside_brackets()?, ahead.positions);
        let names = inside.names()?;
        inside.expect_end()?;
        names.into_iter().map(|name| (name, None)).collect()
    } else {
        return Ok(None);
    };
    *cursor = ahead;
    Ok(Some(Command::AlterIndex { name, if_exists, change: IndexChange::Options(changes) }))
}

/// What follows ALTER INDEX … ALTER.
fn column_change(cursor: &mut Cursor<'_>) -> SqlResult<IndexChange> {
    cursor.take("column");
    if !matches!(cursor.peek(), Some(Token::Number(..))) {
        cursor.name()?;
        let set = cursor.take("set");
        if !set && !cursor.take("reset") {
            return cursor.error();
        }
        cursor.expect_token(&Token::LParen)?;
        cursor.inside_brackets()?;
        return Ok(IndexChange::ColumnOptions { set });
    }
    let number = cursor.integer()?;
    let column = u16::try_from(number).ok().filter(|number| (1..=COLUMN_MAX).contains(number)).ok_or_else(|| {
        let message = format!("column number must be in range from 1 to {COLUMN_MAX}");
        SqlError::new(SqlState::InvalidParameterValue, message)
    })?;
    if !cursor.take_all(&["set", "statistics"]) {
        return cursor.error();
    }
    let target = cursor.integer()?.clamp(i32::MIN.into(), i32::MAX.into()) as i32;
    Ok(IndexChange::Statistics { column, target })
}

fn create(cursor: &mut Cursor<'_>, unique: bool) -> SqlResult<RawIndex> {
    let concurrently = cursor.take("concurrently");
    let if_not_exists = cursor.take_if_not_exists();
    let name = if cursor.looking_at(&["on"]) { None } else { Some(cursor.name()?) };
    if if_not_exists && name.is_none() {
        return cursor.error();
    }
    cursor.expect("on")?;
    let only = cursor.take("only");
    let table = cursor.qualified_name()?;
    let method = if cursor.take("using") { Some(cursor.name()?) } else { None };
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    if inside.is_empty() {
        return cursor.error();
    }
    let keys = keys(inside, cursor.positions)?;
    let include = include(cursor)?;
    let nulls_not_distinct = cursor.take_all(&["nulls", "not", "distinct"]);
    if !nulls_not_distinct {
        cursor.take_all(&["nulls", "distinct"]);
    }
    let with = storage(cursor)?;
    let predicate = if cursor.take("where") { Some(rest_as_expression(cursor)?) } else { None };
    Ok(RawIndex {
        unique,
        concurrently,
        if_not_exists,
        name,
        table,
        only,
        method,
        keys,
        include,
        nulls_not_distinct,
        options: with,
        predicate,
    })
}

/// The rest of a statement, which is an expression, as its text.
fn rest_as_expression(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    let tokens = cursor.rest();
    if tokens.is_empty() {
        return cursor.error();
    }
    with_cursor(tokens, cursor.positions, |cursor| cursor.expr())?;
    while cursor.next().is_some() {}
    Ok(text_of(tokens, cursor.positions).to_owned())
}

/// INCLUDE (…), if it is there.
pub(super) fn include(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    if !cursor.take("include") {
        return Ok(Vec::new());
    }
    cursor.expect_token(&Token::LParen)?;
    if cursor.peek() == Some(&Token::RParen) {
        return cursor.error();
    }
    included(cursor.inside_brackets()?, cursor.positions)
}

/// Columns of INCLUDE, which is written like keys and takes only columns.
fn included(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Vec<String>> {
    let refused = |message: &str| Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    let mut names = Vec::new();
    for key in keys(tokens, positions)? {
        if key.collation.is_some() {
            return refused("including column does not support a collation");
        }
        if key.operator_class.is_some() {
            return refused("including column does not support an operator class");
        }
        if key.descending {
            return refused("including column does not support ASC/DESC options");
        }
        if key.nulls_first.is_some() {
            return refused("including column does not support NULLS FIRST/LAST options");
        }
        let ast::Expr::Identifier(name) = &key.expression else {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "expressions are not supported in included columns",
            ));
        };
        names.push(crate::fold(name));
    }
    Ok(names)
}

/// WITH (…) and TABLESPACE of an index or a materialized view.
pub(super) fn storage(cursor: &mut Cursor<'_>) -> SqlResult<Vec<(String, String)>> {
    let mut with = Vec::new();
    if cursor.take("with") {
        cursor.expect_token(&Token::LParen)?;
        with = options(cursor)?;
    }
    if cursor.take("tablespace") {
        super::missing::check_tablespace(&cursor.name()?)?;
    }
    Ok(with)
}

/// `name = value, …` and the closing bracket; a name alone is true.
pub(super) fn options(cursor: &mut Cursor<'_>) -> SqlResult<Vec<(String, String)>> {
    let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
    let options = inside.list(|inside| {
        let name = inside.qualified_name()?.join(".");
        let value = if inside.take_token(&Token::Eq) { super::settings::value(inside)? } else { "true".to_owned() };
        Ok((name, value))
    })?;
    inside.expect_end()?;
    check_given_once(&options)?;
    Ok(options)
}

/// 22023 for a parameter that has two values.
pub fn check_given_once<T>(options: &[(String, T)]) -> SqlResult<()> {
    match options.iter().enumerate().find(|(at, (name, _))| options[..*at].iter().any(|(known, _)| known == name)) {
        Some((_, (name, _))) => Err(SqlError::new(
            SqlState::InvalidParameterValue,
            format!("parameter \"{name}\" specified more than once"),
        )),
        None => Ok(()),
    }
}

/// The keys between the brackets of an index or a conflict target.
pub(super) fn keys(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Vec<RawIndexKey>> {
    split_commas(tokens).into_iter().map(|tokens| key(Cursor::new(tokens, positions))).collect()
}

/// A column, a call, or an expression in brackets, and how it is indexed.
fn key(mut cursor: Cursor<'_>) -> SqlResult<RawIndexKey> {
    let all = cursor.rest();
    let tokens = if cursor.take_token(&Token::LParen) {
        cursor.inside_brackets()?
    } else {
        cursor.qualified_name()?;
        if cursor.take_token(&Token::LParen) {
            cursor.inside_brackets()?;
        }
        &all[..all.len() - cursor.rest().len()]
    };
    if tokens.is_empty() {
        return cursor.error();
    }
    let mut tokens = tokens;
    let mut expression = with_cursor(tokens, cursor.positions, |cursor| cursor.expr())?;
    let mut collation = None;
    let is_collated = matches!(expression, ast::Expr::Collate { .. });
    if let Some((inner, name)) = split_collation(tokens, cursor.positions).filter(|_| is_collated) {
        expression = with_cursor(inner, cursor.positions, |cursor| cursor.expr())?;
        (tokens, collation) = (inner, Some(name));
    }
    let text = text_of(tokens, cursor.positions).to_owned();
    if cursor.take("collate") {
        collation = Some(cursor.qualified_name()?);
    }
    let named = |cursor: &Cursor<'_>| {
        let order = ["asc", "desc", "nulls"].iter().any(|word| cursor.looking_at(&[word]));
        !order && matches!(cursor.peek(), Some(Token::Word(_)))
    };
    let operator_class = if named(&cursor) { Some(cursor.qualified_name()?) } else { None };
    let class_options =
        if operator_class.is_some() && cursor.take_token(&Token::LParen) { options(&mut cursor)? } else { Vec::new() };
    let descending = cursor.take("desc");
    if !descending {
        cursor.take("asc");
    }
    let nulls_first = match () {
        () if cursor.take_all(&["nulls", "first"]) => Some(true),
        () if cursor.take_all(&["nulls", "last"]) => Some(false),
        () => None,
    };
    cursor.expect_end()?;
    Ok(RawIndexKey { expression, text, collation, operator_class, class_options, descending, nulls_first })
}

/// An expression that ends with COLLATE, without it, and the collation.
fn split_collation<'t>(
    tokens: &'t [TokenWithSpan],
    positions: &Positions<'_>,
) -> Option<(&'t [TokenWithSpan], RelationName)> {
    let is_collate = |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("collate"));
    let at = tokens.iter().rposition(is_collate)?;
    let mut rest = Cursor::new(&tokens[at + 1..], positions);
    let name = rest.qualified_name().ok().filter(|_| rest.at_end())?;
    (at > 0).then(|| (&tokens[..at], name))
}

/// REINDEX, of which the first word has been read.
pub(super) fn reindex(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let mut concurrently = false;
    if cursor.take_token(&Token::LParen) {
        let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
        inside.list(|inside| match inside.name()?.as_str() {
            "verbose" => {
                inside.flag();
                Ok(())
            }
            "concurrently" => {
                concurrently = inside.flag();
                Ok(())
            }
            "tablespace" => Err(SqlError::unsupported("tablespaces")),
            other => {
                let message = format!("unrecognized REINDEX option \"{other}\"");
                Err(SqlError::new(SqlState::SyntaxError, message))
            }
        })?;
        inside.expect_end()?;
    }
    let target = cursor.name()?;
    concurrently |= cursor.take("concurrently");
    let target = match target.as_str() {
        "index" => ReindexTarget::Index,
        "table" => ReindexTarget::Table,
        "schema" => ReindexTarget::Schema,
        "database" => ReindexTarget::Database,
        "system" => ReindexTarget::System,
        _ => return cursor.error(),
    };
    let is_unnamed = matches!(target, ReindexTarget::Database | ReindexTarget::System) && cursor.at_end();
    let name = if is_unnamed { vec![String::new()] } else { cursor.qualified_name()? };
    Ok(Command::Reindex { target, name, concurrently })
}

/// CLUSTER, of which the first word has been read.
pub(super) fn cluster(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    if cursor.take_token(&Token::LParen) {
        cursor.inside_brackets()?;
    }
    cursor.take("verbose");
    if cursor.at_end() {
        return Ok(Command::Cluster { table: None, index: None });
    }
    let first = cursor.qualified_name()?;
    if cursor.take("using") {
        return Ok(Command::Cluster { table: Some(first), index: Some(cursor.name()?) });
    }
    if cursor.take("on") {
        let table = cursor.qualified_name()?;
        return Ok(Command::Cluster { table: Some(table), index: first.into_iter().next_back() });
    }
    Ok(Command::Cluster { table: Some(first), index: None })
}
