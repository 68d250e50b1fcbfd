//! Columns that nobody reads go, from the top down to the scans.

use std::collections::{BTreeMap, BTreeSet};

use plan::{Expr, SetOperator, WindowCall};

use crate::{
    expr::{collect_columns, has_effects, outer_columns, remap, rewrite_outer},
    ir::{Aggregate, Call, Join, Node, Rel, SetCall, window_exprs_mut},
};

type Columns = BTreeSet<usize>;

/// The columns that are read of shared rows, by their number.
type SharedReads = BTreeMap<usize, Columns>;

/// A relation with fewer columns: which of the old ones it kept, ascending.
struct Pruned {
    rel: Rel,
    kept: Vec<usize>,
}

impl Pruned {
    fn place(&self, column: usize) -> usize {
        self.kept.binary_search(&column).unwrap_or_default()
    }

    fn adapt(&self, exprs: &mut [Expr]) {
        exprs.iter_mut().for_each(|expr| remap(expr, &|at| self.place(at)));
    }
}

/// Prunes everything below a relation, whose own columns all stay.
pub(super) fn prune_all(rel: Rel) -> Rel {
    whole(rel, &mut SharedReads::new())
}

fn whole(rel: Rel, reads: &mut SharedReads) -> Rel {
    let needed: Columns = (0..rel.arity()).collect();
    exactly(rel, &needed, reads)
}

/// A WITH query that has NULLs for the columns that nobody reads, so that the others keep their places.
fn shared_query(rel: Rel, read: &Columns, reads: &mut SharedReads) -> Rel {
    if read.len() == rel.arity() {
        return whole(rel, reads);
    }
    let (columns, pruned) = (rel.columns.clone(), prune(rel, read.clone(), reads));
    let value = |at: usize| match read.contains(&at) {
        true => pruned.rel.column(pruned.place(at)),
        false => Expr::null(columns[at].sql_type),
    };
    let exprs = (0..columns.len()).map(value).collect();
    pruned.rel.project(exprs, columns)
}

/// Notes that a relation, which is optimized only when it runs, may read every column of the shared rows that it names.
fn note_all_reads(rel: &mut Rel, reads: &mut SharedReads) {
    if let Node::Shared(id, _) = rel.node {
        reads.entry(id).or_default().extend(0..rel.arity());
    }
    rel.children_mut().into_iter().for_each(|child| note_all_reads(child, reads));
}

/// The relation with exactly these columns.
fn exactly(rel: Rel, needed: &Columns, reads: &mut SharedReads) -> Rel {
    let pruned = prune(rel, needed.clone(), reads);
    let order: Vec<usize> = needed.iter().map(|at| pruned.place(*at)).collect();
    pruned.rel.select(&order)
}

fn all(rel: &Rel) -> Vec<usize> {
    (0..rel.arity()).collect()
}

fn unpruned(rel: Rel) -> Pruned {
    Pruned { kept: all(&rel), rel }
}

