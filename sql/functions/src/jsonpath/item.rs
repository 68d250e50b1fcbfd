//! What a path is evaluated over: pieces of jsonb text, and values that are computed on the way.

use std::sync::Arc;

use sql_error::SqlResult;
use types::{
    Numeric,
    json_scan::{Kind, elements, member, members, unquote},
};

use super::moment::Moment;

/// A part of a jsonb text, which is in normal form.
#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) source: Arc<str>,
    pub(super) from: usize,
    to: usize,
}

impl Piece {
    pub(super) fn whole(source: &Arc<str>) -> Self {
        Self { source: source.clone(), from: 0, to: source.len() }
    }

    pub(super) fn text(&self) -> &str {
        &self.source[self.from..self.to]
    }

    /// The piece that a part of this one's text is.
    fn part(&self, text: &str) -> Self {
        let from = text.as_ptr().addr() - self.source.as_ptr().addr();
        Self { source: self.source.clone(), from, to: from + text.len() }
    }
}

/// An item.
#[derive(Clone, Debug)]
pub(super) enum Item {
    Null,
    Bool(bool),
    Number(Numeric),
    Text(Arc<str>),
    /// What `.datetime()` makes.
    Moment(Moment),
    Array(Piece),
    Object(Piece),
}

impl Item {
    /// The item that a piece is.
    pub(super) fn of(piece: Piece) -> SqlResult<Self> {
        types::interrupt::poll();
        let text = piece.text();
        Ok(match Kind::of(text) {
            Kind::Null => Self::Null,
            Kind::Boolean => Self::Bool(text == "true"),
            Kind::Number => Self::Number(Numeric::parse(text)?),
            Kind::String => Self::Text(unquote(text).into()),
            Kind::Array => Self::Array(piece),
            Kind::Object => Self::Object(piece),
        })
    }

    /// The elements of an array or the values of an object.
    pub(super) fn children(&self) -> SqlResult<Vec<Self>> {
        match self {
            Self::Array(piece) => elements(piece.text()).into_iter().map(|text| Self::of(piece.part(text))).collect(),
            Self::Object(piece) => {
                members(piece.text()).into_iter().map(|(_, text)| Self::of(piece.part(text))).collect()
            }
            _ => Ok(Vec::new()),
        }
    }

    /// The member of a key, if this is an object that has it.
    pub(super) fn member(&self, key: &str) -> SqlResult<Option<Self>> {
        let Self::Object(piece) = self else { return Ok(None) };
        member(piece.text(), key).map(|text| Self::of(piece.part(text))).transpose()
    }

    /// As `.type()` names it.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "boolean",
            Self::Number(_) => "number",
            Self::Text(_) => "string",
            Self::Moment(moment) => moment.kind(),
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// Appends the item as jsonb.
    pub(super) fn write(&self, out: &mut String) {
        types::interrupt::poll();
        match self {
            Self::Null => out.push_str("null"),
            Self::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Number(value) => out.push_str(&value.to_string()),
            Self::Text(text) => types::json_scan::write_string(text, out),
            Self::Moment(moment) => {
                out.push('"');
                moment.write(out);
                out.push('"');
            }
            Self::Array(piece) | Self::Object(piece) => out.push_str(piece.text()),
        }
    }
}
