//! Calls of EC2's Query API. Credentials, signatures and HTTP are those of `object_store`, which backups use for S3.

use std::time::Duration;

use object_store::{
    ClientOptions,
    aws::{AmazonS3Builder, AwsAuthorizer, AwsCredentialProvider},
    client::{HttpClient, HttpConnector, ReqwestConnector},
};
use serde::{Deserialize, de::DeserializeOwned};
use url::{Url, form_urlencoded};

use crate::{Error, Result};

const VERSION: &str = "2016-11-15";
/// Attempts of a call that gets no answer, or that EC2 throttles or fails on its side.
const ATTEMPTS_MAX: u32 = 5;
/// The first pause between them; doubles.
const BACKOFF_MIN: Duration = Duration::from_millis(200);

pub(crate) struct Ec2 {
    endpoint: Url,
    region: String,
    credentials: AwsCredentialProvider,
    http: HttpClient,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Failure {
    errors: Errors,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Errors {
    error: Reason,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Reason {
    code: String,
    message: String,
}

impl Ec2 {
    /// By AWS's usual variables.
    pub(crate) fn from_env() -> Result<Self> {
        let variable = |names: [&str; 2]| names.into_iter().find_map(|name| std::env::var(name).ok());
        let unusable = |reason: &dyn std::fmt::Display| Error::Refused(format!("cannot use EC2: {reason}"));
        let region =
            variable(["AWS_REGION", "AWS_DEFAULT_REGION"]).ok_or_else(|| unusable(&"AWS_REGION is not set"))?;
        let endpoint = variable(["AWS_ENDPOINT_URL_EC2", "AWS_ENDPOINT_URL"]);
        let endpoint = endpoint.unwrap_or_else(|| format!("https://ec2.{region}.amazonaws.com"));
        let endpoint = Url::parse(&endpoint).map_err(|error| unusable(&error))?;
        tls_provider::install();
        // The chain of credentials comes only with a store, whose bucket is never asked.
        let store = AmazonS3Builder::from_env().with_bucket_name("unused").build().map_err(|error| unusable(&error))?;
        let http = ReqwestConnector::default().connect(&ClientOptions::new().with_allow_http(true));
        Ok(Self {
            endpoint,
            region,
            credentials: store.credentials().clone(),
            http: http.map_err(|error| unusable(&error))?,
        })
    }

    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        action: &'static str,
        parameters: &[(&str, &str)],
    ) -> Result<T> {
        let failed = |reason| Error::Ec2 { action, reason };
        let all = [&[("Action", action), ("Version", VERSION)], parameters].concat();
        let (form, mut attempts) = (form_urlencoded::Serializer::new(String::new()).extend_pairs(all).finish(), 1);
        loop {
            match self.post(form.clone()).await {
                Ok((status, text)) if status.is_success() => {
                    let answer = quick_xml::de::from_str(&text);
                    return answer.map_err(|error| failed(format!("an unknown answer: {error}")));
                }
                Ok((status, text)) if !status.is_server_error() || attempts == ATTEMPTS_MAX => {
                    let reason = quick_xml::de::from_str(&text).map(|failure: Failure| failure.errors.error);
                    return Err(failed(
                        reason.map_or(status.to_string(), |Reason { code, message }| format!("{code}: {message}")),
                    ));
                }
                Err(error) if attempts == ATTEMPTS_MAX => return Err(failed(error.to_string())),
                _ => {}
            }
            tokio::time::sleep(BACKOFF_MIN * (1 << (attempts - 1))).await;
            attempts += 1;
        }
    }

    async fn post(
        &self,
        form: String,
    ) -> std::result::Result<(http::StatusCode, String), Box<dyn std::error::Error + Send + Sync>> {
        let credential = self.credentials.get_credential().await?;
        let request = http::Request::post(self.endpoint.as_str());
        let mut request = request.header("content-type", "application/x-www-form-urlencoded").body(form.into())?;
        AwsAuthorizer::new(&credential, "ec2", &self.region).try_authorize(&mut request, None)?;
        let (head, body) = self.http.execute(request).await?.into_parts();
        Ok((head.status, String::from_utf8_lossy(&body.bytes().await?).into_owned()))
    }
}
