//! Sessions and statistics: `pg_stat_activity`, `pg_stat_database` and their like.

use std::net::SocketAddr;

use catalog::{
    Descriptor,
    rights::{PredefinedRole, Rights},
};
use proto::kv::SessionReport;
use types::{Datum, Oid, extended::Network};

use crate::{Rows, Source, name, objects::role_name, oid};

pub(crate) fn database_name(source: &Source<'_>, database: Oid) -> Datum {
    match source.catalog.get(database) {
        Some(Descriptor::Database(database)) => name(&database.name),
        _ => Datum::Null,
    }
}

fn moment(micros: Option<i64>) -> Datum {
    micros.map_or(Datum::Null, Datum::TimestampTz)
}

/// The xid of a transaction's number; NULL for 0.
pub(crate) fn xid(number: u64) -> Datum {
    if number == 0 { Datum::Null } else { Datum::Oid(number as u32) }
}

/// Address and port of a client.
fn client(session: &SessionReport) -> (Datum, Datum) {
    match session.client.parse::<SocketAddr>().ok() {
        Some(address) => (Datum::Extended(Network::of_peer(address).into()), Datum::Int4(i32::from(address.port()))),
        None => (Datum::Null, Datum::Null),
    }
}

/// Whether the user may see what a session does.
pub(crate) fn may_see(rights: &Rights<'_>, session: &SessionReport) -> bool {
    may_see_role(rights, Oid(session.role))
}

/// Whether the user may see what the sessions of a role do.
pub(crate) fn may_see_role(rights: &Rights<'_>, role: Oid) -> bool {
    rights.has_role(role) || rights.has_role(PredefinedRole::READ_ALL_STATS)
}

pub(crate) fn activity(source: &Source<'_>, rows: &mut Rows) {
    let rights = source.rights();
    for session in &source.sessions {
        let (database, role) = (Oid(session.database), Oid(session.role));
        rows.add([
            ("datid", oid(database)),
            ("datname", database_name(source, database)),
            ("pid", Datum::Int4(session.pid)),
            ("usesysid", oid(role)),
            ("usename", role_name(source, role)),
            ("application_name", Datum::text(session.application_name.as_str())),
            ("backend_xid", xid(session.transaction_number)),
            ("backend_xmin", xid(session.snapshot_number)),
            ("query", Datum::text("<insufficient privilege>")),
        ]);
        if may_see(&rights, session) {
            add_work(session, rows);
        }
    }
}

/// When a session's transaction began. A statement outside of a block is one of its own, as long as its rows are on their way.
pub(crate) fn transaction_began(session: &SessionReport) -> Option<i64> {
    session.transaction_began.or(session.query_began.filter(|_| session.state == "active"))
}

/// The `locktype` of what a session waits for. As in PostgreSQL, a wait for a row is one for the transaction that holds it.
pub(crate) fn awaited_lock(session: &SessionReport) -> Option<&'static str> {
    let wait = session.wait.as_ref()?;
    Some(match wait.for_table {
        _ if session.locks.iter().any(|lock| !lock.granted) => "advisory",
        _ if wait.object.is_some() => {
            if awaited_relation(session).is_some() {
                "relation"
            } else {
                "object"
            }
        }
        true => "relation",
        false => "transactionid",
    })
}

/// The relation whose lock it waits for.
pub(crate) fn awaited_relation(session: &SessionReport) -> Option<Oid> {
    let object = proto::LockedObject::from_key(&session.wait.as_ref()?.object.as_ref()?.key)?;
    u32::try_from(object.id).ok().filter(|_| object.class == proto::LockedObject::RELATION).map(Oid)
}

/// `wait_event_type` and `wait_event` of a session, for `pg_stat_activity` and `sharddb.session_history`.
pub fn wait_event(session: &SessionReport) -> Option<(&str, &str)> {
    match awaited_lock(session) {
        _ if session.state != "active" => Some(("Client", "ClientRead")),
        Some(kind) => Some(("Lock", kind)),
        None if session.admission_wait.is_empty() => None,
        None => Some(("Admission", &session.admission_wait)),
    }
}

