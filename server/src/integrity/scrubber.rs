//! The scrubber of a volume: reads its files for their checksums, and compares its replicas with the others.

use std::{
    fmt::Display,
    fs,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use kv::ReplicaChecksum;
use meta::Clock;
use proto::NodeId;
use storage::blocking;
use tokio::time::{Instant, sleep};

use super::{
    DamageReporter, is_damage,
    replacement::{damage_event, public_reason},
};
use crate::{StorageConfig, Volume, clock::SystemClock, directory::write_whole};

/// When the last pass has ended without a finding, in milliseconds since the Unix epoch; 0 after a finding.
const STAMP_FILE: &str = "SCRUBBED";

/// Between looks at whether a pass is due.
const TICK: Duration = Duration::from_secs(1);
/// Until the first pass of a volume, and between passes of a damaged or unreadable one, unless the interval is shorter.
const SOON: Duration = Duration::from_secs(3600);
/// After a pass that a failed read has caused, the next such pass waits so many times as long as it took. The read may have been
/// another volume's.
const ALARM_REST: u32 = 20;

/// What is damaged.
type Finding<T = ()> = Result<T, String>;

/// What a pass without a finding has left unchecked: the last error that was no damage, such as too many open files.
#[derive(Default)]
struct Unread(Option<String>);

impl Unread {
    fn judge<T: Default, E: Display>(&mut self, outcome: Result<T, E>, sqlstate: fn(&E) -> &'static str) -> Finding<T> {
        outcome.or_else(|error| {
            if is_damage(sqlstate(&error)) {
                return Err(error.to_string());
            }
            self.0 = Some(error.to_string());
            Ok(T::default())
        })
    }
}

/// Scrubs a volume until it is damaged and has a successor.
pub(crate) async fn scrub(volume: Arc<Volume>, config: StorageConfig) {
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
        let reporting = tokio::spawn(DamageReporter::of(&volume).report(reason, repairs));
        tokio::select! {
            Ok(()) = tokio_util::task::AbortOnDropHandle::new(reporting) => return,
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
    async fn until_damaged(&mut self, soon: Duration) -> String {
        let stamp = fs::read_to_string(self.volume.disk().directory.join(STAMP_FILE))
            .ok()
            .and_then(|text| text.trim().parse().ok());
        let age = stamp.map(|at_ms| Duration::from_millis(SystemClock::new().now_ms().saturating_sub(at_ms)));
        let mut pause = self.config.scrub_interval.map(|interval| age.map_or(soon, |age| interval.saturating_sub(age)));
        loop {
            let since = Instant::now();
            while pause.is_none_or(|pause| since.elapsed() < pause) && !self.is_alarmed() {
                sleep(TICK).await;
            }
            pause = match self.pass().await {
                Ok(Unread(None)) => self.config.scrub_interval,
                Ok(Unread(Some(_))) => Some(soon),
                Err(reason) => return reason,
            };
        }
    }

    async fn until_sound(&mut self, pause: Duration) {
        loop {
            sleep(pause).await;
            if self.volume.failure().is_none() && matches!(self.pass().await, Ok(Unread(None))) {
                return;
            }
        }
    }

    /// Whether a read has met damage, which is then looked for at full speed.
    fn is_alarmed(&self) -> bool {
        engines::corruptions_met() != self.corruptions && Instant::now() >= self.rests_until
    }

    async fn pass(&mut self) -> Finding<Unread> {
        let (began, corruptions) = (Instant::now(), engines::corruptions_met());
        let unread = self.verify_files().await?;
        if std::mem::replace(&mut self.corruptions, corruptions) != corruptions {
            self.rests_until = Instant::now() + began.elapsed() * ALARM_REST + TICK;
        }
        self.compare_replicas().await?;
        if let Unread(Some(error)) = &unread {
            self.record(&format!("a file was not checked: {error}")).await;
            return Ok(unread);
        }
        tracing::info!(
            volume = self.volume.id(),
            seconds = began.elapsed().as_secs(),
            "the scrubber has found no damage"
        );
        self.stamp(false);
        Ok(unread)
    }

    async fn verify_files(&self) -> Finding<Unread> {
        let mut unread = Unread::default();
        let (engine, log) = (&self.volume.disk().engine, self.volume.raft().shared_log());
        for file in unread.judge(engine.files(), storage::Error::sqlstate)? {
            unread.judge(blocking(|| engine.verify(&file)), storage::Error::sqlstate)?;
            self.pace(file.metadata().map_or(0, |file| file.len())).await;
        }
        for segment in log.segments() {
            self.pace(unread.judge(blocking(|| log.verify(segment)), raft::log::LogError::sqlstate)?).await;
        }
        Ok(unread)
    }

    /// Each volume judges only itself, so it is never given up on the word of another.
    async fn compare_replicas(&self) -> Finding {
        let own = self.volume.id();
        for range in self.volume.node().descriptors().into_iter().filter(|range| range.replicas.len() > 1) {
            let (shard, start) = (range.shard, range.start);
            let replicas = self.volume.client().check_replicas_at(&start).await.unwrap_or_else(|error| {
                tracing::warn!(shard, %error, "the scrubber could not compare the replicas of a shard");
                Vec::new()
            });
            match verdict(&replicas, NodeId(own)) {
                Verdict::NoObjection => {}
                Verdict::Outvoted => return Err(format!("its replica of shard {shard} differs from the majority")),
                Verdict::NoMajority => {
                    self.record(&format!("the replicas of shard {shard} differ, and no majority agrees")).await;
                }
            }
            self.pace(replicas.iter().flat_map(|replica| &replica.sum).map(|sum| sum.bytes).sum()).await;
        }
        Ok(())
    }

    /// Reports what needs an operator, and is no ground for a rebuild.
    async fn record(&self, reason: &str) {
        let public = public_reason(reason, &self.volume.disk().directory);
        let recorded = self.volume.meta().put_event(damage_event(self.volume.id(), &public)).await;
        tracing::error!(volume = self.volume.id(), is_recorded = recorded.is_ok(), "{reason}");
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

enum Verdict {
    NoObjection,
    Outvoted,
    NoMajority,
}

fn verdict(replicas: &[ReplicaChecksum], own: NodeId) -> Verdict {
    let sum = |replica: &ReplicaChecksum| replica.sum.as_ref().map(|sum| sum.checksum);
    let Some(own) = replicas.iter().find(|replica| replica.node == own).and_then(sum) else {
        return Verdict::NoObjection;
    };
    let votes: Vec<Option<u64>> = replicas.iter().filter(|replica| replica.role != "learner").map(sum).collect();
    let has_majority = |sum: &&u64| votes.iter().flatten().filter(|other| other == sum).count() * 2 > votes.len();
    match votes.iter().flatten().find(has_majority) {
        Some(agreed) if *agreed != own => Verdict::Outvoted,
        None if votes.iter().flatten().any(|other| *other != own) => Verdict::NoMajority,
        _ => Verdict::NoObjection,
    }
}
