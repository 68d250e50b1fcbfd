//! Joins and subqueries of a row plan: the inner side is compiled with the outer row's values as parameters.

use std::collections::BTreeSet;

use optimizer::{
    expr::{columns_of, is_volatile, outer_columns, parameterize_outer, remap, rewrite},
    ir::{Call, CallKind, Column, Join, Node, Rel},
    optimize::{self, Folding, JoinParts, equality::divide, take_apart},
};
use plan::Expr;

use super::{
    compile::{Compiler, Goal, Planned},
    operator::{Inner, Step, Subquery},
};

/// Inputs of one tree of inner joins. More are left to hash joins.
const INPUTS_MAX: usize = 16;

/// Inputs that are tried as the first one, and the rows that all but the likeliest may be expected to have.
const DRIVERS_MAX: usize = 3;
const DRIVER_ROWS_MAX: f64 = 2000.0;

/// The inner side of a join with its conditions, which are over the outer row and then its own.
struct Side {
    rel: Rel,
    on: Vec<Expr>,
    /// Columns of the outer row.
    width: usize,
    is_lateral: bool,
}

/// An inner side as it runs, with its columns and its estimated rows for each outer row.
struct Lookup {
    inner: Inner,
    width: usize,
    rows: f64,
}

impl Planned {
    fn joined(self, kind: Join, Lookup { inner, width, rows }: Lookup) -> Self {
        let rows = self.rows * if matches!(kind, Join::Semi | Join::Anti) { 1.0 } else { rows.max(1.0) };
        Self { rows, ..self.then(Step::Join { kind, inner, width }) }
    }
}

impl Compiler {
    pub(super) fn join(&mut self, rel: Rel, params: usize, goal: &Goal) -> Option<Planned> {
        let (kind, left, right, on, is_lateral) = match rel.node {
            Node::Join { ref on, .. } if on.iter().any(is_volatile) => return None,
            Node::Join { kind: Join::Inner, .. } => return self.inner_joins(&Tree::of(rel)?, params, goal),
            Node::Join { kind: kind @ (Join::Left | Join::Semi | Join::Anti), left, right, on } => {
                (kind, *left, *right, on, false)
            }
            Node::Lateral { left, right, outer, on } => {
                (if outer { Join::Left } else { Join::Inner }, *left, *right, on, true)
            }
            _ => return None,
        };
        let may_commute = kind == Join::Semi && goal.order.is_empty();
        let commuted = if may_commute { self.commuted(&left, &right, &on, params) } else { None };
        let side = Side { rel: right, on, width: left.arity(), is_lateral };
        let plain = goal.of_first(side.width).and_then(|goal| self.rel(left, params, &goal));
        let plain = plain.and_then(|left| Some(left.joined(kind, self.lookup(side, params)?)));
        if commuted.is_none() {
            return plain;
        }
        self.likeliest([plain, commuted].into_iter().flatten().collect())
    }

    fn likeliest(&self, mut plans: Vec<Planned>) -> Option<Planned> {
        plans.sort_by(|a, b| a.rows.total_cmp(&b.rows));
        self.either(plans)
    }

    /// A semi join by equalities that begins with its right side: each of its distinct keys is looked up on the left.
    fn commuted(&mut self, left: &Rel, right: &Rel, on: &[Expr], params: usize) -> Option<Planned> {
        let (equalities, rest) = divide(on, left.arity());
        if !rest.is_empty() || equalities.iter().any(|equality| equality.nulls) {
            return None;
        }
        let (count, width) = (equalities.len(), left.arity());
        let mut commuted = on.to_vec();
        for (index, condition) in commuted.iter_mut().enumerate() {
            let Expr::Call { args, .. } = condition else { return None };
            for arg in args {
                match columns_of(arg).first() {
                    Some(first) if *first >= width => *arg = Expr::Column { index, sql_type: arg.sql_type() },
                    _ => remap(arg, &|at| at + count),
                }
            }
        }
        let keys: Vec<Expr> = equalities.into_iter().map(|equality| equality.right).collect();
        let columns: Vec<Column> = keys.iter().map(|key| Column::new("key", key.sql_type())).collect();
        let input = Box::new(right.clone().project(keys, columns.clone()));
        let keys = self.rel(Rel::new(Node::Distinct { input, on: Vec::new() }, columns), params, &Goal::default())?;
        let lookup = self.lookup(Side { rel: left.clone(), on: commuted, width: count, is_lateral: false }, params)?;
        let mut own = left.all_columns();
        own.iter_mut().for_each(|column| remap(column, &|at| at + count));
        Some(keys.joined(Join::Inner, lookup).then(Step::Project(own)))
    }

