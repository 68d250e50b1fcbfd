//! The replicas of a stopped volume, for recovery from a lost majority: what they would be with all of their logs applied, and
//! making new shards of their data.
//!
//! A new shard begins as one that was split off does, by a descriptor and a position. No data moves, and one batch of the engine
//! changes the whole volume. The logs of the old replicas go at the next start, by their tombstones.
//!
//! Does not: decide what is kept (the crate `recovery` does); touch the meta group.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    future::{Future, ready},
    pin::Pin,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use prost::Message;
use proto::{
    ClusterVersion, ShardId, Timestamp,
    kv::{self, change_range::Step, command},
};
use raft::{Fatal, RaftHost, Replayed, log::GroupId};
use storage::{Batch, Cf, Engine, Span};

use crate::{
    apply::{Machine, Shared},
    local,
    node::{Environment, OpenError, Oracle, read_descriptors},
    read::inner_span,
};

/// A replica after all of its log was applied.
#[derive(Clone, PartialEq, Message)]
pub struct Survivor {
    #[prost(message, required, tag = "1")]
    pub range: kv::Range,
    /// Absent for one that was made empty and never got a state.
    #[prost(message, optional, tag = "2")]
    pub log: Option<Replayed>,
    /// The shard whose log has given it this range: itself, or one that split it off by an entry that had not been applied.
    #[prost(uint64, tag = "3")]
    pub origin: u64,
    /// The epoch of that shard before such entries. Only this one is known to have been committed.
    #[prost(uint64, tag = "4")]
    pub applied_epoch: u64,
    /// Its range is as it was before those entries, and no merge is under way.
    #[prost(bool, tag = "5")]
    pub has_steady_range: bool,
}

/// What a volume has of shards.
#[derive(Clone, PartialEq, Message)]
pub struct Survey {
    #[prost(message, repeated, tag = "1")]
    pub replicas: Vec<Survivor>,
    /// The highest timestamp in the entries that had not been applied.
    #[prost(uint64, tag = "2")]
    pub timestamp: u64,
    /// The highest catalog version in a schema fence.
    #[prost(uint64, tag = "3")]
    pub catalog_version: u64,
}

/// A new shard, made of some or all of the keys of a replica.
#[derive(Clone, Debug, PartialEq)]
pub struct Salvaged {
    pub range: kv::Range,
    /// The replica's shard.
    pub source: u64,
}

/// Which commands are applied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Commands {
    All,
    /// Those that change ranges. They read nothing but descriptors, so they do the same without the others.
    OfRanges,
}

/// The replicas in an engine, whose groups do not run.
pub struct Salvage {
    environment: Environment,
}

impl Salvage {
    pub fn new(engine: Arc<dyn Engine>, raft: Arc<RaftHost>) -> Self {
        Self { environment: Environment::new(engine, raft, Arc::new(NoOracle)) }
    }

    /// Finishes installing the snapshots that a crash has interrupted.
    #[boxed::future]
    pub async fn finish_restores(&self) -> Result<(), OpenError> {
        let replicas = self.load_new(&mut BTreeSet::new())?;
        for shared in &replicas {
            let machine = Arc::new(Machine::new(Arc::clone(shared)));
            self.environment.raft.finish_restore(GroupId(shared.shard.0), machine).await?;
        }
        Ok(())
    }

    /// What the replicas are with their logs applied. This changes descriptors and positions without the data, so the engine must
    /// be a scratch copy of `Cf::Local`.
    pub fn survey(self) -> Result<Survey, OpenError> {
        self.replay(&BTreeSet::new(), Commands::OfRanges)
    }

