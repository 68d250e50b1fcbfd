//! GET DIAGNOSTICS.

use plpgsql::tree::{Diagnostic, Target};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{Host, run::Run};

impl Run {
    pub(super) async fn get_diagnostics(
        &mut self,
        session: &mut dyn Host,
        items: &[(Target, Diagnostic)],
    ) -> SqlResult<()> {
        for (target, item) in items {
            let (value, oid) = match item {
                Diagnostic::RowCount => (Datum::Int8(i64::try_from(self.row_count).unwrap_or(i64::MAX)), Oid::INT8),
                Diagnostic::Context => (Datum::text(session.call_stack().0.context()), Oid::TEXT),
                Diagnostic::RoutineOid => (Datum::Oid(self.program.routine.0), Oid::OID),
                item => (Datum::text(self.of_error(*item)?), Oid::TEXT),
            };
            let columns = std::sync::Arc::from([(String::new(), SqlType::new(oid))]);
            self.assign_row(session, std::slice::from_ref(target), &columns, Some(vec![value])).await?;
        }
        Ok(())
    }

    fn of_error(&self, item: Diagnostic) -> SqlResult<String> {
        let Some(error) = self.errors.last() else {
            let message = "GET STACKED DIAGNOSTICS cannot be used outside an exception handler";
            return Err(SqlError::new(SqlState::StackedDiagnosticsAccessedWithoutActiveHandler, message));
        };
        let fields = error.fields();
        let field = match item {
            Diagnostic::State => return Ok(error.code().to_owned()),
            Diagnostic::Message => return Ok(error.message().to_owned()),
            Diagnostic::Detail => &fields.detail,
            Diagnostic::Hint => &fields.hint,
            Diagnostic::ErrorContext => &fields.context,
            Diagnostic::Column => &fields.column,
            Diagnostic::Constraint => &fields.constraint,
            Diagnostic::DataType => &fields.data_type,
            Diagnostic::Table => &fields.table,
            Diagnostic::Schema => &fields.schema,
            Diagnostic::RowCount | Diagnostic::Context | Diagnostic::RoutineOid => return Ok(String::new()),
        };
        Ok(field.clone().unwrap_or_default())
    }
}