    fn lookup(&mut self, Side { mut rel, mut on, width, is_lateral }: Side, params: usize) -> Option<Lookup> {
        let mut read: BTreeSet<usize> = on.iter().flat_map(columns_of).filter(|at| *at < width).collect();
        if is_lateral {
            read.extend(outer_columns(&mut rel));
        }
        let arguments: Vec<usize> = read.into_iter().collect();
        let parameter = |column: usize| params + arguments.partition_point(|known| *known < column);
        let mut over_own = |node: &mut Expr| match *node {
            Expr::Column { index, sql_type } if index < width => {
                *node = Expr::Parameter { index: parameter(index), sql_type };
            }
            Expr::Column { index, sql_type } => *node = Expr::Column { index: index - width, sql_type },
            _ => {}
        };
        on.iter_mut().for_each(|condition| rewrite(condition, &mut over_own));
        let (params, width) = (params + arguments.len(), rel.arity());
        let planned = if is_lateral {
            parameterize_outer(&mut rel, &parameter);
            self.query(rel.filter(on), params, &Goal::default())?
        } else {
            self.rel(optimize::push(&Folding::Generic, rel, on), params, &Goal::default())?
        };
        Some(Lookup { inner: Inner { operator: planned.operator, arguments }, width, rows: planned.rows })
    }

    pub(super) fn subquery(&mut self, Call { kind, mut rel, sql_type, guard }: Call, params: usize) -> Option<Step> {
        let arguments: Vec<usize> = outer_columns(&mut rel).into_iter().collect();
        parameterize_outer(&mut rel, &|column| params + arguments.partition_point(|known| *known < column));
        let types = rel.columns.iter().map(|column| column.sql_type.oid).collect();
        // To begin a whole table anew for each outer row would be quadratic.
        let goal = Goal { order: Vec::new(), is_limited: matches!(kind, CallKind::Exists) && arguments.is_empty() };
        let operator = self.query(rel, params + arguments.len(), &goal)?.operator;
        Some(Step::Subquery(Subquery { inner: Inner { operator, arguments }, kind, guard, sql_type, types }))
    }

    fn inner_joins(&mut self, tree: &Tree, params: usize, goal: &Goal) -> Option<Planned> {
        let goal = goal.through(&tree.parts.outputs)?;
        let inputs = 0..tree.parts.inputs.len();
        let mut drivers: Vec<_> = inputs.filter_map(|at| Some((at, self.driver(tree, at, params, &goal)?))).collect();
        drivers.sort_by(|(_, a), (_, b)| a.rows.total_cmp(&b.rows));
        let mut plans = Vec::new();
        for (at, driver) in drivers {
            if plans.len() == DRIVERS_MAX || (!plans.is_empty() && driver.rows > DRIVER_ROWS_MAX) {
                break;
            }
            let is_sure = driver.rows <= 1.0 || !self.has_alternatives();
            let Some(planned) = self.driven(tree, (at, driver), params) else { continue };
            if !goal.order.is_empty() {
                return Some(planned);
            }
            plans.push(planned);
            if is_sure {
                break;
            }
        }
        self.likeliest(plans)
    }

