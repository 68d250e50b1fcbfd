//! The Unix-domain socket by which the owner of the data directory always gets in.
//!
//! It is named as PostgreSQL's clients look for it, `.s.PGSQL.<port>`, and lies in the data directory, where no other node has one.
//! Where that path is too long for a socket, or the file system takes none, it lies in a private directory under `/tmp` that is named
//! after the data directory. The kernel tells who connects; the file's mode keeps others out as well.

use std::{
    fs, io,
    os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

use rustix::process::geteuid;
use sha2::{Digest, Sha256};
use tokio::net::{UnixListener, UnixStream};

const PREFIX: &str = ".s.PGSQL.";
/// Who may connect.
pub(crate) const MODE: u32 = 0o600;

/// Why there is no socket.
#[derive(Debug, thiserror::Error)]
#[error("could not make a socket in \"{}\": {source}", directory.display())]
pub struct SocketError {
    directory: PathBuf,
    #[source]
    source: io::Error,
}

/// A listening socket.
#[derive(Debug)]
pub struct LocalSocket {
    listener: UnixListener,
    path: PathBuf,
    /// The directory was made for it.
    owns_directory: bool,
    /// The owner of the data directory and the user of this process; mostly the same.
    owners: [u32; 2],
}

impl LocalSocket {
    /// Listens for the node that has locked a data directory and serves SQL on a port; in `chosen`, if that is given.
    pub fn bind(data: &Path, chosen: Option<&Path>, port: u16) -> Result<Self, SocketError> {
        let failed = |directory: &Path| {
            let directory = directory.to_owned();
            move |source| SocketError { directory, source }
        };
        let data = fs::canonicalize(data).map_err(failed(data))?;
        let owners = [fs::metadata(&data).map_err(failed(&data))?.uid(), geteuid().as_raw()];
        let listen = |directory: &Path, owns_directory| {
            let path = fs::canonicalize(directory)?.join(format!("{PREFIX}{port}"));
            let socket = Self { listener: listen_at(&path)?, path, owns_directory, owners };
            fs::set_permissions(&socket.path, fs::Permissions::from_mode(MODE)).map(|()| socket)
        };
        if let Some(chosen) = chosen {
            return listen(chosen, false).map_err(failed(chosen));
        }
        remove_sockets(&data).and_then(|()| listen(&data, false)).or_else(|error| {
            tracing::info!(%error, "the data directory cannot hold the Unix-domain socket");
            let spare = spare_directory(&data);
            let made = make_private(&spare).and_then(|()| remove_sockets(&spare));
            made.and_then(|()| listen(&spare, true)).map_err(failed(&spare))
        })
    }

    /// What clients name as their host.
    pub fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// The next client, and whether it is the owner.
    pub(crate) async fn accept(&self) -> io::Result<(UnixStream, bool)> {
        let (stream, _) = self.listener.accept().await?;
        let is_owner = stream.peer_cred().is_ok_and(|peer| self.owners.contains(&peer.uid()));
        Ok((stream, is_owner))
    }

    /// Removes the socket's file, so that nobody finds it any more.
    pub(crate) fn unlink(&self) {
        // What stays behind, the next start removes.
        let _ = fs::remove_file(&self.path);
        if self.owns_directory {
            let _ = fs::remove_dir(self.directory());
        }
    }
}

/// Binds, in the place of a socket that nobody listens on any more.
fn listen_at(path: &Path) -> io::Result<UnixListener> {
    let is_socket = fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket());
    let is_refused = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    if is_socket && std::os::unix::net::UnixStream::connect(path).is_err_and(is_refused) {
        fs::remove_file(path)?;
    }
    UnixListener::bind(path)
}

/// Removes what earlier processes of this node have left, on whichever port.
fn remove_sockets(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(PREFIX) && entry.file_type()?.is_socket() {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// A short path that is the same at each start of a node and differs between nodes.
fn spare_directory(data: &Path) -> PathBuf {
    let hash = Sha256::digest(data.as_os_str().as_encoded_bytes());
    let hash: String = hash[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    PathBuf::from(format!("/tmp/sharddb-{hash}"))
}

/// Makes a directory that only this user can enter. One that somebody else has put there is refused: they could swap the socket.
fn make_private(directory: &Path) -> io::Result<()> {
    match fs::DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let found = fs::symlink_metadata(directory)?;
    if found.is_dir() && found.uid() == geteuid().as_raw() && found.mode() & 0o077 == 0 {
        return Ok(());
    }
    Err(io::Error::other("it is not a private directory of this user"))
}
