//! pg_trgm: how alike texts are, by the groups of three letters that they share.
//!
//! A word counts with two blanks in front and one behind, so "cat" has "  c", " ca", "cat" and "at ". Case does not count, and
//! what is no letter or digit parts words.

use std::collections::{BTreeSet, HashMap};

use sql_error::SqlResult;
use types::{
    ArrayValue, Datum, Oid,
    case::lower,
    interrupt::{self, Polled},
};

use crate::{
    EvalContext, Function,
    table::{function, operator},
    value::{one, two},
};

const T: Oid = Oid::TEXT;
const F: Oid = Oid::FLOAT4;

/// Three letters. Of others than ASCII, PostgreSQL keeps a checksum instead. The order is that of signed bytes.
type Trigram = [i8; 3];

/// What an operator compares with a threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    Similarity,
    WordSimilarity,
    StrictWordSimilarity,
}

impl Measure {
    /// The least likeness that an operator is content with: a parameter of the session, or what it is at first.
    pub(crate) fn threshold(self, env: &EvalContext) -> f32 {
        let (name, default) = match self {
            Self::Similarity => ("pg_trgm.similarity_threshold", 0.3),
            Self::WordSimilarity => ("pg_trgm.word_similarity_threshold", 0.6),
            Self::StrictWordSimilarity => ("pg_trgm.strict_word_similarity_threshold", 0.5),
        };
        let setting = env.host.as_ref().and_then(|host| host.setting(name));
        setting.and_then(|value| value.parse().ok()).unwrap_or(default)
    }
}

/// The letters of each word, with its blanks.
fn padded_words(text: &str) -> Vec<Vec<char>> {
    let small = lower(text);
    let words = small.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.map(|word| "  ".chars().chain(word.chars().polled()).chain([' ']).collect()).collect()
}

/// The trigrams of a text by their letters.
pub(crate) fn padded_trigrams(text: &str) -> BTreeSet<[char; 3]> {
    let words = padded_words(text);
    words.iter().flat_map(|letters| letters.windows(3)).map(|three| [three[0], three[1], three[2]]).collect()
}

/// The trigrams of a text in their order, each with whether a word begins and ends with it.
fn sequence(text: &str) -> Vec<(Trigram, bool, bool)> {
    let mut all = Vec::new();
    for letters in padded_words(text) {
        let last = letters.len() - 3;
        all.extend(letters.windows(3).polled().enumerate().map(|(at, three)| (pack(three), at == 0, at == last)));
    }
    all
}

fn pack(letters: &[char]) -> Trigram {
    let text: String = letters.iter().collect();
    let bytes = <[u8; 3]>::try_from(text.as_bytes()).unwrap_or_else(|_| {
        let [a, b, c, _] = checksum(text.as_bytes()).to_le_bytes();
        [a, b, c]
    });
    bytes.map(u8::cast_signed)
}

/// PostgreSQL's "legacy" CRC-32: the table of the reflected one, stepped through as the other one.
fn checksum(bytes: &[u8]) -> u32 {
    const POLYNOMIAL: u32 = 0xEDB8_8320;
    let entry = |byte: u32| (0..8).fold(byte, |crc, _| (crc >> 1) ^ if crc & 1 == 1 { POLYNOMIAL } else { 0 });
    !bytes.iter().fold(u32::MAX, |crc, byte| entry((crc >> 24) ^ u32::from(*byte)) ^ (crc << 8))
}

fn trigrams(text: &str) -> BTreeSet<Trigram> {
    let mut all = BTreeSet::new();
    all.extend(sequence(text).into_iter().polled().map(|(trigram, ..)| trigram));
    all
}

/// What two sets share, of all that is in either.
pub(crate) fn share(common: usize, first: usize, second: usize) -> f32 {
    if common == 0 { 0.0 } else { common as f32 / (first + second - common) as f32 }
}

fn similarity(a: &str, b: &str) -> f32 {
    let (a, b) = (trigrams(a), trigrams(b));
    share(a.intersection(&b).count(), a.len(), b.len())
}

/// A part of a text's trigrams, which grows behind and shrinks in front.
#[derive(Clone, Copy, Default)]
struct Part {
    start: usize,
    /// Trigrams inside that differ.
    different: usize,
    /// Those of them that are wanted.
    common: usize,
}

/// How alike the first text is to the part of the second one that is most like it. `whole`: a part of whole words.
fn word_similarity(a: &str, b: &str, whole: bool) -> SqlResult<f32> {
    let (wanted, all) = (trigrams(a), sequence(b));
    let share = |part: &Part| share(part.common, wanted.len(), part.different);
    // Where each trigram was last seen.
    let mut last: HashMap<Trigram, usize> = HashMap::new();
    let (mut part, mut most) = (Part::default(), 0.0_f32);
    for (end, (trigram, _, ends)) in all.iter().polled().enumerate() {
        let is_wanted = wanted.contains(trigram);
        if last.insert(*trigram, end).is_none_or(|place| place < part.start) {
            part.different += 1;
            part.common += usize::from(is_wanted);
        }
        let may_end = if whole { *ends } else { is_wanted };
        if !may_end {
            continue;
        }
        interrupt::check()?;
        // The beginning moves on to where the part is most alike.
        let mut tried = part;
        while tried.start < end {
            let gone = all[tried.start].0;
            if last.get(&gone) == Some(&tried.start) {
                tried.different -= 1;
                tried.common -= usize::from(wanted.contains(&gone));
            }
            tried.start += 1;
            if (!whole || all[tried.start].1) && share(&tried) > share(&part) {
                part = tried;
            }
        }
        most = most.max(share(&part));
    }
    Ok(most)
}

