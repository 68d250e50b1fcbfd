//! TLS.

use std::{
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    path::Path,
    sync::Arc,
};

use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, pki_types::ServerName};

use crate::{
    process::{Directory, Process, directory},
    raw::{Raw, message, startup, text},
};

const TLS: u32 = (1234 << 16) | 5679;

/// A server with a certificate, and what a client needs to trust it.
fn server() -> (Process, Arc<ClientConfig>) {
    server_with(directory(), &[])
}

fn server_with(directory: Directory, more: &[&str]) -> (Process, Arc<ClientConfig>) {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let (certificate, key) = (directory.path().join("cert.pem"), directory.path().join("key.pem"));
    std::fs::write(&certificate, made.cert.pem()).expect("written");
    std::fs::write(&key, made.signing_key.serialize_pem()).expect("written");
    let arguments = [certificate.to_str().expect("UTF-8").to_owned(), key.to_str().expect("UTF-8").to_owned()];
    let process =
        Process::start_with(directory, &[&["--tls-cert", &arguments[0], "--tls-key", &arguments[1]], more].concat());

    let mut roots = RootCertStore::empty();
    roots.add(made.cert.der().clone()).expect("a certificate");
    let provider = Arc::new(tls_provider::provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = builder.expect("known versions").with_root_certificates(roots).with_no_client_auth();
    (process, Arc::new(config))
}

fn handshake(config: Arc<ClientConfig>, stream: TcpStream) -> StreamOwned<ClientConnection, TcpStream> {
    let name = ServerName::try_from("localhost").expect("a name");
    StreamOwned::new(ClientConnection::new(config, name).expect("a connection"), stream)
}

/// Begins a session and asks something; answers everything that came.
fn talk(mut stream: impl Read + Write) -> Vec<u8> {
    stream.write_all(&startup(3 << 16, b"user\0postgres\0\0")).expect("sent");
    stream.write_all(&message(b'Q', &text(""))).expect("sent");
    stream.write_all(&message(b'X', b"")).expect("sent");
    stream.flush().expect("sent");
    let mut answer = Vec::new();
    // An end without a farewell of TLS is an error to the library and none here.
    let _ = stream.read_to_end(&mut answer);
    answer
}

#[test]
fn a_client_may_ask_for_encryption() {
    let (process, config) = server();
    let mut stream = TcpStream::connect(process.sql).expect("the server accepts");
    stream.write_all(&startup(TLS, b"")).expect("sent");
    let mut answer = [0];
    stream.read_exact(&mut answer).expect("an answer");
    assert_eq!(&answer, b"S");
    let answer = talk(handshake(config, stream));
    assert_eq!(answer.first(), Some(&b'R'));
    // Without asking, the same server speaks in the clear.
    Raw::session(process.sql);
}

#[test]
fn a_client_may_begin_with_encryption_if_it_names_the_protocol() {
    let (process, config) = server();
    let mut named = ClientConfig::clone(&config);
    named.alpn_protocols = vec![b"postgresql".to_vec()];
    let stream = TcpStream::connect(process.sql).expect("the server accepts");
    assert_eq!(talk(handshake(Arc::new(named), stream)).first(), Some(&b'R'));

    let mut unnamed = handshake(config, TcpStream::connect(process.sql).expect("the server accepts"));
    let _ = unnamed.write_all(&startup(3 << 16, b"user\0postgres\0\0"));
    let mut answer = Vec::new();
    let _ = unnamed.read_to_end(&mut answer);
    assert_eq!(answer, b"");
}

#[test]
fn what_comes_before_the_handshake_is_not_believed() {
    let (process, _) = server();
    let mut raw = Raw::connect(process.sql);
    let injected = startup(3 << 16, b"user\0postgres\0\0");
    raw.send(&[startup(TLS, b""), injected].concat());
    let answers = raw.until_end();
    assert_eq!(answers[0].error(), ("FATAL".to_owned(), "08P01".to_owned()));
}

#[test]
fn a_broken_handshake_ends_the_connection_only() {
    let (process, _) = server();
    for noise in [&b"\x16\x03\x01\xff\xff"[..], b"\x16", b"\x16\x03\x01\0\x05hello"] {
        let mut raw = Raw::connect(process.sql);
        raw.send_last(noise);
        let mut rest = Vec::new();
        raw.read_to_end(&mut rest);
    }
    Raw::session(process.sql);
}

#[test]
fn a_password_can_be_bound_to_the_certificate() {
    let (process, _) = server();
    super::server::done(&Raw::session(process.sql).query("create role bert login password 'secret'"));
    let ask = |binding: &str, password: &str| {
        let target = format!(
            "host=127.0.0.1 port={} user=bert dbname=postgres sslmode=require channel_binding={binding}",
            process.sql.port()
        );
        let mut psql = std::process::Command::new("psql");
        let output = psql.args(["-XAt", "-c", "select 'in'", &target]).env("PGPASSWORD", password).output();
        let output = output.expect("psql starts");
        (String::from_utf8_lossy(&output.stdout).trim().to_owned(), output.status.success())
    };
    for binding in ["require", "prefer", "disable"] {
        assert_eq!(ask(binding, "secret"), ("in".to_owned(), true), "{binding}");
        assert_eq!(ask(binding, "other"), (String::new(), false), "{binding}");
    }
}

/// Makes an authority, and certificates of clients that it has signed: NAME.crt and NAME.key with a prefix each.
fn certify(folder: &Path, prefix: &str, clients: &[&str]) {
    let named = |name: &str| {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, name);
        (parameters, rcgen::KeyPair::generate().expect("a key"))
    };
    let write = |name: String, text: String| {
        std::fs::write(folder.join(&name), text).expect("written");
        std::fs::set_permissions(folder.join(name), std::fs::Permissions::from_mode(0o600)).expect("kept from others");
    };
    let (mut parameters, key) = named("authority");
    parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    write(format!("{prefix}ca.crt"), parameters.self_signed(&key).expect("a certificate").pem());
    let issuer = rcgen::Issuer::new(parameters, key);
    for client in clients {
        let (parameters, key) = named(client);
        write(format!("{prefix}{client}.crt"), parameters.signed_by(&key, &issuer).expect("a certificate").pem());
        write(format!("{prefix}{client}.key"), key.serialize_pem());
    }
}

