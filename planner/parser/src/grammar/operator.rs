//! Operators and how tightly they bind.

use sql_error::SqlResult;
use sqlparser::{
    ast::{BinaryOperator, UnaryOperator},
    tokenizer::Token,
};

use super::name::Place;
use crate::cursor::Cursor;

/// How tightly something binds, loosest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Or,
    And,
    Not,
    /// IS, ISNULL, NOTNULL. These and the two behind cannot be chained without brackets.
    Is,
    Comparison,
    /// BETWEEN, IN, LIKE, ILIKE, SIMILAR TO.
    Match,
    /// Every operator without a level of its own.
    Operator,
    Sum,
    Product,
    Power,
    AtTimeZone,
    Collate,
    Sign,
    Cast,
}

impl Level {
    /// The next tighter one: what the right side of an operator that leans to the left is made of.
    pub(super) fn tighter(self) -> Self {
        match self {
            Self::Or => Self::And,
            Self::And => Self::Not,
            Self::Not => Self::Is,
            Self::Is => Self::Comparison,
            Self::Comparison => Self::Match,
            Self::Match => Self::Operator,
            Self::Operator => Self::Sum,
            Self::Sum => Self::Product,
            Self::Product => Self::Power,
            Self::Power => Self::AtTimeZone,
            Self::AtTimeZone => Self::Collate,
            Self::Collate => Self::Sign,
            Self::Sign | Self::Cast => Self::Cast,
        }
    }
}

/// The operator that a token is between two operands.
pub(super) fn binary(token: &Token) -> Option<(BinaryOperator, Level)> {
    use BinaryOperator as B;
    let common = match token {
        Token::Eq => (B::Eq, Level::Comparison),
        Token::Neq => (B::NotEq, Level::Comparison),
        Token::Lt => (B::Lt, Level::Comparison),
        Token::Gt => (B::Gt, Level::Comparison),
        Token::LtEq => (B::LtEq, Level::Comparison),
        Token::GtEq => (B::GtEq, Level::Comparison),
        Token::Plus => (B::Plus, Level::Sum),
        Token::Minus => (B::Minus, Level::Sum),
        Token::Mul => (B::Multiply, Level::Product),
        Token::Div => (B::Divide, Level::Product),
        Token::Mod => (B::Modulo, Level::Product),
        Token::Caret => (B::PGExp, Level::Power),
        other => return other_operator(other).map(|operator| (operator, Level::Operator)),
    };
    Some(common)
}

fn other_operator(token: &Token) -> Option<BinaryOperator> {
    use BinaryOperator as B;
    Some(match token {
        Token::StringConcat => B::StringConcat,
        Token::Spaceship => B::Spaceship,
        Token::DoubleEq => B::Custom("==".to_owned()),
        Token::DuckIntDiv => B::Custom("//".to_owned()),
        Token::Ampersand => B::BitwiseAnd,
        Token::Pipe => B::BitwiseOr,
        Token::Sharp => B::PGBitwiseXor,
        Token::DoubleSharp => B::DoubleHash,
        Token::Tilde => B::PGRegexMatch,
        Token::TildeAsterisk => B::PGRegexIMatch,
        Token::ExclamationMarkTilde => B::PGRegexNotMatch,
        Token::ExclamationMarkTildeAsterisk => B::PGRegexNotIMatch,
        Token::DoubleTilde => B::PGLikeMatch,
        Token::DoubleTildeAsterisk => B::PGILikeMatch,
        Token::ExclamationMarkDoubleTilde => B::PGNotLikeMatch,
        Token::ExclamationMarkDoubleTildeAsterisk => B::PGNotILikeMatch,
        Token::ShiftLeft => B::PGBitwiseShiftLeft,
        Token::ShiftRight => B::PGBitwiseShiftRight,
        Token::Overlap => B::PGOverlap,
        Token::CaretAt => B::PGStartsWith,
        Token::AtSign => B::At,
        Token::Arrow => B::Arrow,
        Token::LongArrow => B::LongArrow,
        Token::HashArrow => B::HashArrow,
        Token::HashLongArrow => B::HashLongArrow,
        Token::HashMinus => B::HashMinus,
        Token::AtArrow => B::AtArrow,
        Token::ArrowAt => B::ArrowAt,
        Token::AtQuestion => B::AtQuestion,
        Token::AtAt => B::AtAt,
        Token::Question => B::Question,
        Token::QuestionAnd => B::QuestionAnd,
        Token::QuestionPipe => B::QuestionPipe,
        _ => return geometric(token),
    })
}

