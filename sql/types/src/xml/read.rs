//! Reads XML from left to right, piece by piece, and finds out whether it is well formed.
//!
//! Prefixes of names need not be declared, as in PostgreSQL. An entity that is not one of XML's own is only taken where a
//! document type declaration may have declared it, and stands for nothing then.

use std::borrow::Cow;

use sql_error::{SqlError, SqlResult, SqlState};

use super::declaration::Declaration;

/// Elements within each other: libxml's bound, so that no tree is deeper than the stack.
const DEPTH_MAX: usize = 256;

/// What a text shall be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whole {
    /// One element, and comments and instructions around it.
    Document,
    /// Any number of elements, and text. What begins with a document type declaration must be a document all the same.
    Content,
}

/// A part of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Piece<'t> {
    Open { name: &'t str, attributes: Vec<(&'t str, Cow<'t, str>)> },
    Close,
    Text(Cow<'t, str>),
    Comment(&'t str),
    Instruction(&'t str, &'t str),
}

/// Why a text is no XML, and where that shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    at: usize,
    what: String,
}

/// 2200M or 2200N for what is not well formed.
pub fn check(text: &str, whole: Whole) -> SqlResult<()> {
    read(text, whole, |_| {}).map_err(|fault| invalid(text, whole, &fault))
}

/// Whether a text that is XML is a document.
pub fn is_document(text: &str) -> bool {
    read(text, Whole::Document, |_| {}).is_ok()
}

pub(super) fn invalid(text: &str, whole: Whole, fault: &Fault) -> SqlError {
    let (state, message) = match whole {
        Whole::Document => (SqlState::InvalidXmlDocument, "invalid XML document"),
        Whole::Content => (SqlState::InvalidXmlContent, "invalid XML content"),
    };
    let line = text.as_bytes()[..fault.at.min(text.len())].iter().filter(|byte| **byte == b'\n').count() + 1;
    SqlError::new(state, message).with_detail(format!("line {line}: {}", fault.what))
}

/// Hands over every part of a text in order.
pub(super) fn read<'t>(text: &'t str, whole: Whole, take: impl FnMut(Piece<'t>)) -> Result<(), Fault> {
    let start = match Declaration::read(text) {
        Ok((_, length)) => length,
        Err(what) => return Err(Fault { at: 0, what: what.to_owned() }),
    };
    let is_document = whole == Whole::Document || has_doctype(&text[start..]);
    let mut reader =
        Reader { text, at: start, open: Vec::new(), is_document, has_root: false, has_doctype: false, take };
    while reader.at < text.len() {
        crate::interrupt::poll();
        reader.piece()?;
    }
    match reader.open.last() {
        Some(name) => reader.fault(format!("Premature end of data in tag {name}")),
        None if is_document && !reader.has_root => reader.fault("Start tag expected, '<' not found"),
        None => Ok(()),
    }
}

/// Whether nothing but comments and instructions stands before a document type declaration.
fn has_doctype(mut rest: &str) -> bool {
    loop {
        rest = rest.trim_start_matches(is_space);
        let end = match () {
            () if rest.starts_with("<!DOCTYPE") => return true,
            () if rest.starts_with("<!--") => rest.find("-->").map(|end| end + 3),
            () if rest.starts_with("<?") => rest.find("?>").map(|end| end + 2),
            () => None,
        };
        let Some(end) = end else { return false };
        rest = &rest[end..];
    }
}

struct Reader<'t, F> {
    text: &'t str,
    at: usize,
    /// Names of the elements that are not closed.
    open: Vec<&'t str>,
    is_document: bool,
    has_root: bool,
    has_doctype: bool,
    take: F,
}

