//! Runs programs over characters: all ways at once, so that time grows with text and program and no faster.

use sql_error::SqlResult;

use super::{
    class::{contains, is_word},
    lexer::Assertion,
    program::{Program, Step},
    too_complex,
};
use crate::interrupt;

/// A text as characters, with those around it.
#[derive(Clone, Copy)]
pub(super) struct Text<'t> {
    pub(super) chars: &'t [char],
    pub(super) before: Option<char>,
    pub(super) after: Option<char>,
}

/// Steps that matching one text may take: some seconds at most.
const STEPS_MAX: u64 = 1 << 30;

/// Where the threads of a program are, each once.
#[derive(Default)]
struct Threads {
    /// Places of instructions that take a character.
    active: Vec<usize>,
    seen: Vec<u64>,
    round: u64,
    accepted: bool,
}

impl Threads {
    fn begin(&mut self, steps: usize) {
        self.active.clear();
        self.accepted = false;
        self.round += 1;
        if self.seen.len() < steps {
            self.seen.resize(steps, 0);
        }
    }
}

/// Counts what matching costs.
#[derive(Default)]
pub(super) struct Machine {
    steps: u64,
}

/// What is looked for from a place on.
#[derive(Clone, Copy)]
pub(super) enum Wanted {
    /// The end that is farthest.
    Longest,
    /// The end that is nearest, but no nearer than this.
    Shortest(usize),
}

impl Text<'_> {
    fn previous(&self, at: usize) -> Option<char> {
        if at == 0 { self.before } else { self.chars.get(at - 1).copied() }
    }

    fn next(&self, at: usize) -> Option<char> {
        self.chars.get(at).copied().or(self.after)
    }

    fn holds(&self, assertion: Assertion, at: usize) -> bool {
        let (previous, next) = (self.previous(at), self.next(at));
        let word = |c: Option<char>| c.is_some_and(is_word);
        match assertion {
            Assertion::TextStart => previous.is_none(),
            Assertion::TextEnd => next.is_none(),
            Assertion::LineStart => previous.is_none_or(|c| c == '\n'),
            Assertion::LineEnd => next.is_none_or(|c| c == '\n'),
            Assertion::WordStart => !word(previous) && word(next),
            Assertion::WordEnd => word(previous) && !word(next),
            Assertion::WordBoundary => word(previous) != word(next),
            Assertion::NoWordBoundary => word(previous) == word(next),
        }
    }
}

impl Machine {
    /// The end of a match that begins at `from` and ends at `limit` at the latest.
    pub(super) fn end(
        &mut self,
        program: &Program,
        text: Text<'_>,
        from: usize,
        limit: usize,
        wanted: Wanted,
    ) -> SqlResult<Option<usize>> {
        self.run(program, text, (from, limit), wanted, false)
    }

    /// Whether a program matches exactly the text between two places.
    pub(super) fn is_whole(&mut self, program: &Program, text: Text<'_>, from: usize, to: usize) -> SqlResult<bool> {
        Ok(self.end(program, text, from, to, Wanted::Shortest(to))?.is_some())
    }

    fn run(
        &mut self,
        program: &Program,
        text: Text<'_>,
        (from, limit): (usize, usize),
        wanted: Wanted,
        backward: bool,
    ) -> SqlResult<Option<usize>> {
        let (mut threads, mut next) = (Threads::default(), Threads::default());
        let mut stack = Vec::new();
        threads.begin(program.steps.len());
        self.follow(program, text, from, program.start, &mut threads, &mut stack)?;
        let mut found = None;
        let mut at = from;
        loop {
            if threads.accepted {
                match wanted {
                    Wanted::Longest => found = Some(at),
                    Wanted::Shortest(least) if backward || at >= least => return Ok(Some(at)),
                    Wanted::Shortest(_) => {}
                }
            }
            if at == limit || threads.active.is_empty() {
                return Ok(found);
            }
            let c = text.chars[if backward { at - 1 } else { at }];
            at = if backward { at - 1 } else { at + 1 };
            next.begin(program.steps.len());
            for place in &threads.active {
                if let Step::Take(class, goes_on) = &program.steps[*place]
                    && contains(class, c)
                {
                    self.follow(program, text, at, *goes_on, &mut next, &mut stack)?;
                }
            }
            std::mem::swap(&mut threads, &mut next);
        }
    }

    /// Goes on from an instruction to all that take a character.
    fn follow(
        &mut self,
        program: &Program,
        text: Text<'_>,
        at: usize,
        start: usize,
        threads: &mut Threads,
        stack: &mut Vec<usize>,
    ) -> SqlResult<()> {
        stack.push(start);
        while let Some(place) = stack.pop() {
            if threads.seen[place] == threads.round {
                continue;
            }
            threads.seen[place] = threads.round;
            self.steps += 1;
            if self.steps > STEPS_MAX {
                return Err(too_complex());
            }
            interrupt::check()?;
            match &program.steps[place] {
                Step::Take(..) => threads.active.push(place),
                Step::Fork(a, b) => stack.extend([*b, *a]),
                Step::Assert(assertion, next) if text.holds(*assertion, at) => stack.push(*next),
                Step::Assert(..) => {}
                Step::Look { ahead, negated, inner, next } => {
                    let limit = if *ahead { text.chars.len() } else { 0 };
                    let found = self.run(inner, text, (at, limit), Wanted::Shortest(0), !ahead)?;
                    if found.is_some() != *negated {
                        stack.push(*next);
                    }
                }
                Step::Accept => threads.accepted = true,
            }
        }
        Ok(())
    }
}
