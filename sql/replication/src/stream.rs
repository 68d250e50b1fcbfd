//! What the CopyData messages of a replication stream hold.

use access::clock::micros_now;
use bytes::{Buf, BufMut, Bytes};
use sql_error::SqlResult;

use crate::{malformed, protocol_time};

/// From the publisher.
#[derive(Debug, PartialEq, Eq)]
pub enum Sent {
    /// XLogData, with a message of `pgoutput`.
    Data { lsn: u64, message: Bytes },
    /// Every commit below `lsn` has been sent.
    Keepalive { lsn: u64, wants_reply: bool },
}

impl Sent {
    pub fn encode(&self) -> Bytes {
        let (mut out, now) = (Vec::new(), protocol_time(micros_now()).cast_unsigned());
        match self {
            Self::Data { lsn, message } => {
                out.reserve_exact(25 + message.len());
                out.put_u8(b'w');
                [*lsn, *lsn, now].into_iter().for_each(|number| out.put_u64(number));
                out.put_slice(message);
            }
            Self::Keepalive { lsn, wants_reply } => {
                out.put_u8(b'k');
                [*lsn, now].into_iter().for_each(|number| out.put_u64(number));
                out.put_u8((*wants_reply).into());
            }
        }
        out.into()
    }

    /// With the time at which it was sent, in microseconds since 1970.
    pub fn decode(mut data: Bytes) -> SqlResult<(Self, i64)> {
        let time = |mut field: &[u8]| field.get_i64().saturating_sub(protocol_time(0));
        match (data.try_get_u8(), data.try_get_u64(), data.len()) {
            (Ok(b'w'), Ok(lsn), 16..) => Ok((Self::Data { lsn, message: data.slice(16..) }, time(&data[8..]))),
            (Ok(b'k'), Ok(lsn), 9) => Ok((Self::Keepalive { lsn, wants_reply: data[8] != 0 }, time(&data))),
            _ => Err(malformed()),
        }
    }
}

/// From the subscriber: a standby status update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// It has stored every commit below this.
    pub flushed: u64,
    pub wants_reply: bool,
}

impl Status {
    pub fn encode(self) -> Vec<u8> {
        let mut out = vec![b'r'];
        (0..3).for_each(|_| out.put_u64(self.flushed));
        out.put_i64(protocol_time(micros_now()));
        out.put_u8(self.wants_reply.into());
        out
    }

    /// `None` for hot standby feedback, which says nothing about a logical slot.
    pub fn decode(data: &[u8]) -> SqlResult<Option<Self>> {
        match (data.first(), data.len()) {
            (Some(b'r'), 34) => Ok(Some(Self { flushed: (&data[9..]).get_u64(), wants_reply: data[33] != 0 })),
            (Some(b'h'), _) => Ok(None),
            _ => Err(malformed()),
        }
    }
}
