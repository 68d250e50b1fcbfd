//! Which changes of a column's type leave what is stored as it is, so that ALTER COLUMN TYPE changes only the catalog.
//!
//! The conversion must keep every value, and the new type must read the old one's row fields, index keys and hashes, and the
//! texts in its statistics and its missing value. A modifier is part of none of these. Integers are as wide in keys as their
//! type. The two timestamp types share one encoding, and those texts are written and read in UTC.

use access::bind;
use catalog::{IndexDescriptor, TableDescriptor};
use plan::Expr;
use sql_error::SqlResult;
use types::{Interval, Oid, SqlType, TimeZone, text::fit_interval};

use crate::Draft;

/// Names of zones that have never had an offset, without `Etc/` before and an offset of zero behind them.
const UTC_NAMES: [&str; 8] = ["", "<+00>", "GMT", "GREENWICH", "UCT", "UNIVERSAL", "UTC", "ZULU"];

/// Digits of a second's fraction in a type without a modifier.
const PRECISION_MAX: i32 = 6;

/// What a numeric's modifier has added to its precision and scale.
const NUMERIC_MODIFIER_MIN: i32 = 4;

impl Draft {
    /// Whether rows and index entries stay valid when the column at a position, which has its new type in `table`, changes from
    /// the type `from`. `using` is the bound USING clause.
    pub(crate) fn keeps_storage(
        &self,
        table: &TableDescriptor,
        at: usize,
        from: SqlType,
        using: Option<&Expr>,
    ) -> SqlResult<bool> {
        let (column, zone) = (&table.columns[at], &self.eval.time_zone);
        let to = column.sql_type;
        if !keeps_values(from, to, zone) || using.is_some_and(|using| !is_relabelled(using, at, zone)) {
            return Ok(false);
        }
        if from.oid == to.oid || is_varying(from.oid) {
            return Ok(true);
        }
        let has_key = |index: &IndexDescriptor| index.columns.iter().any(|key| key.column == column.id);
        if !changes_time_zone(from, to) {
            return Ok(!table.indexes.iter().any(has_key));
        }
        for index in &table.indexes {
            if (index.inverted && has_key(index)) || self.computes_from(table, index, at)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether an expression or the predicate of an index reads a column.
    fn computes_from(&self, table: &TableDescriptor, index: &IndexDescriptor, at: usize) -> SqlResult<bool> {
        let expressions = index.columns.iter().filter_map(|key| key.expression.as_ref());
        for text in expressions.map(|expression| &*expression.text).chain(index.predicate.as_deref()) {
            if plan::visit::columns_of(&bind::row_expression(&self.catalog, &self.eval, table, text)?).contains(&at) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether a timestamp gains or loses its time zone. Expressions over it may have other values then.
pub(crate) fn changes_time_zone(from: SqlType, to: SqlType) -> bool {
    matches!((from.oid, to.oid), (Oid::TIMESTAMP, Oid::TIMESTAMPTZ) | (Oid::TIMESTAMPTZ, Oid::TIMESTAMP))
}

/// Whether an expression is the column at a position under casts that keep its values, as in `USING price::numeric(12, 2)`.
fn is_relabelled(mut expr: &Expr, at: usize, zone: &TimeZone) -> bool {
    while let Expr::Cast { input, sql_type, .. } = expr {
        if !keeps_values(input.sql_type(), *sql_type, zone) {
            return false;
        }
        expr = input.as_ref();
    }
    matches!(expr, Expr::Column { index, .. } if *index == at)
}

/// Whether stored values of one type are values of the other as they are.
fn keeps_values(from: SqlType, to: SqlType, zone: &TimeZone) -> bool {
    // What becomes a value of a domain is checked.
    if to.domain != Oid::INVALID && to.domain != from.domain {
        return false;
    }
    let is_integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    if is_integer(from.oid) && is_integer(to.oid) {
        let width = |oid: Oid| oid.type_info().map_or(0, |info| info.length);
        return width(from.oid) <= width(to.oid);
    }
    let is_encoded_alike = from.oid == to.oid
        || (is_varying(from.oid) && is_varying(to.oid))
        || (changes_time_zone(from, to) && is_utc(zone));
    is_encoded_alike && modifier_admits(from, to)
}

fn is_varying(oid: Oid) -> bool {
    matches!(oid, Oid::TEXT | Oid::VARCHAR)
}

/// Whether the modifier of `to` neither changes nor refuses a value that fits that of `from`.
fn modifier_admits(from: SqlType, to: SqlType) -> bool {
    let (old, new) = (if from.oid == Oid::TEXT { -1 } else { from.modifier }, to.modifier);
    if new < 0 || new == old {
        return true;
    }
    match to.oid {
        Oid::VARCHAR | Oid::VARBIT => (0..=new).contains(&old),
        Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ => new >= PRECISION_MAX || (0..=new).contains(&old),
        Oid::NUMERIC => {
            // The precision is the upper half. Values keep their display scale, so the scale cannot even grow.
            let scale = |modifier: i32| (modifier - NUMERIC_MODIFIER_MIN) & 0xffff;
            (NUMERIC_MODIFIER_MIN..=new).contains(&old) && scale(old) == scale(new)
        }
        Oid::INTERVAL => {
            // With a one in every field and digit, this loses something to any coarser modifier.
            let finest = fit_interval(Interval { months: 13, days: 1, micros: 3_661_111_111 }, old);
            fit_interval(finest, new) == finest
        }
        _ => false,
    }
}

/// Whether local time in a zone is UTC at all times.
fn is_utc(zone: &TimeZone) -> bool {
    let name = match zone {
        TimeZone::Fixed(east, _) => return *east == 0,
        TimeZone::Named(zone) => zone.name().to_ascii_uppercase(),
        TimeZone::Posix(zone) => zone.name.to_ascii_uppercase(),
    };
    UTC_NAMES.contains(&name.trim_start_matches("ETC/").trim_end_matches(['0', ':', '+', '-']))
}
