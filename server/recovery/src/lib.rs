//! Recovery from a lost majority, on the stopped volumes that are left.
//!
//! 1. Each volume is [inspected](Volume::inspect). Its [`Report`] says what its replicas are with all of their logs applied.
//! 2. A [`Plan`] is a pure function of the reports. So machines that are given the same reports agree without talking.
//! 3. Each volume [carries out](Volume::recover) its part. That may be repeated after a crash at any point.
//!
//! # Invariants
//! * Every key gets the newest replica that any survivor has of it. Keys without one stay in a shard that is offline: they are given up
//!   only by a later word of the operator.
//! * The cluster gets another id. So nodes that were not recovered are refused, whatever they remember of terms and members.
//! * Timestamps and identifiers go on above all that the survivors show to have been used.
//!
//! Does not: open files or sockets; read a clock; ask anybody; mend transactions of which only a part has survived.

mod meta_state;
mod plan;
mod report;
mod summary;
mod tiling;
mod volume;

pub use plan::{Plan, PlanError};
pub use report::{Identity, Report, Reports};
pub use volume::{Volume, VolumeError};
