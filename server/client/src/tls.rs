//! The connection below the protocol: plain or encrypted.
//!
//! As with PostgreSQL's own clients, encryption protects from listeners; only with certificates to check it does it prove who
//! answers.

use std::{
    fs,
    io::{self, Cursor},
    path::Path,
    sync::Arc,
};

use postgres_protocol::message::frontend;
use ring::digest;
use rustls::{
    ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature},
    pki_types::{
        CertificateDer, PrivateKeyDer, ServerName, UnixTime,
        pem::{self, PemObject},
    },
    server::ParsedCertificate,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixStream},
};
use tokio_rustls::TlsConnector;

use crate::{
    ClientError,
    connection::{Transport, failed},
    target::{Encryption, SslMode, Target},
};

/// Connects without encryption.
pub(crate) async fn reach(target: &Target) -> io::Result<Box<dyn Transport>> {
    if let Some(path) = target.socket() {
        return Ok(Box::new(UnixStream::connect(path).await?));
    }
    let stream = match target.address {
        Some(address) => TcpStream::connect((address, target.port)).await?,
        None => TcpStream::connect((target.host.as_str(), target.port)).await?,
    };
    target.demands.apply_to(&stream)?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// A connection below the protocol.
pub(crate) struct Link {
    pub(crate) stream: Box<dyn Transport>,
    pub(crate) is_encrypted: bool,
    /// What a proof of the password can be bound to.
    pub(crate) end_point: Option<Vec<u8>>,
}

impl Link {
    pub(crate) fn plain(stream: Box<dyn Transport>) -> Self {
        Self { stream, is_encrypted: false, end_point: None }
    }
}

/// Connects. With `encrypts` it asks for TLS, and goes on without only if the target allows that.
pub(crate) async fn connect(target: &Target, encrypts: bool) -> Result<Link, ClientError> {
    let encryption = &target.encryption;
    let mut stream = reach(target).await.map_err(|error| failed(target, error))?;
    if target.socket().is_some() || !encrypts {
        return Ok(Link::plain(stream));
    }
    if !encryption.is_direct {
        let mut request = bytes::BytesMut::new();
        frontend::ssl_request(&mut request);
        stream.write_all(&request).await?;
        match stream.read_u8().await? {
            b'S' => {}
            _ if encryption.mode >= SslMode::Require => return Err(failed(target, "it does not encrypt")),
            _ => return Ok(Link::plain(stream)),
        }
    }
    let unnamed = target.address.filter(|_| encryption.mode != SslMode::VerifyFull).map(ServerName::from);
    let name = ServerName::try_from(target.host.clone()).ok().or(unnamed);
    let name = name.ok_or_else(|| failed(target, "no certificate can have this name"))?;
    let mut config = config(encryption).map_err(|error| failed(target, error))?;
    (config.enable_sni, config.alpn_protocols) = (encryption.names_server, vec![b"postgresql".to_vec()]);
    let encrypted = TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    let encrypted = encrypted.map_err(|error| failed(target, explained(&error)))?;
    let end_point = encrypted.get_ref().1.peer_certificates().and_then(|chain| end_point(chain.first()?));
    Ok(Link { stream: Box::new(encrypted), is_encrypted: true, end_point })
}

/// `tls-server-end-point` of RFC 5929: a certificate's hash by the function of its signature, or SHA-256 for a weaker one.
fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let signature =
        x509_parser::parse_x509_certificate(certificate).ok()?.1.signature_algorithm.algorithm.to_id_string();
    let rsa = signature.strip_prefix("1.2.840.113549.1.1.");
    let function = match (rsa, signature.strip_prefix("1.2.840.10045.4.3.")) {
        (Some("4" | "5" | "11"), _) | (_, Some("2")) => &digest::SHA256,
        (Some("12"), _) | (_, Some("3")) => &digest::SHA384,
        (Some("13"), _) | (_, Some("4")) => &digest::SHA512,
        _ => return None,
    };
    Some(digest::digest(function, certificate).as_ref().to_vec())
}

fn roots(file: &Path) -> io::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_reader_iter(open(file)?) {
        roots.add(certificate.map_err(io::Error::other)?).map_err(io::Error::other)?;
    }
    Ok(roots)
}

fn config(Encryption { mode, ca, own, needs_tls13, .. }: &Encryption) -> io::Result<ClientConfig> {
    let provider = Arc::new(tls_provider::provider());
    let versions = if *needs_tls13 { &[&rustls::version::TLS13][..] } else { rustls::DEFAULT_VERSIONS };
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(versions);
    let verifier =
        Verifier { provider, roots: ca.as_deref().map(roots).transpose()?, checks_name: *mode == SslMode::VerifyFull };
    let builder = builder.map_err(io::Error::other)?.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let Some((certificate, key)) = own else { return Ok(builder.with_no_client_auth()) };
    let chain: Result<_, _> = CertificateDer::pem_reader_iter(open(certificate)?).collect();
    let chain = chain.map_err(io::Error::other)?;
    let key = PrivateKeyDer::from_pem_reader(open(key)?).map_err(|error| match error {
        pem::Error::NoItemsFound => io::Error::other(format!("there is no key in {}", key.display())),
        error => io::Error::other(error),
    })?;
    builder.with_client_auth_cert(chain, key).map_err(|error| io::Error::other(explained(&error)))
}

/// An error of TLS, with the remedy if it is about an X.509 version 1 certificate, which rustls tells by name only.
fn explained(error: &impl std::fmt::Display) -> String {
    let said = error.to_string();
    if !said.contains("UnsupportedCertVersion") {
        return said;
    }
    "X.509 version 1 certificates are not supported; make one of version 3 by signing it with an extension: openssl x509 \
     -req -in NAME.csr -CA ca.crt -CAkey ca.key -extfile <(echo subjectAltName=DNS:NAME) -out NAME.crt"
        .to_owned()
}

/// A PEM file without byte order marks, each of which would hide the certificate or key after it.
fn open(path: &Path) -> io::Result<Cursor<String>> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    let bytes = fs::read(path).map_err(named)?;
    Ok(Cursor::new(String::from_utf8_lossy(&bytes).replace('\u{feff}', "")))
}

/// Without roots it takes any certificate whose key the server has.
#[derive(Debug)]
struct Verifier {
    provider: Arc<CryptoProvider>,
    roots: Option<RootCertStore>,
    checks_name: bool,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(roots) = &self.roots {
            let (parsed, algorithms) =
                (ParsedCertificate::try_from(certificate)?, self.provider.signature_verification_algorithms.all);
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms)?;
            if self.checks_name {
                verify_server_name(&parsed, name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
