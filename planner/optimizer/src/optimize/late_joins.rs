//! Correlated subqueries that become joins once conditions have been pushed down, when it is known which rows ask for them.
//!
//! These are the ones that can fail, which are [reduced](super::magic_set) by those rows; the ones over rows in an order, which is
//! restored after the join; and the ones that go by more than equalities, which take [windows](super::windowed) if that pays.

use plan::{SortKey, same::same};

use super::{
    DECORRELATED_MAX, Folding,
    decorrelate::{Scalar, as_left_join, fails_on_other_rows, has_volatile},
    derive::has_order,
    estimate::SharedEstimate,
    magic_set::reduced,
    new_shared,
    normalize::is_scan,
    windowed::{Subquery, numbered, projected, runs_often, truth},
};
use crate::{
    expr::{is_correlated, remap},
    ir::{Call, CallKind, Join, Node, Rel},
};

/// What becomes of a relation's rows.
#[derive(Clone, Copy)]
pub(super) struct Reader {
    extent: Extent,
    needs_order: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    /// The first ones after a sort, which reads all rows unless an index gives its order.
    FirstSorted,
    First,
}

impl Reader {
    pub(super) const CLIENT: Self = Self { extent: Extent::All, needs_order: true };

    /// That of a node's inputs.
    fn below(self, node: &Node) -> Self {
        match node {
            Node::Limit { limit: Some(_), .. } => Self { extent: Extent::First, needs_order: true },
            Node::Sort { .. } if self.extent == Extent::All => Self { needs_order: false, ..self },
            Node::Sort { .. } => Self { extent: Extent::FirstSorted, needs_order: false },
            Node::Aggregate(aggregate) => {
                let needs_order =
                    aggregate.calls.iter().any(|call| call.function.collects() && call.order_by.is_empty());
                Self {
                    extent: Extent::All,
                    needs_order: needs_order || self.needs_order && !aggregate.groups.is_empty(),
                }
            }
            Node::Join { .. } => Self { needs_order: false, ..self },
            Node::Filter { .. } | Node::Project { .. } | Node::Apply { .. } | Node::Lateral { .. } => self,
            _ => Self { needs_order: true, ..self },
        }
    }
}

pub(super) fn rewrite(folding: &Folding<'_>, rel: &mut Rel, reader: Reader) {
    let (below, is_correlated) =
        (reader.below(&rel.node), matches!(rel.node, Node::Lateral { .. } | Node::Recursive { .. }));
    for input in rel.inputs_mut().into_iter().take(if is_correlated { 1 } else { usize::MAX }) {
        rewrite(folding, input, below);
    }
    let replaced = match &rel.node {
        Node::Apply { input, calls } if calls.len() <= DECORRELATED_MAX => {
            Joins::over(folding, input, reader).of_calls(calls)
        }
        Node::Lateral { left, right, outer, on } if !outer || on.iter().all(|each| same(each, &truth())) => {
            Joins::over(folding, left, reader).of_lateral(right, *outer).map(|joined| joined.filter(on.clone()))
        }
        _ => None,
    };
    if let Some(replaced) = replaced {
        let exprs = replaced.all_columns();
        *rel = replaced.project(exprs, std::mem::take(&mut rel.columns));
    }
}

/// The joins for the subqueries over one relation.
struct Joins<'j> {
    folding: &'j Folding<'j>,
    outer: &'j Rel,
    extent: Extent,
    /// The outer rows get their numbers as a last column, by which they are sorted in the end.
    is_numbered: bool,
}

/// How one subquery is computed.
enum Method {
    /// By a join, which reads the outer rows a second time if it is reduced by them.
    Join {
        scalar: Scalar,
        is_reduced: bool,
    },
    Windows(Subquery),
    ForEachRow,
}

impl<'j> Joins<'j> {
    fn over(folding: &'j Folding<'j>, outer: &'j Rel, reader: Reader) -> Self {
        Self { folding, outer, extent: reader.extent, is_numbered: reader.needs_order && has_order(outer) }
    }

    fn outer_rows(&self) -> Rel {
        if self.is_numbered { numbered(self.outer.clone()) } else { self.outer.clone() }
    }

