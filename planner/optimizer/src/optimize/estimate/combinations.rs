//! The different values that several columns have together: the groups of a GROUP BY, or the keys of a join.

use ahash::AHashMap;
use plan::Expr;

use super::{Estimator, column::thinned};
use crate::{
    expr::{columns_of, relabelled_column},
    ir::{Join, Node, Rel, Scan},
    optimize::{derive::is_unique_by, equality::divide},
};

#[derive(Clone, Copy, Debug)]
pub(super) struct Combinations {
    pub(super) distinct: f64,
    /// The same before conditions took rows away.
    pub(super) domain: f64,
    /// They are a key of the table or the groups that they come from, so the domain is exact.
    pub(super) is_key: bool,
}

impl Combinations {
    const OF_NOTHING: Self = Self { distinct: 1.0, domain: 1.0, is_key: false };

    /// With those of independent columns.
    fn times(self, other: Self) -> Self {
        Self { distinct: self.distinct * other.distinct, domain: self.domain * other.domain, is_key: false }
    }

    /// The lower of two bounds for the same columns.
    fn min(self, other: Self) -> Self {
        Self {
            distinct: self.distinct.min(other.distinct),
            domain: self.domain.min(other.domain),
            is_key: self.is_key && self.domain <= other.domain,
        }
    }
}

impl<'r> Estimator<'r> {
    /// The groups that some expressions make of a relation's rows.
    pub(crate) fn groups(&self, exprs: &[Expr], rel: &'r Rel) -> f64 {
        let mut groups = self.combinations_of(exprs, rel).distinct;
        if let [only] = exprs {
            groups += f64::from(u8::from(self.value(only, rel).nulls > 0.0));
        }
        groups.min(self.rows(rel)).max(1.0)
    }

    pub(super) fn combinations_of(&self, exprs: &[Expr], rel: &'r Rel) -> Combinations {
        let (mut plain, mut read, mut computed) = (Vec::new(), Vec::new(), Combinations::OF_NOTHING);
        for expr in exprs {
            if let Some(index) = relabelled_column(expr) {
                plain.push(index);
                continue;
            }
            let value = self.value(expr, rel);
            let (distinct, domain) = (value.distinct.max(1.0), value.domain.max(1.0));
            computed = computed.times(Combinations { distinct, domain, is_key: false });
            read.extend(columns_of(expr));
        }
        if read.is_empty() {
            let own = self.combinations(rel, &plain);
            return Combinations { is_key: own.is_key, ..own.times(computed) };
        }
        read.extend(&plain);
        self.combinations(rel, &plain).times(computed).min(self.combinations(rel, &read))
    }

    /// Memoized, since a join asks its inputs both for these columns and for its keys.
    pub(super) fn combinations(&self, rel: &'r Rel, columns: &[usize]) -> Combinations {
        let mut columns = columns.to_vec();
        columns.sort_unstable();
        columns.dedup();
        let key = (std::ptr::from_ref(rel), columns.clone());
        let known = self.combined.borrow().get(&key).copied();
        known.unwrap_or_else(|| {
            let found = self.derive_combinations(rel, columns);
            self.combined.borrow_mut().insert(key, found);
            found
        })
    }

