//! The cluster's own rules: its survival goal, and where the meta group and the catalog belong.

use std::sync::Arc;

use proto::{
    SYSTEM_STORAGE,
    meta::{META_LEADER_IN, META_REPLICAS_IN, PlacementRule, RangeDescriptor, SURVIVAL_GOAL},
};

use super::{
    Rule, Survival,
    factor::{REPLICATION_FACTOR, cluster_factor, counts, meta_voters, voters},
    parse_locality,
};
use crate::state::State;

pub(crate) struct Policy<'s> {
    state: &'s State,
    pub(super) survival: Survival,
    pub(super) meta_rule: Option<Arc<Rule>>,
}

impl<'s> Policy<'s> {
    pub(crate) fn of(state: &'s State) -> Self {
        let setting = |name: &str| state.settings.get(name).cloned().unwrap_or_default();
        let rule = PlacementRule {
            replicas_in: setting(META_REPLICAS_IN),
            leader_in: setting(META_LEADER_IN),
            ..Default::default()
        };
        let meta_rule = (rule != PlacementRule::default()).then(|| Arc::new(Rule::from(&rule)));
        Self { state, survival: Survival::named(&setting(SURVIVAL_GOAL)).unwrap_or_default(), meta_rule }
    }

    /// The catalog's shard has the meta group's rule.
    pub(super) fn rule_of(&self, range: &RangeDescriptor) -> Option<Arc<Rule>> {
        let catalog = &SYSTEM_STORAGE.to_be_bytes()[..];
        let has_catalog = range.start <= catalog && (range.end.is_empty() || range.end > catalog);
        range
            .rule
            .as_ref()
            .map(|rule| Arc::new(Rule::from(rule)))
            .or_else(|| self.meta_rule.clone().filter(|_| has_catalog))
    }

    pub(super) fn survival_of(&self, range: &RangeDescriptor) -> Survival {
        range.rule.as_ref().and_then(|rule| Survival::named(&rule.survival_goal)).unwrap_or(self.survival)
    }

    fn factor(&self) -> u32 {
        cluster_factor(self.state.settings.get(REPLICATION_FACTOR).map(String::as_str), self.state.members())
    }

    /// Says why the present nodes cannot place a range as it and the cluster ask.
    pub(crate) fn check_range(&self, range: &RangeDescriptor) -> Result<(), String> {
        let (rule, survival) = (self.rule_of(range), self.survival_of(range));
        if rule.is_none() && survival == Survival::Node {
            return Ok(());
        }
        let factor = Some(range.replication_factor).filter(|factor| *factor != 0).unwrap_or_else(|| self.factor());
        let rule = rule.unwrap_or_default();
        let shared = self.state.shared_volumes().filter(|volume| counts(volume.state()) && rule.confines_replicas());
        let localities = self.state.member_localities().into_values().chain(shared.map(|volume| &volume.locality[..]));
        rule.check(&localities.map(parse_locality).collect::<Vec<_>>(), voters(factor, self.state.members()), survival)
    }

    /// The same for the meta group and every range that the cluster's rules concern.
    pub(crate) fn check_all(&self) -> Result<(), String> {
        if self.meta_rule.is_none() && self.survival == Survival::Node {
            return Ok(());
        }
        let localities: Vec<_> = self.state.member_localities().into_values().map(parse_locality).collect();
        let (rule, wanted) =
            (self.meta_rule.clone().unwrap_or_default(), meta_voters(self.factor(), self.state.members()));
        rule.check(&localities, wanted, self.survival).map_err(|why| format!("for the meta group, {why}"))?;
        let takes_goal = |rule: &PlacementRule| self.survival != Survival::Node && rule.survival_goal.is_empty();
        let mut concerned = self.state.ranges.iter().filter(|range| range.rule.as_ref().is_none_or(takes_goal));
        concerned
            .try_for_each(|range| self.check_range(range).map_err(|why| format!("for shard {}, {why}", range.shard)))
    }
}
