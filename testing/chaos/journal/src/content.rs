//! Changes to the content of one file, and the content without some of them.

use std::{fs::File, io, ops::Range, os::unix::fs::FileExt};

use crate::{frames, number, put_frame};

/// Part of the format, never reuse.
const WRITE: u8 = 1;
const LENGTH: u8 = 2;
const SYNCED: u8 = 3;
const LOST: u8 = 4;

/// A record of a file's stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContentRecord<'b> {
    /// Bytes are written.
    Write {
        /// Where.
        offset: u64,
        /// How many.
        length: u64,
        /// How long the file is before.
        old_length: u64,
        /// What is there before, as far as the file goes.
        old: &'b [u8],
    },
    /// The file is cut or extended.
    Length {
        /// How long it is before.
        old_length: u64,
        /// How long it is then.
        length: u64,
        /// What is cut off.
        old: &'b [u8],
    },
    /// What is recorded below this position of the stream is durable.
    Synced(u64),
    /// What is recorded below this position and is not durable never will be.
    Lost(u64),
}

impl<'b> ContentRecord<'b> {
    /// Appends it to a stream.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Write { offset, length, old_length, old } => {
                put_frame(out, WRITE, &[*offset, *length, *old_length], old);
            }
            Self::Length { old_length, length, old } => put_frame(out, LENGTH, &[*old_length, *length], old),
            Self::Synced(upto) => put_frame(out, SYNCED, &[*upto], &[]),
            Self::Lost(upto) => put_frame(out, LOST, &[*upto], &[]),
        }
    }

    fn decode(kind: u8, mut body: &'b [u8]) -> Option<Self> {
        let first = number(&mut body)?;
        Some(match kind {
            WRITE => {
                let (length, old_length) = (number(&mut body)?, number(&mut body)?);
                Self::Write { offset: first, length, old_length, old: body }
            }
            LENGTH => Self::Length { old_length: first, length: number(&mut body)?, old: body },
            SYNCED => Self::Synced(first),
            LOST => Self::Lost(first),
            _ => return None,
        })
    }

    /// Whether it is a change, not a mark.
    fn is_change(&self) -> bool {
        matches!(self, Self::Write { .. } | Self::Length { .. })
    }

    /// Puts the file into the state before it. It may not have happened, or in part.
    fn revert(&self, file: &File) -> io::Result<()> {
        let (at, old, old_length) = match self {
            Self::Write { offset, old, old_length, .. } => (*offset, *old, *old_length),
            Self::Length { old_length, length, old } => (*length, *old, *old_length),
            Self::Synced(_) | Self::Lost(_) => return Ok(()),
        };
        file.write_all_at(old, at)?;
        file.set_len(old_length)
    }

    /// What it did, read off the file right after it.
    fn effect(&self, file: &File) -> io::Result<Effect> {
        let length = file.metadata()?.len();
        let Self::Write { offset, length: written, .. } = self else {
            return Ok(Effect { offset: 0, bytes: Vec::new(), length: Some(length) });
        };
        let end = (offset + written).min(length);
        let mut bytes = vec![0; usize::try_from(end.saturating_sub(*offset)).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, *offset)?;
        Ok(Effect { offset: *offset, bytes, length: None })
    }
}

/// What a change does, whatever was there before.
struct Effect {
    offset: u64,
    bytes: Vec<u8>,
    /// Of the file, if that is what it changes.
    length: Option<u64>,
}

impl Effect {
    fn repeat(&self, file: &File) -> io::Result<()> {
        match self.length {
            Some(length) => file.set_len(length),
            None => file.write_all_at(&self.bytes, self.offset),
        }
    }
}

/// What a disk keeps of changes that were not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// So many of the first.
    pub changes: usize,
    /// So many bytes of the one after them, if it is a write.
    pub torn: u64,
}

/// A file's stream.
#[derive(Debug)]
pub struct Content<'b> {
    /// Changes that are durable or not, in order.
    changes: Vec<(ContentRecord<'b>, Fate)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Durable,
    Lost,
    Open,
}

impl<'b> Content<'b> {
    /// Reads a stream.
    pub fn parse(stream: &'b [u8]) -> Self {
        let mut changes: Vec<(u64, ContentRecord<'b>, Fate)> = Vec::new();
        for (position, kind, body) in frames(stream) {
            let Some(record) = ContentRecord::decode(kind, body) else { continue };
            let (upto, fate) = match record {
                ContentRecord::Synced(upto) => (upto, Fate::Durable),
                ContentRecord::Lost(upto) => (upto, Fate::Lost),
                _ => (0, Fate::Open),
            };
            if record.is_change() {
                changes.push((position, record, Fate::Open));
            } else {
                let below = changes.iter_mut().filter(|(at, _, was)| *at < upto && *was == Fate::Open);
                below.for_each(|(_, _, was)| *was = fate);
            }
        }
        Self { changes: changes.into_iter().map(|(_, record, fate)| (record, fate)).collect() }
    }

    /// Changes that a disk may keep or not.
    pub fn open(&self) -> usize {
        self.changes.iter().filter(|(_, fate)| *fate == Fate::Open).count()
    }

    /// Changes that are gone, whatever the disk keeps.
    pub fn lost(&self) -> usize {
        self.changes.iter().filter(|(_, fate)| *fate == Fate::Lost).count()
    }

    /// What a change writes that is among those that a disk may keep.
    pub fn open_range(&self, index: usize) -> Range<u64> {
        match self.changes.iter().filter(|(_, fate)| *fate == Fate::Open).nth(index) {
            Some((ContentRecord::Write { offset, length, .. }, _)) => *offset..offset + length,
            _ => 0..0,
        }
    }

    /// Leaves in the file what is durable and what is kept.
    pub fn undo(&self, file: &File, kept: Kept) -> io::Result<()> {
        let mut effects = Vec::new();
        let mut open = self.open();
        for (record, fate) in self.changes.iter().rev() {
            open -= usize::from(*fate == Fate::Open);
            let stays = *fate == Fate::Durable || *fate == Fate::Open && open < kept.changes;
            let torn = *fate == Fate::Open && open == kept.changes && kept.torn > 0;
            if stays || torn && matches!(record, ContentRecord::Write { .. }) {
                let mut effect = record.effect(file)?;
                if !stays {
                    effect.bytes.truncate(usize::try_from(kept.torn).unwrap_or(usize::MAX));
                }
                effects.push(effect);
            }
            record.revert(file)?;
        }
        effects.iter().rev().try_for_each(|effect| effect.repeat(file))
    }
}

#[cfg(test)]
mod tests;
