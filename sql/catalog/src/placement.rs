//! A table's placement rule.

use proto::meta::PlacementRule;
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};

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
}

impl Placement {
    /// Checks one part of a rule, given as an option or parameter.
    pub fn localities(name: &str, text: &str) -> SqlResult<String> {
        if text.len() > LOCALITIES_BYTES_MAX || text.split(['|', ',']).any(|tier| tier.trim().is_empty()) {
            let message = format!("invalid value for parameter \"{name}\": \"{text}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                .with_hint("Name localities as in 'region=eu,zone=a' or 'region=eu|region=us'."));
        }
        Ok(text.to_owned())
    }

    /// Whether every node will do.
    pub fn is_anywhere(&self) -> bool {
        self.replicas_in.is_empty() && self.leader_in.is_empty()
    }

    /// The rule for the range map.
    pub fn rule(&self) -> Option<PlacementRule> {
        let Self { replicas_in, leader_in } = self.clone();
        (!self.is_anywhere()).then_some(PlacementRule { replicas_in, leader_in })
    }
}

impl TableDescriptor {
    /// Whether it has a replication factor or a placement rule, and so shares no shard with tables that have not.
    pub fn is_placed(&self) -> bool {
        self.replication_factor != 0 || !self.placement.is_anywhere()
    }
}
