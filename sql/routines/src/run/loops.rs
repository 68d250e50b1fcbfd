//! LOOP, WHILE, FOR and FOREACH.

use std::sync::Arc;

use plpgsql::tree::{CursorArgument, Over, Query, Sql, Statement, Target};
use results::Executed;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::{
    Host,
    assign::Typed,
    frame::{Columns, Kind},
    run::{Flow, Run, queries::columns_of},
};

/// What a loop does after its body.
enum After {
    Again,
    Stop,
    /// It goes on around the loop.
    Leave(Flow),
}

fn after(flow: Flow, label: Option<&str>) -> After {
    match flow {
        Flow::Next | Flow::Continue(None) => After::Again,
        Flow::Exit(None) => After::Stop,
        Flow::Continue(Some(wanted)) if Some(wanted.as_str()) == label => After::Again,
        Flow::Exit(Some(wanted)) if Some(wanted.as_str()) == label => After::Stop,
        other => After::Leave(other),
    }
}

/// Runs the body; leaves the loop around it where that says so.
macro_rules! body {
    ($run:expr, $session:expr, $body:expr, $label:expr) => {
        match after($run.statements($session, $body).await?, $label) {
            After::Again => {}
            After::Stop => break,
            After::Leave(flow) => return Ok(flow),
        }
    };
}

impl Run {
    pub(super) async fn looped(
        &mut self,
        session: &mut dyn Host,
        label: Option<&str>,
        over: &Over,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let level = self.frame.open(label);
        let flow = match over {
            Over::Forever => self.while_loop(session, None, label, body).await,
            Over::While(condition) => self.while_loop(session, Some(condition), label, body).await,
            Over::Integers { variable, reverse, lower, upper, step } => {
                let range = (variable.as_str(), *reverse, [Some(lower), Some(upper), step.as_ref()]);
                self.integers(session, range, label, body).await
            }
            Over::Rows { targets, query } => self.rows(session, targets, query, label, body).await,
            Over::Cursor { variable, cursor, arguments } => {
                self.cursor_rows(session, (variable, cursor, arguments), label, body).await
            }
            Over::Elements { targets, slice, array } => {
                self.elements(session, (targets, *slice, array), label, body).await
            }
        };
        self.frame.close(level);
        flow
    }

    async fn while_loop(
        &mut self,
        session: &mut dyn Host,
        condition: Option<&Sql>,
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        loop {
            if let Some(condition) = condition {
                let holds = match self.quick_condition(session, condition)? {
                    Some(holds) => holds,
                    None => self.condition(session, condition).await?,
                };
                if !holds {
                    break;
                }
            }
            if body.is_empty() {
                self.rest(session).await?;
            }
            body!(self, session, body, label);
        }
        Ok(Flow::Next)
    }

    async fn integers(
        &mut self,
        session: &mut dyn Host,
        (variable, reverse, [lower, upper, step]): (&str, bool, [Option<&Sql>; 3]),
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let mut value = self.bound(session, lower, "lower bound").await?;
        let end = self.bound(session, upper, "upper bound").await?;
        let step = self.bound(session, step, "BY value").await?;
        if step <= 0 {
            let message = "BY value of FOR loop must be greater than zero";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        let slot = self.frame.declare_plain(variable, Kind::Value(SqlType::new(Oid::INT4)), Datum::Null);
        let mut found = false;
        while if reverse { value >= end } else { value <= end } {
            found = true;
            self.frame.values[slot] = Datum::Int4(value);
            if body.is_empty() {
                self.rest(session).await?;
            }
            match after(self.statements(session, body).await?, label) {
                After::Again => {}
                After::Stop => break,
                After::Leave(flow) => {
                    self.set_found(true);
                    return Ok(flow);
                }
            }
            let next = if reverse { value.checked_sub(step) } else { value.checked_add(step) };
            let Some(next) = next else { break };
            value = next;
        }
        self.set_found(found);
        Ok(Flow::Next)
    }

    /// A bound of an integer loop; the step is 1 when there is none.
    async fn bound(&mut self, session: &mut dyn Host, sql: Option<&Sql>, what: &str) -> SqlResult<i32> {
        let Some(sql) = sql else { return Ok(1) };
        match self.value(session, sql, SqlType::new(Oid::INT4)).await? {
            Datum::Int4(value) => Ok(value),
            _ => Err(SqlError::new(SqlState::NullValueNotAllowed, format!("{what} of FOR loop cannot be null"))),
        }
    }

    async fn rows(
        &mut self,
        session: &mut dyn Host,
        targets: &[Target],
        query: &Query,
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let Executed::Rows { fields, mut rows } = self.open_query(session, query).await? else {
            let message = "cannot open a query that does not return rows as cursor";
            return Err(SqlError::new(SqlState::InvalidCursorDefinition, message));
        };
        let columns = columns_of(&fields);
        let mut found = false;
        'all: while let Some(batch) = rows.next().await? {
            for row in batch.into_datums(&fields)? {
                found = true;
                self.assign_row(session, targets, &columns, Some(row)).await?;
                match after(self.statements(session, body).await?, label) {
                    After::Again => {}
                    After::Stop => break 'all,
                    After::Leave(flow) => {
                        self.set_found(true);
                        return Ok(flow);
                    }
                }
            }
        }
        if !found {
            self.assign_row(session, targets, &columns, None).await?;
        }
        self.set_found(found);
        Ok(Flow::Next)
    }

