//! The order of inner joins.
//!
//! Up to [`EXHAUSTIVE_MAX`] inputs, every order is considered and the one with the fewest intermediate rows taken;
//! beyond, the pair with the smallest result is joined again and again. Two sets without a condition between them are joined
//! only if their inputs cannot be divided otherwise.

use std::collections::{BTreeMap, BTreeSet};

use ahash::AHashMap;
use plan::Expr;
use types::interrupt;

use super::{estimate::Estimator, graph::Graph};
use crate::{
    expr::{columns_of, remap},
    ir::{Join, Node, Rel},
};

/// Inputs up to which all orders are considered: it takes 3^10 steps.
const EXHAUSTIVE_MAX: usize = 10;

/// A set of inputs, of a join with few: one bit for each.
type Set = usize;

/// The best plan known for a set.
#[derive(Clone, Copy, Default)]
struct Best {
    rows: f64,
    /// Inputs that any of its own has a condition with.
    neighbours: Set,
    cost: f64,
    /// The two sets joined last; `None` for a single input.
    split: Option<(Set, Set)>,
}

struct Ordering<'g> {
    graph: &'g Graph,
    /// Rows of each input.
    rows: Vec<f64>,
    /// For each class: each member's input and number of distinct values.
    classes: Vec<Vec<(usize, f64)>>,
    /// For each further condition: the inputs it reads and the fraction of rows that pass.
    conditions: Vec<(Vec<usize>, f64)>,
    /// The inputs of the two operands of each equality among them.
    equalities: Vec<(Vec<usize>, Vec<usize>)>,
    /// Inputs that each is joined with directly.
    neighbours: Vec<BTreeSet<usize>>,
}

/// Joins the inputs; answers where each column of the inputs came to be.
pub(super) fn order(graph: Graph) -> (Rel, Vec<usize>) {
    let count = graph.inputs.len();
    let ordering = Ordering::new(&graph);
    let tree = if count <= EXHAUSTIVE_MAX { tree_of(&ordering.exhaustive(), full(count)) } else { ordering.greedy() };
    let mut builder = Builder::new(graph);
    let built = builder.build(&tree);
    let mut places = vec![0; built.columns.len()];
    built.columns.iter().enumerate().for_each(|(place, column)| places[*column] = place);
    (built.rel, places)
}

fn full(count: usize) -> Set {
    (1 << count) - 1
}

enum Tree {
    Input(usize),
    Join(Box<Tree>, Box<Tree>),
}

fn tree_of(best: &[Best], set: Set) -> Tree {
    match best[set].split {
        Some((left, right)) => Tree::Join(Box::new(tree_of(best, left)), Box::new(tree_of(best, right))),
        None => Tree::Input(set.trailing_zeros() as usize),
    }
}

impl<'g> Ordering<'g> {
    fn new(graph: &'g Graph) -> Self {
        let estimator = Estimator::default();
        let input_rows: Vec<f64> = graph.inputs.iter().map(|input| estimator.rows(input).max(1.0)).collect();
        let member = |column: &usize| {
            let input = graph.input_of(*column);
            let distinct = estimator.distinct_values(&graph.inputs[input], column - graph.offsets[input]);
            (input, distinct.clamp(1.0, input_rows[input]))
        };
        let classes = graph.classes.iter().map(|class| class.columns.iter().map(member).collect()).collect();
        let mut neighbours = vec![BTreeSet::new(); graph.inputs.len()];
        let mut connect = |inputs: &[usize]| inputs.iter().for_each(|input| neighbours[*input].extend(inputs));
        for class in &graph.classes {
            let inputs: Vec<usize> = class.columns.iter().map(|column| graph.input_of(*column)).collect();
            connect(&inputs);
        }
        // Conditions between inputs are estimated over all inputs side by side.
        let beside = graph.inputs.iter().filter(|_| !graph.conditions.is_empty()).cloned();
        let beside =
            beside.reduce(|left, right| Rel::join(Join::Inner, left, right, Vec::new())).unwrap_or_else(Rel::unit);
        let of_beside = Estimator::default();
        let mut conditions = Vec::new();
        for condition in &graph.conditions {
            let inputs = graph.inputs_of(condition);
            connect(&inputs);
            conditions.push((inputs, of_beside.selectivity(condition, &beside)));
        }
        let operands = |condition: &Expr| match condition {
            Expr::Call { function, args, .. } if function.operator == Some("=") && args.len() == 2 => {
                Some((graph.inputs_of(&args[0]), graph.inputs_of(&args[1])))
            }
            _ => None,
        };
        let equalities = graph.conditions.iter().filter_map(operands).collect();
        Self { graph, rows: input_rows, classes, conditions, equalities, neighbours }
    }

