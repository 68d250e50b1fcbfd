//! Built-in functions that the session carries out (`catalog::session_functions`).

use bytes::Bytes;
use catalog::{
    Volatility,
    check_functions::SHARDDB_CHECK,
    publication::Publishing,
    rights::{Privileges, Rights, SystemObject, denied},
};
use functions::XmlTable;
use plan::RoutineCall;
use routines::DynamicParameters;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Extended, extended::Lsn};

use crate::session::{
    Session,
    utility::{checks, slots::Slots},
};

impl Session {
    /// The rows of one of them; the arguments of a strict one are not NULL.
    #[boxed::future]
    pub(super) async fn run_session_function(&mut self, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Vec<Datum>> {
        let value = match (call.routine.name.as_str(), args.as_slice()) {
            (_, args) if call.routine.is_of_amcheck() => checks::check_btree(self, args).await?,
            (SHARDDB_CHECK, args) => return checks::check_relation(self, call, args).await,
            ("pg_event_trigger_ddl_commands", _) => return self.routines.ddl_events.commands(call),
            ("pg_event_trigger_dropped_objects", _) => return self.routines.ddl_events.dropped_objects(call),
            ("query_to_xml", [Datum::Text(query), Datum::Bool(nulls), Datum::Bool(forest), Datum::Text(namespace)]) => {
                self.query_to_xml(query, (*nulls, *forest), namespace).await?
            }
            ("pg_get_sequence_data", [Datum::Oid(sequence)]) => self.sequence_data(types::Oid(*sequence)).await?,
            ("pg_control_system", _) => super::server_files::control_system(&self.state.engine).await?,
            (name @ "pg_ls_tmpdir", args) => {
                let inner = self.inner().await?;
                let rights = Rights::of(&inner.snapshot.catalog, &inner.eval.user);
                if rights.on_system(SystemObject::Function(call.routine.oid), name, Privileges::EXECUTE).is_empty() {
                    return Err(denied("function", name));
                }
                return super::server_files::temporary_files(&self.state.engine, args);
            }
            ("pg_export_snapshot", _) => Datum::text(self.state.export_snapshot().await?),
            ("pg_get_publication_tables", [Datum::Text(name)]) => {
                let eval = self.inner().await?.eval.clone();
                return publication_tables(call, (&*self.state.take_snapshot().await?, &eval), name);
            }
            ("pg_logical_emit_message", [Datum::Bool(is_transactional), Datum::Text(prefix), content]) => {
                self.emit_message(*is_transactional, prefix, content).await?
            }
            (name, args) if name.contains("_slot") => return Slots(self).run_function(call, args).await,
            // No log has every commit, but timestamps order them all.
            ("pg_current_wal_lsn" | "pg_current_wal_insert_lsn" | "pg_current_wal_flush_lsn", _) => {
                Datum::Extended(Extended::Lsn(Lsn(self.state.engine.client().next_millisecond().await?.0)))
            }
            _ => self.run_large_object_function(call, args).await?,
        };
        Ok(vec![value])
    }

    /// NULLs for a sequence that is gone, or that the user may not read.
    async fn sequence_data(&mut self, oid: types::Oid) -> SqlResult<Datum> {
        let inner = self.inner().await?;
        let may_read = Rights::of(&inner.snapshot.catalog, &inner.eval.user).may_use(oid, Privileges::SELECT);
        let values = match inner.snapshot.catalog.get(oid) {
            Some(catalog::Descriptor::Sequence(sequence)) if may_read => {
                let position = self.state.host.position(sequence).await?;
                [Datum::Int8(position.value), Datum::Bool(position.called)]
            }
            _ => [Datum::Null, Datum::Null],
        };
        Ok(Datum::Record([types::Oid::INT8, types::Oid::BOOL].into_iter().zip(values).collect()))
    }

    async fn emit_message(&mut self, is_transactional: bool, prefix: &str, content: &Datum) -> SqlResult<Datum> {
        types::interrupt::reserve(prefix.len() + content.heap_bytes())?;
        let content = match content {
            Datum::Text(text) => Bytes::copy_from_slice(text.as_bytes()),
            Datum::Bytes(bytes) => Bytes::copy_from_slice(bytes),
            _ => return Err(SqlError::internal("a message of another type")),
        };
        let (inner, client, database) = (self.inner().await?, self.state.engine.client().clone(), self.state.database);
        let txn = self.state.transaction();
        if is_transactional && txn.mode.read_only {
            let message = "cannot execute pg_logical_emit_message() in a read-only transaction";
            return Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message));
        }
        let txn = is_transactional.then_some(&mut txn.kv);
        let lsn = replication::messages::emit(&client, txn, (database, &inner.eval), (prefix.to_owned(), content));
        Ok(Datum::Extended(Extended::Lsn(Lsn(lsn.await?))))
    }

    async fn query_to_xml(&mut self, query: &str, (nulls, forest): (bool, bool), namespace: &str) -> SqlResult<Datum> {
        // It must not write. Leaving the function restores the caller's volatility.
        self.routines.volatility = Some(Volatility::Stable);
        let results::Executed::Rows { fields, mut rows } =
            self.run_text(query, &DynamicParameters { using: &[], tables: &[] }, &[]).await?
        else {
            return Err(SqlError::new(SqlState::DataException, "invalid query"));
        };
        let (inner, memory) = (self.inner().await?, self.state.engine.queries().reservation("query_to_xml"));
        let mut table = XmlTable::new(fields.iter().map(|field| field.name.as_str()), nulls, forest, namespace);
        while let Some(batch) = rows.next().await? {
            for row in batch.into_datums(&fields)? {
                let bytes = table.push(&inner.eval, &row)?;
                memory.try_resize(bytes).map_err(|error| fragment::from_datafusion(&error))?;
            }
        }
        Ok(table.finish())
    }
}

fn publication_tables(
    call: &RoutineCall,
    (catalog, eval): (&catalog::Catalog, &functions::EvalContext),
    name: &str,
) -> SqlResult<Vec<Datum>> {
    let missing = || SqlError::new(SqlState::UndefinedObject, format!("publication \"{name}\" does not exist"));
    let publication = catalog.publications().iter().find(|publication| publication.name == name).ok_or_else(missing)?;
    let row = |Publishing { sent_as, columns, filter, .. }| {
        let shown = |(text, _)| Datum::text(functions::expression_text(eval, sent_as, text, None, false));
        let columns = pg_catalog::replication::column_numbers(columns);
        let values = [Datum::Oid(sent_as.oid.0), columns, filter.map_or(Datum::Null, shown)];
        Datum::Record(call.routine.outputs().map(|output| output.of.oid).zip(values).collect())
    };
    Ok(publication.sent(catalog).into_values().map(row).collect())
}
