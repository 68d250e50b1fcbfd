//! Reading a pattern into branches and pieces.

use std::rc::Rc;

use regex_syntax::hir::ClassUnicode;
use sql_error::{SqlError, SqlResult};

use super::{
    Options, class, invalid,
    lexer::{Assertion, Lexer, Token},
    too_complex,
};
use crate::interrupt::Polled;

/// Branches, of which one must match.
pub(super) type Branches = Vec<Vec<Piece>>;

/// An atom with its quantifier.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) atom: Atom,
    pub(super) least: u32,
    pub(super) most: Option<u32>,
    /// Whether long or short matches are preferred, if the quantifier says so.
    pub(super) long: Option<bool>,
}

/// What a piece repeats.
#[derive(Clone, Debug)]
pub(super) enum Atom {
    Class(Rc<ClassUnicode>),
    Assert(Assertion),
    Look {
        ahead: bool,
        negated: bool,
        inner: Branches,
    },
    /// With its number if it keeps what it matches.
    Group(Option<usize>, Branches),
    Back(usize),
}

/// A pattern as it was read.
pub(super) struct Parsed {
    pub(super) branches: Branches,
    pub(super) groups: usize,
    pub(super) options: Options,
    /// It has back references.
    pub(super) back: bool,
    /// It has lookaround.
    pub(super) looks: bool,
}

/// Parentheses in parentheses: what follows them down stays within any stack.
const DEPTH_MAX: usize = 200;
/// A library compiles the automata in one go, with some hundred bytes for each character.
const BYTES_MAX: usize = 256 << 10;

struct Parser<'p> {
    lexer: Lexer<'p>,
    next: Option<Token>,
    /// Groups that are complete, by number.
    complete: Vec<bool>,
    depth: usize,
    /// Inside lookaround: groups keep nothing there.
    looking: usize,
    back: bool,
    looks: bool,
}

/// Reads a pattern.
pub(super) fn parse(pattern: &str, mut options: Options) -> SqlResult<Parsed> {
    if pattern.len() > BYTES_MAX {
        return Err(super::too_complex());
    }
    let mut rest = pattern;
    if let Some(literal) = rest.strip_prefix("***=") {
        (rest, options.literal, options.basic) = (literal, true, false);
    } else if let Some(advanced) = rest.strip_prefix("***:") {
        (rest, options.literal, options.basic) = (advanced, false, false);
    } else if rest.starts_with("***") {
        return Err(invalid("quantifier operand invalid"));
    }
    if options.basic {
        return Err(SqlError::unsupported("a basic regular expression"));
    }
    if options.literal {
        let piece = |c| once(Atom::Class(Rc::new(class::literal(c, options.ignore_case))));
        let branches = vec![rest.chars().polled().map(piece).collect()];
        return Ok(Parsed { branches, groups: 0, options, back: false, looks: false });
    }
    let rest = embedded(rest, &mut options)?;
    let lexer = Lexer { rest, options, groups: 0 };
    let mut parser =
        Parser { lexer, next: None, complete: vec![false], depth: 0, looking: 0, back: false, looks: false };
    parser.advance()?;
    let branches = parser.branches()?;
    if parser.next.is_some() {
        return Err(unbalanced());
    }
    let (groups, back, looks) = (parser.complete.len() - 1, parser.back, parser.looks);
    Ok(Parsed { branches, groups, options, back, looks })
}

/// Options at the beginning of a pattern: `(?i)`.
fn embedded<'p>(pattern: &'p str, options: &mut Options) -> SqlResult<&'p str> {
    let letters = pattern.strip_prefix("(?").filter(|rest| rest.starts_with(|c: char| c.is_ascii_alphabetic()));
    let Some(letters) = letters else { return Ok(pattern) };
    let end = letters.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(letters.len());
    let rest = letters[end..].strip_prefix(')').ok_or_else(|| invalid("invalid embedded option"))?;
    if !letters[..end].chars().all(|letter| options.set(letter)) {
        return Err(invalid("invalid embedded option"));
    }
    if options.basic {
        return Err(SqlError::unsupported("a basic regular expression"));
    }
    Ok(rest)
}

fn once(atom: Atom) -> Piece {
    Piece { atom, least: 1, most: Some(1), long: None }
}

fn unbalanced() -> SqlError {
    invalid("parentheses () not balanced")
}

impl Parser<'_> {
    fn advance(&mut self) -> SqlResult<Option<Token>> {
        crate::interrupt::check()?;
        let next = self.lexer.next()?;
        Ok(std::mem::replace(&mut self.next, next))
    }

    fn branches(&mut self) -> SqlResult<Branches> {
        let mut branches = vec![Vec::new()];
        loop {
            match &self.next {
                None | Some(Token::Close) => return Ok(branches),
                Some(Token::Branch) => {
                    self.advance()?;
                    branches.push(Vec::new());
                }
                Some(_) => {
                    let piece = self.piece()?;
                    if let Some(branch) = branches.last_mut() {
                        branch.push(piece);
                    }
                }
            }
        }
    }

    fn piece(&mut self) -> SqlResult<Piece> {
        let atom = match self.advance()? {
            Some(Token::Class(class)) => Atom::Class(Rc::new(class)),
            Some(Token::Assert(assertion)) => return Ok(once(Atom::Assert(assertion))),
            Some(Token::Look { ahead, negated }) => {
                self.looks = true;
                self.looking += 1;
                let inner = self.inner();
                self.looking -= 1;
                return Ok(once(Atom::Look { ahead, negated, inner: inner? }));
            }
            Some(Token::Open(keeps)) => self.group(keeps)?,
            Some(Token::Back(number)) => {
                if self.looking > 0 || !self.complete.get(number).copied().unwrap_or(false) {
                    return Err(invalid("invalid backreference number"));
                }
                self.back = true;
                Atom::Back(number)
            }
            _ => return Err(invalid("quantifier operand invalid")),
        };
        let mut piece = once(atom);
        if let Some(Token::Quantifier { least, most, long, exact }) = self.next {
            self.advance()?;
            (piece.least, piece.most) = (least, most);
            piece.long = (!exact).then_some(long);
        }
        Ok(piece)
    }

    /// A group, which keeps nothing inside lookaround.
    fn group(&mut self, keeps: bool) -> SqlResult<Atom> {
        if !keeps || self.looking > 0 {
            return Ok(Atom::Group(None, self.inner()?));
        }
        let number = self.complete.len();
        self.complete.push(false);
        let inner = self.inner()?;
        self.complete[number] = true;
        Ok(Atom::Group(Some(number), inner))
    }

    /// What follows an opening parenthesis, up to the closing one.
    fn inner(&mut self) -> SqlResult<Branches> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(too_complex());
        }
        let branches = self.branches()?;
        self.depth -= 1;
        match self.advance()? {
            Some(Token::Close) => Ok(branches),
            _ => Err(unbalanced()),
        }
    }
}
