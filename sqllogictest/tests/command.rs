//! The command refuses bad input with status 2 and a message that names the mistake.
//!
//! Runs against a server are tested in the server's package, the only one for which cargo builds that binary.

use std::{fs, net::TcpListener, path::Path, process::Command, thread};

const GOOD: &str = "statement ok\nSELECT 1\n";

fn refusal(folder: &Path, arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_sharddb-sqllogictest"))
        .current_dir(folder)
        .env("SHARDDB_TEST_SERVER", folder.join("no-server"))
        .args(arguments)
        .output()
        .expect("the command starts");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(2), "{arguments:?}: {said}");
    said
}

#[test]
fn bad_input_is_named() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let write = |name: &str, bytes: &[u8]| fs::write(folder.path().join(name), bytes).expect("a file");
    write("good.test", GOOD.as_bytes());
    write("notes.txt", b"");
    write("bad.test", b"\nquery Z\nSELECT 1\n");
    write("bad.slt", b"\nnonsense\n");
    write("binary.slt", b"\xff");
    write("shell.slt", b"system ok\ntrue\n");
    fs::create_dir(folder.path().join("empty")).expect("a folder");
    let cases: [(&[&str], &str); 10] = [
        (&["missing"], "missing: No such file"),
        (&["empty"], "empty: no .slt or .test files"),
        (&["notes.txt"], "notes.txt: neither a .slt nor a .test file"),
        (&["good.test", "bad.test"], "bad.test:2: unknown column type"),
        (&["bad.slt"], "bad.slt:2: "),
        (&["binary.slt"], "UTF-8"),
        (&["shell.slt"], "shell.slt:1: `system` records"),
        (&["--address", "no-port", "good.test"], "--address must be"),
        (&["--shards", "0", "good.test"], "--shards"),
        (&["good.test"], "cannot start"),
    ];
    for (arguments, expected) in cases {
        let said = refusal(folder.path(), arguments);
        assert!(said.contains(expected), "{arguments:?}: {said}");
    }
}

#[test]
fn a_listener_that_is_no_server_is_an_error() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    fs::write(folder.path().join("good.test"), GOOD).expect("a file");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    let hang_up = thread::Builder::new().name("listener".to_owned()).spawn(move || drop(listener.accept()));
    let said = refusal(folder.path(), &["--address", &address, "good.test"]);
    assert!(said.contains("cannot connect"), "{said}");
    hang_up.expect("a thread").join().expect("the listener ends");
}
