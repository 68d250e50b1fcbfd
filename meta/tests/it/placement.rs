//! Goldenscripts of placement, see `scripts/placement`, and a property test of the planner.
//!
//! `node ID [at=REGION/ZONE] [state=…] [live=…] [full=true] [headroom=true] [spare_mb=9] [of=NODE]` adds or changes a node or a further volume.
//! `meta` and `groups FROM-TO` set groups (`voters=1/2/3 leader=1 learners=4 user=2 mb=5 load=100 hot=true cold=true pinned=true unmeasured=true
//! in_cooldown=true replicas_in_cooldown=true leader_in_cooldown=true affinity_in_cooldown=true affinity=true replicas_in=eu/us leader_in=eu`,
//! or in place of the load `reads=9 writes=9 prepares=9 decisions=9 lock_waits=9 spread=50`),
//! `factor N` the replication factor, `max_mb N` the size of shards, `oracle N` the oracle's load.
//! `plan` shows the next steps; `run` carries steps out until there are none and shows each round, `settle` only the end.

use std::{collections::BTreeSet, error::Error, fmt::Write as _, str::FromStr, sync::Arc};

use proptest::{collection::vec, prelude::*};
use proto::meta::{NodeState, PlacementRule};
use sharddb_meta::placement::{
    Action, Group, Limits, Liveness, META, Node, Rule, Survival, View, emptied,
    factor::{cluster_factor, levels, meta_voters, voters},
    plan,
};

/// Far more than any situation of the tests needs.
const ROUNDS_MAX: usize = 500;

#[derive(Default)]
struct Cluster {
    view: View,
    factor: Option<String>,
}

/// The nodes to which volumes belong.
fn owners<'a>(view: &View, volumes: impl Iterator<Item = &'a u64>) -> BTreeSet<u64> {
    volumes.map(|id| view.nodes.get(id).and_then(|node| node.volume_of).unwrap_or(*id)).collect()
}

impl Cluster {
    fn refresh(&mut self) {
        let counts = |(_, node): &(&u64, &Node)| matches!(node.state, NodeState::Active | NodeState::Draining);
        let members = owners(&self.view, self.view.nodes.iter().filter(counts).map(|(id, _)| id)).len();
        let factor = cluster_factor(self.factor.as_deref(), members);
        self.view.levels = levels(self.factor.as_deref(), members);
        for group in &mut self.view.groups {
            let wanted = if group.shard == META { meta_voters } else { voters };
            group.wanted = wanted(factor, members);
        }
    }

    fn plan(&mut self) -> Vec<Action> {
        self.refresh();
        let steps = plan(&self.view, &[], &BTreeSet::new(), Limits::of(self.view.nodes.len()));
        steps.into_iter().map(|(action, _)| action).collect()
    }

    /// Carries a step out as raft would, which refuses what is not safe.
    fn apply(&mut self, action: &Action) {
        let view = &mut self.view;
        let live = |id: &u64| view.nodes.get(id).is_some_and(|node| node.liveness == Liveness::Live);
        let quorum = |voters: &BTreeSet<u64>| voters.iter().filter(|id| live(id)).count() * 2 > voters.len();
        let group = view.groups.iter_mut().find(|group| group.shard == action.shard()).expect("the group exists");
        assert!(quorum(&group.voters), "{action}: nobody can carry it out");
        let before = group.voters.clone();
        if let Action::Change { add, remove, .. } = action {
            assert!(remove.iter().all(|node| Some(*node) != group.leader), "{action}: the leader is removed");
            assert!(add.iter().all(|node| live(node) && !before.contains(node)), "{action}");
            assert!(remove.iter().all(|node| before.contains(node) || group.learners.contains(node)), "{action}");
        }
        if let Action::MoveLeader { from, to, .. } = action {
            assert!(group.leader == Some(*from) && before.contains(to) && live(to), "{action}");
        }
        action.apply(group);
        assert!(quorum(&group.voters), "{action}: nobody could go on");
        let grown = group.voters.len() > before.len();
        assert!(!grown || group.voters.len() % 2 == 1 || before.len() == 1, "{action}: an even number");
        let after = group.voters.clone();
        let are_apart = |voters: &BTreeSet<u64>| owners(&self.view, voters.iter()).len() == voters.len();
        assert!(are_apart(&after) || !are_apart(&before) || before.len() == 1, "{action}: two voters on one node");
    }

