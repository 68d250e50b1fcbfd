//! How much history the cluster keeps: `history_retention`, and protected timestamps.
//!
//! A protected timestamp is a setting of the meta group, and each node reports no safe point above it. It holds history for a
//! reader that comes later, but proves nothing: it expires, and can be released. So that reader still [pins](Client::pin_past) its
//! timestamp, which fails if the history is gone.

use std::sync::atomic::Ordering;

use proto::{Timestamp, meta::Setting};

use crate::{Client, Result, SnapshotPin};

/// How far behind the present the safe point stays at least: a snapshot being taken is never below it, nor is a decision that is
/// still being asked for (`retry`), whose record must not be swept.
const RETENTION_MIN_S: u64 = 30;
const RETENTION: &str = "history_retention";

/// The setting that bounds how far back a protected timestamp holds history, and its default: a daily backup has an hour to spare.
const PROTECTED_MAX: (&str, u64) = ("protected_history_max", 25 * 3600);

/// What the names of those settings begin with. No parameter's name has a colon.
const PREFIX: &str = "protected:";

/// A timestamp from which on history is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    /// Says who needs it.
    pub name: String,
    pub timestamp: Timestamp,
    /// It is older than `protected_history_max`, and holds nothing any more.
    pub is_expired: bool,
}

fn seconds_back(settings: &[Setting], (name, default): (&str, u64), now: Timestamp) -> Timestamp {
    let set = settings.iter().find(|setting| setting.name == name);
    let seconds = set.and_then(|setting| setting.value.as_ref()?.parse().ok()).unwrap_or(default);
    Timestamp::from_millis(now.millis().saturating_sub(seconds.max(RETENTION_MIN_S).saturating_mul(1000)))
}

fn protections(settings: &[Setting], now: Timestamp) -> impl Iterator<Item = Protection> {
    let bound = seconds_back(settings, PROTECTED_MAX, now);
    settings.iter().filter_map(move |setting| {
        let name = setting.name.strip_prefix(PREFIX)?.to_owned();
        let timestamp = Timestamp(setting.value.as_ref()?.parse().ok()?);
        Some(Protection { name, timestamp, is_expired: timestamp < bound })
    })
}

/// The oldest timestamp that the settings ask for.
fn oldest_kept(settings: &[Setting], now: Timestamp) -> Timestamp {
    let valid = protections(settings, now).filter(|protection| !protection.is_expired);
    valid.map(|protection| protection.timestamp).fold(seconds_back(settings, (RETENTION, 0), now), Timestamp::min)
}

impl Client {
    /// Tells meta the oldest timestamp this process still needs and answers that of the whole cluster.
    #[boxed::future]
    pub async fn report_safe_point(&self) -> Result<Timestamp> {
        let at = tokio::time::Instant::now();
        let now = self.timestamp().await?;
        // Pins before settings: whoever protects a timestamp keeps it pinned until the setting is stored.
        let pinned = self.oldest_snapshot();
        let kept = oldest_kept(&self.meta().cluster().settings().await?, now);
        let needed = [pinned, self.oldest_snapshot()].into_iter().flatten().fold(kept, Timestamp::min);
        let safe = self.meta().raise_safe_point(needed).await?;
        self.inner.snapshots.reported((at, now), tokio::time::Instant::now());
        self.inner.past.history_ms.store(now.millis() - kept.millis(), Ordering::Relaxed);
        self.inner.past.safe_point.fetch_max(safe.0, Ordering::Relaxed);
        Ok(safe)
    }

    /// The cluster's safe point when this node last reported.
    pub fn known_safe_point(&self) -> Timestamp {
        Timestamp(self.inner.past.safe_point.load(Ordering::Relaxed))
    }

    /// How far back the retention and the protected timestamps reached when this node last reported.
    pub fn history_seconds(&self) -> u64 {
        self.inner.past.history_ms.load(Ordering::Relaxed) / 1000
    }

    /// Pins a timestamp that is not in the future. Fails with 55000 if what was there then may be gone.
    #[boxed::future]
    pub async fn pin_past(&self, timestamp: Timestamp) -> Result<SnapshotPin> {
        let pin = SnapshotPin::new(self.clone(), timestamp);
        self.check_kept(timestamp, self.timestamp().await?).await?;
        Ok(pin)
    }

    /// Keeps the history from a pinned timestamp on, beyond the pin. It replaces the protection of the same name.
    #[boxed::future]
    pub async fn protect(&self, name: &str, pin: &SnapshotPin) -> Result<()> {
        let value = Some(pin.timestamp().0.to_string());
        self.meta().cluster().put_setting(Setting { name: format!("{PREFIX}{name}"), value }).await
    }

    /// Removes a protected timestamp, if there is one.
    #[boxed::future]
    pub async fn release_protection(&self, name: &str) -> Result<()> {
        self.meta().cluster().put_setting(Setting { name: format!("{PREFIX}{name}"), value: None }).await
    }

    /// Every protected timestamp.
    #[boxed::future]
    pub async fn protections(&self) -> Result<Vec<Protection>> {
        let (settings, now) = (self.meta().cluster().settings().await?, self.timestamp().await?);
        Ok(protections(&settings, now).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept_seconds(settings: &[(&str, u64)]) -> u64 {
        let setting = |(name, value): &(&str, u64)| Setting { name: (*name).into(), value: Some(value.to_string()) };
        let settings: Vec<_> = settings.iter().map(setting).collect();
        1_000_000 - oldest_kept(&settings, Timestamp::from_millis(1_000_000_000)).millis() / 1000
    }

    #[test]
    fn the_oldest_protection_counts_until_it_expires() {
        let ago = |seconds: u64| Timestamp::from_millis((1_000_000 - seconds) * 1000).0;
        assert_eq!(kept_seconds(&[]), 30);
        assert_eq!(kept_seconds(&[(RETENTION, 600), ("protected:a", ago(100))]), 600);
        let both = [("protected:a", ago(100)), ("protected:b", ago(5000))];
        assert_eq!(kept_seconds(&both), 5000);
        assert_eq!(kept_seconds(&[both[0], both[1], (PROTECTED_MAX.0, 3600)]), 100);
    }
}
