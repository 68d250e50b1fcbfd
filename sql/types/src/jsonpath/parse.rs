//! Reading a path.
//!
//! Conditions and values share their beginning: what stands in parentheses is known only at their end. So one function
//! reads both, and whoever needs one of them refuses the other.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    lexer::{Token, syntax, tokens},
    tree::{
        Arithmetic, CONVERSIONS, Comparison, Conversion, Head, JsonPath, Method, Path, Predicate, RegexFlags, Step,
        regex_flags,
    },
};
use crate::{Numeric, regex::compile};

/// Greatest depth of a path's tree, so that evaluating it stays within any stack.
const DEPTH_MAX: usize = 300;

/// Steps that count as one level of it: each step passes its items on to the next by a call, with a small frame.
const STEPS_OF_LEVEL: usize = 8;

/// What was read, and how deep it is.
struct Parsed {
    what: What,
    depth: usize,
}

enum What {
    Value(Path),
    Condition(Predicate),
}

struct Parser {
    tokens: Vec<(Token, String)>,
    at: usize,
    /// Filters around: `@` is allowed in one only.
    filters: usize,
    /// Subscripts around: `last` is allowed in one only.
    subscripts: usize,
    /// Parentheses and the like around.
    open: usize,
}

impl JsonPath {
    /// Reads a path.
    pub fn parse(text: &str) -> SqlResult<Self> {
        let mut parser = Parser { tokens: tokens(text)?, at: 0, filters: 0, subscripts: 0, open: 0 };
        if parser.tokens.is_empty() {
            let message = format!("invalid input syntax for type jsonpath: \"{text}\"");
            return Err(SqlError::new(SqlState::InvalidTextRepresentation, message));
        }
        let strict = parser.accept_word("strict");
        if !strict {
            parser.accept_word("lax");
        }
        let parsed = parser.either()?;
        if parser.at < parser.tokens.len() {
            return Err(parser.unexpected());
        }
        let root = match parsed.what {
            What::Value(path) => path,
            What::Condition(condition) => Path { head: Head::Predicate(Box::new(condition)), steps: Vec::new() },
        };
        Ok(Self { lax: !strict, root })
    }
}

fn too_deep() -> SqlError {
    SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded")
}

fn value(head: Head, depth: usize) -> SqlResult<Parsed> {
    checked(What::Value(Path { head, steps: Vec::new() }), depth)
}

fn condition(predicate: Predicate, depth: usize) -> SqlResult<Parsed> {
    checked(What::Condition(predicate), depth)
}

fn checked(what: What, depth: usize) -> SqlResult<Parsed> {
    if depth > DEPTH_MAX { Err(too_deep()) } else { Ok(Parsed { what, depth }) }
}

