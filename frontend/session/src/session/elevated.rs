//! The server's own statements within the transaction of a worker that runs as an ordinary role.
//!
//! The other way round would not be safe: in a superuser's session, any code that runs under SET ROLE can reset it.

use catalog_store::BOOTSTRAP_ROLE;
use functions::RunAs;
use sql_error::SqlResult;
use types::Datum;

use crate::session::Session;

/// No role's objects are found by name, and no ordinary trigger or event trigger fires.
const SETTINGS: [(&str, &str); 2] = [("search_path", ""), ("session_replication_role", "replica")];

/// Runs statements as the bootstrap superuser. They must not reach any role's code.
pub struct Elevated<'s>(pub &'s mut Session);

impl Elevated<'_> {
    /// As [`Session::first_value`], in the open transaction block.
    pub async fn first_value(self, statement: &str) -> SqlResult<Option<Datum>> {
        let Self(session) = self;
        let catalog = session.state.take_snapshot().await?;
        let _switch = session.state.host.switch_role(RunAs::Definer(BOOTSTRAP_ROLE), &catalog);
        let mark = session.state.host.settings.lock().mark();
        for (name, value) in SETTINGS {
            session.state.host.settings.lock().put(name, value, true);
        }
        let value = session.first_value(statement).await;
        session.state.host.settings.lock().rollback_to(mark);
        value
    }
}
