//! A table's placement rule.

use proto::{ClusterVersion, meta::PlacementRule};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};
use types::text::parse_bool;

use crate::TableDescriptor;

/// Longest part of a rule. It is stored with each of the table's shards.
const LOCALITIES_BYTES_MAX: usize = 512;

/// The localities of a table's replicas and leaders, as its options name them; empty for any. Part of the disk format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Where its replicas must lie.
    pub replicas_in: String,
    /// Where its leaders are preferred.
    pub leader_in: String,
    /// The places that each have a replica, if only one that does not vote.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub read_replicas_in: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_leases: bool,
    /// Empty for the cluster's.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub survival_goal: String,
}

impl Placement {
    /// The table options that make it up.
    pub const OPTIONS: [&str; 5] = ["replicas_in", "leader_in", "read_replicas_in", "read_leases", "survival_goal"];

    /// Sets one of them, or resets it.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> SqlResult<()> {
        let localities = || value.map_or(Ok(String::new()), |text| Self::localities(name, text));
        match (name, value) {
            ("replicas_in", _) => self.replicas_in = localities()?,
            ("leader_in", _) => self.leader_in = localities()?,
            ("read_replicas_in", _) => self.read_replicas_in = localities()?,
            ("read_leases", _) => {
                self.read_leases = value.map_or(Ok(false), |text| parse_bool(text).map_err(|_| invalid(name, text)))?
            }
            ("survival_goal", None | Some("node" | "zone" | "region")) => {
                value.unwrap_or_default().clone_into(&mut self.survival_goal)
            }
            ("survival_goal", Some(text)) => {
                return Err(invalid(name, text).with_hint("Available values: node, zone, region."));
            }
            _ => return Err(SqlError::internal("no option of a placement rule")),
        }
        Ok(())
    }

    /// Those that are set, with their values.
    pub fn options(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let leases = if self.read_leases { "true" } else { "" };
        let values: [&str; 5] =
            [&self.replicas_in, &self.leader_in, &self.read_replicas_in, leases, &self.survival_goal];
        Self::OPTIONS.into_iter().zip(values).filter(|(_, value)| !value.is_empty())
    }

    /// The cluster version from which every node knows them.
    pub fn cluster_version(&self) -> ClusterVersion {
        let is_regional = self.read_leases || !self.read_replicas_in.is_empty() || !self.survival_goal.is_empty();
        if is_regional { ClusterVersion::REGIONS } else { ClusterVersion::SELF_SHARDING }
    }

    /// Checks one part of a rule, given as an option or parameter.
    pub fn localities(name: &str, text: &str) -> SqlResult<String> {
        if text.len() > LOCALITIES_BYTES_MAX || text.split(['|', ',']).any(|tier| tier.trim().is_empty()) {
            return Err(
                invalid(name, text).with_hint("Name localities as in 'region=eu,zone=a' or 'region=eu|region=us'.")
            );
        }
        Ok(text.to_owned())
    }

    /// Whether every node will do.
    pub fn is_anywhere(&self) -> bool {
        *self == Self::default()
    }

    /// The rule for the range map.
    pub fn rule(&self) -> Option<PlacementRule> {
        let Self { replicas_in, leader_in, read_replicas_in, read_leases, survival_goal } = self.clone();
        (!self.is_anywhere()).then_some(PlacementRule {
            replicas_in,
            leader_in,
            read_replicas_in,
            read_leases,
            survival_goal,
        })
    }
}

fn invalid(name: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, format!("invalid value for parameter \"{name}\": \"{text}\""))
}

impl TableDescriptor {
    /// Whether it has a replication factor or a placement rule, and so shares no shard with tables that have not.
    pub fn is_placed(&self) -> bool {
        self.replication_factor != 0 || !self.placement.is_anywhere()
    }
}
