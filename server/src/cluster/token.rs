//! The file JOIN_TOKEN of the data directory: the secret by which nodes without certificates know each other.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use rpc::JoinToken;

use crate::directory::write_secret;

const FILE: &str = "JOIN_TOKEN";

/// Why a join token cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("could not use the join token in \"{}\": {source}", path.display())]
pub struct TokenError {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// Reads a token from a file.
pub(crate) fn read(path: &Path) -> Result<JoinToken, TokenError> {
    let token = fs::read_to_string(path).and_then(|text| parse(&text));
    token.map_err(|source| TokenError { path: path.to_owned(), source })
}

pub(crate) fn parse(text: &str) -> io::Result<JoinToken> {
    JoinToken::parse(text).ok_or_else(|| io::Error::other("a join token is one word of 32 to 256 ASCII characters"))
}

pub(crate) fn store(directory: &Path, token: &JoinToken) -> io::Result<()> {
    write_secret(directory, FILE, &format!("{}\n", token.reveal()))
}

/// The token of a data directory: the given one, else the one that it has, else a new one.
pub(crate) fn settle(directory: &Path, given: Option<JoinToken>) -> Result<JoinToken, TokenError> {
    let path = directory.join(FILE);
    let token = match given {
        Some(token) => token,
        None if path.exists() => return read(&path),
        None => JoinToken::generate(),
    };
    store(directory, &token).map_err(|source| TokenError { path, source })?;
    Ok(token)
}
