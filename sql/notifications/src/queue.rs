//! Notifications as rows: a ring of entries behind the number of the newest.
//!
//! # Invariants
//! * Whoever writes entries holds the lock on the number of the newest: numbers follow each other without gaps, in the
//!   order of commits.
//! * An entry tells its number. So a reader that comes too late sees that it was overwritten.

use std::{ops::RangeInclusive, sync::Arc};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use catalog_store::sequence::lock_position;
use sql_error::SqlResult;
use types::Oid;

use crate::{Notification, said::Message};

/// Entries that are kept. A node that has seen none of them has missed something.
pub(crate) const SLOTS: u64 = 1 << 14;
/// Size from which another entry is begun.
const ENTRY_BYTES: usize = 64 << 10;

/// Who says something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sender {
    /// Notifications stay in their database.
    pub database: Oid,
    /// Process id.
    pub pid: i32,
}

/// What was said by one transaction, or a part of it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub database: Oid,
    pub notifications: Vec<Notification>,
}

/// Writes what a transaction has said, as the last thing before its commit. Answers the numbers of its entries.
pub(crate) async fn append(txn: &mut kv::Txn, sender: Sender, messages: &[Message]) -> SqlResult<RangeInclusive<u64>> {
    let key = catalog_store::notified_key();
    let mut number = decode_number(lock_position(txn, &key).await?.as_deref());
    let (first, mut rest) = (number + 1, messages);
    while !rest.is_empty() {
        number += 1;
        let (entry, taken) = encode(number, sender, rest);
        txn.put_guarded(catalog_store::notification_key(slot(number)), entry);
        rest = &rest[taken..];
    }
    txn.put(key, Bytes::copy_from_slice(&number.to_be_bytes()));
    Ok(first..=number)
}

/// The number of the newest entry.
pub(crate) async fn newest(client: &kv::Client) -> SqlResult<u64> {
    Ok(decode_number(client.read_latest(catalog_store::notified_key()).await?.as_deref()))
}

/// Entries by their numbers, each of which was committed; `None` for one that was overwritten since.
pub(crate) async fn read(client: &kv::Client, numbers: RangeInclusive<u64>) -> SqlResult<Vec<Option<Entry>>> {
    let keys: Vec<Bytes> = numbers.clone().map(|number| catalog_store::notification_key(slot(number))).collect();
    let mut txn = client.begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let entries = txn.get_newest(&keys).await?;
    Ok(entries.into_iter().zip(numbers).map(|(entry, number)| decode(entry?, number)).collect())
}

fn slot(number: u64) -> u32 {
    (number % SLOTS) as u32
}

fn decode_number(bytes: Option<&[u8]>) -> u64 {
    bytes.and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_be_bytes)
}

/// As many messages as fit into an entry, and how many these are.
fn encode(number: u64, sender: Sender, messages: &[Message]) -> (Bytes, usize) {
    let mut entry = BytesMut::new();
    entry.put_u64(number);
    entry.put_u32(sender.database.0);
    entry.put_i32(sender.pid);
    let mut taken = 0;
    for (channel, payload) in messages {
        if taken > 0 && entry.len() + channel.len() + payload.len() > ENTRY_BYTES {
            break;
        }
        // Both are far shorter than that.
        for text in [channel, payload] {
            entry.put_u16(text.len() as u16);
            entry.put_slice(text.as_bytes());
        }
        taken += 1;
    }
    (entry.freeze(), taken)
}

fn decode(mut entry: Bytes, number: u64) -> Option<Entry> {
    if entry.try_get_u64().ok()? != number {
        return None;
    }
    let database = Oid(entry.try_get_u32().ok()?);
    let pid = entry.try_get_i32().ok()?;
    let mut notifications = Vec::new();
    while entry.has_remaining() {
        let (channel, payload) = (decode_text(&mut entry)?, decode_text(&mut entry)?);
        notifications.push(Notification { channel, payload, pid });
    }
    Some(Entry { database, notifications })
}

fn decode_text(entry: &mut Bytes) -> Option<Arc<str>> {
    let length = usize::from(entry.try_get_u16().ok()?);
    let text = (entry.len() >= length).then(|| entry.split_to(length))?;
    std::str::from_utf8(&text).ok().map(Arc::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENDER: Sender = Sender { database: Oid(5), pid: 77 };

    fn message(channel: &str, payload: &str) -> Message {
        (Arc::from(channel), Arc::from(payload))
    }

    #[test]
    fn entries_are_read_back_under_their_number_only() {
        let messages = [message("a", "1"), message("ü", "")];
        let (entry, taken) = encode(9, SENDER, &messages);
        assert_eq!((taken, decode(entry.clone(), 9 + SLOTS)), (2, None));
        let read = decode(entry.clone(), 9).expect("a whole entry");
        assert_eq!((read.database, read.notifications.len()), (Oid(5), 2));
        assert_eq!(read.notifications[1], Notification { channel: "ü".into(), payload: "".into(), pid: 77 });
        assert_eq!(decode(entry.slice(..entry.len() - 1), 9), None);
    }

    #[test]
    fn much_that_is_said_takes_several_entries() {
        let messages: Vec<Message> = (0..20).map(|i| message("a", &format!("{i}{}", "x".repeat(7000)))).collect();
        let (mut number, mut rest, mut read) = (0, &messages[..], Vec::new());
        while !rest.is_empty() {
            number += 1;
            let (entry, taken) = encode(number, SENDER, rest);
            assert!(entry.len() <= ENTRY_BYTES + 8);
            read.extend(decode(entry, number).expect("a whole entry").notifications);
            rest = &rest[taken..];
        }
        assert!(number > 1 && read.iter().zip(&messages).all(|(read, said)| read.payload == said.1));
        assert_eq!(read.len(), messages.len());
    }
}
