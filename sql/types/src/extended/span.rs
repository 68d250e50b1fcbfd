//! What ranges are made of: spans between two cuts.
//!
//! A cut is a place between values: before or after one of them, below all or above all. `[1,5)` lies between the cut
//! before 1 and the cut before 5, `(1,5]` between those after 1 and after 5. With cuts every relation of ranges is a
//! comparison: two spans overlap if each begins before the other ends, and touch if one ends where the other begins.

use std::cmp::Ordering;

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::Reading;
use crate::{
    Datum, FormatSettings, Oid, SqlType,
    compare::compare,
    datetime::{DATE_INFINITY, DATE_NEG_INFINITY},
    ordered::write_value as canonical_key,
    payload::{Reader as PayloadReader, encode_payload},
    text::{parse_datum, write_part, write_text},
    wire::{WireReader, encode_binary},
};

/// On which side of a value a cut lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Before,
    After,
}

/// A place between values.
#[derive(Clone, Debug)]
pub enum Cut {
    /// Below all values.
    Lowest,
    /// Beside a value.
    At(Datum, Side),
    /// Above all values.
    Highest,
}

impl Cut {
    pub fn order(&self, other: &Self) -> Ordering {
        crate::interrupt::poll();
        match (self, other) {
            (Self::At(a, side), Self::At(b, other)) => compare(a, b).then(side.cmp(other)),
            (a, b) => a.rank().cmp(&b.rank()),
        }
    }

    fn rank(&self) -> u8 {
        match self {
            Self::Lowest => 0,
            Self::At(..) => 1,
            Self::Highest => 2,
        }
    }

    /// The value beside the cut.
    pub fn value(&self) -> Option<&Datum> {
        match self {
            Self::At(value, _) => Some(value),
            _ => None,
        }
    }

    /// Of the two names of a cut between neighbours, `2]` and `3)`, the second.
    fn canonical(self) -> SqlResult<Self> {
        let Self::At(value, Side::After) = self else { return Ok(self) };
        let next = match &value {
            Datum::Int4(value) => Datum::Int4(value.checked_add(1).ok_or_else(|| super::out_of_range("integer"))?),
            Datum::Int8(value) => Datum::Int8(value.checked_add(1).ok_or_else(|| super::out_of_range("bigint"))?),
            Datum::Date(DATE_INFINITY | DATE_NEG_INFINITY) => return Ok(Self::At(value, Side::After)),
            Datum::Date(days) => Datum::Date(days + 1),
            _ => return Ok(Self::At(value, Side::After)),
        };
        Ok(Self::At(next, Side::Before))
    }

    fn write_key(&self, subtype: Oid, out: &mut Vec<u8>) -> SqlResult<()> {
        out.push(self.rank());
        if let Self::At(value, side) = self {
            canonical_key(SqlType::new(subtype), value, out)?;
            out.push(*side as u8);
        }
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::At(value, side) => {
                out.push(3 + *side as u8);
                encode_payload(value, out);
            }
            end => out.push(end.rank()),
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        match reader.array()? {
            [0] => Ok(Self::Lowest),
            [2] => Ok(Self::Highest),
            [3] => Ok(Self::At(reader.value()?, Side::Before)),
            [4] => Ok(Self::At(reader.value()?, Side::After)),
            _ => Err(SqlError::new(SqlState::DataCorrupted, "encoded range is corrupted")),
        }
    }
}

/// Everything between two cuts, of which the first lies before the second.
#[derive(Clone, Debug)]
pub struct Span {
    pub lower: Cut,
    pub upper: Cut,
}

// Flags of the binary format.
const EMPTY: u8 = 0x01;
const LOWER_INCLUSIVE: u8 = 0x02;
const UPPER_INCLUSIVE: u8 = 0x04;
const LOWER_INFINITE: u8 = 0x08;
const UPPER_INFINITE: u8 = 0x10;

impl Span {
    /// The span between two cuts; `None` if nothing lies there.
    pub fn between(lower: Cut, upper: Cut) -> Option<Self> {
        lower.order(&upper).is_lt().then_some(Self { lower, upper })
    }

