//! The spans of requests whose statement is traced.

use proto::kv::{Header, request::Body};
use telemetry::trace::{Parent, Span};

pub(crate) fn span(header: &Header, name: impl FnOnce() -> &'static str) -> Option<Span> {
    let mut span = Parent::decode(&header.trace_parent)?.child(name())?;
    span.set("sharddb.shard", header.shard.cast_signed());
    Some(span)
}

pub(crate) fn name(body: &Body) -> &'static str {
    match body {
        Body::Get(_) => "get",
        Body::Scan(_) | Body::ScanSpans(_) => "scan",
        Body::Lock(_) | Body::LockTable(_) | Body::LockObjects(_) => "lock",
        Body::ReleaseLocks(_) => "release locks",
        Body::Commit(_) => "commit",
        Body::Prepare(_) => "prepare",
        Body::WriteIntents(_) | Body::Load(_) => "write",
        Body::Validate(_) => "validate",
        Body::Decide(_) => "decide",
        Body::Resolve(_) => "resolve intents",
        Body::QueryTxn(_) => "query transaction",
        _ => "request",
    }
}