/// What a session does.
fn add_work(session: &SessionReport, rows: &mut Rows) {
    let (wait_type, wait) =
        wait_event(session).map_or((Datum::Null, Datum::Null), |(kind, event)| (Datum::text(kind), Datum::text(event)));
    let (address, port) = client(session);
    rows.set([
        ("client_addr", address),
        ("client_port", port),
        ("backend_start", Datum::TimestampTz(session.began)),
        ("xact_start", moment(transaction_began(session))),
        ("query_start", moment(session.query_began)),
        ("state_change", Datum::TimestampTz(session.changed)),
        ("wait_event_type", wait_type),
        ("wait_event", wait),
        ("state", Datum::text(session.state.as_str())),
        ("query", Datum::text(session.query.as_str())),
        ("backend_type", Datum::text("client backend")),
    ]);
}

/// Sessions whose encryption the user may see.
fn visible_sessions<'s>(source: &'s Source<'_>) -> Vec<&'s SessionReport> {
    let rights = source.rights();
    source.sessions.iter().filter(|session| may_see(&rights, session)).collect()
}

pub(crate) fn encryption(source: &Source<'_>, rows: &mut Rows) {
    for session in visible_sessions(source) {
        rows.add([("pid", Datum::Int4(session.pid)), ("ssl", Datum::Bool(session.encrypted))]);
    }
}

pub(crate) fn gss(source: &Source<'_>, rows: &mut Rows) {
    for session in visible_sessions(source) {
        let no = || Datum::Bool(false);
        rows.add([
            ("pid", Datum::Int4(session.pid)),
            ("gss_authenticated", no()),
            ("encrypted", no()),
            ("credentials_delegated", no()),
        ]);
    }
}

/// Transactions are counted for the process and shown with the present database.
pub(crate) fn databases(source: &Source<'_>, rows: &mut Rows) {
    let count = |value: u64| Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX));
    for object in source.catalog.objects() {
        let Descriptor::Database(database) = object else { continue };
        let here = database.oid == source.database;
        let backends = source.sessions.iter().filter(|session| session.database == database.oid.0).count();
        let (commits, rollbacks) = if here { source.ended } else { Default::default() };
        rows.add([
            ("datid", oid(database.oid)),
            ("datname", name(&database.name)),
            ("numbackends", Datum::Int4(i32::try_from(backends).unwrap_or(i32::MAX))),
            ("xact_commit", count(commits)),
            ("xact_rollback", count(rollbacks)),
        ]);
    }
}

/// Caches of PostgreSQL's own files. None of these is used here, so nothing is counted.
const CACHES: [&str; 8] =
    ["CommitTs", "MultiXactMember", "MultiXactOffset", "Notify", "Serial", "Subtrans", "Xact", "other"];

pub(crate) fn caches(rows: &mut Rows) {
    CACHES.iter().for_each(|cache| rows.add([("name", Datum::text(*cache))]));
}

/// `pg_backend_memory_contexts`: sessions have no memory of their own, so what is shown is what all queries have reserved.
pub(crate) fn memory(source: &Source<'_>, rows: &mut Rows) {
    let bytes = i64::try_from((source.reserved_bytes)()).unwrap_or(i64::MAX);
    rows.add([
        ("name", Datum::text("TopMemoryContext")),
        ("level", Datum::Int4(0)),
        ("total_bytes", Datum::Int8(bytes)),
        ("total_nblocks", Datum::Int8(1)),
        ("free_bytes", Datum::Int8(0)),
        ("free_chunks", Datum::Int8(0)),
        ("used_bytes", Datum::Int8(bytes)),
    ]);
}

/// One row in which nothing was counted since the process began.
pub(crate) fn nothing_counted(source: &Source<'_>, rows: &mut Rows) {
    let began = source.eval.host.as_deref().and_then(|host| host.process_start());
    rows.add([("stats_reset", began.map_or(Datum::Null, Datum::TimestampTz))]);
}

/// The waits that `pg_stat_activity` can show.
pub(crate) fn wait_events(rows: &mut Rows) {
    for (kind, event, awaited) in [
        ("Admission", "Processor", "a turn on the processors"),
        ("Admission", "QueryQueue", "a place among the node's running queries"),
        ("Admission", "StatementLimit", "a place among the running statements of its role or database"),
        ("Client", "ClientRead", "the client's next message"),
        ("Lock", "advisory", "an advisory lock"),
        ("Lock", "object", "a lock on an object other than a relation"),
        ("Lock", "relation", "a lock on a relation"),
        ("Lock", "transactionid", "a row that another transaction has locked"),
    ] {
        rows.add([
            ("type", name(kind)),
            ("name", name(event)),
            ("description", name(&format!("Waiting for {awaited}"))),
        ]);
    }
}