/// The relation with at least the needed columns.
fn prune(rel: Rel, needed: Columns, reads: &mut SharedReads) -> Pruned {
    let Rel { node, columns } = rel;
    let pick = |kept: &[usize]| kept.iter().map(|at| columns[*at].clone()).collect::<Vec<_>>();
    match node {
        Node::Scan(mut scan) => {
            let key = scan.with_key.then(|| columns.len() - 1);
            let kept: Vec<usize> = needed.into_iter().chain(key).collect::<Columns>().into_iter().collect();
            scan.positions = kept.iter().filter(|at| Some(**at) != key).map(|at| scan.positions[*at]).collect();
            Pruned { rel: Rel::new(Node::Scan(scan), pick(&kept)), kept }
        }
        Node::Virtual(mut scan) => {
            let kept: Vec<usize> = needed.into_iter().collect();
            scan.positions = kept.iter().map(|at| scan.positions[*at]).collect();
            Pruned { rel: Rel::new(Node::Virtual(scan), pick(&kept)), kept }
        }
        Node::Values(rows) => {
            let kept: Vec<usize> = needed.into_iter().collect();
            let rows = rows.into_iter().map(|row| kept.iter().map(|at| row[*at].clone()).collect()).collect();
            Pruned { rel: Rel::new(Node::Values(rows), pick(&kept)), kept }
        }
        Node::Empty => {
            let kept: Vec<usize> = needed.into_iter().collect();
            Pruned { rel: Rel::empty(pick(&kept)), kept }
        }
        Node::Filter { input, mut conditions } => {
            let mut read = needed;
            conditions.iter().for_each(|condition| collect_columns(condition, &mut read));
            let input = prune(*input, read, reads);
            input.adapt(&mut conditions);
            Pruned { rel: input.rel.filter(conditions), kept: input.kept }
        }
        Node::Project { input, exprs } => project(*input, exprs, columns, needed, reads),
        Node::Join { kind, left, right, on } => join(kind, *left, *right, on, needed, reads),
        Node::Lateral { left, right, outer, on } => lateral(*left, *right, outer, on, needed, reads),
        Node::Apply { input, calls } => apply(*input, calls, columns, needed, reads),
        Node::Aggregate(aggregate) => aggregate_node(*aggregate, columns, needed, reads),
        Node::Window { input, calls } => window(*input, calls, &columns, needed, reads),
        Node::ProjectSet { input, functions, ordinality } => {
            project_set(*input, (functions, ordinality), &columns, &needed, reads)
        }
        Node::Sort { input, mut keys } => {
            let mut read = needed;
            keys.iter().for_each(|key| collect_columns(&key.expr, &mut read));
            let input = prune(*input, read, reads);
            keys.iter_mut().for_each(|key| remap(&mut key.expr, &|at| input.place(at)));
            let columns = input.rel.columns.clone();
            Pruned { rel: Rel::new(Node::Sort { input: Box::new(input.rel), keys }, columns), kept: input.kept }
        }
        Node::Limit { input, limit, offset, mut ties } => {
            let mut read = needed;
            ties.iter().flatten().for_each(|key| collect_columns(&key.expr, &mut read));
            let input = prune(*input, read, reads);
            ties.iter_mut().flatten().for_each(|key| remap(&mut key.expr, &|at| input.place(at)));
            let columns = input.rel.columns.clone();
            let node = Node::Limit { input: Box::new(input.rel), limit, offset, ties };
            Pruned { rel: Rel::new(node, columns), kept: input.kept }
        }
        Node::SetOperation { operator: SetOperator::Union, all: true, left, right } => {
            let (left, right) = (Box::new(exactly(*left, &needed, reads)), Box::new(exactly(*right, &needed, reads)));
            let kept: Vec<usize> = needed.into_iter().collect();
            let node = Node::SetOperation { operator: SetOperator::Union, all: true, left, right };
            Pruned { rel: Rel::new(node, pick(&kept)), kept }
        }
        Node::With { shared, body } => with(shared, *body, needed, reads),
        Node::Shared(id, estimate) => {
            reads.entry(id).or_default().extend(needed);
            unpruned(Rel::new(Node::Shared(id, estimate), columns))
        }
        node => unpruned(below(Rel::new(node, columns), reads)),
    }
}

fn with(shared: Vec<(usize, Rel)>, body: Rel, needed: Columns, reads: &mut SharedReads) -> Pruned {
    let body = prune(body, needed, reads);
    // From the last to the first, since later ones read earlier ones.
    let query = |(id, rel)| (id, shared_query(rel, &reads.remove(&id).unwrap_or_default(), reads));
    let mut shared: Vec<_> = shared.into_iter().rev().map(query).collect();
    shared.reverse();
    let columns = body.rel.columns.clone();
    Pruned { rel: Rel::new(Node::With { shared, body: Box::new(body.rel) }, columns), kept: body.kept }
}

/// A relation that needs all columns of its inputs.
fn below(mut rel: Rel, reads: &mut SharedReads) -> Rel {
    match &mut rel.node {
        Node::Recursive { first, step, .. } => {
            note_all_reads(step, reads);
            let inner = std::mem::replace(&mut **first, Rel::unit());
            **first = whole(inner, reads);
        }
        _ => {
            for input in rel.inputs_mut() {
                let inner = std::mem::replace(input, Rel::unit());
                *input = whole(inner, reads);
            }
        }
    }
    rel
}

