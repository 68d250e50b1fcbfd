//! Changes of child rows that a foreign key asks for, which may ask for more.
//!
//! A cascade runs inside the one that caused it, so a chain of rows that refer to each other would take as much stack as it is
//! long. Beyond [`NESTING_MAX`] cascades are queued instead, and the outermost one works through the queue.

use std::sync::Arc;

use futures::future::BoxFuture;
use proto::SqlResult;

use crate::{Cascade, Dml, Followed, Replaced, TablePlan, target::TargetRow};

/// More levels than a schema has tables below each other, and few enough for any thread's stack.
const NESTING_MAX: usize = 16;

/// The cascades that a statement is in.
#[derive(Default)]
pub(crate) struct Nesting {
    depth: usize,
    queued: Vec<Cascade>,
}

impl Nesting {
    /// Where a further cascade has to wait; `None` if it may run at once.
    pub(crate) fn queue(&mut self) -> Option<&mut Vec<Cascade>> {
        (self.depth >= NESTING_MAX).then_some(&mut self.queued)
    }
}

/// What becomes of locked child rows.
pub(crate) enum ChildChange {
    Delete(Vec<TargetRow>),
    Update(Vec<Replaced>),
}

impl Dml<'_> {
    /// Changes child rows, and all that follows from that. Boxed, as it calls itself.
    pub(crate) fn change_children(
        &mut self,
        plan: Arc<TablePlan>,
        change: ChildChange,
    ) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            self.nesting.depth += 1;
            let mut next = Some((plan, change));
            while let Some((plan, change)) = next.take() {
                match change {
                    ChildChange::Delete(rows) => self.delete_rows(&plan, rows).await?,
                    ChildChange::Update(rows) => self.update_anywhere(&plan, rows).await?,
                }
                if self.nesting.depth == 1
                    && let Some(cascade) = self.nesting.queued.pop()
                {
                    let Followed { child, rows, .. } = self.follow(&cascade).await?;
                    let change = if rows.iter().any(|(_, _, new)| new.is_some()) {
                        ChildChange::Update(
                            rows.into_iter().filter_map(|(key, old, new)| Some((key, old, new?))).collect(),
                        )
                    } else {
                        ChildChange::Delete(rows.into_iter().map(|(key, old, _)| (key, old)).collect())
                    };
                    next = Some((self.table_plan(&child)?, change));
                }
            }
            self.nesting.depth -= 1;
            Ok(())
        })
    }
}
