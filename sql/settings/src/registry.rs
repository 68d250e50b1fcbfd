//! The parameters PostgreSQL 15 has, read once from a table.
//!
//! Columns of `parameters.tsv`: name, type, unit, context, default, minimum, maximum, enum values, flag, description. The flag
//! `fixed` marks parameters whose other values would change what statements mean: those are refused with 0A000
//! instead of being ignored. `hidden` ones are left out of SHOW ALL. `cluster` ones have one value for all nodes.
//! `pool` ones are limits that the sessions of a role or a database share.
//! Only parameters that take effect or tell of the server have a description.

use std::{collections::HashMap, sync::OnceLock};

/// The one parameter of sessions whose default ALTER SYSTEM sets.
pub const PRESENTED_VERSION: &str = "sharddb.postgresql_version";

/// The least version whose rules about roles and event triggers hold, whatever a session presents.
pub const ENFORCED_VERSION: &str = "sharddb.enforced_postgresql_version";

/// Who may change a parameter, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Context {
    /// Never.
    Internal,
    /// At server start.
    Postmaster,
    /// In the configuration file.
    Sighup,
    /// At connection start.
    Backend,
    /// Superusers, at connection start.
    SuperuserBackend,
    /// Superusers.
    Superuser,
    /// Anyone.
    User,
}

impl Context {
    fn parse(text: &str) -> Self {
        match text {
            "internal" => Self::Internal,
            "postmaster" => Self::Postmaster,
            "sighup" => Self::Sighup,
            "backend" => Self::Backend,
            "superuser-backend" => Self::SuperuserBackend,
            "superuser" => Self::Superuser,
            _ => Self::User,
        }
    }

    /// As `pg_settings.context` prints it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Internal => "internal",
            Self::Postmaster => "postmaster",
            Self::Sighup => "sighup",
            Self::Backend => "backend",
            Self::SuperuserBackend => "superuser-backend",
            Self::Superuser => "superuser",
            Self::User => "user",
        }
    }
}

/// The type of a parameter.
#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    Bool,
    Integer { min: i64, max: i64 },
    Real { min: f64, max: f64 },
    Enum { values: Vec<&'static str> },
    String,
}

/// One parameter.
#[derive(Debug)]
pub struct Parameter {
    pub name: &'static str,
    pub kind: Kind,
    /// Base unit: ms, s, min, B, kB, 8kB, MB or empty.
    pub unit: &'static str,
    pub context: Context,
    pub default: &'static str,
    pub fixed: bool,
    pub hidden: bool,
    /// One value for the whole cluster, kept by the meta group.
    pub cluster: bool,
    /// A limit of a role or a database, which no session can set for itself.
    pub pool: bool,
    /// As `pg_settings` has them.
    pub category: &'static str,
    pub description: &'static str,
}

impl Parameter {
    /// Whether clients are told of its changes (ParameterStatus).
    pub fn reported(&self) -> bool {
        const REPORTED: [&str; 13] = [
            "application_name",
            "client_encoding",
            "DateStyle",
            "default_transaction_read_only",
            "in_hot_standby",
            "integer_datetimes",
            "IntervalStyle",
            "is_superuser",
            "server_encoding",
            "server_version",
            "session_authorization",
            "standard_conforming_strings",
            "TimeZone",
        ];
        REPORTED.contains(&self.name)
    }
}

struct Registry {
    parameters: Vec<Parameter>,
    /// Lower-case name to position.
    positions: HashMap<String, usize>,
}

fn registry() -> &'static Registry {
    static REGISTRY: OnceLock<Registry> = OnceLock::new();
    REGISTRY.get_or_init(|| {
        let parameters: Vec<Parameter> = include_str!("parameters.tsv").lines().filter_map(parse_line).collect();
        let positions = parameters.iter().enumerate().map(|(i, p)| (p.name.to_lowercase(), i)).collect();
        Registry { parameters, positions }
    })
}

fn parse_line(line: &'static str) -> Option<Parameter> {
    let mut fields = line.split('\t');
    let mut next = || fields.next().unwrap_or_default();
    let (name, kind, unit, context, default) = (next(), next(), next(), next(), next());
    let (min, max, values, flag) = (next(), next(), next(), next());
    let kind = match kind {
        "bool" => Kind::Bool,
        "integer" => Kind::Integer { min: min.parse().ok()?, max: max.parse().ok()? },
        "real" => Kind::Real { min: min.parse().ok()?, max: max.parse().ok()? },
        "enum" => Kind::Enum { values: values.split(',').collect() },
        _ => Kind::String,
    };
    let context = Context::parse(context);
    let [fixed, hidden, cluster, pool] =
        ["fixed", "hidden", "cluster", "pool"].map(|name| flag.split(',').any(|flag| flag == name));
    let (category, description) = match (next(), context) {
        ("", _) if fixed => ("Compatibility", "A parameter of PostgreSQL that can only have its default here."),
        ("", _) => ("Compatibility", "A parameter of PostgreSQL that has no effect here."),
        (text, _) if cluster => ("Cluster", text),
        (text, Context::User | Context::Superuser) => ("Session", text),
        (text, _) => ("Node", text),
    };
    Some(Parameter { name, kind, unit, context, default, fixed, hidden, cluster, pool, category, description })
}

/// Every parameter, sorted by name.
pub fn parameters() -> &'static [Parameter] {
    &registry().parameters
}

/// The parameter with this name, whatever its case.
pub fn parameter(name: &str) -> Option<&'static Parameter> {
    position(name).map(|at| &parameters()[at])
}

/// Position in [`parameters`] of the parameter with this name, whatever its case.
pub(crate) fn position(name: &str) -> Option<usize> {
    let positions = &registry().positions;
    positions.get(name).or_else(|| positions.get(&name.to_lowercase())).copied()
}

/// The stored value of a parameter of the cluster.
pub fn cluster_value(parameter: &Parameter, settings: &[proto::meta::Setting]) -> String {
    let set = settings.iter().find(|setting| setting.name == parameter.name);
    set.and_then(|setting| setting.value.clone()).unwrap_or_else(|| parameter.default.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_of_the_table_is_a_parameter() {
        assert_eq!(parameters().len(), include_str!("parameters.tsv").lines().count());
        assert_eq!(position("timezone"), position("TimeZone"));
        assert!(position("no_such").is_none());
    }
}
