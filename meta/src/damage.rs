//! Volumes with damaged files. Placement moves leaders and replicas away from them, and each is replaced once it can be spared.
//!
//! A node reports its damage again and again. Meanwhile the leader surveys each group of the volume and keeps the evidence in
//! memory; a report that finds the evidence complete gets the successor.
//!
//! # Invariants
//! * A volume is replaced only if, for each of its groups as they are now, a [`Survey`] has found the other replicas sufficient.
//! * A replica leaves a damaged volume only after a survey has found a good copy among those that stay.
//! * A replacement is a new, empty member, because Raft must never see an old one that has forgotten its log.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use proto::{
    ClusterVersion,
    meta::{Damage, Node, NodeState, ReplaceVolume, command},
};
use sql_error::SqlState;

use crate::{
    Error, Meta, Survey,
    commands::insert_node,
    placement::{Action, META, Mover, factor::counts},
    registry::Registry,
    state::{Counter, State},
};

/// A volume counts as sound again when its damage has not been reported for so long.
const DAMAGE_EXPIRY_MS: u64 = 15_000;
/// Evidence is dropped when one group has held the replacement up for so long: the other copies may have decayed meanwhile.
const EVIDENCE_EXPIRY_MS: u64 = 300_000;
/// Pause after a survey that did not suffice, beside a multiple of the time that it took.
const RETRY_MS: u64 = 1000;
const RETRY_REST: u64 = 4;
/// The longest such pause: a survey may have taken long only because a replica did not answer.
const RETRY_MAX_MS: u64 = 60_000;
/// Groups of one volume that are surveyed before another volume has its turn.
const BATCH_GROUPS: usize = 64;
/// A survey that takes longer hangs.
const SURVEY_DEADLINE: Duration = Duration::from_secs(3600);

/// The store of a volume's successor, by which a repeated report finds it.
fn store_after(volume: u64) -> String {
    format!("after-{volume}")
}

/// Adds the successor in the same step as the volume is decommissioned, so that its node never ceases to count for replication factors.
pub(crate) fn replace(state: &mut State, index: u64, replace: &ReplaceVolume) -> Result<u64, String> {
    let staying = |id: &u64| state.nodes.get(id).filter(|volume| counts(volume.state()));
    let old = staying(&replace.volume).filter(|old| old.shared.is_none()).cloned();
    let Some(old) = old.filter(|_| replace.sources.iter().all(|id| staying(id).is_some())) else {
        return Err(format!("volume {} cannot be spared now", replace.volume));
    };
    let (id, members) = (state[Counter::NextNode], state.members());
    assert!(!state.nodes.contains_key(&id), "a successor takes an id that no member ever had");
    insert_node(state, index, Node { id, volume_of: old.owner(), store: store_after(old.id), ..old.clone() });
    insert_node(state, index, Node { state: NodeState::Decommissioning.into(), ..old });
    assert_eq!(state.members(), members, "a replacement leaves the number of nodes as it was");
    Ok(id)
}

/// A group that has a replica on a damaged volume. Evidence holds for it until it changes in any of these.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Group {
    shard: u64,
    epoch: u64,
    voters: Vec<u64>,
}

fn name(shard: u64) -> String {
    if shard == META { "the meta group".to_owned() } else { format!("shard {shard}") }
}

/// The survey that did not suffice.
#[derive(Debug)]
struct Doubt {
    shard: u64,
    reason: String,
    retry_at_ms: u64,
}

/// What is known of a damaged volume.
#[derive(Debug, Default)]
struct Report {
    at_ms: u64,
    /// The damage, and why the volume is kept.
    text: String,
    is_replaceable: bool,
    /// By shard: the group as it was surveyed, and the volumes that it can go on with.
    evidence: BTreeMap<u64, (Group, BTreeSet<u64>)>,
    doubt: Option<Doubt>,
    kept_since_ms: Option<u64>,
}

/// Whether a volume can be spared.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// Its replicas can be rebuilt from these volumes.
    Spared(BTreeSet<u64>),
    /// These groups are yet to be surveyed.
    Open(Vec<Group>),
    /// Why not, and the group that another survey may clear.
    Kept(String, Option<Group>),
}

