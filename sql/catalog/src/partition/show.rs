//! Bounds, keys and the condition of a partition as SQL, in PostgreSQL's form.

use types::{Datum, FormatSettings, Oid, SqlType, text::write_text};

use super::{Bounds, Edge, PartitionBound, PartitionStrategy, Partitioning, bounds::Bound};

/// A partition's bound as `pg_get_expr` shows it.
pub fn show_bound(partitioning: &Partitioning, bound: &PartitionBound, format: &FormatSettings) -> String {
    let types: Vec<SqlType> = partitioning.keys.iter().map(|key| SqlType::new(key.sql_type.oid)).collect();
    match super::bounds::read(bound, &types) {
        Ok(Bound::Default) => "DEFAULT".to_owned(),
        Ok(Bound::List(values)) => {
            let values: Vec<String> = values.iter().map(|value| literal(value, types[0], format).0).collect();
            format!("FOR VALUES IN ({})", values.join(", "))
        }
        Ok(Bound::Range(from, to)) => {
            format!("FOR VALUES FROM {} TO {}", edges(&from, &types, format), edges(&to, &types, format))
        }
        Ok(Bound::Hash(modulus, remainder)) => {
            format!("FOR VALUES WITH (modulus {modulus}, remainder {remainder})")
        }
        // The bound was read when it was made.
        Err(_) => String::new(),
    }
}

/// An end of a range, for messages.
pub(super) fn show_edges(ends: &[Edge], types: &[SqlType]) -> String {
    edges(ends, types, &FormatSettings::default())
}

fn edges(ends: &[Edge], types: &[SqlType], format: &FormatSettings) -> String {
    let edge = |(edge, sql_type): (&Edge, &SqlType)| match edge {
        Edge::Min => "MINVALUE".to_owned(),
        Edge::At(value) => literal(value, *sql_type, format).0,
        Edge::Max => "MAXVALUE".to_owned(),
    };
    format!("({})", ends.iter().zip(types).map(edge).collect::<Vec<_>>().join(", "))
}

/// A value as SQL, and whether its type must be said where nothing else does.
fn literal(value: &Datum, sql_type: SqlType, format: &FormatSettings) -> (String, bool) {
    match value {
        Datum::Null => return ("NULL".to_owned(), true),
        Datum::Bool(value) => return (value.to_string(), false),
        _ => {}
    }
    let mut text = String::new();
    write_text(value, sql_type, format, &mut text);
    let digits = text.starts_with(|c: char| c.is_ascii_digit());
    let bare = match sql_type.oid {
        Oid::INT4 => digits,
        Oid::NUMERIC => digits && text.contains(['.', 'e', 'E']),
        _ => false,
    };
    if bare { (text, false) } else { (types::quote::quote_literal(&text), true) }
}

fn typed(value: &Datum, sql_type: SqlType, format: &FormatSettings) -> String {
    let (text, labelled) = literal(value, sql_type, format);
    if !labelled {
        return text;
    }
    let name = types::type_names::format_type(SqlType::new(sql_type.oid));
    match &format.names {
        Some(names) => format!("{text}::{}", names.spell(&name)),
        None => format!("{text}::{name}"),
    }
}

