//! When a table is due for auto-analyze: PostgreSQL's settings, and the storage parameters that override them for one table.

use std::time::Duration;

use catalog::TableDescriptor;
use proto::meta::Setting;
use settings::{cluster_value, parameter, parse_bool};

const THRESHOLD: &str = "autovacuum_analyze_threshold";
const SCALE_FACTOR: &str = "autovacuum_analyze_scale_factor";

/// The cluster's settings for auto-analyze.
pub(super) struct Policy {
    pub(super) enabled: bool,
    /// The least time between two rounds of a node.
    pub(super) nap: Duration,
    threshold: f64,
    scale_factor: f64,
}

impl Policy {
    /// From the cluster settings that are set, whose values were normalized then.
    pub(super) fn new(settings: &[Setting]) -> Self {
        let value = |name: &str| parameter(name).map(|found| cluster_value(found, settings)).unwrap_or_default();
        Self {
            enabled: value("autovacuum") == "on",
            nap: Duration::from_secs(value("autovacuum_naptime").parse().unwrap_or_default()),
            threshold: value(THRESHOLD).parse().unwrap_or_default(),
            scale_factor: value(SCALE_FACTOR).parse().unwrap_or_default(),
        }
    }

    /// The number of changed rows above which a table is analyzed; `None` if it never is.
    pub(super) fn limit(&self, table: &TableDescriptor) -> Option<f64> {
        if option(table, "autovacuum_enabled").and_then(parse_bool) == Some(false) {
            return None;
        }
        let number = |name: &str| option(table, name).and_then(|value| value.parse::<f64>().ok());
        let rows = table.statistics.as_ref().map_or(0, |known| known.rows) as f64;
        Some(number(THRESHOLD).unwrap_or(self.threshold) + number(SCALE_FACTOR).unwrap_or(self.scale_factor) * rows)
    }
}

/// The value of a storage parameter.
fn option<'t>(table: &'t TableDescriptor, name: &str) -> Option<&'t str> {
    table.tuning.options.iter().find_map(|option| option.strip_prefix(name)?.strip_prefix('='))
}
