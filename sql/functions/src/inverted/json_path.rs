//! The terms that a jsonb value needs to satisfy a JSON path, by `@@` or `@?`.
//!
//! A term is a scalar with the keys that lead to it. So only equalities between a literal and a path of keys want one. Array
//! subscripts do not count, which also covers the unwrapping of arrays in lax mode.

use serde_json::Value;
use types::jsonpath::tree::{Comparison, Head, JsonPath, Path, Predicate, Step};

use super::{Wanted, terms, wanted::TERMS_MAX};

/// The keys that lead from the root to an item; `None` if they are not known.
type Keys<'p> = Option<Vec<&'p str>>;

/// What a value needs for a path to yield true.
pub(super) fn wanted_to_match(path: &JsonPath) -> Option<Wanted> {
    match (&path.root.head, &path.root.steps[..]) {
        (Head::Predicate(predicate), []) => Search { terms: 0 }.predicate(predicate, &None),
        _ => None,
    }
}

/// What a value needs for a path to yield any item.
pub(super) fn wanted_to_exist(path: &JsonPath) -> Option<Wanted> {
    Wanted::all_of(Search { terms: 0 }.follow(&path.root, &None).1)
}

/// A walk over a path.
struct Search {
    /// How many are wanted so far.
    terms: usize,
}

impl Search {
    /// What a predicate needs to be true. `current` leads to `@`.
    fn predicate<'p>(&mut self, predicate: &'p Predicate, current: &Keys<'p>) -> Option<Wanted> {
        match predicate {
            Predicate::And(both) => {
                let parts = [self.predicate(&both.0, current), self.predicate(&both.1, current)];
                Wanted::all_of(parts.into_iter().flatten().collect())
            }
            Predicate::Or(both) => {
                Some(Wanted::Any(vec![self.predicate(&both.0, current)?, self.predicate(&both.1, current)?]))
            }
            Predicate::Exists(path) => Wanted::all_of(self.follow(path, current).1),
            Predicate::Compare(Comparison::Equal, left, right) => match (literal(left), literal(right)) {
                (None, Some(value)) => self.equality(left, &value, current),
                (Some(value), None) => self.equality(right, &value, current),
                _ => None,
            },
            _ => None,
        }
    }

    fn equality<'p>(&mut self, path: &'p Path, value: &Value, current: &Keys<'p>) -> Option<Wanted> {
        let (keys, mut needed) = self.follow(path, current);
        if let Some(keys) = keys
            && self.terms < TERMS_MAX
        {
            self.terms += 1;
            needed.push(Wanted::Term(terms::json_scalar(&keys, value)));
        }
        Wanted::all_of(needed)
    }

    /// The keys that lead to a path's items, and what its filters need to let any item pass.
    fn follow<'p>(&mut self, path: &'p Path, current: &Keys<'p>) -> (Keys<'p>, Vec<Wanted>) {
        let mut keys = match path.head {
            Head::Root => Some(Vec::new()),
            Head::Current => current.clone(),
            _ => None,
        };
        let mut needed = Vec::new();
        for step in &path.steps {
            match step {
                Step::Key(key) => {
                    if let Some(keys) = &mut keys {
                        keys.push(key.as_str());
                    }
                }
                Step::AnyElement | Step::Elements(_) => {}
                Step::Filter(predicate) => needed.extend(self.predicate(predicate, &keys)),
                Step::AnyKey | Step::Descendants(..) | Step::Method(_) | Step::Datetime(_) | Step::Convert(..) => {
                    keys = None
                }
            }
        }
        (keys, needed)
    }
}

fn literal(path: &Path) -> Option<Value> {
    match (&path.head, &path.steps[..]) {
        (Head::Null, []) => Some(Value::Null),
        (Head::Bool(value), []) => Some(Value::Bool(*value)),
        (Head::Number(number), []) => terms::parse(&number.to_string()).ok(),
        (Head::Text(text), []) => Some(Value::String(text.clone())),
        _ => None,
    }
}
