//! Roles, passwords and databases.

use tokio_postgres::{Config, NoTls};

use crate::{
    process::{Process, directory},
    raw::{Raw, message, startup, text},
};

/// Connects with a driver; answers the SQLSTATE of a refusal.
pub(super) fn connect(process: &Process, user: &str, password: Option<&str>) -> Result<(), String> {
    let mut config = Config::new();
    config.host("127.0.0.1").port(process.sql.port()).user(user).dbname("postgres");
    if let Some(password) = password {
        config.password(password);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let (client, connection) = config
            .connect(NoTls)
            .await
            .map_err(|error| error.code().map_or_else(|| error.to_string(), |state| state.code().to_owned()))?;
        let driver = tokio::spawn(connection);
        client.simple_query("select 1").await.expect("it is answered");
        drop(client);
        driver.await.expect("no panic").map_err(|error| error.to_string())
    })
}

pub(super) fn refused(state: &str) -> Result<(), String> {
    Err(state.to_owned())
}

#[test]
fn without_passwords_clients_on_this_machine_are_trusted() {
    let process = Process::start();
    assert_eq!(connect(&process, "postgres", None), Ok(()));
    assert_eq!(connect(&process, "postgres", Some("whatever")), Ok(()));
    assert_eq!(connect(&process, "nobody", None), refused("28000"));
    let mut raw = Raw::session(process.sql);
    raw.query("create role group_only nologin");
    assert_eq!(connect(&process, "group_only", None), refused("28000"));
}

#[test]
fn databases_must_exist() {
    let process = Process::start();
    let mut raw = Raw::connect(process.sql);
    raw.send(&startup(3 << 16, b"user\0postgres\0database\0nowhere\0\0"));
    let answers = raw.until_end();
    assert_eq!(answers.last().expect("an answer").error(), ("FATAL".to_owned(), "3D000".to_owned()));
}

#[test]
fn bad_settings_in_the_startup_packet_are_refused() {
    let process = Process::start();
    for (setting, state) in [(&b"work_mem\0lots\0"[..], "22023"), (b"no_such_setting\x001\0", "42704")] {
        let mut raw = Raw::connect(process.sql);
        raw.send(&startup(3 << 16, &[b"user\0postgres\0", setting, b"\0"].concat()));
        assert_eq!(raw.until_end().last().expect("an answer").error().1, state);
    }
    let mut raw = Raw::connect(process.sql);
    raw.send(&startup(3 << 16, b"user\0postgres\0options\0-c work_mem=3MB --application_name=a\\ b\0\0"));
    raw.until_ready();
    assert_eq!(super::server::value(&raw.query("show work_mem")).as_deref(), Some("3MB"));
    assert_eq!(super::server::value(&raw.query("show application_name")).as_deref(), Some("a b"));
}

#[test]
fn once_a_role_has_a_password_everybody_needs_one() {
    let process = Process::start();
    let mut raw = Raw::session(process.sql);
    for sql in [
        "create role owner login superuser password 'secr\u{e9}t'",
        "create role unable nologin password 'secret'",
        "create role bare login",
    ] {
        super::server::done(&raw.query(sql));
    }
    assert_eq!(connect(&process, "owner", Some("secr\u{e9}t")), Ok(()));
    assert_eq!(connect(&process, "owner", Some("secret")), refused("28P01"));
    assert_eq!(connect(&process, "unable", Some("secret")), refused("28000"));
    // Those without a password, and those that do not exist, are told the same.
    for user in ["bare", "postgres", "nobody"] {
        assert_eq!(connect(&process, user, Some("secret")), refused("28P01"), "{user}");
    }
    // A session that was there before goes on, and can let others in.
    super::server::done(&raw.query("alter role postgres password 'mine'"));
    assert_eq!(connect(&process, "postgres", Some("mine")), Ok(()));
    super::server::done(&raw.query("alter role postgres password null"));
    assert_eq!(connect(&process, "postgres", Some("mine")), refused("28P01"));
}

#[test]
fn roles_may_be_kept_out() {
    let process = Process::start();
    let mut raw = Raw::session(process.sql);
    for sql in [
        "create role one_at_once login connection limit 1",
        "create role nowhere login",
        "create role somewhere login",
        "revoke connect on database postgres from public",
        "grant connect on database postgres to somewhere, one_at_once",
    ] {
        super::server::done(&raw.query(sql));
    }
    assert_eq!(connect(&process, "nowhere", None), refused("42501"));
    assert_eq!(connect(&process, "somewhere", None), Ok(()));
    let mut only = Raw::connect(process.sql);
    only.send(&startup(3 << 16, b"user\0one_at_once\0database\0postgres\0\0"));
    only.until_ready();
    assert_eq!(connect(&process, "one_at_once", None), refused("53300"));
    drop(only);
    while connect(&process, "one_at_once", None).is_err() {
        std::thread::yield_now();
    }
    super::server::done(&raw.query("alter role somewhere password 'secret' valid until '2001-01-01'"));
    assert_eq!(connect(&process, "somewhere", Some("secret")), refused("28P01"));
    super::server::done(&raw.query("alter role somewhere valid until 'infinity'"));
    assert_eq!(connect(&process, "somewhere", Some("secret")), Ok(()));
}

