//! Faults on clusters of real processes, and checkers of what their clients saw.
//!
//! A run is a workload whose clients log every operation, a schedule of faults from a seed, and at the end a look at
//! everything by every node. Checkers know nothing of the database: they get histories. The server does not depend on this.

mod aftermath;
pub mod check;
mod churn;
pub mod cluster;
pub mod coordinator;
pub mod ddl;
pub mod drain;
pub mod failover;
pub mod history;
pub mod nemesis;
pub mod network;
mod replacement;
pub mod report;
pub mod runner;
pub mod session;
pub mod unsynced;
pub mod workload;
