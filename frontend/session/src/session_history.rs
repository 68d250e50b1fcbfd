//! What the active sessions of this node ran and waited for, sampled once a second, for `sharddb.session_history`.
//!
//! Samples that agree in all but their session are summed for each interval, and an interval keeps only its largest groups in
//! full. So the memory is bounded, and no flood of sessions or statements can shorten the history.

use std::collections::{HashMap, VecDeque};

use access::clock::micros_now;
use parking_lot::Mutex;
use proto::kv::{SessionGroup, SessionInterval, SessionReport};

use crate::{Engine, fan_out::attach_waits, load_history::TIERS};

/// Sessions that one sample looks at. If more are active, each of those stands for several.
const SAMPLED_MAX: usize = 256;
/// Groups of an ended interval that keep their statement, and further ones that keep their role and database.
const GROUPS_MAX: usize = 32;
/// Groups from which the running interval is cut down too. The slack lets a group that comes late grow into the largest ones.
const OPEN_GROUPS_MAX: usize = 16 * GROUPS_MAX;
/// Bytes kept of a statement. A node's history is below 10 MB, and is sent in one message.
const QUERY_BYTES_MAX: usize = 400;

/// The intervals in which a session of this node was active.
#[derive(Debug, Default)]
pub struct SessionHistory(Mutex<[VecDeque<SessionInterval>; TIERS.len()]>);

impl SessionHistory {
    /// Records what the sessions of a node do now, which is `second` since 1970.
    #[boxed::future]
    pub async fn sample(engine: &Engine, second: u64) {
        let mut active = engine.sessions().all();
        active.retain(|session| session.is_active());
        let weight = active.len().div_ceil(SAMPLED_MAX).max(1);
        let chosen = active.iter().skip((second % weight as u64) as usize).step_by(weight);
        let mut reports: Vec<SessionReport> = chosen.map(|session| session.report()).collect();
        reports.retain(|report| report.state == "active");
        if !reports.is_empty() {
            attach_waits(&mut reports, engine.client().lock_waits().await, &HashMap::new());
        }
        let groups: Vec<SessionGroup> = reports.iter().map(|report| group_of(report, weight as u64)).collect();
        engine.session_history().record(second, &groups);
    }

    fn record(&self, second: u64, sample: &[SessionGroup]) {
        for (kept, (seconds, retention)) in self.0.lock().iter_mut().zip(TIERS) {
            let end = second.next_multiple_of(seconds);
            let begun = kept.pop_back_if(|last| last.end == end);
            // Later ones are from before the clock was set back.
            kept.retain(|earlier| earlier.end < end && earlier.end + retention > end);
            if let Some(ended) = kept.back_mut().filter(|_| begun.is_none()) {
                cut_down(&mut ended.groups);
            }
            let mut interval = begun.unwrap_or_else(|| SessionInterval { end, seconds, groups: Vec::new() });
            sample.iter().for_each(|group| add(&mut interval.groups, group));
            if interval.groups.len() > OPEN_GROUPS_MAX {
                cut_down(&mut interval.groups);
            }
            if !interval.groups.is_empty() {
                kept.push_back(interval);
            }
        }
    }

    /// The intervals that have ended.
    pub(crate) fn own(&self) -> Vec<SessionInterval> {
        self.ended_before((micros_now() / 1_000_000).unsigned_abs())
    }

    fn ended_before(&self, second: u64) -> Vec<SessionInterval> {
        let mut ended: Vec<SessionInterval> =
            self.0.lock().iter().flatten().filter(|interval| interval.end < second).cloned().collect();
        ended.iter_mut().for_each(|interval| cut_down(&mut interval.groups));
        ended
    }
}

