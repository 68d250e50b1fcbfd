//! Items of FROM: tables, functions, subqueries and joins in brackets.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{
        Expr, Function, FunctionArg, FunctionArguments, Ident, ObjectName, Query, TableAlias, TableAliasColumnDef,
        TableFactor, TableFunctionArgs, TableInheritance, TableSample, TableSampleKind, TableSampleMethod,
        TableSampleModifier, TableSampleQuantity, TableSampleSeed, TableSampleSeedModifier, TableWithJoins,
    },
    tokenizer::Token,
};

use super::{
    name::Place,
    notes::{rows_from, with_columns},
};
use crate::cursor::Cursor;

/// What stands in brackets in FROM.
enum Inside {
    Query(Box<Query>),
    Join(Box<TableWithJoins>),
}

impl Cursor<'_> {
    /// An item without joins.
    pub(super) fn table_factor(&mut self) -> SqlResult<TableFactor> {
        self.nested(|cursor| {
            let lateral = cursor.take("lateral");
            if cursor.take_token(&Token::LParen) {
                let inside = cursor.bracketed_table()?;
                return cursor.aliased(inside, lateral);
            }
            if cursor.looking_at(&["rows", "from"]) && cursor.peek_at(2) == Some(&Token::LParen) {
                return cursor.row_functions();
            }
            match cursor.table_function(lateral)? {
                Some(function) => Ok(function),
                None if lateral => cursor.error(),
                None => cursor.sampled_table(),
            }
        })
    }

    /// What stands between an opening bracket, which was read, and its closing one.
    fn bracketed_table(&mut self) -> SqlResult<Inside> {
        self.nested(|cursor| {
            if cursor.begins_query() {
                let query = cursor.query()?;
                cursor.expect_token(&Token::RParen)?;
                return Ok(Inside::Query(Box::new(query)));
            }
            let first = if cursor.take_token(&Token::LParen) {
                match cursor.bracketed_table()? {
                    Inside::Query(inner) if cursor.continues_query() => {
                        let query = cursor.query_from(inner)?;
                        cursor.expect_token(&Token::RParen)?;
                        return Ok(Inside::Query(Box::new(query)));
                    }
                    inner => cursor.aliased(inner, false)?,
                }
            } else {
                cursor.table_factor()?
            };
            let joined = cursor.joins_from(first)?;
            // Brackets are for joins: a table alone cannot have them.
            if joined.joins.is_empty() && !matches!(joined.relation, TableFactor::NestedJoin { .. }) {
                return cursor.error();
            }
            cursor.expect_token(&Token::RParen)?;
            Ok(Inside::Join(Box::new(joined)))
        })
    }

    fn aliased(&mut self, inside: Inside, lateral: bool) -> SqlResult<TableFactor> {
        Ok(match inside {
            Inside::Query(subquery) => {
                let alias = self.table_alias()?.unwrap_or_else(|| self.unnamed_alias());
                TableFactor::Derived { lateral, subquery, alias: Some(alias), sample: None }
            }
            Inside::Join(_) if lateral => return self.error(),
            Inside::Join(table_with_joins) => TableFactor::NestedJoin { table_with_joins, alias: self.table_alias()? },
        })
    }

    /// The name that PostgreSQL shows for a subquery without one.
    fn unnamed_alias(&mut self) -> TableAlias {
        let suffix = if self.unnamed == 0 { String::new() } else { format!("_{}", self.unnamed) };
        self.unnamed += 1;
        TableAlias {
            explicit: false,
            name: Ident::new(format!("unnamed_subquery{suffix}")),
            columns: Vec::new(),
            at: None,
        }
    }

    /// A table by name: `t`, `t *`, `ONLY t` or `ONLY (t)`.
    pub(super) fn relation(&mut self) -> SqlResult<TableFactor> {
        let is_only = self.take("only");
        let brackets = is_only && self.take_token(&Token::LParen);
        let name = self.object_name()?;
        if brackets {
            self.expect_token(&Token::RParen)?;
        } else if !is_only {
            self.take_token(&Token::Mul);
        }
        Ok(TableFactor::Table {
            name,
            alias: None,
            args: None,
            with_hints: Vec::new(),
            version: None,
            with_ordinality: false,
            partitions: Vec::new(),
            json_path: None,
            sample: None,
            index_directives: Vec::new(),
            inheritance: is_only.then_some(TableInheritance::Only { parenthesized: brackets }),
        })
    }

    fn sampled_table(&mut self) -> SqlResult<TableFactor> {
        let mut relation = self.relation()?;
        let found = self.table_alias()?;
        let sampled = self.sample()?;
        if let TableFactor::Table { alias, sample, .. } = &mut relation {
            *alias = found;
            *sample = sampled.map(|sample| TableSampleKind::AfterTableAlias(Box::new(sample)));
        }
        Ok(relation)
    }

    /// `TABLESAMPLE method (n) REPEATABLE (seed)`
    fn sample(&mut self) -> SqlResult<Option<TableSample>> {
        if !self.take("tablesample") {
            return Ok(None);
        }
        let name = match () {
            () if self.take("bernoulli") => TableSampleMethod::Bernoulli,
            () if self.take("system") => TableSampleMethod::System,
            () if self.take("system_rows") => TableSampleMethod::Row,
            () => {
                let name = self.object_name()?;
                let message = format!("tablesample method {} does not exist", name.to_string().to_lowercase());
                return Err(SqlError::new(SqlState::UndefinedObject, message));
            }
        };
        self.expect_token(&Token::LParen)?;
        let value = self.expr()?;
        self.expect_token(&Token::RParen)?;
        let seed = if self.take("repeatable") { Some(self.seed()?) } else { None };
        Ok(Some(TableSample {
            modifier: TableSampleModifier::TableSample,
            name: Some(name),
            quantity: Some(TableSampleQuantity { parenthesized: true, value, unit: None }),
            seed,
            bucket: None,
            offset: None,
        }))
    }

    fn seed(&mut self) -> SqlResult<TableSampleSeed> {
        self.expect_token(&Token::LParen)?;
        let Expr::Value(value) = self.expr()? else {
            return Err(SqlError::unsupported("REPEATABLE with something other than a literal"));
        };
        self.expect_token(&Token::RParen)?;
        Ok(TableSampleSeed { modifier: TableSampleSeedModifier::Repeatable, value })
    }

    /// A function as a table; `None` when the next token begins no call.
    fn table_function(&mut self, lateral: bool) -> SqlResult<Option<TableFactor>> {
        if self.begins_json_table() {
            return self.json_table().map(Some);
        }
        if self.looking_at(&["xmltable"]) && self.peek_at(1) == Some(&Token::LParen) {
            return self.xml_table().map(Some);
        }
        if !self.call_ahead() {
            return Ok(None);
        }
        let is_expression = ["coalesce", "greatest", "least", "nullif"].iter().any(|word| self.looking_at(&[word]))
            || self.looking_at(&["collation", "for"]);
        let call = self.primary()?;
        let plain = |function: &Function| {
            function.over.is_none() && function.filter.is_none() && function.within_group.is_empty()
        };
        let called = match call {
            Expr::Function(function) if plain(&function) && !is_expression => function,
            Expr::Function(_) if !is_expression => return self.error(),
            expr => {
                let (_, alias) = self.function_alias()?;
                return Ok(Some(TableFactor::TableFunction { expr, alias }));
            }
        };
        let Function { name, args, .. } = called;
        let args = match args {
            FunctionArguments::List(list) if list.clauses.is_empty() => list.args,
            FunctionArguments::None => {
                // CURRENT_DATE and its like.
                let function =
                    Function { name, args, ..super::call::without_arguments(sqlparser::ast::Ident::new("")) };
                let (_, alias) = self.function_alias()?;
                return Ok(Some(TableFactor::TableFunction { expr: Expr::Function(function), alias }));
            }
            _ => return self.error(),
        };
        let (with_ordinality, alias) = self.function_alias()?;
        Ok(Some(function_table(name, args, with_ordinality, alias, lateral)))
    }

    /// Whether a call is next, and no table.
    fn call_ahead(&self) -> bool {
        const CALLED: [&str; 11] = [
            "current_date",
            "current_role",
            "current_user",
            "session_user",
            "user",
            "current_catalog",
            "current_schema",
            "current_time",
            "current_timestamp",
            "localtime",
            "localtimestamp",
        ];
        if self.keyword().is_some_and(|keyword| CALLED.contains(&keyword.word))
            || self.looking_at(&["collation", "for"])
        {
            return true;
        }
        let mut ahead = 1;
        while self.peek_at(ahead) == Some(&Token::Period) {
            ahead += 2;
        }
        matches!(self.peek(), Some(Token::Word(_)))
            && !self.looking_at(&["only"])
            && self.peek_at(ahead) == Some(&Token::LParen)
    }

    /// `ROWS FROM (f(…), g(…))`
    fn row_functions(&mut self) -> SqlResult<TableFactor> {
        self.next();
        self.next();
        self.next();
        let functions = self.list(|cursor| {
            let function = cursor.primary()?;
            let columns = if cursor.looking_at(&["as"]) { cursor.table_alias()? } else { None };
            with_columns(function, columns)
        })?;
        self.expect_token(&Token::RParen)?;
        let (with_ordinality, alias) = self.function_alias()?;
        let (name, args) = rows_from(functions);
        Ok(function_table(name, args.args, with_ordinality, alias, false))
    }

    fn function_alias(&mut self) -> SqlResult<(bool, Option<TableAlias>)> {
        let ordinality = self.take_all(&["with", "ordinality"]);
        Ok((ordinality, self.table_alias()?))
    }

    /// `[AS] name [(columns)]`, where columns of functions may have types.
    pub(super) fn table_alias(&mut self) -> SqlResult<Option<TableAlias>> {
        let explicit = self.take("as");
        let name = match explicit {
            // The columns of a function that answers records may have no name in front.
            true if self.peek() == Some(&Token::LParen) => sqlparser::ast::Ident::with_span(self.span(), ""),
            true => self.ident(Place::Column)?,
            false => match self.take_ident(Place::Column)? {
                Some(name) => name,
                None => return Ok(None),
            },
        };
        let mut columns = Vec::new();
        if self.take_token(&Token::LParen) {
            columns = self.list(|cursor| {
                let name = cursor.ident(Place::Column)?;
                let ends = matches!(cursor.peek(), Some(Token::Comma | Token::RParen));
                let data_type = if ends { None } else { Some(cursor.type_name()?) };
                if data_type.is_some() && cursor.take("collate") {
                    cursor.object_name()?;
                }
                Ok(TableAliasColumnDef { name, data_type })
            })?;
            self.expect_token(&Token::RParen)?;
        }
        Ok(Some(TableAlias { explicit, name, columns, at: None }))
    }
}

fn function_table(
    name: ObjectName,
    args: Vec<FunctionArg>,
    with_ordinality: bool,
    alias: Option<TableAlias>,
    lateral: bool,
) -> TableFactor {
    if lateral {
        return TableFactor::Function { lateral, name, args, with_ordinality, alias };
    }
    TableFactor::Table {
        name,
        alias,
        args: Some(TableFunctionArgs { args, settings: None }),
        with_hints: Vec::new(),
        version: None,
        with_ordinality,
        partitions: Vec::new(),
        json_path: None,
        sample: None,
        index_directives: Vec::new(),
        inheritance: None,
    }
}
