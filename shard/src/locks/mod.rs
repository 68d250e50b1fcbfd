//! The lock table of a node: locks on rows, tables and objects of the catalog, held from the statement to the commit.
//!
//! # Rules
//! * Queued requests for one key are granted in the order of arrival, as far as they conflict. One for a table or an object queues
//!   behind those even if no holder is in its way; one for a row does not, as in PostgreSQL.
//! * A transaction that strengthens its own lock goes ahead of those that wait for it.
//! * A request that only waits for its turn goes ahead if that breaks a cycle of waits.
//! * A transaction never conflicts with itself.
//! * Before it waits, a request looks for a cycle of waits through itself. If there is one it fails with the cycle, so no
//!   deadlock ever stands.
//! * Every row lock is preceded by an intention lock on the row's table (the first four bytes of the key), against which an
//!   exclusive table lock waits.
//!
//! # Invariants
//! * `holders` of one key are pairwise compatible.
//! * A key without holders has no waiters and no entry.
//! * `held[t]` lists exactly the keys that `t` holds, but for those [lent](Lent) to a request of its.
//! * A lock keeps the *tenure* in which it was granted, also at a successor. Whenever a lock is taken from its holder, or others
//!   may have granted its key, the table begins a tenure that no table has had. So a lock that has the tenure of its first grant
//!   has been held ever since.
//!
//! The table lives in memory at the leader: a new leader starts without locks, or with those that the last one has left it.

mod beside;
mod cycles;
mod holders;
mod lent;
mod passing;
mod state;
mod table;
mod transfer;
mod wait;

pub(crate) use lent::Lent;
pub(crate) use proto::HeldMode as Mode;
pub(crate) use table::LockTable;
pub use table::LongWait;
pub(crate) use wait::{BehindIntent, Refusal, Wait};
