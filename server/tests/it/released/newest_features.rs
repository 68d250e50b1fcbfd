//! What the last release could not read, and so waits for the newest cluster version.

use crate::{
    protocol::server::{ask, state},
    raw::Raw,
};

/// Each with its SQLSTATE until then.
const STATEMENTS: [(&str, &str); 5] = [
    ("alter extension vector update; create table sparse (v sparsevec(3))", "42704"),
    ("create index on gated using hnsw (tenant, v vector_l2_ops)", "55000"),
    ("select pg_create_logical_replication_slot('gated_json', 'wal2json')", "55000"),
    ("select pg_create_logical_replication_slot('gated_text', 'test_decoding')", "55000"),
    ("grant team to member granted by lead", "55000"),
];

pub(super) fn check_refused(session: &mut Raw) {
    // Only version 18 keeps a grant for each grantor.
    ask(session, "set sharddb.postgresql_version = 18");
    ask(session, "create extension vector; create table gated (tenant int, v vector(3))");
    ask(session, "create role lead; create role member; create role team admin lead role member");
    for (statement, refusal) in STATEMENTS {
        assert_eq!(state(&session.query(statement)), refusal, "{statement}");
    }
}

/// After [`check_refused`], once the version has risen.
pub(super) fn check_accepted(session: &mut Raw) {
    // A new slot would wait for this transaction of the release's data.
    ask(session, "commit prepared 'left open'");
    for (statement, _) in STATEMENTS {
        ask(session, statement);
    }
}
