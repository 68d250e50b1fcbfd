//! Functions and procedures in SQL.

use std::sync::Arc;

use functions::check_returned_row;
use plan::{Field, RoutineAnswer, RoutineCall};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use super::{
    super::{Outcome, Session, prepared::Plan},
    PROGRAMS_MAX, ProgramKey,
    callers::Caller,
    program::{Inner, plan_of},
};

/// The statements of a SQL function, planned.
pub(in crate::session) struct SqlProgram {
    inner: Arc<Inner>,
    statements: Vec<Arc<Plan>>,
    /// One of them holds the time at which it was planned.
    reads_clock: bool,
}

impl Session {
    pub(super) async fn run_sql_routine(&mut self, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Vec<Datum>> {
        let shown = || format!("SQL function \"{}\"", call.routine.name);
        let during = |error: SqlError| error.with_context(format!("{} during startup", shown()));
        let program = self.sql_program(call).await.map_err(during)?;
        let last = program.statements.len().saturating_sub(1);
        let returns = call.routine.result.oid != Oid::VOID;
        let mut rows = Vec::new();
        for (at, plan) in program.statements.iter().enumerate() {
            let caller = self.push_caller(Caller::Sql { routine: Arc::clone(&call.routine), statement: at + 1 });
            let ran = async {
                let outcome = self.run_inside(plan, &args).await?;
                let wanted = match (at == last && returns, call.routine.returns_set) {
                    (false, _) => Wanted::Nothing,
                    (true, false) => Wanted::First,
                    (true, true) => Wanted::All,
                };
                take(outcome, wanted).await
            };
            let (ran, place) = (ran.await, || format!("{} statement {}", shown(), at + 1));
            self.pop_caller(caller);
            let (fields, found) = ran.map_err(|error| error.with_context(place()))?;
            if at == last {
                rows = found.into_iter().map(|row| answer(call, &fields, row)).collect::<SqlResult<_>>()?;
            }
        }
        if !returns {
            rows = vec![Datum::Null];
        }
        Ok(rows)
    }

    async fn sql_program(&mut self, call: &RoutineCall) -> SqlResult<Arc<SqlProgram>> {
        let inner = self.inner().await?;
        let key = ProgramKey::of(call);
        if let Some((routine, program)) = self.routines.sql_programs.get(&key)
            && (Arc::ptr_eq(&program.inner, &inner) || (!program.reads_clock && program.inner.plans_as(&inner)))
            && (Arc::ptr_eq(routine, &call.routine) || *routine == call.routine)
        {
            return Ok(Arc::clone(program));
        }
        let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
        let bound = binder::bind_sql_body(call, &context)?;
        let statements = bound.into_iter().map(|(tree, bound)| plan_of(bound, tree.text(), &inner).map(Arc::new));
        let statements: Vec<Arc<Plan>> = statements.collect::<SqlResult<_>>()?;
        let reads_clock = statements.iter().any(|plan| plan.reads_clock);
        let program = Arc::new(SqlProgram { inner, statements, reads_clock });
        if self.routines.sql_programs.len() >= PROGRAMS_MAX {
            self.routines.sql_programs.clear();
        }
        self.routines.sql_programs.insert(key, (Arc::clone(&call.routine), Arc::clone(&program)));
        Ok(program)
    }
}

/// How many rows of a statement count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Nothing,
    First,
    All,
}

/// Runs a statement to its end, or to its first row if that is all that counts.
async fn take(outcome: Outcome, wanted: Wanted) -> SqlResult<(Arc<[Field]>, Vec<Vec<Datum>>)> {
    let Outcome::Rows { fields, mut rows } = outcome else { return Ok((Arc::from([]), Vec::new())) };
    let mut taken = Vec::new();
    while let Some(batch) = rows.next().await? {
        if wanted != Wanted::Nothing {
            taken.extend(batch.into_datums(&fields)?);
        }
        if wanted == Wanted::First && !taken.is_empty() {
            taken.truncate(1);
            break;
        }
    }
    Ok((fields, taken))
}

/// A row as the function's value.
fn answer(call: &RoutineCall, fields: &[Field], mut row: Vec<Datum>) -> SqlResult<Datum> {
    if !call.is_row {
        return Ok(row.swap_remove(0));
    }
    let columns = call.row_columns();
    let mut declared = columns.iter().map(|(_, sql_type)| sql_type.oid);
    if let ([Datum::Record(_) | Datum::Null], [field]) = (row.as_slice(), fields)
        && field.sql_type.oid.is_row()
    {
        // Of a row without a named type nobody has known before what is in it.
        if let (Datum::Record(record), Oid::RECORD, RoutineAnswer::Rows) = (&row[0], field.sql_type.oid, call.answer) {
            check_returned_row(record, &declared.by_ref().collect::<Vec<_>>())?;
        }
        return Ok(row.swap_remove(0));
    }
    let types = declared.chain(fields.iter().skip(columns.len()).map(|field| field.sql_type.oid));
    Ok(Datum::Record(types.zip(row).collect()))
}
