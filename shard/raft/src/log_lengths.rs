//! What a host remembers of the other nodes' logs, to tell a node that has come back with an older copy of its files.
//!
//! Such a node cannot know by itself. Each heartbeat says how long the sender's log is, and how long it was when the process opened
//! it. A process that opened a shorter log than an earlier one had synced gets no support, and is told why.
//!
//! Does not: outlive the process that remembers.

use std::collections::HashMap;

use parking_lot::Mutex;
use proto::raft::Heartbeat;

/// By node: the process that was heard last, and the length of its log.
#[derive(Default)]
pub(crate) struct LogLengths(Mutex<HashMap<u64, (u64, u64)>>);

impl LogLengths {
    /// Takes note of a heartbeat. Fails with the length that the sender's log must have had, if it has lost records.
    pub(crate) fn hear(&self, node: u64, heartbeat: &Heartbeat) -> Result<(), u64> {
        // From an older binary, or from a log that keeps no extent.
        if heartbeat.log_length == 0 {
            return Ok(());
        }
        let mut lengths = self.0.lock();
        let (process, length) = lengths.entry(node).or_default();
        if *process != heartbeat.incarnation && heartbeat.log_length_at_start < *length {
            return Err(*length);
        }
        (*process, *length) = (heartbeat.incarnation, heartbeat.log_length.max(*length));
        Ok(())
    }

    /// 0 for a node that has not said.
    pub(crate) fn of(&self, node: u64) -> u64 {
        self.0.lock().get(&node).map_or(0, |(_, length)| *length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_must_begin_where_the_one_before_it_ended() {
        let lengths = LogLengths::default();
        let hear = |incarnation, log_length_at_start, log_length| {
            lengths.hear(2, &Heartbeat { sent_ns: 0, incarnation, log_length_at_start, log_length })
        };
        assert_eq!([hear(7, 10, 50), hear(7, 10, 40)], [Ok(()); 2], "heartbeats may overtake each other");
        assert_eq!([hear(8, 10, 12), hear(8, 10, 90)], [Err(50); 2], "growing does not bring back what was lost");
        assert_eq!([hear(9, 50, 60), hear(5, 0, 0)], [Ok(()); 2]);
        assert_eq!([lengths.of(2), lengths.of(3)], [60, 0]);
    }
}
