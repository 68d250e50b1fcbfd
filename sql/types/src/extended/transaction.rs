//! Numbers of transactions (xid8) and what a snapshot sees of them (pg_snapshot, txid_snapshot).

use std::{fmt::Write, sync::Arc};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading, fixed::fixed_value};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, text::invalid_input, wire::WireReader};

/// A value of xid8.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionId(pub u64);

/// Reads a number as C does: octal with a 0 in front, hexadecimal with 0x, a sign wraps around. What is no number is 0,
/// as in PostgreSQL.
pub(crate) fn parse_c_number(text: &str) -> u64 {
    let bare = text.trim_start();
    let (negative, bare) = match bare.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, bare.strip_prefix('+').unwrap_or(bare)),
    };
    let (digits, radix) = match bare.strip_prefix("0x").or_else(|| bare.strip_prefix("0X")) {
        Some(hex) => (hex, 16),
        None if bare.starts_with('0') => (bare, 8),
        None => (bare, 10),
    };
    let mut digits = digits.chars().map_while(|c| c.to_digit(radix));
    let value = digits.try_fold(0_u64, |sum, digit| sum.checked_mul(radix.into())?.checked_add(digit.into()));
    match value {
        Some(value) if negative => value.wrapping_neg(),
        value => value.unwrap_or(u64::MAX),
    }
}

fixed_value! {
    TransactionId: XID8, 8 bytes;
    from_bytes = |bytes| TransactionId(u64::from_be_bytes(bytes));
    to_bytes = |id| id.0.to_be_bytes();
    read = |text| Ok(TransactionId(parse_c_number(text)));
    write = |id, out| write!(out, "{}", id.0).expect("a string takes every write");
}

/// Which transactions a snapshot sees: those below `lowest`, and of those below `end` the ones that are not listed.
#[derive(Clone, Debug)]
pub struct TransactionSnapshot {
    oid: Oid,
    parts: Arc<Parts>,
}

#[derive(Debug)]
struct Parts {
    lowest: u64,
    end: u64,
    running: Vec<u64>,
}

impl TransactionSnapshot {
    /// A snapshot; `running` is in ascending order.
    pub fn new(oid: Oid, lowest: u64, end: u64, running: Vec<u64>) -> Self {
        Self { oid, parts: Arc::new(Parts { lowest, end, running }) }
    }

    /// The first transaction that was still running.
    pub fn lowest(&self) -> u64 {
        self.parts.lowest
    }

    /// The first one that had not begun.
    pub fn end(&self) -> u64 {
        self.parts.end
    }

    /// Those that were running.
    pub fn running(&self) -> &[u64] {
        &self.parts.running
    }

    /// Whether a transaction had ended.
    pub fn sees(&self, id: u64) -> bool {
        id < self.lowest() || (id < self.end() && self.running().binary_search(&id).is_err())
    }
}

/// `lowest:end:running,…`
fn parse(oid: Oid, text: &str) -> Option<TransactionSnapshot> {
    // Numbers have 63 bits, so that they fit bigint.
    let number =
        |digits: &str| digits.parse::<i64>().ok().filter(|_| !digits.starts_with(['+', '-'])).map(|id| id as u64);
    let mut parts = text.splitn(3, ':');
    let (lowest, end) = (number(parts.next()?)?, number(parts.next()?)?);
    if lowest == 0 || end < lowest {
        return None;
    }
    let mut running: Vec<u64> = Vec::new();
    let listed = parts.next()?;
    let listed = listed.strip_suffix(',').unwrap_or(listed);
    for digits in listed.split(',').filter(|_| !listed.is_empty()) {
        let id = number(digits)?;
        if id < lowest || id >= end || running.last().is_some_and(|last| id < *last) {
            return None;
        }
        running.push(id);
    }
    running.dedup();
    Some(TransactionSnapshot::new(oid, lowest, end, running))
}

impl ExtendedValue for TransactionSnapshot {
    fn is_type(oid: Oid) -> bool {
        matches!(oid, Oid::PG_SNAPSHOT | Oid::TXID_SNAPSHOT)
    }

    fn oid(&self) -> Oid {
        self.oid
    }

    fn read(text: &str, sql_type: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        parse(sql_type.oid, text).ok_or_else(|| invalid_input("pg_snapshot", text))
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        let running: Vec<String> = self.running().iter().map(u64::to_string).collect();
        write!(out, "{}:{}:{}", self.lowest(), self.end(), running.join(",")).expect("a string takes every write");
    }

    fn write_key(&self, _: &mut Vec<u8>) -> SqlResult<()> {
        Err(SqlError::unsupported("a key over snapshots"))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.oid.0.to_le_bytes());
        out.extend_from_slice(&(self.running().len() as u32).to_le_bytes());
        for id in [self.lowest(), self.end()].iter().chain(self.running()) {
            out.extend_from_slice(&id.to_le_bytes());
        }
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let oid = Oid(u32::from_le_bytes(reader.array()?));
        let count = reader.count()?;
        let mut number = || reader.array().map(u64::from_le_bytes);
        let (lowest, end) = (number()?, number()?);
        Ok(Self::new(oid, lowest, end, (0..count).map(|_| number()).collect::<SqlResult<_>>()?))
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_u32(self.running().len() as u32);
        for id in [self.lowest(), self.end()].iter().chain(self.running()) {
            out.put_u64(*id);
        }
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        let count = reader.int4()?;
        let mut number = || reader.int8().map(|id| id as u64);
        let (lowest, end) = (number()?, number()?);
        let running = (0..count.max(0)).map(|_| number()).collect::<SqlResult<Vec<_>>>()?;
        let ordered = running.is_sorted() && running.iter().all(|id| (lowest..end).contains(id));
        if count < 0 || lowest == 0 || end < lowest || end > i64::MAX as u64 || !ordered {
            let message = "invalid external pg_snapshot data";
            return Err(SqlError::new(SqlState::InvalidBinaryRepresentation, message));
        }
        Ok(Self::new(oid, lowest, end, running))
    }

    fn size(&self) -> usize {
        24 + 8 * self.running().len()
    }
}
