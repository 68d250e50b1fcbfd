//! What a transaction sees above the versions of a span: values that are at hand, and intents.
//!
//! Somebody may have written more intents than memory holds, so they are read as they are needed.

use std::collections::{BTreeMap, HashMap, btree_map};

use bytes::Bytes;
use prost::Message;
use proto::{Timestamp, kv};
use storage::{Cf, Cursor, Error, Result, Snapshot, Span};

/// Values by key; `None` for deleted ones.
pub(super) type Values = BTreeMap<Bytes, Option<Bytes>>;

/// Values in key order, those at hand before intents of the same key.
pub(super) struct Above {
    at_hand: btree_map::IntoIter<Bytes, Option<Bytes>>,
    next_at_hand: Option<(Bytes, Option<Bytes>)>,
    intents: Option<Intents>,
}

impl Above {
    /// Reads the intents of these transactions that were prepared at or before the timestamps.
    pub(super) fn open(
        engine: &dyn Snapshot,
        span: &Span,
        writers: HashMap<u64, Timestamp>,
        at_hand: Values,
    ) -> Result<Self> {
        let intents = if writers.is_empty() { None } else { Some(Intents::open(engine, span, writers)?) };
        let mut at_hand = at_hand.into_iter();
        Ok(Self { next_at_hand: at_hand.next(), at_hand, intents })
    }

    /// The next key.
    pub(super) fn key(&self) -> Option<&Bytes> {
        let at_hand = self.next_at_hand.as_ref().map(|(key, _)| key);
        let intent = self.intents.as_ref().and_then(|intents| intents.next.as_ref()).map(|(key, _)| key);
        match (at_hand, intent) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }

    /// Takes the next key and its value.
    pub(super) fn next(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>> {
        let Some(key) = self.key().cloned() else { return Ok(None) };
        let intent = match &mut self.intents {
            Some(intents) if intents.next.as_ref().is_some_and(|(next, _)| *next == key) => intents.advance()?,
            _ => None,
        };
        if self.next_at_hand.as_ref().is_some_and(|(next, _)| *next == key) {
            return Ok(std::mem::replace(&mut self.next_at_hand, self.at_hand.next()));
        }
        Ok(intent)
    }
}

/// Some transactions' intents in a span.
struct Intents {
    cursor: Box<dyn Cursor>,
    writers: HashMap<u64, Timestamp>,
    next: Option<(Bytes, Option<Bytes>)>,
}

impl Intents {
    fn open(engine: &dyn Snapshot, span: &Span, writers: HashMap<u64, Timestamp>) -> Result<Self> {
        let mut intents = Self { cursor: engine.cursor(Cf::Intents, span)?, writers, next: None };
        let more = intents.cursor.first()?;
        intents.next = intents.find(more)?;
        Ok(intents)
    }

    /// Takes the next one.
    fn advance(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>> {
        let more = self.cursor.next()?;
        let next = self.find(more)?;
        Ok(std::mem::replace(&mut self.next, next))
    }

    fn find(&mut self, mut more: bool) -> Result<Option<(Bytes, Option<Bytes>)>> {
        while more {
            let intent = kv::Intent::decode(self.cursor.value())
                .map_err(|error| Error::Corrupt(format!("an intent is damaged: {error}")))?;
            if self.writers.get(&intent.txn).is_some_and(|until| intent.prepare_ts <= until.0) {
                return Ok(Some((Bytes::copy_from_slice(self.cursor.key()), intent.value)));
            }
            more = self.cursor.next()?;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use storage::{Batch, Engine, MemoryEngine};

    use super::*;

    #[test]
    fn intents_show_where_nothing_newer_is_at_hand_and_others_do_not() {
        let engine = MemoryEngine::default();
        let mut batch = Batch::default();
        for (key, txn, value) in [("a", 7, Some("1")), ("b", 8, Some("2")), ("c", 7, None), ("d", 7, Some("4"))] {
            let intent = kv::Intent { txn, prepare_ts: 5, value: value.map(Bytes::from), ..kv::Intent::default() };
            batch.put(Cf::Intents, key, intent.encode_to_vec());
        }
        let late = kv::Intent { txn: 7, prepare_ts: 6, value: Some("late".into()), ..kv::Intent::default() };
        batch.put(Cf::Intents, "bb", late.encode_to_vec());
        engine.write(&batch).expect("memory takes every write");
        let at_hand = Values::from([("d".into(), Some("new".into())), ("e".into(), None)]);
        let mut above = Above::open(engine.snapshot().as_ref(), &Span::default(), [(7, Timestamp(5))].into(), at_hand)
            .expect("opens");
        let mut seen = Vec::new();
        while let Some(next) = above.next().expect("reads") {
            seen.push(next);
        }
        let value = |key: &'static str, value: Option<&'static str>| (Bytes::from(key), value.map(Bytes::from));
        assert_eq!(seen, [value("a", Some("1")), value("c", None), value("d", Some("new")), value("e", None)]);
    }
}
