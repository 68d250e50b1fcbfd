//! Reads the schema, the shapes and the query for their values from `bench/cliffs`, and fills in placeholders.
//!
//! `docs/testing.md` describes the format. `bench/cliffs/workload.py` reads the same files by the same rules.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../bench/cliffs");

/// The text of each placeholder, by its name.
pub(super) type Values = HashMap<String, String>;

/// SQL that is ready to send.
pub(super) struct Statement {
    pub(super) sql: String,
    /// `None` for the simple protocol.
    pub(super) parameters: Option<Vec<String>>,
}

impl Statement {
    pub(super) fn simple(sql: &str) -> Self {
        Self { sql: sql.to_owned(), parameters: None }
    }
}

/// Statements with placeholders, which are run and measured together.
pub(super) struct Shape {
    pub(super) name: String,
    statements: Vec<String>,
}

impl Shape {
    pub(super) fn new(name: String, text: &str) -> Self {
        Self { name, statements: split(text) }
    }

    /// The statements with literals or bound parameters, in a transaction that is rolled back if they need one.
    pub(super) fn fill(&self, values: &Values, bound: bool) -> Vec<Statement> {
        let fill = |sql: &String| if bound { with_parameters(sql, values) } else { with_literals(sql, values) };
        let mut statements: Vec<Statement> = self.statements.iter().map(fill).collect();
        if self.needs_transaction() {
            statements.insert(0, Statement::simple("BEGIN"));
            statements.push(Statement::simple("ROLLBACK"));
        }
        statements
    }

    /// Whether it has several statements, or may change or lock rows.
    fn needs_transaction(&self) -> bool {
        let first = self.statements[0].to_uppercase();
        self.statements.len() > 1 || ["INSERT", "UPDATE", "DELETE", "MERGE"].iter().any(|word| first.contains(*word))
    }
}

/// Integers are typed as such; the server infers the type of any other value.
pub(super) fn is_integer(value: &str) -> bool {
    value.parse::<u32>().is_ok()
}

fn with_literals(sql: &str, values: &Values) -> Statement {
    let sql = substitute(sql, values, |value| {
        if is_integer(value) { value.to_owned() } else { format!("'{}'", value.replace('\'', "''")) }
    });
    Statement { sql, parameters: None }
}

fn with_parameters(sql: &str, values: &Values) -> Statement {
    let mut parameters = Vec::new();
    let sql = substitute(sql, values, |value| {
        parameters.push(value.to_owned());
        format!("${}", parameters.len())
    });
    Statement { sql, parameters: Some(parameters) }
}

/// Replaces each `$name` by what `render` makes of its value.
fn substitute(sql: &str, values: &Values, mut render: impl FnMut(&str) -> String) -> String {
    let mut parts = sql.split('$');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_lowercase() && c != '_').unwrap_or(part.len());
        let (name, rest) = part.split_at(end);
        if name.is_empty() {
            filled.push('$');
        } else {
            let value = values.get(name).unwrap_or_else(|| panic!("values.sql has no column {name}"));
            filled.push_str(&render(value));
        }
        filled.push_str(rest);
    }
    filled
}

/// The statements of a text, without comments. A semicolon ends a statement only at the end of a line.
fn split(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("--")).collect();
    let code = lines.join("\n") + "\n";
    code.split(";\n").map(str::trim).filter(|statement| !statement.is_empty()).map(str::to_owned).collect()
}

fn read(file: &str) -> String {
    fs::read_to_string(Path::new(FOLDER).join(file)).expect("a file of bench/cliffs")
}

pub(super) fn schema(rows: u64) -> Vec<String> {
    split(&read("schema.sql").replace("$rows", &rows.to_string()))
}

pub(super) fn values_query(rows: u64, seed: u64) -> String {
    read("values.sql").replace("$rows", &rows.to_string()).replace("$seed", &seed.to_string())
}

pub(super) fn shapes() -> Vec<Shape> {
    let entries = fs::read_dir(Path::new(FOLDER).join("shapes")).expect("the folder of shapes");
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "sql"));
    paths.sort();
    let mut shapes = Vec::new();
    for path in &paths {
        let source = path.file_stem().expect("a file name").to_string_lossy();
        let text = fs::read_to_string(path).expect("a file of shapes");
        for section in text.split("-- shape: ").skip(1) {
            let (name, body) = section.split_once('\n').expect("statements after the name");
            shapes.push(Shape::new(format!("{source}/{name}"), body));
        }
    }
    shapes
}

/// The names of the shapes that are known to read too many rows.
pub(super) fn known() -> Vec<String> {
    let text = read("known.txt");
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect()
}
