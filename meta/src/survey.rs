//! What a full read of a group's replicas has found, and which copies may be given up on that evidence.
//!
//! The scrubber, the repair of volumes and placement all judge by a [`Survey`]. The judgements are pure.
//!
//! # Invariants
//! * A replica that did not answer, or lags, counts for nothing.
//! * A copy is given up only if one that stays was read to its end, and either a majority or every readable copy agrees with it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kv::{Client, ReplicaChecksum};
use proto::ShardId;

/// What became of reading one replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It has caught up and was read to its end, with this checksum.
    Whole(u64),
    /// It has caught up, and a read has failed.
    Unreadable(String),
    /// It is down or lags.
    Missing(String),
}

/// How one replica stands among the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// A majority agrees with it.
    Confirmed,
    /// The group has no such replica.
    Removed,
    /// A majority agrees on something else.
    Outvoted,
    /// Nothing is proved either way, and why not.
    Unconfirmed(String),
}

/// The replicas of one group, read at one position of its log.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The volume that leads.
    pub leader: u64,
    /// By volume.
    pub voters: BTreeMap<u64, Reading>,
    /// By volume.
    pub learners: BTreeMap<u64, Reading>,
    /// Whether the voters are changing, so that a majority of them need not be a quorum.
    pub is_joint: bool,
    /// What was read of all replicas together.
    pub bytes: u64,
}

impl Survey {
    /// Reads every replica of a shard.
    #[boxed::future]
    pub async fn of_shard(client: &Client, shard: ShardId) -> Result<Self, String> {
        let leader = client.shard_at_leader(shard).await.map_err(|error| error.to_string())?;
        let start = leader.range.and_then(|range| range.span).map_or_else(Bytes::new, |span| span.start);
        let replicas = client.check_replicas_at(&start).await.map_err(|error| error.to_string())?;
        if replicas.is_empty() || replicas.iter().any(|replica| replica.shard != shard) {
            return Err("it has changed while it was read".to_owned());
        }
        let mut survey = Self { is_joint: leader.joint, ..Self::default() };
        replicas.into_iter().for_each(|replica| survey.add(replica));
        Ok(survey)
    }

    fn add(&mut self, replica: ReplicaChecksum) {
        let (volume, error) = (replica.node.0, replica.error.unwrap_or_default());
        self.bytes += replica.sum.as_ref().map_or(0, |sum| sum.bytes);
        let reading = match replica.sum {
            Some(sum) => Reading::Whole(sum.checksum),
            None if replica.is_unreadable => Reading::Unreadable(error),
            None => Reading::Missing(error),
        };
        if replica.role == "leader" {
            self.leader = volume;
        }
        let members = if replica.role == "learner" { &mut self.learners } else { &mut self.voters };
        members.insert(volume, reading);
    }

    /// The checksums of those voters that were read to their end.
    fn sums(&self, counts: impl Fn(u64) -> bool) -> Vec<u64> {
        let sum = |(volume, reading): (&u64, &Reading)| match reading {
            Reading::Whole(sum) if counts(*volume) => Some(*sum),
            _ => None,
        };
        self.voters.iter().filter_map(sum).collect()
    }

    /// The checksum among these that a majority of all voters has.
    fn agreed(&self, sums: &[u64]) -> Option<u64> {
        sums.iter().copied().find(|sum| sums.iter().filter(|other| *other == sum).count() * 2 > self.voters.len())
    }

    /// Whether a volume's replica holds what the group does.
    pub fn standing(&self, volume: u64) -> Standing {
        let own = match self.voters.get(&volume).or_else(|| self.learners.get(&volume)) {
            None => return Standing::Removed,
            Some(Reading::Whole(sum)) => *sum,
            Some(Reading::Unreadable(reason) | Reading::Missing(reason)) => {
                return Standing::Unconfirmed(reason.clone());
            }
        };
        let sums = self.sums(|_| true);
        match self.agreed(&sums) {
            Some(agreed) if agreed == own => Standing::Confirmed,
            Some(_) => Standing::Outvoted,
            None if sums.iter().any(|sum| *sum != own) => Standing::Unconfirmed(DISPUTED.to_owned()),
            None => Standing::Unconfirmed("too few of its replicas could be read".to_owned()),
        }
    }

