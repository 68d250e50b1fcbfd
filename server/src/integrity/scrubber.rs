//! The scrubber of a volume: reads its files for their checksums, and compares its replicas with the others.
//!
//! A pass is clean only if every file was read and a majority has confirmed every replica. Only a clean pass ends the damage.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    fs,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use meta::{Clock, Standing, Survey};
use proto::ShardId;
use storage::blocking;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    DamageReporter, is_damage,
    replacement::{damage_event, public_reason},
};
use crate::{StorageConfig, Volume, clock::SystemClock, directory::write_whole};

/// When the last clean pass has ended, in milliseconds since the Unix epoch; 0 after a finding.
pub(super) const STAMP_FILE: &str = "SCRUBBED";

/// Between looks at whether a pass is due.
const TICK: Duration = Duration::from_secs(1);
/// Until the first pass of a volume, and after a pass that was not clean, unless the interval is shorter.
const SOON: Duration = Duration::from_secs(3600);
/// After a pass that a failed read has caused, the next such pass waits so many times as long as it took. The read may have been
/// another volume's.
const ALARM_REST: u32 = 20;
/// Rounds over the shards that are not confirmed yet, a tick apart: a split, a move or an election is over by then.
const COMPARISON_ROUNDS: u32 = 3;
/// Files and shards of one pass that get an event each. The events of a cluster are few, and the log names all.
const NAMED_MAX: usize = 10;

/// What is damaged.
type Finding<T = ()> = Result<T, String>;

/// What a pass could not check for another reason than damage, such as an I/O error or too few live replicas.
#[derive(Default)]
struct Unchecked {
    named: Vec<String>,
    more: usize,
}

impl Unchecked {
    fn note(&mut self, what: impl Display, reason: impl Display) {
        let text = format!("{what} was not checked: {reason}");
        tracing::error!("{text}");
        if self.named.len() < NAMED_MAX {
            self.named.push(text);
        } else {
            self.more += 1;
        }
    }

    fn judge<T: Default, E: Display>(
        &mut self,
        what: impl Display,
        outcome: Result<T, E>,
        sqlstate: fn(&E) -> &'static str,
    ) -> Finding<T> {
        outcome.or_else(|error| {
            if is_damage(sqlstate(&error)) {
                return Err(error.to_string());
            }
            self.note(what, error);
            Ok(T::default())
        })
    }
}

/// Scrubs a volume until it is damaged and has a successor.
pub(crate) async fn scrub(volume: Arc<Volume>, config: StorageConfig, verifying: Arc<Notify>) {
    let (repairs, soon) = (config.repairs, config.scrub_interval.map_or(SOON, |interval| interval.min(SOON)));
    let mut scrubber = Scrubber { volume: &volume, config, corruptions: 0, rests_until: Instant::now() };
    loop {
        let reason = tokio::select! {
            reason = scrubber.until_damaged(soon) => reason,
            failure = volume.failed() => match is_damage(failure.sqlstate()) {
                true => failure.to_string(),
                false => std::future::pending().await,
            },
        };
        scrubber.stamp(true);
        // A task of its own, since a pass blocks this one.
        let reporting = tokio::spawn(DamageReporter::of(&volume).report(reason, repairs, Arc::clone(&verifying)));
        tokio::select! {
            Ok(()) = AbortOnDropHandle::new(reporting) => return,
            () = scrubber.until_sound(soon) => tracing::info!(volume = volume.id(), "the damaged files are no longer in use"),
        }
    }
}

struct Scrubber<'v> {
    volume: &'v Volume,
    config: StorageConfig,
    /// Failed reads of the process that a pass has looked into.
    corruptions: u64,
    rests_until: Instant,
}

