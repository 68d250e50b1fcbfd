//! Sets of characters: classes by name, shorthands, case.
//!
//! Classes go by Unicode, whatever the locale, and are the same for the automata and for the machine.

use std::sync::LazyLock;

use regex_syntax::{
    Parser,
    hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind},
};

/// The set that a class of the `regex` family's syntax stands for.
fn unicode(source: &str) -> ClassUnicode {
    match Parser::new().parse(source).map(regex_syntax::hir::Hir::into_kind) {
        Ok(HirKind::Class(Class::Unicode(class))) => class,
        _ => ClassUnicode::empty(),
    }
}

macro_rules! classes {
    ($($name:ident = $source:literal;)*) => {$(
        static $name: LazyLock<ClassUnicode> = LazyLock::new(|| unicode($source));
    )*};
}

classes! {
    ALPHA = r"\p{Alphabetic}";
    DIGIT = r"\d";
    ALNUM = r"[\p{Alphabetic}\d]";
    LOWER = r"\p{Lowercase}";
    UPPER = r"\p{Uppercase}";
    SPACE = r"\s";
    BLANK = r"[ \t]";
    CNTRL = r"\p{Cc}";
    PUNCT = r"[\p{P}\p{S}]";
    GRAPH = r"[\p{L}\p{M}\p{N}\p{P}\p{S}]";
    PRINT = r"[\p{L}\p{M}\p{N}\p{P}\p{S}\p{Zs}]";
    XDIGIT = r"[0-9A-Fa-f]";
    ASCII = r"[\x00-\x7f]";
    WORD = r"\w";
    MARK = r"\p{M}";
}

/// Whether a character is a mark on the one before it.
pub(crate) fn is_mark(c: char) -> bool {
    !c.is_ascii() && contains(&MARK, c)
}

/// A class by its name in brackets, such as alpha.
pub(super) fn named(name: &str, ignore_case: bool) -> Option<ClassUnicode> {
    let class = match name {
        // Both cases are letters of any case then.
        "lower" | "upper" if ignore_case => &ALPHA,
        "alpha" => &ALPHA,
        "digit" => &DIGIT,
        "alnum" => &ALNUM,
        "lower" => &LOWER,
        "upper" => &UPPER,
        "space" => &SPACE,
        "blank" => &BLANK,
        "cntrl" => &CNTRL,
        "punct" => &PUNCT,
        "graph" => &GRAPH,
        "print" => &PRINT,
        "xdigit" => &XDIGIT,
        "ascii" => &ASCII,
        "word" => &WORD,
        _ => return None,
    };
    Some(LazyLock::force(class).clone())
}

/// `\d`, `\s`, `\w` and their complements.
pub(super) fn shorthand(letter: char) -> Option<ClassUnicode> {
    let mut class = named(
        match letter.to_ascii_lowercase() {
            'd' => "digit",
            's' => "space",
            'w' => "word",
            _ => return None,
        },
        false,
    )?;
    if letter.is_ascii_uppercase() {
        class.negate();
    }
    Some(class)
}

/// Whether a character is part of a word.
pub(super) fn is_word(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_alphanumeric() || c == '_' } else { contains(&WORD, c) }
}

/// Whether a set has a character.
pub(super) fn contains(class: &ClassUnicode, c: char) -> bool {
    let ranges = class.ranges();
    let place = ranges.partition_point(|range| range.end() < c);
    ranges.get(place).is_some_and(|range| range.start() <= c)
}

/// A single character, in both cases if they are alike.
pub(super) fn literal(c: char, ignore_case: bool) -> ClassUnicode {
    let mut class = ClassUnicode::new([ClassUnicodeRange::new(c, c)]);
    if ignore_case {
        add_cases(&mut class, c);
    }
    class
}

/// Adds a character's other case.
fn add_cases(class: &mut ClassUnicode, c: char) {
    let mut add = |mut cases: Box<dyn Iterator<Item = char>>| {
        if let (Some(other), None) = (cases.next(), cases.next()) {
            class.push(ClassUnicodeRange::new(other, other));
        }
    };
    add(Box::new(c.to_lowercase()));
    add(Box::new(c.to_uppercase()));
}

/// Ranges longer than this get their other cases by folding, which knows a few more than the two.
const FOLDED_MIN: usize = 512;

/// A range of characters.
pub(super) fn range(from: char, to: char, ignore_case: bool) -> ClassUnicode {
    let mut class = ClassUnicode::new([ClassUnicodeRange::new(from, to)]);
    if ignore_case {
        if (to as usize) - (from as usize) >= FOLDED_MIN {
            class.case_fold_simple();
        } else {
            (from..=to).for_each(|c| add_cases(&mut class, c));
        }
    }
    class
}

/// Characters that a bracket may name, as in `[[.hyphen.]]`.
const NAMES: &[(&str, char)] = &[
    ("NUL", '\0'),
    ("SOH", '\u{1}'),
    ("STX", '\u{2}'),
    ("ETX", '\u{3}'),
    ("EOT", '\u{4}'),
    ("ENQ", '\u{5}'),
    ("ACK", '\u{6}'),
    ("BEL", '\u{7}'),
    ("alert", '\u{7}'),
    ("BS", '\u{8}'),
    ("backspace", '\u{8}'),
    ("HT", '\t'),
    ("tab", '\t'),
    ("LF", '\n'),
    ("newline", '\n'),
    ("VT", '\u{b}'),
    ("vertical-tab", '\u{b}'),
    ("FF", '\u{c}'),
    ("form-feed", '\u{c}'),
    ("CR", '\r'),
    ("carriage-return", '\r'),
    ("ESC", '\u{1b}'),
    ("space", ' '),
    ("exclamation-mark", '!'),
    ("quotation-mark", '"'),
    ("number-sign", '#'),
    ("dollar-sign", '$'),
    ("percent-sign", '%'),
    ("ampersand", '&'),
    ("apostrophe", '\''),
    ("left-parenthesis", '('),
    ("right-parenthesis", ')'),
    ("asterisk", '*'),
    ("plus-sign", '+'),
    ("comma", ','),
    ("hyphen", '-'),
    ("hyphen-minus", '-'),
    ("period", '.'),
    ("full-stop", '.'),
    ("slash", '/'),
    ("solidus", '/'),
    ("zero", '0'),
    ("one", '1'),
    ("two", '2'),
    ("three", '3'),
    ("four", '4'),
    ("five", '5'),
    ("six", '6'),
    ("seven", '7'),
    ("eight", '8'),
    ("nine", '9'),
    ("colon", ':'),
    ("semicolon", ';'),
    ("less-than-sign", '<'),
    ("equals-sign", '='),
    ("greater-than-sign", '>'),
    ("question-mark", '?'),
    ("commercial-at", '@'),
    ("left-square-bracket", '['),
    ("backslash", '\\'),
    ("reverse-solidus", '\\'),
    ("right-square-bracket", ']'),
    ("circumflex", '^'),
    ("circumflex-accent", '^'),
    ("underscore", '_'),
    ("low-line", '_'),
    ("grave-accent", '`'),
    ("left-brace", '{'),
    ("left-curly-bracket", '{'),
    ("vertical-line", '|'),
    ("right-brace", '}'),
    ("right-curly-bracket", '}'),
    ("tilde", '~'),
    ("DEL", '\u{7f}'),
];

/// A character by itself or by its name.
pub(super) fn element(name: &str) -> Option<char> {
    let mut chars = name.chars();
    match (chars.next(), chars.next()) {
        (Some(c), None) => Some(c),
        _ => NAMES.iter().find(|(known, _)| *known == name).map(|(_, c)| *c),
    }
}