fn project(
    input: Rel,
    exprs: Vec<Expr>,
    columns: Vec<crate::ir::Column>,
    needed: Columns,
    reads: &mut SharedReads,
) -> Pruned {
    // Volatile columns are computed although nobody reads them.
    let kept: Vec<usize> = (0..exprs.len()).filter(|at| needed.contains(at) || has_effects(&exprs[*at])).collect();
    let mut kept_exprs: Vec<Expr> = kept.iter().map(|at| exprs[*at].clone()).collect();
    let columns = kept.iter().map(|at| columns[*at].clone()).collect();
    let mut read = Columns::new();
    kept_exprs.iter().for_each(|expr| collect_columns(expr, &mut read));
    let input = prune(input, read, reads);
    input.adapt(&mut kept_exprs);
    Pruned { rel: input.rel.project(kept_exprs, columns), kept }
}

/// All calls stay: their sorts decide the order of the rows.
fn window(
    input: Rel,
    mut calls: Vec<WindowCall>,
    columns: &[crate::ir::Column],
    mut read: Columns,
    reads: &mut SharedReads,
) -> Pruned {
    let width = input.arity();
    read.retain(|at| *at < width);
    calls.iter_mut().flat_map(window_exprs_mut).for_each(|expr| collect_columns(expr, &mut read));
    let input = prune(input, read, reads);
    calls.iter_mut().flat_map(window_exprs_mut).for_each(|expr| remap(expr, &|at| input.place(at)));
    let kept = Vec::from_iter(input.kept.into_iter().chain(width..columns.len()));
    let columns = kept.iter().map(|at| columns[*at].clone()).collect();
    Pruned { rel: Rel::new(Node::Window { input: Box::new(input.rel), calls }, columns), kept }
}

/// All calls stay: together they decide the number of rows. A projection directly above drops the columns that only they read, which
/// tells the operator not to repeat these.
fn project_set(
    input: Rel,
    (mut functions, ordinality): (Vec<SetCall>, bool),
    columns: &[crate::ir::Column],
    needed: &Columns,
    reads: &mut SharedReads,
) -> Pruned {
    let width = input.arity();
    let passed: Vec<usize> = needed.range(..width).copied().collect();
    let mut read = Columns::from_iter(passed.iter().copied());
    functions.iter().flat_map(|call| &call.args).for_each(|arg| collect_columns(arg, &mut read));
    let input = prune(input, read, reads);
    functions.iter_mut().for_each(|call| input.adapt(&mut call.args));
    let all = [input.rel.columns.as_slice(), &columns[width..]].concat();
    let places: Vec<usize> = passed.iter().map(|at| input.place(*at)).chain(input.rel.arity()..all.len()).collect();
    let rel = Rel::new(Node::ProjectSet { input: Box::new(input.rel), functions, ordinality }, all);
    Pruned { rel: rel.select(&places), kept: passed.into_iter().chain(width..columns.len()).collect() }
}

fn join(kind: Join, left: Rel, right: Rel, mut on: Vec<Expr>, needed: Columns, reads: &mut SharedReads) -> Pruned {
    let width = left.arity();
    let mut read = needed;
    on.iter().for_each(|condition| collect_columns(condition, &mut read));
    let left_read = read.iter().copied().filter(|at| *at < width).collect();
    let right_read = read.iter().filter(|at| **at >= width).map(|at| at - width).collect();
    let (left, right) = (prune(left, left_read, reads), prune(right, right_read, reads));
    let new_width = left.rel.arity();
    let place = |at: usize| if at < width { left.place(at) } else { new_width + right.place(at - width) };
    on.iter_mut().for_each(|condition| remap(condition, &place));
    let mut kept = left.kept.clone();
    if !matches!(kind, Join::Semi | Join::Anti) {
        kept.extend(right.kept.iter().map(|at| at + width));
    }
    Pruned { rel: Rel::join(kind, left.rel, right.rel, on), kept }
}