    /// Carries steps out until there are none.
    fn run(&mut self, mut show: impl FnMut(usize, &Action)) -> Result<usize, String> {
        for round in 0..ROUNDS_MAX {
            elect(&mut self.view);
            let actions = self.plan();
            if actions.is_empty() {
                return Ok(round);
            }
            let moves = actions.iter().filter(|action| matches!(action, Action::MoveLeader { .. }));
            let of_meta = moves.clone().any(|action| action.shard() == META);
            assert!(!of_meta || moves.count() == 1, "the meta group's lead does not move alone");
            for action in actions {
                show(round + 1, &action);
                self.apply(&action);
            }
        }
        Err(format!("still moving after {ROUNDS_MAX} rounds"))
    }

    fn table(&self) -> String {
        let mut out = String::new();
        for id in self.view.nodes.keys() {
            let shards = || self.view.groups.iter().filter(|group| group.shard != META);
            let replicas = shards().filter(|group| group.voters.contains(id)).count();
            let leaders = shards().filter(|group| group.leader == Some(*id)).count();
            let meta = self.view.groups.iter().find(|group| group.shard == META);
            let meta = meta.filter(|group| group.voters.contains(id)).map_or("", |_| ", meta");
            let mb: u64 = shards().filter(|group| group.voters.contains(id)).map(|group| group.bytes >> 20).sum();
            let load: u64 = shards().filter(|group| group.leader == Some(*id)).map(|group| group.load).sum();
            let weight = if mb + load > 0 { format!(", {mb} MB, load {load}") } else { String::new() };
            writeln!(out, "n{id}: {replicas} replicas, {leaders} leaders{weight}{meta}")
                .expect("a string takes everything");
        }
        for node in emptied(&self.view) {
            writeln!(out, "n{node} has nothing left").expect("a string takes everything");
        }
        out
    }

    fn node(&mut self, args: &mut goldenscript::ArgumentConsumer<'_>) -> Result<(), Box<dyn Error>> {
        let id: u64 = args.next_pos().ok_or("a node is missing")?.parse()?;
        let node = self.view.nodes.entry(id).or_default();
        node.volume_of = parsed(args, "of")?.or(node.volume_of);
        node.spare = parsed::<u64>(args, "spare_mb")?.map_or(node.spare, |mb| mb << 20);
        if let Some(at) = args.take_key("at") {
            node.locality = at.split('/').map(str::to_owned).collect();
        }
        if let Some(state) = args.take_key("state") {
            node.state = NodeState::from_str_name(&state.to_uppercase()).ok_or("an unknown state")?;
        }
        if let Some(live) = args.take_key("live") {
            node.liveness = match live {
                "live" => Liveness::Live,
                "silent" => Liveness::Silent,
                "dead" => Liveness::Dead,
                other => return Err(format!("unknown liveness {other}").into()),
            };
        }
        node.full = parsed(args, "full")?.unwrap_or(node.full);
        node.has_headroom = parsed(args, "headroom")?.unwrap_or(node.has_headroom);
        node.young = parsed(args, "young")?.unwrap_or(node.young);
        Ok(())
    }

    fn groups(
        &mut self,
        from: u64,
        to: u64,
        args: &mut goldenscript::ArgumentConsumer<'_>,
    ) -> Result<(), Box<dyn Error>> {
        let mut nodes = |key: &str| -> Result<BTreeSet<u64>, Box<dyn Error>> {
            let Some(list) = args.take_key(key) else { return Ok(BTreeSet::new()) };
            list.split('/').map(|id| Ok(id.parse()?)).collect()
        };
        let (voters, learners) = (nodes("voters")?, nodes("learners")?);
        let leader = parsed(args, "leader")?.or(voters.first().copied());
        let user = parsed(args, "user")?;
        let mut rule = |key: &str| args.take_key(key).map(|at| at.replace('/', "|")).unwrap_or_default();
        let rule =
            PlacementRule { replicas_in: rule("replicas_in"), leader_in: rule("leader_in"), ..Default::default() };
        let mut rates = [0; 5];
        for (rate, name) in rates.iter_mut().zip(["reads", "writes", "prepares", "decisions", "lock_waits"]) {
            *rate = parsed(args, name)?.unwrap_or(0);
        }
        let rates = proto::meta::RequestRates::from_array(rates);
        let like = Group {
            rates,
            spread_percent: parsed(args, "spread")?.unwrap_or(0),
            rule: (rule != PlacementRule::default()).then(|| Arc::new(Rule::from(&rule))),
            bytes: parsed::<u64>(args, "mb")?.unwrap_or(0) << 20,
            load: parsed(args, "load")?.unwrap_or(rates.load()),
            is_divisible: true,
            is_unmeasured: parsed(args, "unmeasured")?.unwrap_or(false),
            is_hot: parsed(args, "hot")?.unwrap_or(false),
            has_affinity: parsed(args, "affinity")?.unwrap_or(false),
            is_cold: parsed(args, "cold")?.unwrap_or(false),
            joins_previous: !parsed(args, "pinned")?.unwrap_or(false),
            replicas_in_cooldown: parsed(args, "replicas_in_cooldown")?.unwrap_or(false),
            in_cooldown: parsed(args, "in_cooldown")?.unwrap_or(false),
            leader_in_cooldown: parsed(args, "leader_in_cooldown")?.unwrap_or(false),
            affinity_in_cooldown: parsed(args, "affinity_in_cooldown")?.unwrap_or(false),
            ..Group::default()
        };
        self.view.groups.retain(|group| !(from..=to).contains(&group.shard));
        for shard in from..=to {
            let (voters, learners) = (voters.clone(), learners.clone());
            let group = Group { shard, voters, learners, leader: leader.filter(|id| *id != 0), user, ..like.clone() };
            self.view.groups.push(group);
        }
        self.view.groups.sort_by_key(|group| group.shard);
        Ok(())
    }
}