impl<'t, F: FnMut(Piece<'t>)> Reader<'t, F> {
    fn fault<T>(&self, what: impl Into<String>) -> Result<T, Fault> {
        Err(Fault { at: self.at, what: what.into() })
    }

    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn piece(&mut self) -> Result<(), Fault> {
        let rest = self.rest();
        if let Some(comment) = rest.strip_prefix("<!--") {
            let Some(end) = comment.find("--") else { return self.fault("Comment not terminated") };
            if !comment[end..].starts_with("-->") {
                return self.fault("Double hyphen within comment");
            }
            (self.take)(Piece::Comment(&comment[..end]));
            self.at += end + 7;
        } else if let Some(section) = rest.strip_prefix("<![CDATA[").filter(|_| self.takes_text()) {
            let Some(end) = section.find("]]>") else { return self.fault("CData section not finished") };
            (self.take)(Piece::Text(Cow::Borrowed(&section[..end])));
            self.at += end + 12;
        } else if rest.starts_with("<!DOCTYPE") && self.is_document && !self.has_root && !self.has_doctype {
            self.has_doctype = true;
            self.at += self.doctype_length()?;
        } else if rest.starts_with("<?") {
            self.instruction()?;
        } else if rest.starts_with("</") {
            self.close()?;
        } else if rest.starts_with('<') {
            self.open()?;
        } else {
            self.characters()?;
        }
        Ok(())
    }

    fn takes_text(&self) -> bool {
        !self.is_document || !self.open.is_empty()
    }

    /// `<!DOCTYPE name … [ … ]>`
    fn doctype_length(&self) -> Result<usize, Fault> {
        let (mut quote, mut is_inside) = (None, false);
        for (at, c) in self.rest().char_indices() {
            match (quote, c) {
                (Some(open), _) if open == c => quote = None,
                (Some(_), _) => {}
                (None, '"' | '\'') => quote = Some(c),
                (None, '[') => is_inside = true,
                (None, ']') => is_inside = false,
                (None, '>') if !is_inside => return Ok(at + 1),
                _ => {}
            }
        }
        self.fault("DOCTYPE improperly terminated")
    }

    fn instruction(&mut self) -> Result<(), Fault> {
        let rest = &self.rest()[2..];
        let target = name(rest);
        let Some(end) = rest.find("?>") else { return self.fault("PI not finished") };
        if target.is_empty() || target.len() > end {
            return self.fault("xmlParsePI : no target name");
        }
        if target.eq_ignore_ascii_case("xml") {
            return self.fault("XML declaration allowed only at the start of the document");
        }
        let data = &rest[target.len()..end];
        if !data.is_empty() && !data.starts_with(is_space) {
            return self.fault("ParsePI: PI space expected");
        }
        (self.take)(Piece::Instruction(target, data.trim_start_matches(is_space)));
        self.at += end + 4;
        Ok(())
    }

    fn close(&mut self) -> Result<(), Fault> {
        let rest = &self.rest()[2..];
        let closed = name(rest);
        let behind = rest[closed.len()..].trim_start_matches(is_space);
        let Some(opened) = self.open.last() else { return self.fault("StartTag: invalid element name") };
        if *opened != closed {
            return self.fault(format!("Opening and ending tag mismatch: {opened} and {closed}"));
        }
        let Some(behind) = behind.strip_prefix('>') else { return self.fault("expected '>'") };
        self.open.pop();
        (self.take)(Piece::Close);
        self.at = self.text.len() - behind.len();
        Ok(())
    }

    fn open(&mut self) -> Result<(), Fault> {
        let element = name(&self.rest()[1..]);
        if element.is_empty() {
            return self.fault("StartTag: invalid element name");
        }
        if self.is_document && self.open.is_empty() && std::mem::replace(&mut self.has_root, true) {
            return self.fault("Extra content at the end of the document");
        }
        self.at += 1 + element.len();
        let attributes = self.attributes()?;
        (self.take)(Piece::Open { name: element, attributes });
        if self.rest().starts_with("/>") {
            (self.take)(Piece::Close);
            self.at += 2;
        } else if self.rest().starts_with('>') {
            self.at += 1;
            self.open.push(element);
            if self.open.len() > DEPTH_MAX {
                return self.fault(format!("Excessive depth in document: {DEPTH_MAX}"));
            }
        } else {
            return self.fault(format!("Couldn't find end of Start Tag {element}"));
        }
        Ok(())
    }

    fn attributes(&mut self) -> Result<Vec<(&'t str, Cow<'t, str>)>, Fault> {
        let mut found: Vec<(&'t str, Cow<'t, str>)> = Vec::new();
        loop {
            let rest = self.rest();
            let trimmed = rest.trim_start_matches(is_space);
            self.at += rest.len() - trimmed.len();
            let attribute = name(trimmed);
            if attribute.is_empty() {
                return Ok(found);
            }
            if trimmed.len() == rest.len() {
                return self.fault("attributes construct error");
            }
            let value = trimmed[attribute.len()..].trim_start_matches(is_space).strip_prefix('=');
            let value = value.map(|value| value.trim_start_matches(is_space));
            let Some(quote) = value.and_then(|value| value.chars().next()).filter(|c| ['"', '\''].contains(c)) else {
                return self.fault("AttValue: \" or ' expected");
            };
            let value = &value.unwrap_or_default()[1..];
            let Some(end) = value.find(quote) else { return self.fault("AttValue: ' expected") };
            if value[..end].contains('<') {
                return self.fault("Unescaped '<' not allowed in attributes values");
            }
            crate::interrupt::poll();
            if found.iter().any(|(known, _)| *known == attribute) {
                return self.fault(format!("Attribute {attribute} redefined"));
            }
            found.push((attribute, self.resolved(&value[..end])?));
            self.at = self.text.len() - value.len() + end + 1;
        }
    }

    fn characters(&mut self) -> Result<(), Fault> {
        let rest = self.rest();
        let text = &rest[..rest.find('<').unwrap_or(rest.len())];
        if !self.takes_text() {
            if !text.trim_matches(is_space).is_empty() {
                let what = if self.has_root {
                    "Extra content at the end of the document"
                } else {
                    "Start tag expected, '<' not found"
                };
                return self.fault(what);
            }
        } else if text.contains("]]>") {
            return self.fault("Sequence ']]>' not allowed in content");
        } else {
            let text = self.resolved(text)?;
            (self.take)(Piece::Text(text));
        }
        self.at += text.len();
        Ok(())
    }

    /// Text with characters for references.
    fn resolved(&self, text: &'t str) -> Result<Cow<'t, str>, Fault> {
        if let Some(c) = text.chars().find(|c| !is_character(*c)) {
            return self.fault(format!("invalid character value {}", u32::from(c)));
        }
        if !text.contains('&') {
            return Ok(Cow::Borrowed(text));
        }
        let mut parts = text.split('&');
        let mut out = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let Some((reference, behind)) = part.split_once(';') else {
                return self.fault("EntityRef: expecting ';'");
            };
            match character(reference) {
                Some(c) => out.push(c),
                None if name(reference) != reference || reference.is_empty() => {
                    return self.fault("xmlParseEntityRef: no name");
                }
                None if self.has_doctype => {}
                None => return self.fault(format!("Entity '{reference}' not defined")),
            }
            out.push_str(behind);
        }
        Ok(Cow::Owned(out))
    }
}

