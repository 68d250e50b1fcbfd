//! Making one backup.

use std::sync::atomic::Ordering;

use catalog_store::history::{DescriptorChange, descriptor_spans, image_spans};
use futures::{StreamExt, TryStreamExt, stream};
use kv::{Client, ExportOf, SnapshotPin};
use proto::{
    Timestamp,
    kv::{self as wire, Revision, Span},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    JobAttempt, Manifest, Progress, Repository,
    manifest::{Chain, Part},
    tasks::finish_exports,
    units::Units,
    writer::{Writer, raw_bytes},
};

/// Shards that are read at once.
const SHARDS_AT_ONCE: usize = 4;
/// Bytes of a shard after which its rest is left to tasks. Shards with less share the coordinator's files.
const DISTRIBUTED_BYTES_MIN: u64 = 512 << 10;

pub struct Request<'a> {
    pub job: JobAttempt,
    /// OID and name; `None` is the whole cluster.
    pub database: Option<(Oid, String)>,
    /// The newest backup at the location.
    pub previous: Option<&'a Manifest>,
    /// See [`timestamp`].
    pub at: &'a SnapshotPin,
    /// Begins a new chain even if the last one could go on.
    pub full: bool,
    /// Keeps no history for a later incremental backup.
    pub standalone: bool,
    /// Writes no incremental backup if nothing has changed.
    pub skips_empty: bool,
    /// Bytes a second that are read from the shards.
    pub rate: u64,
}

/// The time for a backup: after every commit so far, and a whole millisecond, so that AS OF SYSTEM TIME can name it.
#[boxed::future]
pub async fn timestamp(client: &Client) -> SqlResult<SnapshotPin> {
    Ok(client.pin_past(client.next_millisecond().await?).await?)
}

/// Writes a backup: an incremental one if the cluster still has the history since the previous one. `None` if it was skipped.
pub async fn create(
    client: &Client,
    repository: &Repository,
    request: Request<'_>,
    progress: &Progress,
) -> SqlResult<Option<Manifest>> {
    let since = match request.previous {
        Some(previous) => continued(client, repository, previous, &request).await?,
        None => None,
    };
    // Before the manifest takes the cluster version, which may rise meanwhile.
    let distributes = kv::can_distribute(client);
    let manifest = new_manifest(client, repository, &request, since.is_some()).await?;
    let mut writer = Writer::new(repository, manifest, request.rate, progress);
    let scope = request.database.as_ref().map(|(oid, _)| *oid);
    let between = (since.as_ref().map(SnapshotPin::timestamp), request.at.timestamp());
    let rests = export(client, (scope, distributes), between, &mut writer, progress).await?;
    let mut manifest = writer.finish().await?;
    if !rests.is_empty() {
        finish_exports(client, (request.job, request.rate), &mut manifest, rests, progress).await?;
        warn_if_left(repository.delete_orphans(&manifest).await);
    }
    if request.skips_empty && manifest.files.is_empty() {
        return Ok(None);
    }
    repository.put_manifest(&manifest).await?;
    match request.standalone {
        true => client.release_protection(&manifest.chain.protection()).await?,
        false => client.protect(&manifest.chain.protection(), request.at).await?,
    }
    if let Some(previous) = request.previous.filter(|_| manifest.is_full()) {
        client.release_protection(&previous.chain.protection()).await?;
    }
    // Not for each of a schedule's incremental backups, since it lists them all.
    if request.job.attempt > 1 && manifest.is_full() {
        warn_if_left(repository.delete_other_attempts(&manifest).await);
    }
    Ok(Some(manifest))
}

/// A store may forbid deletions, which is no reason to fail. Such files go when their backup is pruned.
fn warn_if_left(deleted: SqlResult<()>) {
    if let Err(error) = deleted {
        tracing::warn!(%error, "could not remove the unused files of a backup");
    }
}

