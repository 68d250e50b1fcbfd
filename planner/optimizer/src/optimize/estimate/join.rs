//! The rows of joins. The side with fewer keys is taken to have only keys of the other's table, whatever conditions leave of that.

use ahash::AHashMap;
use plan::Expr;

use super::{ColumnEstimate, Estimator, column::thinned, selectivity::unknown_selectivity};
use crate::{
    expr::relabelled_column,
    ir::{Join, Rel},
    optimize::equality::divide,
};

/// The least fraction of its left rows that an anti join is taken to keep: nobody asks for what cannot be there.
const UNMATCHED_MIN: f64 = 0.1;

/// The keys of one side of a join.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Keys {
    pub(crate) distinct: f64,
    pub(crate) domain: f64,
}

impl Keys {
    pub(crate) fn of(column: &ColumnEstimate) -> Self {
        Self { distinct: column.distinct.max(1.0), domain: column.domain.max(1.0) }
    }

    /// Among how many values they meet those of a side with a smaller domain. Where conditions have left few of a much larger one,
    /// such as a year of a calendar, those may or may not be the values in use: this is the geometric mean of both cases.
    pub(crate) fn effective(self, smaller_domain: f64) -> f64 {
        (self.domain * self.distinct.max(smaller_domain)).sqrt()
    }
}

/// How the rows of two sides meet.
struct Matching {
    /// The fraction of all pairs that have equal keys.
    pairs: f64,
    /// Of each side: its keys, and the fraction of its rows that has any.
    sides: [(Keys, f64); 2],
    /// The fraction of those pairs that passes the other conditions.
    others: f64,
}

impl<'r> Estimator<'r> {
    /// Estimated rows of a join.
    pub fn join_rows(&self, kind: Join, left: &'r Rel, right: &'r Rel, on: &[Expr]) -> f64 {
        let (matching, left_rows, right_rows) = (self.matching((left, right), on), self.rows(left), self.rows(right));
        let matched = matching.matched([left_rows, right_rows]);
        let inner = left_rows * right_rows * matching.pairs * matching.others;
        let (left_alone, right_alone) = (left_rows * (1.0 - matched[0]), right_rows * (1.0 - matched[1]));
        let rows = match kind {
            Join::Inner => inner,
            Join::Left => inner + left_alone,
            Join::Right => inner + right_alone,
            Join::Full => inner + left_alone + right_alone,
            Join::Semi => left_rows * matched[0],
            Join::Anti => left_alone.max(left_rows * UNMATCHED_MIN),
        };
        rows.max(left_rows.min(right_rows).min(1.0))
    }

