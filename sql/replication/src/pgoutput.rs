//! The messages of the output plugin `pgoutput`, as version 1 of its protocol has them, with values as text.

use bytes::{Buf, BufMut, Bytes};
use catalog_store::journal::LogicalMessage;
use proto::Timestamp;
use sql_error::SqlResult;

use crate::{malformed, protocol_time};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// With the LSN of its commit, and the transaction's number.
    Begin {
        lsn: u64,
        xid: u32,
    },
    Commit {
        lsn: u64,
        end: u64,
    },
    Relation(Relation),
    Type {
        oid: u32,
        schema: String,
        name: String,
    },
    Insert {
        relation: u32,
        new: Vec<Value>,
    },
    Update {
        relation: u32,
        old: Option<OldRow>,
        new: Vec<Value>,
    },
    Delete {
        relation: u32,
        old: OldRow,
    },
    Truncate {
        relations: Vec<u32>,
        cascades: bool,
        restarts_identity: bool,
    },
    Logical(LogicalMessage),
    /// Where a transaction came from, if it was itself replicated.
    Origin,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relation {
    pub oid: u32,
    pub schema: String,
    pub name: String,
    /// `relreplident`
    pub identity: u8,
    pub columns: Vec<Column>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// It is part of the replica identity.
    pub is_key: bool,
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldRow {
    /// Otherwise only the columns of the replica identity have values.
    pub is_whole: bool,
    pub values: Vec<Value>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Null,
    /// A large value that an update has left as it was.
    Unchanged,
    Text(String),
}

const CASCADE: u8 = 1;
const RESTART_IDENTITY: u8 = 2;

impl Message {
    /// Times are made of the LSN, which here has a timestamp's milliseconds.
    pub fn encode(&self) -> Bytes {
        let time = |lsn: u64| protocol_time(Timestamp(lsn).millis().cast_signed() * 1000);
        let mut out = Vec::with_capacity(64);
        let mut begin = |tag: u8, number: u32| out.extend([tag].into_iter().chain(number.to_be_bytes()));
        match self {
            Self::Begin { lsn, xid } => {
                out.put_u8(b'B');
                out.put_u64(*lsn);
                out.put_i64(time(*lsn));
                out.put_u32(*xid);
            }
            Self::Commit { lsn, end } => {
                out.put_slice(b"C\0");
                [*lsn, *end, time(*lsn).cast_unsigned()].into_iter().for_each(|number| out.put_u64(number));
            }
            Self::Relation(relation) => {
                begin(b'R', relation.oid);
                put_relation(&mut out, relation);
            }
            Self::Type { oid, schema, name } => {
                begin(b'Y', *oid);
                [schema, name].into_iter().for_each(|text| put_text(&mut out, text));
            }
            Self::Insert { relation, new } => {
                begin(b'I', *relation);
                put_row(&mut out, b'N', new);
            }
            Self::Update { relation, old, new } => {
                begin(b'U', *relation);
                old.iter().for_each(|old| put_old(&mut out, old));
                put_row(&mut out, b'N', new);
            }
            Self::Delete { relation, old } => {
                begin(b'D', *relation);
                put_old(&mut out, old);
            }
            Self::Truncate { relations, cascades, restarts_identity } => {
                begin(b'T', relations.len() as u32);
                out.put_u8((u8::from(*cascades) * CASCADE) | (u8::from(*restarts_identity) * RESTART_IDENTITY));
                relations.iter().for_each(|relation| out.put_u32(*relation));
            }
            Self::Logical(LogicalMessage { is_transactional, lsn, prefix, content }) => {
                out.put_slice(&[b'M', (*is_transactional).into()]);
                out.put_u64(*lsn);
                put_text(&mut out, prefix);
                out.put_u32(content.len() as u32);
                out.put_slice(content);
            }
            Self::Origin => out.put_slice(b"O\0\0\0\0\0\0\0\0\0"),
        }
        out.into()
    }

    pub fn decode(message: &[u8]) -> SqlResult<Self> {
        Reader(message).message().ok_or_else(malformed)
    }
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    out.extend(text.bytes().chain([0]));
}

fn put_relation(out: &mut Vec<u8>, relation: &Relation) {
    [&relation.schema, &relation.name].into_iter().for_each(|text| put_text(out, text));
    out.put_u8(relation.identity);
    out.put_u16(relation.columns.len() as u16);
    for column in &relation.columns {
        out.put_u8(column.is_key.into());
        put_text(out, &column.name);
        out.put_u32(column.type_oid);
        out.put_i32(column.modifier);
    }
}

fn put_old(out: &mut Vec<u8>, old: &OldRow) {
    put_row(out, if old.is_whole { b'O' } else { b'K' }, &old.values);
}

fn put_row(out: &mut Vec<u8>, tag: u8, values: &[Value]) {
    out.put_u8(tag);
    out.put_u16(values.len() as u16);
    for value in values {
        match value {
            Value::Null => out.put_u8(b'n'),
            Value::Unchanged => out.put_u8(b'u'),
            Value::Text(text) => {
                out.put_u8(b't');
                out.put_u32(text.len() as u32);
                out.put_slice(text.as_bytes());
            }
        }
    }
}

struct Reader<'m>(&'m [u8]);