    async fn cursor_rows(
        &mut self,
        session: &mut dyn Host,
        (variable, cursor, arguments): (&str, &[String], &[CursorArgument]),
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let (slot, _) = self.frame.variable(cursor)?;
        if self.frame.slot(slot).cursor.is_none() {
            let message = "cursor FOR loop must use a bound cursor variable";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        let name = self.open_declared(session, slot, arguments).await?;
        session.pin_cursor(&name);
        let row = self.frame.declare_plain(variable, Kind::Record(None), Datum::Null);
        let flow = self.over_cursor(session, &name, row, label, body).await;
        let closed = session.close_cursor(&name);
        let flow = flow?;
        closed.map(|()| flow)
    }

    async fn over_cursor(
        &mut self,
        session: &mut dyn Host,
        name: &str,
        row: usize,
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let mut found = false;
        while let Some((columns, values)) = self.next_of_cursor(session, name).await? {
            found = true;
            self.frame.set_columns(row, Arc::clone(&columns));
            let fields = values.into_iter().zip(columns.iter()).map(|(value, (_, sql_type))| (sql_type.oid, value));
            self.frame.values[row] = Datum::Record(fields.collect());
            body!(self, session, body, label);
        }
        self.set_found(found);
        Ok(Flow::Next)
    }

    async fn elements(
        &mut self,
        session: &mut dyn Host,
        (targets, slice, array): (&[Target], u32, &Sql),
        label: Option<&str>,
        body: &[Statement],
    ) -> SqlResult<Flow> {
        let typed = self.typed(session, array, None).await?;
        let Some(element) = typed.sql_type.oid.element_type() else {
            let message = format!(
                "FOREACH expression must yield an array, not type {}",
                types::type_names::format_type(typed.sql_type)
            );
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        };
        let Datum::Array(array) = typed.value else {
            return Err(SqlError::new(SqlState::NullValueNotAllowed, "FOREACH expression must not be null"));
        };
        let dimensions = array.dims.len();
        if slice as usize > dimensions && dimensions > 0 {
            let message = format!("slice dimension ({slice}) is out of the valid range 0..{dimensions}");
            return Err(SqlError::new(SqlState::ArraySubscriptError, message));
        }
        let oid = if slice == 0 { element } else { typed.sql_type.oid };
        let columns: Option<Columns> = session.inner().await?.snapshot.catalog.row_fields(oid).map(Into::into);
        let mut found = false;
        for value in slices(&array, slice as usize) {
            found = true;
            let element = Typed { value, sql_type: SqlType::new(oid), columns: columns.clone() };
            self.assign_element(session, targets, element).await?;
            body!(self, session, body, label);
        }
        self.set_found(found);
        Ok(Flow::Next)
    }

    /// A loop without a body gives others their turn.
    async fn rest(&mut self, session: &mut dyn Host) -> SqlResult<()> {
        self.busy += 1;
        if self.busy >= crate::run::PATIENCE {
            self.busy = 0;
            session.pause().await?;
        }
        Ok(())
    }
}

/// The elements of an array, or its parts of so many inner dimensions.
fn slices(array: &ArrayValue, inner: usize) -> Vec<Datum> {
    if inner == 0 {
        return array.values.clone();
    }
    let dims = array.dims[array.dims.len().saturating_sub(inner)..].to_vec();
    let size: usize = dims.iter().map(|(length, _)| usize::try_from(*length).unwrap_or(0)).product();
    let part = |values: &[Datum]| {
        Datum::Array(Arc::new(ArrayValue { element: array.element, dims: dims.clone(), values: values.to_vec() }))
    };
    if size == 0 { Vec::new() } else { array.values.chunks(size).map(part).collect() }
}
