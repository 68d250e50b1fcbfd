//! The tables of the schema `sharddb`: the cluster as its meta group sees it, and whether the replicas of each shard hold the same.

mod borders;
mod history;
mod hotspots;
mod jobs;
mod nodes;
mod places;
mod sessions;
mod shards;

use std::cell::LazyCell;

use catalog::TableDescriptor;
use catalog_store::undeleted::UndeletedRows;
use kv::ReplicaChecksum;
use sql_error::SqlResult;
use types::{Datum, Oid};

pub use self::{history::load_history, sessions::session_history};
use self::{nodes::Owners, places::Places};
use crate::{Source, array};

/// Rows in the order of the table's columns.
type Rows = Vec<Vec<Datum>>;

/// The rows of a table of the schema `sharddb`; `None` if there is none of this name.
#[boxed::future]
pub async fn rows(name: &str, store: &catalog_store::Store, source: &Source<'_>) -> SqlResult<Option<Rows>> {
    let (client, cluster) = (store.client(), store.client().meta().cluster());
    // Nodes and jobs are asked for often, and need none.
    let places = LazyCell::new(|| Places::new(source.catalog));
    let reports = cluster.nodes().await?;
    let owners = Owners::new(&reports);
    Ok(Some(match name {
        "nodes" => nodes::nodes(&reports),
        "volumes" => nodes::volumes(&reports),
        "shards" => {
            let (ranges, databases) = (cluster.range_reports().await?, store.catalog().all().await?);
            shards::shards(&ranges, &owners, &databases, &places, source)
        }
        "ranges" => shards::ranges(&cluster.range_reports().await?, &owners, &places, source),
        "sharding" => shards::sharding(source.catalog),
        "hotspots" => {
            hotspots::hotspots(&cluster.range_reports().await?, nodes::live_nodes(&reports), &places, source.catalog)
        }
        "jobs" => {
            let (placing, stored) = (cluster.jobs().await?, catalog_store::jobs::Job::all(client).await?);
            let is_trusted = source.rights().has_role(catalog::rights::PredefinedRole::READ_ALL_STATS);
            let stored = stored.iter().map(|job| jobs::stored(job, &owners, is_trusted));
            placing.iter().map(|job| jobs::job(job, &owners)).chain(stored).collect()
        }
        "protected_timestamps" => {
            let row = |one: kv::Protection| {
                vec![Datum::text(one.name), time(one.timestamp.millis()), Datum::Bool(one.is_expired)]
            };
            client.protections().await?.into_iter().map(row).collect()
        }
        "certificates" => {
            let row = |(node, report): (proto::NodeId, proto::kv::CertificateReport)| {
                vec![owners.node(node.0), Datum::text(report.purpose), time(report.expires.unsigned_abs() * 1000)]
            };
            client.certificates().await.into_iter().map(row).collect()
        }
        "undeleted_rows" => {
            let tables = catalog_store::records::all::<UndeletedRows>(client).await?;
            tables.iter().filter_map(|rows| undeleted(rows, source)).flatten().collect()
        }
        "planned_jobs" => {
            (1..).zip(&cluster.plan().await?).map(|(step, job)| jobs::planned(step, job, &owners)).collect()
        }
        "events" => cluster.events().await?.iter().filter_map(|event| jobs::event(event, &owners)).collect(),
        "replica_checksums" => {
            client.check_replicas().await?.iter().map(|sum| checksum(sum, &owners, &places)).collect()
        }
        _ => return Ok(None),
    }))
}

/// Keys and errors hold a table's values, so only its owner sees them.
fn undeleted(rows: &UndeletedRows, source: &Source<'_>) -> Option<Rows> {
    source.catalog.database().filter(|database| database.oid == rows.database)?;
    let table = source.catalog.table(rows.table).filter(|table| source.rights().has_role(table.owner))?;
    let row = |(key, error): &(String, String)| {
        let (key, error) = (Datum::text(key.as_str()), Datum::text(error.as_str()));
        vec![Datum::Oid(table.oid.0), table_name(Some(table)), key, error, number(rows.count)]
    };
    Some(rows.first.iter().map(row).collect())
}

/// A replica, with the table that its shard begins with.
fn checksum(replica: &ReplicaChecksum, owners: &Owners, places: &Places<'_>) -> Vec<Datum> {
    let sum = replica.sum.as_ref();
    vec![
        number(replica.shard.0),
        table_name(places.first(&replica.start, &replica.end)),
        owners.node(replica.node.0),
        Datum::text(replica.role),
        time(replica.read_at.millis()),
        sum.map_or(Datum::Null, |sum| number(sum.applied_index)),
        sum.map_or(Datum::Null, |sum| number(sum.rows)),
        sum.map_or(Datum::Null, |sum| number(sum.bytes)),
        sum.map_or(Datum::Null, |sum| Datum::text(format!("{:016x}", sum.checksum))),
        replica.agrees.map_or(Datum::Null, Datum::Bool),
        replica.error.as_deref().map_or(Datum::Null, Datum::text),
    ]
}

fn table_name(table: Option<&TableDescriptor>) -> Datum {
    table.map_or(Datum::Null, |table| Datum::text(table.name.as_str()))
}

/// Milliseconds since the Unix epoch.
fn time(millis: u64) -> Datum {
    Datum::TimestampTz(i64::try_from(millis).unwrap_or(i64::MAX).saturating_mul(1000))
}

/// NULL for an empty one.
fn optional(text: &str) -> Datum {
    if text.is_empty() { Datum::Null } else { Datum::text(text) }
}

fn number(value: u64) -> Datum {
    Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX))
}

/// An identifier of which 0 means that it is not known.
fn known(id: u64) -> Datum {
    if id == 0 { Datum::Null } else { number(id) }
}

fn ids(values: &[u64]) -> Datum {
    array(Oid::INT8, 1, values.iter().copied().map(number).collect())
}