impl Scrubber<'_> {
    fn stamped_ms(&self) -> Option<u64> {
        fs::read_to_string(self.volume.disk().directory.join(STAMP_FILE)).ok()?.trim().parse().ok()
    }

    async fn until_damaged(&mut self, soon: Duration) -> String {
        if self.stamped_ms() == Some(0)
            && let Err(reason) = self.settle_earlier_finding(soon).await
        {
            return reason;
        }
        let age =
            self.stamped_ms().map(|at_ms| Duration::from_millis(SystemClock::new().now_ms().saturating_sub(at_ms)));
        let mut pause = self.config.scrub_interval.map(|interval| age.map_or(soon, |age| interval.saturating_sub(age)));
        loop {
            self.rest(pause).await;
            pause = match self.pass().await {
                Ok(true) => self.config.scrub_interval,
                Ok(false) => Some(soon),
                Err(reason) => return reason,
            };
        }
    }

    /// Waits for so long, or for ever, unless a read meets damage.
    async fn rest(&self, pause: Option<Duration>) {
        let since = Instant::now();
        while pause.is_none_or(|pause| since.elapsed() < pause) && !self.is_alarmed() {
            sleep(TICK).await;
        }
    }

    /// A restart does not end the damage. The volume counts as damaged until a pass is clean, and is given up only if one finds
    /// the damage again.
    async fn settle_earlier_finding(&mut self, pause: Duration) -> Finding {
        self.volume.disk().is_damaged.store(true, Ordering::Relaxed);
        let mut reporting = None;
        while !self.pass().await? {
            reporting.get_or_insert_with(|| {
                let reason = "damage was found before the last start, and no pass has been clean since".to_owned();
                AbortOnDropHandle::new(tokio::spawn(DamageReporter::of(self.volume).report(
                    reason,
                    false,
                    Arc::default(),
                )))
            });
            self.rest(Some(pause)).await;
        }
        Ok(())
    }

    async fn until_sound(&mut self, pause: Duration) {
        loop {
            sleep(pause).await;
            if self.volume.failure().is_none() && self.pass().await == Ok(true) {
                return;
            }
        }
    }

    /// Whether a read has met damage, which is then looked for at full speed.
    fn is_alarmed(&self) -> bool {
        engines::corruptions_met() != self.corruptions && Instant::now() >= self.rests_until
    }

    /// Answers whether the pass was clean.
    async fn pass(&mut self) -> Finding<bool> {
        let (began, mut unchecked) = (Instant::now(), Unchecked::default());
        let checked = self.check(&mut unchecked).await;
        self.record(&unchecked).await;
        checked?;
        if !unchecked.named.is_empty() {
            return Ok(false);
        }
        tracing::info!(
            volume = self.volume.id(),
            seconds = began.elapsed().as_secs(),
            "the scrubber has found no damage"
        );
        self.stamp(false);
        Ok(true)
    }

    async fn check(&mut self, unchecked: &mut Unchecked) -> Finding {
        let (began, corruptions) = (Instant::now(), engines::corruptions_met());
        self.verify_files(unchecked).await?;
        if std::mem::replace(&mut self.corruptions, corruptions) != corruptions {
            self.rests_until = Instant::now() + began.elapsed() * ALARM_REST + TICK;
        }
        self.compare_replicas(unchecked).await
    }

    async fn verify_files(&self, unchecked: &mut Unchecked) -> Finding {
        let (engine, log) = (&self.volume.disk().engine, self.volume.raft().shared_log());
        for file in unchecked.judge("the engine", engine.files(), storage::Error::sqlstate)? {
            let name = format!("the file {}", file.display());
            unchecked.judge(name, blocking(|| engine.verify(&file)), storage::Error::sqlstate)?;
            self.pace(file.metadata().map_or(0, |file| file.len())).await;
        }
        for segment in log.segments() {
            let name = format!("segment {segment} of the Raft log");
            self.pace(unchecked.judge(name, blocking(|| log.verify(segment)), raft::log::LogError::sqlstate)?).await;
        }
        Ok(())
    }

    /// The shards that have a replica here and another one elsewhere.
    fn replicated_shards(&self) -> impl Iterator<Item = u64> {
        self.volume.node().descriptors().into_iter().filter(|range| range.replicas.len() > 1).map(|range| range.shard)
    }

    /// Each volume judges only itself, so it is never given up on the word of another.
    async fn compare_replicas(&self, unchecked: &mut Unchecked) -> Finding {
        let mut open: BTreeMap<u64, String> = self.replicated_shards().map(|shard| (shard, String::new())).collect();
        for round in 0..COMPARISON_ROUNDS {
            if round > 0 && !open.is_empty() {
                sleep(TICK).await;
            }
            for shard in std::mem::take(&mut open).into_keys() {
                match self.compare(shard).await {
                    Standing::Confirmed | Standing::Removed => {}
                    Standing::Outvoted => {
                        return Err(format!("its replica of shard {shard} differs from the majority"));
                    }
                    Standing::Unconfirmed(reason) => drop(open.insert(shard, reason)),
                }
            }
            let present: BTreeSet<u64> = self.replicated_shards().collect();
            open.retain(|shard, _| present.contains(shard));
        }
        open.into_iter().for_each(|(shard, reason)| unchecked.note(format_args!("shard {shard}"), reason));
        Ok(())
    }

    async fn compare(&self, shard: u64) -> Standing {
        match Survey::of_shard(self.volume.client(), ShardId(shard)).await {
            Ok(survey) => {
                self.pace(survey.bytes).await;
                survey.standing(self.volume.id())
            }
            Err(reason) => Standing::Unconfirmed(reason),
        }
    }

    /// Makes events of what needs an operator, and is no ground for a rebuild.
    async fn record(&self, Unchecked { named, more }: &Unchecked) {
        let rest =
            (*more > 0).then(|| format!("{more} more files or shards were not checked; the node's log names them"));
        for reason in named.iter().chain(&rest) {
            let public = public_reason(reason, &self.volume.disk().directory);
            if let Err(error) = self.volume.meta().put_event(damage_event(self.volume.id(), &public)).await {
                return tracing::warn!(%error, "could not record what the scrubber has left unchecked");
            }
        }
    }

    async fn pace(&self, bytes: u64) {
        let until = Instant::now() + Duration::from_secs_f64(bytes as f64 / self.config.scrub_bytes_per_second as f64);
        while Instant::now() < until && !self.is_alarmed() {
            tokio::time::sleep_until(until.min(Instant::now() + TICK)).await;
        }
    }

    /// Notes how a pass has ended.
    fn stamp(&self, is_damaged: bool) {
        self.volume.disk().is_damaged.store(is_damaged, Ordering::Relaxed);
        let at_ms = if is_damaged { 0 } else { SystemClock::new().now_ms() };
        if let Err(error) = blocking(|| write_whole(&self.volume.disk().directory, STAMP_FILE, &format!("{at_ms}\n"))) {
            tracing::debug!(%error, "could not note when the volume was scrubbed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_unchecked_files_are_named_and_the_others_counted() {
        let mut unchecked = Unchecked::default();
        for file in 0..NAMED_MAX + 3 {
            let failure = storage::Error::Engine("too many open files".to_owned());
            assert_eq!(unchecked.judge(file, Err::<(), _>(failure), storage::Error::sqlstate), Ok(()));
        }
        assert_eq!((unchecked.named.len(), unchecked.more), (NAMED_MAX, 3));
        assert!(unchecked.named[1].starts_with("1 was not checked: "), "{}", unchecked.named[1]);
        let damage = storage::Error::Corrupt("a checksum".to_owned());
        assert!(unchecked.judge(0, Err::<(), _>(damage), storage::Error::sqlstate).is_err());
    }
}
