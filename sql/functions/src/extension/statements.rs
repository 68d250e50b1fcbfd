//! pg_stat_statements: counting what statements cost anew. The view itself is there without the extension.

use catalog::rights::Rights;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{EvalContext, Function, table::function, value::mismatch};

const NAME: &str = "pg_stat_statements_reset";

/// Forgets the costs of a role, a database and a statement; 0, which may be left out, stands for all of them.
fn reset(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (role, database, statement) = match args {
        [] => (0, 0, 0),
        [Datum::Oid(role)] => (*role, 0, 0),
        [Datum::Oid(role), Datum::Oid(database)] => (*role, *database, 0),
        [Datum::Oid(role), Datum::Oid(database), Datum::Int8(statement)] => (*role, *database, *statement),
        _ => return Err(mismatch(args)),
    };
    let host = env.host.as_deref().ok_or_else(|| SqlError::internal("costs are forgotten outside of a session"))?;
    if !Rights::of(&host.catalog(), &env.user).is_superuser() {
        let message = format!("permission denied for function {NAME}");
        return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
    }
    host.forget_statements(Oid(role), Oid(database), statement);
    Ok(Datum::text(""))
}

pub(super) static RESET: &[Function] = &[
    function(NAME, &[], Oid::VOID, reset).volatile(),
    function(NAME, &[Oid::OID], Oid::VOID, reset).volatile(),
    function(NAME, &[Oid::OID, Oid::OID], Oid::VOID, reset).volatile(),
    function(NAME, &[Oid::OID, Oid::OID, Oid::INT8], Oid::VOID, reset).volatile(),
];
