//! The clients of S3, Google Cloud Storage and Azure Blob Storage: their options, and which of their failures are outages.

use std::{
    error::Error,
    str::FromStr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::TryStreamExt;
use object_store::{
    ClientConfigKey, ClientOptions, ObjectStore, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    azure::{AzureConfigKey, MicrosoftAzureBuilder},
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
        ReqwestConnector,
    },
    gcp::{GoogleCloudStorageBuilder, GoogleConfigKey},
    path::Path,
    prefix::PrefixStore,
};
use url::Url;

/// How long a store may be silent, before an answer or within one.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The progress of an upload cannot be seen, so it gets the further time that it takes at so many bytes a second.
const UPLOAD_RATE_MIN: u64 = 128 << 10;
/// Several times the largest file, which has a row of 260 MiB.
const ANSWER_BYTES_MAX: usize = 2 << 30;

/// Codes of errors after which AWS's own clients try again, although the status is 200, 400 or 409.
const PASSING_CODES: [&str; 6] = [
    "RequestTimeout",
    "InternalError",
    "SlowDown",
    "ServiceUnavailable",
    "ConditionalRequestConflict",
    "OperationAborted",
];

type Pairs = Vec<(String, String)>;

/// How the environment configures one kind of store.
struct Environment<K: 'static> {
    prefix: &'static str,
    /// Variables without it, and the options that they set.
    others: &'static [(&'static str, &'static str)],
    /// Options that stand in for each other. If the URL has one of them, the environment gives none: the library would prefer some
    /// to others, or mix them, wherever they come from.
    alternatives: &'static [&'static [K]],
    /// An option that the URL may add to credentials of the environment.
    supplement: Option<K>,
}

const S3: Environment<AmazonS3ConfigKey> = {
    use AmazonS3ConfigKey::*;
    Environment {
        prefix: "AWS_",
        others: &[],
        alternatives: &[
            &[Endpoint, S3Endpoint],
            &[Region, DefaultRegion],
            &[
                SecretAccessKey,
                Token,
                WebIdentityTokenFile,
                ContainerCredentialsRelativeUri,
                ContainerCredentialsFullUri,
                SkipSignature,
            ],
        ],
        supplement: Some(Token),
    }
};

const GOOGLE: Environment<GoogleConfigKey> = {
    use GoogleConfigKey::*;
    Environment {
        prefix: "GOOGLE_",
        others: &[("SERVICE_ACCOUNT", "service_account")],
        alternatives: &[&[ServiceAccount, ServiceAccountKey, ApplicationCredentials, BearerToken, SkipSignature]],
        supplement: None,
    }
};

const AZURE: Environment<AzureConfigKey> = {
    use AzureConfigKey::*;
    Environment {
        prefix: "AZURE_",
        others: &[("IDENTITY_ENDPOINT", "identity_endpoint")],
        alternatives: &[
            &[Endpoint, UseEmulator, UseFabricEndpoint],
            &[
                AccessKey,
                SasKey,
                Token,
                ClientSecret,
                FederatedTokenFile,
                UseAzureCli,
                FabricSessionToken,
                CredentialType,
                SkipSignature,
            ],
        ],
        supplement: None,
    }
};

impl<K: FromStr + PartialEq> Environment<K> {
    /// What the variables add to a URL's options, and then those.
    fn options(&self, variables: &Pairs, of_url: Pairs) -> Result<Vec<(K, String)>, String> {
        let read = |(name, value): (String, String)| match name.parse::<K>() {
            Ok(key) => Ok((key, value)),
            // A name without a value may be the rest of a secret with an ampersand in it.
            Err(_) if value.is_empty() => Err("an option has no value".to_owned()),
            Err(_) => Err(format!("unknown option {name}")),
        };
        let of_url = of_url.into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
        let decisive: Vec<&K> =
            of_url.iter().map(|(key, _)| key).filter(|key| self.supplement.as_ref() != Some(key)).collect();
        let is_settled = |key: &K| {
            self.alternatives.iter().any(|keys| keys.contains(key) && decisive.iter().any(|given| keys.contains(given)))
        };
        let option = |(name, value): &(String, String)| {
            let other =
                self.others.iter().find(|(variable, _)| variable == name).map(|(_, option)| (*option).to_owned());
            let key = other.or_else(|| name.starts_with(self.prefix).then(|| name.to_lowercase()))?.parse().ok()?;
            (!is_settled(&key)).then(|| (key, value.clone()))
        };
        let added: Vec<_> = variables.iter().filter_map(option).collect();
        Ok(added.into_iter().chain(of_url).collect())
    }
}

