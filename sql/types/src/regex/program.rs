//! What a part of a pattern matches, as a language and as instructions for the machine.

use std::rc::Rc;

use regex_syntax::hir::{Class, ClassUnicode, Hir, Look, Repetition};
use sql_error::SqlResult;

use super::{lexer::Assertion, too_complex};

/// The texts that a part matches, whatever its groups.
#[derive(Clone, Debug, Default)]
pub(super) enum Language {
    #[default]
    Empty,
    Class(Rc<ClassUnicode>),
    Assert(Assertion),
    /// Something matches from here on, or up to here.
    Look {
        ahead: bool,
        negated: bool,
        inner: Rc<Program>,
    },
    Concat(Vec<Rc<Language>>),
    Either(Vec<Rc<Language>>),
    Repeat(Rc<Language>, u32, Option<u32>),
}

/// An instruction; places are positions in the program.
#[derive(Debug)]
pub(super) enum Step {
    /// Takes a character of a set.
    Take(Rc<ClassUnicode>, usize),
    /// Goes on at both places.
    Fork(usize, usize),
    Assert(Assertion, usize),
    Look {
        ahead: bool,
        negated: bool,
        inner: Rc<Program>,
        next: usize,
    },
    Accept,
}

/// Instructions that a language was compiled to.
#[derive(Debug)]
pub(super) struct Program {
    pub(super) steps: Vec<Step>,
    pub(super) start: usize,
}

/// Instructions a program may have: enough for 255 repetitions of 255 characters.
const PROGRAM_MAX: usize = 100_000;

impl Language {
    /// The language without conditions on what is around: what a back reference matches again.
    pub(super) fn without_conditions(&self) -> Self {
        let each = |all: &[Rc<Self>]| all.iter().map(|one| Rc::new(one.without_conditions())).collect();
        match self {
            Self::Assert(_) | Self::Look { .. } => Self::Empty,
            Self::Concat(all) => Self::Concat(each(all)),
            Self::Either(all) => Self::Either(each(all)),
            Self::Repeat(one, least, most) => Self::Repeat(Rc::new(one.without_conditions()), *least, *most),
            other => other.clone(),
        }
    }

    /// The language in the form that automata are built from; `None` if it looks around.
    pub(super) fn to_hir(&self) -> Option<Hir> {
        let each = |all: &[Rc<Self>]| all.iter().map(|one| one.to_hir()).collect::<Option<Vec<Hir>>>();
        Some(match self {
            Self::Empty => Hir::empty(),
            Self::Class(class) => Hir::class(Class::Unicode((**class).clone())),
            Self::Assert(assertion) => Hir::look(match assertion {
                Assertion::TextStart => Look::Start,
                Assertion::TextEnd => Look::End,
                Assertion::LineStart => Look::StartLF,
                Assertion::LineEnd => Look::EndLF,
                Assertion::WordStart => Look::WordStartUnicode,
                Assertion::WordEnd => Look::WordEndUnicode,
                Assertion::WordBoundary => Look::WordUnicode,
                Assertion::NoWordBoundary => Look::WordUnicodeNegate,
            }),
            Self::Look { .. } => return None,
            Self::Concat(all) => Hir::concat(each(all)?),
            Self::Either(all) => Hir::alternation(each(all)?),
            Self::Repeat(one, least, most) => {
                let sub = Box::new(one.to_hir()?);
                Hir::repetition(Repetition { min: *least, max: *most, greedy: true, sub })
            }
        })
    }
}

impl Program {
    /// Compiles a language; with `backward` for reading from its end to its beginning.
    pub(super) fn compile(language: &Language, backward: bool) -> SqlResult<Self> {
        let mut compiler = Compiler { steps: vec![Step::Accept], backward };
        let start = compiler.add(language, 0)?;
        Ok(Self { steps: compiler.steps, start })
    }
}

struct Compiler {
    steps: Vec<Step>,
    backward: bool,
}

impl Compiler {
    fn push(&mut self, step: Step) -> SqlResult<usize> {
        if self.steps.len() >= PROGRAM_MAX {
            return Err(too_complex());
        }
        self.steps.push(step);
        Ok(self.steps.len() - 1)
    }

    /// Adds a language that goes on at `next`, and answers where it begins.
    fn add(&mut self, language: &Language, next: usize) -> SqlResult<usize> {
        match language {
            Language::Empty => Ok(next),
            Language::Class(class) => self.push(Step::Take(class.clone(), next)),
            Language::Assert(assertion) => self.push(Step::Assert(*assertion, next)),
            Language::Look { ahead, negated, inner } => {
                self.push(Step::Look { ahead: *ahead, negated: *negated, inner: inner.clone(), next })
            }
            Language::Concat(parts) if self.backward => parts.iter().try_fold(next, |next, part| self.add(part, next)),
            Language::Concat(parts) => parts.iter().rev().try_fold(next, |next, part| self.add(part, next)),
            Language::Either(branches) => {
                let mut start = None;
                for branch in branches.iter().rev() {
                    let place = self.add(branch, next)?;
                    start = Some(match start {
                        None => place,
                        Some(other) => self.push(Step::Fork(place, other))?,
                    });
                }
                Ok(start.unwrap_or(next))
            }
            Language::Repeat(part, least, most) => self.repeat(part, *least, *most, next),
        }
    }

    fn repeat(&mut self, part: &Language, least: u32, most: Option<u32>, next: usize) -> SqlResult<usize> {
        let mut place = next;
        match most {
            None => {
                // The fork is there before the part that comes back to it.
                let fork = self.push(Step::Fork(next, next))?;
                let again = self.add(part, fork)?;
                self.steps[fork] = Step::Fork(again, next);
                place = fork;
            }
            Some(most) => {
                for _ in least..most {
                    let part = self.add(part, place)?;
                    place = self.push(Step::Fork(part, next))?;
                }
            }
        }
        for _ in 0..least {
            place = self.add(part, place)?;
        }
        Ok(place)
    }
}
