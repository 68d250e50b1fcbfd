//! Placement rules: the localities in which a shard's replicas lie, and in which its leader is preferred.

use proto::meta::PlacementRule;

use super::{Survival, parse_locality};

/// A rule. Each part lists alternatives, and a node meets one if its locality has all of that one's tiers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule {
    replicas_in: Vec<Vec<String>>,
    leader_in: Vec<Vec<String>>,
    /// These are no alternatives: each is to have a replica.
    pub(super) read_replicas_in: Vec<Vec<String>>,
    read_leases: bool,
}

impl From<&PlacementRule> for Rule {
    fn from(rule: &PlacementRule) -> Self {
        let parse = |text: &str| text.split('|').map(parse_locality).filter(|tiers| !tiers.is_empty()).collect();
        Self {
            replicas_in: parse(&rule.replicas_in),
            leader_in: parse(&rule.leader_in),
            read_replicas_in: parse(&rule.read_replicas_in),
            read_leases: rule.read_leases,
        }
    }
}

fn meets(alternatives: &[Vec<String>], locality: &[String]) -> bool {
    alternatives.is_empty() || alternatives.iter().any(|tiers| has_tiers(locality, tiers))
}

pub(super) fn has_tiers(locality: &[String], tiers: &[String]) -> bool {
    tiers.iter().all(|tier| locality.contains(tier))
}

impl Rule {
    pub(crate) fn confines_replicas(&self) -> bool {
        !self.replicas_in.is_empty()
    }

    /// Whether its shards have learners or leases, with which they cannot merge.
    pub(super) fn serves_far_reads(&self) -> bool {
        self.read_leases || !self.read_replicas_in.is_empty()
    }

    pub(super) fn allows(&self, locality: &[String]) -> bool {
        meets(&self.replicas_in, locality)
    }

    pub(super) fn prefers(&self, locality: &[String]) -> bool {
        self.allows(locality) && meets(&self.leader_in, locality)
    }

    /// Says why nodes in these localities cannot meet the rule with so many replicas.
    pub(crate) fn check(&self, localities: &[Vec<String>], replicas: usize, survival: Survival) -> Result<(), String> {
        let allowed = localities.iter().filter(|locality| self.allows(locality)).count();
        if allowed < replicas {
            return Err(format!(
                "replicas_in matches {allowed} of the nodes, and there are {replicas} replicas to place"
            ));
        }
        if !survival
            .is_possible(localities.iter().filter(|locality| self.allows(locality)).map(Vec::as_slice), replicas)
        {
            let loss = survival.name();
            return Err(format!(
                "survival_goal = '{loss}' takes three replicas or more, in three {loss}s or more that may have one"
            ));
        }
        if let Some(tiers) =
            self.read_replicas_in.iter().find(|tiers| !localities.iter().any(|locality| has_tiers(locality, tiers)))
        {
            return Err(format!("read_replicas_in matches no node with {:?}", tiers.join(",")));
        }
        let is_met = localities.iter().any(|locality| self.prefers(locality));
        is_met.then_some(()).ok_or_else(|| "leader_in matches no node that may have a replica".to_owned())
    }
}
