//! The catalog as it was stored at some time, and its changes since: for backups and the change feed.

use std::collections::BTreeMap;

use bytes::Bytes;
use catalog::{Catalog, Descriptor};
use proto::{
    Timestamp,
    kv::{Revision, Span},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{codec, keys};

/// One version of a descriptor's row.
#[derive(Clone, Debug)]
pub struct DescriptorChange {
    pub at: Timestamp,
    /// Invalid for what all databases share.
    pub database: Oid,
    pub oid: Oid,
    /// `None` if it was dropped.
    pub object: Option<Descriptor>,
}

impl DescriptorChange {
    /// `None` for another row of the system range.
    pub fn of(revision: &Revision) -> SqlResult<Option<Self>> {
        if !revision.key.starts_with(&keys::descriptor_span().0) {
            return Ok(None);
        }
        let damaged = || SqlError::new(SqlState::DataCorrupted, "a catalog key cannot be read");
        let (database, oid) = keys::parse_descriptor_key(&revision.key).ok_or_else(damaged)?;
        let object = revision.value.as_deref().map(codec::decode).transpose()?;
        Ok(Some(Self { at: Timestamp(revision.commit_ts), database, oid, object }))
    }
}

/// The descriptors of one database with those that all share, or of the whole cluster.
pub fn descriptor_spans(database: Option<Oid>) -> Vec<Span> {
    let of = |database: Oid| {
        let start = keys::descriptor_key(database, Oid(0));
        Span { start, end: keys::descriptor_key(Oid(database.0 + 1), Oid(0)) }
    };
    let (start, end) = keys::descriptor_span();
    database.map_or_else(|| vec![Span { start, end }], |database| vec![of(Oid::INVALID), of(database)])
}

/// The same with the positions of sequences: all of the system range that a restore needs.
pub fn image_spans(database: Option<Oid>) -> Vec<Span> {
    let (start, end) = keys::sequence_span();
    [descriptor_spans(database), vec![Span { start, end }]].concat()
}

/// Keys on their way into a restore.
#[derive(Debug)]
pub enum Versions {
    /// Keys that have not come before, each once.
    First(Vec<Revision>),
    /// Versions that are newer than those that have come before, in any order. All of the other kind have come.
    Newer(Vec<Revision>),
}

/// A file of a backup with the first versions of its keys.
pub struct BaseFile {
    /// By which any node can read it.
    pub reference: Bytes,
    /// The former storage ids of the tables that it has keys of.
    pub storages: Vec<u32>,
    /// Of its keys and values.
    pub bytes: u64,
}

/// What a restore writes: first the files that it leaves to tasks, then all other versions.
pub type Restored<'a> = (Vec<BaseFile>, futures::stream::BoxStream<'a, SqlResult<Versions>>);

/// Descriptors and the positions of sequences at one time.
#[derive(Debug, Default)]
pub struct CatalogImage {
    rows: BTreeMap<Bytes, Revision>,
}

impl CatalogImage {
    /// As the cluster has it at a timestamp that the caller keeps pinned.
    #[boxed::future]
    pub async fn read(client: &kv::Client, database: Option<Oid>, at: Timestamp) -> SqlResult<Self> {
        let (mut image, mut export) =
            (Self::default(), client.export(image_spans(database), kv::ExportOf::Snapshot(at)));
        while let Some(page) = export.next_page().await? {
            page.into_iter().for_each(|revision| image.add(revision));
        }
        Ok(image)
    }

    /// Takes a version unless it has a newer one of the row.
    pub fn add(&mut self, revision: Revision) {
        if self.rows.get(&revision.key).is_none_or(|known| known.commit_ts < revision.commit_ts) {
            // Copied, so that a row does not keep the whole file that it came from in memory.
            let (key, value) = (Bytes::copy_from_slice(&revision.key), revision.value.as_deref());
            let value = value.map(Bytes::copy_from_slice);
            self.rows.insert(key.clone(), Revision { key, value, commit_ts: revision.commit_ts });
        }
    }

    /// The catalog of a database; with an invalid OID, only what all share.
    pub fn catalog(&self, database: Oid) -> SqlResult<Catalog> {
        let mut catalog = Catalog::of_database(database);
        for Span { start, end } in descriptor_spans(Some(database)) {
            for value in self.rows.range(start..end).filter_map(|(_, row)| row.value.as_deref()) {
                catalog.put(codec::decode(value)?);
            }
        }
        Ok(catalog)
    }

    /// The stored position of a sequence.
    pub fn position(&self, sequence: Oid) -> SqlResult<Bytes> {
        let missing = || SqlError::new(SqlState::DataCorrupted, format!("sequence {sequence} has no position"));
        self.rows.get(&keys::sequence_key(sequence)).and_then(|row| row.value.clone()).ok_or_else(missing)
    }
}
