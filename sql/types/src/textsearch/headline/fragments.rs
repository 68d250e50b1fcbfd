//! Several short parts of a text instead of one.

use std::cmp::Reverse;

use super::{options::Options, words::Words};

/// A part with words of the query at both ends.
#[derive(Clone, Copy, Debug)]
struct Fragment {
    first: usize,
    last: usize,
    /// Words of the query in it.
    wanted: usize,
    /// Words in it that count.
    length: usize,
}

/// Chooses the best fragments, each as `from..to`; without any the beginning of the text.
pub(super) fn choose(words: &Words<'_>, options: &Options) -> Vec<(usize, usize)> {
    let mut left: Vec<Fragment> = words
        .covers(options.cover_max())
        .into_iter()
        .flat_map(|(first, last)| split(words, options, first, last))
        .collect();
    let mut chosen: Vec<(usize, usize)> = Vec::new();
    while chosen.len() < options.fragments_max {
        crate::interrupt::poll();
        // Of equal ones the first.
        let best = left.iter().enumerate().max_by_key(|(at, part)| (part.wanted, Reverse(part.length), Reverse(*at)));
        let Some((at, _)) = best else { break };
        let (first, last) = stretch(words, options, left.remove(at), &chosen);
        chosen.push((first, last + 1));
        left.retain(|part| part.last < first || part.first > last);
    }
    if chosen.is_empty() {
        chosen.push((0, words.beginning(options.words_min)));
    }
    chosen
}

/// Cuts what matches into fragments that are not too long.
fn split(words: &Words<'_>, options: &Options, first: usize, last: usize) -> Vec<Fragment> {
    let mut fragments = Vec::new();
    let mut start = first;
    while start <= last {
        crate::interrupt::poll();
        let fragment = next(words, options, start, last);
        start = fragment.last + 1;
        fragments.push(fragment);
    }
    fragments
}

fn next(words: &Words<'_>, options: &Options, first: usize, last: usize) -> Fragment {
    let first = (first..=last).find(|at| words.is_wanted(*at)).unwrap_or(last);
    let mut part = Fragment { first, last, wanted: 0, length: 0 };
    let mut at = first;
    while at <= last && part.length < options.words_max {
        part.length += usize::from(words.counts(at));
        part.wanted += usize::from(words.is_wanted(at));
        at += 1;
    }
    if last > at {
        // It was cut, so it goes back to a word of the query.
        loop {
            part.last = at;
            if words.is_wanted(at) || at == first {
                break;
            }
            part.length = part.length.saturating_sub(usize::from(words.counts(at)));
            at -= 1;
        }
    }
    part
}

/// Lengthens a fragment on both sides, up to the next chosen one, and looks for good ends.
fn stretch(words: &Words<'_>, options: &Options, part: Fragment, chosen: &[(usize, usize)]) -> (usize, usize) {
    let Fragment { mut first, mut last, mut length, .. } = part;
    if length >= options.words_max {
        return (first, last);
    }
    let is_free = |at: &usize| {
        let taken = chosen.iter().any(|(from, to)| (*from..*to).contains(at));
        !taken || words.get(*at).is_some_and(|word| word.repeated)
    };
    let most = (options.words_max - length) / 2;
    let mut added = 0;
    let mut start = first;
    for at in (0..first).rev().take_while(is_free) {
        if added >= most {
            break;
        }
        added += usize::from(words.counts(at));
        start = at;
    }
    length += added;
    while start < first && words.is_bad_end(start) {
        length -= usize::from(words.counts(start));
        start += 1;
    }
    first = start;
    let mut end = last;
    for at in (last + 1..words.len()).take_while(is_free) {
        if length >= options.words_max {
            break;
        }
        length += usize::from(words.counts(at));
        end = at;
    }
    while end > last && words.is_bad_end(end) {
        end -= 1;
    }
    last = end;
    (first, last)
}
