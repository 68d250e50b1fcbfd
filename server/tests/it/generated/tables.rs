//! The tables that generated queries read: few values, so that rows meet, and many NULLs. In some columns most rows have one value.

use super::dice::Dice;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Int,
    Text,
    Numeric,
    Bool,
}

/// Of every table.
pub(super) const COLUMNS: [(&str, Type); 7] = [
    ("id", Type::Int),
    ("a", Type::Int),
    ("b", Type::Int),
    ("n", Type::Int),
    ("s", Type::Text),
    ("d", Type::Numeric),
    ("f", Type::Bool),
];

pub(super) struct Table {
    pub(super) name: &'static str,
    /// At most.
    pub(super) rows: usize,
    key: &'static str,
    indexes: &'static [&'static str],
    /// Its options where tables are sharded.
    sharding: &'static str,
}

pub(super) const TABLES: [Table; 5] = [
    Table { name: "p", rows: 12, key: "id", indexes: &["a"], sharding: "shards = 8" },
    Table { name: "q", rows: 20, key: "id", indexes: &["b, a", "s", "id DESC, a"], sharding: "colocate_with = 'p'" },
    Table { name: "r", rows: 8, key: "n, id", indexes: &["d DESC"], sharding: "shards = 8" },
    Table { name: "tiny", rows: 2, key: "id", indexes: &[], sharding: "" },
    Table { name: "big", rows: 320, key: "id", indexes: &["a", "n, s", "id, b"], sharding: "colocate_with = 'p'" },
];

/// Routines that the session runs: one that returns its argument, one that fails for 0, and one that counts its calls.
const ROUTINES: [&str; 3] = [
    "same(x bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN x; END'",
    "quotient(x bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN 12 / x; END'",
    "counted() RETURNS int LANGUAGE plpgsql AS $$BEGIN
        PERFORM set_config('routine.calls', (current_setting('routine.calls')::int + 1)::text, false); RETURN 1; END$$",
];

pub(super) fn literal(dice: &Dice, of: Type) -> String {
    match of {
        Type::Int => dice.below(7).to_string(),
        Type::Text => format!("'{}'::text", dice.pick(&["", "a", "ab", "b", "ba", "c"])),
        Type::Numeric => (*dice.pick(&["0.0", "0.5", "1.0", "1.50", "2.0", "(-1.5)"])).to_owned(),
        Type::Bool => dice.percent(50).to_string(),
    }
}

/// Statements that make the tables anew, with the rows of a seed.
pub(super) fn statements(seed: u64, sharded: bool) -> Vec<String> {
    let dice = Dice::new(!seed);
    let names: Vec<_> = TABLES.iter().map(|table| table.name).collect();
    let mut statements = vec![format!("DROP TABLE IF EXISTS {}", names.join(", "))];
    statements.extend(ROUTINES.map(|routine| format!("CREATE OR REPLACE FUNCTION {routine}")));
    for Table { name, rows, key, indexes, sharding } in TABLES {
        let options = if sharded && !sharding.is_empty() { format!(" WITH ({sharding})") } else { String::new() };
        let text = dice.pick(&["text", "varchar", "varchar(4)"]);
        let columns = format!("id int, a int, b bigint, n int NOT NULL, s {text}, d numeric(6, 2), f bool");
        statements.push(format!("CREATE TABLE {name} ({columns}, PRIMARY KEY ({key})){options}"));
        statements.extend(indexes.iter().map(|columns| format!("CREATE INDEX ON {name} ({columns})")));
        let common = COLUMNS.map(|(_, of)| dice.percent(20).then(|| literal(&dice, of)));
        let value = |at: usize| match (COLUMNS[at], &common[at]) {
            (_, Some(common)) if dice.percent(75) => common.clone(),
            ((column, _), _) if column != "n" && dice.percent(25) => "NULL".to_owned(),
            ((_, of), _) => literal(&dice, of),
        };
        let row = |id| format!("({id}, {})", (1..COLUMNS.len()).map(value).collect::<Vec<_>>().join(", "));
        let rows: Vec<_> = (0..rows).filter(|_| dice.percent(75)).map(row).collect();
        statements.extend((!rows.is_empty()).then(|| format!("INSERT INTO {name} VALUES {}", rows.join(", "))));
        // Plans differ with what is known.
        statements.extend(dice.percent(60).then(|| format!("ANALYZE {name}")));
    }
    statements
}
