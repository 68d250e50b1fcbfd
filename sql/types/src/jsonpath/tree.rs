//! What a path is made of.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Numeric, Oid, regex::Options};

/// A path with its mode.
#[derive(Clone, Debug)]
pub struct JsonPath {
    /// Structural mistakes are forgiven, and arrays are wrapped and unwrapped as needed.
    pub lax: bool,
    pub root: Path,
}

/// Where to begin, and steps from there.
#[derive(Clone, Debug)]
pub struct Path {
    pub head: Head,
    pub steps: Vec<Step>,
}

/// Where a path begins.
#[derive(Clone, Debug)]
pub enum Head {
    Null,
    Bool(bool),
    Number(Numeric),
    Text(String),
    /// `$name`
    Variable(String),
    /// `$`
    Root,
    /// `@`
    Current,
    /// `last`
    Last,
    /// A condition as value.
    Predicate(Box<Predicate>),
    Binary(Arithmetic, Box<(Path, Path)>),
    /// A sign; true is minus.
    Sign(bool, Box<Path>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// One step.
#[derive(Clone, Debug)]
pub enum Step {
    /// `.key`
    Key(String),
    /// `.*`
    AnyKey,
    /// `[*]`
    AnyElement,
    /// `[1, 3 to last]`
    Elements(Vec<(Path, Option<Path>)>),
    /// `.**{first to last}`; `None` is the level of the leaves.
    Descendants(Option<u32>, Option<u32>),
    /// `?(condition)`
    Filter(Predicate),
    Method(Method),
    /// `.datetime(template)`
    Datetime(Option<String>),
    /// `.integer()`, `.decimal(precision, scale)` and their kin.
    Convert(&'static Conversion, Vec<i32>),
}

/// A method that converts an item to an SQL type.
#[derive(Debug)]
pub struct Conversion {
    pub name: &'static str,
    pub to: Oid,
    pub(super) arguments_max: usize,
}

pub(super) static CONVERSIONS: &[Conversion] = &[
    Conversion { name: "bigint", to: Oid::INT8, arguments_max: 0 },
    Conversion { name: "boolean", to: Oid::BOOL, arguments_max: 0 },
    Conversion { name: "date", to: Oid::DATE, arguments_max: 0 },
    Conversion { name: "decimal", to: Oid::NUMERIC, arguments_max: 2 },
    Conversion { name: "integer", to: Oid::INT4, arguments_max: 0 },
    Conversion { name: "number", to: Oid::NUMERIC, arguments_max: 0 },
    Conversion { name: "string", to: Oid::TEXT, arguments_max: 0 },
    Conversion { name: "time", to: Oid::TIME, arguments_max: 1 },
    Conversion { name: "time_tz", to: Oid::TIMETZ, arguments_max: 1 },
    Conversion { name: "timestamp", to: Oid::TIMESTAMP, arguments_max: 1 },
    Conversion { name: "timestamp_tz", to: Oid::TIMESTAMPTZ, arguments_max: 1 },
];

/// Methods without arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Abs,
    Size,
    Type,
    Floor,
    Double,
    Ceiling,
    KeyValue,
}

impl Method {
    pub const ALL: [(&'static str, Self); 7] = [
        ("abs", Self::Abs),
        ("size", Self::Size),
        ("type", Self::Type),
        ("floor", Self::Floor),
        ("double", Self::Double),
        ("ceiling", Self::Ceiling),
        ("keyvalue", Self::KeyValue),
    ];

    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, method)| *method == self).map_or("", |(name, _)| name)
    }
}

/// A condition, which may be unknown.
#[derive(Clone, Debug)]
pub enum Predicate {
    And(Box<(Predicate, Predicate)>),
    Or(Box<(Predicate, Predicate)>),
    Not(Box<Predicate>),
    IsUnknown(Box<Predicate>),
    Exists(Path),
    Compare(Comparison, Path, Path),
    StartsWith(Path, Path),
    LikeRegex { input: Path, pattern: String, flags: RegexFlags },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// Letters behind `flag`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegexFlags {
    /// i
    pub ignore_case: bool,
    /// s
    pub(crate) dot_all: bool,
    /// m
    pub lines: bool,
    /// q
    pub quote: bool,
}

/// Reads the letters behind `flag`.
pub(crate) fn regex_flags(letters: &str) -> SqlResult<RegexFlags> {
    let mut flags = RegexFlags::default();
    for letter in letters.chars() {
        match letter {
            'i' => flags.ignore_case = true,
            's' => flags.dot_all = true,
            'm' => flags.lines = true,
            'q' => flags.quote = true,
            'x' => {
                let message = "XQuery \"x\" flag (expanded regular expressions) is not implemented";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            letter => {
                let error = SqlError::new(SqlState::SyntaxError, "invalid input syntax for type jsonpath");
                let detail = format!("Unrecognized flag character \"{letter}\" in LIKE_REGEX predicate.");
                return Err(error.with_detail(detail));
            }
        }
    }
    Ok(flags)
}

impl From<RegexFlags> for Options {
    fn from(flags: RegexFlags) -> Self {
        Self {
            ignore_case: flags.ignore_case,
            literal: flags.quote,
            stop_at_newline: !flags.quote && !flags.dot_all,
            line_anchors: !flags.quote && flags.lines,
            ..Self::NONE
        }
    }
}
