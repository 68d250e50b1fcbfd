//! What a process did to its files and had not synced, and how it is undone: the journal that `sharddb-chaos-preload` writes inside the
//! process, and the loss of power that the harness makes of it once the process has ended.
//!
//! A journal is a directory: [`NAMES`] holds what was done to names, `INODE.data` what was done to the content of one file, [`CONTROL`]
//! what is to fail. Beside the data is a directory for files whose names were taken away, each under the number of its inode.
//!
//! # What a disk keeps
//! * The content of a file up to its last sync. What a failed sync was to write is lost for good, whatever is synced later.
//! * Names of a directory up to its last sync; syncing a file keeps no name. A rename happened whole or not at all; the sync of either of
//!   its directories keeps it.
//! * Of the rest any beginning, in the order in which it was done, of the last write of a file perhaps some sectors: see [`Loss`].
//!
//! # Invariants
//! * A record is written before what it undoes is done, except that of a creation: a file that was made just before the end may stay.
//! * A record may be cut off at the end of its stream: then what it would undo was not done.
//! * While a record names an inode, no other file gets its number.
//!
//! Does not: know modes, owners, times, or symbolic links' targets.

pub mod content;
pub mod control;
mod library;
pub mod names;
mod restore;
mod tree;

pub use library::{LIBRARY, built_library};
pub use restore::{Loss, Restored, restore};

/// The stream of [`names::NameRecord`]s.
pub const NAMES: &str = "names";
/// The file of [`control::Failing`].
pub const CONTROL: &str = "control";
/// How names of streams of [`content::ContentRecord`]s end; before it is the inode.
pub const CONTENT_SUFFIX: &str = ".data";

/// Which directory is followed.
pub const ROOT_VARIABLE: &str = "SHARDDB_CHAOS_DATA";
/// Where the journal is.
pub const JOURNAL_VARIABLE: &str = "SHARDDB_CHAOS_JOURNAL";
/// Where files go whose names are taken away; on the file system of what is followed.
pub const ASIDE_VARIABLE: &str = "SHARDDB_CHAOS_ASIDE";

/// Reads the frames of a stream: position, kind, body. Ends before one that is cut off.
fn frames(stream: &[u8]) -> impl Iterator<Item = (u64, u8, &[u8])> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let rest = stream.get(at..)?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let (kind, body) = rest.get(..u32::from_le_bytes(*length) as usize)?.split_first()?;
        let position = at as u64;
        at += 5 + body.len();
        Some((position, *kind, body))
    })
}

/// Appends a frame.
fn put_frame(out: &mut Vec<u8>, kind: u8, numbers: &[u64], rest: &[u8]) {
    let length = 1 + numbers.len() * 8 + rest.len();
    out.extend_from_slice(&u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes());
    out.push(kind);
    numbers.iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
    out.extend_from_slice(rest);
}

/// Takes a number off the front.
fn number<'b>(body: &mut &'b [u8]) -> Option<u64> {
    let (number, rest): (&'b [u8; 8], _) = body.split_first_chunk::<8>()?;
    *body = rest;
    Some(u64::from_le_bytes(*number))
}

/// Length of the part of a stream that is whole.
pub fn whole_length(stream: &[u8]) -> u64 {
    frames(stream).last().map_or(0, |(at, _, body)| at + 5 + body.len() as u64)
}
