//! A shard's high-water mark: a snapshot from there on misses no commit in it that anybody can know of, so it needs no oracle.
//!
//! Such a commit is applied here, or its intents are. What earlier leaders committed lies below the timestamp that this one began with.

use proto::{Timestamp, kv};

use crate::{
    intent_resolution::{Acquaintances, Met},
    replica::{Failure, Replica},
    serving::At,
};

/// Intents beyond which asking the oracle is cheaper than asking about their transactions.
const INTENTS_MAX: usize = 1024;

impl Replica {
    pub(crate) async fn find_high_water(&self, header: &kv::Header) -> Result<kv::HighWater, Failure> {
        let at = self.check(header, std::iter::empty())?;
        // The intents come first: one that is resolved meanwhile counts among what is applied.
        let Some(committed) = self.newest_committed_intent().await? else { return Ok(kv::HighWater::default()) };
        Ok(kv::HighWater { ts: self.high_water(at, committed).await?.0, index: 0 })
    }

    /// The mark of what is applied, and of intents that are committed up to a timestamp.
    pub(crate) async fn high_water(&self, at: At, committed: Timestamp) -> Result<Timestamp, Failure> {
        let ts = committed.max(Timestamp(self.shared.latches.applied())).max(self.fresh());
        self.environment.reach(ts).await?;
        self.check_still(at).map(|()| ts)
    }

    /// `None` if some transaction is not committed. It may have validated at a timestamp that only the oracle can exceed.
    async fn newest_committed_intent(&self) -> Result<Option<Timestamp>, Failure> {
        let mut newest = Timestamp::ZERO;
        if self.shared.intents.is_empty() {
            return Ok(Some(newest));
        }
        let keys = self.shared.intents.first_in(&self.range().span.unwrap_or_default(), INTENTS_MAX + 1);
        let is_large = |key: &bytes::Bytes| self.environment.large.contains(proto::table_id(key));
        let Some(keys) = keys.filter(|keys| keys.len() <= INTENTS_MAX && !keys.iter().any(is_large)) else {
            return Ok(None);
        };
        let mut met = Acquaintances::new(Timestamp::MAX);
        for key in keys {
            let Some(intent) = self.intent(&key)? else { continue };
            match met.meet(self, &key, &intent).await? {
                Met::Visible(commit_ts) => newest = newest.max(commit_ts),
                Met::Ignore if self.still_stands(&key, &intent)? => return Ok(None),
                Met::Ignore | Met::Stale => {}
            }
        }
        Ok(Some(newest))
    }
}
