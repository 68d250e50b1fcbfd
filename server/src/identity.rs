//! Who this node is: the file NODE of the data directory.
//!
//! It says which cluster the node belongs to, its number there, how often it has started, and where the other nodes were
//! when it heard of them last, so that it finds them again. Written whole or not at all.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::directory::write_whole;

pub(crate) const FILE: &str = "NODE";

/// What the file holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct NodeIdentity {
    /// Empty until the node belongs to a cluster.
    pub(crate) cluster_id: String,
    /// 0 until then.
    pub(crate) node: u64,
    /// The node of which this directory is a further volume, or 0. `node` is then the volume's id.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) volume_of: u64,
    /// It has joined as a gateway.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) gateway: bool,
    /// Random; made with the data directory.
    pub(crate) store: String,
    /// Starts so far.
    pub(crate) incarnation: u64,
    /// Where other nodes reached it when it started last.
    pub(crate) rpc_addr: String,
    /// Nodes that have a member of the meta group.
    pub(crate) meta_members: Vec<u64>,
    /// The other nodes.
    pub(crate) nodes: Vec<KnownNode>,
}

/// A binary that knows no volumes refuses their key.
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// Another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KnownNode {
    pub(crate) id: u64,
    pub(crate) rpc_addr: String,
}

/// Why the file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// Files.
    #[error("could not {action} \"{}\": {source}", path.display())]
    Io {
        /// What was tried.
        action: &'static str,
        /// With what.
        path: PathBuf,
        /// Why it failed.
        #[source]
        source: io::Error,
    },
    /// The file is damaged.
    #[error("\"{}\" does not say which node this is: {reason}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The file is gone, and the volume's other files are not. A new identity would take them for its own.
    #[error(
        "\"{}\" holds the files of a node, and no file NODE says which. Put that file back, or start with an empty data directory \
         and --join, and decommission the old number",
        .0.display()
    )]
    Lost(PathBuf),
}

impl NodeIdentity {
    /// Whether a directory has been started before.
    pub(crate) fn exists(directory: &Path) -> bool {
        directory.join(FILE).exists()
    }

    pub(crate) fn read(directory: &Path) -> Result<Option<Self>, IdentityError> {
        Self::read_file(&directory.join(FILE))
    }

    pub(crate) fn read_file(path: &Path) -> Result<Option<Self>, IdentityError> {
        let path = path.to_owned();
        match fs::read_to_string(&path) {
            Ok(text) => toml::from_str(&text)
                .map(Some)
                .map_err(|error| IdentityError::Damaged { path, reason: error.to_string() }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(IdentityError::Io { action: "read", path, source }),
        }
    }

    /// Reads the file, or makes a new identity, and counts this start.
    pub(crate) fn begin(directory: &Path, store: impl FnOnce() -> String) -> Result<Self, IdentityError> {
        let mut identity = Self::read(directory)?.unwrap_or_else(|| Self { store: store(), ..Self::default() });
        identity.incarnation += 1;
        identity.save(directory)?;
        Ok(identity)
    }

    /// The node to which the directory belongs; 0 until it has joined.
    pub(crate) fn owner(&self) -> u64 {
        if self.volume_of == 0 { self.node } else { self.volume_of }
    }

    /// The identity of another volume of this process, which knows the cluster as this one does.
    pub(crate) fn of_other(&self, record: &proto::meta::Node, incarnation: u64) -> Self {
        let own = KnownNode { id: self.node, rpc_addr: self.rpc_addr.clone() };
        let nodes = self.nodes.iter().filter(|known| known.id != record.id).cloned().chain([own]).collect();
        Self {
            node: record.id,
            volume_of: record.volume_of,
            store: record.store.clone(),
            incarnation,
            nodes,
            ..self.clone()
        }
    }

    /// Writes the file.
    pub(crate) fn save(&self, directory: &Path) -> Result<(), IdentityError> {
        let written = toml::to_string(self).map_err(io::Error::other);
        let written = written.and_then(|text| write_whole(directory, FILE, &text));
        written.map_err(|source| IdentityError::Io { action: "write", path: directory.join(FILE), source })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_kept_and_its_starts_are_counted() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut first = NodeIdentity::begin(directory.path(), || "one".to_owned()).expect("a new identity");
        assert_eq!((first.incarnation, first.store.as_str(), first.node), (1, "one", 0));
        first.node = 7;
        first.nodes = vec![KnownNode { id: 1, rpc_addr: "host:7433".to_owned() }];
        first.save(directory.path()).expect("written");
        let second = NodeIdentity::begin(directory.path(), || "two".to_owned()).expect("it is there");
        assert_eq!(second, NodeIdentity { incarnation: 2, ..first });
        fs::write(directory.path().join(FILE), "node = \"x\"").expect("written");
        let error = NodeIdentity::begin(directory.path(), String::new).expect_err("damaged");
        assert!(error.to_string().contains("does not say which node this is"), "{error}");
    }
}
