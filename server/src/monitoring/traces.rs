//! Export of spans by OTLP over HTTP. The SDK batches them on a thread of its own, and drops them when its queue is full.

use std::{error::Error, time::Duration};

use opentelemetry::{KeyValue, global::BoxedTracer, trace::TracerProvider};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::{
    Resource,
    trace::{Sampler, SdkTracerProvider},
};
use reqwest::Url;
use tokio::runtime::Handle;

/// Time for one batch, and so the most by which a silent receiver delays a shutdown.
const EXPORT_TIME: Duration = Duration::from_secs(5);

/// Where traces go, and how many.
#[derive(Clone, Debug)]
pub struct TraceOptions {
    url: Url,
    sample: f64,
}

impl TraceOptions {
    pub(crate) fn new(endpoint: Option<&str>, sample: Option<f64>) -> Result<Option<Self>, &'static str> {
        let Some(endpoint) = endpoint else {
            return sample.map_or(Ok(None), |_| Err("trace-sample needs otlp-endpoint"));
        };
        let url = Url::parse(endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let mut url = url.ok_or("otlp-endpoint must be an http:// or https:// URL")?;
        if url.path() == "/" {
            url.set_path("/v1/traces");
        }
        match sample.unwrap_or(0.01) {
            sample @ 0.0..=1.0 => Ok(Some(Self { url, sample })),
            _ => Err("trace-sample must be from 0 to 1"),
        }
    }
}

/// A running export.
pub struct Traces(SdkTracerProvider);

impl Traces {
    /// Starts recording the spans of this node.
    pub fn start(TraceOptions { url, sample }: TraceOptions, node: u64) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let client = Sender {
            client: crate::system::http_client(url.as_str()).timeout(EXPORT_TIME).build()?,
            runtime: Handle::current(),
        };
        let exporter = SpanExporter::builder().with_http().with_http_client(client).with_endpoint(url).build()?;
        let resource = Resource::builder().with_service_name("sharddb").with_attributes([
            KeyValue::new("service.instance.id", node.to_string()),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        ]);
        let provider = SdkTracerProvider::builder().with_resource(resource.build()).with_sampler(Sampler::AlwaysOn);
        let provider = provider.with_batch_exporter(exporter).build();
        let tracer = BoxedTracer::new(Box::new(provider.tracer("sharddb")));
        telemetry::trace::install(tracer, move || rand::random_bool(sample));
        Ok(Self(provider))
    }

    /// Sends the spans that are still queued.
    #[boxed::future]
    pub async fn stop(self) {
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || self.0.shutdown_with_timeout(EXPORT_TIME)).await {
            tracing::warn!(%error, "the last spans were not sent");
        }
    }
}

/// The HTTP client that backups use too. The exporter's own would be a second version of it.
#[derive(Debug)]
struct Sender {
    client: reqwest::Client,
    /// The exporter's thread has none.
    runtime: Handle,
}

#[async_trait::async_trait]
impl HttpClient for Sender {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (client, request) = (self.client.clone(), request.try_into()?);
        let response = self.runtime.spawn(async move { client.execute(request).await }).await??;
        Ok(Response::builder().status(response.status()).body(Bytes::new())?)
    }
}
