//! The estimated rows of the join of any of a graph's inputs. They are the same for every order.

use std::collections::BTreeMap;

use super::{
    estimate::{Estimator, Keys},
    graph::Graph,
};
use crate::ir::{Join, Rel};

/// Pairs of inputs whose keys are estimated together. Their number is quadratic in that of a class's members.
const PAIRS_MAX: usize = 256;

/// A class's column in one input.
#[derive(Clone, Copy)]
struct Member {
    input: usize,
    /// Within the input.
    column: usize,
    keys: Keys,
    /// The fraction of the rows that is not NULL.
    present: f64,
}

/// Two inputs that join to more rows than even and independent keys would: by a composite key, or by values that are common in both.
struct Pair {
    inputs: [usize; 2],
    classes: Vec<usize>,
    factor: f64,
}

pub(super) struct Cardinality {
    /// Of each input.
    pub(super) rows: Vec<f64>,
    /// The members of each class, the smallest domain first.
    classes: Vec<Vec<Member>>,
    /// The largest factor first.
    pairs: Vec<Pair>,
    /// For each further condition: the inputs it reads and the fraction of rows that pass.
    conditions: Vec<(Vec<usize>, f64)>,
}

impl Cardinality {
    pub(super) fn of(graph: &Graph) -> Self {
        let estimator = Estimator::default();
        let rows = graph.inputs.iter().map(|input| estimator.rows(input).max(1.0)).collect();
        let member = |column: &usize| {
            let (input, column) = (graph.input_of(*column), column - graph.offsets[graph.input_of(*column)]);
            let estimate = estimator.column(&graph.inputs[input], column);
            Member { input, column, keys: Keys::of(&estimate), present: 1.0 - estimate.nulls }
        };
        let mut classes: Vec<Vec<Member>> =
            graph.classes.iter().map(|class| class.columns.keys().map(member).collect()).collect();
        for members in &mut classes {
            members.dedup_by_key(|member| member.input);
            members.sort_by(|a, b| a.keys.domain.total_cmp(&b.keys.domain));
        }
        let pairs = pairs(&classes, &graph.inputs, &estimator);
        Self { rows, classes, pairs, conditions: conditions(graph) }
    }

    pub(super) fn rows_of(&self, inside: impl Fn(usize) -> bool) -> f64 {
        // Logarithms, since a product of hundreds of tables is no number.
        let mut log: f64 = (0..self.rows.len()).filter(|input| inside(*input)).map(|input| self.rows[input].ln()).sum();
        for members in &self.classes {
            let mut members = members.iter().filter(|member| inside(member.input)).peekable();
            let Some(smallest) = members.next().filter(|_| members.peek().is_some()) else { continue };
            let of_other = |member: &Member| member.present / member.keys.effective(smallest.keys.domain);
            log += smallest.present.ln() + members.map(|member| of_other(member).ln()).sum::<f64>();
        }
        // A class of n members makes n - 1 comparisons, so a pair counts only if it connects what is still apart in all its classes.
        let mut connected = Components::default();
        for pair in self.pairs.iter().filter(|pair| pair.inputs.into_iter().all(&inside)) {
            if pair.classes.iter().all(|class| !connected.are_one(*class, pair.inputs)) {
                pair.classes.iter().for_each(|class| connected.unite(*class, pair.inputs));
                log += pair.factor.ln();
            }
        }
        let conditions = self.conditions.iter().filter(|(inputs, _)| inputs.iter().all(|input| inside(*input)));
        (log + conditions.map(|(_, selectivity)| selectivity.ln()).sum::<f64>()).exp().clamp(1.0, 1e100)
    }
}

fn pairs<'r>(classes: &[Vec<Member>], inputs: &'r [Rel], estimator: &Estimator<'r>) -> Vec<Pair> {
    let mut shared: BTreeMap<[usize; 2], Vec<(usize, [Member; 2])>> = BTreeMap::new();
    for (class, members) in classes.iter().enumerate() {
        for (at, one) in members.iter().enumerate().take_while(|(at, _)| at * at <= 2 * PAIRS_MAX) {
            for other in &members[..at] {
                let pair = if one.input < other.input { [*one, *other] } else { [*other, *one] };
                shared.entry(pair.map(|member| member.input)).or_default().push((class, pair));
            }
        }
    }
    let pair = |(pair, classes): ([usize; 2], Vec<(usize, [Member; 2])>)| {
        let keys = [0, 1].map(|side| {
            Vec::from_iter(classes.iter().map(|(_, members)| inputs[pair[side]].column(members[side].column)))
        });
        let together = estimator.equal_pairs([0, 1].map(|side| (&inputs[pair[side]], &keys[side][..])));
        let values = |[a, b]: &[Member; 2]| match a.keys.domain <= b.keys.domain {
            true => b.keys.effective(a.keys.domain),
            false => a.keys.effective(b.keys.domain),
        };
        let factor = together * classes.iter().map(|(_, members)| values(members)).product::<f64>();
        Pair { inputs: pair, classes: classes.iter().map(|(class, _)| *class).collect(), factor }
    };
    let mut pairs: Vec<Pair> = shared.into_iter().take(PAIRS_MAX).map(pair).filter(|pair| pair.factor > 1.1).collect();
    pairs.sort_by(|a, b| b.factor.total_cmp(&a.factor));
    pairs
}

/// Conditions between inputs are estimated over all inputs side by side.
fn conditions(graph: &Graph) -> Vec<(Vec<usize>, f64)> {
    let beside = graph.inputs.iter().filter(|_| !graph.conditions.is_empty()).cloned();
    let beside = beside.reduce(|left, right| Rel::join(Join::Inner, left, right, Vec::new())).unwrap_or_else(Rel::unit);
    let estimator = Estimator::default();
    graph.conditions.iter().map(|each| (graph.inputs_of(each), estimator.selectivity(each, &beside))).collect()
}

/// For each class, the inputs that pairs have connected: a union-find structure.
#[derive(Default)]
struct Components(BTreeMap<(usize, usize), usize>);

impl Components {
    fn root(&self, class: usize, input: usize) -> usize {
        std::iter::successors(Some(input), |input| self.0.get(&(class, *input)).copied()).last().unwrap_or(input)
    }

    fn are_one(&self, class: usize, [a, b]: [usize; 2]) -> bool {
        self.root(class, a) == self.root(class, b)
    }

    fn unite(&mut self, class: usize, [a, b]: [usize; 2]) {
        let (a, b) = (self.root(class, a), self.root(class, b));
        assert_ne!(a, b, "a cycle would have no root");
        self.0.insert((class, a), b);
    }
}
