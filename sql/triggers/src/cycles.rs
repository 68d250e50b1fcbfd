//! Referential actions that come back to the table of their statement.
//!
//! `dml` runs an action as soon as a batch of parents is written. If it changed a row that the statement has read, a later batch would
//! write that row and its index entries from outdated values. Here actions wait for the end of the statement, as in PostgreSQL.

use std::sync::Arc;

use access::{partitions::root_of, rows::ForeignKey};
use catalog::{Catalog, TableDescriptor, TriggerEvent};
use dml::{
    TargetPlan,
    source_queries::{is_simple_delete, is_simple_update},
};
use plan::{Expr, Statement, TableScan};
use sql_error::SqlResult;

use crate::{merge::occasion, planning::reaction};

/// Whether the actions of an UPDATE, DELETE or MERGE may change rows that it has yet to write.
pub(crate) fn has_cycle(statement: &Statement, catalog: &Catalog) -> SqlResult<bool> {
    let is_one_row = |scan: &TableScan, is_simple: bool, condition: &Option<Expr>| {
        SqlResult::Ok(is_simple && scan.members.is_none() && TargetPlan::new(scan, condition.as_ref())?.is_point())
    };
    match statement {
        Statement::Update(update) => {
            let columns: Vec<usize> = update.assignments.iter().map(|(column, _)| *column).collect();
            Ok(comes_back(&update.target, (TriggerEvent::Update, &columns), catalog)?
                && !is_one_row(&update.target, is_simple_update(update), &update.condition)?)
        }
        Statement::Delete(delete) => Ok(comes_back(&delete.target, (TriggerEvent::Delete, &[]), catalog)?
            && !is_one_row(&delete.target, is_simple_delete(delete), &delete.condition)?),
        Statement::Merge(merge) => {
            let mut changes = merge.actions.iter().map(occasion).filter(|(event, _)| *event != TriggerEvent::Insert);
            changes.try_fold(false, |any, change| Ok(any || comes_back(&merge.target, change, catalog)?))
        }
        _ => Ok(false),
    }
}

fn comes_back(scan: &TableScan, (event, columns): (TriggerEvent, &[usize]), catalog: &Catalog) -> SqlResult<bool> {
    let members = scan.members.iter().flat_map(|members| &members.tables).map(|member| &member.table);
    let own: Vec<&Arc<TableDescriptor>> = members.chain([&scan.table]).collect();
    let mut waiting = Vec::new();
    for table in &own {
        let is_assigned = |at: &usize| {
            let column = &table.columns[*at];
            column.generated.is_some() || columns.iter().any(|at| scan.table.columns[*at].name == column.name)
        };
        let acts = |key: &ForeignKey| event == TriggerEvent::Delete || key.referenced.iter().any(is_assigned);
        waiting.extend(ForeignKey::incoming(table, catalog)?.into_iter().filter(acts).map(|key| (key, event)));
    }
    let mut seen = Vec::new();
    while let Some((key, event)) = waiting.pop() {
        let Some(reaction) = reaction(&key, event) else { continue };
        // An action on a partitioned table writes in several steps too: the rows that stay, then those that move.
        let is_within_tree =
            key.child.family.is_partition() && root_of(&key.child, catalog).oid == root_of(&key.parent, catalog).oid;
        if is_within_tree || own.iter().any(|table| table.oid == key.child.oid) {
            return Ok(true);
        }
        if !seen.contains(&(key.child.oid, reaction)) {
            seen.push((key.child.oid, reaction));
            waiting.extend(ForeignKey::incoming(&key.child, catalog)?.into_iter().map(|key| (key, reaction)));
        }
    }
    Ok(false)
}
