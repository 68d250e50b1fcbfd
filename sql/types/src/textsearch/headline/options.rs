//! What ts_headline is asked for: `MaxWords=20, StartSel='*'`.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::text::parse_int;

/// How a headline is to look.
#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) words_min: usize,
    pub(super) words_max: usize,
    /// No headline begins or ends with a word of at most this many bytes.
    pub(super) short_word: usize,
    /// 0 for a single part.
    pub(super) fragments_max: usize,
    /// Whether the whole text is the headline.
    pub(super) all: bool,
    /// What stands before a word of the query.
    pub(super) start: String,
    /// What stands after it.
    pub(super) stop: String,
    /// What stands between fragments.
    pub(super) delimiter: String,
}

/// Bytes of what is put around words.
const MARK_MAX: usize = i16::MAX as usize;

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// Tokens of a matching part for each word that a headline may have, and how many are always allowed.
const COVER_FACTOR: usize = 10;
const COVER_MIN: usize = 100;

impl Options {
    /// Tokens that a part may have to be looked at.
    pub(super) fn cover_max(&self) -> usize {
        self.words_max.saturating_mul(COVER_FACTOR).max(COVER_MIN).saturating_mul(self.fragments_max.max(1))
    }

    pub(super) fn parse(text: &str) -> SqlResult<Self> {
        let (mut least, mut most, mut short, mut fragments) = (15, 35, 3, 0);
        let mut options = Self {
            words_min: 0,
            words_max: 0,
            short_word: 0,
            fragments_max: 0,
            all: false,
            start: "<b>".to_owned(),
            stop: "</b>".to_owned(),
            delimiter: " ... ".to_owned(),
        };
        for (name, value) in settings(text)? {
            match name.to_ascii_lowercase().as_str() {
                "maxwords" => most = parse_int(&value, "integer")?,
                "minwords" => least = parse_int(&value, "integer")?,
                "shortword" => short = parse_int(&value, "integer")?,
                "maxfragments" => fragments = parse_int(&value, "integer")?,
                "startsel" => options.start = mark("StartSel", value)?,
                "stopsel" => options.stop = mark("StopSel", value)?,
                "fragmentdelimiter" => options.delimiter = mark("FragmentDelimiter", value)?,
                "highlightall" => {
                    options.all =
                        ["1", "on", "true", "t", "y", "yes"].iter().any(|yes| value.eq_ignore_ascii_case(yes));
                }
                _ => return Err(invalid(format!("unrecognized headline parameter: \"{name}\""))),
            }
        }
        let problem = match () {
            () if options.all => None,
            () if least >= most => Some("MinWords should be less than MaxWords"),
            () if least <= 0 => Some("MinWords should be positive"),
            () if short < 0 => Some("ShortWord should be >= 0"),
            () if fragments < 0 => Some("MaxFragments should be >= 0"),
            () => None,
        };
        if let Some(problem) = problem {
            return Err(invalid(problem));
        }
        let count = |number: i32| usize::try_from(number).unwrap_or(0);
        (options.words_min, options.words_max) = (count(least), count(most));
        (options.short_word, options.fragments_max) = (count(short), count(fragments));
        Ok(options)
    }
}

fn mark(name: &str, value: String) -> SqlResult<String> {
    if value.len() > MARK_MAX {
        return Err(invalid(format!("value for \"{name}\" is too long")));
    }
    Ok(value)
}

/// Splits `name = value, name = 'value'`.
fn settings(text: &str) -> SqlResult<Vec<(String, String)>> {
    let broken = || SqlError::new(SqlState::SyntaxError, format!("invalid parameter list format: \"{text}\""));
    let mut found = Vec::new();
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(|c: char| c == ',' || c.is_ascii_whitespace());
        if rest.is_empty() {
            return Ok(found);
        }
        let name = match rest.strip_prefix('"') {
            Some(quoted) => unquote(quoted, '"', &mut rest).ok_or_else(broken)?,
            None => {
                let end = rest.find(|c: char| c == '=' || c.is_ascii_whitespace()).ok_or_else(broken)?;
                let name = rest[..end].to_owned();
                rest = &rest[end..];
                name
            }
        };
        rest = rest.trim_start().strip_prefix('=').filter(|_| !name.is_empty()).ok_or_else(broken)?.trim_start();
        let single = rest.strip_prefix("E'").or_else(|| rest.strip_prefix('\''));
        let value = match (single, rest.strip_prefix('"')) {
            (Some(quoted), _) => unquote(quoted, '\'', &mut rest).ok_or_else(broken)?,
            (None, Some(quoted)) => unquote(quoted, '"', &mut rest).ok_or_else(broken)?,
            (None, None) if rest.is_empty() => return Err(broken()),
            (None, None) => {
                let end = rest.find(|c: char| c == ',' || c.is_ascii_whitespace()).unwrap_or(rest.len());
                let value = rest[..end].to_owned();
                rest = &rest[end..];
                value
            }
        };
        found.push((name, value));
    }
}

/// What stands before a quote; doubled quotes and backslashes in it stand for one. `rest` becomes what follows.
fn unquote<'a>(text: &'a str, quote: char, rest: &mut &'a str) -> Option<String> {
    let mut value = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c == quote || c == '\\' {
            let doubled = chars.as_str().starts_with(c);
            if doubled {
                chars.next();
            } else if c == quote {
                *rest = chars.as_str();
                return Some(value);
            }
        }
        value.push(c);
    }
    None
}
