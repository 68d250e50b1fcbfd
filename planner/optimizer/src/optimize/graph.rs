//! Trees of inner joins as inputs and conditions between them.
//!
//! Filters and projections between the joins dissolve: columns of the tree are expressions over the inputs' columns.
//! Conditions on one input go into it; equalities between columns hold for whole classes of columns, so that a constant
//! for one is a constant for all, and any two members can join.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use functions::Function;
use plan::{Expr, push_conjuncts};

use super::{Folding, class::Class, estimate, order, pushdown::push, reduce};
use crate::{
    expr::{columns_of, is_volatile, remap, substitute},
    ir::{Join, Node, Rel},
};

/// Inputs of a tree of inner joins.
pub(super) struct Graph {
    pub inputs: Vec<Rel>,
    /// First column of each input among the columns of all.
    pub(super) offsets: Vec<usize>,
    /// Conditions between inputs, but for those that classes express.
    pub conditions: Vec<Expr>,
    /// Columns that are equal to each other.
    pub classes: Vec<Class>,
}

/// What a tree of inner joins comes apart into.
pub struct JoinParts {
    pub inputs: Vec<Rel>,
    /// Over the columns of all inputs.
    pub conditions: Vec<Expr>,
    /// The tree's columns over those of its inputs.
    pub outputs: Vec<Expr>,
    width: usize,
}

/// Whether a relation is an inner join, perhaps below filters and projections.
pub(super) fn is_join_tree(rel: &Rel) -> bool {
    match &rel.node {
        Node::Join { kind: Join::Inner, on, .. } => !on.iter().any(is_volatile),
        Node::Filter { input, conditions } => !conditions.iter().any(is_volatile) && is_join_tree(input),
        Node::Join { kind: Join::Semi | Join::Anti, left, right, on } => narrowable(left, right, on).is_some(),
        Node::Project { input, exprs } => !exprs.iter().any(is_volatile) && is_join_tree(input),
        _ => false,
    }
}

/// The join tree under conditions over its columns.
pub(super) fn join_tree(folding: &Folding<'_>, rel: Rel, mut above: Vec<Expr>) -> Rel {
    let columns = rel.columns.clone();
    let (volatile, mut conditions): (Vec<Expr>, Vec<Expr>) = above.drain(..).partition(is_volatile);
    let mut parts = take_apart(rel);
    conditions.iter_mut().for_each(|condition| substitute(condition, &parts.outputs));
    parts.conditions.extend(conditions);
    let mut settled = Vec::with_capacity(parts.conditions.len());
    for condition in parts.conditions.drain(..) {
        let mut divided = Vec::new();
        push_conjuncts(condition, &mut divided);
        divided.into_iter().for_each(|condition| reduce::factor(condition, &mut settled));
    }
    let outputs = parts.outputs;
    let graph = Graph::new(folding, parts.inputs, settled);
    if graph.inputs.iter().any(|input| matches!(input.node, Node::Empty)) {
        return Rel::empty(columns);
    }
    let (joined, places) = order::order(graph);
    let mut exprs = outputs;
    exprs.iter_mut().for_each(|expr| remap(expr, &|at| places[at]));
    let identity = exprs.len() == joined.arity()
        && exprs.iter().enumerate().all(|(at, expr)| matches!(expr, Expr::Column { index, .. } if *index == at));
    let result = if identity { Rel { columns, ..joined } } else { joined.project(exprs, columns) };
    result.filter(volatile)
}

/// The inputs of the inner joins at the top of a relation. Filters and projections between them dissolve.
pub fn take_apart(rel: Rel) -> JoinParts {
    let Rel { node, columns } = rel;
    match node {
        Node::Join { kind: Join::Inner, left, right, on } if !on.iter().any(is_volatile) => {
            let (mut left, right) = (take_apart(*left), take_apart(*right));
            let by = left.width;
            let shift = |mut expr: Expr| {
                remap(&mut expr, &|at| at + by);
                expr
            };
            left.inputs.extend(right.inputs);
            left.conditions.extend(right.conditions.into_iter().map(shift));
            left.outputs.extend(right.outputs.into_iter().map(shift));
            left.width += right.width;
            left.filter(on)
        }
        Node::Join { kind: kind @ (Join::Semi | Join::Anti), left, right, on } => {
            match narrowable(&left, &right, &on) {
                Some((parts, number)) => narrow_input(kind, parts, number, *right, on),
                None => JoinParts::of_input(Rel::new(Node::Join { kind, left, right, on }, columns)),
            }
        }
        Node::Filter { input, conditions } if !conditions.iter().any(is_volatile) => {
            take_apart(*input).filter(conditions)
        }
        Node::Project { input, exprs } if !exprs.iter().any(is_volatile) => take_apart(*input).project(exprs),
        node => JoinParts::of_input(Rel::new(node, columns)),
    }
}

