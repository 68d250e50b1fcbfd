//! What every request must pass, and the headers of every answer.

use std::{net::IpAddr, time::Duration};

use axum::{
    Extension,
    body::{Body, to_bytes},
    extract::{Request, State},
    http::{HeaderName, HeaderValue, StatusCode, header, uri::Authority},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};

use crate::{Console, Visitor, error::Error};

/// A request's body, which at its longest is a script that somebody has pasted, and the time to send it.
const BODY_BYTES_MAX: usize = 1 << 20;
const BODY_TIME: Duration = Duration::from_secs(20);

/// Plotly.js adds style sheets and draws a heat map as a data URL. No script runs but this server's files.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                      connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

const PROXY_HEADERS: [&str; 4] = ["forwarded", "x-forwarded-for", "x-real-ip", "via"];

pub(crate) async fn check(
    State(console): State<Console>,
    Extension(visitor): Extension<Visitor>,
    request: Request,
    next: Next,
) -> Response {
    let mut response = admit(&console, visitor, request, next).await.into_response();
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn admit(console: &Console, mut visitor: Visitor, request: Request, next: Next) -> Result<Response, Error> {
    let (options, (mut parts, body)) = (&console.options, request.into_parts());
    let refused = |message| Err(Error::new(StatusCode::FORBIDDEN, message));
    if options.only_local && visitor.is_remote {
        return refused("this node serves SQL only to its own machine (--sql-addr), and so does its console");
    }
    let host = parts.headers.get(header::HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    // Another site can point its own name at this address (DNS rebinding), but cannot make a browser send any of these.
    let is_known =
        |name: &str| address_of(name).is_some() || options.hosts.iter().any(|it| it.eq_ignore_ascii_case(name));
    let Some(host) = host.filter(|host| is_known(host.host())) else {
        let message = "the console is not served under this host name; allow it with --http-host";
        return Err(Error::new(StatusCode::MISDIRECTED_REQUEST, message));
    };
    if options.needs_tls && !visitor.encrypted {
        return match parts.uri.path() {
            "/" => Ok(Redirect::temporary(&format!("https://{host}/")).into_response()),
            _ => refused("this node has a certificate: use HTTPS"),
        };
    }
    // Either scheme, since a proxy may have ended TLS.
    let is_own = |origin: &HeaderValue| ["http", "https"].iter().any(|scheme| *origin == format!("{scheme}://{host}"));
    if !parts.headers.get(header::ORIGIN).is_none_or(is_own) {
        return refused("requests from other sites are refused");
    }
    visitor.is_remote |= !address_of(host.host()).is_some_and(|address| address.is_loopback())
        || PROXY_HEADERS.iter().any(|name| parts.headers.contains_key(*name));
    parts.extensions.insert(visitor);
    let body = tokio::time::timeout(BODY_TIME, to_bytes(body, BODY_BYTES_MAX)).await;
    let body = body.map_err(|_| Error::new(StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time"))?;
    let body = body.map_err(|_| Error::new(StatusCode::PAYLOAD_TOO_LARGE, "a request may have 1 MiB"))?;
    Ok(next.run(Request::from_parts(parts, Body::from(body))).await)
}

/// The address that a host is without a look at DNS.
fn address_of(host: &str) -> Option<IpAddr> {
    if host.eq_ignore_ascii_case("localhost") {
        Some([127, 0, 0, 1].into())
    } else {
        host.trim_matches(['[', ']']).parse().ok()
    }
}
