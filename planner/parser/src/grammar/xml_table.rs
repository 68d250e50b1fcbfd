//! XMLTABLE as the query that it stands for: one over the rows that the function `xmltable_rows` finds.
//!
//! ```text
//! XMLTABLE('/r' PASSING d COLUMNS a int PATH '@a', n FOR ORDINALITY)
//! (SELECT CAST(found.cells[1] AS int) AS "a", CAST(found.number AS int) AS "n"
//!  FROM xmltable_rows('/r', d, …, ARRAY['@a'], ARRAY[false]) WITH ORDINALITY AS found(cells, number)) AS xmltable
//! ```

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::TableFactor,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    name::Place,
    template::{Template, quoted},
    xml::folded,
};
use crate::cursor::Cursor;

/// Words that begin an option of a column.
const OPTIONS: [&str; 4] = ["path", "default", "not", "null"];

/// One of COLUMNS.
struct Column<'t> {
    name: String,
    /// `None` for FOR ORDINALITY.
    data_type: Option<&'t [TokenWithSpan]>,
    path: Option<&'t [TokenWithSpan]>,
    default: Option<&'t [TokenWithSpan]>,
    not_null: bool,
}

impl<'t> Cursor<'t> {
    /// `XMLTABLE (…) [alias]`
    pub(super) fn xml_table(&mut self) -> SqlResult<TableFactor> {
        let span = self.span();
        self.next();
        self.expect_token(&Token::LParen)?;
        let namespaces = self.xml_namespaces()?;
        let path = self.tokens_until(&["passing"])?;
        self.expect("passing")?;
        self.xml_mechanism()?;
        let document = self.tokens_until(&["by", "columns"])?;
        self.xml_mechanism()?;
        self.expect("columns")?;
        let columns = self.list(Self::xml_column)?;
        self.expect_token(&Token::RParen)?;
        let mut template = Template::new(span);
        template.query(&columns, path, document, &namespaces)?;
        self.table_of(&template, "xmltable")
    }

    /// `XMLNAMESPACES('uri' AS prefix, …),`
    fn xml_namespaces(&mut self) -> SqlResult<Vec<(&'t [TokenWithSpan], String)>> {
        if !self.take("xmlnamespaces") {
            return Ok(Vec::new());
        }
        self.expect_token(&Token::LParen)?;
        let found = self.list(|cursor| {
            if cursor.is_word(0, "default") {
                return Err(SqlError::unsupported("DEFAULT namespace"));
            }
            let uri = cursor.tokens_until(&["as"])?;
            cursor.expect("as")?;
            Ok((uri, folded(&cursor.ident(Place::Label)?)))
        })?;
        self.expect_token(&Token::RParen)?;
        self.expect_token(&Token::Comma)?;
        Ok(found)
    }

    fn xml_column(&mut self) -> SqlResult<Column<'t>> {
        let name = folded(&self.ident(Place::Column)?);
        let mut column = Column { name, data_type: None, path: None, default: None, not_null: false };
        if self.take_all(&["for", "ordinality"]) {
            return Ok(column);
        }
        column.data_type = Some(self.type_tokens()?);
        let mut is_nullable = false;
        loop {
            let redundant = match () {
                () if self.take("path") => column.path.replace(self.tokens_until(&OPTIONS)?).is_some(),
                () if self.take("default") => column.default.replace(self.tokens_until(&OPTIONS)?).is_some(),
                () if self.take_all(&["not", "null"]) => std::mem::replace(&mut column.not_null, true) || is_nullable,
                () if self.take("null") => std::mem::replace(&mut is_nullable, true) || column.not_null,
                () => return Ok(column),
            };
            if redundant {
                let message = format!("conflicting or redundant options for column \"{}\"", column.name);
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        }
    }
}

impl Template {
    fn query(
        &mut self,
        columns: &[Column<'_>],
        path: &[TokenWithSpan],
        document: &[TokenWithSpan],
        namespaces: &[(&[TokenWithSpan], String)],
    ) -> SqlResult<()> {
        let cells: Vec<&Column<'_>> = columns.iter().filter(|column| column.data_type.is_some()).collect();
        self.write("select")?;
        let mut number = 0;
        for (at, column) in columns.iter().enumerate() {
            self.write(if at > 0 { "," } else { "" })?;
            number += usize::from(column.data_type.is_some());
            self.column(column, number)?;
        }
        self.write("from xmltable_rows(")?;
        self.copy(path);
        self.write(", ")?;
        self.copy(document);
        self.write(", cast(array[")?;
        for (at, (uri, prefix)) in namespaces.iter().enumerate() {
            self.write(&format!("{}[{},", if at > 0 { "," } else { "" }, quoted(prefix, '\'')))?;
            self.copy(uri);
            self.write("]")?;
        }
        self.write("] as text[]), cast(array[")?;
        for (at, column) in cells.iter().enumerate() {
            self.write(if at > 0 { "," } else { "" })?;
            match column.path {
                Some(path) => self.copy(path),
                None => self.write(&quoted(&column.name, '\''))?,
            }
        }
        self.write("] as text[]), cast(array[")?;
        let is_xml = |column: &&Column<'_>| {
            matches!(column.data_type, Some([TokenWithSpan { token: Token::Word(word), .. }])
                if word.value.eq_ignore_ascii_case("xml"))
        };
        let kinds: Vec<&str> = cells.iter().map(|column| if is_xml(column) { "true" } else { "false" }).collect();
        self.write(&kinds.join(","))?;
        self.write("] as boolean[])) with ordinality as found(cells, number)")
    }

    fn column(&mut self, column: &Column<'_>, number: usize) -> SqlResult<()> {
        let name = quoted(&column.name, '"');
        let Some(data_type) = column.data_type else {
            return self.write(&format!("cast(found.number as integer) as {name}"));
        };
        self.write("cast(")?;
        if column.not_null {
            self.write("xmltable_present(")?;
        }
        self.write(if column.default.is_some() { "coalesce(" } else { "" })?;
        self.write(&format!("found.cells[{number}]"))?;
        if let Some(default) = column.default {
            self.write(", cast((")?;
            self.copy(default);
            self.write(") as text))")?;
        }
        if column.not_null {
            self.write(&format!(", {})", quoted(&column.name, '\'')))?;
        }
        self.write(" as ")?;
        self.copy(data_type);
        self.write(&format!(") as {name}"))
    }
}
