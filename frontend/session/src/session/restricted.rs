//! Security-restricted operations: the query of a materialized view is computed as the view's owner, whoever asks for it, and
//! leaves nothing behind that would run later as somebody else.

use catalog::{Catalog, Descriptor};
use functions::EvalContext;
use plan::QualifiedName;
use proto::{SqlError, SqlResult, SqlState};

use super::Session;

impl Session {
    /// Computes the rows of a materialized view that REFRESH has just emptied.
    pub(super) async fn refresh_as_owner(&mut self, name: &QualifiedName) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let mark = self.state.host.settings.lock().mark();
        if let Some(owner) = owner_of(name, &snapshot.catalog) {
            self.state.host.act_as_owner(owner, &snapshot.catalog);
        }
        let (eval, _) = self.state.environment(&snapshot);
        let filled = self.fill_restricted(name, &eval).await;
        self.state.host.settings.lock().rollback_to(mark);
        filled
    }

    async fn fill_restricted(&mut self, name: &QualifiedName, eval: &EvalContext) -> SqlResult<()> {
        let before = std::mem::replace(&mut self.routines.restricted, true);
        let filled = Box::pin(self.fill_refreshed(name, eval)).await;
        self.routines.restricted = before;
        filled
    }

    /// 42501 for what would run after the operation has ended.
    pub(super) fn refuse_restricted(&self, what: &str) -> SqlResult<()> {
        if !self.routines.restricted {
            return Ok(());
        }
        let message = format!("cannot {what} within security-restricted operation");
        Err(SqlError::new(SqlState::InsufficientPrivilege, message))
    }
}

/// The name of a relation's owner.
fn owner_of<'c>(name: &QualifiedName, catalog: &'c Catalog) -> Option<&'c str> {
    match catalog.get(catalog.relation(&name.schema, &name.name)?.owner()?) {
        Some(Descriptor::Role(role)) => Some(&role.name),
        _ => None,
    }
}