impl JoinParts {
    fn of_input(rel: Rel) -> Self {
        Self { outputs: rel.all_columns(), width: rel.arity(), conditions: Vec::new(), inputs: vec![rel] }
    }

    fn filter(mut self, conditions: Vec<Expr>) -> Self {
        for mut condition in conditions {
            substitute(&mut condition, &self.outputs);
            self.conditions.push(condition);
        }
        self
    }

    fn project(self, mut exprs: Vec<Expr>) -> Self {
        exprs.iter_mut().for_each(|expr| substitute(expr, &self.outputs));
        Self { outputs: exprs, ..self }
    }
}

/// The parts of a semi or anti join's left side and the input at which the join belongs, if that side is a join tree. A copy of the
/// side is taken apart, since the join stays as it is if it belongs at no input.
fn narrowable(left: &Rel, right: &Rel, on: &[Expr]) -> Option<(JoinParts, usize)> {
    let parts = has_inner_join(left).then(|| left.clone()).and_then(try_take_apart)?;
    let number = narrowed_input(&parts, right, on)?;
    Some((parts, number))
}

/// As [`take_apart`], or `None` if that gives a single input. Since it need not put anything back together, a chain of semi joins
/// is not copied for each of them.
fn try_take_apart(Rel { node, columns }: Rel) -> Option<JoinParts> {
    match node {
        Node::Join { kind: kind @ (Join::Semi | Join::Anti), left, right, on } => {
            let parts = try_take_apart(*left)?;
            let number = narrowed_input(&parts, &right, &on)?;
            Some(narrow_input(kind, parts, number, *right, on))
        }
        Node::Filter { input, conditions } if !conditions.iter().any(is_volatile) => {
            Some(try_take_apart(*input)?.filter(conditions))
        }
        Node::Project { input, exprs } if !exprs.iter().any(is_volatile) => {
            Some(try_take_apart(*input)?.project(exprs))
        }
        node => Some(take_apart(Rel::new(node, columns))).filter(|parts| parts.inputs.len() > 1),
    }
}

fn has_inner_join(rel: &Rel) -> bool {
    match &rel.node {
        Node::Join { kind: Join::Semi | Join::Anti, left: input, .. }
        | Node::Filter { input, .. }
        | Node::Project { input, .. } => has_inner_join(input),
        node => matches!(node, Node::Join { kind: Join::Inner, .. }),
    }
}

/// The conditions of a semi or anti join over the columns of all inputs, the right side's columns behind them.
fn over_inputs(parts: &JoinParts, right: &Rel, on: &[Expr]) -> Vec<Expr> {
    let mut exprs = parts.outputs.clone();
    let column = |at: usize| Expr::Column { index: parts.width + at, sql_type: right.columns[at].sql_type };
    exprs.extend((0..right.arity()).map(column));
    let mut on = on.to_vec();
    on.iter_mut().for_each(|condition| substitute(condition, &exprs));
    on
}

/// The only input that a semi or anti join looks at, if the join keeps few of its rows: there it belongs.
fn narrowed_input(parts: &JoinParts, right: &Rel, on: &[Expr]) -> Option<usize> {
    if on.iter().any(is_volatile) {
        return None;
    }
    let on = over_inputs(parts, right, on);
    let read: BTreeSet<usize> = on.iter().flat_map(columns_of).filter(|at| *at < parts.width).collect();
    let mut first = 0;
    for (number, input) in parts.inputs.iter().enumerate() {
        let end = first + input.arity();
        if !read.is_empty() && read.iter().all(|at| (first..end).contains(at)) {
            return (estimate::rows(right) < estimate::rows(input)).then_some(number);
        }
        first = end;
    }
    None
}

fn narrow_input(kind: Join, mut parts: JoinParts, number: usize, right: Rel, on: Vec<Expr>) -> JoinParts {
    let mut on = over_inputs(&parts, &right, &on);
    let first: usize = parts.inputs[..number].iter().map(Rel::arity).sum();
    let (width, own) = (parts.width, parts.inputs[number].arity());
    on.iter_mut().for_each(|condition| {
        remap(condition, &|at| if at < width { at - first } else { at - width + own });
    });
    let inner = std::mem::replace(&mut parts.inputs[number], Rel::unit());
    parts.inputs[number] = Rel::join(kind, inner, right, on);
    parts
}

