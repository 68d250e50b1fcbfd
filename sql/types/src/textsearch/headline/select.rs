//! The one part of a text that makes the best headline.

use std::cmp::Reverse;

use super::{options::Options, words::Words};

/// A part that may become the headline.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    first: usize,
    last: usize,
    /// Words of the query in it.
    wanted: usize,
    /// Whether all that matches is in it.
    whole: bool,
}

/// The words of the best headline, `from..to`.
pub(super) fn best(words: &Words<'_>, options: &Options) -> (usize, usize) {
    let mut best: Option<Candidate> = None;
    for (first, last) in words.covers(options.cover_max()) {
        crate::interrupt::poll();
        let candidate = candidate(words, options, first, last);
        let rank =
            |candidate: &Candidate| (candidate.whole, candidate.wanted, Reverse(words.is_bad_end(candidate.last)));
        if best.as_ref().is_none_or(|best| rank(&candidate) > rank(best)) {
            best = Some(candidate);
        }
    }
    match best {
        Some(best) => (best.first, best.last + 1),
        None => (0, words.beginning(options.words_min)),
    }
}

/// A part that is being measured.
struct Measure<'w, 'a> {
    words: &'w Words<'a>,
    length: usize,
    wanted: usize,
}

impl Measure<'_, '_> {
    fn add(&mut self, at: usize) {
        self.length += usize::from(self.words.counts(at));
        self.wanted += usize::from(self.words.is_wanted(at));
    }

    fn remove(&mut self, at: usize) {
        self.length = self.length.saturating_sub(usize::from(self.words.counts(at)));
        self.wanted = self.wanted.saturating_sub(usize::from(self.words.is_wanted(at)));
    }
}

/// Makes a headline of what matches, words `first` to `last`: as long as is asked for, with good ends.
fn candidate(words: &Words<'_>, options: &Options, first: usize, last: usize) -> Candidate {
    let mut part = Measure { words, length: 0, wanted: 0 };
    let mut start = first;
    let mut next = first;
    while next <= last && part.length < options.words_max {
        part.add(next);
        next += 1;
    }
    let mut end = next - 1;
    if part.length < options.words_max {
        end = lengthen(&mut part, options, last);
        if part.length < options.words_min {
            start = lengthen_backwards(&mut part, options, first);
        }
    } else {
        // The word after the part is looked at first, if it is still one of those that match.
        let mut at = next.min(last);
        while part.length > options.words_min && words.is_bad_end(at) {
            part.remove(at);
            at = at.saturating_sub(1);
            end = at;
        }
    }
    Candidate { first: start, last: end, wanted: part.wanted, whole: start <= first && end >= last }
}

/// Takes words after the last one until there are enough and the end is good.
fn lengthen(part: &mut Measure<'_, '_>, options: &Options, last: usize) -> usize {
    let mut end = last;
    for at in last..part.words.len() {
        if part.length >= options.words_max {
            break;
        }
        if at > last {
            part.add(at);
        }
        end = at;
        if !part.words.is_bad_end(at) && part.length >= options.words_min {
            break;
        }
    }
    end
}

fn lengthen_backwards(part: &mut Measure<'_, '_>, options: &Options, first: usize) -> usize {
    for at in (0..first).rev() {
        part.add(at);
        let enough = part.length >= options.words_min && !part.words.is_bad_end(at);
        if part.length >= options.words_max || enough {
            return at;
        }
    }
    0
}
