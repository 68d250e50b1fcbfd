//! Typed forms of the parameters that statements read, derived whenever one changes.

use std::{sync::Arc, time::Duration};

use plan::IsolationLevel;
use sql_error::Severity;
use types::{Encoding, FormatSettings, IntervalStyle, PgVersion, TimeZone};

use crate::{text, time_zone};

/// What statements read of the parameters.
#[derive(Clone, Debug)]
pub struct Effective {
    /// How values are printed and read.
    pub format: FormatSettings,
    pub statement_timeout: Option<Duration>,
    pub transaction_timeout: Option<Duration>,
    /// `log_min_duration_statement`
    pub slow_statement: Option<Duration>,
    /// 0 waits without bound.
    pub lock_timeout_ms: u32,
    pub idle_in_transaction_timeout: Option<Duration>,
    pub idle_session_timeout: Option<Duration>,
    /// As set, `$user` included.
    pub search_path: Arc<[String]>,
    pub default_isolation: IsolationLevel,
    pub default_read_only: bool,
    pub default_deferrable: bool,
    /// Notices below this are not sent; `None` sends nothing but INFO.
    pub min_notice: Option<Severity>,
    /// Shards of a new table that does not say.
    pub default_shards: u16,
    /// Likewise its placement rule.
    pub default_placement: catalog::Placement,
    /// Whether it may lie in the shards of other tables.
    pub shares_shards: bool,
    /// Policies filter rows; off: a statement that they would filter for fails.
    pub row_security: bool,
    /// `max_stack_depth`, which says how many calls may be inside each other.
    pub stack_kb: usize,
    /// A backslash begins an escape in every string (`standard_conforming_strings`).
    pub has_escapes: bool,
    /// `escape_string_warning`
    pub warns_of_escapes: bool,
    /// How old what a query reads may be; `None`: not at all.
    pub max_staleness: Option<Duration>,
    /// `sharddb.columnar`; `None` is `auto`.
    pub columnar: Option<bool>,
    pub tcp: TcpSettings,
    /// `temp_file_limit`
    pub temp_file_bytes: Option<u64>,
}

/// How a client that has vanished is noticed. 0 stands for the server's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TcpSettings {
    /// `tcp_keepalives_idle`
    pub idle_seconds: u32,
    /// `tcp_keepalives_interval`
    pub interval_seconds: u32,
    /// `tcp_keepalives_count`
    pub count: u32,
    /// `tcp_user_timeout`
    pub user_timeout_ms: u32,
}

impl Effective {
    /// Derives every typed form; `value` answers a parameter's stored value by its exact name. Values were checked
    /// when they were set, so what does not parse keeps the default.
    pub(crate) fn derive<'a>(value: impl Fn(&'static str) -> &'a str) -> Self {
        let millis = |name| Some(Duration::from_millis(value(name).parse().unwrap_or(0))).filter(|d| !d.is_zero());
        let defaults = FormatSettings::default();
        let style = (defaults.date_style, defaults.date_order);
        let (date_style, date_order) = text::date_style(value("DateStyle"), style).unwrap_or(style);
        let time_zone = time_zone::parse(value("TimeZone"))
            .map_or(TimeZone::Named(types::datetime::NamedZone::utc()), |(time_zone, _)| time_zone);
        Self {
            format: FormatSettings {
                time_zone,
                date_style,
                date_order,
                interval_style: interval_style(value("IntervalStyle")),
                extra_float_digits: value("extra_float_digits").parse().unwrap_or(1),
                bytea_hex: value("bytea_output") != "escape",
                xml_document: value("xmloption") == "document",
                xml_hex: value("xmlbinary") == "hex",
                encoding: Encoding::named(value("client_encoding")).unwrap_or(Encoding::UTF8),
                names: None,
                version: if value(crate::PRESENTED_VERSION) == "18" { PgVersion::V18 } else { PgVersion::V15 },
                text_search: text::search_configuration(value("default_text_search_config")).unwrap_or_default(),
            },
            statement_timeout: millis("statement_timeout"),
            transaction_timeout: millis("transaction_timeout"),
            slow_statement: value("log_min_duration_statement").parse().ok().map(Duration::from_millis),
            tcp: TcpSettings {
                idle_seconds: value("tcp_keepalives_idle").parse().unwrap_or(0),
                interval_seconds: value("tcp_keepalives_interval").parse().unwrap_or(0),
                count: value("tcp_keepalives_count").parse().unwrap_or(0),
                user_timeout_ms: value("tcp_user_timeout").parse().unwrap_or(0),
            },
            temp_file_bytes: value("temp_file_limit").parse::<u64>().ok().map(|kilobytes| kilobytes << 10),
            lock_timeout_ms: value("lock_timeout").parse().unwrap_or(0),
            idle_in_transaction_timeout: millis("idle_in_transaction_session_timeout"),
            idle_session_timeout: millis("idle_session_timeout"),
            search_path: text::identifier_list("search_path", value("search_path")).unwrap_or_default().into(),
            default_isolation: isolation(value("default_transaction_isolation")),
            default_read_only: value("default_transaction_read_only") == "on",
            default_deferrable: value("default_transaction_deferrable") == "on",
            min_notice: min_notice(value("client_min_messages")),
            row_security: value("row_security") != "off",
            stack_kb: value("max_stack_depth").parse().unwrap_or(2048),
            has_escapes: value("standard_conforming_strings") == "off",
            warns_of_escapes: value("escape_string_warning") == "on",
            columnar: Some(value("sharddb.columnar")).filter(|mode| *mode != "auto").map(|mode| mode == "on"),
            max_staleness: millis("sharddb.max_staleness"),
            default_shards: value("sharddb.default_shards").parse().unwrap_or(1),
            shares_shards: value("sharddb.share_shards") == "on",
            default_placement: catalog::Placement {
                replicas_in: value("sharddb.default_replicas_in").to_owned(),
                leader_in: value("sharddb.default_leader_in").to_owned(),
                ..catalog::Placement::default()
            },
        }
    }
}

fn interval_style(text: &str) -> IntervalStyle {
    match text {
        "postgres_verbose" => IntervalStyle::PostgresVerbose,
        "sql_standard" => IntervalStyle::SqlStandard,
        "iso_8601" => IntervalStyle::Iso8601,
        _ => IntervalStyle::Postgres,
    }
}

/// The level of this name.
pub fn isolation(text: &str) -> IsolationLevel {
    match text {
        "serializable" => IsolationLevel::Serializable,
        "repeatable read" => IsolationLevel::RepeatableRead,
        "read uncommitted" => IsolationLevel::ReadUncommitted,
        _ => IsolationLevel::ReadCommitted,
    }
}

fn min_notice(text: &str) -> Option<Severity> {
    match text {
        "warning" => Some(Severity::Warning),
        "error" => None,
        "notice" => Some(Severity::Notice),
        "log" => Some(Severity::Log),
        _ => Some(Severity::Debug),
    }
}
