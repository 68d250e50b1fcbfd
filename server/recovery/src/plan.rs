//! Deciding from the survivors' reports what becomes of every key and of the meta group.
//!
//! # Which replica gets a key
//! Epochs rise along every split and merge, so of two replicas that have a key, that of the later epoch is the newer one. Within an epoch
//! it is the one that Raft would elect. An epoch that a replica reaches only by entries that it had not applied counts only if no
//! other replica of that shard has a better log: they may be those of a deposed leader. A replica that has lost some keys to newer ones
//! keeps the others, so one that missed a split fills in for the parts that nobody else has.
//!
//! # What becomes of it
//! A shard whose survivors are a majority and agree on its range and members is left to Raft. Any other replica that got keys becomes
//! one new shard for each span of them, with its volume as the only voter.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use proto::{
    SYSTEM_STORAGE, after_prefix,
    kv::{Range, Span},
    meta::{RangeDescriptor, Snapshot},
};
use raft::Replayed;
use shard::{Salvaged, Survivor};

use crate::{
    Identity, Report, Reports, meta_state,
    tiling::{FreeKeys, overlap},
};

/// Shard ids that are skipped. A shared volume, which is not inspected, may have shards that the surviving range map lacks.
const SHARD_ID_GAP: u64 = 1000;

/// Why the survivors make no cluster.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error("volumes {0} and {1} belong to different clusters")]
    OtherCluster(u64, u64),
    #[error("volume {0} is named twice")]
    Twice(u64),
    #[error("volume {0} was decommissioned, and its replicas are outdated: leave it out")]
    Gone(u64),
    #[error("no survivor has a member of the meta group: name one that has, or restore a backup into a new cluster")]
    NoMeta,
    #[error("no survivor has a replica of the catalog: name one that has, or restore a backup into a new cluster")]
    NoCatalog,
}

/// What becomes of some keys.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Fate {
    /// Their shard goes on, with these voters.
    Intact { voters: Vec<u64> },
    /// Their shard is on a shared volume, and goes on there.
    Shared,
    /// A new shard is made of one replica. It is `complete` if that has every committed entry.
    Salvaged { volume: u64, complete: bool },
    /// No survivor has them.
    Lost,
}

/// One shard of the recovered cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Piece {
    pub(crate) range: Range,
    /// The shard that had its keys.
    pub(crate) source: u64,
    pub(crate) fate: Fate,
}

impl Piece {
    pub(crate) fn span(&self) -> Span {
        self.range.span.clone().unwrap_or_default()
    }
}

/// How the survivors become a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// By volume.
    pub(crate) survivors: BTreeMap<u64, Identity>,
    /// In key order, without gap or overlap.
    pub(crate) pieces: Vec<Piece>,
    pub(crate) meta_member: u64,
    /// Whether the survivors were a majority of the meta group.
    pub(crate) meta_is_complete: bool,
    /// The meta group's state as the survivors had it, and as it is to be.
    pub(crate) old_state: Snapshot,
    pub(crate) state: Snapshot,
}

impl Plan {
    /// The same reports give the same plan, in whatever order.
    pub fn new(reports: &Reports) -> Result<Self, PlanError> {
        let reports = by_volume(reports)?;
        let members = || reports.iter().filter_map(|(volume, report)| Some((*volume, report.meta.as_ref()?)));
        let newest = members().max_by_key(|(volume, member)| (member.log.end(), Reverse(*volume)));
        let (meta_member, member) = newest.ok_or(PlanError::NoMeta)?;
        let is_gone = |node: &&proto::meta::Node| node.state() == proto::meta::NodeState::Gone;
        if let Some(gone) = member.state.nodes.iter().filter(is_gone).find(|node| reports.contains_key(&node.id)) {
            return Err(PlanError::Gone(gone.id));
        }
        let mut pieces = divide(&reports, &member.state);
        let catalog = SYSTEM_STORAGE.to_be_bytes();
        let catalog = Span { start: catalog.to_vec().into(), end: after_prefix(&catalog) };
        if pieces.iter().any(|piece| piece.fate == Fate::Lost && overlap(&piece.span(), &catalog)) {
            return Err(PlanError::NoCatalog);
        }
        let next_shard = renumber(&mut pieces, &reports, &member.state);
        Ok(Self {
            survivors: reports.iter().map(|(volume, report)| (*volume, report.identity.clone())).collect(),
            meta_member,
            meta_is_complete: member.log.has_majority(&members().map(|(volume, _)| volume).collect()),
            old_state: member.state.clone(),
            state: Snapshot { next_shard, ..meta_state::recovered(meta_member, &reports, &pieces) },
            pieces,
        })
    }

