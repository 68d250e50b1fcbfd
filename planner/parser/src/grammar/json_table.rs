//! JSON_TABLE as the query that it stands for: one over the function `json_table_rows`, which evaluates every path.
//!
//! ```text
//! JSON_TABLE(d, '$[*]' COLUMNS (n FOR ORDINALITY, a int))
//! (SELECT CAST(found.cells[2] AS int) AS "n", json_column(found.cells[3], 'strict $[*]' RETURNING int) AS "a"
//!  FROM json_table_rows(d, '{}', ARRAY['$[*]', '$', '$."a"'], ARRAY[0, 1, 1], ARRAY['rows', 'number', 'cell']) AS found(cells))
//! ```
//!
//! The arrays describe a tree: each node's path, the number of its parent, and its kind.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::TableFactor,
    tokenizer::{Token, TokenWithSpan},
};
use types::json_scan::write_string;

use super::{
    name::Place,
    template::{Template, quoted},
    xml::folded,
};
use crate::cursor::Cursor;

/// Columns and paths of one table, a little more than a select list can have.
const NODES_MAX: usize = 2048;

/// A path of rows, or a column.
struct Node {
    path: String,
    parent: usize,
    /// With `!` if an error of its path ends the statement.
    kind: &'static str,
}

struct Table {
    query: Template,
    nodes: Vec<Node>,
    /// Of columns and paths.
    names: Vec<String>,
}

impl Table {
    /// Answers the node's number, from 1.
    fn add(&mut self, node: Node, name: Option<&str>) -> SqlResult<usize> {
        if self.nodes.len() == NODES_MAX {
            return Err(plan::limits::too_many("columns and paths of JSON_TABLE", NODES_MAX));
        }
        if let Some(name) = name.filter(|name| self.names.iter().any(|known| known == name)) {
            return Err(SqlError::new(
                SqlState::DuplicateAlias,
                format!("duplicate JSON_TABLE column or path name: {name}"),
            ));
        }
        self.names.extend(name.map(str::to_owned));
        self.nodes.push(node);
        Ok(self.nodes.len())
    }

    fn list(&self, item: impl Fn(&Node) -> String) -> String {
        self.nodes.iter().map(item).collect::<Vec<_>>().join(",")
    }
}

impl<'t> Cursor<'t> {
    /// Without COLUMNS it is an application's own function.
    pub(super) fn begins_json_table(&self) -> bool {
        self.is_word(0, "json_table")
            && self.peek_at(1) == Some(&Token::LParen)
            && self.has_in_brackets(|at| self.is_word(at, "columns") && self.peek_at(at + 1) == Some(&Token::LParen))
    }

    /// `JSON_TABLE (…) [alias]`
    pub(super) fn json_table(&mut self) -> SqlResult<TableFactor> {
        let mut table = Table { query: Template::new(self.open()?.span), nodes: Vec::new(), names: Vec::new() };
        let document = self.json_tokens(&[])?.0;
        self.expect_token(&Token::Comma)?;
        let root = self.row_path(0, &mut table)?;
        let mut variables = Vec::new();
        if self.take("passing") {
            variables = self.list(|cursor| {
                let value = cursor.json_tokens(&["as"])?;
                cursor.expect("as")?;
                Ok((folded(&cursor.ident(Place::Label)?), value))
            })?;
        }
        table.query.write("select")?;
        self.json_columns(root, &mut table)?;
        if self.take_all(&["error", "on", "error"]) {
            table.nodes.iter_mut().filter(|node| node.kind == "rows").for_each(|node| node.kind = "rows!");
        } else if !self.take_all(&["empty", "on", "error"]) {
            self.take_all(&["empty", "array", "on", "error"]);
        }
        self.expect_token(&Token::RParen)?;

        table.query.write("from json_table_rows(cast((")?;
        table.query.copy(document);
        table.query.write(") as jsonb), jsonb_build_object(")?;
        for (at, (name, (value, is_json))) in variables.into_iter().enumerate() {
            table.query.write(&format!("{}{}, (", if at > 0 { "," } else { "" }, quoted(&name, '\'')))?;
            table.query.copy(value);
            table.query.write(if is_json { ")::jsonb" } else { ")" })?;
        }
        let paths = table.list(|node| quoted(&node.path, '\''));
        let (parents, kinds) = (table.list(|node| node.parent.to_string()), table.list(|node| quoted(node.kind, '\'')));
        table
            .query
            .write(&format!("), array[{paths}]::jsonpath[], array[{parents}], array[{kinds}]) as found(cells)"))?;
        self.table_of(&table.query, "json_table")
    }

