//! Expressions: operands and what binds them.

use std::ops::ControlFlow;

use plan::limits::too_many;
use sql_error::SqlResult;
use sqlparser::{
    ast::{BinaryOperator, CastKind, Expr, Ident, InTarget, NormalizationForm, UnaryOperator, Value, ValueWithSpan},
    tokenizer::Token,
};

use super::operator::{Level, Prefix, binary, prefix};
use crate::{cursor::Cursor, visit::visit_expressions};

/// Operands of AND or OR up to which their tree leans to the left, as it is written.
const LEANING_MAX: usize = 8;

/// Nodes of the operands of BETWEEN SYMMETRIC, which are all repeated: one inside of another would double the tree each time.
const SYMMETRIC_NODES_MAX: usize = 1_000;

/// Which operators an expression may have outside of brackets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    All,
    /// What stands where AND or IN would end it: no logic, no tests, no COLLATE and no AT TIME ZONE.
    Restricted,
}

/// Makes a test of its operand.
type Test = fn(Box<Expr>) -> Expr;

/// What goes on behind an operand.
enum Infix {
    And,
    Or,
    Is,
    /// ISNULL, NOTNULL.
    NullTest(bool),
    Between,
    In,
    Like(Pattern),
    Binary(BinaryOperator),
    /// `OPERATOR(…)`
    Named,
    AtTimeZone,
    AtLocal,
    Collate,
    Cast,
}

/// LIKE and its kin.
#[derive(Clone, Copy)]
enum Pattern {
    Like,
    ILike,
    Similar,
}