    /// Whether any group of which the survivors have a replica lacks a majority among them.
    pub fn is_needed(&self) -> bool {
        let lacks_majority = |piece: &Piece| matches!(piece.fate, Fate::Salvaged { complete: false, .. });
        !self.meta_is_complete || self.pieces.iter().any(lacks_majority)
    }

    /// The id of the recovered cluster.
    pub fn cluster_id(&self) -> &str {
        &self.state.cluster_id
    }

    /// The only member of its meta group.
    pub fn meta_member(&self) -> u64 {
        self.meta_member
    }

    /// The volumes that were reported, as they were then.
    pub fn survivors(&self) -> impl Iterator<Item = &Identity> {
        self.survivors.values()
    }

    /// The volumes that are given up.
    pub fn lost_volumes(&self) -> impl Iterator<Item = &proto::meta::Node> {
        self.old_state.nodes.iter().filter(|node| meta_state::is_lost(node, |id| self.survivors.contains_key(&id)))
    }

    /// The shards that stay as they are, and the new ones of a volume.
    pub(crate) fn shards_of(&self, own: u64) -> (BTreeSet<u64>, Vec<Salvaged>) {
        let intact = self.pieces.iter().filter(|piece| matches!(piece.fate, Fate::Intact { .. }));
        let new =
            self.pieces.iter().filter(|piece| matches!(piece.fate, Fate::Salvaged { volume, .. } if volume == own));
        let new = new.map(|piece| Salvaged { range: piece.range.clone(), source: piece.source });
        (intact.map(|piece| piece.source).collect(), new.collect())
    }
}

fn by_volume(reports: &Reports) -> Result<BTreeMap<u64, &Report>, PlanError> {
    let mut by_volume = BTreeMap::new();
    for report in &reports.all {
        let (first, own) = (&reports.all[0].identity, &report.identity);
        if first.cluster_id != own.cluster_id {
            return Err(PlanError::OtherCluster(first.volume, own.volume));
        }
        if by_volume.insert(own.volume, report).is_some() {
            return Err(PlanError::Twice(own.volume));
        }
    }
    Ok(by_volume)
}

/// The replicas that the survivors have of one shard, each with its volume.
struct Replicas<'r>(Vec<(u64, &'r Survivor)>);

impl Replicas<'_> {
    /// Those with a state.
    fn volumes(&self) -> BTreeSet<u64> {
        self.0.iter().filter(|(_, replica)| replica.log.is_some()).map(|(volume, _)| *volume).collect()
    }

    /// The volume of the one that Raft would elect.
    fn best(&self) -> Option<u64> {
        let ends = self.0.iter().filter_map(|(volume, replica)| Some((replica.log.as_ref()?.end(), Reverse(*volume))));
        ends.max().map(|(_, Reverse(volume))| volume)
    }

    /// Whether all are voters that agree with one of them on range and members, and have no change of these ahead.
    fn agree_with(&self, range: &Range, log: &Replayed) -> bool {
        self.0.iter().all(|(volume, other)| {
            let has_members = |other: &Replayed| other.has_steady_members && other.voters == log.voters;
            other.has_steady_range
                && other.range.epoch == range.epoch
                && other.log.as_ref().is_some_and(has_members)
                && log.voters.contains(volume)
        })
    }
}

/// Somebody's claim to keys.
struct Claim {
    /// The highest comes first: the epoch that counts, whether no other log of its shard is better, and where its log ends.
    rank: (u64, bool, (u64, u64, u64)),
    range: Range,
    /// If it gets all of its keys.
    whole: Fate,
    /// If it gets only some; `None` if it then takes none.
    partly: Option<Fate>,
}