/// The timestamp of the previous backup, pinned, if the new one can follow it.
async fn continued(
    client: &Client,
    repository: &Repository,
    previous: &Manifest,
    request: &Request<'_>,
) -> SqlResult<Option<SnapshotPin>> {
    let scope = |database: &Option<(Oid, String)>| match database {
        Some((_, name)) => format!("database \"{name}\""),
        None => "the whole cluster".to_owned(),
    };
    let oid = |database: &Option<(Oid, String)>| database.as_ref().map(|(oid, _)| *oid);
    let is_same = oid(&previous.database) == oid(&request.database);
    if !is_same && scope(&previous.database) != scope(&request.database) {
        let (has, asked) = (scope(&previous.database), scope(&request.database));
        let message = format!("\"{}\" holds backups of {has}, not of {asked}", repository.location().shown);
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    // Only the cluster that has made a chain has its protection.
    let is_own = client.protections().await?.iter().any(|protection| protection.name == previous.chain.protection());
    if request.full || !is_same || !is_own {
        return Ok(None);
    }
    if previous.until > request.at.timestamp().0 {
        return Err(SqlError::new(SqlState::SerializationFailure, "another backup was written meanwhile"));
    }
    match client.pin_past(Timestamp(previous.until)).await.map_err(SqlError::from) {
        Err(error) if error.state() == SqlState::ObjectNotInPrerequisiteState => Ok(None),
        pinned => pinned.map(Some),
    }
}

async fn new_manifest(
    client: &Client,
    repository: &Repository,
    request: &Request<'_>,
    follows: bool,
) -> SqlResult<Manifest> {
    let (number, until) = (request.previous.map_or(0, |previous| previous.number) + 1, request.at.timestamp().0);
    let followed = request.previous.filter(|_| follows);
    let key = repository.key(request.previous.and_then(|previous| previous.salt.as_deref())).await?;
    Ok(Manifest {
        number,
        chain: followed
            .map_or_else(|| Chain { id: rand::random(), first: number, start: until }, |previous| previous.chain),
        since: followed.map_or(0, |previous| previous.until),
        until,
        database: request.database.clone(),
        cluster_version: client.cluster_version().0,
        salt: key.map(|key| key.salt.clone()),
        attempt: rand::random(),
        files: Vec::new(),
    })
}

/// Answers what it has left to tasks.
async fn export(
    client: &Client,
    (scope, distributes): (Option<Oid>, bool),
    (since, until): (Option<Timestamp>, Timestamp),
    writer: &mut Writer<'_>,
    progress: &Progress,
) -> SqlResult<Vec<wire::Export>> {
    let of_catalog = since.map_or(ExportOf::Snapshot(until), |since| ExportOf::History(since, until));
    let written = descriptors(client.export(image_spans(scope), of_catalog), Some(writer)).await?;
    let exports = match since {
        None => Units::exports(scope, (&written, until, false), Vec::new(), until)?,
        Some(since) => {
            let initial = descriptors(client.export(descriptor_spans(scope), ExportOf::Snapshot(since)), None).await?;
            Units::exports(scope, (&initial, since, true), written, until)?
        }
    };
    let mut rests = Vec::new();
    for (of, spans) in exports {
        if since.is_none() {
            progress.total_bytes.fetch_add(estimate(client, &spans).await?, Ordering::Relaxed);
        }
        let part = if matches!(of, ExportOf::Snapshot(_)) { Part::Base } else { Part::History };
        if !distributes {
            let mut pages = client.export(spans, of).in_parallel(SHARDS_AT_ONCE);
            while let Some(page) = pages.try_next().await? {
                writer.add(part, page).await?;
                writer.pace(client).await;
            }
            continue;
        }
        let mut begun = stream::iter(client.export(spans, of).by_shard().await).map(beginning).buffered(SHARDS_AT_ONCE);
        while let Some((page, rest)) = begun.try_next().await? {
            writer.add(part, page).await?;
            writer.pace(client).await;
            rests.extend(Some(rest).filter(|rest| !rest.spans.is_empty()));
        }
    }
    Ok(rests)
}

/// The first versions of one shard's export, and its rest.
async fn beginning(mut export: kv::Export) -> SqlResult<(Vec<Revision>, wire::Export)> {
    let mut revisions = Vec::new();
    while raw_bytes(&revisions) < DISTRIBUTED_BYTES_MIN
        && let Some(page) = export.next_page().await?
    {
        revisions.extend(page);
    }
    Ok((revisions, export.rest()))
}

/// The descriptors in an export of the catalog.
async fn descriptors(mut export: kv::Export, mut writer: Option<&mut Writer<'_>>) -> SqlResult<Vec<DescriptorChange>> {
    let mut found = Vec::new();
    while let Some(page) = export.next_page().await? {
        for revision in &page {
            found.extend(DescriptorChange::of(revision)?);
        }
        if let Some(writer) = &mut writer {
            writer.add(Part::Catalog, page).await?;
        }
    }
    Ok(found)
}

/// The size of the shards that have some of the spans.
async fn estimate(client: &Client, spans: &[Span]) -> SqlResult<u64> {
    let reports = client.meta().cluster().range_reports().await?;
    let map = client.ranges();
    let shards: std::collections::HashSet<u64> =
        spans.iter().flat_map(|span| map.routes(span)).map(|(route, _)| route.shard.0).collect();
    Ok(reports
        .iter()
        .filter(|range| shards.contains(&range.shard))
        .filter_map(|range| range.load)
        .map(|load| load.bytes)
        .sum())
}
