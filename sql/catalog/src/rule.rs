//! Rules: what is done besides or instead of a change of a relation.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{QueryNames, TriggerEnabled, TriggerEvent};

/// A rule of a table or view; those that make a view of a query are the view itself.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RuleDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name, unique for its relation.
    pub name: String,
    /// INSERT, UPDATE or DELETE.
    pub event: TriggerEvent,
    /// DO INSTEAD.
    pub instead: bool,
    /// WHERE as SQL text.
    pub condition: Option<String>,
    /// The statements as SQL text; none for NOTHING.
    pub actions: Vec<String>,
    /// What the names in condition and statements mean.
    pub names: QueryNames,
    /// Relations that they read or change.
    pub depends_on: Vec<Oid>,
    /// When it is active.
    pub enabled: TriggerEnabled,
    /// COMMENT ON RULE.
    #[serde(default)]
    pub comment: Option<String>,
}

impl RuleDescriptor {
    /// Whether nothing is left of the change itself.
    pub fn replaces(&self) -> bool {
        self.instead && self.condition.is_none()
    }
}