impl Report {
    fn judge(&self, volume: u64, groups: Vec<Group>, works: impl Fn(u64) -> bool) -> Verdict {
        let (mut all, mut open) = (BTreeSet::new(), Vec::new());
        for group in groups {
            // Nothing is read for a volume that would have to stay anyway.
            if group.voters.iter().filter(|id| **id != volume && works(**id)).count() * 2 <= group.voters.len() {
                return Verdict::Kept(format!("{}: too few other replicas are live", name(group.shard)), None);
            }
            match self.evidence.get(&group.shard) {
                Some((surveyed, sources)) if *surveyed == group && sources.iter().copied().all(&works) => {
                    all.extend(sources);
                }
                _ => open.push(group),
            }
        }
        let doubted = |doubt: &Doubt| {
            let group = open.iter().find(|group| group.shard == doubt.shard)?;
            Some(Verdict::Kept(format!("{}: {}", name(doubt.shard), doubt.reason), Some(group.clone())))
        };
        match self.doubt.as_ref().and_then(doubted) {
            Some(kept) => kept,
            None if open.is_empty() => Verdict::Spared(all),
            None => Verdict::Open(open),
        }
    }

    fn note_verdict(&mut self, verdict: &Verdict, now_ms: u64) {
        let Verdict::Kept(reason, _) = verdict else { return self.kept_since_ms = None };
        self.text = format!("{} (the volume is kept for {reason})", self.text);
        if now_ms >= *self.kept_since_ms.get_or_insert(now_ms) + EVIDENCE_EXPIRY_MS {
            self.evidence.clear();
        }
    }
}

/// The damaged volumes, as the leader has heard of them. Pure: time comes with each call.
#[derive(Debug, Default)]
pub(crate) struct Reports(BTreeMap<u64, Report>);

impl Reports {
    fn note(&mut self, Damage { volume, reason, replaceable }: Damage, now_ms: u64) {
        self.0.retain(|_, report| now_ms < report.at_ms + DAMAGE_EXPIRY_MS);
        if !self.0.contains_key(&volume) {
            // The damage may be younger than the surveys that have read this volume.
            self.0.values_mut().for_each(|other| other.evidence.retain(|_, (_, sources)| !sources.contains(&volume)));
        }
        let report = self.0.entry(volume).or_default();
        (report.at_ms, report.text, report.is_replaceable) = (now_ms, reason, replaceable);
    }

    fn current(&self, now_ms: u64) -> impl Iterator<Item = (u64, &Report)> {
        self.0
            .iter()
            .filter(move |(_, report)| now_ms < report.at_ms + DAMAGE_EXPIRY_MS)
            .map(|(id, report)| (*id, report))
    }

    /// What is wrong with a volume's files.
    pub(crate) fn of(&self, volume: u64, now_ms: u64) -> Option<&str> {
        self.current(now_ms).find(|(id, _)| *id == volume).map(|(_, report)| &report.text[..])
    }
}

/// Whether a volume can be counted on as a source.
fn works(id: u64, state: &State, registry: &Registry, now_ms: u64) -> bool {
    let stays = state.nodes.get(&id).is_some_and(|volume| counts(volume.state()));
    stays && registry.is_live(id, now_ms) && registry.failure(id).is_none()
}

impl Meta {
    /// Takes a report, and answers the volume's successor once it has one. Answers 55006 while the surveys go well and are not
    /// complete, so that a node which cannot run without the volume knows that waiting is worth it.
    #[boxed::future]
    pub(crate) async fn note_damage(&self, mut damage: Damage) -> Result<Option<Node>, Error> {
        self.check_storage_options()?;
        let volume = damage.volume;
        let successor = || self.inner.shared.read(|state| state.node_of_store(&store_after(volume)).cloned());
        // Older binaries read only the newest versions of a shard, and nothing of the meta group.
        let is_upgraded = self.inner.shared.read(State::cluster_version) >= ClusterVersion::VERIFIED_REPAIR;
        damage.replaceable &= is_upgraded && successor().is_none();
        let now_ms = self.inner.clock.uptime_ms();
        self.inner.registry.lock().damage.note(damage, now_ms);
        let Some(verdict) = self.judge(volume) else { return Ok(successor()) };
        self.with_report(volume, |report| report.note_verdict(&verdict, now_ms));
        match verdict {
            Verdict::Kept(..) => {}
            Verdict::Spared(sources) if !self.is_receiving(volume) => {
                assert!(!sources.contains(&volume), "a volume is not rebuilt from itself");
                let replace = ReplaceVolume { volume, sources: Vec::from_iter(sources) };
                self.propose(command::Body::ReplaceVolume(replace)).await?;
            }
            Verdict::Spared(_) | Verdict::Open(_) => {
                let message = format!("the other replicas of volume {volume} are being verified");
                return Err(Error::Invalid(SqlState::ObjectInUse, message));
            }
        }
        Ok(successor())
    }

