//! Conditions over rows at hand. Where many frames share the rows, equalities with parameters find theirs by hash.

use std::collections::BTreeSet;

use access::eval;
use ahash::AHashMap;
use optimizer::{
    expr::{columns_of, rewrite_rel},
    ir::Rel,
    optimize::equality::hashable,
};
use plan::{Expr, walk::any};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, ordered::write_value as canonical_key};

use super::{
    budget::Attempt,
    frames::{Frame, Row, Rows},
    run::Run,
};

/// Nodes of expressions that take about a unit of the budget to evaluate.
const UNIT_NODES: usize = 16;

/// The part of the rows that is taken to satisfy an equality with a parameter, and any other condition.
const EQUAL: f64 = 0.1;
const OTHER: f64 = 0.5;

/// Conditions that all have to hold, in the order in which they are tried.
#[derive(Debug)]
pub(super) struct Filter {
    pub(super) conditions: Vec<Expr>,
    /// What each of them costs for a row.
    costs: Vec<usize>,
    /// Equalities among them: the side over the row, and that over the parameters.
    probes: Vec<(Expr, Expr)>,
    /// Whether each condition is one of those.
    is_probed: Vec<bool>,
}

/// Positions of rows by the keys of their probed sides.
type Hashed = AHashMap<Vec<u8>, Vec<usize>>;

impl Filter {
    pub(super) fn new(conditions: Vec<Expr>) -> Self {
        let cost = |condition: &Expr| {
            let mut nodes = 0;
            any(condition, &mut |_| {
                nodes += 1;
                false
            });
            nodes / UNIT_NODES
        };
        let (costs, probes) = (conditions.iter().map(cost).collect(), conditions.iter().filter_map(probe).collect());
        let is_probed = conditions.iter().map(|condition| probe(condition).is_some()).collect();
        Self { conditions, costs, probes, is_probed }
    }

    pub(super) fn selectivity(&self) -> f64 {
        EQUAL.powi(self.probes.len() as i32) * OTHER.powi((self.conditions.len() - self.probes.len()) as i32)
    }

    /// Bytes that are equal where the sides of all probes are; `None` if one is NULL.
    fn key<'k>(
        &self,
        row: Option<&[Datum]>,
        context: &eval::Context<'_>,
        key: &'k mut Vec<u8>,
    ) -> SqlResult<Option<&'k [u8]>> {
        key.clear();
        for (own, other) in &self.probes {
            let value = match row {
                Some(row) => context.value(own, row)?,
                None => context.value(other, &[])?,
            };
            let (value, oid) = match value {
                Datum::Null => return Ok(None),
                value if own.sql_type().oid == other.sql_type().oid => (value, own.sql_type().oid),
                Datum::Int2(value) => (Datum::Int8(value.into()), Oid::INT8),
                Datum::Int4(value) => (Datum::Int8(value.into()), Oid::INT8),
                value @ Datum::Int8(_) => (value, Oid::INT8),
                value => (value, Oid::TEXT),
            };
            canonical_key(SqlType::new(oid), &value, key)?;
        }
        Ok(Some(key))
    }

    fn hashed(&self, rows: &[Row], context: &eval::Context<'_>) -> SqlResult<Hashed> {
        let (mut hashed, mut buffer) = (Hashed::new(), Vec::new());
        for (at, row) in rows.iter().enumerate() {
            let Some(key) = self.key(Some(row), context, &mut buffer)? else { continue };
            match hashed.get_mut(key) {
                Some(positions) => positions.push(at),
                None => drop(hashed.insert(key.to_vec(), vec![at])),
            }
        }
        Ok(hashed)
    }
}

fn has_parameter(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Parameter { .. }))
}

fn probe(condition: &Expr) -> Option<(Expr, Expr)> {
    let Expr::Call { function, args, .. } = condition else { return None };
    let (Some("="), [left, right]) = (function.operator, args.as_slice()) else { return None };
    let fits = |own: &Expr, other: &Expr| !has_parameter(own) && has_parameter(other) && columns_of(other).is_empty();
    let (own, other) = [(left, right), (right, left)].into_iter().find(|(own, other)| fits(own, other))?;
    hashable(own.sql_type().oid, other.sql_type().oid).then(|| (own.clone(), other.clone()))
}

/// The parameters that a relation reads. Takes it to change only to share the walk.
pub(super) fn parameters_of(rel: &mut Rel) -> Vec<usize> {
    let mut read = BTreeSet::new();
    rewrite_rel(rel, 0, &mut |expr, _| {
        any(expr, &mut |node| {
            if let Expr::Parameter { index, .. } = node {
                read.insert(*index);
            }
            false
        });
    });
    read.into_iter().collect()
}

impl Run<'_> {
    /// Whether a row satisfies those conditions of a filter whose positions are not `known` to hold.
    pub(super) fn holds(
        self,
        filter: &Filter,
        known: impl Fn(usize) -> bool,
        frame: &Frame,
        row: &[Datum],
    ) -> Attempt<bool> {
        self.budget.spend(1)?;
        for (at, condition) in filter.conditions.iter().enumerate().filter(|(at, _)| !known(*at)) {
            self.budget.spend(filter.costs[at])?;
            if !self.context(frame).condition(condition, row)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// For each frame, the rows that satisfy a filter among the input at its place.
    pub(super) fn select(
        self,
        filter: &Filter,
        frames: &[Frame],
        (inputs, places): (Vec<Rows>, &[usize]),
    ) -> Attempt<Vec<Rows>> {
        let mut selected = Vec::with_capacity(frames.len());
        if inputs.len() == frames.len() {
            for (frame, Rows { rows: all, ended }) in frames.iter().zip(inputs) {
                let mut rows = Vec::new();
                for row in all {
                    if self.holds(filter, |_| false, frame, &row)? {
                        rows.push(row);
                    }
                }
                selected.push(Rows { rows, ended });
            }
            return Ok(selected);
        }
        // Without probes all rows have the same, empty key.
        let context = eval::Context { session: self.session, params: &[] };
        let hashed = inputs.iter().map(|input| filter.hashed(&input.rows, &context)).collect::<SqlResult<Vec<_>>>()?;
        let mut buffer = Vec::new();
        for (frame, place) in frames.iter().zip(places) {
            let (input, mut rows) = (&inputs[*place], Vec::new());
            let found = filter.key(None, &self.context(frame), &mut buffer)?.and_then(|key| hashed[*place].get(key));
            for row in found.into_iter().flatten().map(|at| &input.rows[*at]) {
                if self.holds(filter, |at| filter.is_probed[at], frame, row)? {
                    rows.push(row.clone());
                }
            }
            selected.push(Rows { rows, ended: input.ended });
        }
        Ok(selected)
    }
}
