//! Expressions and assignments.

use std::sync::Arc;

use access::eval::Over;
use plpgsql::tree::{Sql, Target};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host,
    assign::{Typed, converted, empty_row, numbered, reshaped},
    frame::{Columns, Kind},
    run::Run,
};

impl Run {
    /// An expression's value, converted to a type if one is given.
    pub(super) async fn typed(
        &mut self,
        session: &mut dyn Host,
        sql: &Sql,
        target: Option<SqlType>,
    ) -> SqlResult<Typed> {
        let (planned, inner) = session.value_of(&self.program, sql, target, &self.frame).await?;
        let value = match &planned.plain {
            Some(expr) if planned.is_simple => plan::eval(expr, &[], &self.frame.values, &inner.eval)?,
            Some(expr) => {
                let over = Over { row: &[], params: &self.frame.values, eval: &inner.eval };
                session.value(expr, over).await?
            }
            None => session.single_value(&planned.query, &self.frame.values).await?,
        };
        Ok(Typed { value, sql_type: planned.sql_type, columns: planned.columns.clone() })
    }

    pub(super) async fn value(&mut self, session: &mut dyn Host, sql: &Sql, target: SqlType) -> SqlResult<Datum> {
        self.typed(session, sql, Some(target)).await.map(|typed| typed.value)
    }

    /// A condition; NULL is false.
    pub(super) async fn condition(&mut self, session: &mut dyn Host, sql: &Sql) -> SqlResult<bool> {
        Ok(matches!(self.value(session, sql, SqlType::new(Oid::BOOL)).await?, Datum::Bool(true)))
    }

    /// A value as text; `None` for NULL.
    pub(super) async fn text(&mut self, session: &mut dyn Host, sql: &Sql) -> SqlResult<Option<Arc<str>>> {
        Ok(match self.value(session, sql, SqlType::new(Oid::TEXT)).await? {
            Datum::Text(text) => Some(text),
            _ => None,
        })
    }

    pub(super) async fn assignment(&mut self, session: &mut dyn Host, target: &Target, value: &Sql) -> SqlResult<()> {
        let (slot, parts) = self.frame.variable(&target.name)?;
        let fields = &target.name[parts..];
        if fields.is_empty() && target.steps.is_empty() {
            let wanted = match &self.frame.slot(slot).kind {
                Kind::Value(sql_type) => Some(*sql_type),
                Kind::Row(..) | Kind::Record(_) => None,
            };
            let (planned, inner) = session.value_of(&self.program, value, wanted, &self.frame).await?;
            if let Some(append) = &planned.append
                && append.extends(&self.frame, slot)
            {
                let over = Over { row: &[], params: &self.frame.values, eval: &inner.eval };
                let tail = session.value(&append.tail, over).await?;
                return append.apply(&mut self.frame.values[slot], &tail, &inner.eval);
            }
            let typed = self.typed(session, value, wanted).await?;
            let inner = session.inner().await?;
            return self.frame.assign(slot, typed, &inner.eval);
        }
        let path = self.path(session, target).await?;
        let value = self.value(session, value, path.sql_type).await?;
        path.assign(&mut self.frame, value, &session.inner().await?.eval)
    }

    /// FOREACH gives the fields of an element to a row variable or a list of variables, and all of it to any other.
    pub(super) async fn assign_element(
        &mut self,
        session: &mut dyn Host,
        targets: &[Target],
        element: Typed,
    ) -> SqlResult<()> {
        let inner = session.inner().await?;
        let Typed { value, sql_type, columns } = element;
        if let [target] = targets {
            let (slot, parts) = self.frame.variable(&target.name)?;
            if parts == target.name.len() && target.steps.is_empty() {
                return self.frame.assign(slot, Typed { value, sql_type, columns }, &inner.eval);
            }
            return self.assign_row(session, targets, &[(String::new(), sql_type)].into(), Some(vec![value])).await;
        }
        let fields = match &value {
            Datum::Record(fields) => Some(fields.iter().map(|(_, field)| field.clone()).collect()),
            Datum::Null => None,
            _ => {
                let message = "cannot assign non-composite value to a row variable";
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
        };
        let columns = columns.or_else(|| numbered(&value)).unwrap_or_else(|| [].into());
        self.assign_row(session, targets, &columns, fields).await
    }

    /// Gives a row to variables: to one record as a whole, to others column by column. Without a row they become NULL.
    pub(super) async fn assign_row(
        &mut self,
        session: &mut dyn Host,
        targets: &[Target],
        columns: &Columns,
        row: Option<Vec<Datum>>,
    ) -> SqlResult<()> {
        let inner = session.inner().await?;
        if let [Target { name, steps }] = targets
            && steps.is_empty()
        {
            let (slot, parts) = self.frame.variable(name)?;
            let whole = parts == name.len();
            match (&self.frame.slot(slot).kind, whole) {
                (Kind::Record(_), true) => {
                    self.frame.set_columns(slot, Arc::clone(columns));
                    self.frame.values[slot] = record(row, columns).unwrap_or_else(|| empty_row(columns));
                    return Ok(());
                }
                (Kind::Row(_, wanted), true) => {
                    let wanted = Arc::clone(wanted);
                    if row.is_some() && wanted.len() != columns.len() {
                        crate::options::report(inner.options().strict_multi_assignment, session, other_count)?;
                    }
                    let row = match record(row, columns) {
                        Some(row) => reshaped(&row, Some(columns), &wanted, &inner.eval)?,
                        None => empty_row(&wanted),
                    };
                    return self.frame.set_row(slot, row, &inner.eval);
                }
                _ => {}
            }
        }
        if row.is_some() && targets.len() != columns.len() {
            crate::options::report(inner.options().strict_multi_assignment, session, other_count)?;
        }
        let mut values = row.into_iter().flatten().zip(columns.iter());
        for target in targets {
            let (slot, parts) = self.frame.variable(&target.name)?;
            let fields = &target.name[parts..];
            let (value, from) = match values.next() {
                Some((value, (_, sql_type))) => (value, *sql_type),
                None => (Datum::Null, SqlType::new(Oid::UNKNOWN)),
            };
            if fields.is_empty() && target.steps.is_empty() {
                self.frame.assign(slot, Typed { value, sql_type: from, columns: None }, &inner.eval)?;
                continue;
            }
            let path = self.path(session, target).await?;
            path.assign(&mut self.frame, converted(value, from, path.sql_type, &inner.eval)?, &inner.eval)?;
        }
        Ok(())
    }

    pub(super) fn set_found(&mut self, found: bool) {
        self.frame.values[self.found] = Datum::Bool(found);
    }
}

fn other_count() -> SqlError {
    SqlError::new(SqlState::DatatypeMismatch, "number of source and target fields in assignment does not match")
}

/// A row as one value.
fn record(row: Option<Vec<Datum>>, columns: &Columns) -> Option<Datum> {
    let fields = row?.into_iter().zip(columns.iter()).map(|(value, (_, sql_type))| (sql_type.oid, value));
    Some(Datum::Record(fields.collect()))
}