impl Cursor<'_> {
    /// An expression.
    pub(crate) fn expr(&mut self) -> SqlResult<Expr> {
        self.operand(Level::Or, Extent::All)
    }

    /// An expression that AND or IN ends.
    pub(super) fn restricted_expr(&mut self) -> SqlResult<Expr> {
        self.operand(Level::Or, Extent::Restricted)
    }

    /// Expressions separated by commas.
    pub(super) fn exprs(&mut self) -> SqlResult<Vec<Expr>> {
        self.list(Self::expr)
    }

    /// An expression of operators that bind at least so tightly.
    fn operand(&mut self, least: Level, extent: Extent) -> SqlResult<Expr> {
        self.nested(|cursor| {
            let first = cursor.first_operand(extent)?;
            cursor.rest_of_expr(first, least, extent)
        })
    }

    /// Goes on with an expression whose first operand was read.
    pub(super) fn expr_from(&mut self, first: Expr) -> SqlResult<Expr> {
        self.rest_of_expr(first, Level::Or, Extent::All)
    }

    fn rest_of_expr(&mut self, mut left: Expr, least: Level, extent: Extent) -> SqlResult<Expr> {
        // The level of the operator before, if another one of that level cannot follow.
        let mut closed = None;
        while let Some((infix, negated, level)) = self.infix(extent) {
            if level < least {
                break;
            }
            if closed == Some(level) {
                return self.error();
            }
            let ends_open = matches!(level, Level::Is | Level::Comparison | Level::Match);
            let (expr, open) = self.apply(left, infix, negated, level, extent)?;
            self.deepen()?;
            left = expr;
            closed = (ends_open && open).then_some(level);
        }
        Ok(left)
    }

    /// What the next token does to the operand before it; nothing is read.
    fn infix(&self, extent: Extent) -> Option<(Infix, bool, Level)> {
        let plain = |infix, level| Some((infix, false, level));
        let Some(Token::Word(word)) = self.peek() else {
            return match self.peek()? {
                Token::DoubleColon => plain(Infix::Cast, Level::Cast),
                token => binary(token).and_then(|(operator, level)| plain(Infix::Binary(operator), level)),
            };
        };
        if word.quote_style.is_some() {
            return None;
        }
        let is = |name: &str| word.value.eq_ignore_ascii_case(name);
        if is("is") {
            return plain(Infix::Is, Level::Is);
        }
        if is("operator") && self.peek_at(1) == Some(&Token::LParen) {
            return plain(Infix::Named, Level::Operator);
        }
        if extent == Extent::Restricted {
            return None;
        }
        match () {
            () if is("and") => plain(Infix::And, Level::And),
            () if is("or") => plain(Infix::Or, Level::Or),
            () if is("isnull") => plain(Infix::NullTest(false), Level::Is),
            () if is("notnull") => plain(Infix::NullTest(true), Level::Is),
            () if is("collate") => plain(Infix::Collate, Level::Collate),
            () if is("at") && self.looking_at(&["at", "time", "zone"]) => plain(Infix::AtTimeZone, Level::AtTimeZone),
            () if is("at") && self.is_word(1, "local") => plain(Infix::AtLocal, Level::AtTimeZone),
            () => {
                let negated = is("not");
                self.match_ahead(usize::from(negated)).map(|infix| (infix, negated, Level::Match))
            }
        }
    }

    fn match_ahead(&self, ahead: usize) -> Option<Infix> {
        if self.is_word(ahead, "similar") && !self.is_word(ahead + 1, "to") {
            return None;
        }
        const WORDS: [&str; 5] = ["between", "in", "like", "ilike", "similar"];
        Some(match WORDS.iter().position(|word| self.is_word(ahead, word))? {
            0 => Infix::Between,
            1 => Infix::In,
            2 => Infix::Like(Pattern::Like),
            3 => Infix::Like(Pattern::ILike),
            _ => Infix::Like(Pattern::Similar),
        })
    }

    /// Reads an operator with what stands to its right. Answers too whether it ends in an operand, behind which an operator
    /// that cannot be chained does not follow.
    fn apply(
        &mut self,
        left: Expr,
        infix: Infix,
        negated: bool,
        level: Level,
        extent: Extent,
    ) -> SqlResult<(Expr, bool)> {
        if !matches!(infix, Infix::Named) {
            self.next();
        }
        if negated {
            self.next();
        }
        let left = Box::new(left);
        let right = |cursor: &mut Self| cursor.operand(level.tighter(), extent).map(Box::new);
        Ok(match infix {
            Infix::And => (self.connected(*left, BinaryOperator::And, "and", level)?, true),
            Infix::Or => (self.connected(*left, BinaryOperator::Or, "or", level)?, true),
            Infix::Is => self.test(left, extent)?,
            Infix::NullTest(true) => (Expr::IsNotNull(left), false),
            Infix::NullTest(false) => (Expr::IsNull(left), false),
            Infix::Between => (self.between(left, negated)?, true),
            Infix::In => (self.in_what(left, negated)?, false),
            Infix::Like(pattern) => self.like(left, pattern, negated)?,
            Infix::Binary(op) => self.operation(left, op, level, extent)?,
            Infix::Named => {
                let parts = self.take_named_operator()?.unwrap_or_default();
                self.operation(left, BinaryOperator::PGCustomBinaryOperator(parts), level, extent)?
            }
            Infix::AtTimeZone => {
                self.next();
                self.next();
                (Expr::AtTimeZone { timestamp: left, time_zone: right(self)? }, true)
            }
            Infix::AtLocal => {
                self.next();
                (at_local(left), false)
            }
            Infix::Collate => (Expr::Collate { expr: left, collation: self.object_name()? }, false),
            Infix::Cast => {
                let data_type = self.type_name()?;
                (Expr::Cast { kind: CastKind::DoubleColon, expr: left, data_type, format: None }, false)
            }
        })
    }

    /// All further operands of AND or OR, behind the first such word. A long chain becomes a balanced tree: applications send
    /// a hundred thousand alternatives, and the grouping makes no difference.
    fn connected(&mut self, first: Expr, op: BinaryOperator, word: &str, level: Level) -> SqlResult<Expr> {
        let mut operands = vec![first, self.operand(level.tighter(), Extent::All)?];
        while self.take(word) {
            operands.push(self.operand(level.tighter(), Extent::All)?);
        }
        let both = |left, right| Expr::BinaryOp { left: Box::new(left), op: op.clone(), right: Box::new(right) };
        while operands.len() > LEANING_MAX {
            let mut rest = std::mem::take(&mut operands).into_iter();
            while let Some(left) = rest.next() {
                operands.push(rest.next().into_iter().fold(left, both));
            }
            self.deepen()?;
        }
        (2..operands.len()).try_for_each(|_| self.deepen())?;
        let first = operands.remove(0);
        Ok(operands.into_iter().fold(first, both))
    }

    /// The right side of an operator: an operand, or ANY, SOME or ALL of something.
    fn operation(
        &mut self,
        left: Box<Expr>,
        op: BinaryOperator,
        level: Level,
        extent: Extent,
    ) -> SqlResult<(Expr, bool)> {
        if extent == Extent::All {
            if self.take("all") {
                return Ok((Expr::AllOp { left, compare_op: op, right: self.quantified()? }, false));
            }
            let is_some = self.looking_at(&["some"]);
            if self.take_any(&["any", "some"]) {
                return Ok((Expr::AnyOp { left, compare_op: op, right: self.quantified()?, is_some }, false));
            }
        }
        let right = Box::new(self.operand(level.tighter(), extent)?);
        Ok((Expr::BinaryOp { left, op, right }, true))
    }

    /// The array or query that ANY or ALL looks through.
    fn quantified(&mut self) -> SqlResult<Box<Expr>> {
        self.expect_token(&Token::LParen)?;
        Ok(match self.bracketed()?.into_expr() {
            Expr::Nested(array) => array,
            other => Box::new(other),
        })
    }

    /// What follows IS.
    fn test(&mut self, left: Box<Expr>, extent: Extent) -> SqlResult<(Expr, bool)> {
        let negated = self.take("not");
        if self.take_all(&["distinct", "from"]) {
            let right = Box::new(self.operand(Level::Is.tighter(), extent)?);
            let make = if negated { Expr::IsNotDistinctFrom } else { Expr::IsDistinctFrom };
            return Ok((make(left, right), true));
        }
        if self.take("document") {
            let found = super::xml::is_document(*left, self.span());
            let denied = |expr| Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(expr) };
            return Ok((if negated { denied(found) } else { found }, false));
        }
        if extent == Extent::Restricted {
            return self.error();
        }
        if self.take("json") {
            let found = self.is_json(*left);
            return Ok((
                if negated { Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(found) } } else { found },
                false,
            ));
        }
        const TESTS: [(&str, Test, Test); 4] = [
            ("null", Expr::IsNull, Expr::IsNotNull),
            ("true", Expr::IsTrue, Expr::IsNotTrue),
            ("false", Expr::IsFalse, Expr::IsNotFalse),
            ("unknown", Expr::IsUnknown, Expr::IsNotUnknown),
        ];
        for (word, make, make_negated) in TESTS {
            if self.take(word) {
                return Ok((if negated { make_negated(left) } else { make(left) }, false));
            }
        }
        let form = self.take_form();
        self.expect("normalized")?;
        Ok((Expr::IsNormalized { expr: left, form, negated }, false))
    }

    /// A form of Unicode normalization, if one is next.
    pub(super) fn take_form(&mut self) -> Option<NormalizationForm> {
        const FORMS: [(&str, NormalizationForm); 4] = [
            ("nfc", NormalizationForm::NFC),
            ("nfd", NormalizationForm::NFD),
            ("nfkc", NormalizationForm::NFKC),
            ("nfkd", NormalizationForm::NFKD),
        ];
        FORMS.into_iter().find(|(word, _)| self.take(word)).map(|(_, form)| form)
    }

    fn between(&mut self, expr: Box<Expr>, negated: bool) -> SqlResult<Expr> {
        let symmetric = self.take("symmetric");
        if !symmetric {
            self.take("asymmetric");
        }
        let one = Box::new(self.restricted_expr()?);
        self.expect("and")?;
        let other = Box::new(self.operand(Level::Match.tighter(), Extent::All)?);
        if !symmetric {
            return Ok(Expr::Between { expr, negated, low: one, high: other });
        }
        if [&expr, &one, &other].into_iter().any(|operand| has_more_nodes(operand, SYMMETRIC_NODES_MAX)) {
            return Err(too_many("expressions in an operand of BETWEEN SYMMETRIC", SYMMETRIC_NODES_MAX));
        }
        // The bounds may stand in either order.
        let between = |low: Box<Expr>, high: Box<Expr>| Expr::Between { expr: expr.clone(), negated, low, high };
        let left = Box::new(between(one.clone(), other.clone()));
        let right = Box::new(between(other, one));
        let op = if negated { BinaryOperator::And } else { BinaryOperator::Or };
        Ok(Expr::Nested(Box::new(Expr::BinaryOp { left, op, right })))
    }

    fn in_what(&mut self, expr: Box<Expr>, negated: bool) -> SqlResult<Expr> {
        self.expect_token(&Token::LParen)?;
        let within = |target| Expr::In { expr, target, negated, global: false };
        Ok(match self.bracketed()? {
            super::primary::Bracketed::Query(subquery) => within(InTarget::Subquery(subquery)),
            super::primary::Bracketed::Exprs(list) => within(InTarget::List(list)),
        })
    }

    fn like(&mut self, expr: Box<Expr>, kind: Pattern, negated: bool) -> SqlResult<(Expr, bool)> {
        if matches!(kind, Pattern::Similar) {
            self.expect("to")?;
            let pattern = self.operand(Level::Match.tighter(), Extent::All)?;
            let (pattern, escape_char) = (Box::new(pattern), self.escape()?);
            return Ok((Expr::SimilarTo { negated, expr, pattern, escape_char }, true));
        }
        let is_like = matches!(kind, Pattern::Like);
        let quantified = self.quantified_like(&expr, is_like, negated)?;
        if let Some(quantified) = quantified {
            return Ok((quantified, false));
        }
        let pattern = self.operand(Level::Match.tighter(), Extent::All)?;
        let (any, pattern, escape_char) = (false, Box::new(pattern), self.escape()?);
        Ok(match is_like {
            true => (Expr::Like { negated, any, expr, pattern, escape_char }, true),
            false => (Expr::ILike { negated, any, expr, pattern, escape_char }, true),
        })
    }

    /// `LIKE ANY (…)` and `LIKE ALL (…)`.
    fn quantified_like(&mut self, left: &Expr, is_like: bool, negated: bool) -> SqlResult<Option<Expr>> {
        let compare_op = match (is_like, negated) {
            (true, false) => BinaryOperator::PGLikeMatch,
            (true, true) => BinaryOperator::PGNotLikeMatch,
            (false, false) => BinaryOperator::PGILikeMatch,
            (false, true) => BinaryOperator::PGNotILikeMatch,
        };
        let left = || Box::new(left.clone());
        if self.take("all") {
            return Ok(Some(Expr::AllOp { left: left(), compare_op, right: self.quantified()? }));
        }
        let is_some = self.looking_at(&["some"]);
        if self.take_any(&["any", "some"]) {
            return Ok(Some(Expr::AnyOp { left: left(), compare_op, right: self.quantified()?, is_some }));
        }
        Ok(None)
    }

    /// `ESCAPE …` if it is next.
    fn escape(&mut self) -> SqlResult<Option<Box<Expr>>> {
        if !self.take("escape") {
            return Ok(None);
        }
        Ok(Some(Box::new(self.operand(Level::Match.tighter(), Extent::All)?)))
    }

    fn first_operand(&mut self, extent: Extent) -> SqlResult<Expr> {
        match self.peek() {
            Some(Token::Word(word)) if word.quote_style.is_none() => {
                if extent == Extent::All && self.take("not") {
                    let expr = Box::new(self.operand(Level::Not, extent)?);
                    return Ok(Expr::UnaryOp { op: UnaryOperator::Not, expr });
                }
                match self.take_named_operator()? {
                    Some(parts) => {
                        let symbol = parts.last().cloned().unwrap_or_default();
                        let expr = self.operand(Level::Operator.tighter(), extent)?;
                        Ok(super::notes::prefixed(&symbol, expr))
                    }
                    None => self.primary(),
                }
            }
            Some(Token::Minus | Token::Plus) => {
                let op = if self.next() == Some(&Token::Minus) { UnaryOperator::Minus } else { UnaryOperator::Plus };
                Ok(Expr::UnaryOp { op, expr: Box::new(self.operand(Level::Sign, extent)?) })
            }
            Some(token) => match prefix(token) {
                Some(operator) => {
                    self.next();
                    let expr = self.operand(Level::Operator.tighter(), extent)?;
                    Ok(match operator {
                        Prefix::Known(op) => Expr::UnaryOp { op, expr: Box::new(expr) },
                        Prefix::Other(symbol) => super::notes::prefixed(&symbol, expr),
                    })
                }
                None => self.primary(),
            },
            None => self.error(),
        }
    }
}

fn has_more_nodes(expr: &Expr, mut limit: usize) -> bool {
    let count = |_: &Expr| match limit.checked_sub(1) {
        Some(left) => {
            limit = left;
            ControlFlow::Continue(())
        }
        None => ControlFlow::Break(()),
    };
    visit_expressions(expr, count).is_break()
}

/// AT LOCAL, in a form that PostgreSQL 15 reads too.
fn at_local(timestamp: Box<Expr>) -> Expr {
    let name = Expr::Value(Value::SingleQuotedString("TimeZone".to_owned()).with_empty_span());
    let zone = Expr::Function(super::call::plain(Ident::new("current_setting"), vec![name]));
    Expr::AtTimeZone { timestamp, time_zone: Box::new(zone) }
}

/// A literal.
pub(super) fn literal(value: Value, span: sqlparser::tokenizer::Span) -> Expr {
    Expr::Value(ValueWithSpan { value, span })
}
