//! Types by their names, and names of types.
//!
//! Code without a catalog names a user-defined type by its OID between two marks; where text leaves the session,
//! [`Names::spell`](crate::names::Names::spell) puts the name there.

use crate::{Oid, SqlType, all_types, internal_types::kept_type_name, interrupt::Polled};

/// The mark before the OID of a type whose name is to be put there: a character for private use.
pub const OPEN: char = '\u{f8f0}';
/// The mark behind it.
pub const CLOSE: char = '\u{f8f1}';

/// A type as messages name it, without a length or precision.
pub fn type_name(oid: Oid) -> String {
    if let Some(info) = oid.type_info() {
        return info.sql_name.to_owned();
    }
    match oid.element_type() {
        Some(element) => type_name(element) + "[]",
        None if oid.is_user_defined() => format!("{OPEN}{oid}{CLOSE}"),
        None => kept_type_name(oid).unwrap_or("???").to_owned(),
    }
}

/// A label of an enum where its name is not known: the type and the position, to be spelled as a type is.
pub fn label_mark(oid: Oid, position: i64) -> String {
    format!("{OPEN}{oid}:{position}{CLOSE}")
}

/// Fields of an interval type, by the bits of its modifier.
const INTERVAL_FIELDS: &[(i32, &str)] = &[
    (1 << 2, " year"),
    (1 << 1, " month"),
    (1 << 3, " day"),
    (1 << 10, " hour"),
    (1 << 11, " minute"),
    (1 << 12, " second"),
    ((1 << 2) | (1 << 1), " year to month"),
    ((1 << 3) | (1 << 10), " day to hour"),
    ((1 << 3) | (1 << 10) | (1 << 11), " day to minute"),
    ((1 << 3) | (1 << 10) | (1 << 11) | (1 << 12), " day to second"),
    ((1 << 10) | (1 << 11), " hour to minute"),
    ((1 << 10) | (1 << 11) | (1 << 12), " hour to second"),
    ((1 << 11) | (1 << 12), " minute to second"),
];

/// The name of a type with its length or precision, as in `character varying(10)`; "???" for an unknown OID.
pub fn format_type(sql_type: SqlType) -> String {
    let element = sql_type.element().unwrap_or(sql_type);
    if matches!(element.declared(), Oid::VECTOR | Oid::HALFVEC | Oid::SPARSEVEC) && element.modifier > 0 {
        return format!(
            "{}({}){}",
            type_name(element.declared()),
            element.modifier,
            if element == sql_type { "" } else { "[]" }
        );
    }
    let Some(info) = sql_type.base().oid.type_info().filter(|_| sql_type.domain == Oid::INVALID) else {
        return type_name(sql_type.declared());
    };
    if let Some(element) = sql_type.oid.element_type() {
        return format_type(SqlType::with_modifier(element, sql_type.modifier)) + "[]";
    }
    let modifier = sql_type.modifier;
    if modifier < 0 {
        return info.sql_name.to_owned();
    }
    match sql_type.oid {
        Oid::BIT | Oid::VARBIT if modifier > 0 => format!("{}({modifier})", info.sql_name),
        Oid::VARCHAR | Oid::BPCHAR if modifier >= 4 => format!("{}({})", info.sql_name, modifier - 4),
        Oid::NUMERIC if modifier >= 4 => {
            let packed = modifier - 4;
            // The scale is a signed number of 11 bits.
            format!("numeric({},{})", (packed >> 16) & 0xffff, ((packed & 0x7ff) ^ 1024) - 1024)
        }
        Oid::TIME | Oid::TIMETZ | Oid::TIMESTAMP | Oid::TIMESTAMPTZ => {
            let (kind, zone) = info.sql_name.split_once(' ').unwrap_or((info.sql_name, ""));
            format!("{kind}({modifier}) {zone}")
        }
        Oid::INTERVAL => {
            let (range, precision) = (modifier >> 16 & 0x7fff, modifier & 0xffff);
            let fields = INTERVAL_FIELDS.iter().find(|(bits, _)| *bits == range).map_or("", |(_, fields)| fields);
            let precision = if precision == 0xffff { String::new() } else { format!("({precision})") };
            format!("interval{fields}{precision}")
        }
        _ => info.sql_name.to_owned(),
    }
}

/// The type of a name as SQL writes it: `int`, `character varying(10)`, `pg_catalog.int4[]`, `"char"`.
pub fn type_by_name(text: &str) -> Option<Oid> {
    let text = text.trim();
    // Further dimensions make no other type.
    if text.ends_with("[]") {
        return type_by_name(text.trim_end_matches("[]"))?.array_type();
    }
    let lower = text.to_ascii_lowercase();
    let lower = lower.strip_prefix("pg_catalog.").unwrap_or(&lower);
    // A length or precision does not count.
    let bare = match (lower.find('('), lower.find(')')) {
        (Some(open), Some(close)) if open < close => [lower[..open].trim_end(), lower[close + 1..].trim_end()].concat(),
        _ => lower.to_owned(),
    };
    let words: Vec<&str> = bare.split_ascii_whitespace().polled().collect();
    let name = words.join(" ");
    let known = match name.as_str() {
        "int" => Oid::INT4,
        "float" => Oid::FLOAT8,
        "decimal" | "dec" => Oid::NUMERIC,
        "char" | "nchar" | "national character" => Oid::BPCHAR,
        "char varying" | "national character varying" => Oid::VARCHAR,
        "timestamp" => Oid::TIMESTAMP,
        "time" => Oid::TIME,
        _ => {
            let quoted = name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            let wanted = quoted.unwrap_or(&name);
            return all_types()
                .find(|info| info.name == wanted || (quoted.is_none() && info.sql_name == wanted))
                .map(|info| info.oid);
        }
    };
    Some(known)
}