    /// Checks that a good copy is among the voters that stay.
    pub fn check_copies(&self, stays: impl Fn(u64) -> bool) -> Result<(), String> {
        let staying = self.sums(stays);
        let Some(first) = staying.first() else {
            return Err("no other replica is caught up and readable".to_owned());
        };
        // Without a majority, the copy that goes may be the one that would settle a dispute.
        let is_good = self.agreed(&staying).is_some() || self.sums(|_| true).iter().all(|sum| sum == first);
        is_good.then_some(()).ok_or_else(|| DISPUTED.to_owned())
    }

    /// The voters that keep the group going, and hold a good copy, if a volume vanishes at once. Only those count that `work`.
    pub fn sources(&self, volume: u64, works: impl Fn(u64) -> bool) -> Result<BTreeSet<u64>, String> {
        if self.is_joint {
            return Err("its replicas are changing".to_owned());
        }
        let current = self.voters.iter().filter(|(_, reading)| !matches!(reading, Reading::Missing(_)));
        let sources: BTreeSet<u64> = current.map(|(id, _)| *id).filter(|id| *id != volume && works(*id)).collect();
        if sources.len() * 2 <= self.voters.len() {
            return Err("too few other replicas have caught up".to_owned());
        }
        self.check_copies(|id| sources.contains(&id)).map(|()| sources)
    }

    /// A voter to take the lead from one that cannot read its replica, and so cannot bring up another.
    pub(crate) fn readable_leader(&self) -> Option<u64> {
        let Some(Reading::Unreadable(_)) = self.voters.get(&self.leader) else { return None };
        let sums = self.sums(|_| true);
        let good = self
            .agreed(&sums)
            .or_else(|| sums.iter().copied().min().filter(|min| sums.iter().all(|sum| sum == min)))?;
        self.voters.iter().find(|(_, reading)| **reading == Reading::Whole(good)).map(|(volume, _)| *volume)
    }
}

const DISPUTED: &str = "its replicas differ, and no majority agrees";

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for each voter from 1 on: its content, `!` if it is unreadable, `-` if it is down or lags. The first one leads.
    fn survey(replicas: &str) -> Survey {
        let reading = |letter| match letter {
            '!' => Reading::Unreadable("corrupt".to_owned()),
            '-' => Reading::Missing("down".to_owned()),
            content => Reading::Whole(u64::from(content)),
        };
        Survey { leader: 1, voters: (1..).zip(replicas.chars().map(reading)).collect(), ..Survey::default() }
    }

    #[test]
    fn a_volume_is_spared_only_beside_a_current_majority_with_a_good_copy() {
        let is_spared = |replicas| survey(replicas).sources(1, |_| true).is_ok();
        for replicas in ["aaa", "!aa", "-aa", "baa", "a!a", "!!a", "bbaaa", "a-aaa"] {
            assert!(is_spared(replicas), "{replicas}");
        }
        for replicas in ["a", "aa", "aa-", "a!-", "a!!", "aba", "-ab", "b!a", "a--aa", "abbaa"] {
            assert!(!is_spared(replicas), "{replicas}");
        }
        assert!(survey("aaa").sources(1, |id| id != 3).is_err());
        assert!(Survey { is_joint: true, ..survey("aaa") }.sources(1, |_| true).is_err());
    }

    #[test]
    fn a_replica_moves_away_only_if_a_good_copy_stays() {
        let may_move = |replicas| survey(replicas).check_copies(|id| id != 1).is_ok();
        assert_eq!(["aa", "aa-", "baa", "a!-", "ab-", "aba"].map(may_move), [true, true, true, false, false, false]);
    }

    #[test]
    fn only_a_majority_confirms_or_outvotes() {
        let standing = |replicas| survey(replicas).standing(1);
        assert_eq!(["a", "aa-", "aab"].map(standing), [const { Standing::Confirmed }; 3]);
        assert_eq!((standing("baa"), survey("aaa").standing(4)), (Standing::Outvoted, Standing::Removed));
        for replicas in ["a--", "a!!", "ab-", "abc", "!aa", "-aa"] {
            assert!(matches!(standing(replicas), Standing::Unconfirmed(_)), "{replicas}");
        }
    }

    #[test]
    fn an_unreadable_leader_makes_way_for_an_undisputed_copy() {
        let leaders = ["!-a", "!baaa", "!ab", "!!-", "aaa"].map(|replicas| survey(replicas).readable_leader());
        assert_eq!(leaders, [Some(3), Some(3), None, None, None]);
    }
}