/// The store of a URL with these options. It repeats no request: the caller does, after an [outage](is_outage).
pub(crate) fn open(url: &Url, mut options: Pairs, connector: &Connector) -> Result<Arc<dyn ObjectStore>, String> {
    fn within(store: impl ObjectStore, prefix: Path) -> Arc<dyn ObjectStore> {
        Arc::new(PrefixStore::new(store, prefix))
    }
    if options.iter().any(|(name, value)| name.contains("endpoint") && value.starts_with("http://")) {
        options.insert(0, ("allow_http".to_owned(), "true".to_owned()));
    }
    let bucket = url.host_str().ok_or("it names no bucket")?;
    options.insert(0, (if url.scheme() == "az" { "container_name" } else { "bucket" }.to_owned(), bucket.to_owned()));
    let prefix = Path::from_url_path(url.path()).map_err(|error| error.to_string())?;
    let text =
        |(name, value): (std::ffi::OsString, std::ffi::OsString)| name.into_string().ok().zip(value.into_string().ok());
    let variables: Pairs = std::env::vars_os().filter_map(text).collect();
    let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
    macro_rules! build {
        ($builder:ty, $environment:expr) => {{
            let builder = <$builder>::new().with_retry(retry).with_http_connector(connector.clone());
            // The library's own limit is for a whole request of any size. It applies only if an option sets it.
            let builder = builder.with_client_options(ClientOptions::new().with_timeout_disabled());
            let options = $environment.options(&variables, options)?.into_iter();
            options
                .fold(builder, |builder, (key, value)| builder.with_config(key, value))
                .build()
                .map(|store| within(store, prefix))
        }};
    }
    let built = match url.scheme() {
        "s3" => build!(AmazonS3Builder, S3),
        "gs" => build!(GoogleCloudStorageBuilder, GOOGLE),
        _ => build!(MicrosoftAzureBuilder, AZURE),
    };
    built.map_err(|error| error.to_string())
}

/// A request got no answer, or one that asks for another try.
#[derive(Debug, thiserror::Error)]
enum Outage {
    #[error(transparent)]
    Transport(HttpError),
    #[error("the store answers with status {0}")]
    Status(u16),
    #[error("the store answers with the error {0}")]
    Code(&'static str),
    #[error("the store has not answered for {} seconds", .0.as_secs())]
    Silence(Duration),
}

/// Whether a request may succeed if it is sent again.
pub(crate) fn is_outage(error: &object_store::Error) -> bool {
    let mut causes = std::iter::successors(error.source(), |cause| (*cause).source());
    causes.any(|cause| cause.is::<Outage>() || cause.is::<HttpError>())
}

/// Makes the HTTP clients of one store. The library's errors do not show their status, so these turn it into an [`Outage`].
#[derive(Clone, Debug, Default)]
pub(crate) struct Connector {
    was_reached: Arc<AtomicBool>,
}

impl Connector {
    /// Whether a server has ever taken a connection. Until then the address may just be wrong.
    pub(crate) fn was_reached(&self) -> bool {
        self.was_reached.load(Ordering::Relaxed)
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        tls_provider::install();
        let connect = |options: &ClientOptions| ReqwestConnector::default().connect(options);
        // A machine without certificates can still reach a store by plain HTTP.
        let client = connect(options).or_else(|_| connect(&options.clone().with_no_system_certificates(true)))?;
        let has_timeout = options.get_config_value(&ClientConfigKey::Timeout).is_some();
        Ok(HttpClient::new(Watched { client, connector: self.clone(), has_timeout }))
    }
}

#[derive(Debug)]
struct Watched {
    client: HttpClient,
    connector: Connector,
    /// An option limits the time of a whole request, in place of the limits here.
    has_timeout: bool,
}

impl Watched {
    async fn within<T>(
        &self,
        limit: Duration,
        step: impl Future<Output = Result<T, HttpError>>,
    ) -> Result<T, HttpError> {
        let step = async { step.await.map_err(|error| HttpError::new(error.kind(), Outage::Transport(error))) };
        if self.has_timeout {
            return step.await;
        }
        let silent = |_| Err(HttpError::new(HttpErrorKind::Timeout, Outage::Silence(limit)));
        tokio::time::timeout(limit, step).await.unwrap_or_else(silent)
    }

