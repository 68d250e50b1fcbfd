//! RETURN, RETURN NEXT and RETURN QUERY.

use plan::Field;
use plpgsql::tree::{Query, Sql};
use results::Executed;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host,
    assign::{Typed, mismatch, reshaped},
    frame::Columns,
    run::{Flow, Run},
};

impl Run {
    /// What the output arguments say; `None` without any.
    pub(super) fn output(&self) -> Option<Datum> {
        let value = |slot: &usize| self.frame.values[*slot].clone();
        match self.answers.outputs.as_slice() {
            [] => None,
            [only] if !self.answers.is_row => Some(value(only)),
            outputs => {
                let oid = |slot: &usize| self.frame.slot(*slot).kind.sql_type().oid;
                Some(Datum::Record(outputs.iter().map(|slot| (oid(slot), value(slot))).collect()))
            }
        }
    }

    pub(super) async fn finish(&mut self, session: &mut dyn Host, value: Option<&Sql>) -> SqlResult<Flow> {
        let refuse = |message: &str| Err(SqlError::new(SqlState::DatatypeMismatch, message));
        if self.answers.returns_set {
            if value.is_some() {
                return Err(SqlError::new(
                    SqlState::DatatypeMismatch,
                    "RETURN cannot have a parameter in function returning set",
                )
                .with_hint("Use RETURN NEXT or RETURN QUERY."));
            }
            return Ok(Flow::Return);
        }
        let answer = match value {
            Some(_) if !self.answers.outputs.is_empty() => {
                return refuse("RETURN cannot have a parameter in function with OUT parameters");
            }
            Some(_) if self.answers.is_void => {
                return refuse("RETURN cannot have a parameter in function returning void");
            }
            Some(value) => self.answer(session, value).await?,
            None => match self.output() {
                Some(output) => output,
                None if self.answers.is_void => Datum::text(""),
                None => return Err(SqlError::new(SqlState::SyntaxError, "missing expression at or near \";\"")),
            },
        };
        self.answers.rows = vec![answer];
        Ok(Flow::Return)
    }

    /// A value or row of the type that the function answers.
    async fn answer(&mut self, session: &mut dyn Host, value: &Sql) -> SqlResult<Datum> {
        if !self.answers.is_row {
            let target = self.answers.columns.first().map(|(_, sql_type)| *sql_type);
            return self.typed(session, value, target).await.map(|typed| typed.value);
        }
        let Typed { value, sql_type, columns } = self.typed(session, value, None).await?;
        if value.is_null() {
            return Ok(Datum::Null);
        }
        if self.answers.is_trigger {
            self.answers.shape.clone_from(&columns);
        }
        if !sql_type.oid.is_row() {
            let message = "cannot return non-composite value from function returning composite type";
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        self.shaped(session, value, columns.as_ref(), "returned record type does not match expected record type").await
    }

    /// A row with the columns that the function answers.
    async fn shaped(
        &mut self,
        session: &mut dyn Host,
        row: Datum,
        columns: Option<&Columns>,
        message: &str,
    ) -> SqlResult<Datum> {
        if self.answers.columns.is_empty() {
            return Ok(row);
        }
        if let Some(error) = columns.and_then(|columns| mismatch(message, columns, &self.answers.columns)) {
            return Err(error);
        }
        let inner = session.inner().await?;
        reshaped(&row, columns, &self.answers.columns.as_slice().into(), &inner.eval)
    }

    pub(super) async fn return_next(&mut self, session: &mut dyn Host, value: Option<&Sql>) -> SqlResult<()> {
        if !self.answers.returns_set {
            let message = "cannot use RETURN NEXT in a non-SETOF function";
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let row = match (value, self.output()) {
            (None, Some(output)) => output,
            (None, None) => return Err(SqlError::new(SqlState::SyntaxError, "RETURN NEXT must have a parameter")),
            (Some(_), Some(_)) => {
                let message = "RETURN NEXT cannot have a parameter in function with OUT parameters";
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
            (Some(value), None) => self.answer(session, value).await?,
        };
        self.answers.push(row)
    }

    pub(super) async fn return_query(&mut self, session: &mut dyn Host, query: &Query) -> SqlResult<()> {
        if !self.answers.returns_set {
            let message = "cannot use RETURN QUERY in a non-SETOF function";
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let Executed::Rows { fields, mut rows } = self.open_query(session, query).await? else {
            return Err(SqlError::new(SqlState::SyntaxError, "query is not a SELECT"));
        };
        let columns: Columns = fields.iter().map(|field| (field.name.clone(), field.sql_type)).collect();
        let wanted = match self.answers.columns.as_slice() {
            [] => columns.to_vec(),
            wanted => wanted.to_vec(),
        };
        if let Some(error) = mismatch("structure of query does not match function result type", &columns, &wanted) {
            return Err(error);
        }
        let inner = session.inner().await?;
        let before = self.answers.rows.len();
        while let Some(batch) = rows.next().await? {
            for mut row in batch.into_datums(&fields)? {
                if !self.answers.is_row {
                    self.answers.push(row.swap_remove(0))?;
                    continue;
                }
                let row = Datum::Record(types(&fields).zip(row).collect());
                self.answers.push(reshaped(&row, Some(&columns), &wanted.as_slice().into(), &inner.eval)?)?;
            }
        }
        let added = self.answers.rows.len() - before;
        self.row_count = added as u64;
        self.set_found(added > 0);
        Ok(())
    }
}

fn types(fields: &[Field]) -> impl Iterator<Item = Oid> {
    fields.iter().map(|field| SqlType::new(field.sql_type.oid).oid)
}
