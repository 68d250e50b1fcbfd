//! WITH queries that only read, and that more than one query of a statement reads.
//!
//! Each part of a statement has its own copy of the WITH, and so has each query that computes a stage's subqueries. A WITH query is
//! computed once all the same. So it runs ahead, unless every run is sure to give the same rows, which then need no memory.

use std::collections::BTreeSet;

use catalog::Volatility;
use plan::{
    ConflictAction, Cte, Expr, InsertSource, Query, Relation, Statement,
    visit::{inputs, query_exprs_mut, walk_mut},
};

use crate::planning::{
    has_subquery,
    queries::{query_of, select},
};

/// What reads a WITH query.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reader {
    /// The query of the part at this position of the WITH, or behind it.
    Part(usize),
    /// Any number of queries.
    Many,
}

/// The positions of those in the WITH of a statement that have to run ahead. `changes` stand in that WITH too.
pub(super) fn positions((changes, unread): (&[(usize, Statement)], &[usize]), main: &Statement) -> Vec<usize> {
    let ctes = with_of(main);
    if ctes.len() == changes.len() || (changes.is_empty() && stage_exprs(main).is_empty()) {
        return Vec::new();
    }
    let mut readers = vec![BTreeSet::new(); ctes.len()];
    for (at, part) in changes.iter().map(|(at, change)| (*at, change)).chain([(ctes.len(), main)]) {
        let mut note = |query: Query, reader| {
            read_by(&query, &ctes[..at.min(ctes.len())]).into_iter().for_each(|read| readers[read].extend([reader]))
        };
        for part in crate::parts_of(part) {
            // The first of its WITH queries are copies of those before it.
            let own = |query: Query| Query { ctes: query.ctes.get(at..).unwrap_or_default().to_vec(), ..query };
            query_of(part).into_iter().for_each(|query| note(own(query), Reader::Part(at)));
            note(select(&[], Relation::Unit, stage_exprs(part)), Reader::Many);
        }
    }
    let mut shared = Vec::new();
    for (at, cte) in ctes.iter().enumerate().rev().filter(|(at, _)| changes.iter().all(|(change, _)| change != at)) {
        let mut own = std::mem::take(&mut readers[at]);
        // One that is volatile keeps its place among the changes that run ahead of its reader.
        let is_overtaken = changes.iter().any(|(change, _)| {
            at < *change && !unread.contains(change) && own.last().is_some_and(|last| *last > Reader::Part(*change))
        });
        if ((own.len() > 1 || own.contains(&Reader::Many)) && !is_repeatable(cte)) || (is_overtaken && is_volatile(cte))
        {
            shared.push(at);
            own = BTreeSet::from([Reader::Part(at)]);
        }
        for read in [&cte.query].into_iter().chain(&cte.recursive).flat_map(|query| read_by(query, &ctes[..at])) {
            readers[read].extend(&own);
        }
    }
    shared
}

/// The query that answers the rows of the WITH query at a position.
pub(super) fn reader(main: &Statement, at: usize) -> Option<Statement> {
    let ctes = with_of(main).get(..=at)?.to_vec();
    let fields = ctes[at].fields.clone();
    let body = Relation::CteScan { depth: 0, index: at, recursive: false, fields: fields.clone() };
    Some(Statement::Query(Box::new(Query { ctes, body, fields, locks: Vec::new(), shown: None })))
}

/// As [`fill`](super::found::fill) finds it.
fn with_of(statement: &Statement) -> &[Cte] {
    match statement {
        Statement::Query(query) => &query.ctes,
        Statement::Insert(insert) => &insert.ctes,
        Statement::Update(update) => &update.ctes,
        Statement::Delete(delete) => &delete.ctes,
        Statement::Merge(merge) => &merge.rows.ctes,
        Statement::WithChanges(with) => with_of(&with.main),
        Statement::Rewritten(rewritten) => {
            rewritten.parts.first().and_then(|part| with_of(part).first()).map_or(&[], |rows| &rows.query.ctes)
        }
        _ => &[],
    }
}

