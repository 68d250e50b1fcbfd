//! `pg_dump` and `pg_restore`: what they take out of a database is what they take out of PostgreSQL, and goes back in.
//!
//! `dump/schema.sql` makes one of every kind of object, `dump/schema.dump` is pg_dump's output of them in PostgreSQL.
//! So what comes out here is equal goes into PostgreSQL, and what comes out there goes in here.
//! `SHARDDB_RECORD="postgresql://…"` writes the dump anew from that server.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::process::Process;

/// The version whose output is recorded; others write other comments and clauses.
const RECORDED: &str = "15";

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/dump").join(name)
}

/// Runs one of PostgreSQL's programs against a database; answers what it prints.
fn run(program: &str, url: &str, arguments: &[&str]) -> String {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("PG") {
            command.env_remove(name);
        }
    }
    let output = command.args(arguments).args(["-d", url]).output().expect("the program starts");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{program} {arguments:?} {url}: {said}");
    String::from_utf8(output.stdout).expect("text")
}

/// Whether the programs of the recorded version are there.
fn is_installed() -> bool {
    let version = Command::new("pg_dump").arg("--version").output();
    version.is_ok_and(|version| String::from_utf8_lossy(&version.stdout).contains(&format!(") {RECORDED}.")))
}

/// A dump without the lines that say who made it.
fn dump(url: &str, arguments: &[&str]) -> String {
    let text = run("pg_dump", url, arguments);
    let changing = ["\\restrict", "\\unrestrict", "-- Dumped"];
    let lines = text.lines().filter(|line| !changing.iter().any(|start| line.starts_with(start)));
    lines.map(|line| format!("{line}\n")).collect()
}

fn sql(url: &str, text: &str) -> String {
    run("psql", url, &["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-c", text])
}

fn script(url: &str, path: &Path) {
    run("psql", url, &["-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", path.to_str().expect("a path in UTF-8")]);
}

/// Panics with the first lines in which two dumps differ.
fn assert_same(expected: &str, found: &str, what: &str) {
    let (mut left, mut right) = (expected.lines(), found.lines());
    let mut before = Vec::new();
    loop {
        let (one, other) = (left.next(), right.next());
        if one == other {
            let Some(line) = one else { return };
            before.push(line);
            continue;
        }
        let context = before[before.len().saturating_sub(5)..].join("\n");
        panic!("{what}, after\n{context}\nexpected:\n{}found:\n{}", beginning(one, left), beginning(other, right));
    }
}

/// The next lines of a dump.
fn beginning<'t>(first: Option<&'t str>, lines: std::str::Lines<'t>) -> String {
    first.into_iter().chain(lines.take(4)).map(|line| format!("{line:.300}\n")).collect()
}

/// A server with the schema in the database `source`, and what pg_dump says of it.
struct Dumped {
    server: Process,
    dump: String,
    files: tempfile::TempDir,
}

impl Dumped {
    fn new() -> Self {
        let server = Process::start();
        let files = tempfile::tempdir().expect("a temporary directory");
        let mut made = Self { server, dump: String::new(), files };
        sql(&made.url("postgres"), "CREATE DATABASE source");
        script(&made.url("source"), &file("schema.sql"));
        made.dump = dump(&made.url("source"), &[]);
        made
    }

    fn url(&self, database: &str) -> String {
        format!("postgresql://postgres@{}/{database}", self.server.sql)
    }

    /// The URL of a new database.
    fn database(&self, name: &str) -> String {
        sql(&self.url("postgres"), &format!("CREATE DATABASE {name}"));
        self.url(name)
    }

    fn path(&self, name: &str) -> String {
        self.files.path().join(name).to_str().expect("a path in UTF-8").to_owned()
    }

    /// Dumps with some arguments into a file.
    fn write(&self, name: &str, arguments: &[&str]) -> PathBuf {
        let path = self.path(name);
        run("pg_dump", &self.url("source"), &[arguments, &["-f", &path]].concat());
        path.into()
    }
}

#[test]
fn a_dump_is_the_one_of_postgresql_and_restores() {
    if !is_installed() {
        return;
    }
    let recorded = file("schema.dump");
    if let Ok(oracle) = std::env::var("SHARDDB_RECORD") {
        let clean = ["DROP DATABASE IF EXISTS source", "DROP ROLE IF EXISTS dump_owner, dump_reader"];
        clean.iter().for_each(|statement| drop(sql(&oracle, statement)));
        sql(&oracle, "CREATE DATABASE source");
        let (server, _) = oracle.rsplit_once('/').expect("a URL with a database");
        let source = format!("{server}/source");
        script(&source, &file("schema.sql"));
        fs::write(recorded, dump(&source, &[])).expect("the dump is written");
        return clean.iter().for_each(|statement| drop(sql(&oracle, statement)));
    }
    let made = Dumped::new();
    assert_same(&fs::read_to_string(recorded).expect("the dump is recorded"), &made.dump, "pg_dump");
    let target = made.database("plain");
    script(&target, &made.write("plain.sql", &[]));
    assert_same(&made.dump, &dump(&target, &[]), "restored from a script");
}

