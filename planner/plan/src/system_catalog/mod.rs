//! Columns of the virtual tables of `pg_catalog`, `information_schema` and `sharddb`.
//!
//! Names, types and OIDs are PostgreSQL's, so that clients which know them find what they expect. Types that do not
//! exist here (ACL items, expression trees, domains) stand as text or as the domain's base type. The executor fills the
//! tables.

use std::{collections::HashMap, sync::LazyLock};

use catalog::rights::kept_schema_name;
use types::{Oid, PgVersion, SqlType, all_types};

/// Schema, table, OID, column, type and `not null`, separated by tabs; columns of a table follow each other.
const COLUMNS: &str = include_str!("columns.tsv");
/// The same for the tables that PostgreSQL 18 adds or changes.
const COLUMNS_18: &str = include_str!("columns_18.tsv");

/// A table that the executor fills.
#[derive(Debug)]
pub struct VirtualTable {
    /// Its schema.
    pub schema: &'static str,
    /// Its name.
    pub name: &'static str,
    /// Its OID in `pg_class`.
    pub oid: Oid,
    /// Its columns in order.
    pub columns: Vec<VirtualColumn>,
    /// The columns of all versions, older ones first. Scans name columns by their positions here, and `tableoid` by the next one.
    pub generated: Vec<VirtualColumn>,
    since: PgVersion,
    /// The table as a later version has it.
    newer: Option<Box<Self>>,
}

/// OIDs of what is made after the catalogs themselves: views over them.
const FIRST_VIEW: Oid = Oid(10_000);

impl VirtualTable {
    /// The table as a version has it, if at all.
    pub fn in_version(&self, version: PgVersion) -> Option<&Self> {
        self.newer.as_deref().into_iter().chain([self]).find(|table| table.since <= version)
    }

    /// The table as a stored query knows it, whichever version its reader sees.
    pub fn with_columns<'n>(&self, names: impl Iterator<Item = &'n str>) -> &Self {
        self.newer.as_deref().filter(|newer| newer.columns.iter().map(|column| column.name).eq(names)).unwrap_or(self)
    }

    /// A column's position for scans.
    pub fn position(&self, name: &str, of: Oid) -> usize {
        self.generated.iter().take_while(|column| (column.name, column.sql_type.oid) != (name, of)).count()
    }

    fn add_newer(&mut self, newer: Self) {
        for column in &newer.columns {
            if self.position(column.name, column.sql_type.oid) == self.generated.len() {
                self.generated.push(column.clone());
            }
        }
        self.newer = Some(Box::new(Self { generated: self.generated.clone(), ..newer }));
    }

    /// Whether PostgreSQL has it as a view, as it has everything that is no catalog itself.
    pub fn is_view(&self) -> bool {
        self.oid >= FIRST_VIEW && !self.name.starts_with("sql_")
    }
}

/// A column of a virtual table.
#[derive(Clone, Debug)]
pub struct VirtualColumn {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub sql_type: SqlType,
    /// Never NULL.
    pub not_null: bool,
}

fn parse(lines: &'static str, since: PgVersion) -> Vec<VirtualTable> {
    let types: HashMap<&str, Oid> = all_types().map(|info| (info.name, info.oid)).collect();
    let lines: Vec<Vec<&str>> = lines.lines().map(|line| line.split('\t').collect()).collect();
    let column = |line: &Vec<&'static str>| VirtualColumn {
        name: line[3],
        sql_type: SqlType::new(types[line[4]]),
        not_null: line[5] == "not null",
    };
    let table = |lines: &[Vec<&'static str>]| {
        let (first, columns) = (&lines[0], Vec::from_iter(lines.iter().map(column)));
        let oid = Oid(first[2].parse().unwrap_or_default());
        VirtualTable { schema: first[0], name: first[1], oid, generated: columns.clone(), columns, since, newer: None }
    };
    lines.chunk_by(|one, next| one[..2] == next[..2]).map(table).collect()
}

/// Tables by name, each in its oldest version; a few names occur in two schemas.
static TABLES: LazyLock<HashMap<&'static str, Vec<VirtualTable>>> = LazyLock::new(|| {
    let mut tables: HashMap<&str, Vec<VirtualTable>> = HashMap::new();
    for table in parse(COLUMNS, PgVersion::V15).into_iter().chain(parse(COLUMNS_18, PgVersion::V18)) {
        let named = tables.entry(table.name).or_default();
        match named.iter_mut().find(|older| older.schema == table.schema) {
            Some(older) => older.add_newer(table),
            None => named.push(table),
        }
    }
    tables
});

/// The virtual table of this name.
pub fn virtual_table(schema: &str, name: &str) -> Option<&'static VirtualTable> {
    let schema = kept_schema_name(schema);
    TABLES.get(name)?.iter().find(|table| table.schema == schema)
}

/// The same in a database, where the views of an extension are found in its schema too.
pub fn virtual_table_in(catalog: &catalog::Catalog, schema: &str, name: &str) -> Option<&'static VirtualTable> {
    let home = extension_of_view(name).and_then(|extension| catalog.schema_name(catalog.extension(extension)?.0));
    virtual_table(if home == Some(schema) { "pg_catalog" } else { schema }, name)
}

/// The extension that brings a view along in PostgreSQL.
pub fn extension_of_view(name: &str) -> Option<&'static str> {
    matches!(name, "pg_stat_statements" | "pg_stat_statements_info").then_some("pg_stat_statements")
}

static BY_OID: LazyLock<HashMap<Oid, &'static VirtualTable>> =
    LazyLock::new(|| TABLES.values().flatten().map(|table| (table.oid, table)).collect());

/// The virtual table with this OID.
pub fn virtual_table_by_oid(oid: Oid) -> Option<&'static VirtualTable> {
    BY_OID.get(&oid).copied()
}

/// The virtual tables of a version.
pub fn virtual_tables(version: PgVersion) -> impl Iterator<Item = &'static VirtualTable> {
    TABLES.values().flatten().filter_map(move |table| table.in_version(version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_column_has_a_known_type() {
        let names: Vec<&str> = all_types().map(|info| info.name).collect();
        for line in COLUMNS.lines().chain(COLUMNS_18.lines()) {
            let parts: Vec<&str> = line.split('\t').collect();
            assert_eq!(parts.len(), 6, "{line}");
            assert!(names.contains(&parts[4]), "{line}");
        }
        let class = virtual_table("pg_catalog", "pg_class").expect("the table is there");
        assert_eq!((class.oid, class.columns[1].name), (Oid(1259), "relname"));
    }
}