    /// A span of a range type from bounds as they are given; `None` if it is empty.
    pub fn new(range: Oid, lower: Cut, upper: Cut) -> SqlResult<Option<Self>> {
        if let (Some(low), Some(high)) = (lower.value(), upper.value())
            && compare(low, high).is_gt()
        {
            let message = "range lower bound must be less than or equal to range upper bound";
            return Err(SqlError::new(SqlState::DataException, message));
        }
        let discrete = matches!(range, Oid::INT4RANGE | Oid::INT8RANGE | Oid::DATERANGE);
        match Self::between(lower, upper) {
            Some(span) if discrete => Ok(Self::between(span.lower.canonical()?, span.upper.canonical()?)),
            span => Ok(span),
        }
    }

    /// Everything in a type.
    pub fn contains(&self, other: &Self) -> bool {
        self.lower.order(&other.lower).is_le() && self.upper.order(&other.upper).is_ge()
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        self.lower.order(&other.upper).is_lt() && other.lower.order(&self.upper).is_lt()
    }

    /// Whether nothing lies between the two.
    pub fn joins(&self, other: &Self) -> bool {
        self.lower.order(&other.upper).is_le() && other.lower.order(&self.upper).is_le()
    }

    /// What both have.
    pub fn intersection(&self, other: &Self) -> Option<Self> {
        Self::between(later(&self.lower, &other.lower), earlier(&self.upper, &other.upper))
    }

    /// The smallest span that has both.
    pub fn hull(&self, other: &Self) -> Self {
        Self { lower: earlier(&self.lower, &other.lower), upper: later(&self.upper, &other.upper) }
    }

    /// By where they begin, then by where they end.
    pub fn order(&self, other: &Self) -> Ordering {
        self.lower.order(&other.lower).then_with(|| self.upper.order(&other.upper))
    }

    pub fn write_key(&self, subtype: Oid, out: &mut Vec<u8>) -> SqlResult<()> {
        self.lower.write_key(subtype, out)?;
        self.upper.write_key(subtype, out)
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        self.lower.encode(out);
        self.upper.encode(out);
    }

    pub fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        Ok(Self { lower: Cut::decode(reader)?, upper: Cut::decode(reader)? })
    }
}

fn earlier(a: &Cut, b: &Cut) -> Cut {
    if a.order(b).is_le() { a.clone() } else { b.clone() }
}

fn later(a: &Cut, b: &Cut) -> Cut {
    if a.order(b).is_ge() { a.clone() } else { b.clone() }
}

/// `[1,5)`, `(,"a b"]`, `empty`.
pub(super) fn write_span(span: Option<&Span>, subtype: Oid, settings: &FormatSettings, out: &mut String) {
    let Some(Span { lower, upper }) = span else { return out.push_str("empty") };
    out.push(if matches!(lower, Cut::At(_, Side::Before)) { '[' } else { '(' });
    write_bound(lower, subtype, settings, out);
    out.push(',');
    write_bound(upper, subtype, settings, out);
    out.push(if matches!(upper, Cut::At(_, Side::After)) { ']' } else { ')' });
}

fn write_bound(cut: &Cut, subtype: Oid, settings: &FormatSettings, out: &mut String) {
    let Some(value) = cut.value() else { return };
    let mut text = String::new();
    write_text(value, SqlType::new(subtype), settings, &mut text);
    write_part(&text, &['(', ')', '[', ']'], out);
}

/// A bound as it is written: its text without quotes, if it has one.
type Bound = Option<String>;

/// Both bounds, each with whether it belongs to the range.
pub(super) type Bounds = (bool, Bound, Bound, bool);

/// Reads one span from the beginning of a text and answers what follows; an error is PostgreSQL's detail.
pub(super) fn parse_span(text: &str) -> Result<(Bounds, &str), &'static str> {
    let mut rest = text;
    let inclusive = match rest.as_bytes().first() {
        Some(b'[') => true,
        Some(b'(') => false,
        _ => return Err("Missing left parenthesis or bracket."),
    };
    rest = &rest[1..];
    let lower = parse_bound(&mut rest)?;
    rest = rest.strip_prefix(',').ok_or("Missing comma after lower bound.")?;
    let upper = parse_bound(&mut rest)?;
    match rest.as_bytes().first() {
        Some(b']') => Ok(((inclusive, lower, upper, true), &rest[1..])),
        Some(b')') => Ok(((inclusive, lower, upper, false), &rest[1..])),
        _ => Err("Too many commas."),
    }
}

