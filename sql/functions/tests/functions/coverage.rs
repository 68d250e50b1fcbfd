//! Writes and checks `docs/functions.md`: which of PostgreSQL's functions and operators work.
//!
//! `postgresql.tsv` has every function and operator of PostgreSQL 15 that SQL can call, written by the query in its first
//! line. One works if a call with arguments of its types finds a function here. `SHARDDB_WRITE=1` writes the document
//! anew.

use std::{collections::BTreeMap, fmt::Write, fs, path::Path, sync::Arc};

use catalog::{RoutineDescriptor, session_functions};
use sharddb_functions::{
    all_ordered_sets, is_window, resolve_aggregate, resolve_function, resolve_operator, resolve_set_function,
};
use types::{Oid, SqlType};

/// A type that may stand in a polymorphic argument's place.
fn concrete(oid: u32) -> SqlType {
    SqlType::new(match Oid(oid) {
        Oid::ANY | Oid::ANYELEMENT | Oid::ANYNONARRAY | Oid::ANYCOMPATIBLE | Oid::ANYCOMPATIBLENONARRAY => Oid::INT4,
        Oid::ANYARRAY | Oid::ANYCOMPATIBLEARRAY => Oid(1007),
        Oid::ANYRANGE | Oid::ANYCOMPATIBLERANGE => Oid::INT4RANGE,
        Oid::ANYMULTIRANGE | Oid::ANYCOMPATIBLEMULTIRANGE => Oid::INT4MULTIRANGE,
        other => other,
    })
}

/// Whether a call of this kind finds a function.
fn works(kind: &str, name: &str, args: &str) -> bool {
    let oids: Vec<u32> = args.split(' ').filter_map(|oid| oid.parse().ok()).collect();
    let types: Vec<SqlType> = oids.iter().map(|oid| concrete(*oid)).collect();
    match (kind, types.as_slice()) {
        ("window", _) => is_window(name),
        ("operator", [left, right]) => {
            resolve_operator(name, Some(*left).filter(|left| left.oid != Oid::INVALID), *right).is_ok()
        }
        ("aggregate", _) => {
            let ordered = all_ordered_sets().any(|found| found.name == name);
            ordered || resolve_aggregate(name, &types).is_ok()
        }
        _ => {
            let takes =
                |routine: &Arc<RoutineDescriptor>| routine.inputs().map(|input| input.of).eq(types.iter().copied());
            resolve_function(name, &types).is_ok()
                || resolve_set_function(name, &types).is_ok()
                || session_functions::functions_named(name).any(takes)
        }
    }
}

/// A name with the arguments for which it works, and those for which it does not.
#[derive(Default)]
struct Row {
    works: Vec<String>,
    missing: Vec<String>,
}

/// A cell of a table.
fn cell(signatures: &[String]) -> String {
    signatures.join("; ").replace('|', "\\|")
}

fn document(recorded: &str) -> String {
    let mut tables: BTreeMap<&str, BTreeMap<&str, Row>> = BTreeMap::new();
    for line in recorded.lines().filter(|line| !line.starts_with('#')) {
        let fields: Vec<&str> = line.split('\t').collect();
        let [kind, name, args, arg_names, result] = fields[..] else { panic!("a line has five fields: {line}") };
        let row = tables.entry(kind).or_default().entry(name).or_default();
        let signature = format!("({arg_names}) → {result}");
        if works(kind, name, args) { row.works.push(signature) } else { row.missing.push(signature) }
    }
    let mut out =
        "# Functions and operators\n\nWhat PostgreSQL 15 has, and for which arguments it works here. Functions \
                   that only PostgreSQL itself calls are left out.\nThis file is written by a test of the crate \
                   `functions`, which fails when it is out of date.\n\nSizes of relations and databases are \
                   [estimates](statistics.md#sizes). `pg_relation_filepath` answers 0A000 \
                   for a relation with rows.\n"
            .to_owned();
    for (kind, title) in [
        ("function", "Functions"),
        ("operator", "Operators"),
        ("aggregate", "Aggregates"),
        ("window", "Window functions"),
    ] {
        let rows = &tables[kind];
        let (works, missing) = rows.values().fold((0, 0), |(a, b), row| (a + row.works.len(), b + row.missing.len()));
        write!(out, "\n## {title}\n\n{works} of {} work.\n\n", works + missing).expect("a string takes every write");
        out.push_str("| Name | Works for | Missing for |\n|---|---|---|\n");
        for (name, row) in rows {
            let name = name.replace('|', "\\|");
            writeln!(out, "| `{name}` | {} | {} |", cell(&row.works), cell(&row.missing))
                .expect("a string takes every write");
        }
    }
    out
}

#[test]
fn the_document_says_what_works() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"));
    let recorded =
        fs::read_to_string(directory.join("tests/functions/postgresql.tsv")).expect("the recorded functions");
    let path = directory.join("../../docs/functions.md");
    let document = document(&recorded);
    if std::env::var_os("SHARDDB_WRITE").is_some() {
        fs::create_dir_all(directory.join("../../docs")).expect("a folder for documents");
        fs::write(&path, &document).expect("the document can be written");
    }
    let present = fs::read_to_string(&path).unwrap_or_default();
    assert!(present == document, "docs/functions.md is out of date: run this test with SHARDDB_WRITE=1");
}
