//! Clients whose text is not in UTF-8 (`client_encoding`).
//!
//! pgwire reads and writes UTF-8 only, whoever the client is. Here is the one place where they become those of another
//! encoding: a message that has come in is made anew before it is decoded (`incoming`), those that go out once they are written
//! (`outgoing`). Clients in UTF8 pay for a comparison for each message and each batch of rows.
//!
//! Text within binary parameters is changed when their types are known. What COPY moves has an encoding of its own, of which the
//! executor takes care; its data passes by here.

mod incoming;
mod outgoing;

pub(crate) use incoming::decode_request;
pub(crate) use outgoing::{encode_messages, encode_or_mark, encode_rows};
