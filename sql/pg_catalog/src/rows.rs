//! Rows of one table under construction.

use optimizer::virtual_tables::Wanted;
use plan::system_catalog::VirtualTable;
use types::{Datum, Oid};

/// Rows with the columns that are wanted. What is set of others is dropped.
pub(crate) struct Rows {
    table: &'static VirtualTable,
    /// Where each of the table's columns stands in a row, if it does.
    places: Vec<Option<usize>>,
    /// The same by name, for the wanted columns in the order of the table.
    named: Vec<(&'static str, usize)>,
    /// A Bloom filter of those names, since most columns that are set are not wanted.
    name_bits: u64,
    /// A row of which nothing has been set.
    blank: Vec<Datum>,
    /// The places of `integer` columns that are wanted as PostgreSQL 18 has them: as `smallint`, with NULL for -1.
    narrowed: Vec<usize>,
    rows: Vec<Vec<Datum>>,
}

impl Rows {
    pub(crate) fn new(table: &'static VirtualTable, wanted: &Wanted) -> Self {
        let mut places = vec![None; table.generated.len()];
        let mut blank = Vec::with_capacity(wanted.columns.len());
        let mut narrowed = Vec::new();
        for position in &wanted.columns {
            blank.push(match table.generated.get(*position) {
                Some(column) if column.not_null => zero(column.sql_type.oid),
                Some(_) => Datum::Null,
                // Behind the columns stands `tableoid`.
                None => Datum::Oid(table.oid.0),
            });
            // A column whose type has changed is set through its oldest version.
            let name = table.generated.get(*position).map(|column| column.name);
            if let Some(oldest) = table.generated.iter().position(|column| Some(column.name) == name) {
                places[oldest] = Some(blank.len() - 1);
                narrowed.extend((oldest != *position).then_some(blank.len() - 1));
            }
        }
        let named: Vec<_> =
            table.generated.iter().zip(&places).filter_map(|(column, place)| Some((column.name, (*place)?))).collect();
        let name_bits = named.iter().fold(0, |bits, (name, _)| bits | name_bit(name));
        Self { table, places, named, name_bits, blank, narrowed, rows: Vec::new() }
    }

    /// Adds a row with these columns set.
    pub(crate) fn add<const N: usize>(&mut self, values: [(&'static str, Datum); N]) {
        self.rows.push(self.blank.clone());
        self.set(values);
    }

    /// Sets further columns of the last row.
    pub(crate) fn set<const N: usize>(&mut self, values: [(&'static str, Datum); N]) {
        let mut next = 0;
        for (name, value) in values {
            let Some(position) = self.position(name, next) else { continue };
            next = position + 1;
            if let Some(row) = self.rows.last_mut() {
                row[self.named[position].1] = value;
            }
        }
    }

    /// Adds a copy of the row at a position, with these columns set.
    pub(crate) fn add_like<const N: usize>(&mut self, position: usize, values: [(&'static str, Datum); N]) {
        self.rows.push(self.rows[position].clone());
        self.set(values);
    }

    /// The position of the next row.
    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Sets a column of the last row whose value takes some work, if it is wanted.
    pub(crate) fn work_out(&mut self, name: &'static str, value: impl FnOnce() -> Datum) {
        if self.wants(name) {
            self.set([(name, value())]);
        }
    }

    /// Whether a column is wanted.
    pub(crate) fn wants(&self, name: &str) -> bool {
        self.position(name, 0).is_some()
    }

    /// Columns are mostly set in their order, so the search begins behind the last one.
    #[inline]
    fn position(&self, name: &str, next: usize) -> Option<usize> {
        if self.name_bits & name_bit(name) == 0 {
            return None;
        }
        let find = |columns: &[(&str, usize)]| columns.iter().position(|(wanted, _)| *wanted == name);
        find(&self.named[next..]).map(|at| next + at).or_else(|| find(&self.named[..next]))
    }

    /// Counters that nothing was written to are zero, except those of indexes that a table does not have. `queryid` is no counter.
    pub(crate) fn zero_counters(&mut self) {
        for (column, place) in self.table.generated.iter().zip(&self.places) {
            let Some(place) = place.filter(|_| {
                matches!(column.sql_type.oid, Oid::INT8 | Oid::FLOAT8)
                    && !matches!(column.name, "queryid" | "idx_scan" | "idx_tup_fetch")
            }) else {
                continue;
            };
            for row in self.rows.iter_mut().filter(|row| row[place].is_null()) {
                row[place] = zero(column.sql_type.oid);
            }
        }
    }

    pub(crate) fn finish(mut self) -> Vec<Vec<Datum>> {
        for place in self.narrowed {
            for row in &mut self.rows {
                if let Datum::Int4(wide) = row[place] {
                    row[place] = i16::try_from(wide).ok().filter(|value| *value >= 0).map_or(Datum::Null, Datum::Int2);
                }
            }
        }
        self.rows
    }
}

/// The columns of a table share their first letters.
#[inline]
fn name_bit(name: &str) -> u64 {
    1 << ((name.len() * 11 + usize::from(name.as_bytes()[name.len() - 1])) % 64)
}

/// What a column holds that is never NULL and means nothing here.
fn zero(oid: Oid) -> Datum {
    match oid {
        Oid::BOOL => Datum::Bool(false),
        Oid::INT2 => Datum::Int2(0),
        Oid::INT4 => Datum::Int4(0),
        Oid::INT8 => Datum::Int8(0),
        Oid::FLOAT4 => Datum::Float4(0.0),
        Oid::FLOAT8 => Datum::Float8(0.0),
        Oid::CHAR => Datum::Char(0),
        oid if oid.is_unsigned() => Datum::Oid(0),
        Oid::TEXT | Oid::NAME | Oid::VARCHAR => Datum::text(""),
        _ => Datum::Null,
    }
}
