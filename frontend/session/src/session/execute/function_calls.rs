//! Calls of functions by their OID, as the protocol's FunctionCall message makes them.

use std::sync::Arc;

use catalog::Descriptor;
use functions::builtin;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use crate::session::{Prepared, Session};

impl Session {
    /// The statement that calls a function with as many parameters as it takes.
    ///
    /// # Errors
    /// 42883 for an unknown function, 08P01 if it takes another number of arguments.
    #[boxed::future]
    pub async fn prepare_call(&mut self, function: Oid, given: usize) -> SqlResult<Arc<Prepared>> {
        let snapshot = self.state.snapshot().await?;
        let catalog = &snapshot.catalog;
        let (schema, name, types): (&str, &str, Vec<Oid>) = match catalog.get(function) {
            Some(Descriptor::Routine(routine)) => (
                catalog.schema_name(routine.schema).unwrap_or_default(),
                &routine.name,
                routine.inputs().map(|input| input.of.oid).collect(),
            ),
            _ => match builtin::function(function) {
                Some(found) => ("pg_catalog", found.name, found.args.clone()),
                None => {
                    let message = format!("function with OID {} does not exist", function.0);
                    return Err(SqlError::new(SqlState::UndefinedFunction, message));
                }
            },
        };
        if types.len() != given {
            let message =
                format!("function call message contains {given} arguments but function requires {}", types.len());
            return Err(SqlError::new(SqlState::ProtocolViolation, message));
        }
        let parameters: Vec<String> = (1..=types.len()).map(|number| format!("${number}")).collect();
        let (schema, name) = (quote_identifier(schema), quote_identifier(name));
        self.prepare(&format!("SELECT {schema}.{name}({})", parameters.join(", ")), &types).await
    }
}