    /// Reads for as long as bytes keep coming.
    async fn read(&self, body: HttpResponseBody) -> Result<Bytes, HttpError> {
        let (mut parts, mut whole) = (body.bytes_stream(), Vec::new());
        while let Some(part) = self.within(SILENCE_MAX, parts.try_next()).await? {
            if whole.len() + part.len() > ANSWER_BYTES_MAX {
                return Err(HttpError::new(
                    HttpErrorKind::Decode,
                    std::io::Error::from(std::io::ErrorKind::FileTooLarge),
                ));
            }
            whole.extend_from_slice(&part);
        }
        Ok(whole.into())
    }
}

/// The code of an error in an answer's XML that asks for another try. A name in it has its angle brackets escaped.
fn passing_code(xml: &[u8]) -> Option<&'static str> {
    let xml = String::from_utf8_lossy(xml);
    PASSING_CODES.into_iter().find(|code| xml.contains(&format!("<Code>{code}</Code>")))
}

#[async_trait::async_trait]
impl HttpService for Watched {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // The deletion of many files reports its errors with status 200.
        let is_deletion =
            request.method() == "POST" && request.uri().query().is_some_and(|query| query.starts_with("delete"));
        let upload = Duration::from_secs(request.body().content_length() as u64 / UPLOAD_RATE_MIN);
        let answer = self.within(SILENCE_MAX + upload, self.client.execute(request)).await;
        if !answer.as_ref().is_err_and(|error| matches!(error.kind(), HttpErrorKind::Connect | HttpErrorKind::Timeout))
        {
            self.connector.was_reached.store(true, Ordering::Relaxed);
        }
        let (head, body) = answer?.into_parts();
        let status = head.status.as_u16();
        if matches!(status, 408 | 429 | 500 | 502..=504) {
            return Err(HttpError::new(HttpErrorKind::Request, Outage::Status(status)));
        }
        let body = self.read(body).await?;
        if (is_deletion || matches!(status, 400 | 409))
            && let Some(code) = passing_code(&body)
        {
            return Err(HttpError::new(HttpErrorKind::Request, Outage::Code(code)));
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Pairs {
        text.split(' ')
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.into(), value.into()))
            .collect()
    }

    /// The values that count, in the order in which they are set.
    fn values<K: FromStr + PartialEq>(environment: &Environment<K>, variables: &str, url: &str) -> String {
        environment.options(&pairs(variables), pairs(url)).unwrap().into_iter().map(|(_, value)| value).collect()
    }

    #[test]
    fn the_environment_adds_only_what_the_url_leaves_open() {
        let aws = "AWS_ENDPOINT_URL_S3=a AWS_SECRET_ACCESS_KEY=b AWS_SESSION_TOKEN=c AWS_REGION=d AWS_ODD=e REGION=f";
        assert_eq!(values(&S3, aws, ""), "abcd");
        assert_eq!(values(&S3, aws, "endpoint=X secret_access_key=Y"), "dXY");
        assert_eq!(values(&S3, aws, "default_region=X session_token=Y"), "abcXY");
        assert_eq!(values(&GOOGLE, "SERVICE_ACCOUNT=a", ""), "a");
        assert_eq!(values(&GOOGLE, "SERVICE_ACCOUNT=a GOOGLE_APPLICATION_CREDENTIALS=b", "service_account_key=X"), "X");
        assert_eq!(values(&AZURE, "AZURE_STORAGE_ACCOUNT_NAME=a AZURE_STORAGE_TOKEN=b", "sas_key=X"), "aX");
    }
}
