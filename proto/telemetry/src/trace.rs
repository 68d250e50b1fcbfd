//! OpenTelemetry spans of a statement, across tasks and nodes.
//!
//! The session's node decides whether a statement is sampled. Only then is there a [`Parent`], which its task holds and its
//! requests carry, so a statement that is not sampled allocates nothing.

use std::{cell::Cell, sync::OnceLock};

use bytes::Bytes;
use opentelemetry::{
    Context, KeyValue, SpanId, TraceFlags, TraceId, Value,
    global::{BoxedSpan, BoxedTracer},
    trace::{Span as _, SpanBuilder, SpanContext, SpanKind, Status, TraceContextExt, TraceState},
};

/// The tracer, and what decides whether to trace a statement.
type Tracing = (BoxedTracer, Box<dyn Fn() -> bool + Send + Sync>);

static TRACING: OnceLock<Tracing> = OnceLock::new();

tokio::task_local! {
    static CURRENT: Cell<Option<Parent>>;
}

/// Starts recording spans. The first call counts.
pub fn install(tracer: BoxedTracer, samples: impl Fn() -> bool + Send + Sync + 'static) {
    TRACING.get_or_init(|| (tracer, Box::new(samples)));
}

/// Runs a task's work under the caller's span, if there is one. Only such a task can hold a [`Span::root`].
pub fn scope<F: Future>(work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(Cell::new(current()), work)
}

/// The span of the statement that this task runs, if that is sampled.
#[inline]
pub fn current() -> Option<Parent> {
    TRACING.get()?;
    CURRENT.try_with(Cell::get).ok()?
}

fn set_current(parent: Option<Parent>) {
    // Outside a scope, the span merely has no children.
    let _ = CURRENT.try_with(|current| current.set(parent));
}

/// Names a sampled span.
#[derive(Clone, Copy, Debug)]
pub struct Parent {
    trace: [u8; 16],
    span: [u8; 8],
}

impl Parent {
    /// As a request's header carries it.
    pub fn encode(self) -> Bytes {
        [&self.trace[..], &self.span].concat().into()
    }

    #[inline]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (trace, span) = bytes.split_first_chunk()?;
        Some(Self { trace: *trace, span: span.try_into().ok()? })
    }

    /// Starts a span below it, unless this node exports none.
    pub fn child(self, name: &'static str) -> Option<Span> {
        let (trace, span) = (TraceId::from_bytes(self.trace), SpanId::from_bytes(self.span));
        let parent = SpanContext::new(trace, span, TraceFlags::SAMPLED, true, TraceState::NONE);
        Span::start(name, &Context::new().with_remote_span_context(parent))
    }
}

/// A span, which ends when it is dropped.
pub struct Span {
    inner: BoxedSpan,
    is_root: bool,
}

impl Span {
    /// Begins a trace if the sampler says so, and makes it the task's [`current`] one.
    #[inline]
    pub fn root(name: &'static str) -> Option<Self> {
        TRACING.get().filter(|(_, samples)| samples())?;
        let mut span = Self::start(name, &Context::new())?;
        span.is_root = true;
        let context = span.inner.span_context();
        set_current(Some(Parent { trace: context.trace_id().to_bytes(), span: context.span_id().to_bytes() }));
        Some(span)
    }

    fn start(name: &'static str, context: &Context) -> Option<Self> {
        let builder = SpanBuilder::from_name(name).with_kind(SpanKind::Server);
        Some(Self { inner: builder.start_with_context(&TRACING.get()?.0, context), is_root: false })
    }

    pub fn rename(&mut self, name: &'static str) {
        self.inner.update_name(name);
    }

    pub fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        self.inner.set_attribute(KeyValue::new(key, value));
    }

    pub fn fail(&mut self, reason: &str) {
        self.inner.set_status(Status::error(reason.to_owned()));
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        if self.is_root {
            set_current(None);
        }
    }
}