impl Parser {
    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at).map(|(token, _)| token)
    }

    fn next(&mut self) -> SqlResult<Token> {
        let token = self.peek().cloned().ok_or_else(|| self.unexpected())?;
        self.at += 1;
        Ok(token)
    }

    fn unexpected(&self) -> SqlError {
        syntax("syntax error", self.tokens.get(self.at).map_or("", |(_, text)| text))
    }

    fn accept(&mut self, symbol: &'static str) -> bool {
        let accepted = self.peek() == Some(&Token::Symbol(symbol));
        self.at += usize::from(accepted);
        accepted
    }

    fn expect(&mut self, symbol: &'static str) -> SqlResult<()> {
        if self.accept(symbol) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Keywords are known in any case, but for null, true and false.
    fn is_word(&self, at: usize, keyword: &str) -> bool {
        matches!(self.tokens.get(at), Some((Token::Word(word), _)) if word.eq_ignore_ascii_case(keyword))
    }

    fn accept_word(&mut self, keyword: &str) -> bool {
        let accepted = self.is_word(self.at, keyword);
        self.at += usize::from(accepted);
        accepted
    }

    fn expect_word(&mut self, keyword: &str) -> SqlResult<()> {
        if self.accept_word(keyword) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Reads something nested.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.open += 1;
        let found = if self.open > DEPTH_MAX { Err(too_deep()) } else { read(self) };
        self.open -= 1;
        found
    }

    fn value(&mut self) -> SqlResult<(Path, usize)> {
        let parsed = self.sum()?;
        self.as_value(parsed)
    }

    fn as_value(&self, parsed: Parsed) -> SqlResult<(Path, usize)> {
        match parsed.what {
            What::Value(path) => Ok((path, parsed.depth)),
            What::Condition(_) => Err(self.unexpected()),
        }
    }

    fn as_condition(&self, parsed: Parsed) -> SqlResult<(Predicate, usize)> {
        match parsed.what {
            What::Condition(condition) => Ok((condition, parsed.depth)),
            What::Value(_) => Err(self.unexpected()),
        }
    }

    fn condition(&mut self) -> SqlResult<(Predicate, usize)> {
        let parsed = self.either()?;
        self.as_condition(parsed)
    }

    /// A value or a condition with `||`, the weakest operator.
    fn either(&mut self) -> SqlResult<Parsed> {
        let mut left = self.conjunction()?;
        while self.accept("||") {
            let (a, depth) = self.as_condition(left)?;
            let right = self.conjunction()?;
            let (b, other) = self.as_condition(right)?;
            left = condition(Predicate::Or(Box::new((a, b))), depth.max(other) + 1)?;
        }
        Ok(left)
    }

    fn conjunction(&mut self) -> SqlResult<Parsed> {
        let mut left = self.comparison()?;
        while self.accept("&&") {
            let (a, depth) = self.as_condition(left)?;
            let right = self.comparison()?;
            let (b, other) = self.as_condition(right)?;
            left = condition(Predicate::And(Box::new((a, b))), depth.max(other) + 1)?;
        }
        Ok(left)
    }

    fn comparison(&mut self) -> SqlResult<Parsed> {
        if self.accept("!") {
            let (inner, depth) = self.delimited()?;
            return condition(Predicate::Not(Box::new(inner)), depth + 1);
        }
        let left = self.sum()?;
        let compared = match self.peek() {
            Some(Token::Symbol("==")) => Comparison::Equal,
            Some(Token::Symbol("<>" | "!=")) => Comparison::NotEqual,
            Some(Token::Symbol("<")) => Comparison::Less,
            Some(Token::Symbol("<=")) => Comparison::LessOrEqual,
            Some(Token::Symbol(">")) => Comparison::Greater,
            Some(Token::Symbol(">=")) => Comparison::GreaterOrEqual,
            _ => return self.word_comparison(left),
        };
        let (a, depth) = self.as_value(left)?;
        self.at += 1;
        let (b, other) = self.value()?;
        condition(Predicate::Compare(compared, a, b), depth.max(other) + 1)
    }

    /// `starts with` and `like_regex`.
    fn word_comparison(&mut self, left: Parsed) -> SqlResult<Parsed> {
        if self.is_word(self.at, "starts") {
            let (whole, depth) = self.as_value(left)?;
            self.at += 1;
            self.expect_word("with")?;
            let head = match self.next()? {
                Token::Text(text) => Head::Text(text),
                Token::Variable(name) => Head::Variable(name),
                _ => return Err(self.before()),
            };
            return condition(Predicate::StartsWith(whole, Path { head, steps: Vec::new() }), depth + 1);
        }
        if self.is_word(self.at, "like_regex") {
            let (input, depth) = self.as_value(left)?;
            self.at += 1;
            let pattern = self.text()?;
            let flags = if self.accept_word("flag") { regex_flags(&self.text()?)? } else { RegexFlags::default() };
            compile(&pattern, flags.into())?;
            return condition(Predicate::LikeRegex { input, pattern, flags }, depth + 1);
        }
        Ok(left)
    }

    /// The error of the token that was just taken.
    fn before(&self) -> SqlError {
        syntax("syntax error", self.tokens.get(self.at - 1).map_or("", |(_, text)| text))
    }

    fn text(&mut self) -> SqlResult<String> {
        match self.next()? {
            Token::Text(text) => Ok(text),
            _ => Err(self.before()),
        }
    }

    /// `(condition)` or `exists (value)`, which `!` may stand before.
    fn delimited(&mut self) -> SqlResult<(Predicate, usize)> {
        if self.accept_word("exists") {
            self.expect("(")?;
            return self.exists();
        }
        self.expect("(")?;
        let inner = self.nested(Self::condition)?;
        self.expect(")")?;
        Ok(inner)
    }

    fn exists(&mut self) -> SqlResult<(Predicate, usize)> {
        let (path, depth) = self.nested(Self::value)?;
        self.expect(")")?;
        Ok((Predicate::Exists(path), depth + 1))
    }

    fn sum(&mut self) -> SqlResult<Parsed> {
        self.arithmetic(&[("+", Arithmetic::Add), ("-", Arithmetic::Subtract)], Self::product)
    }

    fn product(&mut self) -> SqlResult<Parsed> {
        let operators = [("*", Arithmetic::Multiply), ("/", Arithmetic::Divide), ("%", Arithmetic::Remainder)];
        self.arithmetic(&operators, Self::signed)
    }

    fn arithmetic(
        &mut self,
        operators: &[(&'static str, Arithmetic)],
        operand: fn(&mut Self) -> SqlResult<Parsed>,
    ) -> SqlResult<Parsed> {
        let mut left = operand(self)?;
        while let Some((_, operator)) = operators.iter().find(|(symbol, _)| self.peek() == Some(&Token::Symbol(symbol)))
        {
            let (a, depth) = self.as_value(left)?;
            self.at += 1;
            let right = operand(self)?;
            let (b, other) = self.as_value(right)?;
            left = value(Head::Binary(*operator, Box::new((a, b))), depth.max(other) + 1)?;
        }
        Ok(left)
    }

    fn signed(&mut self) -> SqlResult<Parsed> {
        let minus = self.accept("-");
        if !minus && !self.accept("+") {
            return self.primary();
        }
        let inner = self.nested(Self::signed)?;
        let (path, depth) = self.as_value(inner)?;
        match path.head {
            // The sign of a number is part of it.
            Head::Number(number) if path.steps.is_empty() => {
                value(Head::Number(if minus { number.neg() } else { number }), depth)
            }
            head => value(Head::Sign(minus, Box::new(Path { head, ..path })), depth + 1),
        }
    }

    fn primary(&mut self) -> SqlResult<Parsed> {
        let start = self.at;
        let head = match self.next()? {
            Token::Symbol("(") => return self.parenthesized(),
            Token::Symbol("$") => Head::Root,
            Token::Symbol("@") if self.filters > 0 => Head::Current,
            Token::Symbol("@") => {
                return Err(SqlError::new(SqlState::SyntaxError, "@ is not allowed in root expressions"));
            }
            Token::Text(text) => Head::Text(text),
            Token::Variable(name) => Head::Variable(name),
            Token::Integer(digits) | Token::Number(digits) => Head::Number(Numeric::parse(&digits)?),
            Token::Word(word) => match word.as_str() {
                "null" => Head::Null,
                "true" => Head::Bool(true),
                "false" => Head::Bool(false),
                _ if word.eq_ignore_ascii_case("exists") && self.accept("(") => {
                    let (exists, depth) = self.exists()?;
                    return condition(exists, depth);
                }
                _ if word.eq_ignore_ascii_case("last") && self.subscripts > 0 => Head::Last,
                _ if word.eq_ignore_ascii_case("last") => {
                    let message = "LAST is allowed only in array subscripts";
                    return Err(SqlError::new(SqlState::SyntaxError, message));
                }
                _ => {
                    self.at = start;
                    return Err(self.unexpected());
                }
            },
            Token::Symbol(_) => {
                self.at = start;
                return Err(self.unexpected());
            }
        };
        self.steps(Path { head, steps: Vec::new() }, 1)
    }

    /// What follows an opening parenthesis: a value, or a condition that may be a value, too, where steps follow.
    fn parenthesized(&mut self) -> SqlResult<Parsed> {
        let inner = self.nested(Self::either)?;
        self.expect(")")?;
        match inner.what {
            What::Value(path) => {
                // Steps behind a sign or an operation are the whole's.
                self.steps(path, inner.depth)
            }
            What::Condition(predicate) => {
                if self.accept_word("is") {
                    self.expect_word("unknown")?;
                    return condition(Predicate::IsUnknown(Box::new(predicate)), inner.depth + 1);
                }
                if !matches!(self.peek(), Some(Token::Symbol("." | "[" | "?"))) {
                    return condition(predicate, inner.depth);
                }
                self.steps(Path { head: Head::Predicate(Box::new(predicate)), steps: Vec::new() }, inner.depth + 1)
            }
        }
    }

    fn steps(&mut self, mut path: Path, mut depth: usize) -> SqlResult<Parsed> {
        loop {
            let (step, deep) = if self.accept(".") {
                (self.member()?, 0)
            } else if self.accept("[") {
                self.subscripts += 1;
                let step = self.nested(Self::elements);
                self.subscripts -= 1;
                step?
            } else if self.accept("?") {
                self.expect("(")?;
                self.filters += 1;
                let filter = self.nested(Self::condition);
                self.filters -= 1;
                let (filter, deep) = filter?;
                self.expect(")")?;
                (Step::Filter(filter), deep)
            } else {
                return checked(What::Value(path), depth);
            };
            depth = depth.max(deep + 1);
            path.steps.push(step);
            depth += usize::from(path.steps.len().is_multiple_of(STEPS_OF_LEVEL));
        }
    }

    /// What follows a point: a key, a method, or wildcards.
    fn member(&mut self) -> SqlResult<Step> {
        match self.next()? {
            Token::Symbol("*") => Ok(Step::AnyKey),
            Token::Symbol("**") => self.descendants(),
            Token::Text(key) => Ok(Step::Key(key)),
            Token::Word(word) if self.peek() == Some(&Token::Symbol("(")) => self.method(&word),
            Token::Word(key) => Ok(Step::Key(key)),
            _ => Err(self.before()),
        }
    }

    fn conversion(&mut self, conversion: &'static Conversion) -> SqlResult<Step> {
        self.expect("(")?;
        let mut arguments = Vec::new();
        while !self.accept(")") {
            if arguments.len() == conversion.arguments_max || !(arguments.is_empty() || self.accept(",")) {
                return Err(self.unexpected());
            }
            let is_negative = conversion.to == crate::Oid::NUMERIC && !self.accept("+") && self.accept("-");
            let Token::Integer(digits) = self.next()? else { return Err(self.before()) };
            let value: i32 = digits.parse().map_err(|_| self.before())?;
            arguments.push(if is_negative { -value } else { value });
        }
        Ok(Step::Convert(conversion, arguments))
    }

    fn method(&mut self, word: &str) -> SqlResult<Step> {
        if let Some(conversion) = CONVERSIONS.iter().find(|known| word.eq_ignore_ascii_case(known.name)) {
            return self.conversion(conversion);
        }
        if word.eq_ignore_ascii_case("datetime") {
            self.expect("(")?;
            let template = match self.peek() {
                Some(Token::Text(template)) => Some(template.clone()),
                _ => None,
            };
            self.at += usize::from(template.is_some());
            self.expect(")")?;
            return Ok(Step::Datetime(template));
        }
        let known = Method::ALL.iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        let (_, method) = known.ok_or_else(|| self.unexpected())?;
        self.expect("(")?;
        self.expect(")")?;
        Ok(Step::Method(*method))
    }

    fn descendants(&mut self) -> SqlResult<Step> {
        if !self.accept("{") {
            return Ok(Step::Descendants(Some(0), None));
        }
        let first = self.level()?;
        let last = if self.accept_word("to") { self.level()? } else { first };
        self.expect("}")?;
        Ok(Step::Descendants(first, last))
    }

    fn level(&mut self) -> SqlResult<Option<u32>> {
        match self.next()? {
            Token::Integer(digits) => {
                let out_of_range = |_| {
                    let message = format!("value \"{digits}\" is out of range for type integer");
                    SqlError::new(SqlState::NumericValueOutOfRange, message)
                };
                let level: i32 = digits.parse().map_err(out_of_range)?;
                Ok(Some(level.unsigned_abs()))
            }
            Token::Word(word) if word.eq_ignore_ascii_case("last") => Ok(None),
            _ => Err(self.before()),
        }
    }

    fn elements(&mut self) -> SqlResult<(Step, usize)> {
        if self.peek() == Some(&Token::Symbol("*")) {
            self.at += 1;
            self.expect("]")?;
            return Ok((Step::AnyElement, 0));
        }
        let mut places = Vec::new();
        let mut depth = 0;
        loop {
            let (from, deep) = self.value()?;
            depth = depth.max(deep);
            let to = if self.accept_word("to") {
                let (to, deep) = self.value()?;
                depth = depth.max(deep);
                Some(to)
            } else {
                None
            };
            places.push((from, to));
            if !self.accept(",") {
                break;
            }
        }
        self.expect("]")?;
        Ok((Step::Elements(places), depth))
    }
}
