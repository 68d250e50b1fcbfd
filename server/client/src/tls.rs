//! The connection below the protocol: plain or encrypted.
//!
//! As with PostgreSQL's own clients, encryption protects from listeners; only with certificates to check it does it prove who
//! answers.

use std::{
    fs::File,
    io::{self, BufReader},
    path::{Path, PathBuf},
    sync::Arc,
};

use postgres_protocol::message::frontend;
use rustls::{
    ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature},
    pki_types::{
        CertificateDer, PrivateKeyDer, ServerName, UnixTime,
        pem::{self, PemObject},
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UnixStream},
};
use tokio_postgres::config::SslMode;
use tokio_rustls::TlsConnector;

use crate::{
    ClientError,
    connection::{Transport, failed},
    target::{Encryption, Target},
};

/// Connects without encryption.
pub(crate) async fn reach(target: &Target) -> io::Result<Box<dyn Transport>> {
    if let Some(path) = target.socket() {
        return Ok(Box::new(UnixStream::connect(path).await?));
    }
    let stream = TcpStream::connect((target.host.as_str(), target.port)).await?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// Connects, encrypted where the target or its server want it.
pub(crate) async fn connect(target: &Target) -> Result<Box<dyn Transport>, ClientError> {
    let Encryption { mode, ca, own } = &target.encryption;
    let mut stream = reach(target).await.map_err(|error| failed(target, error))?;
    if target.socket().is_some() || (*mode == SslMode::Disable && ca.is_none()) {
        return Ok(stream);
    }
    let mut request = bytes::BytesMut::new();
    frontend::ssl_request(&mut request);
    stream.write_all(&request).await?;
    if stream.read_u8().await? != b'S' {
        if *mode == SslMode::Require || ca.is_some() {
            return Err(failed(target, "it does not encrypt"));
        }
        return Ok(stream);
    }
    let name =
        ServerName::try_from(target.host.clone()).map_err(|_| failed(target, "no certificate can have this name"))?;
    let config = config(ca.as_deref(), own.as_ref()).map_err(|error| failed(target, error))?;
    let encrypted = TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    Ok(Box::new(encrypted.map_err(|error| failed(target, explained(&error)))?))
}

fn config(ca: Option<&Path>, own: Option<&(PathBuf, PathBuf)>) -> io::Result<ClientConfig> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    let builder = match ca {
        None => builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyCertificate(provider))),
        Some(ca) => {
            let mut roots = RootCertStore::empty();
            for certificate in CertificateDer::pem_reader_iter(open(ca)?) {
                roots.add(certificate.map_err(io::Error::other)?).map_err(io::Error::other)?;
            }
            builder.with_root_certificates(roots)
        }
    };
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

fn open(path: &Path) -> io::Result<BufReader<File>> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    Ok(BufReader::new(File::open(path).map_err(named)?))
}

/// Takes any certificate whose key the server has.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