#[test]
fn passwords_are_kept_over_a_restart_and_can_be_waived() {
    let process = Process::start();
    super::server::done(&Raw::session(process.sql).query("create role owner login superuser password 'secret'"));
    process.signal("TERM");
    let (status, directory) = process.wait();
    assert!(status.success());
    let process = Process::start_with(directory, &[]);
    assert_eq!(connect(&process, "owner", Some("secret")), Ok(()));
    assert!(connect(&process, "postgres", None).is_err());
    process.signal("TERM");
    let (_, directory) = process.wait();
    // Whoever runs the server can get in again.
    let process = Process::start_with(directory, &["--auth", "trust"]);
    assert_eq!(connect(&process, "postgres", None), Ok(()));
}

#[test]
fn passwords_can_be_demanded_from_the_start() {
    let process = Process::start_with(directory(), &["--auth", "password"]);
    assert_eq!(connect(&process, "postgres", Some("any")), refused("28P01"));
}

#[test]
fn an_exchange_that_makes_no_sense_is_refused() {
    let process = Process::start_with(directory(), &["--auth", "password"]);
    let sasl = |mechanism: &str, data: &[u8]| {
        message(b'p', &[&text(mechanism)[..], &(data.len() as u32).to_be_bytes(), data].concat())
    };
    let cases = [
        message(b'Q', &text("select 1")),
        message(b'p', b""),
        message(b'p', b"SCRAM-SHA-256\0\xff\xff"),
        message(b'p', b"SCRAM-SHA-256\0\x7f\xff\xff\xffx"),
        sasl("SCRAM-SHA-1", b"n,,n=,r=abc"),
        sasl("SCRAM-SHA-256", b"p=tls-unique,,n=,r=abc"),
        sasl("SCRAM-SHA-256", b"\xff\xfe"),
        sasl("SCRAM-SHA-256", &[b'x'; 60_000]),
        [&b"p"[..], &100_000_u32.to_be_bytes()].concat(),
        [sasl("SCRAM-SHA-256", b"n,,n=,r=abc"), message(b'p', b"c=biws,r=other,p=AAAA")].concat(),
    ];
    for case in cases {
        let mut raw = Raw::connect(process.sql);
        raw.send(&startup(3 << 16, b"user\0postgres\0\0"));
        raw.send(&case);
        let answers = raw.until_end();
        assert_eq!(answers.last().expect("an answer").error(), ("FATAL".to_owned(), "08P01".to_owned()), "{case:?}");
    }
    // A client may leave in the middle.
    let mut raw = Raw::connect(process.sql);
    raw.send_last(&startup(3 << 16, b"user\0postgres\0\0"));
    assert_eq!(raw.until_end().iter().filter(|answer| answer.tag == b'E').count(), 0);
}

#[test]
fn the_first_password_warns_of_those_that_it_locks_out() {
    let process = Process::start();
    let mut raw = Raw::session(process.sql);
    let answers = raw.query("create role app login password 'one'");
    assert_eq!(answers[0].field(b'S').as_deref(), Some("WARNING"));
    assert!(answers[0].field(b'D').is_some_and(|detail| detail.contains("postgres") && !detail.contains("app")));
    assert_eq!(crate::raw::tags(&raw.query("alter role postgres password 'two'")), "CZ");
}

#[test]
fn a_password_is_normalized_as_clients_do() {
    let process = Process::start();
    let typed = "cafe\u{301}\u{2003}au lait";
    super::server::done(&Raw::session(process.sql).query(&format!("alter role postgres password '{typed}'")));
    for password in [typed, "caf\u{e9} au lait"] {
        assert_eq!(connect(&process, "postgres", Some(password)), Ok(()));
    }
}

/// The salt that a user is told.
fn salt(process: &Process, user: &str) -> String {
    let mut raw = Raw::connect(process.sql);
    raw.send(&startup(3 << 16, format!("user\0{user}\0\0").as_bytes()));
    raw.answer().expect("the mechanisms");
    let first = b"n,,n=,r=nonce";
    raw.send(&message(b'p', &[&text("SCRAM-SHA-256")[..], &(first.len() as u32).to_be_bytes(), first].concat()));
    let answer = raw.answer().expect("the server's first message");
    String::from_utf8_lossy(&answer.body)
        .split(',')
        .find_map(|part| part.strip_prefix("s="))
        .expect("a salt")
        .to_owned()
}

#[test]
fn an_unknown_user_has_one_salt_in_a_cluster_and_another_in_the_next() {
    let password =
        |process: &Process| super::server::done(&Raw::session(process.sql).query("alter role postgres password 'x'"));
    let mut cluster = crate::cluster::Cluster::one();
    cluster.join();
    password(&cluster.nodes[0]);
    let told = salt(&cluster.nodes[1], "nobody");
    assert_eq!(salt(&cluster.nodes[0], "nobody"), told);
    assert_ne!(salt(&cluster.nodes[0], "somebody"), told);
    drop(cluster);

    let other = Process::start();
    password(&other);
    let before = salt(&other, "nobody");
    assert_ne!(before, told);
    assert_eq!(salt(&other.restart(), "nobody"), before);
}

#[test]
fn parameters_tell_how_the_server_runs() {
    let process = Process::start_with(directory(), &["--max-connections", "37"]);
    let data = process.data().canonicalize().expect("a directory");
    let mut raw = Raw::session(process.sql);
    for (name, expected) in [
        ("max_connections", "37".to_owned()),
        ("port", process.sql.port().to_string()),
        ("listen_addresses", "127.0.0.1".to_owned()),
        ("shared_buffers", "64MB".to_owned()),
        ("data_directory", data.display().to_string()),
        ("ssl", "off".to_owned()),
        ("tcp_keepalives_count", "6".to_owned()),
    ] {
        assert_eq!(super::server::value(&raw.query(&format!("show {name}"))), Some(expected));
    }
}
