//! The tables that a statement reads at its snapshot, so that it can take that snapshot within its region.
//!
//! # Invariant
//! A footprint misses no row on which the result can depend. A statement of which that is not known has none. Checks of
//! constraints do not count: they read what is newest, whatever the snapshot.

use std::sync::{Arc, OnceLock};

use access::{eval, partitions, rows::wire_span};
use catalog::{TableDescriptor, key};
use dml::queries::query_of;
use optimizer::{
    convert::convert_generic,
    expr::{remap, rewrite_rel},
    ir::{Node, Rel},
    optimize::{Folding, optimize},
};
use plan::{Expr, Members, Query, Statement, TableScan, walk::any};
use proto::kv::Span;

use crate::{Plan, Work};

/// Found when it is first asked for, which only a cluster of several regions does.
#[derive(Clone, Debug, Default)]
pub struct Footprint(OnceLock<Option<Vec<Read>>>);

#[derive(Clone, Debug)]
struct Read {
    table: Arc<TableDescriptor>,
    members: Option<Arc<Members>>,
    /// Over the table's row. They prune its partitions.
    conditions: Vec<Expr>,
}

impl Footprint {
    /// Where the rows and index entries of a plan lie, with these values.
    pub fn spans(plan: &Plan, context: &eval::Context<'_>) -> Option<Vec<Span>> {
        let mut tables = Vec::new();
        for Read { table, members, conditions } in plan.footprint.0.get_or_init(|| of_plan(plan)).as_ref()? {
            match members {
                None => tables.push(table),
                Some(members) => {
                    // What cannot be computed is left to the statement.
                    let surviving = partitions::surviving(members, &Vec::from_iter(conditions), context).ok()?;
                    tables.extend(surviving.into_iter().map(|at| &members.tables[at].table));
                }
            }
        }
        Some(
            tables
                .into_iter()
                .flat_map(|table| key::table_spans(table.storage_id, &table.sharding))
                .map(wire_span)
                .collect(),
        )
    }
}

fn of_plan(plan: &Plan) -> Option<Vec<Read>> {
    let of_target = |target: &TableScan, condition: &Option<Expr>| {
        vec![Read {
            table: Arc::clone(&target.table),
            members: target.members.clone(),
            conditions: Vec::from_iter(condition.clone()),
        }]
    };
    match (&plan.statement, &plan.work) {
        (Statement::Query(query), Work::Keyed(_) | Work::Locked(_) | Work::Interpreted(_) | Work::Statement) => {
            of_query(plan, query)
        }
        // Triggers, routines and the subqueries of later stages may read anything.
        (_, Work::Change(change)) if change.runs_code() => None,
        (Statement::Update(update), Work::Change(change)) if change.scans() => {
            Some(of_target(&update.target, &update.condition))
        }
        (Statement::Delete(delete), Work::Change(change)) if change.scans() => {
            Some(of_target(&delete.target, &delete.condition))
        }
        (Statement::Merge(_), _) => None,
        (statement, Work::Change(change)) if change.has_query() => of_query(plan, &query_of(statement)?),
        _ => None,
    }
}

fn of_query(plan: &Plan, query: &Query) -> Option<Vec<Read>> {
    let extent = |schema: &str, name: &str| pg_catalog::extent(&plan.snapshot.catalog, schema, name);
    let ((mut rel, _), mut is_opaque) = (convert_generic(query, &[], &extent).ok()?, false);
    rewrite_rel(&mut rel, 0, &mut |expr, _| {
        is_opaque |= any(expr, &mut |node| matches!(node, Expr::Routine(_) | Expr::Subquery { .. }))
    });
    let mut reads = Vec::new();
    if is_opaque {
        return None;
    }
    collect(&optimize(&Folding::Generic, rel).ok()?, &[], &mut reads).map(|()| reads)
}

/// `above` are the conditions of the filters right above the relation.
fn collect(rel: &Rel, above: &[Expr], reads: &mut Vec<Read>) -> Option<()> {
    match &rel.node {
        Node::Virtual(_) => return None,
        Node::Filter { input, conditions } => return collect(input, &[above, conditions].concat(), reads),
        Node::Scan(scan) => {
            let mut conditions = above.to_vec();
            // The row's key is in no partition key.
            let place = |at: usize| scan.positions.get(at).copied().unwrap_or(usize::MAX);
            conditions.iter_mut().for_each(|condition| remap(condition, &place));
            reads.push(Read { table: Arc::clone(&scan.table), members: scan.members.clone(), conditions });
        }
        Node::Apply { calls, .. } => calls.iter().try_for_each(|call| collect(&call.rel, &[], reads))?,
        _ => {}
    }
    rel.inputs().into_iter().try_for_each(|input| collect(input, &[], reads))
}
