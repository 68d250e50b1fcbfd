//! Logging the failures of a background loop, which are ordinary during an election but must be seen when they persist.

use sql_error::SqlResult;

/// Failures in a row from which they count as persistent. Loops try every second or two, so that outlasts a change of leader.
const PERSISTENT: u64 = 8;

/// How often something has failed since it last succeeded.
#[derive(Debug, Default)]
pub struct FailureStreak(u64);

impl FailureStreak {
    /// Counts a try, and logs its failure: as a warning once it persists, and whenever the streak has doubled since.
    pub fn note<T>(&mut self, what: &str, result: &SqlResult<T>) {
        let warns = self.count(result.is_err());
        match result {
            Err(error) if warns => tracing::warn!(%error, failures = self.0, "{what}"),
            Err(error) => tracing::debug!(%error, "{what}"),
            Ok(_) => {}
        }
    }

    /// Counts a try; answers whether a warning is due.
    pub fn count(&mut self, has_failed: bool) -> bool {
        self.0 = if has_failed { self.0 + 1 } else { 0 };
        self.0 >= PERSISTENT && self.0.is_power_of_two()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unbroken_streak_warns_and_ever_more_rarely() {
        let mut streak = FailureStreak::default();
        let warned: Vec<u32> = (1..=45).filter(|attempt| streak.count(*attempt != 7)).collect();
        assert_eq!(warned, [7 + 8, 7 + 16, 7 + 32]);
    }
}