    /// Whether the join of two sets must test an equality on every pair of rows, because one operand reads both sets and nothing else
    /// gives a key to hash by.
    fn compares_all_pairs(&self, left: Set, right: Set) -> bool {
        let set_of = |inputs: &[usize]| inputs.iter().fold(0, |set: Set, input| set | 1 << *input);
        let spans_both = |set: Set| set & left != 0 && set & right != 0;
        let all = self.equalities.iter().map(|(a, b)| (set_of(a), set_of(b)));
        let mut applied = all.filter(|(a, b)| (a | b) & !(left | right) == 0 && spans_both(a | b)).peekable();
        applied.peek().is_some()
            && applied.all(|(a, b)| spans_both(a) || spans_both(b))
            && !self.classes.iter().any(|class| spans_both(class.iter().fold(0, |set, (input, _)| set | 1 << *input)))
    }

    /// Estimated rows of the join of the inputs that are `inside`; the same for every order.
    fn rows_of(&self, inside: impl Fn(usize) -> bool) -> f64 {
        // Per input, the product of what classes take away: not more than its rows, for keys of several columns.
        let mut taken = vec![1.0_f64; self.rows.len()];
        for class in &self.classes {
            let mut members: Vec<(usize, f64)> = Vec::new();
            for (input, distinct) in class.iter().filter(|(input, _)| inside(*input)) {
                // Those of one input follow each other.
                match members.last_mut().filter(|(known, _)| known == input) {
                    Some((_, known)) => *known = known.max(*distinct),
                    None => members.push((*input, *distinct)),
                }
            }
            members.sort_by(|a, b| a.1.total_cmp(&b.1));
            for (input, distinct) in members.iter().skip(1) {
                taken[*input] *= distinct;
            }
        }
        let left = self.rows.iter().zip(taken).enumerate().filter(|(input, _)| inside(*input));
        let rows: f64 = left.map(|(_, (rows, taken))| rows / taken.min(*rows)).product();
        let conditions = self.conditions.iter().filter(|(inputs, _)| inputs.iter().all(|input| inside(*input)));
        (rows.min(f64::MAX) * conditions.map(|(_, selectivity)| selectivity).product::<f64>()).max(1.0)
    }

    /// Cost of joining two sets: rows that come out, and twice those that are kept in a hash table.
    fn step(&self, left: f64, right: f64, result: f64) -> f64 {
        result + 2.0 * left.min(right) + 0.5 * left.max(right)
    }

    /// The best plan of each set, at the set's number. Subsets have smaller numbers, so they are planned first.
    fn exhaustive(&self) -> Vec<Best> {
        let count = self.graph.inputs.len();
        let mut best = vec![Best::default(); 1 << count];
        for (input, neighbours) in self.neighbours.iter().enumerate() {
            let neighbours = neighbours.iter().fold(0, |set: Set, other| set | 1 << *other);
            best[1 << input] = Best { rows: self.rows[input], neighbours, cost: 0.0, split: None };
        }
        for set in (1..=full(count)).filter(|set| set.count_ones() > 1) {
            best[set] = self.best_split(set, &best);
        }
        best
    }

