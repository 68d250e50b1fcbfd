//! TLS: the server's certificate and key, and who signs those of clients. A reload reads the files again for new connections.

use std::{
    fs,
    io::{self, Cursor},
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::{Buf, BytesMut};
use parking_lot::RwLock;
use rustls::{
    RootCertStore, ServerConfig,
    crypto::CryptoProvider,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self, PemObject},
    },
    server::{VerifierBuilderError, WebPkiClientVerifier, danger::ClientCertVerifier},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

use crate::auth::{ChannelBinding, expiry, is_version_1};

/// The protocol name by which a client may start TLS without asking first.
pub(crate) const ALPN: &[u8] = b"postgresql";

/// What to do about an X.509 version 1 certificate, which `openssl x509 -req` makes unless it is given an extension.
pub(crate) const VERSION_3_HINT: &str = "make a version 3 certificate by signing it with an extension: openssl x509 -req -in \
    NAME.csr -CA ca.crt -CAkey ca.key -extfile <(echo subjectAltName=DNS:NAME) -out NAME.crt";

/// Why TLS cannot be offered.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("could not read \"{file}\": {source}")]
    Read {
        /// Which.
        file: String,
        /// Why.
        #[source]
        source: std::io::Error,
    },
    /// A file does not hold what it should.
    #[error("\"{file}\" holds no {what} in PEM format")]
    Missing {
        /// Which.
        file: String,
        /// What it should hold.
        what: &'static str,
    },
    /// A certificate without extensions.
    #[error("\"{file}\" is an X.509 version 1 certificate, which is not supported; {VERSION_3_HINT}")]
    Version1 {
        /// Which.
        file: String,
    },
    /// They do not fit together.
    #[error("certificate and key cannot be used: {0}")]
    Unusable(#[from] rustls::Error),
    /// Certificates of clients cannot be verified with them.
    #[error("the authorities of clients cannot be used: {0}")]
    Authorities(#[from] VerifierBuilderError),
}

/// What it takes to offer TLS.
#[derive(Clone, Debug)]
pub struct Tls {
    certificate: PathBuf,
    key: PathBuf,
    authorities: Option<PathBuf>,
    loaded: Arc<RwLock<Loaded>>,
}

impl Tls {
    /// What a connection that begins now is offered.
    pub(crate) fn loaded(&self) -> Loaded {
        self.loaded.read().clone()
    }

    /// Whether clients are asked for certificates.
    pub(crate) fn has_authorities(&self) -> bool {
        self.authorities.is_some()
    }

    /// The same certificate for HTTPS, which asks browsers for none.
    pub fn for_https(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.loaded.read().https)
    }

    /// When the first certificate of the chain in use expires, in seconds since 1970.
    pub fn expires(&self) -> Option<i64> {
        self.loaded.read().expires
    }

    /// Reads the files again. If they cannot be used, what was read before stays.
    pub(crate) fn reload(&self) {
        match load(&self.certificate, &self.key, self.authorities.as_deref()) {
            Ok(loaded) => {
                *self.loaded.write() = loaded;
                tracing::info!(file = %self.certificate.display(), "certificates were read again");
            }
            Err(error) => tracing::warn!(%error, "certificates stay as they were"),
        }
    }

    /// The parameters that tell of it.
    pub(crate) fn settings(&self) -> [(&'static str, String); 5] {
        let shown = |path: &PathBuf| path.display().to_string();
        let config = self.loaded().config;
        let suites = config.crypto_provider().cipher_suites.iter().filter_map(|suite| suite.suite().as_str());
        [
            ("ssl", "on".to_owned()),
            ("ssl_cert_file", shown(&self.certificate)),
            ("ssl_key_file", shown(&self.key)),
            ("ssl_ca_file", self.authorities.as_ref().map(shown).unwrap_or_default()),
            ("ssl_ciphers", suites.collect::<Vec<_>>().join(":")),
        ]
    }
}

/// What the files held when they were read.
#[derive(Clone, Debug)]
pub(crate) struct Loaded {
    pub(crate) config: Arc<ServerConfig>,
    https: Arc<ServerConfig>,
    expires: Option<i64>,
    /// What clients bind their passwords' proofs to.
    pub(crate) channel_binding: Option<ChannelBinding>,
}

/// Reads a certificate chain and its private key. With `authorities`, clients are asked for certificates that one of these has
/// signed; whether they need one, access rules say.
pub fn load_tls(certificate: &Path, key: &Path, authorities: Option<&Path>) -> Result<Tls, TlsError> {
    let loaded = Arc::new(RwLock::new(load(certificate, key, authorities)?));
    Ok(Tls { certificate: certificate.into(), key: key.into(), authorities: authorities.map(Into::into), loaded })
}

fn load(certificate: &Path, key: &Path, authorities: Option<&Path>) -> Result<Loaded, TlsError> {
    let chain = certificates(certificate)?;
    if is_version_1(&chain[0]) {
        return Err(TlsError::Version1 { file: certificate.display().to_string() });
    }
    let private = PrivateKeyDer::from_pem_reader(open(key)?).map_err(|error| match error {
        pem::Error::NoItemsFound => missing(key, "private key"),
        error => unreadable(key, io::Error::other(error)),
    })?;
    let channel_binding = ChannelBinding::new(&chain[0]);
    let provider = Arc::new(tls_provider::provider());
    let clients = match authorities {
        Some(path) => verifier(path, Arc::clone(&provider))?,
        None => WebPkiClientVerifier::no_client_auth(),
    };
    let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let expires = first_expiry(&chain);
    let mut config = builder.clone().with_client_cert_verifier(clients).with_single_cert(chain, private)?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    let https = Arc::new(builder.with_no_client_auth().with_cert_resolver(Arc::clone(&config.cert_resolver)));
    Ok(Loaded { config: Arc::new(config), https, expires, channel_binding })
}

/// When the first of the certificates in a PEM file expires, in seconds since 1970.
pub fn expiry_of(path: &Path) -> Option<i64> {
    first_expiry(&certificates(path).ok()?)
}

fn first_expiry(chain: &[CertificateDer<'_>]) -> Option<i64> {
    chain.iter().filter_map(|certificate| expiry(certificate)).min()
}

fn verifier(authorities: &Path, provider: Arc<CryptoProvider>) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let mut roots = RootCertStore::empty();
    certificates(authorities)?.into_iter().try_for_each(|authority| roots.add(authority))?;
    Ok(WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).allow_unauthenticated().build()?)
}

