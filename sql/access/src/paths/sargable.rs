//! What a condition says about the keys of a table, and which index makes most of it.

use catalog::{IndexDescriptor, key};
use plan::{Expr, TableScan};

use super::{
    keys::{Choice, Comparison, Hint, Key, choice, comparison, hints, is_usable, keys},
    spans::{Access, Edge, Sought},
};

/// What is known of the keys of a table.
pub struct SargablePredicates<'e> {
    conjuncts: Vec<&'e Expr>,
    /// One for each conjunct that is one.
    comparisons: Vec<Option<Comparison<'e>>>,
    choices: Vec<Choice<'e>>,
    hints: Vec<Hint<'e>>,
}

/// A way to a table's rows through one index.
pub struct Way {
    /// How good it is; the more, the better.
    pub score: usize,
    pub access: Access,
    /// Positions of the conjuncts that it answers in full.
    used: Vec<usize>,
}

/// Chooses the way to a table's rows, and answers what is left of the condition to check for each of them.
pub fn choose(scan: &TableScan, condition: Option<&Expr>) -> (Access, Option<Expr>) {
    let facts = SargablePredicates::of(scan, condition);
    let ways = scan.table.indexes.iter().filter_map(|index| facts.way(scan, index));
    // Of equally good ones the first.
    match ways.reduce(|best, way| if way.score > best.score { way } else { best }) {
        Some(way) => {
            let rest = facts.rest(&way);
            (way.access, rest)
        }
        None => (Access::Full, condition.cloned()),
    }
}

impl<'e> SargablePredicates<'e> {
    /// What a condition says about a table's keys.
    pub fn of(scan: &TableScan, condition: Option<&'e Expr>) -> Self {
        let conjuncts: Vec<&Expr> = match condition {
            None => Vec::new(),
            Some(Expr::And(conjuncts)) => conjuncts.iter().collect(),
            Some(other) => vec![other],
        };
        let comparisons = conjuncts.iter().map(|expr| comparison(scan, expr)).collect();
        let choices = conjuncts.iter().filter_map(|expr| choice(scan, expr)).collect();
        let hints = conjuncts.iter().flat_map(|expr| hints(scan, expr)).collect();
        Self { conjuncts, comparisons, choices, hints }
    }

    /// What an index can do with it; `None` if that is nothing.
    pub fn way(&self, scan: &TableScan, index: &IndexDescriptor) -> Option<Way> {
        if is_usable(scan, index, &self.conjuncts) { self.index_way(scan, index) } else { None }
    }

    /// Every entry of an index, if that leads to all rows that satisfy the condition.
    pub fn whole(&self, scan: &TableScan, index: &IndexDescriptor) -> Option<Way> {
        let access = Access::Span { index: index.id, equal: Vec::new(), lower: Vec::new(), upper: Vec::new() };
        is_usable(scan, index, &self.conjuncts).then_some(Way { score: 0, access, used: Vec::new() })
    }

    /// What a way leaves to be checked.
    pub fn rest(&self, way: &Way) -> Option<Expr> {
        let rest = self.conjuncts.iter().enumerate().filter(|(at, _)| !way.used.contains(at));
        let mut rest: Vec<Expr> = rest.map(|(_, expr)| (*expr).clone()).collect();
        match rest.len() {
            0 => None,
            1 => rest.pop(),
            _ => Some(Expr::And(rest)),
        }
    }

    fn compared(&self, key: Key<'_>, wanted: &[&str]) -> Option<(usize, &Comparison<'e>)> {
        self.comparisons.iter().enumerate().find_map(|(at, comparison)| {
            let comparison = comparison.as_ref()?;
            (comparison.key.is(&key) && wanted.contains(&comparison.operator)).then_some((at, comparison))
        })
    }

    fn index_way(&self, scan: &TableScan, index: &IndexDescriptor) -> Option<Way> {
        let (mut equal, mut used, mut next, mut listed) = (Vec::new(), Vec::new(), None, false);
        for key in keys(scan, index) {
            let key = key?;
            if let Some((at, comparison)) = self.compared(key, &["="]) {
                equal.push(Sought::One(comparison.value.clone()));
                used.push(at);
                continue;
            }
            // One list only: the combinations of several would be too many.
            match self.choices.iter().find(|choice| choice.key.is(&key)).filter(|_| !listed) {
                Some(choice) => equal.push(choice.sought.clone()),
                None => {
                    next = Some(key);
                    break;
                }
            }
            listed = true;
        }
        let is_primary = index.id == key::PRIMARY_INDEX;
        if next.is_none() && index.is_always_unique() {
            let value = |sought: &Sought| if let Sought::One(value) = sought { Some(value.clone()) } else { None };
            let score = 1000 + usize::from(is_primary) - usize::from(listed) * 2;
            let access = match equal.iter().map(value).collect() {
                Some(values) => Access::Point { index: index.id, values },
                None => Access::Span { index: index.id, equal, lower: Vec::new(), upper: Vec::new() },
            };
            return Some(Way { score, access, used });
        }
        let (lower, upper) = (self.bound(next, true, &mut used), self.bound(next, false, &mut used));
        if equal.is_empty() && lower.is_empty() && upper.is_empty() {
            return None;
        }
        // Rows themselves are better than entries of them, unless they have to be looked for in every slot.
        let in_one_slot = match &scan.table.sharding {
            catalog::Sharding::Hash { columns, .. } => columns.len() <= equal.len(),
            catalog::Sharding::Range { .. } => true,
        };
        let score = 10 * equal.len() - usize::from(listed)
            + 4 * usize::from(!lower.is_empty())
            + 4 * usize::from(!upper.is_empty())
            + usize::from(is_primary && in_one_slot);
        Some(Way { score, access: Access::Span { index: index.id, equal, lower, upper }, used })
    }

    /// One end of the range in which a key lies. Adds the conjunct that it answers in full.
    fn bound(&self, key: Option<Key<'_>>, lower: bool, used: &mut Vec<usize>) -> Edge {
        let Some(key) = key else { return Vec::new() };
        let operators = if lower { [">", ">="] } else { ["<", "<="] };
        if let Some((at, comparison)) = self.compared(key, &operators) {
            used.push(at);
            return vec![(comparison.value.clone(), comparison.operator.len() == 2)];
        }
        let hint = self.hints.iter().find(|hint| hint.lower == lower && hint.key.is(&key));
        hint.map_or_else(Vec::new, |hint| hint.edge.clone())
    }
}
