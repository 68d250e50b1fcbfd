//! When the certificates that a node uses expire. A renewed file counts only once the node has loaded it.

use std::path::PathBuf;

use parking_lot::Mutex;
use proto::kv::CertificateReport;

pub(crate) struct Certificates {
    for_clients: Option<frontend::Tls>,
    /// Of those for other nodes.
    directory: Option<PathBuf>,
    for_nodes: Mutex<Option<i64>>,
}

impl Certificates {
    pub(crate) fn new(for_clients: Option<frontend::Tls>, directory: Option<PathBuf>) -> Self {
        let certificates = Self { for_clients, directory, for_nodes: Mutex::default() };
        certificates.note_loaded();
        certificates
    }

    /// The certificates for other nodes have just been loaded.
    pub(crate) fn note_loaded(&self) {
        let files = self.directory.iter().flat_map(|directory| ["node.crt", "ca.crt"].map(|name| directory.join(name)));
        *self.for_nodes.lock() = files.filter_map(|file| frontend::expiry_of(&file)).min();
    }

    pub(crate) fn reports(&self) -> Vec<CertificateReport> {
        let all = [
            ("clients", self.for_clients.as_ref().and_then(frontend::Tls::expires)),
            ("nodes", *self.for_nodes.lock()),
        ];
        all.into_iter()
            .filter_map(|(purpose, at)| Some(CertificateReport { purpose: purpose.to_owned(), expires: at? }))
            .collect()
    }
}
