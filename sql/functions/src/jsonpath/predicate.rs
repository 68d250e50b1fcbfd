//! Conditions of a path: true, false or unknown (`None`).
//!
//! A comparison holds if it does for any pair of items. Outside lax mode every pair is looked at, since a mistake in one
//! of them makes the whole unknown.

use std::cmp::Ordering;

use types::{
    jsonpath::tree::{Comparison, Path, Predicate},
    regex::compile,
};

use super::{
    item::Item,
    run::{Fault, Run},
};

type Truth = Option<bool>;

/// A mistake makes a condition unknown.
fn unless_mistaken<T>(result: Result<T, Fault>) -> Result<Option<T>, Fault> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Fault::Soft(_)) => Ok(None),
        Err(hard) => Err(hard),
    }
}

impl Run<'_> {
    pub(super) fn truth(&mut self, predicate: &Predicate, item: &Item) -> Result<Truth, Fault> {
        match predicate {
            Predicate::And(operands) => {
                let left = self.truth(&operands.0, item)?;
                if left == Some(false) {
                    return Ok(left);
                }
                let right = self.truth(&operands.1, item)?;
                Ok(if right == Some(true) { left } else { right })
            }
            Predicate::Or(operands) => {
                let left = self.truth(&operands.0, item)?;
                if left == Some(true) {
                    return Ok(left);
                }
                let right = self.truth(&operands.1, item)?;
                Ok(if right == Some(false) { left } else { right })
            }
            Predicate::Not(inner) => Ok(self.truth(inner, item)?.map(|truth| !truth)),
            Predicate::IsUnknown(inner) => Ok(Some(self.truth(inner, item)?.is_none())),
            Predicate::Exists(path) => self.exists(path, item),
            Predicate::Compare(comparison, a, b) => {
                self.pairs(a, Some((b, true)), item, |run, a, b| run.compare(*comparison, a, b))
            }
            Predicate::StartsWith(whole, start) => self.pairs(whole, Some((start, false)), item, |_, whole, start| {
                Ok(match (whole, start) {
                    (Item::Text(whole), Item::Text(start)) => Some(whole.starts_with(&**start)),
                    _ => None,
                })
            }),
            Predicate::LikeRegex { input, pattern, flags } => {
                let pattern = compile(pattern, (*flags).into()).map_err(Fault::Hard)?;
                self.pairs(input, None, item, |_, text, _| match text {
                    Item::Text(text) => pattern.is_match(text).map(Some).map_err(Fault::Hard),
                    _ => Ok(None),
                })
            }
        }
    }

    fn exists(&mut self, path: &Path, item: &Item) -> Result<Truth, Fault> {
        if self.lax {
            let found = self.value(path, item, None);
            return unless_mistaken(found);
        }
        let mut all = Vec::new();
        let found = self.value(path, item, Some(&mut all));
        Ok(unless_mistaken(found)?.map(|_| !all.is_empty()))
    }

    /// Whether a condition holds for any pair of items. Without a right side it is asked once for each left one.
    fn pairs(
        &mut self,
        left: &Path,
        right: Option<(&Path, bool)>,
        item: &Item,
        holds: impl Fn(&Self, &Item, &Item) -> Result<Truth, Fault>,
    ) -> Result<Truth, Fault> {
        let operand = self.operand(left, item, true);
        let Some(left) = unless_mistaken(operand)? else { return Ok(None) };
        let right = match right {
            None => vec![Item::Null],
            Some((right, unwrap)) => {
                let operand = self.operand(right, item, unwrap);
                let Some(right) = unless_mistaken(operand)? else { return Ok(None) };
                right
            }
        };
        let (mut any, mut mistaken) = (false, false);
        for a in &left {
            for b in &right {
                types::interrupt::poll();
                match holds(self, a, b)? {
                    None if !self.lax => return Ok(None),
                    None => mistaken = true,
                    Some(true) if self.lax => return Ok(Some(true)),
                    Some(truth) => any |= truth,
                }
            }
        }
        Ok(if !any && mistaken { None } else { Some(any) })
    }

    fn compare(&self, comparison: Comparison, a: &Item, b: &Item) -> Result<Truth, Fault> {
        let order = match (a, b) {
            (Item::Null, Item::Null) => Ordering::Equal,
            // null is unequal to everything else, and neither less nor greater.
            (Item::Null, _) | (_, Item::Null) => return Ok(Some(comparison == Comparison::NotEqual)),
            (Item::Bool(a), Item::Bool(b)) => a.cmp(b),
            (Item::Number(a), Item::Number(b)) => a.compare(b),
            (Item::Text(a), Item::Text(b)) => a.as_bytes().cmp(b.as_bytes()),
            (Item::Moment(a), Item::Moment(b)) => match a.compare(b, self.uses_zone, self.env).map_err(Fault::Hard)? {
                Some(order) => order,
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        Ok(Some(match comparison {
            Comparison::Equal => order.is_eq(),
            Comparison::NotEqual => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }))
    }
}