    fn derive_combinations(&self, rel: &'r Rel, columns: Vec<usize>) -> Combinations {
        let independent = columns.iter().fold(Combinations::OF_NOTHING, |all, index| {
            let column = self.column(rel, *index);
            all.times(Combinations {
                distinct: column.distinct.max(1.0),
                domain: column.domain.max(1.0),
                is_key: false,
            })
        });
        if columns.len() < 2 {
            return independent;
        }
        let rows = self.rows(rel).max(1.0);
        let whole = |is_key| Combinations { distinct: rows, domain: rows, is_key };
        let are_of = |input: &Rel| columns.iter().all(|index| *index < input.arity());
        let picked = |exprs: &[Expr]| Vec::from_iter(columns.iter().filter_map(|index| exprs.get(*index).cloned()));
        let bound = match &rel.node {
            Node::Scan(scan) => match is_unique_by(rel, &Vec::from_iter(&picked(&rel.all_columns()))) {
                true => return whole(true),
                false => {
                    let distinct = (independent.distinct / self.dependence(rel, scan, &columns)).min(rows);
                    Combinations { distinct, domain: distinct, is_key: false }
                }
            },
            Node::Project { input, exprs } => self.combinations_of(&picked(exprs), input),
            Node::Filter { input, .. } | Node::Limit { input, .. } => {
                let (all, before) = (self.combinations(input, &columns), self.rows(input).max(1.0));
                Combinations { distinct: thinned(all.distinct, before, rows / before), ..all }
            }
            Node::Aggregate(aggregate) if columns.iter().all(|index| *index < aggregate.groups.len()) => {
                self.combinations_of(&picked(&aggregate.groups), &aggregate.input)
            }
            Node::Join { kind, left, right, on } => self.joined_combinations(*kind, (left, right), on, &columns),
            Node::With { body: input, .. }
            | Node::Sort { input, .. }
            | Node::Distinct { input, .. }
            | Node::Apply { input, .. }
            | Node::Window { input, .. }
            | Node::ProjectSet { input, .. }
                if are_of(input) =>
            {
                self.combinations(input, &columns)
            }
            _ => whole(false),
        };
        let found = bound.min(independent);
        Combinations { distinct: found.distinct.min(rows), ..found }
    }

    /// By extended statistics: how many times fewer combinations some columns of a scan have than independent ones would.
    pub(super) fn dependence(&self, rel: &'r Rel, scan: &Scan, columns: &[usize]) -> f64 {
        let Some(statistics) = scan.table.statistics.as_ref().filter(|_| scan.members.is_none()) else { return 1.0 };
        let identified = |index: &usize| Some((scan.table.columns[scan.column(*index)?].id, *index));
        let (mut left, mut factor) = (AHashMap::from_iter(columns.iter().filter_map(identified)), 1.0);
        // The largest groups first. Each column counts in one.
        for group in statistics.groups.iter().rev() {
            if group.columns.iter().all(|column| left.contains_key(column)) {
                let own = group.columns.iter().filter_map(|column| left.remove(column));
                let independent: f64 = own.map(|index| self.column(rel, index).distinct.max(1.0)).product();
                factor *= (independent / (group.distinct as f64).max(1.0)).max(1.0);
            }
        }
        factor
    }

    fn joined_combinations(
        &self,
        kind: Join,
        (left, right): (&'r Rel, &'r Rel),
        on: &[Expr],
        columns: &[usize],
    ) -> Combinations {
        let (of_left, of_right) = columns.split_at(columns.partition_point(|index| *index < left.arity()));
        let (mut of_left, mut of_right) =
            (of_left.to_vec(), Vec::from_iter(of_right.iter().map(|at| at - left.arity())));
        // Columns that equal some of the other side count there, where they may determine the rest.
        if kind == Join::Inner {
            let equalities = divide(on, left.arity()).0;
            let pairs =
                equalities.iter().filter_map(|each| relabelled_column(&each.left).zip(relabelled_column(&each.right)));
            let (lefts, rights): (Vec<usize>, Vec<usize>) = pairs.unzip();
            let across = |own: &[usize], from: &[usize], to: &[usize]| -> Option<Vec<usize>> {
                own.iter().map(|index| Some(to[from.iter().position(|known| known == index)?])).collect()
            };
            if let Some(moved) = across(&of_left, &lefts, &rights).filter(|_| !of_right.is_empty()) {
                (of_left, of_right) = (Vec::new(), [of_right, moved].concat());
            } else if let Some(moved) = across(&of_right, &rights, &lefts).filter(|_| !of_left.is_empty()) {
                (of_left, of_right) = ([of_left, moved].concat(), Vec::new());
            }
        }
        let kept = self.kept_fractions(kind, (left, right), on);
        let of_side = |side: &'r Rel, columns: &[usize], kept: f64| {
            let all = self.combinations(side, columns);
            Combinations { distinct: thinned(all.distinct, self.rows(side), kept), ..all }
        };
        match (of_side(left, &of_left, kept[0]), of_side(right, &of_right, kept[1])) {
            (only, _) if of_right.is_empty() => only,
            (_, only) if of_left.is_empty() => only,
            (left, right) => left.times(right),
        }
    }
}
