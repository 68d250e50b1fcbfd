//! Storage parameters of tables and columns: known by name and range, kept as text.

use sql_error::{SqlError, SqlResult, SqlState};

/// What a parameter's value is.
enum Kind {
    Bool,
    Integer(i64, i64),
    Real(f64, f64),
    Listed(&'static [&'static str]),
}

/// PostgreSQL's parameters of tables. Those of TOAST tables have the same names behind `toast.`.
const PARAMETERS: [(&str, Kind); 24] = [
    ("fillfactor", Kind::Integer(10, 100)),
    ("toast_tuple_target", Kind::Integer(128, 8160)),
    ("parallel_workers", Kind::Integer(0, 1024)),
    ("user_catalog_table", Kind::Bool),
    ("vacuum_truncate", Kind::Bool),
    ("vacuum_index_cleanup", Kind::Listed(&["auto", "on", "off", "true", "false", "yes", "no", "1", "0"])),
    ("log_autovacuum_min_duration", Kind::Integer(-1, 2_147_483_647)),
    ("autovacuum_enabled", Kind::Bool),
    ("autovacuum_vacuum_threshold", Kind::Integer(0, 2_147_483_647)),
    ("autovacuum_vacuum_insert_threshold", Kind::Integer(-1, 2_147_483_647)),
    ("autovacuum_analyze_threshold", Kind::Integer(0, 2_147_483_647)),
    ("autovacuum_vacuum_cost_limit", Kind::Integer(1, 10_000)),
    ("autovacuum_vacuum_cost_delay", Kind::Real(0.0, 100.0)),
    ("autovacuum_vacuum_scale_factor", Kind::Real(0.0, 100.0)),
    ("autovacuum_vacuum_insert_scale_factor", Kind::Real(0.0, 100.0)),
    ("autovacuum_analyze_scale_factor", Kind::Real(0.0, 100.0)),
    ("autovacuum_freeze_min_age", Kind::Integer(0, 1_000_000_000)),
    ("autovacuum_freeze_max_age", Kind::Integer(100_000, 2_000_000_000)),
    ("autovacuum_freeze_table_age", Kind::Integer(0, 2_000_000_000)),
    ("autovacuum_multixact_freeze_min_age", Kind::Integer(0, 1_000_000_000)),
    ("autovacuum_multixact_freeze_max_age", Kind::Integer(10_000, 2_000_000_000)),
    ("autovacuum_multixact_freeze_table_age", Kind::Integer(0, 2_000_000_000)),
    // Of indexes.
    ("deduplicate_items", Kind::Bool),
    ("buffering", Kind::Listed(&["auto", "on", "off"])),
];

/// Parameters of columns.
const COLUMN_PARAMETERS: [(&str, Kind); 2] =
    [("n_distinct", Kind::Real(-1.0, f64::MAX)), ("n_distinct_inherited", Kind::Real(-1.0, f64::MAX))];

/// A parameter of a table that is set to a value or, without one, set back.
///
/// # Errors
/// 22023 for an unknown name and a value that does not fit.
pub fn storage_parameter(name: &str, value: Option<&str>) -> SqlResult<()> {
    let plain = name.strip_prefix("toast.").unwrap_or(name);
    check(&PARAMETERS, name, plain, value)
}

/// The same for a table that may have a retention time. Its parameters are checked together, against the table's columns.
pub fn table_parameter(name: &str, value: Option<&str>) -> SqlResult<()> {
    if matches!(name, "ttl" | "ttl_column") { Ok(()) } else { storage_parameter(name, value) }
}

/// The same of a column.
pub fn column_parameter(name: &str, value: Option<&str>) -> SqlResult<()> {
    check(&COLUMN_PARAMETERS, name, name, value)
}

fn check(known: &[(&str, Kind)], name: &str, plain: &str, value: Option<&str>) -> SqlResult<()> {
    let Some((_, kind)) = known.iter().find(|(known, _)| *known == plain) else { return Err(unrecognized(name)) };
    let Some(value) = value else { return Ok(()) };
    let invalid = |kind: &str| Err(refused(format!("invalid value for {kind} option \"{plain}\": {value}")));
    let beyond = |low: String, high: String| {
        Err(refused(format!("value {value} out of bounds for option \"{plain}\""))
            .with_detail(format!("Valid values are between \"{low}\" and \"{high}\".")))
    };
    match kind {
        Kind::Bool if !is_bool(value) => invalid("boolean"),
        Kind::Integer(low, high) => match value.parse::<i64>() {
            Ok(number) if (*low..=*high).contains(&number) => Ok(()),
            Ok(_) => beyond(low.to_string(), high.to_string()),
            Err(_) => invalid("integer"),
        },
        Kind::Real(low, high) => match value.parse::<f64>() {
            Ok(number) if (*low..=*high).contains(&number) => Ok(()),
            Ok(_) => beyond(format!("{low:.6}"), format!("{high:.6}")),
            Err(_) => invalid("floating point"),
        },
        Kind::Listed(values) if !values.contains(&value) => invalid("enum"),
        Kind::Bool | Kind::Listed(_) => Ok(()),
    }
}

/// Whether a text reads as a boolean: a beginning of a word that only it can be.
pub fn is_bool(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let begins = |word: &str, least: usize| text.len() >= least && word.starts_with(&text);
    matches!(text.as_str(), "0" | "1")
        || begins("true", 1)
        || begins("false", 1)
        || begins("yes", 1)
        || begins("no", 1)
        || begins("on", 2)
        || begins("off", 2)
}

/// Whether a text reads as false.
pub(crate) fn is_false(text: &str) -> bool {
    is_bool(text) && matches!(text.to_ascii_lowercase().as_bytes(), [b'0' | b'f' | b'n', ..] | [b'o', b'f', ..])
}

fn refused(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// 22023 for a parameter that nobody knows.
pub fn unrecognized(name: &str) -> SqlError {
    refused(format!("unrecognized parameter \"{name}\""))
}
