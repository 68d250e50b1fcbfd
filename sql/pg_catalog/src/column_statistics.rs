//! What ANALYZE keeps of columns and of keys of indexes that are no columns: `pg_statistic` and `pg_stats`.

use catalog::{
    ColumnStatistics, Descriptor, TableDescriptor, attribute_names,
    rights::{Privileges, Rights},
};
use functions::builtin;
use types::{CastContext, Datum, FormatSettings, Oid, SqlType, datetime::Now, text::parse_datum};

use crate::{Rows, Source, array, classes::tables, name, objects::schema_name, oid};

/// Kinds of statistics, as `stakind` numbers them.
const COMMON: i16 = 1;
const BOUNDS: i16 = 2;
const CORRELATION: i16 = 3;

/// What is known of a column or key.
struct Known<'t> {
    relation: Oid,
    relation_name: &'t str,
    column: String,
    number: u16,
    sql_type: SqlType,
    /// Rows of the table or index.
    rows: u64,
    found: &'t ColumnStatistics,
}

impl<'t> Known<'t> {
    fn of(table: &'t TableDescriptor) -> Vec<Self> {
        let Some(statistics) = &table.statistics else { return Vec::new() };
        let column = |found: &'t ColumnStatistics| {
            let column = table.column(found.column)?;
            Some(Self {
                relation: table.oid,
                relation_name: &table.name,
                column: column.name.clone(),
                number: column.id.0,
                sql_type: column.sql_type,
                rows: statistics.rows,
                found,
            })
        };
        let mut known: Vec<Self> = statistics.columns.iter().filter_map(column).collect();
        for of_index in &statistics.indexes {
            let Some(index) = table.indexes.iter().find(|index| index.oid == of_index.index) else { continue };
            let names = attribute_names(table, index);
            known.extend(of_index.keys.iter().filter_map(|found| {
                let place = usize::from(found.column.0).checked_sub(1)?;
                Some(Self {
                    relation: index.oid,
                    relation_name: &index.name,
                    column: names.get(place)?.clone(),
                    number: found.column.0,
                    sql_type: index.columns.get(place)?.expression.as_ref()?.sql_type,
                    rows: of_index.rows,
                    found,
                })
            }));
        }
        known
    }

    /// `n_distinct`: where it grows with the table, the part of the rows, less than 0; nothing for values that nobody can tell apart.
    fn distinct(&self) -> f32 {
        let (rows, distinct) = (self.rows as f64, self.found.distinct as f64);
        let distinct = if self.sql_type.oid.has_equality() { distinct } else { 0.0 };
        (if distinct > 0.1 * rows { -distinct / rows } else { distinct }) as f32
    }

    /// Values that are kept as text; NULL for none.
    fn values<'v>(&self, source: &Source<'_>, texts: impl Iterator<Item = &'v String>) -> Datum {
        let format = FormatSettings { names: source.eval.format.names.clone(), ..FormatSettings::default() };
        let read = |text: &String| {
            parse_datum(self.sql_type.base(), text, &format, Now(0), CastContext::Explicit).unwrap_or(Datum::Null)
        };
        let values: Vec<Datum> = texts.map(read).collect();
        if values.is_empty() { Datum::Null } else { array(self.sql_type.oid, 1, values) }
    }

    fn common(&self, source: &Source<'_>) -> (Datum, Datum) {
        let common = &self.found.common;
        (self.values(source, common.iter().map(|(text, _)| text)), numbers(common.iter().map(|(_, part)| *part)))
    }

    /// The built-in operator of this name between two values.
    fn operator(&self, symbol: &str) -> Datum {
        let compared = if self.sql_type.oid == Oid::VARCHAR { Oid::TEXT } else { self.sql_type.oid };
        let found = builtin::operators_named(symbol).find(|known| (known.left, known.right) == (compared, compared));
        oid(found.map_or(Oid::INVALID, |found| found.oid))
    }
}

fn numbers(parts: impl Iterator<Item = f32>) -> Datum {
    let values: Vec<Datum> = parts.map(Datum::Float4).collect();
    if values.is_empty() { Datum::Null } else { array(Oid::FLOAT4, 1, values) }
}

/// `pg_stats`: of columns that the user may read, and that no policy keeps from him.
pub(crate) fn shown(source: &Source<'_>, rows: &mut Rows) {
    let rights = source.rights();
    for object in source.objects() {
        let Descriptor::Table(table) = object else { continue };
        if rights.is_filtered(table) {
            continue;
        }
        for known in Known::of(table).iter().filter(|known| may_read(&rights, object, known)) {
            let (values, parts) = known.common(source);
            rows.add([
                ("schemaname", schema_name(source, table.schema)),
                ("tablename", name(known.relation_name)),
                ("attname", name(&known.column)),
                ("inherited", Datum::Bool(false)),
                ("null_frac", Datum::Float4(known.found.null_fraction as f32)),
                ("avg_width", Datum::Int4(known.found.width.cast_signed())),
                ("n_distinct", Datum::Float4(known.distinct())),
                ("most_common_vals", values),
                ("most_common_freqs", parts),
                ("histogram_bounds", known.values(source, known.found.bounds.iter())),
                ("correlation", known.found.correlation.map_or(Datum::Null, Datum::Float4)),
            ]);
        }
    }
}

/// Keys of an index are for the table's owner only.
fn may_read(rights: &Rights<'_>, table: &Descriptor, known: &Known<'_>) -> bool {
    let on_table = || !rights.on(table, Privileges::SELECT).is_empty();
    let on_column = || !rights.on_column(table, known.number, Privileges::SELECT).is_empty();
    rights.owns(table) || (known.relation == table.oid() && (on_table() || on_column()))
}

/// `pg_statistic`
pub(crate) fn kept(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for known in Known::of(table) {
            rows.add([
                ("starelid", oid(known.relation)),
                ("staattnum", Datum::Int2(known.number.cast_signed())),
                ("stanullfrac", Datum::Float4(known.found.null_fraction as f32)),
                ("stawidth", Datum::Int4(known.found.width.cast_signed())),
                ("stadistinct", Datum::Float4(known.distinct())),
            ]);
            add_slots(source, &known, rows);
        }
    }
}

/// The kinds of statistics that there are of a column, in the first places of five.
fn add_slots(source: &Source<'_>, known: &Known<'_>, rows: &mut Rows) {
    const SLOTS: [[&str; 5]; 3] = [
        ["stakind1", "staop1", "stacoll1", "stanumbers1", "stavalues1"],
        ["stakind2", "staop2", "stacoll2", "stanumbers2", "stavalues2"],
        ["stakind3", "staop3", "stacoll3", "stanumbers3", "stavalues3"],
    ];
    let (common, parts) = known.common(source);
    let bounds = known.values(source, known.found.bounds.iter());
    let correlation = numbers(known.found.correlation.into_iter());
    let kinds = [
        (COMMON, "=", !common.is_null(), parts, common),
        (BOUNDS, "<", !bounds.is_null(), Datum::Null, bounds),
        (CORRELATION, "<", !correlation.is_null(), correlation, Datum::Null),
    ];
    let collation = builtin::type_facts(known.sql_type.oid).map_or(Oid::INVALID, |facts| facts.collation);
    let there_are = kinds.into_iter().filter(|(_, _, there_is, ..)| *there_is);
    for ([kind, operator, collated, numbers, values], (number, symbol, _, parts, kept)) in SLOTS.iter().zip(there_are) {
        rows.set([
            (*kind, Datum::Int2(number)),
            (*operator, known.operator(symbol)),
            (*collated, oid(collation)),
            (*numbers, parts),
            (*values, kept),
        ]);
    }
}
