//! `pg_locks`: advisory locks of the sessions of all nodes, the relations that they have locked, the lock that each running
//! transaction has on itself, and what they wait for. Granted row locks are not shown.

use proto::ObjectModes;
use types::{Datum, Oid};

use crate::{
    Rows, Source, oid,
    statistics::{awaited_lock, awaited_relation, transaction_began},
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
            rows.add([
                ("locktype", Datum::text(kind)),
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
}

/// The two integers of an advisory lock's key.
pub fn advisory_parts(key: i64) -> (u32, u32) {
    ((key >> 32) as u32, key as u32)
}
