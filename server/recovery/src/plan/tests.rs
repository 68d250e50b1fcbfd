//! Plans for survivors that differ in their logs, ranges and members.

use proto::{
    Timestamp,
    meta::{Node, NodeState, SharedVolume},
    raft::LogId,
};

use super::*;

fn log(term: u64, index: u64, voters: &[u64]) -> Replayed {
    Replayed {
        last: LogId { term, node: 1, index },
        voters: voters.to_vec(),
        has_steady_members: true,
        is_joint: false,
    }
}

/// A replica of the keys that `keys` names as "start..end".
fn replica(shard: u64, keys: &'static str, epoch: u64, log: Replayed) -> Survivor {
    let (start, end) = keys.split_once("..").expect("two keys");
    let range = Range { shard, span: Some(Span { start: start.into(), end: end.into() }), epoch, ..Range::default() };
    Survivor { range, log: Some(log), origin: shard, applied_epoch: epoch, has_steady_range: true }
}

fn report(volume: u64, replicas: Vec<Survivor>) -> Report {
    let identity = Identity { cluster_id: "old".to_owned(), volume, ..Identity::default() };
    Report { identity, nonce: volume, shards: shard::Survey { replicas, ..Default::default() }, ..Report::default() }
}

/// Adds a member of the meta group of five nodes, whose map has shard 1 before "m" and shard 2, on nodes 4 and 5, from there on.
fn with_meta(report: Report, log: Replayed) -> Report {
    let range = |shard, start: &'static str, end: &'static str, replicas| RangeDescriptor {
        shard,
        start: start.into(),
        end: end.into(),
        epoch: 2,
        replicas,
        replication_factor: shard as u32,
        ..RangeDescriptor::default()
    };
    let state = Snapshot {
        cluster_id: "old".to_owned(),
        nodes: (1..=5).map(|id| Node { id, ..Node::default() }).collect(),
        ranges: vec![range(1, "", "m", vec![1, 2, 3]), range(2, "m", "", vec![4, 5])],
        next_shard: 3,
        next_node: 6,
        ..Snapshot::default()
    };
    Report { meta: Some(meta::salvage::Survivor { state, log }), ..report }
}

/// Plans with a lone member of the meta group on the first volume.
fn plan(mut all: Vec<Report>) -> Plan {
    all[0] = with_meta(all[0].clone(), log(1, 50, &[1, 3, 4]));
    let plan = Plan::new(&Reports { all: all.clone() }).expect("a plan");
    all.reverse();
    assert_eq!(Plan::new(&Reports { all }).as_ref(), Ok(&plan), "the order of the reports does not matter");
    plan
}

/// Each piece as "start..end source: fate".
fn outline(plan: &Plan) -> Vec<String> {
    let line = |piece: &Piece| {
        let fate = match &piece.fate {
            Fate::Salvaged { volume, complete: true } => format!("all from {volume}"),
            Fate::Salvaged { volume, .. } => format!("from {volume}"),
            Fate::Intact { .. } => "intact".to_owned(),
            Fate::Shared => "shared".to_owned(),
            Fate::Lost => "lost".to_owned(),
        };
        let [start, end] = [piece.span().start, piece.span().end].map(|key| String::from_utf8_lossy(&key).into_owned());
        format!("{start}..{end} s{}: {fate}", piece.source)
    };
    plan.pieces.iter().map(line).collect()
}

const FIVE: &[u64] = &[1, 2, 3, 4, 5];

#[test]
fn the_later_term_wins_over_the_longer_log() {
    let plan = plan(vec![
        report(1, vec![replica(1, "..m", 2, log(2, 90, FIVE)), replica(2, "m..", 2, log(3, 41, FIVE))]),
        report(2, vec![replica(1, "..m", 2, log(3, 70, FIVE)), replica(2, "m..", 2, log(3, 40, FIVE))]),
    ]);
    assert_eq!(outline(&plan), ["..m s1: from 2", "m.. s2: from 1"]);
    let states: Vec<NodeState> = plan.state.nodes.iter().map(Node::state).collect();
    assert_eq!(states, [NodeState::Active, NodeState::Active, NodeState::Gone, NodeState::Gone, NodeState::Gone]);
    let map: Vec<_> =
        plan.state.ranges.iter().map(|range| (range.shard, range.epoch, range.replication_factor)).collect();
    assert_eq!((map, plan.state.next_shard), (vec![(1003, 3, 1), (1004, 3, 2)], 1005));
}

#[test]
fn a_replica_that_missed_a_split_fills_in_for_the_parts_that_nobody_has() {
    let plan = plan(vec![
        report(1, vec![replica(1, "..", 1, log(1, 10, FIVE))]),
        report(2, vec![replica(7, "g..p", 4, log(1, 2, FIVE))]),
    ]);
    assert_eq!(outline(&plan), ["..g s1: from 1", "g..p s7: from 2", "p.. s1: from 1"]);
}

#[test]
fn a_merged_shard_wins_over_its_former_parts() {
    let plan = plan(vec![
        report(1, vec![replica(1, "..m", 2, log(1, 10, FIVE)), replica(2, "m..", 2, log(9, 99, FIVE))]),
        report(2, vec![replica(1, "..", 3, log(1, 14, FIVE))]),
    ]);
    assert_eq!(outline(&plan), [".. s1: from 2"]);
}

