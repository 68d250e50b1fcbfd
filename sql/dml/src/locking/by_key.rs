//! SELECT … FOR UPDATE of one row by key, and its weaker forms: locked as a row that is to be changed, without operators.

use access::point_get::row_query;
use catalog::ColumnId;
use plan::{Expr, LockStrength, LockWait, Query, RowLock};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::SqlResult;
use types::Datum;

use super::{LockRequest, TargetPlan};
use crate::Dml;

/// A SELECT that locks at most one row.
#[derive(Clone, Debug)]
pub struct LockedSelect {
    pub target: TargetPlan,
    lock: LockRequest,
    /// The select list over the table's row.
    exprs: Vec<Expr>,
    /// The columns that it reads.
    wanted: Vec<ColumnId>,
}

impl LockedSelect {
    /// The query as one of this kind, if it is.
    pub fn of(query: &Query) -> SqlResult<Option<Self>> {
        let ([lock], Some((scan, condition, exprs))) = (&query.locks[..], row_query(query)) else { return Ok(None) };
        if scan.members.is_some() {
            return Ok(None);
        }
        let target = TargetPlan::new(scan, Some(&condition))?;
        let fits = target.is_point() && lock.references == [scan.reference];
        let wanted = target.wanted(exprs.iter().flat_map(plan::visit::columns_of).collect());
        Ok(fits.then(|| Self { target, lock: lock.into(), exprs: exprs.to_vec(), wanted }))
    }

    /// Locks the row and answers it.
    #[boxed::future]
    pub async fn run(&self, dml: &mut Dml<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(row) = dml.point(&self.target, &self.wanted, self.lock, None).await? else { return Ok(None) };
        self.exprs.iter().map(|expr| dml.context().value(expr, &row.values)).collect::<SqlResult<_>>().map(Some)
    }
}

impl From<&RowLock> for LockRequest {
    fn from(lock: &RowLock) -> Self {
        let mode = match lock.strength {
            LockStrength::KeyShare => LockMode::KeyShare,
            LockStrength::Share => LockMode::ForShare,
            LockStrength::NoKeyUpdate => LockMode::ForNoKeyUpdate,
            LockStrength::Update => LockMode::ForUpdate,
        };
        let wait = match lock.wait {
            LockWait::Block => WaitPolicy::Block,
            LockWait::Nowait => WaitPolicy::Nowait,
            LockWait::SkipLocked => WaitPolicy::Skip,
        };
        Self { mode, wait }
    }
}
