//! WITH and its queries.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{
        Cte, CteAsMaterialized, Expr, Ident, Query, SetExpr, Statement, TableAlias, TableAliasColumnDef, Value, With,
    },
    tokenizer::Token,
};

use super::{
    expression::literal,
    name::Place,
    notes::{note_cycle, note_search},
};
use crate::cursor::Cursor;

/// A query of a body alone.
pub fn bare_query(with: Option<With>, body: SetExpr) -> Query {
    Query {
        with,
        body: Box::new(body),
        order_by: None,
        limit_clause: None,
        fetch: None,
        locks: Vec::new(),
        for_clause: None,
        settings: None,
        format_clause: None,
        pipe_operators: Vec::new(),
    }
}

impl Cursor<'_> {
    /// WITH if it is next.
    pub(super) fn with(&mut self) -> SqlResult<Option<With>> {
        let with_token = self.token();
        if !self.take("with") {
            return Ok(None);
        }
        let recursive = self.take("recursive");
        let cte_tables = self.list(Self::with_query)?;
        Ok(Some(With { with_token, recursive, cte_tables }))
    }

    fn with_query(&mut self) -> SqlResult<Cte> {
        let name = self.ident(Place::Column)?;
        let columns = self.bracketed_names()?.into_iter().map(|name| TableAliasColumnDef { name, data_type: None });
        let alias = TableAlias { explicit: false, name, columns: columns.collect(), at: None };
        self.expect("as")?;
        let materialized = match () {
            () if self.take("materialized") => Some(CteAsMaterialized::Materialized),
            () if self.take_all(&["not", "materialized"]) => Some(CteAsMaterialized::NotMaterialized),
            () => None,
        };
        self.expect_token(&Token::LParen)?;
        let mut query = match self.nested(Self::query_or_change)? {
            Statement::Query(query) => query,
            insert @ Statement::Insert(_) => Box::new(bare_query(None, SetExpr::Insert(insert))),
            update @ Statement::Update(_) => Box::new(bare_query(None, SetExpr::Update(update))),
            delete @ Statement::Delete(_) => Box::new(bare_query(None, SetExpr::Delete(delete))),
            other => Box::new(bare_query(None, SetExpr::Merge(other))),
        };
        let closing_paren_token = self.token();
        self.expect_token(&Token::RParen)?;
        self.search(&mut query)?;
        self.cycle(&mut query)?;
        Ok(Cte { alias, query, from: None, materialized, closing_paren_token })
    }

    /// `SEARCH DEPTH FIRST BY a, b SET c`
    fn search(&mut self, query: &mut Query) -> SqlResult<()> {
        if !self.take("search") {
            return Ok(());
        }
        let breadth_first = self.take("breadth");
        if !breadth_first {
            self.expect("depth")?;
        }
        self.expect("first")?;
        self.expect("by")?;
        let columns = self.list(|cursor| cursor.ident(Place::Column))?;
        self.expect("set")?;
        note_search(query, breadth_first, columns, self.ident(Place::Column)?);
        Ok(())
    }

    /// `CYCLE a, b SET c [TO value DEFAULT value] USING d`
    fn cycle(&mut self, query: &mut Query) -> SqlResult<()> {
        let span = self.span();
        if !self.take("cycle") {
            return Ok(());
        }
        let columns = self.list(|cursor| cursor.ident(Place::Column))?;
        self.expect("set")?;
        let mark: Ident = self.ident(Place::Column)?;
        let truth = |truth| literal(Value::Boolean(truth), span);
        let mut values = [truth(true), truth(false)];
        if self.take("to") {
            let marked = self.constant()?;
            self.expect("default")?;
            values = [marked, self.constant()?];
        }
        self.expect("using")?;
        note_cycle(query, columns, mark, values, self.ident(Place::Column)?);
        Ok(())
    }

    fn constant(&mut self) -> SqlResult<Expr> {
        match self.primary()? {
            constant @ (Expr::Value(_) | Expr::TypedString(_) | Expr::Interval(_)) => Ok(constant),
            _ => Err(SqlError::new(SqlState::SyntaxError, "syntax error: a constant is expected behind CYCLE")),
        }
    }
}
