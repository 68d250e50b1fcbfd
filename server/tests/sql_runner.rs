//! The sqllogictest runner against a real server: what it counts as same, wrong and failed, in both formats.

use std::{fs, path::Path};

use slt::{Counts, Options, Server};

const BINARY: &str = env!("CARGO_BIN_EXE_sharddb");

const CORRECT: &str = "\
hash-threshold 2

statement ok
CREATE TABLE t (a INTEGER, b TEXT)

statement ok
INSERT INTO t VALUES (9, ''), (10, 'x y'), (2, NULL)

statement error
SELECT missing FROM t

query IT rowsort
SELECT a, b FROM t
----
10
x y
2
NULL
9
(empty)

query IRI valuesort
SELECT a / 2.0, a / 4.0, a > 1 FROM t WHERE a = 9
----
1
2.250
4

query I nosort three
SELECT generate_series(1, 3)
----
3 values hashing to c0710d6b4f15dfa88f600b0e6b624077

onlyif postgresql
query I valuesort three
VALUES (3), (1), (2)
----
1
2
3

query I
SELECT a FROM t WHERE a < 0

skipif postgresql
statement ok
PRAGMA anything

halt

statement ok
never run
";

/// Every record but one of the labelled pair is wrong or fails.
const INCORRECT: &str = "\
query I nosort
SELECT 1
----
2

query I nosort
VALUES (1), (2), (4)
----
3 values hashing to c0710d6b4f15dfa88f600b0e6b624077

query I nosort
VALUES (2), (1)
----
1
2

query I nosort
SELECT 1, 2
----
1

query I nosort
SELECT 1
----

query I nosort pair
SELECT 1
----
1

query I nosort pair
SELECT 2
----
2

statement error
SELECT 1

statement ok
SELECT 1 / 0

query I nosort
SELECT a FROM missing
----
1
";

const SLT: &str = "\
statement ok
CREATE TABLE t (a integer)

query IT
SELECT 1, 'a'
----
1 a

query I
SELECT 1
----
2

statement error 23505
SELECT 1 / 0

statement ok
SELECT a FROM missing

onlyif postgresql
statement ok
SELECT 1
";

fn run(address: Option<String>, files: &[(&str, &str)]) -> (Counts, String) {
    let folder = tempfile::tempdir().expect("a temporary directory");
    for (name, text) in files {
        fs::write(folder.path().join(name), text).expect("a file");
    }
    let options = Options { address, shards: Some(2), paths: vec![folder.path().to_owned()] };
    let mut report: Vec<u8> = Vec::new();
    let counts = options.run(Path::new(BINARY), &mut report).expect("the files run");
    (counts, String::from_utf8(report).expect("text"))
}

#[test]
fn correct_records_are_the_same_and_each_file_has_its_own_database() {
    let (counts, report) = run(None, &[("a.test", CORRECT), ("b.test", CORRECT)]);
    assert_eq!(counts, Counts { same: 16, wrong: 0, failed: 0, skipped: 2 }, "{report}");
    assert!(counts.passed());
    assert!(report.ends_with("total: 16 same, 0 wrong, 0 failed, 2 skipped\n"), "{report}");
}

#[test]
fn incorrect_records_are_counted_as_wrong_or_failed() {
    let (counts, report) = run(None, &[("a.test", INCORRECT)]);
    assert_eq!(counts, Counts { same: 1, wrong: 7, failed: 2, skipped: 0 }, "{report}");
    assert!(!counts.passed());
    assert!(report.contains("a.test:1: wrong result\n[expected]\n2\n[actual]\n1\n"), "{report}");
}

#[test]
fn slt_files_run_against_a_given_address() {
    let server = Server::start(Path::new(BINARY)).expect("the server starts");
    let (counts, report) = run(Some(server.address()), &[("a.slt", SLT)]);
    assert_eq!(counts, Counts { same: 2, wrong: 2, failed: 1, skipped: 1 }, "{report}");
    assert!(!report.contains("warning"), "{report}");
}
