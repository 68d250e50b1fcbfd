//! Functions and operators on tsquery.

use std::collections::HashSet;

use sql_error::SqlResult;
use types::{
    Oid,
    textsearch::{Item, TsQuery, distance},
};

use super::{B, Q, T};
use crate::{
    Function,
    table::{function, operator},
    value::{one, three, two},
};

fn shown(query: &TsQuery) -> String {
    let mut text = String::new();
    query.write_to(&mut text);
    text
}

/// The part of a query that an index can answer: what is denied is left out. "T" if nothing is left.
fn indexable(query: &TsQuery) -> SqlResult<String> {
    let mut items: Vec<Item> = Vec::new();
    // Where the operands begin that are complete; `None` for what is left out.
    let mut operands: Vec<Option<usize>> = Vec::new();
    for item in query.items() {
        let start = match item.operands() {
            0 => {
                items.push(item.clone());
                Some(items.len() - 1)
            }
            1 => {
                if let Some(start) = operands.pop().flatten() {
                    items.truncate(start);
                }
                None
            }
            _ => {
                let (right, left) = (operands.pop().flatten(), operands.pop().flatten());
                match (left, right) {
                    (Some(left), Some(_)) => {
                        items.push(item.clone());
                        Some(left)
                    }
                    (Some(start), None) | (None, Some(start)) if matches!(item, Item::Or) => {
                        items.truncate(start);
                        None
                    }
                    (left, right) => left.or(right),
                }
            }
        };
        operands.push(start);
    }
    if items.is_empty() && !query.is_empty() {
        Ok("T".to_owned())
    } else {
        TsQuery::new(items).map(|left| shown(&left))
    }
}

/// Whether every word of the second query is in the first.
fn contains(query: &TsQuery, other: &TsQuery) -> bool {
    let words: HashSet<&str> = query.words().map(|word| &*word.text).collect();
    other.words().all(|wanted| words.contains(&*wanted.text))
}

fn phrase(left: &TsQuery, right: &TsQuery, by: i32) -> SqlResult<TsQuery> {
    left.join(right, Item::Phrase(distance(i64::from(by))?))
}

/// What joins queries or asks them.
pub(crate) static QUERIES: &[Function] = &[
    function("numnode", &[Q], Oid::INT4, |_, args| one(args, |query: &TsQuery| query.items().len() as i32)),
    function("querytree", &[Q], T, |_, args| one(args, indexable)),
    function("ts_rewrite", &[Q, Q, Q], Q, |_, args| three(args, super::rewrite::rewrite)),
    function("tsquery_phrase", &[Q, Q, Oid::INT4], Q, |_, args| three(args, phrase)),
    operator("tsquery_phrase", "<->", &[Q, Q], Q, |_, args| two(args, |left, right| phrase(left, right, 1))),
    operator("tsquery_and", "&&", &[Q, Q], Q, |_, args| two(args, |a: &TsQuery, b: &TsQuery| a.join(b, Item::And))),
    operator("tsquery_or", "||", &[Q, Q], Q, |_, args| two(args, |a: &TsQuery, b: &TsQuery| a.join(b, Item::Or))),
    operator("tsquery_not", "!!", &[Q], Q, |_, args| one(args, TsQuery::negate)),
    operator("tsq_mcontains", "@>", &[Q, Q], B, |_, args| two(args, contains)),
    operator("tsq_mcontained", "<@", &[Q, Q], B, |_, args| two(args, |a: &TsQuery, b: &TsQuery| contains(b, a))),
];