#[test]
fn a_certificate_proves_who_a_client_is() {
    let directory = directory();
    let folder = directory.path().to_owned();
    certify(&folder, "", &["bert", "eve"]);
    certify(&folder, "foreign_", &["bert"]);
    let (process, _) = server_with(directory, &["--tls-client-ca", folder.join("ca.crt").to_str().expect("UTF-8")]);
    let mut owner = Raw::session(process.sql);
    super::server::done(&owner.query("create role bert login; create role any_signed login"));
    let rules =
        "hostssl all bert all cert\nhostssl all any_signed all trust clientcert=verify-ca\nhost all postgres all trust";
    super::server::done(&owner.query(&format!("alter system set hba_rules = '{rules}'")));
    let comes_in = |user: &str, certificate: &str| {
        let (port, files) = (process.sql.port(), folder.join(certificate).display().to_string());
        let target = format!(
            "host=127.0.0.1 port={port} user={user} dbname=postgres sslmode=require sslcert={files}.crt sslkey={files}.key"
        );
        let mut psql = std::process::Command::new("psql");
        psql.args(["-XAtw", "-c", "select 1", &target]).output().expect("psql starts").status.success()
    };
    let certificates = ["bert", "eve", "foreign_bert", "none"];
    assert_eq!(certificates.map(|certificate| comes_in("bert", certificate)), [true, false, false, false]);
    assert_eq!(certificates.map(|certificate| comes_in("any_signed", certificate)), [true, true, false, false]);
    assert!(comes_in("postgres", "none"));
}

/// Whether a client that trusts one certificate gets a session.
fn is_trusted(process: &Process, config: &Arc<ClientConfig>) -> bool {
    let mut stream = TcpStream::connect(process.sql).expect("the server accepts");
    stream.write_all(&startup(TLS, b"")).expect("sent");
    stream.read_exact(&mut [0]).expect("an answer");
    let mut stream = handshake(Arc::clone(config), stream);
    stream.write_all(&startup(3 << 16, b"user\0postgres\0\0")).and_then(|()| stream.read_exact(&mut [0])).is_ok()
}

#[test]
fn certificates_are_read_again_unless_they_are_broken() {
    let (own, others) = (directory(), directory());
    let (process, old) = server_with(Arc::clone(&own), &[]);
    let (_, new) = server_with(Arc::clone(&others), &[]);
    let mut raw = Raw::session(process.sql);
    assert_eq!(super::server::value(&raw.query("show ssl")).as_deref(), Some("on"));
    let replace = |name: &str| std::fs::copy(others.path().join(name), own.path().join(name)).expect("copied");
    // The key does not fit yet.
    replace("cert.pem");
    super::server::done(&raw.query("select pg_reload_conf()"));
    assert!(is_trusted(&process, &old) && !is_trusted(&process, &new));
    replace("key.pem");
    process.signal("HUP");
    crate::cluster::eventually("the new certificate is shown", || is_trusted(&process, &new));
    assert!(!is_trusted(&process, &old));
}

#[test]
fn a_version_1_certificate_is_refused_with_the_way_to_a_right_one() {
    let directory = directory();
    let file = directory.path().join("cert.pem");
    // SEQUENCE { SEQUENCE { INTEGER 1 } }: the serial number stands where later versions have their number.
    std::fs::write(&file, "-----BEGIN CERTIFICATE-----\nMAUwAwIBAQ==\n-----END CERTIFICATE-----\n").expect("written");
    let mut start = crate::process::command();
    start.args(crate::process::start_arguments(&directory.path().join("data")));
    start.arg("--tls-cert").arg(&file).arg("--tls-key").arg(&file);
    let said = crate::process::refusal(start);
    assert!(said.contains("version 1") && said.contains("-extfile"), "{said}");
}

#[test]
fn certificates_of_nodes_are_read_again() {
    let (old, new) = (directory(), directory());
    for certificates in [&old, &new] {
        let now = certificates.path().metadata().and_then(|found| found.modified()).expect("a time");
        rpc::create_ca(certificates.path(), now).expect("an authority");
        rpc::create_node(certificates.path(), &[], now).expect("a certificate");
    }
    let first = Process::start_with(directory(), &["--certs-dir", old.path().to_str().expect("UTF-8")]);
    for name in ["ca.crt", "node.crt", "node.key"] {
        std::fs::copy(new.path().join(name), old.path().join(name)).expect("copied");
    }
    first.signal("HUP");
    let (certificates, join) = (new.path().to_str().expect("UTF-8"), crate::cluster::rpc_address(&first));
    let second = Process::start_with(directory(), &["--certs-dir", certificates, "--join", &join]);
    let nodes = Raw::session(second.sql).query("select count(*) from sharddb.nodes");
    assert_eq!(super::server::value(&nodes).as_deref(), Some("2"));
}
