//! Publications, replication slots and subscriptions.

use catalog::{ColumnId, Descriptor, publication::Publishing};
use catalog_store::{
    jobs::{Job, JobState},
    records,
    replication::{Origin, Slot, StreamStatus, Subscription},
};
use proto::kv::SessionReport;
use sql_error::SqlResult;
use types::{Datum, Extended, Oid, extended::Lsn};

use crate::{Source, array, code, name, oid, rows::Rows};

/// Tables whose rows are not in the catalog.
pub const OF_RECORDS: [&str; 4] =
    ["pg_replication_slots", "pg_subscription", "pg_subscription_rel", "pg_stat_subscription"];

pub(crate) fn publications(table: &str, source: &Source<'_>, rows: &mut Rows) {
    let catalog = source.catalog;
    let exists = |(_, member): &&(Oid, Oid)| catalog.get(*member).is_some();
    for publication in catalog.publications() {
        let (own, actions) = (oid(publication.oid), publication.actions);
        match table {
            "pg_publication" => rows.add([
                ("oid", own),
                ("pubname", name(&publication.name)),
                ("pubowner", oid(publication.owner)),
                ("puballtables", Datum::Bool(publication.all_tables)),
                ("pubinsert", Datum::Bool(actions.insert)),
                ("pubupdate", Datum::Bool(actions.update)),
                ("pubdelete", Datum::Bool(actions.delete)),
                ("pubtruncate", Datum::Bool(actions.truncate)),
                ("pubviaroot", Datum::Bool(publication.via_root)),
                ("pubgencols", code('n')),
            ]),
            "pg_publication_rel" => publication.tables.iter().filter(exists).for_each(|(member, table)| {
                let found = catalog.table(*table).and_then(|table| Some((table, publication.part_of(table)?)));
                let filter = found.and_then(|(table, part)| Some(source.expression(table, part.filter.as_ref()?)));
                rows.add([
                    ("oid", oid(*member)),
                    ("prpubid", own.clone()),
                    ("prrelid", oid(*table)),
                    ("prqual", filter.unwrap_or(Datum::Null)),
                    ("prattrs", column_numbers(found.and_then(|(_, part)| part.columns.as_deref()))),
                ]);
            }),
            "pg_publication_namespace" => publication.schemas.iter().filter(exists).for_each(|(member, schema)| {
                rows.add([("oid", oid(*member)), ("pnpubid", own.clone()), ("pnnspid", oid(*schema))]);
            }),
            _ => publication.sent(catalog).into_values().for_each(
                |Publishing { sent_as: table, columns, filter, .. }| {
                    let sent =
                        table.columns.iter().filter(|column| columns.is_none_or(|list| list.contains(&column.id)));
                    rows.add([
                        ("pubname", name(&publication.name)),
                        ("schemaname", name(catalog.schema_name(table.schema).unwrap_or_default())),
                        ("tablename", name(&table.name)),
                        ("attnames", array(Oid::NAME, 1, sent.map(|column| name(&column.name)).collect())),
                        ("rowfilter", filter.map_or(Datum::Null, |(text, _)| source.expression(table, text))),
                    ]);
                },
            ),
        }
    }
}

/// A column list as an `int2vector`.
pub fn column_numbers(columns: Option<&[ColumnId]>) -> Datum {
    let number = |column: &ColumnId| Datum::Int2(column.0.cast_signed());
    columns.map_or(Datum::Null, |columns| array(Oid::INT2, 0, columns.iter().map(number).collect()))
}

/// NULL for 0.
fn lsn(value: u64) -> Datum {
    if value == 0 { Datum::Null } else { Datum::Extended(Extended::Lsn(Lsn(value))) }
}

