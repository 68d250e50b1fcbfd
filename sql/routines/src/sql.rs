//! Functions and procedures in SQL.

use std::sync::Arc;

use catalog::RoutineKind;
use executable::Plan;
use functions::check_returned_row;
use futures::future::BoxFuture;
use plan::{Field, RoutineAnswer, RoutineCall};
use resolver::BindContext;
use results::Executed;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::{Host, Inner, PROGRAMS_MAX, ProgramKey, callers::Caller};

/// The statements of a SQL function, planned.
pub(crate) struct SqlProgram {
    inner: Arc<Inner>,
    statements: Vec<Arc<Plan>>,
    /// One of them holds the time at which it was planned.
    reads_clock: bool,
}

/// Runs a function or procedure in SQL; answers its rows.
pub fn run_sql<'s>(
    session: &'s mut dyn Host,
    call: &'s RoutineCall,
    args: Vec<Datum>,
) -> BoxFuture<'s, SqlResult<Vec<Datum>>> {
    Box::pin(run(session, call, args))
}

async fn run(session: &mut dyn Host, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Vec<Datum>> {
    let shown = || format!("SQL function \"{}\"", call.routine.name);
    let during = |error: SqlError| error.with_context(format!("{} during startup", shown()));
    let program = sql_program(session, call).await.map_err(during)?;
    let last = program.statements.len().saturating_sub(1);
    let returns = call.routine.result.oid != Oid::VOID;
    let mut rows = Vec::new();
    for (at, plan) in program.statements.iter().enumerate() {
        let caller = session.push_caller(Caller::Sql { routine: Arc::clone(&call.routine), statement: at + 1 });
        let ran = async {
            let outcome = session.run(plan, &args, None).await?;
            let wanted = match (at == last && returns, call.routine.returns_set) {
                (false, _) => Wanted::Nothing,
                (true, false) => Wanted::First,
                (true, true) => Wanted::All,
            };
            take(outcome, wanted).await
        };
        let (ran, place) = (ran.await, || format!("{} statement {}", shown(), at + 1));
        session.pop_caller(caller);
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

async fn sql_program(session: &mut dyn Host, call: &RoutineCall) -> SqlResult<Arc<SqlProgram>> {
    let inner = session.inner().await?;
    let key = ProgramKey::of(call);
    if let Some((routine, program)) = session.programs().sql.get(&key)
        && (Arc::ptr_eq(&program.inner, &inner) || (!program.reads_clock && program.inner.plans_as(&inner)))
        && (Arc::ptr_eq(routine, &call.routine) || *routine == call.routine)
    {
        return Ok(Arc::clone(program));
    }
    let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
    let bound = binder::bind_sql_body(call, &context)?;
    let statements = bound.into_iter().map(|(tree, bound)| inner.plan(bound, tree.text()).map(Arc::new));
    let statements: Vec<Arc<Plan>> = statements.collect::<SqlResult<_>>()?;
    let reads_clock = statements.iter().any(|plan| plan.reads_clock);
    let program = Arc::new(SqlProgram { inner, statements, reads_clock });
    if session.programs().sql.len() >= PROGRAMS_MAX {
        session.programs().sql.clear();
    }
    session.programs().sql.insert(key, (Arc::clone(&call.routine), Arc::clone(&program)));
    Ok(program)
}

/// How many rows of a statement count.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Nothing,
    First,
    All,
}

/// Runs a statement to its end, or to its first row if that is all that counts.
async fn take(outcome: Executed, wanted: Wanted) -> SqlResult<(Arc<[Field]>, Vec<Vec<Datum>>)> {
    let Executed::Rows { fields, mut rows } = outcome else { return Ok((Arc::from([]), Vec::new())) };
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
// A procedure's only output is a field of its result, even if it is a row itself.
&& !(call.routine.kind == RoutineKind::Procedure && matches!(columns, [(_, only)] if only.oid.is_row()))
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
