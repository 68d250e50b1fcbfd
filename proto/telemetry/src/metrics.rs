//! The latency histograms of a process. Labels have fixed values, so recording looks nothing up and the series are bounded.

use std::fmt;

use prometheus_client::{collector::Collector, encoding::DescriptorEncoder, metrics::MetricType};

use crate::Histogram;

/// Declares the values of a label, each with a histogram.
macro_rules! labelled {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant,)*
        }

        impl $name {
            const LABELS: &[&str] = &[$($text,)*];

            pub fn label(self) -> &'static str {
                Self::LABELS[self as usize]
            }

            pub fn histogram(self) -> &'static Histogram {
                &Self::histograms()[self as usize]
            }

            pub fn histograms() -> &'static [Histogram] {
                static ALL: [Histogram; $name::LABELS.len()] = [const { Histogram::new() }; $name::LABELS.len()];
                &ALL
            }
        }
    };
}

labelled! {
    /// A client's statement, until its last row is sent.
    StatementKind {
        Select = "select",
        Insert = "insert",
        Update = "update",
        Delete = "delete",
        Copy = "copy",
        Ddl = "ddl",
        Transaction = "transaction",
        Other = "other",
    }
}

labelled! {
    /// A commit that writes, at its coordinator.
    CommitKind {
        OnePhase = "one_phase",
        Distributed = "distributed",
    }
}

labelled! {
    /// A wait in a shard leader's lock table.
    LockKind {
        Row = "row",
        Table = "table",
    }
}

labelled! {
    /// A job that has succeeded.
    JobKind {
        Split = "split",
        Merge = "merge",
        MoveReplica = "move_replica",
        MoveLeader = "move_leader",
        Backup = "backup",
        Restore = "restore",
    }
}

pub static RAFT_PROPOSALS: Histogram = Histogram::new();
pub static RAFT_LOG_SYNCS: Histogram = Histogram::new();
pub static STORAGE_WRITES: Histogram = Histogram::new();

/// All of them, for a registry.
#[derive(Debug)]
pub struct Latencies;

impl Collector for Latencies {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, help, labels, histograms) in [
            ("statement_seconds", "Duration of statements", StatementKind::LABELS, StatementKind::histograms()),
            ("commit_seconds", "Duration of commits that write", CommitKind::LABELS, CommitKind::histograms()),
            ("lock_wait_seconds", "Duration of waits for locks", LockKind::LABELS, LockKind::histograms()),
            ("job_seconds", "Duration of jobs that succeeded", JobKind::LABELS, JobKind::histograms()),
        ] {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Histogram)?;
            for (label, histogram) in labels.iter().zip(histograms) {
                histogram.encode(family.encode_family(&[("kind", *label)])?)?;
            }
        }
        for (name, help, histogram) in [
            ("raft_proposal_seconds", "Time from proposing a command until it is applied", &RAFT_PROPOSALS),
            ("raft_log_sync_seconds", "Duration of writing and syncing the Raft log", &RAFT_LOG_SYNCS),
            ("storage_write_seconds", "Duration of writes to the storage engine", &STORAGE_WRITES),
        ] {
            histogram.encode(encoder.encode_descriptor(name, help, None, MetricType::Histogram)?)?;
        }
        Ok(())
    }
}