/// Those of a file: at least one.
fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_reader_iter(open(path)?).collect();
    let all = all.map_err(|error| unreadable(path, io::Error::other(error)))?;
    if all.is_empty() { Err(missing(path, "certificate")) } else { Ok(all) }
}

/// A PEM file without byte order marks, each of which would hide the certificate or key after it.
fn open(path: &Path) -> Result<Cursor<String>, TlsError> {
    let bytes = fs::read(path).map_err(|source| unreadable(path, source))?;
    Ok(Cursor::new(String::from_utf8_lossy(&bytes).replace('\u{feff}', "")))
}

fn unreadable(path: &Path, source: io::Error) -> TlsError {
    TlsError::Read { file: path.display().to_string(), source }
}

fn missing(path: &Path, what: &'static str) -> TlsError {
    TlsError::Missing { file: path.display().to_string(), what }
}

/// A stream of which some bytes were read already.
#[derive(Debug)]
pub(crate) struct Replay {
    received: BytesMut,
    stream: TcpStream,
}

impl Replay {
    pub(crate) fn new(received: BytesMut, stream: TcpStream) -> Self {
        Self { received, stream }
    }

    pub(crate) fn tcp(&self) -> &TcpStream {
        &self.stream
    }
}

impl AsyncRead for Replay {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.received.is_empty() {
            return Pin::new(&mut self.stream).poll_read(cx, buf);
        }
        let count = self.received.len().min(buf.remaining());
        buf.put_slice(&self.received[..count]);
        self.received.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Replay {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
