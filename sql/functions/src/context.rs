//! What functions read besides their arguments.

use catalog::{system_column::FROZEN, temporary::TEMP_SCHEMA_PREFIX};
use sql_error::SqlResult;

use crate::Host;

/// Values that stable and volatile functions read. Filled once a statement, by the session.
#[derive(Clone, Debug)]
pub struct EvalContext {
    /// Start of the transaction (`now()`): microseconds since 1970-01-01 UTC.
    pub transaction_time: i64,
    /// Start of the statement, which may be one of a routine: microseconds since 1970-01-01 UTC.
    pub statement_time: i64,
    /// Start of the client's statement (`statement_timestamp()`), likewise.
    pub client_statement_time: i64,
    /// Session time zone.
    pub time_zone: types::TimeZone,
    /// DateStyle, IntervalStyle, extra_float_digits, bytea_output: how values become text.
    pub format: types::FormatSettings,
    /// Name of the current role.
    pub user: std::sync::Arc<str>,
    /// Name of the session's role.
    pub session_user: std::sync::Arc<str>,
    /// Name of the database.
    pub database: std::sync::Arc<str>,
    /// Schemas on the search path that exist, in order.
    pub search_path: std::sync::Arc<[String]>,
    /// Process id shown to clients.
    pub backend_pid: i32,
    /// The session, for functions that read its catalog, settings or sequences. Absent at shards, which run no such
    /// function.
    pub host: Option<std::sync::Arc<dyn Host>>,
}

impl EvalContext {
    /// For what is computed outside of any session: nobody's, at the epoch, with the usual formats.
    pub fn without_session() -> Self {
        let format = types::FormatSettings::default();
        Self {
            transaction_time: 0,
            statement_time: 0,
            client_statement_time: 0,
            time_zone: format.time_zone.clone(),
            format,
            user: "".into(),
            session_user: "".into(),
            database: "".into(),
            search_path: [].into(),
            backend_pid: 0,
            host: None,
        }
    }

    /// Whether the session sees the catalogs of PostgreSQL 18.
    pub fn presents_18(&self) -> bool {
        self.format.version == types::PgVersion::V18
    }

    /// Whether the rules of PostgreSQL 18 about roles and event triggers hold. An ordinary role cannot switch them off.
    pub fn enforces_18(&self) -> bool {
        let enforced = || self.host.as_deref()?.setting("sharddb.enforced_postgresql_version");
        self.presents_18() || enforced().is_some_and(|version| version == "18")
    }

    /// Whether `session_replication_role` is replica, which switches off foreign keys and ordinary triggers and rules.
    pub fn is_replica(&self) -> bool {
        let role = self.host.as_deref().and_then(|host| host.setting("session_replication_role"));
        role.is_some_and(|role| role == "replica")
    }

    /// The number that rows of the running transaction have for `xmin`.
    pub fn writer(&self) -> SqlResult<u32> {
        let Some(host) = self.host.as_deref() else { return Ok(FROZEN) };
        Ok(host.writer_number(self.transaction_time)?.map_or(FROZEN, |number| number as u32))
    }

    /// Whether the running transaction has written the row that has this `xmin`.
    pub fn is_own_writer(&self, xmin: u32) -> bool {
        self.host.as_deref().is_some_and(|host| host.is_own_writer(xmin))
    }

    /// Name of the schema that holds the session's temporary relations, once it has any.
    pub fn temp_schema(&self) -> String {
        format!("{TEMP_SCHEMA_PREFIX}{}", self.backend_pid)
    }

    /// Schemas in which a relation's bare name is looked for: temporary relations and system catalogs come first unless
    /// the search path gives them another place.
    pub fn relation_path(&self) -> Vec<String> {
        let implicit = [self.temp_schema(), "pg_catalog".to_owned()].into_iter();
        let implicit = implicit.filter(|schema| !self.search_path.contains(schema));
        implicit.chain(self.search_path.iter().cloned()).collect()
    }
}