    /// Makes the new shards, leaves the `intact` ones as they are, and removes every other replica and key. May be repeated after a
    /// crash at any point.
    pub fn rewrite(self, intact: &BTreeSet<u64>, new: &[Salvaged]) -> Result<(), OpenError> {
        let (engine, raft) = (&self.environment.engine, &self.environment.raft);
        let kept: BTreeSet<u64> = new.iter().map(|new| new.range.shard).chain(intact.iter().copied()).collect();
        if !new.is_empty() {
            self.replay(&kept, Commands::All)?;
        }
        let stored = read_descriptors(engine.as_ref())?;
        let stored: BTreeMap<u64, kv::Range> = stored.into_iter().map(|range| (range.shard, range)).collect();
        let mut batch = Batch::default();
        for new in new.iter().filter(|new| !stored.contains_key(&new.range.shard)) {
            let source = stored.get(&new.source).filter(|source| covers(source, &new.range));
            let changed = || Fatal::damaged(format!("shard {} is not what it was reported to be", new.source));
            self.put_new(&mut batch, &new.range, source.ok_or_else(changed)?)?;
        }
        // Group 0 is the meta group.
        let logged = raft.known_groups().into_iter().map(|group| group.0).filter(|group| *group != 0);
        let old: BTreeSet<u64> = stored.keys().copied().chain(logged).collect();
        for shard in old.difference(&kept).copied().map(ShardId) {
            batch.delete_range(Cf::Local, local::fences(shard));
            batch.delete_range(Cf::Local, local::of_shard(shard));
            batch.put(Cf::Local, local::tombstone(shard), Vec::new());
        }
        let ranges = intact.iter().filter_map(|shard| stored.get(shard)).chain(new.iter().map(|new| &new.range));
        for gap in gaps(ranges.map(span_of).collect()) {
            batch.delete_range(Cf::Local, local::records(&gap));
            batch.delete_range(Cf::Local, local::kept_in(&gap));
            batch.delete_range(Cf::Intents, gap.clone());
            batch.delete_range(Cf::Data, gap);
        }
        engine.write(&batch)?;
        Ok(engine.flush()?)
    }

    fn put_new(&self, batch: &mut Batch, range: &kv::Range, source: &kv::Range) -> Result<(), OpenError> {
        let (shard, source) = (ShardId(range.shard), Shared::load(source.clone(), &self.environment, Arc::default())?);
        batch.delete_range(Cf::Local, local::segments(shard));
        batch.delete(Cf::Local, local::histogram(shard));
        batch.put(Cf::Local, local::descriptor(shard), range.encode_to_vec());
        batch.put(Cf::Local, local::position(shard), raft::sole_voter_bootstrap(self.environment.raft.node()));
        batch.put(Cf::Local, local::swept(shard), source.swept_ms.load(Ordering::SeqCst).to_be_bytes());
        for (table, version) in source.fences.read().iter() {
            batch.put(Cf::Local, local::fence(shard, *table), version.to_be_bytes());
        }
        Ok(())
    }

    /// The replicas that are not yet `known`, the frozen ones first: the log of a neighbour may take them over.
    fn load_new(&self, known: &mut BTreeSet<u64>) -> Result<Vec<Arc<Shared>>, OpenError> {
        let mut ranges = read_descriptors(self.environment.engine.as_ref())?;
        ranges.retain(|range| known.insert(range.shard));
        ranges.sort_by_key(|range| !range.frozen);
        let load = |range| -> Result<Arc<Shared>, OpenError> {
            let shared = Arc::new(Shared::load(range, &self.environment, Arc::default())?);
            self.environment.neighbours.enter(&shared);
            Ok(shared)
        };
        ranges.into_iter().map(load).collect()
    }