fn group_of(session: &SessionReport, samples: u64) -> SessionGroup {
    let (wait_event_type, wait_event) = pg_catalog::wait_event(session).unwrap_or_default();
    let query = parser::redact(&session.query);
    SessionGroup {
        database: session.database,
        role: session.role,
        application_name: session.application_name.clone(),
        wait_event_type: wait_event_type.to_owned(),
        wait_event: wait_event.to_owned(),
        query: query[..query.floor_char_boundary(QUERY_BYTES_MAX)].to_owned(),
        pid: session.pid,
        samples,
    }
}

fn add(groups: &mut Vec<SessionGroup>, new: &SessionGroup) {
    let is_alike = |known: &&mut SessionGroup| {
        (known.database, known.role, &known.query, &known.application_name)
            == (new.database, new.role, &new.query, &new.application_name)
            && (&known.wait_event_type, &known.wait_event) == (&new.wait_event_type, &new.wait_event)
    };
    match groups.iter_mut().find(is_alike) {
        Some(known) => {
            known.samples += new.samples;
            known.pid = if known.pid == new.pid { known.pid } else { 0 };
        }
        None => groups.push(new.clone()),
    }
}

/// Merges the small groups: first by role, database and wait, and what is still too many by wait alone. No sample is lost.
fn cut_down(groups: &mut Vec<SessionGroup>) {
    merge_smallest(
        groups,
        |group| !group.query.is_empty(),
        |group| (group.query, group.application_name) = Default::default(),
    );
    merge_smallest(
        groups,
        |group| group.query.is_empty() && group.role != 0,
        |group| (group.role, group.database, group.application_name) = Default::default(),
    );
    groups.shrink_to_fit();
}

/// Blurs all but the [`GROUPS_MAX`] largest groups of a kind, and merges those that become alike.
fn merge_smallest(groups: &mut Vec<SessionGroup>, is_of_kind: fn(&SessionGroup) -> bool, blur: fn(&mut SessionGroup)) {
    groups.sort_by_key(|group| (!is_of_kind(group), std::cmp::Reverse(group.samples)));
    let count = groups.partition_point(is_of_kind);
    let smallest: Vec<SessionGroup> = groups.drain(count.min(GROUPS_MAX)..count).collect();
    for mut group in smallest {
        blur(&mut group);
        add(groups, &group);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(pid: i32, role: u32, query: &str, samples: u64) -> SessionGroup {
        SessionGroup { pid, role, query: query.to_owned(), samples, ..SessionGroup::default() }
    }

    #[test]
    fn samples_are_summed_by_interval_and_name_a_session_only_if_there_was_one() {
        let history = SessionHistory::default();
        for second in 1..=7 {
            history.record(second, &[group(1, 10, "a", 1), group(2, 10, "b", 1), group(3, 10, "b", 1)]);
        }
        let groups = vec![group(0, 10, "b", 10), group(1, 10, "a", 5)];
        assert_eq!(history.ended_before(8), [SessionInterval { end: 5, seconds: 5, groups }]);
    }

    #[test]
    fn a_flood_keeps_the_sum_and_the_largest_group_within_the_bounds() {
        let history = SessionHistory::default();
        for second in 1..=10 {
            let flood = (0..200).map(|at| group(at, at.unsigned_abs() + 1, &format!("{second} {at}"), 1));
            history.record(second, &flood.chain([group(999, 1, "steady", 2)]).collect::<Vec<_>>());
        }
        let minute = history.ended_before(61).pop().expect("a minute has ended").groups;
        assert_eq!(minute.iter().map(|group| group.samples).sum::<u64>(), 2020);
        assert!(minute.len() <= 2 * GROUPS_MAX + 1 && minute.contains(&group(999, 1, "steady", 20)));
    }

    #[test]
    fn old_intervals_are_dropped_also_while_nothing_runs() {
        let history = SessionHistory::default();
        history.record(1, &[group(1, 10, "a", 1)]);
        let left = [600, 3600, 7 * 3600].map(|second| {
            history.record(second, &[]);
            history.ended_before(second).len()
        });
        assert_eq!(left, [2, 1, 0]);
    }
}
