//! What functions ask of the session that runs them, one trait for each subject.

mod coordination;
mod deparser;
mod process;
mod routines;
mod sequences;
mod system_relations;
mod transactions;

pub use coordination::{AdvisoryLock, Coordination};
pub use deparser::Deparser;
pub use process::{Process, RelationUse};
pub use routines::{CatalogCall, Routines};
pub use sequences::Sequences;
use sql_error::SqlResult;
pub use system_relations::SystemRelations;
pub use transactions::{RunningTransactions, Transactions};
use types::Oid;

use crate::FunctionState;

/// The session's catalog, settings and client, and the parts that only some functions need.
pub trait Host:
    Coordination
    + Deparser
    + Process
    + Routines
    + Sequences
    + SystemRelations
    + Transactions
    + Send
    + Sync
    + std::fmt::Debug
{
    /// The catalog as the running statement sees it.
    fn catalog(&self) -> std::sync::Arc<catalog::Catalog>;
    /// Whether a role has one of these privileges on a sequence.
    fn may_use(&self, user: &std::sync::Arc<str>, sequence: Oid, any: catalog::rights::Privileges) -> bool {
        catalog::rights::Rights::of(&self.catalog(), user).may_use(sequence, any)
    }
    /// A parameter as SHOW prints it; `None` for an unknown one.
    fn setting(&self, name: &str) -> Option<String>;
    /// Changes a parameter as SET does; answers its new value.
    fn set_setting(&self, name: &str, value: &str, local: bool) -> SqlResult<String>;
    /// Tells the client something that is no error.
    fn tell(&self, notice: sql_error::Notice) {
        let _ = notice;
    }
    /// The same as a warning.
    fn warn(&self, message: sql_error::SqlError) {
        self.tell(sql_error::Notice { severity: sql_error::Severity::Warning, message });
    }
    /// Where the client is; `None` if it is in the same process.
    fn client(&self) -> Option<std::net::SocketAddr> {
        None
    }
    /// Where the client has found the server.
    fn server(&self) -> Option<std::net::SocketAddr> {
        None
    }
    /// The state of the session that functions of this crate keep themselves.
    fn function_state(&self) -> Option<std::sync::Arc<FunctionState>> {
        None
    }
    /// Waits, ending early with an error when the statement is cancelled (`pg_sleep`).
    fn sleep(&self, microseconds: i64) -> SqlResult<()>;
}