fn parse_bound(rest: &mut &str) -> Result<Bound, &'static str> {
    if rest.starts_with([',', ')', ']']) {
        return Ok(None);
    }
    let (mut value, mut quoted) = (String::new(), false);
    let mut chars = rest.chars();
    loop {
        let here = chars.as_str();
        match chars.next().ok_or("Unexpected end of input.")? {
            ',' | ')' | ']' if !quoted => {
                *rest = here;
                return Ok(Some(value));
            }
            '\\' => value.push(chars.next().ok_or("Unexpected end of input.")?),
            '"' if quoted && chars.as_str().starts_with('"') => {
                chars.next();
                value.push('"');
            }
            '"' => quoted = !quoted,
            c => value.push(c),
        }
    }
}

/// Makes a span of bounds that were read.
pub(super) fn read_bounds(
    range: Oid,
    (lower_inclusive, lower, upper, upper_inclusive): Bounds,
    reading: Reading<'_>,
) -> SqlResult<Option<Span>> {
    let subtype = SqlType::new(range.range_subtype().unwrap_or(Oid::TEXT));
    let read = |text: String| parse_datum(subtype, &text, reading.settings, reading.now, reading.context);
    let lower = lower.map(read).transpose()?;
    let upper = upper.map(read).transpose()?;
    Span::new(range, lower_cut(lower, lower_inclusive), upper_cut(upper, upper_inclusive))
}

/// The cut of a lower bound; without a value there is none.
pub fn lower_cut(value: Option<Datum>, inclusive: bool) -> Cut {
    value.map_or(Cut::Lowest, |value| Cut::At(value, if inclusive { Side::Before } else { Side::After }))
}

/// The cut of an upper bound; without a value there is none.
pub fn upper_cut(value: Option<Datum>, inclusive: bool) -> Cut {
    value.map_or(Cut::Highest, |value| Cut::At(value, if inclusive { Side::After } else { Side::Before }))
}

pub(super) fn send_span(span: Option<&Span>, subtype: Oid, out: &mut BytesMut) -> SqlResult<()> {
    let Some(Span { lower, upper }) = span else {
        out.put_u8(EMPTY);
        return Ok(());
    };
    let lower_flag = match lower {
        Cut::At(_, Side::Before) => LOWER_INCLUSIVE,
        Cut::At(_, Side::After) => 0,
        _ => LOWER_INFINITE,
    };
    let upper_flag = match upper {
        Cut::At(_, Side::After) => UPPER_INCLUSIVE,
        Cut::At(_, Side::Before) => 0,
        _ => UPPER_INFINITE,
    };
    out.put_u8(lower_flag | upper_flag);
    for value in [lower, upper].into_iter().filter_map(Cut::value) {
        let at = out.len();
        out.put_i32(0);
        encode_binary(value, SqlType::new(subtype), &FormatSettings::default(), out)?;
        let length = (out.len() - at - 4) as i32;
        out[at..at + 4].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

pub(super) fn receive_span(reader: &mut WireReader<'_>, range: Oid) -> SqlResult<Option<Span>> {
    let subtype = range.range_subtype().unwrap_or(Oid::TEXT);
    let [flags] = reader.array()?;
    if flags & EMPTY != 0 {
        return Ok(None);
    }
    let lower = if flags & LOWER_INFINITE == 0 { Some(reader.field(subtype)?) } else { None };
    let upper = if flags & UPPER_INFINITE == 0 { Some(reader.field(subtype)?) } else { None };
    if [&lower, &upper].into_iter().flatten().any(Datum::is_null) {
        return Err(SqlError::new(SqlState::InvalidBinaryRepresentation, "range bound must not be null"));
    }
    let (low, high) = (flags & LOWER_INCLUSIVE != 0, flags & UPPER_INCLUSIVE != 0);
    Span::new(range, lower_cut(lower, low), upper_cut(upper, high))
}
