//! Where in a statement's text the error of an expression is, if whoever found it did not know: at the operator or the literal that
//! it is about.

use std::ops::ControlFlow;

use parser::{Positions, visit::visit_expressions};
use resolver::Resolver;
use sql_error::{SqlError, SqlState};
use sqlparser::{
    ast::{self, Expr as E, Spanned, Value},
    tokenizer::Span,
};

use crate::bind::{causes::InvalidLiteral, expr::operator::symbol};

/// The error with its place. Errors from further inside have theirs already.
pub(super) fn placed(resolver: &Resolver<'_>, tree: &E, error: SqlError) -> SqlError {
    if error.fields().position.is_some() {
        return error;
    }
    match error.state() {
        SqlState::UndefinedFunction | SqlState::AmbiguousFunction => at_operator(resolver, tree, error),
        // The type is there, and does not take the text.
        state
            if let E::Cast { expr, .. } = tree
                && is_text(expr)
                && (state.code().starts_with("22") || state == SqlState::InvalidSchemaName) =>
        {
            resolver.at(expr.span(), error)
        }
        SqlState::WrongObjectType | SqlState::SyntaxError | SqlState::DatatypeMismatch
            if matches!(
                tree,
                E::AnyOp { .. }
                    | E::AllOp { .. }
                    | E::In { target: ast::InTarget::Subquery(_), .. }
                    | E::Collate { .. }
            ) =>
        {
            at_operator(resolver, tree, error)
        }
        SqlState::SyntaxError if let E::Subquery(query) = tree => at_word(resolver, "(", query.span(), error),
        SqlState::InvalidTextRepresentation
        | SqlState::InvalidDatetimeFormat
        | SqlState::DatetimeFieldOverflow
        | SqlState::IntervalFieldOverflow
        | SqlState::InvalidTimeZoneDisplacement
        | SqlState::NumericValueOutOfRange => resolver.at(literal_in(tree, error.cause()), error),
        SqlState::CannotCoerce if let E::Cast { kind, expr, .. } = tree => match kind {
            ast::CastKind::DoubleColon => at_next(resolver, "::", expr.span(), error),
            _ => at_word(resolver, "cast", expr.span(), error),
        },
        SqlState::DatatypeMismatch
        | SqlState::CannotCoerce
        | SqlState::WrongObjectType
        | SqlState::SyntaxError
        | SqlState::UndefinedObject
        | SqlState::InvalidName => resolver.at(tree.span(), error),
        _ => error,
    }
}

/// The error at the operator of an expression, or where the expression begins.
fn at_operator(resolver: &Resolver<'_>, tree: &E, error: SqlError) -> SqlError {
    let behind = |word: &str, before: &E, error| at_next(resolver, word, before.span(), error);
    match tree {
        E::IsDistinctFrom(left, _) | E::IsNotDistinctFrom(left, _) | E::IsNormalized { expr: left, .. } => {
            behind("is", left, error)
        }
        E::AtTimeZone { timestamp, .. } => behind("at", timestamp, error),
        E::Collate { expr, .. } => behind("collate", expr, error),
        _ => match operator_of(tree) {
            Some((word, after)) => at_word(resolver, &word, after, error),
            None => resolver.at(tree.span(), error),
        },
    }
}

/// The error at the first place of a sign or word behind something.
fn at_next(resolver: &Resolver<'_>, sign: &str, before: Span, error: SqlError) -> SqlError {
    if before == Span::empty() {
        return error;
    }
    let positions = Positions::new(resolver.source);
    let start = positions.offset(before.end);
    match resolver.source.get(start..).and_then(|behind| behind.to_ascii_lowercase().find(sign)) {
        Some(at) => error.with_position(positions.position(start + at)),
        None => error,
    }
}

/// The error at the last place of a word before something.
pub(super) fn at_word(resolver: &Resolver<'_>, word: &str, behind: Span, error: SqlError) -> SqlError {
    if behind == Span::empty() {
        return error;
    }
    let positions = Positions::new(resolver.source);
    let before = resolver.source.get(..positions.offset(behind.start)).unwrap_or_default();
    match before.to_ascii_lowercase().rfind(word) {
        Some(at) => error.with_position(positions.position(at)),
        None => error,
    }
}

/// The operator of an expression as it is written, and where what stands behind it begins.
fn operator_of(tree: &E) -> Option<(String, Span)> {
    let word = |negated: &bool, word: &str| if *negated { "not".to_owned() } else { word.to_owned() };
    Some(match tree {
        E::BinaryOp { op, right, .. } => (symbol(op), right.span()),
        E::AnyOp { compare_op, right, .. } | E::AllOp { compare_op, right, .. } => (symbol(compare_op), right.span()),
        E::UnaryOp { op, expr } => (op.to_string(), expr.span()),
        E::Prefixed { prefix, value } => (prefix.value.clone(), value.span()),
        E::Like { negated, pattern, .. } => (word(negated, "like"), pattern.span()),
        E::ILike { negated, pattern, .. } => (word(negated, "ilike"), pattern.span()),
        E::SimilarTo { negated, pattern, .. } => (word(negated, "similar"), pattern.span()),
        E::Between { negated, low, .. } => (word(negated, "between"), low.span()),
        E::In { negated, target: ast::InTarget::List(list), .. } => (word(negated, "in"), list.first()?.span()),
        E::In { negated, target: ast::InTarget::Subquery(subquery), .. } => (word(negated, "in"), subquery.span()),
        _ => return None,
    })
}

fn is_text(expr: &E) -> bool {
    matches!(expr, E::Value(value) if value.value.clone().into_string().is_some())
}

/// The literal that was refused, or else the only one that there is.
fn literal_in(tree: &E, refused: Option<&InvalidLiteral>) -> Span {
    let mut literals = Vec::new();
    let quoted = visit_expressions(tree, |expr| {
        if let E::Value(ast::ValueWithSpan { value: Value::SingleQuotedString(text), span }) = expr {
            if refused.is_some_and(|refused| *refused.0 == **text) {
                return ControlFlow::Break(*span);
            }
            literals.push(*span);
        }
        ControlFlow::Continue(())
    });
    let only = || if let [only] = literals[..] { only } else { Span::empty() };
    quoted.break_value().unwrap_or_else(only)
}