fn parsed<T: FromStr<Err: Error + 'static>>(
    args: &mut goldenscript::ArgumentConsumer<'_>,
    key: &str,
) -> Result<Option<T>, Box<dyn Error>> {
    Ok(args.take_key(key).map(str::parse).transpose()?)
}

impl goldenscript::Runner for Cluster {
    type Command = goldenscript::Command;

    fn run(&mut self, command: &Self::Command, _: &goldenscript::Context) -> Result<String, Box<dyn Error>> {
        let mut args = command.consume_args();
        let mut out = String::new();
        match command.name.as_str() {
            "node" => self.node(&mut args)?,
            "gone" => {
                let id: u64 = args.next_pos().ok_or("a node is missing")?.parse()?;
                self.view.nodes.remove(&id);
            }
            "meta" => self.groups(META, META, &mut args)?,
            "groups" => {
                let range = args.next_pos().ok_or("shards are missing")?;
                let (from, to) = range.split_once('-').unwrap_or((range, range));
                self.groups(from.parse()?, to.parse()?, &mut args)?;
            }
            "factor" => self.factor = args.next_pos().map(str::to_owned),
            "max_mb" => self.view.max_bytes = Some(args.next_pos().ok_or("a size is missing")?.parse::<u64>()? << 20),
            "oracle" => self.view.oracle_load = args.next_pos().ok_or("a load is missing")?.parse()?,
            "plan" => self.plan().iter().try_for_each(|action| writeln!(out, "{action}"))?,
            "run" => {
                Cluster::run(self, |round, action| writeln!(out, "{round}  {action}").expect("a string"))?;
            }
            "settle" => {
                Cluster::run(self, |_, _| {})?;
                out = self.table();
            }
            other => return Err(format!("unknown command {other}").into()),
        }
        args.reject_next()?;
        Ok(out)
    }
}

#[test]
fn replicas_go_where_they_are_to_be() {
    for entry in std::fs::read_dir("tests/scripts/placement").expect("the scripts are there") {
        let path = entry.expect("the directory can be read").path();
        goldenscript::run(&mut Cluster::default(), &path).expect("the script runs");
    }
}

#[test]
fn a_survival_goal_outranks_balance_and_read_replicas_fill_the_other_regions() {
    for (regions, factor) in [("aaaaaabcd", 3), ("aaaaaabbcd", 5), ("aaaaaaabbbcd", 7)] {
        let mut cluster = Cluster { factor: Some(factor.to_string()), ..Cluster::default() };
        for (id, region) in (1..).zip(regions.chars()) {
            let locality = vec![format!("region={region}"), format!("zone={id}")];
            cluster.view.nodes.insert(id, Node { locality, ..Node::default() });
        }
        let (replicas_in, read_replicas_in) = ("region=a|region=b|region=c".to_owned(), "region=c|region=d".to_owned());
        let rule = Some(Arc::new(Rule::from(&PlacementRule { replicas_in, read_replicas_in, ..Default::default() })));
        let like = Group {
            voters: (1..=factor).collect(),
            leader: Some(1),
            survival: Survival::Region,
            rule,
            ..Group::default()
        };
        cluster.view.groups = (1..=12).map(|shard| Group { shard, ..like.clone() }).collect();
        cluster.run(|_, _| {}).expect("it settles");
        for group in &cluster.view.groups {
            let localities: Vec<_> = group.voters.iter().map(|id| cluster.view.nodes[id].locality.clone()).collect();
            assert_eq!(Survival::of(&localities, factor as usize), Some(Survival::Region), "{regions}: {group:?}");
            assert_eq!(group.read_replicas, [regions.len() as u64].into(), "{regions}: {group:?}");
        }
    }
}

