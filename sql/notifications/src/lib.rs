//! NOTIFY and LISTEN: what transactions say to whoever listens, on any node.
//!
//! # Life of a notification
//! 1. The transaction keeps what it has said (`Said`); a rollback forgets it.
//! 2. Its commit locks the number of the newest notification, as the last of its locks, and writes what was said behind it
//!    (`queue`). So the order of numbers is that of commits, and there is no notification without its transaction.
//! 3. The committing node tells the others of the new number. Nodes with listeners read what they have not seen and hand it
//!    to their sessions (`Hub`). Who has not heard looks by itself, now and then.
//! 4. A session gives its client what waits for it (`Inbox`) whenever no transaction is open.
//!
//! # Invariants
//! * A session gets every notification that was committed after its LISTEN, once and in the order of commits, or its
//!   connection ends: never with something left out.
//! * Room is bounded: for what one transaction says, for what is kept for nodes that are slow, and for what waits for a
//!   client.
//! * What finds no room in memory stays in the queue, and a sender is refused before it overwrites that (`tail`). Only a listener
//!   whose node does not answer can miss something.

mod hub;
mod inbox;
mod queue;
mod said;
mod tail;

use std::sync::Arc;

pub use hub::Hub;
pub use inbox::Inbox;
pub use queue::Sender;
pub use said::{Said, SaidMark, Wish};

/// What a client that listens is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    /// The channel.
    pub channel: Arc<str>,
    /// What was said.
    pub payload: Arc<str>,
    /// Process id of the session that has said it.
    pub pid: i32,
}