/// The expressions with subqueries that the pipeline may compute for a change, batch by batch or row by row.
fn stage_exprs(statement: &Statement) -> Vec<Expr> {
    let calls_routine = |expr: &&Expr| plan::walk::any(expr, &mut |node| matches!(node, Expr::Routine(_)));
    let mut exprs: Vec<&Expr> = Vec::new();
    let returning = match statement {
        Statement::Insert(insert) => {
            if let Some((_, ConflictAction::Update { assignments, condition, .. })) = &insert.on_conflict {
                exprs.extend(assignments.iter().map(|(_, value)| value).chain(condition));
            }
            if let InsertSource::Values(rows) = &insert.source
                && rows.iter().flatten().any(|value| calls_routine(&value))
            {
                exprs.extend(rows.iter().flatten());
            }
            &insert.returning
        }
        Statement::Update(update) => {
            exprs.extend(update.assignments.iter().map(|(_, value)| value).filter(calls_routine));
            &update.returning
        }
        Statement::Delete(delete) => &delete.returning,
        Statement::Merge(merge) => {
            if let Relation::Project { exprs: values, .. } = &merge.rows.body {
                exprs.extend(values.iter().filter(calls_routine));
            }
            &merge.returning
        }
        _ => &None,
    };
    exprs
        .into_iter()
        .chain(returning.iter().flat_map(|returning| &returning.exprs))
        .filter(|expr| has_subquery(expr))
        .cloned()
        .collect()
}

/// The positions of those among some WITH queries that a query may read. One of its own with the same position and columns is taken
/// for it.
fn read_by(query: &Query, ctes: &[Cte]) -> Vec<usize> {
    let mut read = Vec::new();
    each_relation(query, &mut |relation| {
        if let Relation::CteScan { index, fields, recursive: false, .. } = relation
            && ctes.get(*index).is_some_and(|cte| {
                cte.fields.iter().map(|field| &field.name).eq(fields.iter().map(|field| &field.name))
            })
        {
            read.push(*index);
        }
    });
    read
}

/// Whether two runs give the same rows, whatever the order in which shards answer.
fn is_repeatable(cte: &Cte) -> bool {
    let mut is_repeatable = cte.recursive.is_none();
    each_relation(&cte.query, &mut |relation| {
        is_repeatable &= !matches!(
            relation,
            Relation::Limit { .. }
                | Relation::Distinct { .. }
                | Relation::Window { .. }
                | Relation::Aggregate { .. }
                | Relation::Sample { .. }
                | Relation::Virtual { .. }
                | Relation::Function { .. }
                | Relation::ProjectSet { .. }
        );
    });
    is_repeatable && !any_expr(cte, &|node| matches!(node, Expr::Routine(_))) && !is_volatile(cte)
}

fn is_volatile(cte: &Cte) -> bool {
    any_expr(cte, &|node| match node {
        Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
        Expr::Routine(call) => call.volatility() == Volatility::Volatile,
        _ => false,
    })
}

fn any_expr(cte: &Cte, test: &dyn Fn(&Expr) -> bool) -> bool {
    let mut is_found = false;
    query_exprs_mut(&mut Query::clone(&cte.query), 0, &mut |expr, depth| {
        walk_mut(expr, depth, &mut |node, _| is_found |= test(node));
    });
    is_found
}

/// Visits every relation of a query, also those of its WITH queries and subqueries.
fn each_relation(query: &Query, visit: &mut dyn FnMut(&Relation)) {
    fn in_query(query: &Query, visit: &mut dyn FnMut(&Relation)) {
        query
            .ctes
            .iter()
            // Rules pass WITH queries on like this, also those that nothing reads.
            .filter(|cte| !matches!(cte.query.body, Relation::CteScan { .. }))
            .flat_map(|cte| [&cte.query].into_iter().chain(&cte.recursive))
            .for_each(|query| in_query(query, visit));
        in_relation(&query.body, visit);
    }
    fn in_relation(relation: &Relation, visit: &mut dyn FnMut(&Relation)) {
        visit(relation);
        match relation {
            Relation::Derived { query, .. } => in_query(query, visit),
            other => inputs(other).into_iter().for_each(|input| in_relation(input, visit)),
        }
    }
    in_query(query, visit);
    query_exprs_mut(&mut query.clone(), 0, &mut |expr, depth| {
        walk_mut(expr, depth, &mut |node, _| {
            if let Expr::Subquery { query, .. } = node {
                in_query(query, visit);
            }
        });
    });
}