#[test]
fn a_dump_restores_in_every_form() {
    if !is_installed() {
        return;
    }
    let made = Dumped::new();
    let archive = made.write("archive", &["-Fc"]);
    let archive = archive.to_str().expect("a path in UTF-8");
    let target = made.database("parallel");
    run("pg_restore", &target, &["-j", "2", archive]);
    assert_same(&made.dump, &dump(&target, &[]), "pg_restore -j 2");

    let target = made.database("by_parts");
    script(&target, &made.write("schema.sql", &["--schema-only"]));
    script(&target, &made.write("data.sql", &["--data-only", "--disable-triggers"]));
    // Triggers that were disabled are enabled afterwards, and materialized views wait for their REFRESH.
    let data = ["--data-only"];
    assert_same(&dump(&made.url("source"), &data), &dump(&target, &data), "first the schema, then the data");

    let target = made.database("inserts");
    script(&target, &made.write("inserts.sql", &["--inserts"]));
    assert_same(&made.dump, &dump(&target, &[]), "--inserts");
}

/// Tables of every kind of sharding. The table that others are colocated with is neither the first nor the last in the dump.
const SHARDED: &str = r#"
    CREATE TABLE plain (id int PRIMARY KEY);
    CREATE TABLE heap (line text) WITH (shards = 2);
    CREATE TABLE ranged (id int PRIMARY KEY) WITH (shards = 2, shard_by = 'range');
    CREATE TABLE single (id int PRIMARY KEY) WITH (replication_factor = 1);
    CREATE TABLE owners (id int PRIMARY KEY) WITH (shards = 4);
    CREATE TABLE "a */ b" (note text, owner int, n int, PRIMARY KEY (owner, n)) WITH (colocate_with = 'owners');
    CREATE TABLE visits (owner int, n int, PRIMARY KEY (owner, n)) WITH (colocate_with = 'owners');
    CREATE TABLE events (kind int, n int, PRIMARY KEY (kind, n)) PARTITION BY RANGE (n) WITH (shards = 3, shard_key = 'kind');
    CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (100);
    ALTER TABLE visits ALTER owner SET (n_distinct = 50);
    INSERT INTO owners SELECT generate_series(1, 50);
    INSERT INTO visits SELECT id, n FROM owners, generate_series(1, 2) n;
    INSERT INTO events SELECT id, 1 FROM owners"#;

#[test]
fn a_dump_keeps_the_sharding_of_tables() {
    if !is_installed() {
        return;
    }
    let files = tempfile::tempdir().expect("a temporary directory");
    let made = Dumped { server: Process::start(), dump: String::new(), files };
    let source = made.database("sharded");
    sql(&source, SHARDED);
    // The rows of several shards come in no fixed order.
    let dumped = dump(&source, &["--schema-only"]);
    let hints: Vec<&str> = dumped.lines().filter(|line| line.contains("/* sharddb:")).collect();
    assert_eq!(hints.len(), 8, "{dumped}");
    let visits = "ALTER TABLE ONLY public.visits ALTER COLUMN owner SET (n_distinct=50 \
                  /* sharddb: shard_by=hash shards=4 key_columns=1 colocate_with=public.a%20%2A%2F%20b */);";
    assert!(hints.contains(&visits), "{hints:#?}");

    let (plain, archive) = (made.path("sharded.sql"), made.path("sharded.archive"));
    run("pg_dump", &source, &["-f", &plain]);
    run("pg_dump", &source, &["-Fc", "--no-comments", "-f", &archive]);
    let targets = [made.database("from_script"), made.database("from_archive")];
    script(&targets[0], Path::new(&plain));
    run("pg_restore", &targets[1], &["-j", "2", &archive]);
    for target in &targets {
        assert_same(&dumped, &dump(target, &["--schema-only"]), "restored with its sharding");
        assert_eq!(
            sql(target, "SELECT count(*) FROM owners JOIN visits ON owner = id JOIN events ON kind = id"),
            "100\n"
        );
        let shards = "SELECT count(DISTINCT shard_id) FROM sharddb.ranges WHERE table_name IN ('owners', 'visits')";
        assert_eq!(sql(target, shards), "4\n");
        let options = "SELECT attrelid::regclass, attoptions FROM pg_attribute WHERE attoptions IS NOT NULL";
        assert_eq!(sql(target, options), "visits|{n_distinct=50}\n");
    }
}
