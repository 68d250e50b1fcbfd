//! `pg_locks`: advisory locks of the sessions of all nodes, the relations that they have locked, the lock that each running
//! transaction has on itself, and what they wait for. As in PostgreSQL, a transaction's row locks show as the lock on its xid.

use std::collections::BTreeSet;

use proto::ObjectModes;
use types::{Datum, Oid};

use crate::{
    Rows, Source, oid,
    statistics::{awaited_lock, awaited_relation, transaction_began, xid},
};

pub(crate) fn locks(source: &Source<'_>, rows: &mut Rows) {
    for session in &source.sessions {
        if let Some(began) = transaction_began(session) {
            let transaction = Datum::text(format!("{}/{began}", session.pid));
            rows.add([
                ("locktype", Datum::text("virtualxid")),
                ("virtualxid", transaction.clone()),
                ("virtualtransaction", transaction),
                ("pid", Datum::Int4(session.pid)),
                ("mode", Datum::text("ExclusiveLock")),
                ("granted", Datum::Bool(true)),
                ("fastpath", Datum::Bool(true)),
            ]);
        }
        if session.transaction_number != 0 {
            let transaction = format!("{}/{}", session.pid, transaction_began(session).unwrap_or_default());
            add_own_xid(session.transaction_number, transaction, Datum::Int4(session.pid), rows);
        }
        for lock in &session.relations {
            let began = transaction_began(session).unwrap_or_default();
            rows.add([
                ("locktype", Datum::text("relation")),
                ("database", oid(Oid(session.database))),
                ("relation", Datum::Oid(lock.relation)),
                ("virtualtransaction", Datum::text(format!("{}/{began}", session.pid))),
                ("pid", Datum::Int4(session.pid)),
                ("mode", Datum::text(lock.mode.as_str())),
                ("granted", Datum::Bool(true)),
                ("fastpath", Datum::Bool(false)),
            ]);
        }
        if let Some(kind) = awaited_lock(session).filter(|kind| *kind != "advisory") {
            let began = transaction_began(session).unwrap_or_default();
            let object = session.wait.as_ref().and_then(|wait| wait.object.as_ref());
            let mode = object.and_then(|lock| ObjectModes::from_code(lock.mode)?.name());
            let mode = mode.or((kind == "transactionid").then_some("ShareLock"));
            let blocker = session.wait.as_ref().filter(|_| kind == "transactionid").map(|wait| wait.blocker_number);
            rows.add([
                ("locktype", Datum::text(kind)),
                ("transactionid", blocker.map_or(Datum::Null, xid)),
                ("database", object.map_or(Datum::Null, |_| oid(Oid(session.database)))),
                ("relation", awaited_relation(session).map_or(Datum::Null, oid)),
                ("virtualtransaction", Datum::text(format!("{}/{began}", session.pid))),
                ("pid", Datum::Int4(session.pid)),
                ("granted", Datum::Bool(false)),
                ("fastpath", Datum::Bool(false)),
                ("mode", mode.map_or(Datum::Null, Datum::text)),
            ]);
        }
        for lock in &session.locks {
            let (class, object) = advisory_parts(lock.key);
            rows.add([
                ("locktype", Datum::text("advisory")),
                ("database", oid(Oid(session.database))),
                ("classid", Datum::Oid(class)),
                ("objid", Datum::Oid(object)),
                ("objsubid", Datum::Int2(if lock.pair { 2 } else { 1 })),
                ("pid", Datum::Int4(session.pid)),
                ("mode", Datum::text(if lock.shared { "ShareLock" } else { "ExclusiveLock" })),
                ("granted", Datum::Bool(lock.granted)),
                ("fastpath", Datum::Bool(false)),
            ]);
        }
    }
    let waits = source.sessions.iter().filter_map(|session| session.wait.as_ref());
    let prepared: BTreeSet<u64> =
        waits.filter(|wait| wait.is_blocker_prepared).map(|wait| wait.blocker_number).collect();
    for number in prepared {
        add_own_xid(number, format!("-1/{}", number as u32), Datum::Null, rows);
    }
}

/// The lock that a transaction has on its xid.
fn add_own_xid(number: u64, virtual_transaction: String, pid: Datum, rows: &mut Rows) {
    rows.add([
        ("locktype", Datum::text("transactionid")),
        ("transactionid", xid(number)),
        ("virtualtransaction", Datum::text(virtual_transaction)),
        ("pid", pid),
        ("mode", Datum::text("ExclusiveLock")),
        ("granted", Datum::Bool(true)),
        ("fastpath", Datum::Bool(false)),
    ]);
}

/// The two integers of an advisory lock's key.
pub fn advisory_parts(key: i64) -> (u32, u32) {
    ((key >> 32) as u32, key as u32)
}
