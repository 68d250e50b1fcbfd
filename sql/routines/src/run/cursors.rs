//! OPEN, FETCH, MOVE and CLOSE: cursor variables hold the names of the session's cursors.

use std::sync::Arc;

use executable::{Plan, Work};
use plan::{DeclareCursor, FetchDirection, Statement};
use plpgsql::tree::{CursorArgument, Direction, OpenOver, Query, Sql, Target};
use results::{CommandTag, Executed};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host,
    assign::Typed,
    frame::{Columns, in_order},
    run::{
        Run,
        queries::{columns_of, in_statement},
    },
};

impl Run {
    pub(super) async fn open_cursor(
        &mut self,
        session: &mut dyn Host,
        cursor: &[String],
        over: &OpenOver,
    ) -> SqlResult<()> {
        let (slot, _) = self.frame.variable(cursor)?;
        match over {
            OpenOver::Declared(arguments) => self.open_declared(session, slot, arguments).await.map(drop),
            OpenOver::Query { query, scroll } => self.open_over(session, slot, query, *scroll).await.map(drop),
        }
    }

    /// Opens a cursor over the query of its declaration, and answers its name.
    pub(super) async fn open_declared(
        &mut self,
        session: &mut dyn Host,
        slot: usize,
        arguments: &[CursorArgument],
    ) -> SqlResult<String> {
        let name = self.frame.slot(slot).name.clone();
        let Some(cursor) = self.frame.slot(slot).cursor.clone() else {
            let message = format!("cursor variable \"{name}\" is not bound to a query");
            return Err(SqlError::new(SqlState::SyntaxError, message));
        };
        let values = in_order(&cursor, &name, arguments)?;
        let level = self.frame.open(Some(&name));
        let opened = async {
            for ((argument, of), value) in cursor.arguments.iter().zip(values) {
                let inner = session.inner().await?;
                let kind = self.kind_of(of, &inner)?;
                let typed: Typed = self.typed(session, value, Some(kind.sql_type())).await?;
                self.frame.declare_plain(argument, kind, typed.value);
            }
            self.open_over(session, slot, &Query::Plain(cursor.query.clone()), cursor.scroll).await
        };
        let opened = opened.await;
        self.frame.close(level);
        opened
    }

    async fn open_over(
        &mut self,
        session: &mut dyn Host,
        slot: usize,
        query: &Query,
        scroll: Option<bool>,
    ) -> SqlResult<String> {
        let name = match &self.frame.values[slot] {
            Datum::Text(name) => name.to_string(),
            _ => session.new_cursor_name(),
        };
        if session.has_cursor(&name) {
            let message = format!("cursor \"{name}\" already in use");
            return Err(SqlError::new(SqlState::DuplicateCursor, message));
        }
        if !self.open_updatable(session, &name, query, scroll).await? {
            let Executed::Rows { fields, rows } = self.open_query(session, query).await? else {
                let message = "cannot open a query that does not return rows as cursor";
                return Err(SqlError::new(SqlState::InvalidCursorDefinition, message));
            };
            let (Query::Plain(text) | Query::Execute { text, .. }) = query;
            session.keep_cursor((&name, text.text.clone()), scroll, fields, rows)?;
        }
        self.frame.values[slot] = Datum::text(name.as_str());
        Ok(name)
    }

    /// Opens a cursor as DECLARE does, with the keys of its rows, if WHERE CURRENT OF is to be expected; answers whether it is.
    /// Other cursors are spared the keys, which rule out the fastest ways to run a query.
    async fn open_updatable(
        &mut self,
        session: &mut dyn Host,
        name: &str,
        query: &Query,
        scroll: Option<bool>,
    ) -> SqlResult<bool> {
        let Query::Plain(sql) = query else { return Ok(false) };
        let (plan, _) = session.statement_of(&self.program, sql, &self.frame).await?;
        let Statement::Query(query) = &plan.statement else { return Ok(false) };
        if query.locks.is_empty() && !self.program.changes_at_cursors {
            return Ok(false);
        }
        let (name, text, query) = (name.to_owned(), sql.text.clone(), plan::Query::clone(query));
        let declare = DeclareCursor { name, text, query, binary: false, scroll, hold: false };
        let declaring = Plan {
            footprint: executable::Footprint::default(),
            audited: None,
            locking: Default::default(),
            statement: Statement::DeclareCursor(Box::new(declare)),
            work: Work::Statement,
            fields: None,
            parameters: plan.parameters.clone(),
            snapshot: Arc::clone(&plan.snapshot),
            denied: plan.denied.clone(),
            locks: plan.locks.clone(),
            ..*plan
        };
        let declared = session.run(&Arc::new(declaring), &self.frame.values, None).await;
        declared.map(|_| true).map_err(|error| in_statement(error, &sql.text))
    }