    /// A value, and whether FORMAT JSON follows it.
    fn json_tokens(&mut self, until: &[&str]) -> SqlResult<(&'t [TokenWithSpan], bool)> {
        let tokens = self.tokens_until(until)?;
        let (value, last) = tokens.split_at(tokens.len().saturating_sub(2));
        Ok(if self.within(last).looking_at(&["format", "json"]) { (value, true) } else { (tokens, false) })
    }

    /// `'path' [AS name]`
    fn row_path(&mut self, parent: usize, table: &mut Table) -> SqlResult<usize> {
        let path = self.string()?;
        let name = self.take("as").then(|| self.name()).transpose()?;
        table.add(Node { path, parent, kind: "rows" }, name.as_deref())
    }

    /// `COLUMNS (…)`. As in PostgreSQL, nested columns come behind all others.
    fn json_columns(&mut self, parent: usize, table: &mut Table) -> SqlResult<()> {
        self.expect("columns")?;
        self.expect_token(&Token::LParen)?;
        let nested = self.list(|cursor| {
            let path_at = 1 + usize::from(cursor.is_word(1, "path"));
            match cursor.is_word(0, "nested") && cursor.peek_at(path_at).is_some_and(super::primary::is_string) {
                true => Ok(Some(&cursor.tokens_until(&[])?[path_at..])),
                false => cursor.json_column(parent, table).map(|()| None),
            }
        })?;
        for tokens in nested.into_iter().flatten() {
            self.within(tokens).nested(|cursor| {
                let rows = cursor.row_path(parent, table)?;
                cursor.json_columns(rows, table)?;
                cursor.expect_end()
            })?;
        }
        self.expect_token(&Token::RParen)
    }

    fn json_column(&mut self, parent: usize, table: &mut Table) -> SqlResult<()> {
        let name = folded(&self.ident(Place::Column)?);
        let alias = quoted(&name, '"');
        table.query.write(if table.nodes.iter().any(|node| node.kind != "rows") { "," } else { "" })?;
        if self.take_all(&["for", "ordinality"]) {
            let number = table.add(Node { path: "$".to_owned(), parent, kind: "number" }, Some(&name))?;
            return table.query.write(&format!("cast(found.cells[{number}] as integer) as {alias}"));
        }
        let data_type = self.type_tokens()?;
        let is_test = self.take("exists");
        let function = if !is_test && self.format_json()? { "json_query" } else { "json_column" };
        let mut path = "$.".to_owned();
        write_string(&name, &mut path);
        if self.take("path") {
            path = self.string()?;
        }
        let clauses =
            if matches!(self.peek(), Some(Token::Comma | Token::RParen)) { &[] } else { self.tokens_until(&[])? };
        let fails = self.within(&clauses[clauses.len().saturating_sub(3)..]).looking_at(&["error", "on", "error"]);
        let number = table.add(Node { path, parent, kind: if fails { "cell!" } else { "cell" } }, Some(&name))?;
        let (query, items) = (&mut table.query, format!("found.cells[{number}], 'strict $[*]'"));
        if is_test {
            query.write(&format!("cast(json_exists({items}"))?;
            query.copy(clauses);
            query.write(if clauses.is_empty() { "false on error) as" } else { ") as" })?;
            query.copy(data_type);
        } else {
            query.write(&format!("{function}({items} returning"))?;
            query.copy(data_type);
            query.copy(clauses);
        }
        query.write(&format!(") as {alias}"))
    }
}