    fn with_report<T>(&self, volume: u64, change: impl FnOnce(&mut Report) -> T) -> Option<T> {
        self.inner.registry.lock().damage.0.get_mut(&volume).map(change)
    }

    /// `None` unless the volume's node is ready to give it up.
    fn judge(&self, volume: u64) -> Option<Verdict> {
        let (state, now_ms) = (self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        let (members, learners) = (self.members(), self.inner.group.learners());
        let shards = state.ranges.iter().map(|range| (range.shard, range.epoch, &range.replicas, &range.learners));
        let groups = [(META, 0, &members, &learners)].into_iter().chain(shards);
        let held = groups.filter(|(.., voters, learners)| voters.contains(&volume) || learners.contains(&volume));
        let held = held.map(|(shard, epoch, voters, _)| Group { shard, epoch, voters: voters.clone() }).collect();
        let registry = self.inner.registry.lock();
        let report = registry.damage.0.get(&volume).filter(|report| report.is_replaceable)?;
        Some(report.judge(volume, held, |id| works(id, &state, &registry, now_ms)))
    }

    /// Whether a step under way may make the volume a voter of a group that the range map does not have there yet.
    fn is_receiving(&self, volume: u64) -> bool {
        self.inner.jobs.lock().actions().iter().any(|action| match action {
            Action::Change { add, .. } => add.contains(&volume),
            Action::AddReadReplica { node, .. } => *node == volume,
            Action::Merge { voters, .. } => voters.contains(&volume),
            Action::MoveLeader { .. } | Action::Split { .. } => false,
        })
    }

    pub(crate) fn damaged_volumes(&self) -> BTreeSet<u64> {
        self.inner.registry.lock().damage.current(self.inner.clock.uptime_ms()).map(|(volume, _)| volume).collect()
    }

    /// The groups of a volume that are to be surveyed now.
    fn due(&self, volume: u64) -> Vec<Group> {
        let now_ms = self.inner.clock.uptime_ms();
        let rests = |report: &mut Report| report.doubt.as_ref().is_some_and(|doubt| now_ms < doubt.retry_at_ms);
        match self.judge(volume) {
            Some(Verdict::Open(groups)) => groups.into_iter().take(BATCH_GROUPS).collect(),
            Some(Verdict::Kept(_, Some(group))) if self.with_report(volume, rests) == Some(false) => vec![group],
            _ => Vec::new(),
        }
    }

    /// Surveys the groups of the damaged volumes, a batch of each. The placement loop calls it again and again.
    pub(crate) async fn gather_evidence(self, mover: Arc<dyn Mover>) {
        for volume in self.damaged_volumes() {
            for group in self.due(volume) {
                if !self.examine(&*mover, volume, group).await {
                    break;
                }
            }
        }
    }

    /// Answers whether the group can go on without the volume.
    async fn examine(&self, mover: &dyn Mover, volume: u64, group: Group) -> bool {
        let (shard, began_ms) = (group.shard, self.inner.clock.uptime_ms());
        let surveyed = survey(mover, shard).await;
        let (state, now_ms) = (self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        let sources = surveyed.and_then(|survey| {
            let registry = self.inner.registry.lock();
            survey.sources(volume, |id| works(id, &state, &registry, now_ms))
        });
        let pause_ms = (RETRY_MS + (now_ms - began_ms) * RETRY_REST).min(RETRY_MAX_MS);
        let (suffices, retry_at_ms) = (sources.is_ok(), now_ms + pause_ms);
        self.with_report(volume, |report| match sources {
            Ok(sources) => {
                report.evidence.insert(shard, (group, sources));
                report.doubt = None;
            }
            Err(reason) => {
                tracing::info!(volume, shard, reason, "a damaged volume is kept for now");
                report.doubt = Some(Doubt { shard, reason, retry_at_ms });
            }
        });
        suffices
    }
}

/// Surveys a group, and takes the lead from a replica that cannot be read: replicas that lag would wait for its snapshot for ever.
async fn survey(mover: &dyn Mover, shard: u64) -> Result<Survey, String> {
    let survey = tokio::time::timeout(SURVEY_DEADLINE, mover.survey(shard)).await;
    let survey = survey.unwrap_or_else(|_| Err("reading its replicas took too long".to_owned()))?;
    if let Some(to) = survey.readable_leader()
        && let Err(error) = mover.transfer_leader(shard, survey.leader, to).await
    {
        tracing::warn!(shard, error, "a replica that cannot be read keeps the lead for now");
    }
    Ok(survey)
}

/// Refuses a step that would take a group's last good copy off a damaged volume. `voters` are those that it was planned on.
pub(crate) async fn check_step(
    mover: &dyn Mover,
    action: &Action,
    voters: &BTreeSet<u64>,
    damaged: &BTreeSet<u64>,
) -> Result<(), String> {
    let leaves = |volume: u64| match action {
        Action::Change { remove, .. } => remove.contains(&volume),
        Action::Merge { voters, .. } => !voters.contains(&volume),
        Action::MoveLeader { .. } | Action::Split { .. } | Action::AddReadReplica { .. } => false,
    };
    let leaving: Vec<u64> = damaged.iter().copied().filter(|volume| leaves(*volume)).collect();
    if leaving.is_empty() {
        let copies = matches!(action, Action::Change { add, .. } if !add.is_empty());
        // The new replica is copied from the leader, which must be able to read its own.
        if copies
            && !voters.is_disjoint(damaged)
            && let Err(reason) = survey(mover, action.shard()).await
        {
            tracing::info!(%action, reason, "a replica is copied from a leader that is not verified");
        }
        return Ok(());
    }
    for shard in action.shards() {
        let survey = survey(mover, shard).await?;
        if leaving.iter().any(|volume| survey.voters.contains_key(volume)) {
            let kept = |reason| format!("a damaged volume keeps its replica of {}: {reason}", name(shard));
            survey.check_copies(|volume| !leaves(volume)).map_err(kept)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(shard: u64, epoch: u64) -> Group {
        Group { shard, epoch, voters: vec![1, 2, 3] }
    }

    fn damage(volume: u64) -> Damage {
        Damage { volume, reason: "a checksum".to_owned(), replaceable: true }
    }

    /// Volume 1 with evidence for shard 7.
    fn surveyed() -> Reports {
        let mut reports = Reports::default();
        reports.note(damage(1), 0);
        reports.0.get_mut(&1).expect("noted").evidence.insert(7, (group(7, 1), [2, 3].into()));
        reports
    }

    fn verdict(reports: &Reports, groups: &[Group]) -> Verdict {
        reports.0[&1].judge(1, groups.to_vec(), |_| true)
    }

    #[test]
    fn evidence_holds_only_for_the_groups_and_sources_that_were_surveyed() {
        let reports = surveyed();
        assert_eq!(verdict(&reports, &[group(7, 1)]), Verdict::Spared([2, 3].into()));
        assert_eq!(verdict(&reports, &[group(7, 1), group(8, 1)]), Verdict::Open(vec![group(8, 1)]));
        assert_eq!(verdict(&reports, &[group(7, 2)]), Verdict::Open(vec![group(7, 2)]));
        assert!(matches!(reports.0[&1].judge(1, vec![group(7, 1)], |id| id != 3), Verdict::Kept(_, None)));
        assert!(matches!(verdict(&reports, &[Group { voters: vec![1], ..group(8, 1) }]), Verdict::Kept(_, None)));
    }

    #[test]
    fn evidence_ends_with_a_sources_damage_a_silence_or_a_long_wait() {
        let open = Verdict::Open(vec![group(7, 1)]);
        for (volume, now_ms) in [(2, 1), (1, DAMAGE_EXPIRY_MS)] {
            let mut reports = surveyed();
            reports.note(damage(volume), now_ms);
            assert_eq!(verdict(&reports, &[group(7, 1)]), open);
        }
        let (mut reports, kept) = (surveyed(), Verdict::Kept(String::new(), None));
        for now_ms in [0, EVIDENCE_EXPIRY_MS] {
            assert_ne!(verdict(&reports, &[group(7, 1)]), open);
            reports.0.get_mut(&1).expect("noted").note_verdict(&kept, now_ms);
        }
        assert_eq!(verdict(&reports, &[group(7, 1)]), open);
    }

    #[test]
    fn of_two_volumes_that_count_on_each_other_only_one_is_replaced() {
        let mut state = State::default();
        (1..=3).for_each(|id| insert_node(&mut state, 1, Node { id, ..Node::default() }));
        assert_eq!(replace(&mut state, 2, &ReplaceVolume { volume: 1, sources: vec![2, 3] }), Ok(4));
        assert!(replace(&mut state, 3, &ReplaceVolume { volume: 2, sources: vec![1, 3] }).is_err());
        assert_eq!((state.members(), state.nodes[&4].owner()), (3, 1));
    }
}