    /// The cheapest way to join a set from two parts, of which those with a condition between them come first.
    fn best_split(&self, set: Set, best: &[Best]) -> Best {
        let rows = self.rows_of(|input| set & 1 << input != 0);
        let (mut found, mut found_is_cross) = (Best::default(), true);
        let mut left = (set - 1) & set;
        // Further on, the same pairs come with their sides exchanged.
        while left > set & !left {
            let right = set & !left;
            let (a, b) = (&best[left], &best[right]);
            let (is_cross, cost) = (a.neighbours & right == 0, a.cost + b.cost + self.step(a.rows, b.rows, rows));
            let cost = if self.compares_all_pairs(left, right) { cost + a.rows * b.rows } else { cost };
            if found.split.is_none() || (is_cross, cost) < (found_is_cross, found.cost) {
                found = Best { rows, neighbours: a.neighbours | b.neighbours, cost, split: Some((left, right)) };
                found_is_cross = is_cross;
            }
            left = (left - 1) & set;
        }
        found
    }

    /// Greedy operator ordering. A tree goes by the number of one of its inputs; after each step only the pairs of the new tree
    /// are estimated anew.
    fn greedy(&self) -> Tree {
        let count = self.graph.inputs.len();
        let mut trees: BTreeMap<usize, Tree> = (0..count).map(|input| (input, Tree::Input(input))).collect();
        let mut tree_of: Vec<usize> = (0..count).collect();
        let mut pairs: BTreeMap<(usize, usize), f64> = BTreeMap::new();
        (0..count).for_each(|tree| self.estimate_pairs(tree, &tree_of, &mut pairs));
        while trees.len() > 1 {
            let smallest = pairs.iter().min_by(|a, b| a.1.total_cmp(b.1)).map(|(pair, _)| *pair);
            let (a, b) = smallest.unwrap_or_else(|| self.smallest_trees(trees.keys().copied(), &tree_of));
            let (Some(left), Some(right)) = (trees.remove(&a), trees.remove(&b)) else { break };
            trees.insert(a, Tree::Join(Box::new(left), Box::new(right)));
            tree_of.iter_mut().filter(|tree| **tree == b).for_each(|tree| *tree = a);
            pairs.retain(|pair, _| ![a, b].contains(&pair.0) && ![a, b].contains(&pair.1));
            self.estimate_pairs(a, &tree_of, &mut pairs);
        }
        trees.into_values().next().unwrap_or(Tree::Input(0))
    }

    /// Adds the rows of a tree's joins with those that it has a condition with. In a cancelled statement any order will do.
    fn estimate_pairs(&self, tree: usize, tree_of: &[usize], pairs: &mut BTreeMap<(usize, usize), f64>) {
        if interrupt::check_now().is_err() {
            return;
        }
        let inputs = (0..tree_of.len()).filter(|input| tree_of[*input] == tree);
        let others: BTreeSet<usize> =
            inputs.flat_map(|input| &self.neighbours[input]).map(|input| tree_of[*input]).collect();
        for other in others.into_iter().filter(|other| *other != tree) {
            let rows = || self.rows_of(|input| tree_of[input] == tree || tree_of[input] == other);
            pairs.entry((tree.min(other), tree.max(other))).or_insert_with(rows);
        }
    }

    /// The two trees with the fewest rows, of two or more.
    fn smallest_trees(&self, trees: impl Iterator<Item = usize>, tree_of: &[usize]) -> (usize, usize) {
        let mut trees: Vec<_> = trees.map(|tree| (self.rows_of(|input| tree_of[input] == tree), tree)).collect();
        trees.sort_by(|a, b| a.0.total_cmp(&b.0));
        (trees[0].1, trees[1].1)
    }
}

/// Makes the joins of an order.
struct Builder {
    inputs: Vec<Option<Rel>>,
    graph: Graph,
    /// Conditions not yet applied.
    pending: Vec<Option<Expr>>,
}

/// A joined part and which column of the inputs each of its columns is.
struct Built {
    rel: Rel,
    columns: Vec<usize>,
}

impl Builder {
    fn new(mut graph: Graph) -> Self {
        let inputs = std::mem::take(&mut graph.inputs).into_iter().map(Some).collect();
        let pending = std::mem::take(&mut graph.conditions).into_iter().map(Some).collect();
        Self { inputs, graph, pending }
    }