    /// The name that a cursor variable holds.
    fn cursor_name(&self, cursor: &[String]) -> SqlResult<String> {
        let (slot, _) = self.frame.variable(cursor)?;
        match &self.frame.values[slot] {
            Datum::Text(name) => Ok(name.to_string()),
            _ => {
                let message = format!("cursor variable \"{}\" is null", self.frame.slot(slot).name);
                Err(SqlError::new(SqlState::NullValueNotAllowed, message))
            }
        }
    }

    /// The next row of a cursor.
    pub(super) async fn next_of_cursor(
        &mut self,
        session: &mut dyn Host,
        name: &str,
    ) -> SqlResult<Option<(Columns, Vec<Datum>)>> {
        self.row_of_cursor(session, name, FetchDirection::Forward(Some(1))).await
    }

    async fn row_of_cursor(
        &mut self,
        session: &mut dyn Host,
        name: &str,
        direction: FetchDirection,
    ) -> SqlResult<Option<(Columns, Vec<Datum>)>> {
        let Executed::Rows { fields, mut rows } = session.fetch(name, direction, false).await? else { return Ok(None) };
        let columns = columns_of(&fields);
        match rows.next().await? {
            Some(batch) => Ok(batch.into_datums(&fields)?.pop().map(|row| (columns, row))),
            None => Ok(None),
        }
    }

    pub(super) async fn fetch(
        &mut self,
        session: &mut dyn Host,
        cursor: &[String],
        direction: &Direction,
        into: Option<&[Target]>,
    ) -> SqlResult<()> {
        let name = self.cursor_name(cursor)?;
        let direction = self.direction(session, direction).await?;
        let Some(targets) = into else {
            let Executed::Command(tag) = session.fetch(&name, direction, true).await? else { return Ok(()) };
            let CommandTag::Move(moved) = tag else { return Ok(()) };
            self.row_count = moved;
            self.set_found(moved > 0);
            return Ok(());
        };
        let found = self.row_of_cursor(session, &name, direction).await?;
        self.row_count = u64::from(found.is_some());
        self.set_found(found.is_some());
        let (columns, row) = match found {
            Some((columns, row)) => (columns, Some(row)),
            None => (session.cursor_columns(&name).into(), None),
        };
        self.assign_row(session, targets, &columns, row).await
    }

    async fn direction(&mut self, session: &mut dyn Host, direction: &Direction) -> SqlResult<FetchDirection> {
        Ok(match direction {
            Direction::Step(count) => FetchDirection::Forward(Some(*count)),
            Direction::First => FetchDirection::Absolute(1),
            Direction::Last => FetchDirection::Absolute(-1),
            Direction::All(true) => FetchDirection::Forward(None),
            Direction::All(false) => FetchDirection::Backward(None),
            Direction::Relative(count) => FetchDirection::Relative(self.count(session, count).await?),
            Direction::Absolute(count) => FetchDirection::Absolute(self.count(session, count).await?),
            Direction::Ahead(count) => FetchDirection::Forward(Some(self.count(session, count).await?)),
        })
    }

    async fn count(&mut self, session: &mut dyn Host, count: &Sql) -> SqlResult<i64> {
        match self.value(session, count, SqlType::new(Oid::INT8)).await? {
            Datum::Int8(count) => Ok(count),
            _ => {
                let message = "relative or absolute cursor position is null";
                Err(SqlError::new(SqlState::NullValueNotAllowed, message))
            }
        }
    }

    pub(super) fn close_cursor(&mut self, session: &mut dyn Host, cursor: &[String]) -> SqlResult<()> {
        let name = self.cursor_name(cursor)?;
        session.close_cursor(&name)
    }
}
