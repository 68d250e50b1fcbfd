//! The file that describes one backup, in four lines: the format, JSON, its signature or `-`, and a checksum of the others.

use proto::{ClusterVersion, Timestamp};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{damaged, encryption::Key};

const MAGIC: &str = "sharddb-backup ";
const FORMAT: u32 = 1;

pub(crate) const MANIFESTS: &str = "manifests";
pub(crate) const DATA: &str = "data";

/// Its field names are part of the format.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// Its place among the backups of its location, from 1.
    pub number: u64,
    pub(crate) chain: Chain,
    /// It has what was committed after this timestamp; 0 for a full backup.
    pub since: u64,
    pub until: u64,
    /// `None` is the whole cluster.
    pub database: Option<(Oid, String)>,
    pub(crate) cluster_version: u32,
    /// Set if it is encrypted.
    pub(crate) salt: Option<String>,
    /// Tells its files from those of an attempt that has failed.
    pub(crate) attempt: u64,
    pub(crate) files: Vec<FileEntry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Chain {
    /// Random.
    pub(crate) id: u64,
    /// Number and timestamp of its full backup.
    pub(crate) first: u64,
    pub(crate) start: u64,
}

impl Chain {
    /// The name of the protected timestamp that keeps history for its next backup.
    pub(crate) fn protection(self) -> String {
        format!("backup {:016x}", self.id)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FileEntry {
    pub(crate) part: Part,
    pub(crate) bytes: u64,
    pub(crate) crc32c: u32,
    /// Bytes of its keys and values.
    pub(crate) raw_bytes: u64,
    /// Storage ids of the tables that it has keys of.
    pub(crate) storages: Vec<u32>,
    /// Its name, if that is not its position. From [`ClusterVersion::TASKS`] on, whose backups older binaries refuse.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Part {
    /// Descriptors and the positions of sequences.
    Catalog,
    /// All keys of some indexes at the time when the chain first has them.
    Base,
    /// Later versions. Of one key, the newer ones come first.
    History,
}

pub(crate) fn name_of(number: u64) -> String {
    format!("{MANIFESTS}/{number:010}")
}

impl Manifest {
    pub fn is_full(&self) -> bool {
        self.number == self.chain.first
    }

    pub fn is_encrypted(&self) -> bool {
        self.salt.is_some()
    }

    /// The timestamp of its chain's full backup.
    pub fn chain_start(&self) -> Timestamp {
        Timestamp(self.chain.start)
    }

    pub fn file_count(&self) -> u64 {
        self.files.len() as u64
    }

    /// Of its data files as they are stored.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }

    pub(crate) fn folder(&self) -> String {
        format!("{DATA}/{:010}-{:016x}", self.number, self.attempt)
    }

    pub(crate) fn file_name(&self, position: usize) -> String {
        self.name_of_id(self.file_id(position))
    }

    fn file_id(&self, position: usize) -> u64 {
        self.files.get(position).and_then(|file| file.id).unwrap_or(position as u64)
    }

    pub(crate) fn name_of_id(&self, id: u64) -> String {
        format!("{}/{id}", self.folder())
    }

    /// The same with one of its files, which keeps its name.
    pub(crate) fn with_only(&self, position: usize) -> Self {
        let files = vec![FileEntry { id: Some(self.file_id(position)), ..self.files[position].clone() }];
        Self { files, database: self.database.clone(), salt: self.salt.clone(), ..*self }
    }

    pub(crate) fn encode(&self, key: Option<&Key>) -> SqlResult<String> {
        let json = serde_json::to_string(self).map_err(|error| SqlError::internal(error.to_string()))?;
        let signature = key.map_or_else(|| "-".to_owned(), |key| key.sign(&json));
        let text = format!("{MAGIC}{FORMAT}\n{json}\n{signature}\n");
        Ok(format!("{text}{}", trailer(text.as_bytes())))
    }
}

fn trailer(text: &[u8]) -> String {
    format!("{:08x}\n", crc32c::crc32c(text))
}

/// A manifest whose signature is not checked yet.
pub(crate) struct Signed<'t> {
    pub(crate) manifest: Manifest,
    pub(crate) json: &'t str,
    pub(crate) signature: &'t str,
}

pub(crate) fn decode(number: u64, stored: &[u8]) -> SqlResult<Signed<'_>> {
    let name = name_of(number);
    let newer = || {
        let message = format!("backup file \"{name}\" was written by a newer version of ShardDB");
        SqlError::new(SqlState::FeatureNotSupported, message)
    };
    let first_line = stored.split(|byte| *byte == b'\n').next().and_then(|line| str::from_utf8(line).ok());
    let format = first_line.and_then(|line| line.strip_prefix(MAGIC)?.parse::<u32>().ok());
    if format.is_some_and(|format| format > FORMAT) {
        return Err(newer());
    }
    let (text, end) = stored.split_at(stored.len().saturating_sub(trailer(&[]).len()));
    if end != trailer(text).as_bytes() {
        return Err(damaged(&name, "its checksum does not match"));
    }
    let lines: Vec<&str> = str::from_utf8(text).unwrap_or_default().lines().collect();
    let (Some(FORMAT), &[_, json, signature]) = (format, &lines[..]) else {
        return Err(damaged(&name, "it is no manifest"));
    };
    let manifest: Manifest = serde_json::from_str(json).map_err(|error| damaged(&name, &error.to_string()))?;
    if manifest.cluster_version > ClusterVersion::NEWEST.0 {
        return Err(newer());
    }
    if manifest.number != number || manifest.chain.first > number {
        return Err(damaged(&name, &format!("it is the manifest of backup {}", manifest.number)));
    }
    Ok(Signed { manifest, json, signature })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &str = concat!(
        "sharddb-backup 1\n",
        r#"{"number":2,"chain":{"id":7,"first":1,"start":10},"since":10,"until":20,"database":[5,"shop"],"#,
        r#""cluster_version":2,"salt":null,"attempt":3,"files":[{"part":"History","bytes":4,"crc32c":5,"raw_bytes":6,"#,
        r#""storages":[100]}]}"#,
        "\n-\n"
    );

    fn stored() -> String {
        format!("{FORMAT_1}{}", trailer(FORMAT_1.as_bytes()))
    }

    #[test]
    fn the_first_format_is_read_and_written() {
        let stored = stored();
        let manifest = decode(2, stored.as_bytes()).unwrap().manifest;
        assert_eq!(manifest.file_name(0), "data/0000000002-0000000000000003/0");
        assert_eq!(manifest.encode(None).unwrap(), stored);
    }

    #[test]
    fn every_flipped_bit_and_every_cut_is_found() {
        let stored = stored().into_bytes();
        for at in 0..stored.len() {
            assert!(decode(2, &stored[..at]).is_err(), "cut at {at}");
            for bit in 0..8 {
                let mut flipped = stored.clone();
                flipped[at] ^= 1 << bit;
                assert!(decode(2, &flipped).is_err(), "bit {bit} of byte {at}");
            }
        }
        assert!(decode(3, &stored).is_err());
        let newer = decode(2, b"sharddb-backup 2\nanything").err().unwrap();
        assert_eq!(newer.state(), SqlState::FeatureNotSupported);
    }
}