    /// Rows in the order of the outer ones, and without their numbers.
    fn in_order(&self, joined: Rel) -> Rel {
        let (number, all) = (self.outer.arity(), 0..joined.arity());
        if !self.is_numbered {
            return joined;
        }
        let key = SortKey { expr: joined.column(number), descending: false, nulls_first: false };
        joined.sorted(vec![key]).select(&Vec::from_iter(all.filter(|at| *at != number)))
    }

    fn may_take_windows(&self) -> bool {
        self.extent == Extent::All && runs_often(self.outer)
    }

    fn of_lateral(&self, right: &Rel, keeps_unmatched: bool) -> Option<Rel> {
        let width = self.outer.arity() + usize::from(self.is_numbered);
        let query = self.may_take_windows().then(|| Subquery::of(self.folding, right.clone(), width))??;
        // Several rows for one outer row have an order too, which a sort by its number would lose.
        let is_fit = query.pays(self.outer) && (!self.is_numbered || query.has_one_row());
        is_fit.then(|| self.in_order(query.beside(self.outer_rows(), self.outer, keeps_unmatched)))
    }

    /// `None` if all calls stay as they are.
    fn of_calls(&self, calls: &[Call]) -> Option<Rel> {
        let (id, first) = (new_shared(), self.outer.arity() + usize::from(self.is_numbered));
        let is_cheap = is_scan(self.outer) && !self.is_numbered;
        let again = || match is_cheap {
            true => self.outer.clone(),
            false => {
                let rows = self.outer_rows();
                Rel::new(Node::Shared(id, Some(SharedEstimate::of(&rows))), rows.columns)
            }
        };
        let moved = |call: &Call| {
            let mut call = call.clone();
            let place = |at: usize| if at < self.outer.arity() { at } else { at - self.outer.arity() + first };
            call.exprs_mut().into_iter().for_each(|expr| remap(expr, &place));
            call
        };
        let calls: Vec<Call> = calls.iter().map(moved).collect();
        let methods: Vec<Method> =
            calls.iter().zip(first..).map(|(call, width)| self.method(call, width, &again)).collect();
        if methods.iter().all(|method| matches!(method, Method::ForEachRow)) {
            return None;
        }
        let is_shared =
            !is_cheap && methods.iter().any(|method| matches!(method, Method::Join { is_reduced: true, .. }));
        let rows = if is_shared { again() } else { self.outer_rows() };
        let joined = calls.into_iter().zip(methods).fold(rows, |rows, (call, method)| match method {
            Method::Join { scalar: Scalar { rel, on, value }, .. } => {
                let exprs = [rows.all_columns(), vec![value]].concat();
                projected(Rel::join(Join::Left, rows, rel, on), exprs)
            }
            Method::Windows(query) => query.beside(rows, self.outer, true),
            Method::ForEachRow => rows.apply(vec![call]),
        });
        let body = self.in_order(joined);
        let columns = body.columns.clone();
        Some(match is_shared {
            true => Rel::new(Node::With { shared: vec![(id, self.outer_rows())], body: Box::new(body) }, columns),
            false => body,
        })
    }

    /// For a call over rows of `width` columns. `again` reads the outer rows once more.
    fn method(&self, call: &Call, width: usize, again: &dyn Fn() -> Rel) -> Method {
        if has_volatile(&call.rel) {
            return Method::ForEachRow;
        }
        let is_reduced = fails_on_other_rows(call);
        let joined = as_left_join(self.folding, call, width).and_then(|scalar| match is_reduced {
            false => Some(scalar),
            true if self.extent == Extent::First || is_correlated(&mut self.outer.clone()) => None,
            true => as_left_join(self.folding, &reduced(call, &again())?, width),
        });
        // An error is for the run that gets as far, which optimizes the subquery again. There may be no such run.
        let optimized =
            |scalar: Scalar| Some(Scalar { rel: super::optimize(self.folding, scalar.rel).ok()?, ..scalar });
        if let Some(scalar) = joined.and_then(optimized) {
            return Method::Join { scalar, is_reduced };
        }
        let query = match call.kind {
            _ if call.guard.is_some() || !self.may_take_windows() => None,
            CallKind::Scalar => Subquery::of(self.folding, call.rel.clone(), width),
            CallKind::Exists => Subquery::existence(self.folding, call.rel.clone(), width),
            _ => None,
        };
        query.filter(|query| query.has_one_row() && query.pays(self.outer)).map_or(Method::ForEachRow, Method::Windows)
    }
}
