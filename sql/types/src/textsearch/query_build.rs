//! Makes queries of what was read, without the stop words.

use sql_error::SqlResult;

use super::{
    query::{DISTANCE_MAX, Item, TsQuery},
    query_parse::Part,
};

/// A subexpression while stop words are taken out.
#[derive(Clone, Copy, Debug, Default)]
struct Operand {
    /// Whether anything is left of it.
    exists: bool,
    /// Positions of words that are missing before and after it, which phrase operators around it have to count.
    before: u32,
    after: u32,
}

/// Takes stop words out: operators that lack an operand go, and phrases keep the distance of their words.
pub(super) fn without_stops(parts: Vec<Part>) -> SqlResult<TsQuery> {
    let mut items = Vec::with_capacity(parts.len());
    let mut operands: Vec<Operand> = Vec::new();
    for part in parts {
        let item = match part {
            Part::Stop => {
                operands.push(Operand::default());
                continue;
            }
            Part::Item(item) => item,
        };
        let operand = match item.operands() {
            0 => {
                items.push(item);
                Operand { exists: true, ..Operand::default() }
            }
            1 => {
                let operand = operands.pop().unwrap_or_default();
                if operand.exists {
                    items.push(item);
                }
                operand
            }
            _ => {
                let right = operands.pop().unwrap_or_default();
                let left = operands.pop().unwrap_or_default();
                let (kept, operand) = join(item, left, right);
                items.extend(kept);
                operand
            }
        };
        operands.push(operand);
    }
    TsQuery::new(items)
}

/// What is left of an operator and its operands.
fn join(item: Item, left: Operand, right: Operand) -> (Option<Item>, Operand) {
    let Item::Phrase(distance) = item else {
        return match (left.exists, right.exists) {
            (true, true) => (Some(item), Operand { exists: true, ..Operand::default() }),
            (true, false) => (None, left),
            (false, true) => (None, right),
            (false, false) => {
                let missing = left.before.max(right.before);
                (None, Operand { exists: false, before: missing, after: missing })
            }
        };
    };
    let distance = u32::from(distance);
    match (left.exists, right.exists) {
        (true, true) => {
            let distance = distance + left.after + right.before;
            let distance = u16::try_from(distance).unwrap_or(DISTANCE_MAX).min(DISTANCE_MAX);
            (Some(Item::Phrase(distance)), Operand { exists: true, before: left.before, after: right.after })
        }
        (true, false) => (None, Operand { after: left.after + distance + right.after, ..left }),
        (false, true) => (None, Operand { before: left.before + distance + right.before, ..right }),
        (false, false) => {
            let missing = left.before + distance + right.before;
            (None, Operand { exists: false, before: missing, after: missing })
        }
    }
}