/// The character that a reference stands for.
fn character(reference: &str) -> Option<char> {
    let number = match reference.strip_prefix('#') {
        Some(digits) => match digits.strip_prefix('x') {
            Some(digits) => u32::from_str_radix(digits, 16).ok()?,
            None => digits.parse().ok()?,
        },
        None => {
            const ENTITIES: [(&str, char); 5] = [("lt", '<'), ("gt", '>'), ("amp", '&'), ("quot", '"'), ("apos", '\'')];
            return ENTITIES.iter().find(|(name, _)| *name == reference).map(|(_, c)| *c);
        }
    };
    char::from_u32(number).filter(|c| is_character(*c))
}

fn is_character(c: char) -> bool {
    c >= ' ' || is_space(c)
}

pub(super) fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r')
}

/// Whether a name may begin with a character.
pub(super) fn begins_name(c: char) -> bool {
    c.is_alphabetic() || c == '_' || c == ':'
}

/// Whether a character may follow in a name.
pub(super) fn continues_name(c: char) -> bool {
    begins_name(c) || c.is_numeric() || matches!(c, '.' | '-' | '\u{b7}')
}

/// The name that a text begins with; empty if it begins with none.
fn name(text: &str) -> &str {
    if !text.starts_with(begins_name) {
        return "";
    }
    &text[..text.find(|c| !continues_name(c)).unwrap_or(text.len())]
}