fn alike(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let least = Measure::Similarity.threshold(env);
    two(args, |a: &str, b: &str| similarity(a, b) >= least)
}

fn word_alike(env: &EvalContext, args: &[Datum], whole: bool) -> SqlResult<Datum> {
    let measure = if whole { Measure::StrictWordSimilarity } else { Measure::WordSimilarity };
    let least = measure.threshold(env);
    two(args, |a: &str, b: &str| word_similarity(a, b, whole).map(|found| found >= least))
}

fn distance(likeness: f32) -> f32 {
    1.0 - likeness
}

fn swapped(args: &[Datum]) -> Vec<Datum> {
    args.iter().rev().cloned().collect()
}

fn shown(text: &str) -> ArrayValue {
    let show = |trigram: Trigram| {
        let [a, b, c] = trigram.map(i8::cast_unsigned);
        match std::str::from_utf8(&[a, b, c]) {
            Ok(text) if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b' ') => Datum::text(text),
            _ => Datum::text(format!("0x{a:02x}{b:02x}{c:02x}")),
        }
    };
    let values: Vec<Datum> = trigrams(text).into_iter().map(show).collect();
    let dims = if values.is_empty() { Vec::new() } else { vec![(values.len() as i32, 1)] };
    ArrayValue { element: T, dims, values }
}

/// Functions.
pub(super) static FUNCTIONS: &[Function] = &[
    function("similarity", &[T, T], F, |_, args| two(args, similarity)),
    function("word_similarity", &[T, T], F, |_, args| two(args, |a: &str, b: &str| word_similarity(a, b, false))),
    function("strict_word_similarity", &[T, T], F, |_, args| two(args, |a: &str, b: &str| word_similarity(a, b, true))),
    function("show_trgm", &[T], Oid(1009), |_, args| one(args, shown)),
    function("show_limit", &[], F, |env, _| Ok(Datum::Float4(Measure::Similarity.threshold(env)))).stable(),
];

/// Operators: whether texts are alike, and how far apart they are.
pub(super) static OPERATORS: &[Function] = &[
    operator("similarity_op", "%", &[T, T], Oid::BOOL, alike).stable(),
    operator("word_similarity_op", "<%", &[T, T], Oid::BOOL, |env, args| word_alike(env, args, false)).stable(),
    operator("word_similarity_commutator_op", "%>", &[T, T], Oid::BOOL, |env, args| {
        word_alike(env, &swapped(args), false)
    })
    .stable(),
    operator("strict_word_similarity_op", "<<%", &[T, T], Oid::BOOL, |env, args| word_alike(env, args, true)).stable(),
    operator("strict_word_similarity_commutator_op", "%>>", &[T, T], Oid::BOOL, |env, args| {
        word_alike(env, &swapped(args), true)
    })
    .stable(),
    operator("similarity_dist", "<->", &[T, T], F, |_, args| two(args, |a: &str, b: &str| 1.0 - similarity(a, b))),
    operator("word_similarity_dist_op", "<<->", &[T, T], F, |_, args| {
        two(args, |a: &str, b: &str| word_similarity(a, b, false).map(distance))
    }),
    operator("word_similarity_dist_commutator_op", "<->>", &[T, T], F, |_, args| {
        two(args, |a: &str, b: &str| word_similarity(b, a, false).map(distance))
    }),
    operator("strict_word_similarity_dist_op", "<<<->", &[T, T], F, |_, args| {
        two(args, |a: &str, b: &str| word_similarity(a, b, true).map(distance))
    }),
    operator("strict_word_similarity_dist_commutator_op", "<->>>", &[T, T], F, |_, args| {
        two(args, |a: &str, b: &str| word_similarity(b, a, true).map(distance))
    }),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn likeness_is_that_of_postgresql() {
        assert_eq!(similarity("word", "two words"), 0.363_636_37);
        assert_eq!(similarity("abc", "äbc"), 0.142_857_15);
        assert_eq!((similarity("", ""), word_similarity("", "x", false).ok()), (0.0, Some(0.0)));
        assert_eq!(word_similarity("word", "two words", false).ok(), Some(0.8));
        assert_eq!(word_similarity("word", "two words", true).ok(), Some(0.571_428_6));
    }

    #[test]
    fn trigrams_show_as_in_postgresql() {
        let all: Vec<String> = shown("Hello, wörld").values.iter().map(|value| format!("{value:?}")).collect();
        assert!(all[0].contains("0x81c9a7") && all[1].contains("0x8fa667") && all[2].contains("0xc04ec8"), "{all:?}");
    }
}
