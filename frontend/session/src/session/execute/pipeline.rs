//! Statements of the extended protocol that no Sync follows at once.
//!
//! They commit together at the next Sync, as in PostgreSQL. The first one is in no transaction block yet, though: one that needs a
//! transaction of its own runs and commits by itself, and a procedure may end transactions.

use plan::{Ddl, Statement};

use crate::session::{Block, Prepared, Session, utility::defining::check_runs_in_block};

impl Session {
    /// Before the first statement since a Sync, outside of a block. Answers whether an implicit block has begun; if not, the statement
    /// commits by itself and the next one is the first again.
    pub fn begin_pipeline(&mut self, first: &Prepared) -> bool {
        let plan = first.shared.plan.load();
        let commits_at_once = match &plan.statement {
            Statement::Ddl(ddl) if matches!(**ddl, Ddl::Reindex { .. }) => {
                check_runs_in_block(ddl).and_then(|()| ddl::check_reindexed_alone(ddl, &plan.snapshot.catalog)).is_err()
            }
            Statement::Ddl(ddl) => check_runs_in_block(ddl).is_err(),
            Statement::Discard(what) => *what == "ALL",
            Statement::AlterSystem(_) | Statement::Vacuum { .. } | Statement::EndPrepared { .. } => true,
            Statement::Operation(_) => true,
            Statement::Commit { .. } | Statement::Rollback { .. } | Statement::LockTable { .. } => true,
            _ => false,
        };
        if !commits_at_once {
            self.begin_implicit();
            self.leads_pipeline = matches!(plan.statement, Statement::Call(_) | Statement::Do { .. });
        }
        !commits_at_once
    }

    /// Whether the running statement has the transaction to itself so far: it may end it, or begin anew in another one.
    pub(crate) fn owns_transaction(&self) -> bool {
        self.state.block == Block::None || self.leads_pipeline
    }
}
