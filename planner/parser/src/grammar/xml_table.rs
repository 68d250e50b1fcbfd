//! XMLTABLE as the query that it stands for: one over the rows that the function `xmltable_rows` finds.
//!
//! ```text
//! XMLTABLE('/r' PASSING d COLUMNS a int PATH '@a', n FOR ORDINALITY)
//! (SELECT CAST(found.cells[1] AS int) AS "a", CAST(found.number AS int) AS "n"
//!  FROM xmltable_rows('/r', d, …, ARRAY['@a'], ARRAY[false]) WITH ORDINALITY AS found(cells, number)) AS xmltable
//! ```
//!
//! What was written goes into it token by token, so that errors point there.

use proto::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{Ident, TableAlias, TableFactor},
    tokenizer::{Token, TokenWithSpan},
};

use super::{name::Place, xml::folded};
use crate::{Positions, cursor::Cursor, lexer};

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

/// The tokens of a query while it is put together.
struct Template {
    tokens: Vec<TokenWithSpan>,
    span: sqlparser::tokenizer::Span,
}

impl Template {
    fn write(&mut self, text: &str) -> SqlResult<()> {
        let span = self.span;
        let tokens = lexer::tokens(&Positions::new(text))?;
        self.tokens.extend(tokens.into_iter().map(|token| TokenWithSpan { token: token.token, span }));
        Ok(())
    }

    fn copy(&mut self, tokens: &[TokenWithSpan]) {
        self.tokens.extend_from_slice(tokens);
    }
}

impl<'t> Cursor<'t> {
    /// An expression up to a comma, a closing bracket or one of these words. It is read once it stands in the query.
    fn tokens_until(&mut self, words: &[&str]) -> SqlResult<&'t [TokenWithSpan]> {
        let before = self.rest();
        let mut brackets = 0_usize;
        loop {
            match self.peek() {
                None => return self.error(),
                Some(Token::LParen | Token::LBracket) => brackets += 1,
                Some(Token::RParen | Token::RBracket) if brackets > 0 => brackets -= 1,
                Some(Token::Comma | Token::RParen) if brackets == 0 => break,
                Some(_) if brackets == 0 && words.iter().any(|word| self.is_word(0, word)) => break,
                Some(_) => {}
            }
            self.next();
        }
        let taken = &before[..before.len() - self.rest().len()];
        if taken.is_empty() { self.error() } else { Ok(taken) }
    }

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
        let mut template = Template { tokens: Vec::new(), span };
        template.query(&columns, path, document, &namespaces)?;
        let subquery = {
            let mut inner = self.within(&template.tokens);
            let query = inner.nested(|cursor| cursor.query())?;
            inner.expect_end()?;
            Box::new(query)
        };
        let alias = self.table_alias()?.unwrap_or_else(|| TableAlias {
            explicit: false,
            name: Ident::with_span(span, "xmltable"),
            columns: Vec::new(),
            at: None,
        });
        // It sees the tables before it whether it says LATERAL or not.
        Ok(TableFactor::Derived { lateral: true, subquery, alias: Some(alias), sample: None })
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
        let before = self.rest();
        self.type_name()?;
        column.data_type = Some(&before[..before.len() - self.rest().len()]);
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

fn quoted(text: &str, quote: char) -> String {
    format!("{quote}{}{quote}", text.replace(quote, &format!("{quote}{quote}")))
}
