//! The order of inner joins.
//!
//! Up to [`EXHAUSTIVE_MAX`] inputs, every order is considered and the one with the fewest intermediate rows taken;
//! beyond, the pair with the smallest result is joined again and again. Whatever the estimates say, an order has as few joins
//! without an equality as can be, and among those as few cross products.

use std::collections::{BTreeMap, BTreeSet};

use ahash::AHashMap;
use plan::Expr;
use types::interrupt;

use super::{cardinality::Cardinality, equality::hashable, graph::Graph};
use crate::{
    expr::{columns_of, remap},
    ir::{Join, Node, Rel},
};

/// Inputs up to which all orders are considered: it takes 3^10 steps.
const EXHAUSTIVE_MAX: usize = 10;

/// A set of inputs, of a join with few: one bit for each.
type Set = usize;

/// For two trees with a condition between them: whether they lack an equality, and the rows of their join.
type Pairs = BTreeMap<(usize, usize), (bool, f64)>;

/// The best plan known for a set.
#[derive(Clone, Copy, Default)]
struct Best {
    rows: f64,
    /// Inputs that any of its own has a condition with, and those that share a class with any.
    neighbours: Set,
    partners: Set,
    /// Its joins without an equality to hash by, and those without any condition.
    unhashed: [usize; 2],
    cost: f64,
    /// The two sets joined last; `None` for a single input.
    split: Option<(Set, Set)>,
}

struct Ordering {
    cardinality: Cardinality,
    /// The inputs of the two operands of each equality that no class expresses.
    equalities: Vec<[Vec<usize>; 2]>,
    /// Inputs that each has any condition with, and those that it shares a class with.
    neighbours: Vec<BTreeSet<usize>>,
    partners: Vec<BTreeSet<usize>>,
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

fn set_of<'i>(inputs: impl IntoIterator<Item = &'i usize>) -> Set {
    inputs.into_iter().fold(0, |set, input| set | 1 << *input)
}

impl Ordering {
    fn new(graph: &Graph) -> Self {
        let connect =
            |all: &mut [BTreeSet<usize>], inputs: &[usize]| inputs.iter().for_each(|input| all[*input].extend(inputs));
        let mut partners = vec![BTreeSet::new(); graph.inputs.len()];
        for class in &graph.classes {
            connect(&mut partners, &Vec::from_iter(class.columns.keys().map(|column| graph.input_of(*column))));
        }
        let mut neighbours = partners.clone();
        graph.conditions.iter().for_each(|condition| connect(&mut neighbours, &graph.inputs_of(condition)));
        let operands = |condition: &Expr| {
            let operands = match condition {
                Expr::Call { function, args, .. } if let (Some("="), [a, b]) = (function.operator, &args[..]) => [a, b],
                Expr::IsDistinct { left, right, negated: true, .. } => [&**left, &**right],
                _ => return None,
            };
            let inputs = operands.map(|operand| graph.inputs_of(operand));
            let is_hashable = hashable(operands[0].sql_type().oid, operands[1].sql_type().oid);
            (is_hashable && inputs.iter().all(|inputs| !inputs.is_empty())).then_some(inputs)
        };
        let equalities = graph.conditions.iter().filter_map(operands).collect();
        Self { cardinality: Cardinality::of(graph), equalities, neighbours, partners }
    }

    /// Whether an equality of expressions has one operand in each of two sets.
    fn is_equated(&self, is_left: impl Fn(usize) -> bool, is_right: impl Fn(usize) -> bool) -> bool {
        let lie =
            |a: &[usize], b: &[usize]| a.iter().all(|input| is_left(*input)) && b.iter().all(|input| is_right(*input));
        self.equalities.iter().any(|[a, b]| lie(a, b) || lie(b, a))
    }

    fn rows_of(&self, inside: impl Fn(usize) -> bool) -> f64 {
        self.cardinality.rows_of(inside)
    }

    /// Cost of joining two sets: rows that come out, and twice those that are kept in a hash table.
    fn step(&self, left: f64, right: f64, result: f64) -> f64 {
        result + 2.0 * left.min(right) + 0.5 * left.max(right)
    }

    /// The best plan of each set, at the set's number. Subsets have smaller numbers, so they are planned first.
    fn exhaustive(&self) -> Vec<Best> {
        let count = self.neighbours.len();
        let mut best = vec![Best::default(); 1 << count];
        for (input, rows) in self.cardinality.rows.iter().enumerate() {
            let (neighbours, partners) = (set_of(&self.neighbours[input]), set_of(&self.partners[input]));
            best[1 << input] = Best { rows: *rows, neighbours, partners, ..Best::default() };
        }
        for set in (1..=full(count)).filter(|set| set.count_ones() > 1) {
            best[set] = self.best_split(set, &best);
        }
        best
    }