/// The conditions that rows of a partition satisfy, over its table's keys. `table` is the partitioned table's OID, which the
/// condition of a hash partition names.
pub fn show_constraint(
    bounds: &Bounds,
    partition: usize,
    keys: &[String],
    table: Oid,
    format: &FormatSettings,
) -> Vec<String> {
    let types = &bounds.types;
    match (&bounds.bounds[partition], bounds.strategy) {
        (Bound::List(values), _) => list_conditions(values, &keys[0], types[0], format),
        (Bound::Range(from, to), _) => [not_null(keys), range_conditions((from, to), keys, types, format)].concat(),
        (Bound::Hash(modulus, remainder), _) => {
            let keys = keys.join(", ");
            vec![format!("satisfies_hash_partition('{table}'::oid, {modulus}, {remainder}, {keys})")]
        }
        (Bound::Default, PartitionStrategy::List) => {
            let mut taken = Vec::new();
            for bound in bounds.order().iter().map(|at| &bounds.bounds[*at]) {
                if let Bound::List(values) = bound {
                    taken.extend(values.iter().cloned());
                }
            }
            taken.sort_by(types::compare::compare);
            let conditions = list_conditions(&taken, &keys[0], types[0], format);
            if taken.is_empty() { Vec::new() } else { vec![format!("(NOT {})", all_of(&conditions))] }
        }
        (Bound::Default, _) => {
            let mut taken = Vec::new();
            for bound in bounds.order().iter().map(|at| &bounds.bounds[*at]) {
                let Bound::Range(from, to) = bound else { continue };
                let mut parts = range_conditions((from, to), keys, types, format);
                if parts.is_empty() {
                    parts = not_null(keys);
                }
                taken.push(all_of(&parts));
            }
            let any = match taken.len() {
                0 => return Vec::new(),
                1 => taken.swap_remove(0),
                _ => format!("({})", taken.join(" OR ")),
            };
            vec![format!("(NOT {})", all_of(&[not_null(keys), vec![any]].concat()))]
        }
    }
}

fn not_null(keys: &[String]) -> Vec<String> {
    keys.iter().map(|key| format!("({key} IS NOT NULL)")).collect()
}

/// Conditions as one.
pub fn all_of(parts: &[String]) -> String {
    match parts {
        [only] => only.clone(),
        _ => format!("({})", parts.join(" AND ")),
    }
}

fn list_conditions(values: &[Datum], key: &str, sql_type: SqlType, format: &FormatSettings) -> Vec<String> {
    let known: Vec<String> =
        values.iter().filter(|value| !value.is_null()).map(|value| typed(value, sql_type, format)).collect();
    let has_null = known.len() < values.len();
    let equal = match known.as_slice() {
        [] => return vec![format!("({key} IS NULL)")],
        [only] => format!("({key} = {only})"),
        _ => format!("({key} = ANY (ARRAY[{}]))", known.join(", ")),
    };
    match has_null {
        true => vec![format!("(({key} IS NULL) OR {equal})")],
        false => vec![format!("({key} IS NOT NULL)"), equal],
    }
}

/// At or above the lower end, and below the upper one.
fn range_conditions(
    (from, to): (&[Edge], &[Edge]),
    keys: &[String],
    types: &[SqlType],
    format: &FormatSettings,
) -> Vec<String> {
    let mut parts = Vec::new();
    let value = |edge: &Edge, at: usize| match edge {
        Edge::At(value) => Some(typed(value, types[at], format)),
        Edge::Min | Edge::Max => None,
    };
    // Where both ends begin with the same values, these are the only ones.
    let mut first = 0;
    while first + 1 < keys.len() {
        let (Some(low), Some(high)) = (value(&from[first], first), value(&to[first], first)) else { break };
        if low != high {
            break;
        }
        parts.push(format!("({} = {low})", keys[first]));
        first += 1;
    }
    let end = |edges: &[Edge], operator: &str| {
        let mut alternatives = Vec::new();
        let mut equal: Vec<String> = Vec::new();
        for at in first..keys.len() {
            let Some(value) = value(&edges[at], at) else { break };
            // The value itself is inside if all is that can follow it, or if nothing follows that could decide.
            let inside = match edges.get(at + 1) {
                Some(Edge::At(_)) => false,
                Some(Edge::Max) => operator == "<",
                Some(Edge::Min) | None => operator == ">",
            };
            let operator = if inside { format!("{operator}=") } else { operator.to_owned() };
            let compared = format!("({} {operator} {value})", keys[at]);
            let all: Vec<String> = equal.iter().cloned().chain([compared]).collect();
            alternatives.push(if all.len() == 1 { all[0].clone() } else { format!("({})", all.join(" AND ")) });
            equal.push(format!("({} = {value})", keys[at]));
        }
        match alternatives.as_slice() {
            [] => None,
            [only] => Some(only.clone()),
            _ => Some(format!("({})", alternatives.join(" OR "))),
        }
    };
    parts.extend(end(from, ">"));
    parts.extend(end(to, "<"));
    parts
}