impl Reader<'_> {
    fn byte(&mut self) -> Option<u8> {
        self.0.try_get_u8().ok()
    }

    fn number(&mut self) -> Option<u32> {
        self.0.try_get_u32().ok()
    }

    fn lsn(&mut self) -> Option<u64> {
        self.0.try_get_u64().ok()
    }

    fn take(&mut self, length: usize) -> Option<String> {
        String::from_utf8(self.0.split_off(..length)?.to_vec()).ok()
    }

    fn text(&mut self) -> Option<String> {
        let text = self.take(self.0.iter().position(|byte| *byte == 0)?)?;
        self.byte().map(|_| text)
    }

    fn counted<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.0.try_get_u16().ok()?).map(|_| read(self)).collect()
    }

    fn value(&mut self) -> Option<Value> {
        match self.byte()? {
            b'n' => Some(Value::Null),
            b'u' => Some(Value::Unchanged),
            b't' => self.number().and_then(|length| self.take(length as usize)).map(Value::Text),
            _ => None,
        }
    }

    fn new_row(&mut self) -> Option<Vec<Value>> {
        self.byte().filter(|tag| *tag == b'N').and_then(|_| self.counted(Self::value))
    }

    fn old_row(&mut self) -> Option<OldRow> {
        let tag = self.byte().filter(|tag| matches!(tag, b'K' | b'O'))?;
        Some(OldRow { is_whole: tag == b'O', values: self.counted(Self::value)? })
    }

    fn column(&mut self) -> Option<Column> {
        Some(Column {
            is_key: self.byte()? & 1 != 0,
            name: self.text()?,
            type_oid: self.number()?,
            modifier: self.number()?.cast_signed(),
        })
    }

    fn message(&mut self) -> Option<Message> {
        Some(match self.byte()? {
            b'B' => {
                let (lsn, _time) = (self.lsn()?, self.lsn()?);
                Message::Begin { lsn, xid: self.number()? }
            }
            b'C' => self.byte().and_then(|_flags| Some(Message::Commit { lsn: self.lsn()?, end: self.lsn()? }))?,
            b'R' => Message::Relation(Relation {
                oid: self.number()?,
                schema: self.text()?,
                name: self.text()?,
                identity: self.byte()?,
                columns: self.counted(Self::column)?,
            }),
            b'Y' => Message::Type { oid: self.number()?, schema: self.text()?, name: self.text()? },
            b'I' => Message::Insert { relation: self.number()?, new: self.new_row()? },
            b'U' => {
                let relation = self.number()?;
                let old = if self.0.first() == Some(&b'N') { None } else { Some(self.old_row()?) };
                Message::Update { relation, old, new: self.new_row()? }
            }
            b'D' => Message::Delete { relation: self.number()?, old: self.old_row()? },
            b'T' => {
                let (count, options) = (self.number()?, self.byte()?);
                Message::Truncate {
                    relations: (0..count).map(|_| self.number()).collect::<Option<_>>()?,
                    cascades: options & CASCADE != 0,
                    restarts_identity: options & RESTART_IDENTITY != 0,
                }
            }
            b'M' => Message::Logical(LogicalMessage {
                is_transactional: self.byte()? & 1 != 0,
                lsn: self.lsn()?,
                prefix: self.text()?,
                content: self
                    .number()
                    .and_then(|length| self.0.split_off(..length as usize))
                    .map(Bytes::copy_from_slice)?,
            }),
            b'O' => Message::Origin,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_read_as_written_and_not_when_they_are_cut() {
        let values = vec![Value::Text("é".into()), Value::Null, Value::Unchanged];
        let old = OldRow { is_whole: true, values: values.clone() };
        let columns = vec![Column { is_key: true, name: "id".into(), type_oid: 23, modifier: -1 }];
        for message in [
            Message::Relation(Relation { oid: 7, schema: "s".into(), name: "t".into(), identity: b'd', columns }),
            Message::Update { relation: 7, old: Some(old.clone()), new: values.clone() },
            Message::Update { relation: 7, old: None, new: values },
            Message::Delete { relation: 7, old },
            Message::Truncate { relations: vec![7, 8], cascades: false, restarts_identity: true },
            Message::Begin { lsn: 1 << 60, xid: 9 },
            Message::Logical(LogicalMessage {
                is_transactional: true,
                lsn: 5,
                prefix: "p".into(),
                content: "c".into(),
            }),
        ] {
            let encoded = message.encode();
            assert_eq!(Message::decode(&encoded).unwrap(), message);
            assert!((0..encoded.len()).all(|length| Message::decode(&encoded[..length]).is_err()));
        }
    }
}
