//! The order of inner joins.
//!
//! Up to [`EXHAUSTIVE_MAX`] inputs, every order is considered and the one with the fewest intermediate rows taken;
//! beyond, the pair with the smallest result is joined again and again. Pairs without a condition between them are joined
//! only when there is nothing else to join.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ahash::AHashMap;
use plan::Expr;
use types::interrupt;

use super::{estimate::Estimator, graph::Graph};
use crate::{
    expr::{columns_of, remap},
    ir::{Join, Node, Rel},
};

/// Inputs up to which all orders are considered: 3^10 steps take some milliseconds.
const EXHAUSTIVE_MAX: usize = 10;

/// A set of inputs, of a join with few.
type Set = u64;

/// The best plan known for a set.
#[derive(Clone)]
struct Best {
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

fn tree_of(best: &HashMap<Set, Best>, set: Set) -> Tree {
    match best.get(&set).and_then(|best| best.split) {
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
        Self { graph, rows: input_rows, classes, conditions, neighbours }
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

    fn exhaustive(&self) -> HashMap<Set, Best> {
        let count = self.graph.inputs.len();
        let as_set = |inputs: &BTreeSet<usize>| inputs.iter().fold(0, |set, input| set | 1 << input);
        let neighbours: Vec<Set> = self.neighbours.iter().map(as_set).collect();
        let connected =
            |left: Set, right: Set| (0..count).any(|input| left & 1 << input != 0 && neighbours[input] & right != 0);
        let mut best: HashMap<Set, Best> = HashMap::new();
        let mut known_rows: HashMap<Set, f64> = HashMap::new();
        for input in 0..count {
            best.insert(1 << input, Best { cost: 0.0, split: None });
            known_rows.insert(1 << input, self.rows[input]);
        }
        for set in 1..=full(count) {
            if set.count_ones() < 2 {
                continue;
            }
            let result = self.rows_of(|input| set & 1 << input != 0);
            known_rows.insert(set, result);
            let mut found: Option<Best> = None;
            // First with conditions between the sides; pairs without only where there is no other way.
            for need_condition in [true, false] {
                let mut left = (set - 1) & set;
                while left > 0 {
                    let right = set & !left;
                    if left > right && (!need_condition || connected(left, right)) {
                        let cost = best[&left].cost
                            + best[&right].cost
                            + self.step(known_rows[&left], known_rows[&right], result);
                        if found.as_ref().is_none_or(|found| cost < found.cost) {
                            found = Some(Best { cost, split: Some((left, right)) });
                        }
                    }
                    left = (left - 1) & set;
                }
                if found.is_some() {
                    break;
                }
            }
            best.extend(found.map(|found| (set, found)));
        }
        best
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
