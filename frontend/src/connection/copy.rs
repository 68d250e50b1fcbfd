//! COPY FROM STDIN and TO STDOUT.

use std::pin::pin;

use bytes::{Bytes, BytesMut};
use pgwire::messages::{
    PgWireFrontendMessage,
    copy::{CopyData, CopyDone},
};
use session::{CommandTag, CopyIn, CopyOut};
use sql_error::{SqlError, SqlState};

use super::{Connection, End, Stop, wait::watch};
use crate::{
    encoding::decode_request,
    socket::OUTPUT_BYTES,
    wire::{self, Piece, Request, Taken},
};

/// Data handed to the session at once. Clients send a message for each row; handing each on would cost more than the
/// row.
const CHUNK_BYTES: usize = 64 << 10;

impl Connection {
    /// Takes the client's data until it says that this was all.
    pub(super) async fn copy_in(&mut self, mut copy: Box<CopyIn>) -> Result<CommandTag, Stop> {
        wire::copy_in_response(&mut self.socket.output, copy.columns(), copy.binary());
        self.socket.mark_due();
        let mut chunk = BytesMut::new();
        // Of the CopyData message at hand.
        let mut rest = 0;
        loop {
            match wire::take_piece(&mut self.socket.input, &mut rest).map_err(End::from)? {
                Taken::Needs(bytes) => self.wait_for_data(bytes).await?,
                Taken::Whole(Piece::Data(data)) => {
                    add_data(&mut chunk, data);
                    if chunk.len() >= CHUNK_BYTES {
                        let written = self.copy_write(&mut copy, chunk.split().freeze()).await;
                        if written.is_err() {
                            self.passing_over = rest;
                        }
                        written?;
                    }
                }
                Taken::Whole(Piece::Message(mut frame)) => {
                    let tag = frame.tag;
                    let request = decode_request(&mut frame, self.session.format().encoding).map_err(SqlError::from)?;
                    let Request::Message { message, .. } = request else {
                        return Err(End::Fatal(unexpected(tag)).into());
                    };
                    match message {
                        PgWireFrontendMessage::CopyDone(_) => {
                            self.copy_write(&mut copy, chunk.freeze()).await?;
                            return Ok(
                                watch(&mut self.socket, &self.control, pin!(copy.finish(&mut self.session))).await??
                            );
                        }
                        PgWireFrontendMessage::CopyFail(failure) => {
                            return Err(watch(
                                &mut self.socket,
                                &self.control,
                                pin!(copy.fail(&mut self.session, &failure.message)),
                            )
                            .await?
                            .into());
                        }
                        // Drivers that pipeline send them; they mean nothing here.
                        PgWireFrontendMessage::Flush(_) | PgWireFrontendMessage::Sync(_) => {}
                        PgWireFrontendMessage::Terminate(_) => return Err(End::Gone.into()),
                        _ => return Err(End::Fatal(unexpected(tag)).into()),
                    }
                }
            }
        }
    }

    async fn copy_write(&mut self, copy: &mut CopyIn, data: Bytes) -> Result<(), Stop> {
        if data.is_empty() {
            return Ok(());
        }
        Ok(watch(&mut self.socket, &self.control, Box::pin(copy.write(&mut self.session, data)).as_mut()).await??)
    }

    /// Sends the data of COPY TO.
    pub(super) async fn copy_out(&mut self, mut copy: CopyOut) -> Result<CommandTag, Stop> {
        wire::copy_out_response(&mut self.socket.output, copy.columns(), copy.binary());
        loop {
            let data = watch(&mut self.socket, &self.control, pin!(copy.next())).await??;
            let Some(data) = data else { break };
            let mut start = 0;
            for end in copy.row_ends() {
                let row = data.slice_ref(data.get(start..*end).unwrap_or_default());
                start = *end;
                if row.len() > wire::MESSAGE_BYTES_MAX - 4 {
                    return Err(SqlError::new(SqlState::ProgramLimitExceeded, "row is too long for a message").into());
                }
                wire::put(&mut self.socket.output, &CopyData::new(row));
                if self.socket.output.len() >= OUTPUT_BYTES {
                    self.flush().await?;
                }
            }
        }
        wire::put(&mut self.socket.output, &CopyDone::new());
        Ok(copy.tag())
    }
}

/// Collects small pieces; a large one is kept as it is.
fn add_data(chunk: &mut BytesMut, data: BytesMut) {
    if chunk.is_empty() && data.len() >= CHUNK_BYTES {
        *chunk = data;
    } else {
        chunk.extend_from_slice(&data);
    }
}

fn unexpected(tag: u8) -> SqlError {
    let message = format!("unexpected message type 0x{tag:02X} during COPY from stdin");
    SqlError::new(SqlState::ProtocolViolation, message)
}
