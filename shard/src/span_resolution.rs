//! Resolves the intents that a decided transaction has in a span.
//!
//! A command resolves a bounded part, so that other commands of the shard are not held up. For a large transaction the leader reads the
//! next parts on another thread meanwhile. That brings them into the engine's cache, and tells their ends, so that commands are pipelined.
//!
//! # Invariants
//! * The parts cover the span. Where they end is only a hint: a command answers what it has left, and that is proposed again.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use prost::Message;
use proto::kv::{self, command, response};
use storage::{Cf, Engine};

use crate::{
    mvcc,
    read::inner_span,
    replica::{Failure, Replica, read_failure},
    serving::At,
};

/// Intents that one command looks at: some milliseconds of applying.
pub(crate) const RESOLVE_INTENTS_MAX: u32 = 4096;
/// Bytes of intents after which a part ends, so that those which are read ahead fit a small cache.
const PART_BYTES: usize = 1 << 20;
/// Parts that are read ahead at once.
const PARTS_AHEAD: usize = 8;
/// One command is replicated while another is applied. More would only delay the shard's other commands.
const COMMANDS_MAX: usize = 2;

pub(crate) struct SpanResolver<'r> {
    pub(crate) replica: &'r Replica,
    pub(crate) at: At,
    /// Without keys and spans.
    pub(crate) command: &'r kv::ResolveCommand,
}

#[derive(Debug, PartialEq)]
struct Part {
    span: kv::Span,
    /// Its first intent is a deletion, so a [gap](mvcc::find_gaps) may begin there.
    deletes: bool,
}

impl SpanResolver<'_> {
    pub(crate) async fn resolve(&self, span: kv::Span) -> Result<(), Failure> {
        // Most spans end with their first command, and are not read twice.
        let Some(rest) = self.propose(span.clone()).await? else { return Ok(()) };
        let (mut parts, mut deleted) = (self.read_ahead(Some(rest)).await?, vec![span.start.to_vec()]);
        while let Some(last) = parts.last() {
            let rest = kv::Span { start: last.span.end.clone(), end: span.end.clone() };
            let rest = (rest.start != rest.end).then_some(rest);
            deleted.extend(parts.iter().filter(|part| part.deletes).map(|part| part.span.start.to_vec()));
            let commands: Vec<_> = parts.into_iter().map(|part| self.resolve_part(part.span)).collect();
            let resolving = stream::iter(commands).buffer_unordered(COMMANDS_MAX).try_collect::<()>();
            (parts, ()) = tokio::try_join!(self.read_ahead(rest), resolving)?;
        }
        if self.command.commit {
            self.find_gaps(deleted, span.end).await;
        }
        Ok(())
    }

    async fn resolve_part(&self, mut part: kv::Span) -> Result<(), Failure> {
        while let Some(rest) = self.propose(part).await? {
            part = rest;
        }
        Ok(())
    }

    /// Answers what the command has left of a span.
    async fn propose(&self, span: kv::Span) -> Result<Option<kv::Span>, Failure> {
        let (end, command) = (span.end.clone(), kv::ResolveCommand { spans: vec![span], ..self.command.clone() });
        match self.replica.propose(self.at, command::Body::Resolve(command)).await? {
            response::Body::Resolve(kv::ResolveResult { rest }) => {
                Ok((!rest.is_empty()).then_some(kv::Span { start: rest, end }))
            }
            _ => Err(Failure::Internal("a resolve with an outcome of the wrong kind".to_owned())),
        }
    }

    async fn read_ahead(&self, span: Option<kv::Span>) -> Result<Vec<Part>, Failure> {
        let Some(span) = span else { return Ok(Vec::new()) };
        let engine = Arc::clone(&self.replica.shared.engine);
        let read = self.replica.environment.raft.blocking().run(move || first_parts(engine.as_ref(), span)).await;
        read.ok_or_else(|| Failure::Internal("reading intents panicked".to_owned()))?
            .map_err(|error| read_failure(&error))
    }

    async fn find_gaps(&self, deleted: Vec<Vec<u8>>, end: Bytes) {
        let cache = Arc::clone(&self.replica.shared.empty_spans);
        let search = move || mvcc::find_gaps(&cache, &deleted, &end);
        if let Some(Err(error)) = self.replica.environment.raft.blocking().run(search).await {
            tracing::debug!(%error, "what a transaction has deleted is left for a scan to find");
        }
    }
}

/// One or more adjacent parts from the start of a span on.
fn first_parts(engine: &dyn Engine, span: kv::Span) -> storage::Result<Vec<Part>> {
    let mut cursor = engine.cursor(Cf::Intents, &inner_span(&span))?;
    let (mut more, mut start, mut parts) = (cursor.first()?, span.start, Vec::new());
    loop {
        // A damaged intent is reported by its command.
        let deletes = more && kv::Intent::decode(cursor.value()).is_ok_and(|intent| intent.value.is_none());
        let (mut intents, mut bytes) = (0, 0);
        while more && intents < RESOLVE_INTENTS_MAX && bytes < PART_BYTES {
            (intents, bytes) = (intents + 1, bytes + cursor.key().len() + cursor.value().len());
            more = cursor.next()?;
        }
        let end = if more { Bytes::copy_from_slice(cursor.key()) } else { span.end.clone() };
        parts.push(Part { span: kv::Span { start: std::mem::replace(&mut start, end.clone()), end }, deletes });
        if !more || parts.len() == PARTS_AHEAD {
            return Ok(parts);
        }
    }
}

#[cfg(test)]
mod tests {
    use storage::{Batch, MemoryEngine};

    use super::*;

    fn key(number: u32) -> Bytes {
        number.to_be_bytes().to_vec().into()
    }

    /// The first parts from a key on, of so many intents with one value.
    fn parts(count: u32, value: Option<Bytes>, start: u32) -> Vec<Part> {
        let (engine, intent) = (MemoryEngine::default(), kv::Intent { value, ..kv::Intent::default() });
        let entries = (0..count).map(|number| (key(number).to_vec(), intent.encode_to_vec()));
        engine.write(&Batch::of_entries(Cf::Intents, entries)).expect("memory takes every write");
        first_parts(&engine, kv::Span { start: key(start), end: Bytes::new() }).expect("memory is read")
    }

    #[test]
    fn parts_are_bounded_and_leave_nothing_out() {
        let part = |start, end, deletes| Part { span: kv::Span { start: key(start), end }, deletes };
        let end = RESOLVE_INTENTS_MAX + 5;
        assert_eq!(parts(end + 1, None, 5), [part(5, key(end), true), part(end, Bytes::new(), true)]);
        assert_eq!(parts(3, None, 7), [part(7, Bytes::new(), false)]);
        let expected: Vec<Part> = (0..PARTS_AHEAD as u32).map(|at| part(2 * at, key(2 * at + 2), false)).collect();
        assert_eq!(parts(20, Some(vec![0; PART_BYTES / 2].into()), 0), expected);
    }
}
