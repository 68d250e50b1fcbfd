//! What the schema of one client must hold, and random statements that change both.
//!
//! A statement is worked out on the model first, so that it is known what the database has to answer, errors included.
//! No name is used again while something has it or had it before it was renamed, so names of keys and sequences are plain.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, rngs::StdRng};

/// Tables of a client at a time.
const TABLES_MAX: usize = 5;
/// Rows added by one statement.
const ROWS_MAX: i32 = 12;
/// Values are below this, so that unique indexes often refuse.
const VALUES: i32 = 500;

/// Tables by name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Model {
    /// What there is.
    pub(super) tables: BTreeMap<String, Table>,
    /// Number of the last name.
    names: u32,
    /// The last key of a row.
    keys: i32,
}

/// A table with the columns `id`, `a` and `b`, which is always `-a`, and further ones of integers.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Table {
    /// Name of the primary key.
    pub(super) key: String,
    /// The sequence of the column `n`, if it has one.
    pub(super) sequence: Option<String>,
    /// Further columns.
    pub(super) columns: Vec<String>,
    /// By `id`: `a`, then the further columns.
    pub(super) rows: BTreeMap<i32, Vec<Option<i32>>>,
    /// Name to column, and whether values are unique.
    pub(super) indexes: BTreeMap<String, (String, bool)>,
}

/// A statement and what it must answer.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Step {
    /// Its text.
    pub(super) sql: String,
    /// The SQLSTATE with which it must fail, if it must.
    pub(super) refused: Option<&'static str>,
}

impl Table {
    /// Values of a column in the order of rows.
    pub(super) fn values(&self, column: &str) -> Vec<Option<i32>> {
        let at = self.place(column);
        self.rows.values().map(|row| row[at]).collect()
    }

    fn place(&self, column: &str) -> usize {
        self.columns.iter().position(|known| known == column).map_or(0, |at| at + 1)
    }

    /// Whether a unique index would see one row's new value beside another's old one: then the order of rows decides.
    fn meets_itself(&self, added: i32) -> bool {
        let values: BTreeSet<i32> = self.values("a").into_iter().flatten().collect();
        let unique = self.indexes.values().any(|(column, unique)| column == "a" && *unique);
        unique && values.iter().any(|value| values.contains(&(value + added)))
    }

    /// Whether every unique index finds each value once.
    fn is_unique(&self) -> bool {
        self.indexes.values().filter(|(_, unique)| *unique).all(|(column, _)| all_differ(&self.values(column)))
    }
}

fn all_differ(values: &[Option<i32>]) -> bool {
    let mut seen = BTreeSet::new();
    values.iter().flatten().all(|value| seen.insert(*value))
}

impl Model {
    /// A random statement; the model changes as the database has to.
    pub(super) fn step(&mut self, schema: &str, rng: &mut StdRng) -> Step {
        let names: Vec<String> = self.tables.keys().cloned().collect();
        if names.is_empty() || names.len() < TABLES_MAX && rng.random_ratio(1, 8) {
            return self.create(schema, rng);
        }
        let name = names[rng.random_range(0..names.len())].clone();
        let relation = format!("{schema}.{name}");
        match rng.random_range(0..20) {
            0 => {
                self.tables.remove(&name);
                Step::fine(format!("DROP TABLE {relation}"))
            }
            1 => Step { sql: format!("CREATE TABLE {relation} (x int)"), refused: Some("42P07") },
            2 => self.rename(&name, &relation),
            3 | 4 => self.add_column(&name, &relation, rng),
            5 => self.drop_column(&name, &relation),
            6 | 7 => self.create_index(&name, &relation, rng),
            8 => self.drop_index(schema, &name, &relation),
            9 => {
                self.table(&name).rows.clear();
                Step::fine(format!("TRUNCATE {relation}"))
            }
            10..=14 => self.insert(&name, &relation, rng),
            15..=17 => self.update(&name, &relation, rng),
            _ => self.delete(&name, &relation, rng),
        }
    }

    fn name(&mut self, kind: &str) -> String {
        self.names += 1;
        format!("{kind}{}", self.names)
    }

    fn table(&mut self, name: &str) -> &mut Table {
        self.tables.get_mut(name).expect("the name was taken from the model")
    }

    fn create(&mut self, schema: &str, rng: &mut StdRng) -> Step {
        let name = self.name("t");
        let sequence = rng.random_bool(0.5).then(|| format!("{name}_n_seq"));
        let counted = if sequence.is_some() { ", n serial" } else { "" };
        let spread = if rng.random_ratio(1, 6) { " WITH (shards = 2)" } else { "" };
        let sql = format!("CREATE TABLE {schema}.{name} (id int PRIMARY KEY, a int, b int{counted}){spread}");
        let (columns, rows, indexes) = Default::default();
        self.tables.insert(name.clone(), Table { key: format!("{name}_pkey"), sequence, columns, rows, indexes });
        Step::fine(sql)
    }

    fn rename(&mut self, name: &str, relation: &str) -> Step {
        let new = self.name("t");
        if let Some(table) = self.tables.remove(name) {
            self.tables.insert(new.clone(), table);
        }
        Step::fine(format!("ALTER TABLE {relation} RENAME TO {new}"))
    }

