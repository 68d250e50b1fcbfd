//! What a condition asks of an inverted index.
//!
//! The index only narrows what is read: the whole condition is still applied to the rows.

use catalog::{IndexDescriptor, IndexId, IndexState, TableDescriptor, key};
use functions::{
    Function,
    inverted::{Terms, Wanted},
};
use plan::{Expr, IndexShape};
use proto::SqlResult;

use super::{
    keys::{Key, column_of},
    postings::{Formula, Postings},
};
use crate::{eval, rows::wire_span};

/// A way to a table's rows through an inverted index.
#[derive(Clone, Debug)]
pub struct Inverted {
    pub index: IndexId,
    asked: Formula<Test>,
}

/// An operator between a key of the index and a value.
#[derive(Clone, Debug)]
struct Test {
    /// Position of the key in the index.
    key: usize,
    terms: Terms,
    operator: &'static Function,
    /// Which of its arguments the key is.
    indexed: usize,
    value: Expr,
}

/// Keys of an index that have terms, with their positions.
type Keys<'s> = Vec<(usize, Key<'s>, Terms)>;

impl Inverted {
    /// The first inverted index that knows something of conditions over the table's row, which all have to hold.
    pub fn find(table: &TableDescriptor, shapes: &[IndexShape], conditions: &[&Expr]) -> Option<Self> {
        let mut ready = table.indexes.iter().filter(|index| index.inverted && index.state == IndexState::Ready);
        ready.find_map(|index| {
            let shape = shapes.iter().find(|shape| shape.index == index.id);
            if index.predicate.is_some() && !binder::implied_by_all(conditions, shape?.predicate.as_ref()?) {
                return None;
            }
            let keys = keys(table, index, shape);
            let asked = Formula::all(conditions.iter().map(|condition| asked(&keys, condition)))?;
            Some(Self { index: index.id, asked })
        })
    }

    /// The entries to read for the values of a statement; `None` if with these any row may do.
    pub fn postings(&self, table: &TableDescriptor, context: &eval::Context<'_>) -> SqlResult<Option<Postings>> {
        Ok(self.spans(&self.asked, table, context)?.map(Postings::new))
    }

    fn spans(
        &self,
        asked: &Formula<Test>,
        table: &TableDescriptor,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Formula<proto::kv::Span>>> {
        let each = |parts: &[Formula<Test>]| -> SqlResult<Vec<_>> {
            parts.iter().map(|part| self.spans(part, table, context)).collect()
        };
        Ok(match asked {
            Formula::All(parts) => Formula::all(each(parts)?),
            Formula::Any(parts) => Formula::any(each(parts)?),
            Formula::One(test) => {
                let wanted = test.terms.wanted(test.operator, test.indexed, &context.value(&test.value, &[])?)?;
                wanted.map(|wanted| spans_of(&wanted, &key::terms_prefix(table, self.index, test.key)))
            }
        })
    }
}

fn keys<'s>(table: &TableDescriptor, index: &IndexDescriptor, shape: Option<&'s IndexShape>) -> Keys<'s> {
    let keys = index.columns.iter().enumerate().filter_map(|(at, column)| {
        let key = match column.expression {
            None => Key::Column(table.position(column.column)?),
            Some(_) => Key::Expression(shape?.keys.get(at)?.as_ref()?),
        };
        Some((at, key, Terms::of_key(table, column)?))
    });
    keys.collect()
}

/// What an index can tell of a condition.
fn asked(keys: &Keys<'_>, condition: &Expr) -> Option<Formula<Test>> {
    match condition {
        Expr::And(parts) => Formula::all(parts.iter().map(|part| asked(keys, part))),
        Expr::Or(parts) => Formula::any(parts.iter().map(|part| asked(keys, part))),
        Expr::Call { function, args, .. } if args.len() == 2 => {
            (0..2).find_map(|indexed| test(keys, function, args, indexed)).map(Formula::One)
        }
        _ => None,
    }
}

fn test(keys: &Keys<'_>, operator: &'static Function, args: &[Expr], indexed: usize) -> Option<Test> {
    let (subject, value) = (&args[indexed], &args[1 - indexed]);
    let subject = column_of(subject).map_or(Key::Expression(subject), Key::Column);
    let (key, _, terms) = keys.iter().find(|(_, key, terms)| terms.serve(operator, indexed) && key.is(&subject))?;
    binder::is_constant(value).then(|| Test { key: *key, terms: *terms, operator, indexed, value: value.clone() })
}

fn spans_of(wanted: &Wanted, prefix: &[u8]) -> Formula<proto::kv::Span> {
    let each = |parts: &[Wanted]| parts.iter().map(|part| spans_of(part, prefix)).collect();
    match wanted {
        Wanted::Term(term) => Formula::One(wire_span(key::term_span(prefix, term))),
        Wanted::Prefix(start) => Formula::One(wire_span(key::terms_span(prefix, start))),
        Wanted::All(parts) => Formula::All(each(parts)),
        Wanted::Any(parts) => Formula::Any(each(parts)),
    }
}