fn lateral(
    left: Rel,
    mut right: Rel,
    outer: bool,
    mut on: Vec<Expr>,
    needed: Columns,
    reads: &mut SharedReads,
) -> Pruned {
    let width = left.arity();
    let mut read: Columns = needed.into_iter().filter(|at| *at < width).collect();
    on.iter().for_each(|condition| collect_columns(condition, &mut read));
    read.retain(|at| *at < width);
    read.extend(outer_columns(&mut right));
    note_all_reads(&mut right, reads);
    let left = prune(left, read, reads);
    move_outer(&mut right, &left);
    let new_width = left.rel.arity();
    let place = |at: usize| if at < width { left.place(at) } else { new_width + at - width };
    on.iter_mut().for_each(|condition| remap(condition, &place));
    let kept = left.kept.iter().copied().chain((0..right.arity()).map(|at| at + width)).collect();
    let mut columns = left.rel.columns.clone();
    columns.extend(right.columns.iter().cloned());
    let node = Node::Lateral { left: Box::new(left.rel), right: Box::new(right), outer, on };
    Pruned { rel: Rel::new(node, columns), kept }
}

/// Outer columns of a relation follow those of the row around it.
fn move_outer(rel: &mut Rel, row: &Pruned) {
    rewrite_outer(rel, &mut |node, depth| {
        if let Expr::Outer { index, .. } = node
            && depth == 1
        {
            *index = row.place(*index);
        }
    });
}

fn apply(
    input: Rel,
    calls: Vec<Call>,
    columns: Vec<crate::ir::Column>,
    needed: Columns,
    reads: &mut SharedReads,
) -> Pruned {
    let width = input.arity();
    // From the last to the first: a call may read columns of earlier ones.
    let mut read = needed;
    let mut kept_calls = Vec::new();
    for (number, mut call) in calls.into_iter().enumerate().rev() {
        if !read.contains(&(width + number)) {
            continue;
        }
        for expr in call.exprs_mut() {
            collect_columns(expr, &mut read);
        }
        read.extend(outer_columns(&mut call.rel));
        note_all_reads(&mut call.rel, reads);
        kept_calls.push((number, call));
    }
    kept_calls.reverse();
    let input = prune(input, read.into_iter().filter(|at| *at < width).collect(), reads);
    let new_width = input.rel.arity();
    let numbers: Vec<usize> = kept_calls.iter().map(|(number, _)| *number).collect();
    let place = |at: usize| match at.checked_sub(width) {
        None => input.place(at),
        Some(number) => new_width + numbers.binary_search(&number).unwrap_or_default(),
    };
    let mut new_calls = Vec::with_capacity(kept_calls.len());
    for (_, mut call) in kept_calls {
        call.exprs_mut().into_iter().for_each(|expr| remap(expr, &place));
        move_outer(&mut call.rel, &input);
        new_calls.push(call);
    }
    let kept: Vec<usize> = input.kept.iter().copied().chain(numbers.iter().map(|number| width + number)).collect();
    let columns: Vec<_> = kept.iter().map(|at| columns[*at].clone()).collect();
    let rel = input.rel.apply(new_calls);
    Pruned { rel: Rel { columns, ..rel }, kept }
}

fn aggregate_node(
    aggregate: Aggregate,
    columns: Vec<crate::ir::Column>,
    needed: Columns,
    reads: &mut SharedReads,
) -> Pruned {
    let Aggregate { input, mut groups, sets, calls, groupings } = aggregate;
    let first = groups.len();
    if !groupings.is_empty() {
        let node = Aggregate { input, groups, sets, calls, groupings };
        return unpruned(below(Rel::new(Node::Aggregate(Box::new(node)), columns), reads));
    }
    let kept: Vec<usize> = (0..first + calls.len()).filter(|at| *at < first || needed.contains(at)).collect();
    let mut calls: Vec<_> = kept.iter().filter(|at| **at >= first).map(|at| calls[at - first].clone()).collect();
    let mut read = Columns::new();
    groups.iter().for_each(|group| collect_columns(group, &mut read));
    for call in &mut calls {
        crate::ir::aggregate_exprs_mut(call).into_iter().for_each(|expr| collect_columns(expr, &mut read));
    }
    let input = prune(input, read, reads);
    input.adapt(&mut groups);
    for call in &mut calls {
        crate::ir::aggregate_exprs_mut(call).into_iter().for_each(|expr| remap(expr, &|at| input.place(at)));
    }
    let columns = kept.iter().map(|at| columns[*at].clone()).collect();
    let node = Aggregate { input: input.rel, groups, sets, calls, groupings };
    Pruned { rel: Rel::new(Node::Aggregate(Box::new(node)), columns), kept }
}
