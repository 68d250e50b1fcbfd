//! What a condition asks of an inverted index.

use catalog::{IndexId, IndexMethod, TableDescriptor, key};
use functions::{
    Function,
    inverted::{Terms, Wanted},
};
use plan::Expr;
use sql_error::SqlResult;

use super::{
    keys::{Indexed, Key},
    postings::{Formula, List},
};
use crate::{eval, rows::wire_span};

/// An operator between a key of an inverted index and a value.
#[derive(Clone, Debug)]
pub(super) struct TermTest {
    pub(super) index: IndexId,
    /// Position of the key in the index.
    key: usize,
    terms: Terms,
    operator: &'static Function,
    /// Which of its arguments the key is.
    side: usize,
    value: Expr,
}

impl TermTest {
    /// The first inverted index that knows something of a condition, among those with all rows for which `given` holds.
    pub(super) fn find(indexed: Indexed<'_>, condition: &Expr, given: &[&Expr]) -> Option<Self> {
        let Expr::Call { function: operator, args, .. } = condition else { return None };
        let [left, right] = args.as_slice() else { return None };
        let ready = indexed.table.indexes.iter().filter(|index| index.inverted && index.is_readable());
        for index in ready.filter(|index| indexed.has_all(index, given)) {
            for (key, (column, own)) in index.columns.iter().zip(indexed.keys(index)?).enumerate() {
                let Some(terms) = Terms::of_key(indexed.table, column) else { continue };
                // A gin index gets such a key only by a change of its column's type, and release 0.1.0 wrote no entries for it.
                if matches!(terms, Terms::Cells | Terms::LabelPath) && index.method != IndexMethod::Gist {
                    continue;
                }
                for (side, subject, value) in [(0, left, right), (1, right, left)] {
                    if terms.serve(operator, side) && own.is(Key::of(subject)) && plan::constants::is_constant(value) {
                        return Some(Self { index: index.id, key, terms, operator, side, value: value.clone() });
                    }
                }
            }
        }
        None
    }

    /// The posting lists for the values of a statement; `None` if with these any row may do.
    pub(super) fn lists(
        &self,
        table: &TableDescriptor,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Formula<List>>> {
        let value = context.value(&self.value, &[])?;
        let wanted = self.terms.wanted(context.session, self.operator, self.side, &value)?;
        Ok(wanted.map(|wanted| lists_of(&wanted, &key::terms_prefix(table, self.index, self.key))))
    }
}

fn lists_of(wanted: &Wanted, prefix: &[u8]) -> Formula<List> {
    let each = |parts: &[Wanted]| parts.iter().map(|part| lists_of(part, prefix)).collect();
    let one = |span| Formula::One(List::new(wire_span(span), false));
    match wanted {
        Wanted::Term(term) => one(key::term_span(prefix, term)),
        Wanted::Prefix(start) => one(key::terms_span(prefix, start)),
        Wanted::Between(low, high) => one((key::term_span(prefix, low).0, key::term_span(prefix, high).1)),
        Wanted::All(parts) => Formula::All(each(parts)),
        Wanted::Any(parts) => Formula::Any(each(parts)),
        Wanted::AtLeast(count, parts) => Formula::AtLeast(*count, each(parts)),
    }
}
