//! Scans of parents: one of each table that can hold the rows.

use std::sync::Arc;

use access::partitions;
use datafusion::physical_plan::ExecutionPlan;
use optimizer::{
    expr::remap,
    ir::{Column, Scan},
};
use plan::{Expr, Members};
use sql_error::SqlResult;

use super::{Above, Lower, Lowered, pushed, schema_of, single, unions::ungathered};
use crate::{
    explain::Note,
    operators::{Append, OperatorExec},
    scan::ShardScanExec,
};

impl Lower<'_> {
    /// The rows of a parent that may satisfy some conditions. The conditions are applied by the caller.
    pub(super) fn members(
        &self,
        columns: &[Column],
        scan: &Scan,
        members: &Members,
        conditions: &[Expr],
    ) -> SqlResult<Lowered> {
        let mut over_parent = conditions.to_vec();
        // The row's key and the table's OID are in no partition key.
        let place = |at: usize| scan.positions.get(at).copied().unwrap_or(usize::MAX);
        over_parent.iter_mut().for_each(|condition| remap(condition, &place));
        let context = self.context();
        let found = partitions::surviving(members, &over_parent.iter().collect::<Vec<_>>(), &context)?;
        let read = |at: usize| self.scan(columns, &scan.of_member(&members.tables[at]), conditions);
        match found.as_slice() {
            [] => return Ok(self.empty(columns)),
            [only] => return read(*only),
            _ => {}
        }
        let scans = found.into_iter().map(read).collect::<SqlResult<Vec<_>>>()?;
        let (plans, notes): (Vec<_>, Vec<_>) = scans.into_iter().map(|scan| (single(scan.plan), scan.note)).unzip();
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(Append::of_scans(), plans, schema_of(columns)));
        let note = self.note(|| Note { children: notes, gathers_scans: true, ..Note::titled("Append").metered(&plan) });
        Ok(Lowered { plan, note })
    }
}

/// Puts an operator into the fragments of all scans behind a parent. Where one of them is no work of shards, the operator works
/// on its rows here.
pub(super) fn push(plan: &Arc<dyn ExecutionPlan>, operator: Above<'_>) -> SqlResult<Option<Arc<dyn ExecutionPlan>>> {
    let Some(append) = plan.downcast_ref::<OperatorExec>() else { return Ok(None) };
    let over = append.over_each(|scans| {
        let mut is_pushed = false;
        let mut plans = Vec::with_capacity(scans.len());
        for scan in scans {
            let below = match ungathered(scan).downcast_ref::<ShardScanExec>() {
                Some(scan) => pushed(scan, operator)?,
                None => None,
            };
            is_pushed |= below.is_some();
            plans.push(match below {
                Some(plan) => single(plan),
                None => single(operator(Arc::clone(scan))?),
            });
        }
        Ok(is_pushed.then_some(plans))
    })?;
    Ok(over.map(|plan| Arc::new(plan) as Arc<_>))
}
