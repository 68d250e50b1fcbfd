//! What happens at a boundary, and to whom.

use sim::Mishap;

/// The node of the first transaction's session, which leads nothing.
pub(crate) const SESSION: u64 = 1;
/// It leads every shard.
pub(crate) const LEADER: u64 = 2;
pub(crate) const ORACLE: u64 = 3;

const TWO_DAYS_MS: i64 = 2 * 86_400_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    At(u64, Mishap),
    /// The rows of each table get a new shard.
    Split,
    /// Such shards are merged into their left neighbours.
    Merge,
    /// The shards and the meta group swap their leaders.
    Move,
}

pub(crate) const FAULTS: [Fault; 13] = [
    Fault::At(LEADER, Mishap::Crash),
    Fault::At(LEADER, Mishap::Stop),
    Fault::At(LEADER, Mishap::Partition),
    Fault::At(SESSION, Mishap::Crash),
    Fault::At(SESSION, Mishap::Stop),
    Fault::At(SESSION, Mishap::Partition),
    Fault::At(ORACLE, Mishap::Crash),
    Fault::At(ORACLE, Mishap::Stop),
    Fault::At(ORACLE, Mishap::Partition),
    Fault::At(ORACLE, Mishap::Leap(TWO_DAYS_MS)),
    Fault::Split,
    Fault::Merge,
    Fault::Move,
];

impl Fault {
    /// Whether it must abort nobody.
    pub(crate) fn is_planned(self) -> bool {
        !matches!(self, Self::At(SESSION, _) | Self::At(_, Mishap::Crash | Mishap::Partition))
    }

    /// The node of the second transaction's session, which is spared.
    pub(crate) fn bystander(fault: Option<Self>) -> u64 {
        if matches!(fault, Some(Self::At(ORACLE, _))) { LEADER } else { ORACLE }
    }
}