    /// An input as the first one.
    fn driver(&mut self, tree: &Tree, at: usize, params: usize, goal: &Goal) -> Option<Planned> {
        let own = tree.offsets[at]..tree.offsets[at + 1];
        let local = |expr: &Expr| {
            let mut expr = columns_of(expr).iter().all(|column| own.contains(column)).then(|| expr.clone())?;
            remap(&mut expr, &|column| column - own.start);
            Some(expr)
        };
        let goal = goal.below(local)?;
        let conditions = tree.parts.conditions.iter().filter_map(local).collect();
        self.rel(optimize::push(&Folding::Generic, tree.parts.inputs[at].clone(), conditions), params, &goal)
    }

    /// Joins the other inputs to the first one: each time the one with the fewest rows among those that a condition connects.
    fn driven(&mut self, tree: &Tree, (first, mut planned): (usize, Planned), params: usize) -> Option<Planned> {
        let mut order = vec![first];
        while order.len() < tree.parts.inputs.len() {
            let open = (0..tree.parts.inputs.len()).filter(|at| !order.contains(at));
            let (connected, apart): (Vec<usize>, Vec<usize>) = open.partition(|at| tree.connects(&order, *at));
            let (at, lookup) = [connected, apart].into_iter().find_map(|inputs| {
                let lookups =
                    inputs.into_iter().filter_map(|at| Some((at, self.lookup(tree.side(&order, at), params)?)));
                lookups.min_by(|(_, a), (_, b)| a.rows.total_cmp(&b.rows))
            })?;
            planned = planned.joined(Join::Inner, lookup);
            order.push(at);
        }
        let mut outputs = tree.parts.outputs.clone();
        outputs.iter_mut().for_each(|output| remap(output, &|column| tree.place(&order, column)));
        Some(planned.then(Step::Project(outputs)))
    }
}

/// A tree of inner joins, taken apart. Its columns are numbered through all inputs.
struct Tree {
    parts: JoinParts,
    /// The first column of each input, and last their number.
    offsets: Vec<usize>,
    /// The inputs that each condition reads.
    reads: Vec<BTreeSet<usize>>,
}

impl Tree {
    fn of(rel: Rel) -> Option<Self> {
        let parts = Some(take_apart(rel)).filter(|parts| parts.inputs.len() <= INPUTS_MAX)?;
        let mut offsets = vec![0];
        for (at, input) in parts.inputs.iter().enumerate() {
            offsets.push(offsets[at] + input.arity());
        }
        let mut tree = Self { parts, offsets, reads: Vec::new() };
        let inputs = |condition: &Expr| columns_of(condition).into_iter().map(|column| tree.input_of(column)).collect();
        tree.reads = tree.parts.conditions.iter().map(inputs).collect();
        Some(tree)
    }

    fn input_of(&self, column: usize) -> usize {
        self.offsets.partition_point(|offset| *offset <= column) - 1
    }

    /// Where a column is in the rows of inputs that are joined in this order.
    fn place(&self, order: &[usize], column: usize) -> usize {
        let input = self.input_of(column);
        let before = order.iter().take_while(|at| **at != input).map(|at| self.parts.inputs[*at].arity());
        before.sum::<usize>() + column - self.offsets[input]
    }

    /// Positions of the conditions that can be checked once an input joins the known ones, and not before.
    fn completed(&self, known: &[usize], next: usize) -> Vec<usize> {
        let is_complete =
            |read: &BTreeSet<usize>| read.contains(&next) && read.iter().all(|at| *at == next || known.contains(at));
        (0..self.reads.len()).filter(|at| is_complete(&self.reads[*at])).collect()
    }

    fn connects(&self, known: &[usize], next: usize) -> bool {
        self.completed(known, next).into_iter().any(|at| self.reads[at].len() > 1)
    }

    fn side(&self, known: &[usize], next: usize) -> Side {
        let mut on: Vec<Expr> =
            self.completed(known, next).into_iter().map(|at| self.parts.conditions[at].clone()).collect();
        on.iter_mut().for_each(|condition| remap(condition, &|column| self.place(known, column)));
        let width = known.iter().map(|at| self.parts.inputs[*at].arity()).sum();
        Side { rel: self.parts.inputs[next].clone(), on, width, is_lateral: false }
    }
}