#[derive(Clone, Debug)]
enum Event {
    Node {
        id: u64,
        state: NodeState,
        liveness: Liveness,
    },
    Split {
        shard: u64,
    },
    Factor(Option<u32>),
    Use {
        shard: usize,
        user: u64,
        load: u64,
    },
    /// So many steps, then the world changes again.
    Rounds(usize),
}

fn event() -> impl Strategy<Value = Event> {
    let liveness = prop_oneof![5 => Just(Liveness::Live), 1 => Just(Liveness::Silent), 1 => Just(Liveness::Dead)];
    let state = prop_oneof![
        5 => Just(NodeState::Active),
        1 => Just(NodeState::Draining),
        1 => Just(NodeState::Decommissioning),
    ];
    prop_oneof![
        3 => (1..8u64, state, liveness).prop_map(|(id, state, liveness)| Event::Node { id, state, liveness }),
        2 => (0..20u64).prop_map(|shard| Event::Split { shard }),
        1 => prop_oneof![Just(None), Just(Some(1)), Just(Some(3)), Just(Some(5))].prop_map(Event::Factor),
        2 => (0..20usize, 1..8u64, 0..2000u64).prop_map(|(shard, user, load)| Event::Use { shard, user, load }),
        3 => (1..6usize).prop_map(Event::Rounds),
    ]
}

/// An election: who lives may lead.
fn elect(view: &mut View) {
    let View { nodes, groups, .. } = view;
    for group in groups {
        let live = |id: &u64| nodes.get(id).is_some_and(|node| node.liveness == Liveness::Live);
        if !group.leader.is_some_and(|leader| live(&leader) && group.voters.contains(&leader)) {
            let quorum = group.voters.iter().filter(|id| live(id)).count() * 2 > group.voters.len();
            group.leader = group.voters.iter().copied().find(|id| live(id)).filter(|_| quorum);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    #[test]
    fn every_step_is_safe_and_there_is_an_end(zones in vec(0..3u8, 8), events in vec(event(), 1..40), volumes in 0..4u64) {
        let mut cluster = Cluster::default();
        let locality = |id: u64| vec![format!("z{}", zones[id as usize])];
        let node = |id: u64, state, liveness| {
            let volume_of = (id + volumes >= 8).then(|| 8 - id);
            Node { volume_of, state, liveness, locality: locality(volume_of.unwrap_or(id)), ..Node::default() }
        };
        cluster.view.nodes.insert(1, node(1, NodeState::Active, Liveness::Live));
        let group = |shard, voters| Group { shard, voters, ..Group::default() };
        cluster.view.groups = vec![group(META, [1].into()), group(1, [1].into())];
        for event in events {
            match event {
                Event::Node { id, state, liveness } => drop(cluster.view.nodes.insert(id, node(id, state, liveness))),
                Event::Split { shard } => {
                    let shards = cluster.view.groups.len();
                    let of = cluster.view.groups[1 + shard as usize % (shards - 1)].clone();
                    cluster.view.groups.push(Group { shard: shards as u64, ..of });
                }
                Event::Factor(factor) => cluster.factor = factor.map(|factor| factor.to_string()),
                Event::Use { shard, user, load } => {
                    let shards = &mut cluster.view.groups[1..];
                    let group = &mut shards[shard % shards.len()];
                    (group.user, group.load, cluster.view.oracle_load) = (Some(user), load, load);
                }
                Event::Rounds(rounds) => {
                    for _ in 0..rounds {
                        elect(&mut cluster.view);
                        cluster.plan().iter().for_each(|action| cluster.apply(action));
                    }
                }
            }
        }
        // Everybody comes back: everything gets what it is to have.
        for (id, known) in &mut cluster.view.nodes {
            *known = node(*id, NodeState::Active, Liveness::Live);
        }
        elect(&mut cluster.view);
        let mut steps = Vec::new();
        let end = cluster.run(|_, action| steps.push(action.to_string()));
        prop_assert!(end.is_ok(), "no end: {:?}\n{}", &steps[steps.len() - 6..], cluster.table());
        for group in &cluster.view.groups {
            prop_assert_eq!(group.voters.len(), group.wanted);
        }
    }
}
