//! FunctionCall: a function is called by its OID, without a statement. libpq's large objects work so.

use std::pin::pin;

use bytes::BytesMut;
use session::{Outcome, RowBatch};
use sql_error::SqlError;
use types::Oid;

use super::{Connection, End, Stop, extended::decode_parameters, wait::watch};
use crate::{
    encoding::encode_rows,
    metrics::metrics,
    rows::{ArrowRows, Formats, RowWriter, is_binary},
    wire::{self, FunctionCall},
};

/// What stands in front of the first value of a DataRow: its type, its length and the number of its columns.
const ROW_HEAD_BYTES: usize = 7;

impl Connection {
    /// Calls the function and answers its value.
    pub(super) async fn function_call(&mut self, call: &FunctionCall) -> Result<(), End> {
        match self.run_function(call).await {
            Ok(()) => {}
            Err(Stop::Connection(end)) => return Err(end),
            Err(Stop::Statement(error)) => self.fail(&error).await?,
        }
        self.after_statement();
        self.ready().await
    }

    async fn run_function(&mut self, call: &FunctionCall) -> Result<(), Stop> {
        metrics().statements.add(1);
        let formats = Formats::all(is_binary(call.result)?);
        let (function, count) = (Oid(call.function), call.arguments.parameters.len());
        let prepared =
            watch(&mut self.socket, &self.control, pin!(self.session.prepare_call(function, count))).await??;
        let parameters = decode_parameters(&call.arguments, &prepared.parameters, &self.session)?;
        let Outcome::Rows { fields, mut rows, .. } =
            self.run_prepared(&prepared, parameters, session::Columns::Described).await?
        else {
            return Err(SqlError::internal("a call without a value").into());
        };
        let mut row = BytesMut::new();
        while let Some(batch) = watch(&mut self.socket, &self.control, pin!(rows.next())).await?? {
            let settings = self.session.format();
            let mut writer = RowWriter { fields: &fields, formats: &formats, settings, scratch: &mut self.scratch };
            match &batch {
                RowBatch::Datums(found) => found.iter().take(1).try_for_each(|found| writer.datums(found, &mut row))?,
                RowBatch::Arrow(found) if found.num_rows() > 0 => {
                    writer.arrow(&ArrowRows::new(&fields, found)?, 0, &mut row)?;
                }
                RowBatch::Arrow(_) => {}
            }
        }
        encode_rows(&mut row, 0, (&fields, &formats), self.session.format())?;
        self.write_notices();
        wire::function_call_response(&mut self.socket.output, row.get(ROW_HEAD_BYTES..));
        Ok(())
    }
}
