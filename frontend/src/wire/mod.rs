//! The PostgreSQL wire protocol, versions 3.0 and 3.2: pgwire's message types and codec behind a validation pass.
//!
//! # Invariants
//! * A length field is checked against a named bound before anything is buffered or allocated for it.
//! * pgwire decodes only validated frames. On its own it replaces invalid UTF-8, accepts unterminated strings and
//!   trailing bytes, and reads every negative length as NULL, where PostgreSQL reports an error.
//!
//! # What does not go through pgwire, and why
//! * FunctionCall and FunctionCallResponse: pgwire has neither.
//! * DataRow (`rows`): pgwire's owns a buffer, so every value would be copied once more.
//! * The statement text of a long Query or Parse: pgwire would copy it. It is borrowed from the input buffer.
//! * Incoming CopyData during COPY: pgwire buffers a whole message, up to 1 GB. Its payload is streamed.
//! * Frame boundaries: the bounds check finds them anyway, and a frame in another client encoding has to be transcoded
//!   (`encoding`) before pgwire, which knows UTF-8 only, sees it.
//!
//! Does not: read sockets, know what messages mean.

mod error;
mod frame;
mod reader;
mod request;
mod respond;
mod startup;
#[cfg(test)]
mod tests;

pub use error::{DecodeError, FrameError};
pub use frame::{
    AUTHENTICATION_BYTES_MAX, Frame, HEADER_BYTES, MESSAGE_BYTES_MAX, Piece, SHORT_MESSAGE_BYTES_MAX,
    STARTUP_BYTES_MAX, Taken, next_whole, startup_packet, take_frame, take_piece,
};
pub use reader::Reader;
pub use request::{FunctionCall, Request, format_code, sasl_initial_response, sasl_response};
pub(crate) use respond::{
    backend_key, command_complete, copy_in_response, copy_out_response, error_response, finish_message,
    function_call_response, negotiate_version, notice_response, notification_response, parameter_description,
    parameter_status, put, row_description, start_message,
};
pub use startup::{Startup, StartupParameters};