/// The whole rows of one of [`OF_RECORDS`].
#[boxed::future]
pub async fn rows(table: &str, client: &kv::Client, source: &Source<'_>) -> SqlResult<Vec<Vec<Datum>>> {
    if table == "pg_replication_slots" {
        return slots(client, source).await;
    }
    let mut rows = Vec::new();
    for job in Job::all(client).await? {
        let Some(subscription) = job.subscription() else { continue };
        let origins = Origin::of(client, subscription.oid).await?;
        let applied = origins.get(&Oid::INVALID).copied().unwrap_or(0);
        match table {
            "pg_subscription" => rows.push(subscription_row(subscription, job.state != JobState::Paused)),
            "pg_stat_subscription" => rows.push(status_row(subscription, job.stream, applied)),
            _ if subscription.database != source.database => {}
            _ => rows.extend(subscription.tables.iter().filter(|table| source.catalog.get(table.oid).is_some()).map(
                |table| {
                    let copied = origins.get(&table.oid).copied();
                    let state = code(if table.copies && copied.is_none() { 'd' } else { 'r' });
                    vec![oid(subscription.oid), oid(table.oid), state, lsn(copied.unwrap_or(0))]
                },
            )),
        }
    }
    Ok(rows)
}

/// Without a stream, the positions are that of the last change that was applied.
fn status_row(subscription: &Subscription, stream: Option<StreamStatus>, applied: u64) -> Vec<Datum> {
    let status = stream.unwrap_or_default();
    let time = |micros: i64| if micros == 0 { Datum::Null } else { Datum::TimestampTz(micros) };
    vec![
        oid(subscription.oid),
        name(&subscription.name),
        stream.map_or(Datum::Null, |stream| Datum::Int4(stream.pid)),
        Datum::Null,
        lsn(status.received_lsn.max(applied)),
        time(status.sent_at),
        time(status.received_at),
        lsn(status.end_lsn.max(applied)),
        time(status.end_at),
        stream.map_or(Datum::Null, |_| name("apply")),
        Datum::Null,
    ]
}

fn subscription_row(subscription: &Subscription, is_enabled: bool) -> Vec<Datum> {
    let no = || Datum::Bool(false);
    vec![
        oid(subscription.oid),
        oid(subscription.database),
        Datum::Extended(Extended::Lsn(Lsn(subscription.skip))),
        name(&subscription.name),
        oid(subscription.owner),
        Datum::Bool(is_enabled),
        no(),
        no(),
        code('d'),
        no(),
        name(&subscription.shown_connection),
        subscription.slot.as_deref().map_or(Datum::Null, name),
        name("off"),
        array(Oid::TEXT, 1, subscription.publications.iter().map(|publication| name(publication)).collect()),
        // From version 18: streaming, password_required, run_as_owner, failover and origin.
        code('f'),
        Datum::Bool(true),
        no(),
        no(),
        name("any"),
    ]
}

async fn slots(client: &kv::Client, source: &Source<'_>) -> SqlResult<Vec<Vec<Datum>>> {
    let protections = client.protections().await?;
    let row = |slot: &Slot| {
        let holds = |session: &SessionReport| session.pid == slot.holder && session.database == slot.database.0;
        let is_active = source.sessions.iter().any(holds);
        let kept = slot.kept_by(&protections, is_active);
        vec![
            name(&slot.name),
            name(slot.plugin.name()),
            name("logical"),
            oid(slot.database),
            source.catalog.get(slot.database).map(Descriptor::name).map_or(Datum::Null, name),
            Datum::Bool(slot.temporary),
            Datum::Bool(is_active),
            if is_active { Datum::Int4(slot.holder) } else { Datum::Null },
            Datum::Null,
            Datum::Null,
            lsn(kept.map_or(0, |protection| protection.timestamp.0)),
            lsn(slot.confirmed),
            name(if kept.is_some() { "reserved" } else { "lost" }),
            Datum::Null,
            Datum::Bool(false),
            // From version 18: two_phase_at, inactive_since, conflicting, invalidation_reason, failover and synced.
            Datum::Null,
            Datum::Null,
            Datum::Bool(false),
            if kept.is_some() { Datum::Null } else { name("wal_removed") },
            Datum::Bool(false),
            Datum::Bool(false),
        ]
    };
    Ok(records::all::<Slot>(client).await?.iter().map(row).collect())
}