fn claims(reports: &BTreeMap<u64, &Report>, state: &Snapshot) -> Vec<Claim> {
    let mut shards: BTreeMap<u64, Replicas<'_>> = BTreeMap::new();
    for (volume, report) in reports {
        for replica in &report.shards.replicas {
            shards.entry(replica.range.shard).or_insert(Replicas(Vec::new())).0.push((*volume, replica));
        }
    }
    let mut claims = Vec::new();
    for replicas in shards.values() {
        for (volume, replica) in replicas.0.iter().copied() {
            let Some(log) = &replica.log else { continue };
            let is_best = shards.get(&replica.origin).and_then(Replicas::best).is_none_or(|best| best == volume);
            let complete = replicas.best() == Some(volume) && log.has_majority(&replicas.volumes());
            let salvaged = Fate::Salvaged { volume, complete };
            let is_intact = complete && replicas.agree_with(&replica.range, log);
            claims.push(Claim {
                rank: (if is_best { replica.range.epoch } else { replica.applied_epoch }, is_best, log.end()),
                range: replica.range.clone(),
                whole: if is_intact { Fate::Intact { voters: log.voters.clone() } } else { salvaged.clone() },
                partly: Some(salvaged),
            });
        }
    }
    let shared: BTreeSet<u64> = state.nodes.iter().filter(|node| node.shared.is_some()).map(|node| node.id).collect();
    for known in state.ranges.iter().filter(|known| matches!(known.replicas[..], [only] if shared.contains(&only))) {
        let rank = (known.epoch, true, (u64::MAX, 0, 0));
        claims.push(Claim { rank, range: range_of(known), whole: Fate::Shared, partly: None });
    }
    claims
}

fn range_of(known: &RangeDescriptor) -> Range {
    let RangeDescriptor { shard, epoch, automatic, read_only, .. } = *known;
    let span = Some(Span { start: known.start.clone(), end: known.end.clone() });
    Range { shard, span, epoch, replicas: known.replicas.clone(), automatic, read_only, ..Range::default() }
}

/// Gives every key to the highest claim to it.
fn divide(reports: &BTreeMap<u64, &Report>, state: &Snapshot) -> Vec<Piece> {
    let mut claims = claims(reports, state);
    claims.sort_by_key(|claim| Reverse(claim.rank));
    for known in &state.ranges {
        claims.push(Claim {
            rank: Default::default(),
            range: range_of(known),
            whole: Fate::Lost,
            partly: Some(Fate::Lost),
        });
    }
    let (mut free, mut pieces) = (FreeKeys::all(), Vec::new());
    for Claim { range, whole, partly, .. } in claims {
        let span = range.span.clone().unwrap_or_default();
        let Some(fate) = (if free.has(&span) { Some(whole) } else { partly }) else { continue };
        for part in free.take(&span) {
            let automatic = range.automatic || part.start != span.start;
            let part = Range { span: Some(part), automatic, ..range.clone() };
            pieces.push(Piece { range: part, source: range.shard, fate: fate.clone() });
        }
    }
    assert!(free.is_empty(), "the range map covers the key space");
    pieces.sort_by_key(|piece| piece.span().start);
    pieces
}

/// Gives the shards that do not go on as they are new ids and voters, and an epoch after all others. Answers the next id.
fn renumber(pieces: &mut [Piece], reports: &BTreeMap<u64, &Report>, state: &Snapshot) -> u64 {
    let surveyed = reports.values().flat_map(|report| &report.shards.replicas).map(|replica| &replica.range);
    let known = surveyed
        .map(|range| (range.shard, range.epoch))
        .chain(state.ranges.iter().map(|known| (known.shard, known.epoch)));
    let (ids, epochs): (Vec<u64>, Vec<u64>) = known.unzip();
    let logged = reports.values().map(|report| report.last_group);
    let mut next = ids.into_iter().chain(logged).fold(state.next_shard, u64::max) + SHARD_ID_GAP;
    let epoch = epochs.into_iter().max().unwrap_or(0) + 1;
    let lost = state.nodes.iter().filter(|node| meta_state::is_lost(node, |id| reports.contains_key(&id)));
    let lost: BTreeSet<u64> = lost.map(|node| node.id).collect();
    for Piece { range, fate, .. } in pieces {
        let replicas = match fate {
            Fate::Intact { .. } | Fate::Shared => continue,
            Fate::Salvaged { volume, .. } => vec![*volume],
            Fate::Lost => range.replicas.iter().copied().filter(|volume| lost.contains(volume)).collect(),
        };
        let Range { automatic, read_only, .. } = *range;
        *range =
            Range { shard: next, span: range.span.take(), epoch, replicas, automatic, read_only, ..Range::default() };
        next += 1;
    }
    next
}

#[cfg(test)]
mod tests;
