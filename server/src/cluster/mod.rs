//! What makes a process a node among others: joining, and the connections to them.

mod doubles;
pub(crate) mod founding;
mod idleness;
mod join;
mod membership;
mod peers;
mod search;
mod service;
pub(crate) mod token;

pub use doubles::DoubleError;
pub(crate) use doubles::await_forgotten_member;

pub use join::JoinError;
pub(crate) use membership::{Addresses, Membership, random_id};
pub(crate) use peers::Peers;
pub(crate) use search::Search;
pub(crate) use service::Served;
pub use token::TokenError;