    fn add_column(&mut self, name: &str, relation: &str, rng: &mut StdRng) -> Step {
        let column = self.name("c");
        let value = rng.random_bool(0.5).then(|| rng.random_range(0..VALUES));
        let table = self.table(name);
        table.columns.push(column.clone());
        table.rows.values_mut().for_each(|row| row.push(value));
        let default = value.map_or_else(String::new, |value| format!(" DEFAULT {value}"));
        // What is inserted later names every column, so the default is for the rows that are there.
        Step::fine(format!("ALTER TABLE {relation} ADD COLUMN {column} int{default}"))
    }

    fn drop_column(&mut self, name: &str, relation: &str) -> Step {
        let table = self.table(name);
        let Some(column) = table.columns.pop() else {
            return Step { sql: format!("ALTER TABLE {relation} DROP COLUMN missing"), refused: Some("42703") };
        };
        for row in table.rows.values_mut() {
            row.pop();
        }
        table.indexes.retain(|_, (indexed, _)| *indexed != column);
        Step::fine(format!("ALTER TABLE {relation} DROP COLUMN {column}"))
    }

    fn create_index(&mut self, name: &str, relation: &str, rng: &mut StdRng) -> Step {
        let (index, unique) = (self.name("i"), rng.random_bool(0.5));
        let table = self.table(name);
        let column = match table.columns.last() {
            Some(column) if rng.random_bool(0.5) => column.clone(),
            _ => "a".to_owned(),
        };
        let sql = format!("CREATE {}INDEX {index} ON {relation} ({column})", if unique { "UNIQUE " } else { "" });
        if unique && !all_differ(&table.values(&column)) {
            return Step { sql, refused: Some("23505") };
        }
        table.indexes.insert(index, (column, unique));
        Step::fine(sql)
    }

    fn drop_index(&mut self, schema: &str, name: &str, relation: &str) -> Step {
        match self.table(name).indexes.pop_first() {
            Some((index, _)) => Step::fine(format!("DROP INDEX {schema}.{index}")),
            None => Step { sql: format!("DROP INDEX {relation}_missing"), refused: Some("42704") },
        }
    }

    fn insert(&mut self, name: &str, relation: &str, rng: &mut StdRng) -> Step {
        let (first, count) = (self.keys + 1, rng.random_range(1..=ROWS_MAX));
        self.keys += count;
        let table = self.table(name);
        let width = table.columns.len() + 1;
        let row = |id| (id, (0..width).map(|_| rng.random_ratio(9, 10).then(|| rng.random_range(0..VALUES))).collect());
        let rows: Vec<(i32, Vec<Option<i32>>)> = (first..first + count).map(row).collect();
        let texts: Vec<String> = rows.iter().map(|(id, row)| values_of(*id, row)).collect();
        let columns: String = table.columns.iter().map(|column| format!(", {column}")).collect();
        let sql = format!("INSERT INTO {relation} (id, a, b{columns}) VALUES {}", texts.join(", "));
        self.change(name, sql, |table| table.rows.extend(rows))
    }

    fn update(&mut self, name: &str, relation: &str, rng: &mut StdRng) -> Step {
        let (divisor, rest, added) = (rng.random_range(1..7), rng.random_range(0..3), rng.random_range(1..9));
        if self.table(name).meets_itself(added) {
            return self.delete(name, relation, rng);
        }
        let sql = format!("UPDATE {relation} SET a = a + {added}, b = b - {added} WHERE id % {divisor} = {rest}");
        self.change(name, sql, |table| {
            let concerned = table.rows.iter_mut().filter(|(id, _)| **id % divisor == rest);
            concerned.for_each(|(_, row)| row[0] = row[0].map(|value| value + added));
        })
    }

    fn delete(&mut self, name: &str, relation: &str, rng: &mut StdRng) -> Step {
        let (divisor, rest) = (rng.random_range(2..7), rng.random_range(0..3));
        self.table(name).rows.retain(|id, _| id % divisor != rest);
        Step::fine(format!("DELETE FROM {relation} WHERE id % {divisor} = {rest}"))
    }

    /// A change of rows, which a unique index may refuse.
    fn change(&mut self, name: &str, sql: String, change: impl FnOnce(&mut Table)) -> Step {
        let mut changed = self.table(name).clone();
        change(&mut changed);
        if !changed.is_unique() {
            return Step { sql, refused: Some("23505") };
        }
        *self.table(name) = changed;
        Step::fine(sql)
    }
}

impl Step {
    fn fine(sql: String) -> Self {
        Self { sql, refused: None }
    }
}

fn values_of(id: i32, row: &[Option<i32>]) -> String {
    let text = |value: &Option<i32>| value.map_or_else(|| "NULL".to_owned(), |value| value.to_string());
    let further: String = row[1..].iter().map(|value| format!(", {}", text(value))).collect();
    format!("({id}, {}, {}{further})", text(&row[0]), text(&row[0].map(|value| -value)))
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_seed_makes_the_same_statements() {
        let steps = |seed| {
            let (mut model, mut rng) = (Model::default(), StdRng::seed_from_u64(seed));
            (0..200).map(|_| model.step("s", &mut rng)).collect::<Vec<_>>()
        };
        assert_eq!(steps(1), steps(1));
        assert_ne!(steps(1), steps(2));
        assert!(steps(1).iter().any(|step| step.refused == Some("23505")), "unique indexes refuse something");
    }
}
