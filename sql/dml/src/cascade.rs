//! Changes of child rows that a foreign key asks for, which may ask for more.
//!
//! A cascade runs inside the one that caused it, so a chain of rows that refer to each other would take as much stack as it is
//! long. Beyond [`NESTING_MAX`] cascades are queued instead, and the outermost one works through the queue.
//!
//! Here a cascade runs as the statement's user. Where that could be told from the child's owner, the session runs it instead. So it does
//! where a cascade may change a row that the statement has read and not yet written.

use access::rows::ForeignKey;
use catalog::{Catalog, ReferentialAction, Volatility};
use functions::EvalContext;
use futures::future::BoxFuture;
use plan::Expr;
use sql_error::SqlResult;
use types::Oid;

use crate::{Cascade, Dml, Followed, Remaining, TablePlan};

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

/// The role that a key's actions run as: the owner of the table that it was defined for.
pub(crate) fn owner_of(key: &ForeignKey, catalog: &Catalog) -> Oid {
    catalog.table(key.defined_for()).unwrap_or(&key.child).owner
}

/// Whether a key's actions evaluate something of another owner's that depends on who evaluates it.
pub fn needs_role_switch(key: &ForeignKey, catalog: &Catalog, eval: &EvalContext) -> SqlResult<bool> {
    if catalog.role(&eval.user).is_some_and(|user| user.oid == owner_of(key, catalog)) {
        return Ok(false);
    }
    let has_domain = key.columns.iter().any(|column| key.child.columns[*column].sql_type.domain != Oid::INVALID);
    let sets_default = [key.on_delete, key.on_update].contains(&ReferentialAction::SetDefault);
    Ok(has_domain || sets_default || TablePlan::new(&key.child, catalog, eval)?.depends_on_role)
}

/// Whether an expression may answer or do something else for another user.
pub(crate) fn depends_on_role(expr: &Expr) -> bool {
    plan::walk::any(expr, &mut |node| match node {
        Expr::Routine(_) => true,
        Expr::Call { function, .. } => function.volatility != Volatility::Immutable,
        // Its elements or fields may be of domains.
        Expr::Cast { sql_type, .. } => sql_type.declared().is_user_defined(),
        _ => false,
    })
}

impl Dml<'_> {
    /// Changes child rows, and all that follows from that. Boxed, as it calls itself.
    pub(crate) fn change_children(&mut self, cascade: Cascade) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            self.nesting.depth += 1;
            let mut next = Some(cascade);
            while let Some(cascade) = next {
                let mut remaining = Remaining::default();
                while !remaining.is_empty() {
                    let Followed { child, rows, .. } = self.follow(&cascade, &mut remaining).await?;
                    let plan = self.table_plan(&child)?;
                    if cascade.deletes() {
                        self.delete_rows(&plan, rows.into_iter().map(|(key, old, _)| (key, old)).collect()).await?;
                    } else {
                        let rows = rows.into_iter().filter_map(|(key, old, new)| Some((key, old, new?)));
                        self.update_anywhere(&plan, rows.collect()).await?;
                    }
                    self.txn.relieve().await?;
                }
                next = if self.nesting.depth == 1 { self.nesting.queued.pop() } else { None };
            }
            self.nesting.depth -= 1;
            Ok(())
        })
    }
}
