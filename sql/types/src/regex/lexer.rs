//! Tokens of a pattern. Brackets are read whole, since nothing in them means what it does outside.

use regex_syntax::hir::{ClassUnicode, ClassUnicodeRange};
use sql_error::SqlResult;

use super::{Options, class, invalid};

/// A token.
#[derive(Clone, Debug)]
pub(super) enum Token {
    /// One character of a set.
    Class(ClassUnicode),
    /// `(`, and whether it makes a group.
    Open(bool),
    Close,
    Branch,
    /// `*`, `+`, `?` and `{m,n}`: least, most, whether long matches are preferred, and whether it is `{m}`, which prefers
    /// nothing.
    Quantifier {
        least: u32,
        most: Option<u32>,
        long: bool,
        exact: bool,
    },
    Assert(Assertion),
    /// The beginning of a lookaround.
    Look {
        ahead: bool,
        negated: bool,
    },
    /// `\1`
    Back(usize),
}

/// What must hold at a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Assertion {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordStart,
    WordEnd,
    WordBoundary,
    NoWordBoundary,
}

/// PostgreSQL's DUPMAX.
const REPETITIONS_MAX: u32 = 255;

pub(super) struct Lexer<'p> {
    pub(super) rest: &'p str,
    pub(super) options: Options,
    /// Groups opened so far: a number behind a backslash that is greater is no back reference.
    pub(super) groups: usize,
}