    /// Applies the logs of all replicas but the `spared` ones.
    fn replay(&self, spared: &BTreeSet<u64>, commands: Commands) -> Result<Survey, OpenError> {
        let (mut known, mut survey, mut replayed) = (spared.clone(), Survey::default(), Vec::new());
        let mut queue: VecDeque<_> = self.load_new(&mut known)?.into_iter().map(|shared| (shared, None)).collect();
        while let Some((shared, parent)) = queue.pop_front() {
            let before = shared.range.read().clone();
            let (origin, applied_epoch) = parent.unwrap_or((before.shard, before.epoch));
            let keeps = |bytes: &Bytes| {
                // One that cannot be read is for the machine to refuse.
                let Ok(kv::Command { body: Some(body), resolutions, .. }) = kv::Command::decode(bytes.clone()) else {
                    return true;
                };
                let resolved = resolutions.iter().map(|resolve| resolve.commit_ts);
                survey.timestamp = resolved.fold(survey.timestamp.max(timestamp_of(&body)), u64::max);
                match body {
                    command::Body::ChangeRange(change) => self.is_possible(&change),
                    command::Body::Split(_) => true,
                    _ => commands == Commands::All,
                }
            };
            let log = self.environment.raft.replay(GroupId(before.shard), &Machine::new(Arc::clone(&shared)), keeps)?;
            let range = shared.range.read().clone();
            if range.epoch != before.epoch {
                queue.extend(
                    self.load_new(&mut known)?.into_iter().map(|split_off| (split_off, Some((origin, applied_epoch)))),
                );
            }
            survey.catalog_version = shared.fences.read().values().copied().fold(survey.catalog_version, u64::max);
            let has_steady_range = parent.is_none() && range == before && !range.frozen && range.merge.is_none();
            replayed.push((Survivor { range, log, origin, applied_epoch, has_steady_range }, shared));
        }
        let unmerged = replayed.into_iter().filter(|(_, shared)| shared.generation().is_some());
        survey.replicas = unmerged.map(|(survivor, _)| survivor).collect();
        Ok(survey)
    }

    /// The commit of a merge whose right shard was thawed cannot have been committed: a later leader has aborted that merge.
    fn is_possible(&self, change: &kv::ChangeRange) -> bool {
        let Some(merge) = change.merge.filter(|_| change.step() == Step::CommitMerge) else { return true };
        let right = self.environment.neighbours.state(ShardId(merge.right)).map(|right| right.range.read().clone());
        right.is_some_and(|right| right.frozen && right.epoch == merge.right_epoch)
    }
}

fn timestamp_of(command: &command::Body) -> u64 {
    match command {
        command::Body::Commit(commit) => commit.commit_ts,
        command::Body::Intent(intent) => intent.prepare_ts,
        command::Body::Decide(decide) => decide.commit_ts,
        command::Body::Resolve(resolve) => resolve.commit_ts,
        command::Body::Load(load) => load.commit_ts,
        _ => 0,
    }
}

fn span_of(range: &kv::Range) -> Span {
    range.span.as_ref().map(inner_span).unwrap_or_default()
}

fn covers(whole: &kv::Range, part: &kv::Range) -> bool {
    let (whole, part) = (span_of(whole), span_of(part));
    whole.start <= part.start && (whole.end.is_empty() || (!part.end.is_empty() && part.end <= whole.end))
}

/// The keys that lie in none of some spans.
fn gaps(mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort_by(|one, other| one.start.cmp(&other.start));
    let (mut gaps, mut rest) = (Vec::new(), Some(Vec::new()));
    for span in spans {
        let start = rest.filter(|start| *start <= span.start).expect("the shards of a volume do not overlap");
        if start < span.start {
            gaps.push(Span::new(start, span.start));
        }
        rest = Some(span.end).filter(|end| !end.is_empty());
    }
    gaps.extend(rest.map(|start| Span::new(start, Vec::new())));
    gaps
}

/// Applying a log takes no timestamps.
struct NoOracle;

type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, String>> + Send + 'a>>;

fn stopped<T: Send + 'static>() -> Answer<'static, T> {
    Box::pin(ready(Err("the node is stopped".to_owned())))
}

impl Oracle for NoOracle {
    fn fresh(&self) -> Timestamp {
        Timestamp::ZERO
    }

    fn timestamp(&self) -> Answer<'_, Timestamp> {
        stopped()
    }

    fn has_reached(&self, _: Timestamp) -> bool {
        false
    }

    fn note(&self, _: Timestamp) {}

    fn reach(&self, _: Timestamp) -> Answer<'_, ()> {
        stopped()
    }

    fn cluster_version(&self) -> ClusterVersion {
        ClusterVersion::OLDEST
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_what_no_span_has() {
        let span = |start: &str, end: &str| Span::new(start, end);
        assert_eq!(gaps(Vec::new()), [span("", "")]);
        assert_eq!(gaps(vec![span("m", ""), span("", "m")]), []);
        assert_eq!(gaps(vec![span("g", "m"), span("c", "e")]), [span("", "c"), span("e", "g"), span("m", "")]);
    }
}