fn geometric(token: &Token) -> Option<BinaryOperator> {
    use BinaryOperator as B;
    Some(match token {
        Token::AmpersandLeftAngleBracket => B::AndLt,
        Token::AmpersandRightAngleBracket => B::AndGt,
        Token::AmpersandLeftAngleBracketVerticalBar => B::AndLtPipe,
        Token::VerticalBarAmpersandRightAngleBracket => B::PipeAndGt,
        Token::TwoWayArrow => B::LtDashGt,
        Token::LeftAngleBracketCaret => B::LtCaret,
        Token::RightAngleBracketCaret => B::GtCaret,
        Token::QuestionMarkSharp => B::QuestionHash,
        Token::QuestionMarkDash => B::QuestionDash,
        Token::QuestionMarkDashVerticalBar => B::QuestionDashPipe,
        Token::QuestionMarkDoubleVerticalBar => B::QuestionDoublePipe,
        Token::TildeEqual => B::TildeEq,
        Token::ShiftLeftVerticalBar => B::LtLtPipe,
        Token::VerticalBarShiftRight => B::PipeGtGt,
        Token::CustomBinaryOperator(symbol) => B::Custom(symbol.clone()),
        Token::ExclamationMark
        | Token::DoubleExclamationMark
        | Token::PGSquareRoot
        | Token::PGCubeRoot
        | Token::AtDashAt
        | Token::VerticalBarRightAngleBracket => B::Custom(token.to_string()),
        _ => return None,
    })
}

/// An operator in front of its only operand.
pub(super) enum Prefix {
    Known(UnaryOperator),
    /// One that the tree has no name for.
    Other(String),
}

/// The operator that a token is in front of an operand, signs aside.
pub(super) fn prefix(token: &Token) -> Option<Prefix> {
    use UnaryOperator as U;
    let known = match token {
        Token::Tilde => U::BitwiseNot,
        Token::AtSign => U::PGAbs,
        Token::PGSquareRoot => U::PGSquareRoot,
        Token::PGCubeRoot => U::PGCubeRoot,
        Token::DoubleExclamationMark => U::PGPrefixFactorial,
        Token::ExclamationMark => U::BangNot,
        Token::AtDashAt => U::AtDashAt,
        Token::AtAt => U::DoubleAt,
        Token::Sharp => U::Hash,
        Token::QuestionMarkDash => U::QuestionDash,
        Token::QuestionPipe => U::QuestionPipe,
        other => return other_operator(other).map(|operator| Prefix::Other(operator.to_string())),
    };
    Some(Prefix::Known(known))
}

impl Cursor<'_> {
    /// `OPERATOR(schema.+)` if it is next, as its parts.
    pub(super) fn take_named_operator(&mut self) -> SqlResult<Option<Vec<String>>> {
        if !self.looking_at(&["operator"]) || self.peek_at(1) != Some(&Token::LParen) {
            return Ok(None);
        }
        self.next();
        self.next();
        let mut parts = Vec::new();
        while self.names_ahead(0, Place::Column) {
            let schema = self.ident(Place::Column)?;
            parts.push(crate::fold(&schema));
            self.expect_token(&Token::Period)?;
        }
        match self.peek().filter(|token| binary(token).is_some()) {
            Some(token) => parts.push(match token {
                Token::Neq => "<>".to_owned(),
                token => token.to_string(),
            }),
            None => return self.error(),
        }
        self.next();
        self.expect_token(&Token::RParen)?;
        Ok(Some(parts))
    }
}
