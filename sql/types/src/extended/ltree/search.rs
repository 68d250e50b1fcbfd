//! ltxtquery: which labels a path shall have, wherever they stand.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    Ltree, Textual,
    label::{Reader, Wanted, is_part},
};
use crate::Oid;

/// Brackets and `!` inside each other.
const DEPTH_MAX: usize = 500;

/// A value of ltxtquery.
#[derive(Clone, Debug)]
pub struct Ltxtquery(Arc<Condition>);

#[derive(Clone, Debug)]
enum Condition {
    Label(Wanted),
    Not(Box<Condition>),
    /// Two or more.
    All(Vec<Condition>),
    /// Two or more.
    Any(Vec<Condition>),
}

impl Ltxtquery {
    /// Whether a path has the labels.
    pub fn fits(&self, tree: &Ltree) -> bool {
        self.0.holds(&tree.labels().collect::<Vec<_>>())
    }
}

impl Condition {
    fn holds(&self, labels: &[&str]) -> bool {
        match self {
            Self::Label(wanted) => labels.iter().any(|label| wanted.fits(label)),
            Self::Not(inner) => !inner.holds(labels),
            Self::All(parts) => parts.iter().all(|part| part.holds(labels)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(labels)),
        }
    }

    /// As PostgreSQL prints it: brackets around every `|` but the outermost, which joins two sides at a time.
    fn write(&self, is_first: bool, out: &mut String) {
        match self {
            Self::Label(wanted) => wanted.write(out),
            Self::Not(inner) if matches!(**inner, Self::Label(_)) => {
                out.push('!');
                inner.write(true, out);
            }
            Self::Not(inner) => {
                out.push_str("!( ");
                inner.write(true, out);
                out.push_str(" )");
            }
            Self::All(parts) => {
                for (at, part) in parts.iter().enumerate() {
                    out.push_str(if at > 0 { " & " } else { "" });
                    part.write(false, out);
                }
            }
            Self::Any(parts) => {
                let brackets = parts.len() - 1 - usize::from(is_first);
                out.push_str(&"( ".repeat(brackets));
                for (at, part) in parts.iter().enumerate() {
                    out.push_str(if at > 0 { " | " } else { "" });
                    part.write(false, out);
                    out.push_str(if (1..=brackets).contains(&at) { " )" } else { "" });
                }
            }
        }
    }
}

fn wrong(message: &str) -> SqlError {
    SqlError::new(SqlState::SyntaxError, message)
}

/// Parts with an operator between them.
fn list(
    reader: &mut Reader<'_>,
    depth: usize,
    operator: char,
    part: fn(&mut Reader<'_>, usize) -> SqlResult<Condition>,
    join: fn(Vec<Condition>) -> Condition,
) -> SqlResult<Condition> {
    let first = part(reader, depth)?;
    let mut parts = vec![first];
    while reader.take(operator) {
        parts.push(part(reader, depth)?);
    }
    Ok(if parts.len() == 1 { parts.swap_remove(0) } else { join(parts) })
}

fn any(reader: &mut Reader<'_>, depth: usize) -> SqlResult<Condition> {
    list(reader, depth, '|', all, Condition::Any)
}

fn all(reader: &mut Reader<'_>, depth: usize) -> SqlResult<Condition> {
    list(reader, depth, '&', operand, Condition::All)
}

fn operand(reader: &mut Reader<'_>, depth: usize) -> SqlResult<Condition> {
    if depth > DEPTH_MAX {
        return Err(SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded"));
    }
    reader.take_while(|c| c.is_ascii_whitespace());
    if reader.take('!') {
        return Ok(Condition::Not(Box::new(operand(reader, depth + 1)?)));
    }
    let found = if reader.take('(') {
        let inner = any(reader, depth + 1)?;
        if !reader.take(')') {
            return Err(wrong("syntax error"));
        }
        inner
    } else {
        let text = reader.take_while(is_part);
        if text.is_empty() {
            return Err(wrong("operand syntax error"));
        }
        let wanted = Wanted::read(text, reader);
        if reader.peek().is_some_and(is_part) {
            return Err(wrong("modifiers syntax error"));
        }
        Condition::Label(wanted)
    };
    reader.take_while(|c| c == ' ');
    Ok(found)
}

impl Textual for Ltxtquery {
    const OID: Oid = Oid::LTXTQUERY;

    fn parse(text: &str) -> SqlResult<Self> {
        let mut reader = Reader::new(text);
        let condition = any(&mut reader, 0)?;
        if reader.peek().is_some() {
            return Err(wrong("syntax error"));
        }
        Ok(Self(Arc::new(condition)))
    }

    fn print(&self, out: &mut String) {
        self.0.write(true, out);
    }
}