    /// The cheapest way to join a set from two parts.
    fn best_split(&self, set: Set, best: &[Best]) -> Best {
        let rows = self.rows_of(|input| set & 1 << input != 0);
        let mut found = Best::default();
        let mut left = (set - 1) & set;
        // Further on, the same pairs come with their sides exchanged.
        while left > set & !left {
            let right = set & !left;
            let (a, b) = (&best[left], &best[right]);
            let has = |set: Set| move |input: usize| set & 1 << input != 0;
            let is_hashed = a.partners & right != 0 || self.is_equated(has(left), has(right));
            let own = [!is_hashed, a.neighbours & right == 0];
            let unhashed = [0, 1].map(|kind| a.unhashed[kind] + b.unhashed[kind] + usize::from(own[kind]));
            let cost = a.cost + b.cost + self.step(a.rows, b.rows, rows);
            if found.split.is_none() || (unhashed, cost) < (found.unhashed, found.cost) {
                let (neighbours, partners) = (a.neighbours | b.neighbours, a.partners | b.partners);
                found = Best { rows, neighbours, partners, unhashed, cost, split: Some((left, right)) };
            }
            left = (left - 1) & set;
        }
        found
    }

    /// Greedy operator ordering. A tree goes by the number of one of its inputs; after each step only the pairs of the new tree
    /// are estimated anew.
    fn greedy(&self) -> Tree {
        let count = self.neighbours.len();
        let mut trees: BTreeMap<usize, Tree> = (0..count).map(|input| (input, Tree::Input(input))).collect();
        let mut tree_of: Vec<usize> = (0..count).collect();
        let mut pairs = Pairs::new();
        (0..count).for_each(|tree| self.estimate_pairs(tree, &tree_of, &mut pairs));
        while trees.len() > 1 {
            let smallest =
                pairs.iter().min_by(|(_, a), (_, b)| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1))).map(|(pair, _)| *pair);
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
    fn estimate_pairs(&self, tree: usize, tree_of: &[usize], pairs: &mut Pairs) {
        if interrupt::check_now().is_err() {
            return;
        }
        let trees_of = |all: &[BTreeSet<usize>]| -> BTreeSet<usize> {
            let inputs = (0..tree_of.len()).filter(|input| tree_of[*input] == tree);
            inputs.flat_map(|input| &all[input]).map(|input| tree_of[*input]).collect()
        };
        let partners = trees_of(&self.partners);
        for other in trees_of(&self.neighbours).into_iter().filter(|other| *other != tree) {
            let has = |tree: usize| move |input: usize| tree_of[input] == tree;
            pairs.entry((tree.min(other), tree.max(other))).or_insert_with(|| {
                let is_hashed = partners.contains(&other) || self.is_equated(has(tree), has(other));
                (!is_hashed, self.rows_of(|input| has(tree)(input) || has(other)(input)))
            });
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
            let members = || class.columns.keys().filter_map(|column| Some((*column, place(*column)?)));
            let width = left.columns.len();
            if let (Some(a), Some(b)) = (members().find(|(_, at)| *at < width), members().find(|(_, at)| *at >= width))
            {
                on.push(class.equality([a, b]));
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
        optimize::{class::Class, equality::equality_of},
    };

    const INT4: SqlType = SqlType::new(Oid::INT4);

    /// Inputs of two columns in shuffled order. The first column of each equals the second one of its parent; one input has a
    /// single row, and nothing is known of the others.
    fn shuffled(parents: &[usize], rng: &mut StdRng) -> Graph {
        let count = parents.len() + 1;
        let mut places: Vec<usize> = (0..count).collect();
        places.shuffle(rng);
        let columns = vec![Column::new("a", INT4), Column::new("b", INT4)];
        let mut inputs = vec![Rel::shared(1, columns); count];
        inputs[rng.random_range(0..count)].node = Node::Values(vec![vec![constant(Datum::Int4(1), INT4); 2]]);
        let mut members: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
        for (before, parent) in parents.iter().enumerate() {
            members.entry(*parent).or_default().extend([2 * places[*parent] + 1, 2 * places[before + 1]]);
        }
        let column = inputs[0].column(0);
        let equal = equality_of(&column, &column).expect("integers have an equality");
        let classes = members
            .into_values()
            .map(|columns| Class { columns: columns.into_iter().map(|at| (at, INT4)).collect(), equal })
            .collect();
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