    fn build(&mut self, tree: &Tree) -> Built {
        let (left, right) = match tree {
            Tree::Input(input) => {
                let rel = self.inputs[*input].take().unwrap_or_else(Rel::unit);
                let offset = self.graph.offsets[*input];
                let columns = (offset..offset + rel.arity()).collect();
                return Built { rel, columns };
            }
            Tree::Join(left, right) => (self.build(left), self.build(right)),
        };
        let mut columns = left.columns.clone();
        columns.extend(&right.columns);
        let places: AHashMap<usize, usize> = columns.iter().copied().zip(0..).collect();
        let place = |column: usize| places.get(&column).copied();
        let mut on = Vec::new();
        for class in &self.graph.classes {
            let members = || class.columns.iter().filter_map(|column| place(*column));
            let width = left.columns.len();
            if let (Some(a), Some(b)) = (members().find(|at| *at < width), members().find(|at| *at >= width)) {
                on.push(class.equality(a, b));
            }
        }
        for pending in &mut self.pending {
            let ready = |condition: &Expr| columns_of(condition).iter().all(|column| places.contains_key(column));
            if pending.as_ref().is_some_and(ready)
                && let Some(mut condition) = pending.take()
            {
                remap(&mut condition, &|column| place(column).unwrap_or_default());
                on.push(condition);
            }
        }
        let rel = Rel::join(Join::Inner, left.rel, right.rel, on);
        debug_assert!(matches!(rel.node, Node::Join { .. }), "two sides are joined");
        Built { rel, columns }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
    use types::{Datum, Oid, SqlType};

    use super::*;
    use crate::{
        ir::{Column, constant},
        optimize::{equality::equality_of, graph::Class},
    };

    const INT4: SqlType = SqlType::new(Oid::INT4);

    /// Inputs of two columns in shuffled order. The first column of each equals the second one of its parent; one input has a
    /// single row, and nothing is known of the others.
    fn shuffled(parents: &[usize], rng: &mut StdRng) -> Graph {
        let count = parents.len() + 1;
        let mut places: Vec<usize> = (0..count).collect();
        places.shuffle(rng);
        let columns = vec![Column::new("a", INT4), Column::new("b", INT4)];
        let mut inputs = vec![Rel::new(Node::Shared(1), columns); count];
        inputs[rng.random_range(0..count)].node = Node::Values(vec![vec![constant(Datum::Int4(1), INT4); 2]]);
        let mut members: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
        for (before, parent) in parents.iter().enumerate() {
            members.entry(*parent).or_default().extend([2 * places[*parent] + 1, 2 * places[before + 1]]);
        }
        let column = inputs[0].column(0);
        let equal = equality_of(&column, &column).expect("integers have an equality");
        let classes = members.into_values().map(|columns| Class { columns, equal, sql_type: INT4 }).collect();
        Graph { inputs, offsets: (0..count).map(|input| 2 * input).collect(), conditions: Vec::new(), classes }
    }

    fn joins_with_conditions(rel: &Rel) -> usize {
        let own = matches!(&rel.node, Node::Join { on, .. } if !on.is_empty());
        usize::from(own) + rel.inputs().into_iter().map(joins_with_conditions).sum::<usize>()
    }

    #[test]
    fn connected_inputs_are_joined_without_a_cross_product() {
        for count in (2..=EXHAUSTIVE_MAX + 2).chain([32, 64, 100]) {
            let mut rng = StdRng::seed_from_u64(count as u64);
            let chain: Vec<usize> = (0..count - 1).collect();
            let tree: Vec<usize> = (1..count).map(|child| rng.random_range(0..child)).collect();
            for parents in [chain, vec![0; count - 1], tree] {
                let (rel, mut places) = order(shuffled(&parents, &mut rng));
                assert_eq!(joins_with_conditions(&rel), count - 1, "parents {parents:?}");
                places.sort_unstable();
                assert!(places.into_iter().eq(0..2 * count), "parents {parents:?}");
            }
        }
    }
}
