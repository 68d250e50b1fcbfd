//! lquery: what the levels of a path shall be, one after the other.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    LEVELS_MAX, Ltree, Textual, check_levels,
    label::{Reader, Wanted, check_length, is_part, syntax_error, unexpected_end},
};
use crate::Oid;

const KIND: &str = "lquery";

/// A value of lquery.
#[derive(Clone, Debug)]
pub struct Lquery(Arc<[Item]>);

/// What some levels in a row shall be.
#[derive(Clone, Debug)]
struct Item {
    /// One of these; any label if there is none.
    labels: Vec<Wanted>,
    /// `!`: none of these.
    is_not: bool,
    /// How many levels.
    low: usize,
    high: usize,
    /// Their numbers were given.
    is_counted: bool,
}

impl Lquery {
    /// Whether the whole of a path is as wanted.
    pub fn fits(&self, tree: &Ltree) -> bool {
        let labels: Vec<&str> = tree.labels().collect();
        let mut reached = vec![false; labels.len() + 1];
        reached[0] = true;
        for item in self.0.iter() {
            reached = item.ends(&labels, &reached);
        }
        reached[labels.len()]
    }
}

impl Item {
    fn fits(&self, label: &str) -> bool {
        crate::interrupt::poll();
        self.labels.is_empty() || self.labels.iter().any(|wanted| wanted.fits(label)) != self.is_not
    }

    /// Where the item may end if it begins at any of the places that are reached. Takes time in proportion to the path.
    fn ends(&self, labels: &[&str], reached: &[bool]) -> Vec<bool> {
        // How many levels in a row fit from a place on.
        let mut runs = vec![0; reached.len()];
        for at in (0..labels.len()).rev().filter(|at| self.fits(labels[*at])) {
            runs[at] = runs[at + 1] + 1;
        }
        // Where ranges of ends begin, and behind which place they end.
        let (mut begin, mut end) = (vec![0_usize; reached.len()], vec![0_usize; reached.len()]);
        for at in (0..reached.len()).filter(|at| reached[*at]) {
            let most = self.high.min(runs[at]);
            if self.low <= most {
                begin[at + self.low] += 1;
                end[at + most] += 1;
            }
        }
        let mut open = 0;
        let places = begin.into_iter().zip(end).map(|(begun, ended)| {
            let is_reached = open + begun > 0;
            open = open + begun - ended;
            is_reached
        });
        places.collect()
    }

    fn read(reader: &mut Reader<'_>) -> SqlResult<Self> {
        let mut item = Self { labels: Vec::new(), is_not: false, low: 0, high: LEVELS_MAX, is_counted: false };
        if !reader.take('*') {
            item.is_not = reader.take('!');
            item.labels.push(label(reader, item.is_not)?);
            while reader.take('|') {
                item.labels.push(label(reader, false)?);
            }
            (item.low, item.high) = (1, 1);
        }
        if reader.take('{') {
            item.is_counted = true;
            (item.low, item.high) = counts(reader)?;
        }
        Ok(item)
    }

    fn write(&self, out: &mut String) {
        let is_any = self.labels.is_empty();
        if self.is_not {
            out.push('!');
        }
        for (at, label) in self.labels.iter().enumerate() {
            if at > 0 {
                out.push('|');
            }
            label.write(out);
        }
        if is_any {
            out.push('*');
        }
        let is_usual = if is_any { (self.low, self.high) == (0, LEVELS_MAX) } else { !self.is_counted };
        if is_usual {
            return;
        }
        let counts = match (self.low, self.high) {
            (low, high) if low == high => format!("{{{low}}}"),
            (0, LEVELS_MAX) => "{,}".to_owned(),
            (0, high) => format!("{{,{high}}}"),
            (low, LEVELS_MAX) => format!("{{{low},}}"),
            (low, high) => format!("{{{low},{high}}}"),
        };
        out.push_str(&counts);
    }
}

/// A label with its flags.
fn label(reader: &mut Reader<'_>, behind_not: bool) -> SqlResult<Wanted> {
    let first = reader.place;
    let text = reader.take_while(is_part);
    if text.is_empty() {
        return Err(match reader.peek() {
            Some(c) if !behind_not || !"@*%|{.".contains(c) => syntax_error(KIND, first),
            None if !behind_not => unexpected_end(KIND),
            _ => syntax_error(KIND, first).with_detail("Empty labels are not allowed."),
        });
    }
    check_length(reader.place - first, reader.place)?;
    let wanted = Wanted::read(text, reader);
    match reader.peek() {
        Some(c) if is_part(c) => Err(syntax_error(KIND, reader.place)),
        _ => Ok(wanted),
    }
}

/// What stands behind the opening brace: `n}`, `n,}`, `,m}` or `n,m}`.
fn counts(reader: &mut Reader<'_>) -> SqlResult<(usize, usize)> {
    let mut low = 0;
    if !reader.take(',') {
        low = number(reader, "Low")?;
        if reader.take('}') {
            return Ok((low, low));
        }
        expect(reader, ',')?;
    }
    if reader.take('}') {
        return Ok((low, LEVELS_MAX));
    }
    let place = reader.place;
    let high = number(reader, "High")?;
    if low > high {
        let detail = format!("Low limit ({low}) is greater than high limit ({high}), at character {place}.");
        return Err(refused(detail));
    }
    expect(reader, '}')?;
    Ok((low, high))
}

fn number(reader: &mut Reader<'_>, which: &str) -> SqlResult<usize> {
    let place = reader.place;
    let digits = reader.take_while(|c| c.is_ascii_digit());
    if digits.is_empty() {
        return Err(unexpected(reader));
    }
    let number = digits.parse().unwrap_or(usize::MAX);
    if number > LEVELS_MAX {
        let detail =
            format!("{which} limit ({digits}) exceeds the maximum allowed ({LEVELS_MAX}), at character {place}.");
        return Err(refused(detail));
    }
    Ok(number)
}

fn expect(reader: &mut Reader<'_>, wanted: char) -> SqlResult<()> {
    if reader.take(wanted) { Ok(()) } else { Err(unexpected(reader)) }
}

fn unexpected(reader: &mut Reader<'_>) -> SqlError {
    if reader.peek().is_some() { syntax_error(KIND, reader.place) } else { unexpected_end(KIND) }
}

fn refused(detail: String) -> SqlError {
    SqlError::new(SqlState::SyntaxError, "lquery syntax error").with_detail(detail)
}

impl Textual for Lquery {
    const OID: Oid = Oid::LQUERY;

    fn parse(text: &str) -> SqlResult<Self> {
        check_levels(text, "lquery items")?;
        let mut reader = Reader::new(text);
        let mut items = vec![Item::read(&mut reader)?];
        while reader.take('.') {
            items.push(Item::read(&mut reader)?);
        }
        if reader.peek().is_some() {
            return Err(syntax_error(KIND, reader.place));
        }
        Ok(Self(items.into()))
    }

    fn print(&self, out: &mut String) {
        for (at, item) in self.0.iter().enumerate() {
            if at > 0 {
                out.push('.');
            }
            item.write(out);
        }
    }
}