impl Lexer<'_> {
    fn take(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    fn accept(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Passes white space and comments where they do not count.
    fn skip(&mut self) {
        while self.options.expanded {
            let trimmed = self.rest.trim_start();
            let Some(comment) = trimmed.strip_prefix('#') else {
                self.rest = trimmed;
                return;
            };
            self.rest = comment.find('\n').map_or("", |end| &comment[end..]);
        }
    }

    fn literal(&self, c: char) -> Token {
        Token::Class(class::literal(c, self.options.ignore_case))
    }

    /// The next token; `None` at the end.
    pub(super) fn next(&mut self) -> SqlResult<Option<Token>> {
        self.skip();
        let Some(c) = self.take() else { return Ok(None) };
        let lines = self.options.line_anchors;
        Ok(Some(match c {
            '|' => Token::Branch,
            '*' => self.quantifier(0, None, false),
            '+' => self.quantifier(1, None, false),
            '?' => self.quantifier(0, Some(1), false),
            '{' if self.rest.starts_with(|c: char| c.is_ascii_digit()) => self.bound()?,
            '(' => return self.open(),
            ')' => Token::Close,
            '^' => Token::Assert(if lines { Assertion::LineStart } else { Assertion::TextStart }),
            '$' => Token::Assert(if lines { Assertion::LineEnd } else { Assertion::TextEnd }),
            '.' => {
                let mut all = ClassUnicode::empty();
                if self.options.stop_at_newline {
                    all.push(ClassUnicodeRange::new('\n', '\n'));
                }
                all.negate();
                Token::Class(all)
            }
            '[' => self.bracket()?,
            '\\' => self.escape()?,
            c => self.literal(c),
        }))
    }

    fn quantifier(&mut self, least: u32, most: Option<u32>, exact: bool) -> Token {
        let long = !self.accept("?");
        Token::Quantifier { least, most, long, exact }
    }

    fn bound(&mut self) -> SqlResult<Token> {
        let least = self.repetitions()?;
        let mut most = Some(least);
        let exact = !self.accept(",");
        if !exact {
            self.skip();
            let open = !self.rest.starts_with(|c: char| c.is_ascii_digit());
            most = if open { None } else { Some(self.repetitions()?) };
        }
        self.skip();
        if !self.accept("}") {
            let reason = if self.rest.is_empty() { "braces {} not balanced" } else { "invalid repetition count(s)" };
            return Err(invalid(reason));
        }
        if most.is_some_and(|most| most < least) {
            return Err(invalid("invalid repetition count(s)"));
        }
        Ok(self.quantifier(least, most, exact))
    }

    fn repetitions(&mut self) -> SqlResult<u32> {
        let end = self.rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(self.rest.len());
        let (digits, rest) = self.rest.split_at(end);
        self.rest = rest;
        let count = digits.parse().ok().filter(|count| *count <= REPETITIONS_MAX);
        count.ok_or_else(|| invalid("invalid repetition count(s)"))
    }

    fn open(&mut self) -> SqlResult<Option<Token>> {
        if !self.accept("?") {
            self.groups += 1;
            return Ok(Some(Token::Open(true)));
        }
        if self.accept("#") {
            self.rest = self.rest.split_once(')').map_or("", |(_, rest)| rest);
            return self.next();
        }
        for (mark, token) in [
            (":", Token::Open(false)),
            ("=", Token::Look { ahead: true, negated: false }),
            ("!", Token::Look { ahead: true, negated: true }),
            ("<=", Token::Look { ahead: false, negated: false }),
            ("<!", Token::Look { ahead: false, negated: true }),
        ] {
            if self.accept(mark) {
                return Ok(Some(token));
            }
        }
        Err(invalid("quantifier operand invalid"))
    }

    fn escape(&mut self) -> SqlResult<Token> {
        let before = self.rest;
        let c = self.take().ok_or_else(bad_escape)?;
        Ok(match c {
            'm' => Token::Assert(Assertion::WordStart),
            'M' => Token::Assert(Assertion::WordEnd),
            'y' => Token::Assert(Assertion::WordBoundary),
            'Y' => Token::Assert(Assertion::NoWordBoundary),
            'A' => Token::Assert(Assertion::TextStart),
            'Z' => Token::Assert(Assertion::TextEnd),
            '1'..='9' => {
                let end = before.find(|c: char| !c.is_ascii_digit()).unwrap_or(before.len());
                let number = before[..end].parse().unwrap_or(usize::MAX);
                if end == 1 || number <= self.groups {
                    self.rest = &before[end..];
                    return Ok(Token::Back(number));
                }
                self.rest = before;
                let c = self.octal();
                self.literal(c)
            }
            c => match class::shorthand(c) {
                Some(class) => Token::Class(class),
                None => {
                    let c = self.character(c)?;
                    self.literal(c)
                }
            },
        })
    }

    /// Up to three octal digits; two if three are too great.
    fn octal(&mut self) -> char {
        let digits = self.rest.bytes().take(3).take_while(|byte| (b'0'..=b'7').contains(byte)).count();
        let read = |digits: usize| u32::from_str_radix(&self.rest[..digits], 8).unwrap_or(0);
        let digits = if read(digits) > 0xff { digits - 1 } else { digits };
        let code = read(digits);
        self.rest = &self.rest[digits..];
        char::from_u32(code).unwrap_or('\0')
    }

    /// An escape that stands for one character.
    fn character(&mut self, c: char) -> SqlResult<char> {
        Ok(match c {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'B' => '\\',
            'e' => '\u{1b}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            'c' => {
                let control = self.take().ok_or_else(bad_escape)?;
                char::from_u32(u32::from(control) & 0x1f).unwrap_or(control)
            }
            'u' => self.hex(4, 4)?,
            'U' => self.hex(8, 8)?,
            'x' => self.hex(1, 255)?,
            '0' => self.octal(),
            c if c.is_ascii_alphanumeric() => return Err(bad_escape()),
            c => c,
        })
    }

    fn hex(&mut self, least: usize, most: usize) -> SqlResult<char> {
        let digits = self.rest.bytes().take(most).take_while(u8::is_ascii_hexdigit).count();
        if digits < least {
            return Err(bad_escape());
        }
        let (text, rest) = self.rest.split_at(digits);
        self.rest = rest;
        u32::from_str_radix(text, 16).ok().and_then(char::from_u32).ok_or_else(bad_escape)
    }

    fn bracket(&mut self) -> SqlResult<Token> {
        for (word, assertion) in [("[:<:]]", Assertion::WordStart), ("[:>:]]", Assertion::WordEnd)] {
            if self.accept(word) {
                return Ok(Token::Assert(assertion));
            }
        }
        let negated = self.accept("^");
        let mut set = ClassUnicode::empty();
        let mut first = true;
        while first || !self.accept("]") {
            set.union(&self.part(first)?);
            first = false;
        }
        if negated {
            if self.options.stop_at_newline {
                set.push(ClassUnicodeRange::new('\n', '\n'));
            }
            set.negate();
        }
        Ok(Token::Class(set))
    }

    /// A character, a range or a class of a bracket.
    fn part(&mut self, first: bool) -> SqlResult<ClassUnicode> {
        let ignore_case = self.options.ignore_case;
        if self.accept("[:") {
            let name = self.until(":]")?;
            return class::named(name, ignore_case).ok_or_else(|| invalid("invalid character class"));
        }
        if self.accept("[=") {
            let name = self.until("=]")?;
            let c = class::element(name).ok_or_else(|| invalid("invalid collating element"))?;
            return Ok(class::literal(c, ignore_case));
        }
        if let Some(class) = self.rest.strip_prefix('\\').and_then(|rest| class::shorthand(rest.chars().next()?)) {
            self.rest = &self.rest[2..];
            return Ok(class);
        }
        // A hyphen is itself at the beginning and at the end only.
        if !first && self.rest.starts_with('-') && !self.rest.starts_with("-]") {
            return Err(invalid("invalid character range"));
        }
        let from = self.element()?;
        if !self.rest.starts_with('-') || self.rest.starts_with("-]") {
            return Ok(class::literal(from, ignore_case));
        }
        self.take();
        if self.rest.starts_with("[:") || self.rest.starts_with("[=") {
            return Err(invalid("invalid character range"));
        }
        let to = self.element()?;
        if to < from {
            return Err(invalid("invalid character range"));
        }
        Ok(class::range(from, to, ignore_case))
    }

    fn until(&mut self, end: &str) -> SqlResult<&str> {
        let (name, rest) = self.rest.split_once(end).ok_or_else(|| invalid("brackets [] not balanced"))?;
        self.rest = rest;
        Ok(name)
    }

    /// One character of a bracket.
    fn element(&mut self) -> SqlResult<char> {
        if self.accept("[.") {
            let name = self.until(".]")?;
            return class::element(name).ok_or_else(|| invalid("invalid collating element"));
        }
        match self.take().ok_or_else(|| invalid("brackets [] not balanced"))? {
            '\\' => {
                let c = self.take().ok_or_else(bad_escape)?;
                if c.is_ascii_digit() && c != '0' {
                    return Err(bad_escape());
                }
                self.character(c)
            }
            c => Ok(c),
        }
    }
}

fn bad_escape() -> sql_error::SqlError {
    invalid("invalid escape \\ sequence")
}
