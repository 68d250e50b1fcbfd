//! What expressions and functions can see of a session, and what they can say to its client.

pub(super) mod advisory;
pub(super) mod background;
pub(super) mod client_encoding;
pub(super) mod domains;
pub(super) mod host;
pub(super) mod listed;
pub(super) mod notice;
pub(super) mod notice_queue;
pub(super) mod seen_transactions;
pub(super) mod sizes;
pub(super) mod weak_host;
