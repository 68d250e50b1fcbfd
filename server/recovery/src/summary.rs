//! A plan as the operator reads it before agreeing to it.

use std::fmt::{self, Display, Formatter};

use proto::Timestamp;

use crate::{
    Plan,
    plan::{Fate, Piece},
};

/// Shards that are listed of each kind.
const LISTED_MAX: usize = 20;

fn list(ids: impl Iterator<Item = u64>) -> String {
    let ids: Vec<String> = ids.map(|id| id.to_string()).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(", ") }
}

/// As `sharddb.ranges` shows a key.
fn key(key: &[u8]) -> String {
    key.iter().fold("\\x".to_owned(), |text, byte| format!("{text}{byte:02x}"))
}

fn write_shards(f: &mut Formatter<'_>, pieces: &[&Piece]) -> fmt::Result {
    for piece in pieces.iter().take(LISTED_MAX) {
        let span = piece.span();
        let end = if span.end.is_empty() { "the end".to_owned() } else { key(&span.end) };
        write!(f, "    shard {} (was {}), keys {} to {end}", piece.range.shard, piece.source, key(&span.start))?;
        match piece.fate {
            Fate::Salvaged { volume, .. } => writeln!(f, ", from volume {volume}")?,
            _ => writeln!(f)?,
        }
    }
    match pieces.len().saturating_sub(LISTED_MAX) {
        0 => Ok(()),
        more => writeln!(f, "    and {more} more"),
    }
}

impl Display for Plan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let having = |is: fn(&Fate) -> bool| self.pieces.iter().filter(|piece| is(&piece.fate)).collect::<Vec<_>>();
        let uncertain = having(|fate| matches!(fate, Fate::Salvaged { complete: false, .. }));
        let lost = having(|fate| *fate == Fate::Lost);
        writeln!(f, "Surviving volumes: {}", list(self.survivors.keys().copied()))?;
        writeln!(f, "Volumes that are given up for good: {}", list(self.lost_volumes().map(|volume| volume.id)))?;
        let newest_ms = self.state.events.last().map_or(0, |event| event.at_ms);
        let age_s = newest_ms.saturating_sub(Timestamp(self.old_state.window).millis()) / 1000;
        writeln!(f, "The meta group goes on from volume {}, whose state is about {age_s} s old.", self.meta_member)?;
        writeln!(f, "Shards that lose nothing: {}", self.pieces.len() - uncertain.len() - lost.len())?;
        writeln!(f, "Shards that may lose their latest commits: {}", uncertain.len())?;
        write_shards(f, &uncertain)?;
        writeln!(f, "Shards without a replica, which stay offline until you abandon them: {}", lost.len())?;
        write_shards(f, &lost)?;
        writeln!(f, "\nWhat may be lost:")?;
        if !uncertain.is_empty() {
            writeln!(
                f,
                "  - Acknowledged commits that had not reached the survivors. A commit that failed may appear."
            )?;
            writeln!(
                f,
                "  - A part of a transaction that wrote to several shards, so that indexes and constraints can be wrong."
            )?;
        }
        if !lost.is_empty() {
            writeln!(f, "  - All rows of the shards without a replica.")?;
        }
        if !self.meta_is_complete {
            writeln!(f, "  - The latest changes of cluster settings, access rules among them, and of placement.")?;
        }
        Ok(())
    }
}
