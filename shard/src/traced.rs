//! The spans of requests whose statement is traced.

use proto::kv::Header;
use telemetry::trace::{Parent, Span};

pub(crate) fn span(header: &Header, name: impl FnOnce() -> &'static str) -> Option<Span> {
    let mut span = Parent::decode(&header.trace_parent)?.child(name())?;
    span.set("sharddb.shard", header.shard.cast_signed());
    Some(span)
}
