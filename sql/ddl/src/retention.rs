//! The storage parameters `ttl` and `ttl_column`. A background job deletes the rows that they let expire.

use catalog::{Descriptor, TableDescriptor, tuning::set_option};
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{FormatSettings, Interval, Oid, datetime::parse_interval};

use crate::Changes;

const TTL: &str = "ttl";
const TTL_COLUMN: &str = "ttl_column";
/// Of each field of the interval, so that subtracting it from the present cannot overflow.
const YEARS_MAX: i64 = 1000;
const DAY_MICROS: i64 = 86_400_000_000;

/// How long a table keeps its rows.
#[derive(Debug, PartialEq, Eq)]
pub struct Retention<'t> {
    /// An interval.
    pub ttl: &'t str,
    /// The column that it counts from.
    pub column: &'t str,
}

impl<'t> Retention<'t> {
    pub fn of(table: &'t TableDescriptor) -> Option<Self> {
        Some(Self { ttl: option(table, TTL)?, column: option(table, TTL_COLUMN)? })
    }

    fn check(&self, table: &TableDescriptor) -> SqlResult<()> {
        let is_valid = |Interval { months, days, micros }| {
            let fields = [(months.into(), 12), (days.into(), 366), (micros, 366 * DAY_MICROS)];
            fields.iter().all(|(count, yearly)| (0..=YEARS_MAX * yearly).contains(count))
                && fields.iter().any(|(count, _)| *count > 0)
        };
        // A bare number would mean seconds, and whoever meant days would lose the rows.
        let has_unit = self.ttl.trim().parse::<f64>().is_err();
        if !has_unit || !parse_interval(self.ttl, -1, &FormatSettings::default()).is_ok_and(is_valid) {
            let message = format!("invalid value for interval option \"{TTL}\": {}", self.ttl);
            let detail = format!("It needs a unit, and must be above zero and at most {YEARS_MAX} years.");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message).with_detail(detail));
        }
        let (state, need) = match table.position_by_name(self.column).map(|at| table.columns[at].sql_type.oid) {
            Some(Oid::TIMESTAMPTZ | Oid::TIMESTAMP | Oid::DATE) => return Ok(()),
            Some(_) => (SqlState::DatatypeMismatch, "be a timestamp or a date"),
            None => (SqlState::UndefinedColumn, "exist"),
        };
        let message = format!("{TTL_COLUMN} \"{}\" of table \"{}\" must {need}", self.column, table.name);
        Err(SqlError::new(state, message))
    }
}

pub(crate) fn is_parameter(name: &str) -> bool {
    [TTL, TTL_COLUMN].contains(&name)
}

fn option<'t>(table: &'t TableDescriptor, name: &str) -> Option<&'t str> {
    table.tuning.options.iter().find_map(|option| option.strip_prefix(name)?.strip_prefix('='))
}

pub(crate) fn rename_column(table: &mut TableDescriptor, name: &str, new_name: &str) {
    if option(table, TTL_COLUMN) == Some(name) {
        set_option(&mut table.tuning.options, TTL_COLUMN, Some(new_name));
    }
}

impl Changes<'_> {
    /// Checks the tables as the statement leaves them, which covers every way to drop or change the column.
    pub(crate) fn check_retention(&self) -> SqlResult<()> {
        for object in self.touched.iter().filter_map(|oid| self.draft.catalog.get(*oid)) {
            let Descriptor::Table(table) = object else { continue };
            if option(table, TTL).or(option(table, TTL_COLUMN)).is_none() {
                continue;
            }
            let is_temporary = self.draft.catalog.schema_name(table.schema) == Some(&self.draft.actor.temp_schema);
            let is_upgraded = self.store.client().cluster_version() >= ClusterVersion::DESCRIPTOR_OPTIONS;
            let unsupported = [
                (table.family.is_partitioned(), "ttl on a partitioned table"),
                (table.materialized.is_some(), "ttl on a materialized view"),
                (is_temporary, "ttl on a temporary table"),
                (!is_upgraded, "ttl before every node is upgraded"),
            ];
            if let Some((_, what)) = unsupported.into_iter().find(|(applies, _)| *applies) {
                return Err(SqlError::unsupported(what));
            }
            let half = || SqlError::new(SqlState::InvalidParameterValue, "ttl and ttl_column must be set together");
            Retention::of(table).ok_or_else(half)?.check(table)?;
        }
        Ok(())
    }
}