impl Graph {
    /// Pushes conditions into the inputs they read, and collects classes of equal columns.
    fn new(folding: &Folding<'_>, inputs: Vec<Rel>, conditions: Vec<Expr>) -> Self {
        let mut offsets = Vec::with_capacity(inputs.len());
        let mut width = 0;
        for input in &inputs {
            offsets.push(width);
            width += input.arity();
        }
        let mut graph = Self { inputs, offsets, conditions: Vec::new(), classes: Vec::new() };
        let mut single: Vec<Vec<Expr>> = graph.inputs.iter().map(|_| Vec::new()).collect();
        let (equalities, others): (Vec<Expr>, Vec<Expr>) =
            conditions.into_iter().partition(|condition| Class::equated(condition).is_some());
        for condition in &equalities {
            if let Some((a, b, equal)) = Class::equated(condition) {
                graph.equate(a, b, equal);
            }
        }
        // A join compares one column of each side: those of one input are compared there.
        for class in &graph.classes {
            let mut first = BTreeMap::new();
            for column in class.columns.keys() {
                let input = graph.input_of(*column);
                match first.entry(input) {
                    Entry::Vacant(vacant) => {
                        vacant.insert(*column);
                    }
                    Entry::Occupied(known) => {
                        single[input].push(class.equality([*known.get(), *column].map(|at| (at, at))))
                    }
                }
            }
        }
        for condition in others {
            graph.place(condition, &mut single);
        }
        for (at, conditions) in single.into_iter().enumerate() {
            let offset = graph.offsets[at];
            let input = std::mem::replace(&mut graph.inputs[at], Rel::unit());
            let local = conditions.into_iter().map(|mut condition| {
                remap(&mut condition, &|column| column - offset);
                condition
            });
            graph.inputs[at] = push(folding, input, local.collect());
        }
        graph
    }

    /// The input that holds a column.
    pub(super) fn input_of(&self, column: usize) -> usize {
        self.offsets.partition_point(|offset| *offset <= column) - 1
    }

    /// The inputs that a condition reads.
    pub(super) fn inputs_of(&self, condition: &Expr) -> Vec<usize> {
        let inputs: BTreeSet<usize> = columns_of(condition).into_iter().map(|column| self.input_of(column)).collect();
        inputs.into_iter().collect()
    }

    fn columns_of_input(&self, input: usize) -> BTreeSet<usize> {
        (self.offsets[input]..self.offsets[input] + self.inputs[input].arity()).collect()
    }

    fn place(&mut self, condition: Expr, single: &mut [Vec<Expr>]) {
        match self.inputs_of(&condition)[..] {
            // A condition without columns could not be decided ahead: it is applied to some input.
            [] => single[0].push(condition),
            [input] => {
                for (other, equivalent) in self.equivalents(&condition) {
                    single[other].push(equivalent);
                }
                single[input].push(condition);
            }
            _ => {
                for input in self.inputs_of(&condition) {
                    single[input].extend(reduce::implied(&condition, &self.columns_of_input(input)));
                }
                self.conditions.push(condition);
            }
        }
    }

    /// A condition on one column of a class holds for the other members too.
    fn equivalents(&self, condition: &Expr) -> Vec<(usize, Expr)> {
        let read = columns_of(condition);
        let [column] = read.iter().copied().collect::<Vec<_>>()[..] else { return Vec::new() };
        let Some(class) = self.classes.iter().find(|class| class.columns.contains_key(&column)) else {
            return Vec::new();
        };
        let others = class.columns.keys().filter(|other| self.input_of(**other) != self.input_of(column));
        others.filter_map(|other| Some((self.input_of(*other), class.implied(condition, *other)?))).collect()
    }

    fn equate(&mut self, a: usize, b: usize, equal: &'static Function) {
        let typed = |column: usize| {
            let input = self.input_of(column);
            (column, self.inputs[input].columns[column - self.offsets[input]].sql_type)
        };
        let mut merged = Class { columns: [a, b].map(typed).into(), equal };
        self.classes.retain(|class| {
            let touches = class.columns.contains_key(&a) || class.columns.contains_key(&b);
            if touches {
                merged.columns.extend(&class.columns);
            }
            !touches
        });
        self.classes.push(merged);
    }
}