    /// The fraction of all pairs of rows that have equal keys, among those without NULL in them.
    pub(crate) fn equal_pairs(&self, sides: [(&'r Rel, &[Expr]); 2]) -> f64 {
        self.equal_keys(sides).0
    }

    fn equal_keys(&self, sides: [(&'r Rel, &[Expr]); 2]) -> (f64, [Keys; 2]) {
        let found = sides.map(|(rel, exprs)| self.combinations_of(exprs, rel));
        let keys = found.map(|found| Keys { distinct: found.distinct, domain: found.domain });
        let [(left, left_exprs), (right, right_exprs)] = sides;
        let of_pair = |(a, b): (&Expr, &Expr)| equal_values(&self.value(a, left), &self.value(b, right));
        let singles: Vec<f64> = left_exprs.iter().zip(right_exprs).map(of_pair).collect();
        if singles.len() < 2 {
            return (singles.iter().product(), keys);
        }
        // The columns of a composite key are seldom independent. A side that they are the key of tells how many values there are.
        let of_keys = found.iter().filter(|found| found.is_key).map(|found| found.domain).reduce(f64::max);
        let values = of_keys.unwrap_or(found[0].domain.min(found[1].domain));
        let least = singles.iter().copied().fold(1.0, f64::min);
        (singles.iter().product::<f64>().max(1.0 / values).min(least), keys)
    }

    fn matching(&self, (left, right): (&'r Rel, &'r Rel), on: &[Expr]) -> Matching {
        let (equalities, rest) = divide(on, left.arity());
        let match_nulls = equalities.iter().any(|equality| equality.nulls);
        let exprs: (Vec<Expr>, Vec<Expr>) = equalities.into_iter().map(|each| (each.left, each.right)).unzip();
        let sides = [(left, &exprs.0[..]), (right, &exprs.1[..])];
        let (pairs, keys) = self.equal_keys(sides);
        let present = sides.map(|(rel, exprs)| {
            exprs.iter().filter(|_| !match_nulls).map(|expr| 1.0 - self.value(expr, rel).nulls).product::<f64>()
        });
        Matching {
            pairs: pairs * present[0] * present[1],
            sides: [(keys[0], present[0]), (keys[1], present[1])],
            others: rest.iter().map(unknown_selectivity).product(),
        }
    }

    /// The fraction of each side's rows that is among those of the join.
    pub(super) fn kept_fractions(&self, kind: Join, sides: (&'r Rel, &'r Rel), on: &[Expr]) -> [f64; 2] {
        let [left, right] = self.matching(sides, on).matched([self.rows(sides.0), self.rows(sides.1)]);
        match kind {
            Join::Inner | Join::Semi => [left, right],
            Join::Left => [1.0, right],
            Join::Right => [left, 1.0],
            Join::Full => [1.0, 1.0],
            Join::Anti => [(1.0 - left).max(UNMATCHED_MIN), 0.0],
        }
    }

    /// A column of a join that has so many rows.
    pub(super) fn joined_column(
        &self,
        kind: Join,
        (left, right): (&'r Rel, &'r Rel),
        on: &[Expr],
        index: usize,
        rows: f64,
    ) -> ColumnEstimate {
        let side = usize::from(index >= left.arity());
        let (own, other, index) = if side == 0 { (left, right, index) } else { (right, left, index - left.arity()) };
        let kept = self.kept_fractions(kind, (left, right), on)[side];
        let mut column = self.column(own, index);
        let is_preserved = matches!((kind, side), (Join::Left | Join::Anti, 0) | (Join::Right, 1) | (Join::Full, _));
        let partner = divide(on, left.arity()).0.into_iter().filter(|each| !each.nulls).find_map(|each| {
            let (own, other) = if side == 0 { (each.left, each.right) } else { (each.right, each.left) };
            (relabelled_column(&own) == Some(index)).then_some(other)
        });
        match partner.filter(|_| !is_preserved).map(|partner| self.value(&partner, other)) {
            Some(partner) => {
                let distinct = (column.distinct * kept / (1.0 - column.nulls).max(f64::MIN_POSITIVE)).max(1.0);
                column.distinct = distinct.min(column.distinct).min(partner.distinct);
                (column.domain, column.nulls) = (column.domain.min(partner.domain), 0.0);
            }
            None => column.distinct = thinned(column.distinct, self.rows(own), kept),
        }
        if matches!((kind, side), (Join::Left, 1) | (Join::Right, 0) | (Join::Full, _)) {
            let matched = self.kept_fractions(Join::Inner, (left, right), on)[1 - side];
            let missing = (self.rows(other) * (1.0 - matched).max(UNMATCHED_MIN) / rows.max(1.0)).min(1.0);
            column.nulls += (1.0 - column.nulls) * missing;
        }
        column
    }
}

impl Matching {
    /// The fraction of each side's rows that has a match, given the rows of both.
    fn matched(&self, rows: [f64; 2]) -> [f64; 2] {
        [0, 1].map(|side| {
            let ((_, present), (other, other_present)) = (self.sides[side], self.sides[1 - side]);
            let pairs = self.pairs / (present * other_present).max(f64::MIN_POSITIVE);
            let rows_of_key = (rows[1 - side] * other_present / other.distinct).max(1.0);
            let keys = other.distinct.min(rows[1 - side] * other_present);
            present * (keys * pairs).min(1.0) * (1.0 - (1.0 - self.others).powf(rows_of_key))
        })
    }
}

/// The fraction of all pairs of values, without NULL, that are equal. Values that are common on both sides count by themselves.
pub(super) fn equal_values(a: &ColumnEstimate, b: &ColumnEstimate) -> f64 {
    let (smaller, larger) = if a.domain <= b.domain { (a, b) } else { (b, a) };
    let even = 1.0 / Keys::of(larger).effective(Keys::of(smaller).domain);
    let ([a], [b]) = (&a.sources[..], &b.sources[..]) else { return even };
    let (a, b) = (a.distribution(), b.distribution());
    if a.known.common.is_empty() || b.known.common.is_empty() {
        return even;
    }
    let parts: AHashMap<&str, f32> = a.known.common.iter().map(|(text, part)| (&text[..], *part)).collect();
    let present = [a, b].map(|side| (1.0 - side.known.null_fraction).max(f64::MIN_POSITIVE));
    let (mut pairs, mut rest) = (0.0, [1.0, 1.0]);
    for (of_a, of_b) in b.known.common.iter().filter_map(|(text, part)| Some((*parts.get(&text[..])?, *part))) {
        let (of_a, of_b) = (f64::from(of_a) / present[0], f64::from(of_b) / present[1]);
        (pairs, rest) = (pairs + of_a * of_b, [rest[0] - of_a, rest[1] - of_b]);
    }
    (pairs + rest[0].max(0.0) * rest[1].max(0.0) * even).min(1.0)
}
