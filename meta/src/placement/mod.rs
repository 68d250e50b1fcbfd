//! How the keys are divided into shards, and where replicas and leaders are to be.
//!
//! [`plan`] is pure: from what is ([`View`]) and what is under way it answers what to do next, a bounded list. It keeps no
//! plan of its own: what it sees after a step, or after a failure, decides the next one. So a move of several steps (a
//! replica is added, the leader moves, the old replica goes) is a matter of seeing the same need again. The leader of the
//! meta group has its steps carried out by a [`Mover`] (`Meta::keep_placement`).

mod affinity;
mod balance;
mod choose;
mod drive;
pub mod factor;
mod lost;
mod mover;
mod observe;
mod orders;
mod plan;
mod policy;
mod read_replicas;
mod repair;
mod resize;
mod rule;
mod survival;
mod view;
mod work;

pub use lost::EMPTY;
pub(crate) use lost::abandon;
pub(crate) use mover::Jobs;
pub use mover::{Mover, Progress};
pub use observe::{DEAD_NODE_AFTER, DEAD_NODE_AFTER_S, SHARD_MAX_BYTES};
pub(crate) use observe::{dead_node_after_ms, has_automatic_read_leases, max_bytes, move_rate};
pub use orders::ORDERED;
pub(crate) use orders::Orders;
pub use plan::{Limits, emptied, plan};
pub(crate) use policy::Policy;
pub use rule::Rule;
pub(crate) use survival::zone_of;
pub use survival::{Survival, region_of};
pub use view::{Action, Group, Liveness, META, Node, Reason, Step, View, parse_locality};