#[test]
fn an_unapplied_split_counts_unless_another_log_of_the_shard_is_better() {
    let unapplied = |replica| Survivor { origin: 1, applied_epoch: 1, has_steady_range: false, ..replica };
    let split = [replica(1, "..m", 2, log(2, 11, FIVE)), replica(2, "m..", 2, log(0, 1, FIVE))].map(unapplied);
    let beside = |log| outline(&plan(vec![report(1, split.to_vec()), report(2, vec![replica(1, "..", 1, log)])]));
    assert_eq!(beside(log(2, 10, FIVE)), ["..m s1: from 1", "m.. s2: from 1"]);
    assert_eq!(beside(log(3, 11, FIVE)), [".. s1: from 2"]);
}

#[test]
fn a_majority_is_left_to_raft_only_if_its_replicas_agree() {
    let first = replica(1, "..", 2, log(1, 10, &[1, 2, 3]));
    let beside = |second| plan(vec![report(1, vec![first.clone()]), report(2, vec![second])]);
    let agreed = beside(replica(1, "..", 2, log(1, 9, &[1, 2, 3])));
    assert_eq!(outline(&agreed), [".. s1: intact"]);
    assert_eq!((agreed.state.ranges[0].shard, agreed.state.nodes[2].state()), (1, NodeState::Decommissioning));
    assert_eq!(outline(&beside(replica(1, "..", 1, log(1, 5, &[1, 2, 3])))), [".. s1: all from 1"]);
    assert_eq!(
        outline(&beside(Survivor { log: None, ..first.clone() })),
        [".. s1: from 1"],
        "an empty one has no vote"
    );
}

#[test]
fn keys_without_a_replica_stay_offline_unless_a_shared_volume_has_them() {
    let mut only = with_meta(report(1, vec![replica(1, "..m", 2, log(1, 10, FIVE))]), log(1, 50, FIVE));
    let plan = Plan::new(&Reports { all: vec![only.clone()] }).expect("a plan");
    assert_eq!(outline(&plan), ["..m s1: from 1", "m.. s2: lost"]);
    assert_eq!(
        (&plan.state.ranges[1].replicas[..], plan.state.nodes[3].state()),
        (&[4, 5][..], NodeState::Decommissioning)
    );
    assert!(plan.to_string().contains("abandon them: 1\n    shard 1004 (was 2), keys \\x6d to the end\n"), "{plan}");

    let state = &mut only.meta.as_mut().expect("a member").state;
    (state.nodes[4].shared, state.ranges[1].replicas) = (Some(SharedVolume::default()), vec![5]);
    let plan = Plan::new(&Reports { all: vec![only] }).expect("a plan");
    assert_eq!(outline(&plan), ["..m s1: from 1", "m.. s2: shared"]);
    assert_eq!((plan.state.ranges[1].shard, plan.state.nodes[4].state()), (2, NodeState::Active));
}

#[test]
fn counters_go_on_above_what_shards_show_and_the_meta_group_lacks() {
    let mut late = report(9, vec![replica(40, "..", 7, log(1, 10, &[9, 11, 12]))]);
    (late.shards.timestamp, late.shards.catalog_version) = (Timestamp::from_millis(70_000).0, 5_000_000);
    (late.last_storage, late.last_group) = (8_000_000, 5000);
    let state = plan(vec![report(1, Vec::new()), late]).state;
    assert!(state.window > Timestamp::from_millis(70_000).0 && state.catalog_version > 5_000_000);
    assert!(state.next_object_id > 8_000_000 && state.ranges[0].shard > 5000 && state.ranges[0].epoch > 7);
    assert_eq!((state.next_node, state.nodes.last().map(|node| node.id), state.ranges_version), (13, Some(9), 51));
    assert_ne!(state.cluster_id, "old");
}

#[test]
fn recovery_is_needed_if_any_group_lacks_a_majority() {
    let is_needed = |of_meta, of_shard| {
        let all = vec![with_meta(report(1, vec![replica(1, "..m", 2, log(1, 10, of_shard))]), log(1, 50, of_meta))];
        Plan::new(&Reports { all }).expect("a plan").is_needed()
    };
    assert_eq!([is_needed(&[1], &[1]), is_needed(FIVE, &[1]), is_needed(&[1], FIVE)], [false, true, true]);
}

#[test]
fn survivors_that_make_no_cluster_are_refused() {
    let refusal = |all| Plan::new(&Reports { all }).expect_err("no plan");
    let member = with_meta(report(1, vec![replica(2, "m..", 2, log(1, 10, FIVE))]), log(1, 50, FIVE));
    assert_eq!(refusal(vec![report(2, Vec::new())]), PlanError::NoMeta);
    assert_eq!(refusal(vec![member.clone()]), PlanError::NoCatalog);
    assert_eq!(refusal(vec![member.clone(), member.clone()]), PlanError::Twice(1));
    let stranger = Report { identity: Identity { volume: 2, ..Identity::default() }, ..Report::default() };
    assert_eq!(refusal(vec![member.clone(), stranger]), PlanError::OtherCluster(1, 2));
    let mut knowing = member;
    knowing.meta.as_mut().expect("a member").state.nodes[1].set_state(NodeState::Gone);
    assert_eq!(refusal(vec![knowing, report(2, Vec::new())]), PlanError::Gone(2));
}
