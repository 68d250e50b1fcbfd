//! The file JOIN_TOKEN of the data directory: the secret by which nodes without certificates know each other.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use rpc::JoinToken;

use crate::directory::write_secret;

const FILE: &str = "JOIN_TOKEN";
/// Tokens that the node has had, the last first. They let nobody in, but stored credentials may still be encrypted with them.
const FORMER_FILE: &str = "JOIN_TOKEN.former";
const FORMER_MAX: usize = 8;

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
    let token = fs::read_to_string(path).and_then(|text| parse(text.trim_start_matches('\u{feff}')));
    token.map_err(|source| TokenError { path: path.to_owned(), source })
}

pub(crate) fn parse(text: &str) -> io::Result<JoinToken> {
    JoinToken::parse(text).ok_or_else(|| io::Error::other("a join token is one word of 32 to 256 ASCII characters"))
}

/// The token of a data directory, and then those that it has had.
pub(crate) fn all(directory: &Path) -> Vec<String> {
    let texts = [FILE, FORMER_FILE].map(|name| fs::read_to_string(directory.join(name)).unwrap_or_default());
    texts.iter().flat_map(|text| text.split_whitespace()).map(str::to_owned).collect()
}

pub(crate) fn store(directory: &Path, token: &JoinToken) -> io::Result<()> {
    let known = all(directory);
    if known.first().is_some_and(|last| last != token.reveal()) {
        write_secret(
            directory,
            FORMER_FILE,
            &known.iter().take(FORMER_MAX).flat_map(|one| [one, "\n"]).collect::<String>(),
        )?;
    }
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
