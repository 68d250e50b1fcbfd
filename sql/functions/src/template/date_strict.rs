//! Reading by a template as `.datetime()` of SQL/JSON does: to the letter, and into the type that the template means.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum,
    datetime::DAY_MICROS,
    text::{fit_time, fit_timestamp},
};

use super::{
    date_in::{invalid, read_nodes},
    date_node::{Field, Node, parse},
    read_fields::ReadFields,
};
use crate::datetime::out_of_range;

/// Why there is no value.
pub(crate) enum Refusal {
    /// The template is wrong, whatever the input.
    Template(SqlError),
    /// The input does not go with it.
    Input(SqlError),
}

/// What the fields of a template tell.
#[derive(Default)]
struct Parts {
    date: bool,
    time: bool,
    zone: bool,
}

fn parts(nodes: &[Node]) -> Parts {
    let mut parts = Parts::default();
    for node in nodes {
        let Node::Field(field) = node else { continue };
        match field.field {
            Field::Exact => {}
            Field::ZoneHours | Field::ZoneMinutes | Field::ZoneName | Field::ZoneOffset => parts.zone = true,
            Field::Meridiem { .. }
            | Field::Hour12
            | Field::Hour24
            | Field::Minute
            | Field::Second
            | Field::SecondOfDay
            | Field::Milliseconds
            | Field::Microseconds
            | Field::Fraction(_) => parts.time = true,
            _ => parts.date = true,
        }
    }
    parts
}

/// Only these may stand between fields without quotes.
const SEPARATORS: &str = "-./,':; ";

fn check(nodes: &[Node]) -> SqlResult<()> {
    let other = |node: &Node| match node {
        Node::Separator(c) | Node::Space(c) if !SEPARATORS.contains(*c) => Some(c.to_string()),
        Node::Literal(text) => Some(text.clone()),
        _ => None,
    };
    match nodes.iter().find_map(other) {
        Some(found) => Err(invalid(format!("invalid datetime format separator: \"{found}\""))),
        None => Ok(()),
    }
}

/// Reads a date, time or timestamp; answers also the offset it was written with, in seconds east of Greenwich.
pub(crate) fn read_by_template(input: &str, template: &str) -> Result<(Datum, i32), Refusal> {
    let nodes = parse(template);
    check(&nodes).map_err(Refusal::Template)?;
    let parts = parts(&nodes);
    read_nodes(input, &nodes, true).and_then(|found| value(&found, &parts, input)).map_err(Refusal::Input)
}

fn value(found: &ReadFields, parts: &Parts, input: &str) -> SqlResult<(Datum, i32)> {
    let precision = if found.precision > 0 { found.precision } else { 6 };
    let (days, time) = found.local(input)?;
    let zone = |kind: &str| {
        let missing = || invalid(format!("missing time zone in input string for type {kind}"));
        found.offset(input)?.ok_or_else(missing)
    };
    Ok(match (parts.date, parts.time, parts.zone) {
        (true, true, zoned) => {
            let local = days.checked_mul(DAY_MICROS).and_then(|micros| micros.checked_add(time));
            let local = fit_timestamp(local.ok_or_else(|| out_of_range("timestamp"))?, precision);
            if zoned {
                let east = zone("timestamptz")?;
                (Datum::TimestampTz(local.saturating_sub(i64::from(east) * 1_000_000)), east)
            } else {
                (Datum::Timestamp(local), 0)
            }
        }
        (true, false, true) => return Err(invalid("datetime format is zoned but not timed".to_owned())),
        (true, false, false) => {
            let days = i32::try_from(days).map_err(|_| {
                SqlError::new(SqlState::DatetimeFieldOverflow, format!("date out of range: \"{input}\""))
            })?;
            (Datum::Date(days), 0)
        }
        (false, true, true) => {
            let east = zone("timetz")?;
            (Datum::TimeTz(fit_time(time, precision), -east), east)
        }
        (false, true, false) => (Datum::Time(fit_time(time, precision)), 0),
        (false, false, _) => return Err(invalid("datetime format is not dated and not timed".to_owned())),
    })
}
