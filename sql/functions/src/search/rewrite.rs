//! `ts_rewrite`: replaces a part of a tsquery. The operands of AND and OR match in any order, and may be some of a longer list.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    interrupt,
    textsearch::{Item, TsQuery},
};

/// Of nested operators, as far as they differ or are phrases. The work on a tree is recursive.
const DEPTH_MAX: usize = 1000;

#[derive(Clone)]
struct Tree {
    item: Item,
    operands: Vec<Self>,
}

pub(super) fn rewrite(query: &TsQuery, target: &TsQuery, substitute: &TsQuery) -> SqlResult<TsQuery> {
    let (Some(tree), Some(target)) = (Tree::of(query)?, Tree::of(target)?) else { return Ok(query.clone()) };
    let mut items = Vec::new();
    if let Some(tree) = tree.replace(&target, Tree::of(substitute)?.as_ref())? {
        tree.write(&mut items);
    }
    TsQuery::new(items)
}

impl Tree {
    fn of(query: &TsQuery) -> SqlResult<Option<Self>> {
        let mut stack: Vec<(Self, usize)> = Vec::new();
        for item in query.items() {
            interrupt::check()?;
            let (mut tree, mut depth) = (Self { item: item.clone(), operands: Vec::new() }, 0);
            for (operand, below) in stack.split_off(stack.len() - item.operands()) {
                let is_flattened = tree.is_list() && operand.item == *item;
                depth = depth.max(below + usize::from(!is_flattened));
                match is_flattened {
                    true if tree.operands.is_empty() => tree = operand,
                    true => tree.operands.extend(operand.operands),
                    false => tree.operands.push(operand),
                }
            }
            if depth > DEPTH_MAX {
                return Err(SqlError::new(SqlState::StatementTooComplex, "tsquery is nested too deeply"));
            }
            stack.push((tree, depth));
        }
        Ok(stack.pop().map(|(tree, _)| tree))
    }

    fn is_list(&self) -> bool {
        matches!(self.item, Item::And | Item::Or)
    }

    /// Weights and prefixes of words do not count.
    fn matches(&self, other: &Self) -> SqlResult<bool> {
        interrupt::check()?;
        Ok(match (&self.item, &other.item) {
            (Item::Word(own), Item::Word(other)) => own.text == other.text,
            (own, theirs) if own != theirs || self.operands.len() != other.operands.len() => false,
            _ if self.is_list() => self.matched_by(other)?.is_some(),
            _ => {
                for (own, other) in self.operands.iter().zip(&other.operands) {
                    if !own.matches(other)? {
                        return Ok(false);
                    }
                }
                true
            }
        })
    }

    /// For each of its operands, whether one of another list stands for it. `None` unless all of those are found.
    fn matched_by(&self, other: &Self) -> SqlResult<Option<Vec<bool>>> {
        let mut matched = vec![false; self.operands.len()];
        'wanted: for wanted in &other.operands {
            for (own, is_matched) in self.operands.iter().zip(&mut matched) {
                if !*is_matched && own.matches(wanted)? {
                    *is_matched = true;
                    continue 'wanted;
                }
            }
            return Ok(None);
        }
        Ok(Some(matched))
    }

    /// `None` if nothing is left. A substitute is not searched again.
    fn replace(self, target: &Self, substitute: Option<&Self>) -> SqlResult<Option<Self>> {
        if self.matches(target)? {
            return Ok(substitute.cloned());
        }
        if self.operands.is_empty() {
            return Ok(Some(self));
        }
        let matched = if self.is_list() && self.item == target.item { self.matched_by(target)? } else { None };
        let mut operands = Vec::from_iter(matched.as_ref().and(substitute).cloned());
        for (at, operand) in self.operands.into_iter().enumerate() {
            if !matched.as_ref().is_some_and(|matched| matched[at]) {
                operands.extend(operand.replace(target, substitute)?);
            }
        }
        Ok(if operands.len() < self.item.operands() {
            operands.pop()
        } else {
            Some(Self { item: self.item, operands })
        })
    }

    /// In postfix order, with binary operators.
    fn write(&self, items: &mut Vec<Item>) {
        for (at, operand) in self.operands.iter().enumerate() {
            operand.write(items);
            items.extend((at > 0).then(|| self.item.clone()));
        }
        items.extend((self.operands.len() < 2).then(|| self.item.clone()));
    }
}
