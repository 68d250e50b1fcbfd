//! PARTITION BY, and the bounds of partitions.

use sql_error::SqlResult;
use sqlparser::{
    ast,
    tokenizer::{Span, Token, TokenWithSpan},
};

use super::{super::split_commas, RelationName, refused};
use crate::{cursor::Cursor, with_cursor};

/// PARTITION BY.
#[derive(Clone, Debug)]
pub struct RawPartitionBy {
    /// As it was written, folded.
    pub strategy: String,
    pub keys: Vec<RawPartitionKey>,
}

/// A column or expression of a partition key.
#[derive(Clone, Debug)]
pub struct RawPartitionKey {
    /// A bare column's name stands as an identifier.
    pub tree: ast::Expr,
    pub span: Span,
    pub collation: Option<RelationName>,
    /// Operator class.
    pub class: Option<RelationName>,
}

/// PARTITION OF.
#[derive(Clone, Debug)]
pub struct RawPartitionOf {
    pub parent: RelationName,
    pub bound: RawBound,
}

/// FOR VALUES or DEFAULT.
#[derive(Clone, Debug)]
pub enum RawBound {
    Default(Span),
    In(Vec<RawValue>),
    Range { from: Vec<RawRangeValue>, to: Vec<RawRangeValue> },
    With { modulus: i64, remainder: i64, span: Span },
}

/// A value of a bound.
#[derive(Clone, Debug)]
pub struct RawValue {
    pub tree: ast::Expr,
    pub span: Span,
}

/// A value of FROM or TO.
#[derive(Clone, Debug)]
pub enum RawRangeValue {
    Min(Span),
    Value(Box<RawValue>),
    Max(Span),
}

/// Reads what stands behind PARTITION BY.
pub(super) fn by(cursor: &mut Cursor<'_>) -> SqlResult<RawPartitionBy> {
    let strategy = cursor.name()?;
    cursor.expect_token(&Token::LParen)?;
    let items = split_commas(cursor.inside_brackets()?);
    if items.is_empty() {
        return cursor.error();
    }
    let keys = items.into_iter().map(|item| key(Cursor::new(item, cursor.positions))).collect::<SqlResult<_>>()?;
    Ok(RawPartitionBy { strategy, keys })
}

fn key(mut cursor: Cursor<'_>) -> SqlResult<RawPartitionKey> {
    let all = cursor.rest();
    let Some(first) = all.first() else { return cursor.error() };
    let span = first.span;
    let expression = if cursor.take_token(&Token::LParen) {
        cursor.inside_brackets()?
    } else {
        cursor.qualified_name()?;
        if cursor.take_token(&Token::LParen) {
            cursor.inside_brackets()?;
        }
        &all[..all.len() - cursor.rest().len()]
    };
    let tree = with_cursor(expression, cursor.positions, |cursor| cursor.expr())?;
    // A column in brackets is an expression, but means the same.
    let collation = if cursor.take("collate") { Some(cursor.qualified_name()?) } else { None };
    let class = if cursor.at_end() { None } else { Some(cursor.qualified_name()?) };
    cursor.expect_end()?;
    Ok(RawPartitionKey { tree, span, collation, class })
}

/// Reads FOR VALUES … or DEFAULT.
pub(in super::super) fn bound(cursor: &mut Cursor<'_>) -> SqlResult<RawBound> {
    let span = cursor.rest().first().map_or_else(Span::empty, |token| token.span);
    if cursor.take("default") {
        return Ok(RawBound::Default(span));
    }
    cursor.expect("for")?;
    cursor.expect("values")?;
    if cursor.take("in") {
        let values = values(cursor)?;
        return Ok(RawBound::In(values));
    }
    if cursor.take("with") {
        return hash(cursor);
    }
    cursor.expect("from")?;
    let from = values(cursor)?.into_iter().map(edge).collect();
    cursor.expect("to")?;
    let to = values(cursor)?.into_iter().map(edge).collect();
    Ok(RawBound::Range { from, to })
}

fn values(cursor: &mut Cursor<'_>) -> SqlResult<Vec<RawValue>> {
    cursor.expect_token(&Token::LParen)?;
    let items = split_commas(cursor.inside_brackets()?);
    if items.is_empty() {
        return cursor.error();
    }
    let value = |item: &[TokenWithSpan]| {
        let Some(first) = item.first() else { return cursor.error() };
        let tree = with_cursor(item, cursor.positions, |cursor| cursor.expr())?;
        Ok(RawValue { tree, span: first.span })
    };
    items.into_iter().map(value).collect()
}

/// MINVALUE and MAXVALUE read as names.
fn edge(value: RawValue) -> RawRangeValue {
    let name = match &value.tree {
        ast::Expr::Identifier(ident) if ident.quote_style.is_none() => ident.value.to_ascii_lowercase(),
        _ => String::new(),
    };
    match name.as_str() {
        "minvalue" => RawRangeValue::Min(value.span),
        "maxvalue" => RawRangeValue::Max(value.span),
        _ => RawRangeValue::Value(Box::new(value)),
    }
}

fn hash(cursor: &mut Cursor<'_>) -> SqlResult<RawBound> {
    cursor.expect_token(&Token::LParen)?;
    let span = cursor.rest().first().map_or_else(Span::empty, |token| token.span);
    let (mut modulus, mut remainder) = (None, None);
    cursor.list(|cursor| {
        let name = cursor.name()?;
        let value = match cursor.peek() {
            Some(Token::Number(..)) => cursor.integer()?,
            _ => return cursor.error(),
        };
        let place = match name.as_str() {
            "modulus" => &mut modulus,
            "remainder" => &mut remainder,
            _ => return Err(refused(format!("unrecognized hash partition bound specification \"{name}\""))),
        };
        if place.replace(value).is_some() {
            let message = format!("{name} for hash partition provided more than once");
            return Err(sql_error::SqlError::new(sql_error::SqlState::DuplicateObject, message));
        }
        Ok(())
    })?;
    cursor.expect_token(&Token::RParen)?;
    let missing = |name| refused(format!("{name} for hash partition must be specified"));
    Ok(RawBound::With {
        modulus: modulus.ok_or_else(|| missing("modulus"))?,
        remainder: remainder.ok_or_else(|| missing("remainder"))?,
        span,
    })
}
