//! The data streams of COPY.

use std::{sync::Arc, time::Instant};

use access::CancelHandle;
use bytes::{Bytes, BytesMut};
use catalog::TableDescriptor;
use copy::{Column, CopyFormat, Reader, Writer, in_table};
use dml::{At, Loader};
use executable::Plan;
use functions::EvalContext;
use futures::future::BoxFuture;
use pg_catalog::statement_counts::Run;
use plan::{CopyFrom, CopyTo, Field, Statement};
use results::{CommandTag, RowBatch, RowStream, copy_writer::write_rows};
use sql_error::{Notice, Severity, SqlError, SqlResult, SqlState};
use types::Datum;

use crate::session::{
    Outcome, Session, SessionState,
    execute::{
        copy_files::{copy_to_file, may_use_file},
        copy_parser::CopyParser,
        rewritten::part_of,
        staged_copy::Staged,
    },
};

/// Size of a piece of outgoing data.
const CHUNK_BYTES: usize = 64 << 10;

/// COPY … FROM STDIN in progress.
pub struct CopyIn {
    columns: usize,
    binary: bool,
    plan: Arc<Plan>,
    table: String,
    eval: EvalContext,
    parser: CopyParser,
    /// `None` once it has failed.
    loader: Option<Loader>,
    /// Its first batch is yet to fill, and is staged if it does.
    may_stage: bool,
    staged: Option<Staged>,
    run: Option<Run>,
    /// Why no row can be taken. Clients send theirs as soon as a COPY begins, so it has to begin.
    refused: Option<SqlError>,
}

impl CopyIn {
    /// Columns of the data.
    pub fn columns(&self) -> usize {
        self.columns
    }

    /// Whether the data is in the binary format.
    pub fn binary(&self) -> bool {
        self.binary
    }

    /// Counts what it costs.
    pub(crate) fn counted_by(self, run: Run) -> Self {
        Self { run: Some(run), ..self }
    }

    /// Takes some data, cut anywhere.
    #[boxed::future]
    pub async fn write(&mut self, session: &mut Session, data: Bytes) -> SqlResult<()> {
        let cancel = session.cancel.clone();
        cancel.begin();
        let result = cancel.guard(None, self.take(session, &data, false)).await;
        cancel.end();
        if result.is_err() {
            session.fail().await;
        }
        result
    }

    /// All data was sent.
    #[boxed::future]
    pub async fn finish(mut self: Box<Self>, session: &mut Session) -> SqlResult<CommandTag> {
        let cancel = session.cancel.clone();
        cancel.begin();
        let result = cancel.guard(None, self.end(session)).await;
        cancel.end();
        match (&result, self.run.take()) {
            (Ok(CommandTag::Copy(rows)), Some(run)) => run.end(*rows),
            (Ok(_), _) => {}
            (Err(_), _) => session.fail().await,
        }
        result
    }

    /// The last rows, and what a statement does at its end.
    #[inline(never)]
    pub(crate) fn end<'s>(&'s mut self, session: &'s mut Session) -> BoxFuture<'s, SqlResult<CommandTag>> {
        Box::pin(async move {
            self.take(session, &[], true).await?;
            let at = At { snapshot: &self.plan.snapshot, eval: &self.eval, params: &[] };
            let (Some(loader), Statement::CopyFrom(copy)) = (self.loader.take(), &self.plan.statement) else {
                return Err(SqlError::internal("the end of a copy that has failed"));
            };
            let count = loader.finish(session, at, Ok(())).await.map_err(|error| self.placed(error))?.count;
            if let Some(staged) = self.staged.take() {
                session.end_staging(staged, &copy.insert, at).await?;
            }
            for message in self.parser.reader.remarks() {
                let severity = if message.state() == SqlState::Warning { Severity::Warning } else { Severity::Notice };
                session.notices.push(Notice { severity, message });
            }
            session.state.check_tables(&self.plan).await?;
            if std::mem::take(&mut session.copy_commits) {
                session.commit_transaction().await?;
            }
            Ok(CommandTag::Copy(count))
        })
    }

    /// The client gave up (CopyFail). The error to answer is 57014.
    #[boxed::future]
    pub async fn fail(self: Box<Self>, session: &mut Session, message: &str) -> SqlError {
        session.abort().await;
        SqlError::new(SqlState::QueryCanceled, format!("COPY from stdin failed: {message}"))
    }

    #[inline(never)]
    pub(crate) fn take<'s>(
        &'s mut self,
        session: &'s mut Session,
        data: &'s [u8],
        last: bool,
    ) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            // Where a row fails, so does the copy.
            let mut loader = self.loader.take().ok_or_else(|| SqlError::internal("data for a copy that has failed"))?;
            let taken = self.take_rows(session, &mut loader, (data, last)).await;
            if taken.is_ok() {
                self.loader = Some(loader);
                return Ok(());
            }
            let at = At { snapshot: &self.plan.snapshot, eval: &self.eval, params: &[] };
            loader.finish(session, at, taken).await.map(drop).map_err(|error| self.placed(error))
        })
    }

    async fn take_rows(
        &mut self,
        session: &mut Session,
        loader: &mut Loader,
        (data, last): (&[u8], bool),
    ) -> SqlResult<()> {
        self.refused.take().map_or(Ok(()), Err)?;
        let at = At { snapshot: &self.plan.snapshot, eval: &self.eval, params: &[] };
        self.parser.reader.feed(data)?;
        if last {
            self.parser.reader.finish();
        }
        while let Some((line, row)) = self.parser.next_row(at.eval).await? {
            if loader.add(session, at, row, line) {
                if std::mem::take(&mut self.may_stage) {
                    self.staged = Box::pin(session.stage(loader, at.eval)).await?;
                }
                loader.flush(session, at).await?;
            }
        }
        Ok(())
    }

    /// Completes the context and the hint of an error.
    fn placed(&self, error: SqlError) -> SqlError {
        in_table(self.parser.reader.explain(error), &self.table)
    }
}

/// COPY … TO STDOUT in progress.
pub struct CopyOut {
    fields: Arc<[Field]>,
    rows: RowStream,
    writer: Writer,
    /// Rows that are being written, and the next of them.
    batch: Option<(RowBatch, usize)>,
    count: u64,
    /// Ends of the rows in the last chunk.
    row_ends: Vec<usize>,
    started: bool,
    ended: bool,
}

impl CopyOut {
    /// Columns of the data.
    pub fn columns(&self) -> usize {
        self.fields.len()
    }

    /// Whether the data is in the binary format.
    pub fn binary(&self) -> bool {
        self.writer.is_binary()
    }

    /// Lets a cancel request or a deadline end it.
    pub(crate) fn cancelled_by(self, cancel: &CancelHandle, deadline: Option<Instant>) -> Self {
        Self { rows: self.rows.cancelled_by(cancel, deadline), ..self }
    }

    /// Counts what it costs.
    pub(crate) fn counted_by(self, run: Run) -> Self {
        Self { rows: self.rows.counted_by(run), ..self }
    }

    /// Where the rows of the last chunk end. Clients are sent a message for each.
    pub fn row_ends(&self) -> &[usize] {
        &self.row_ends
    }

    /// The next data; each chunk holds whole rows. `None` at the end.
    #[boxed::future]
    pub async fn next(&mut self) -> SqlResult<Option<Bytes>> {
        if self.ended {
            return Ok(None);
        }
        let mut out = BytesMut::with_capacity(CHUNK_BYTES + 1024);
        self.row_ends.clear();
        if !std::mem::replace(&mut self.started, true) {
            self.writer.header(&mut out)?;
            // The binary header goes out with the first row.
            if !self.binary() && !out.is_empty() {
                self.row_ends.push(out.len());
            }
        }
        while out.len() < CHUNK_BYTES {
            if let Some((batch, next)) = &mut self.batch
                && *next < batch.rows()
            {
                let first = std::mem::take(next);
                let room = (&mut out, &mut self.row_ends);
                *next = write_rows(&mut self.writer, (&self.fields, batch), first, CHUNK_BYTES, room)?;
                self.count += (*next - first) as u64;
                continue;
            }
            match self.rows.next().await? {
                Some(batch) => self.batch = Some((batch, 0)),
                None => {
                    self.ended = true;
                    if self.binary() {
                        self.writer.trailer(&mut out);
                        self.row_ends.push(out.len());
                    }
                    break;
                }
            }
        }
        Ok((!out.is_empty()).then(|| out.freeze()))
    }

    /// The command's tag once `next` has answered `None`.
    pub fn tag(&self) -> CommandTag {
        CommandTag::Copy(self.count)
    }
}

impl Session {
    pub(crate) async fn copy_in(
        &mut self,
        plan: &Arc<Plan>,
        copy: &CopyFrom,
        eval: &EvalContext,
    ) -> SqlResult<Outcome> {
        if copy.file.is_some() {
            may_use_file(&plan.snapshot.catalog, &eval.user, false)?;
        }
        self.state.pin_written_tables(plan).await?;
        let refused = if copy.options.freeze { self.state.check_new_storage(&copy.insert.table).err() } else { None };
        let table = &copy.insert.table;
        let names = copy.insert.columns.iter().map(|at| table.columns[*at].name.clone());
        let read = names.zip(copy.types.iter().copied()).map(|(name, sql_type)| Column { name, sql_type }).collect();
        let columns = copy.types.len();
        let at = At { snapshot: &plan.snapshot, eval, params: &[] };
        let mut loader = Loader::begin(self, &copy.insert, copy.condition.as_ref(), at).await?;
        let may_stage = self.may_stage(plan, &loader);
        if may_stage {
            loader.expect_many();
        }
        let reader = Reader::new(copy.options.clone(), read, eval.format.encoding);
        let taking = Box::new(CopyIn {
            columns,
            binary: copy.options.format == CopyFormat::Binary,
            plan: plan.clone(),
            table: table.name.clone(),
            eval: eval.clone(),
            parser: CopyParser::new(reader, &copy.types, !loader.is_row_by_row()),
            loader: Some(loader),
            may_stage,
            staged: None,
            run: None,
            refused,
        });
        match &copy.file {
            None => Ok(Outcome::CopyIn(taking)),
            Some(path) => self.copy_from_file(taking, path).await.map(Outcome::Command),
        }
    }

    pub(crate) async fn copy_out(
        &mut self,
        plan: &Plan,
        copy: &CopyTo,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Outcome> {
        if copy.file.is_some() {
            may_use_file(&plan.snapshot.catalog, &eval.user, true)?;
        }
        let rows = match &copy.statement {
            Statement::Query(query) if query.locks.is_empty() => self.run_query(query, params).await?,
            statement => {
                let part = Arc::new(part_of(plan, statement, eval)?);
                match Box::pin(self.run_work_of(part, params.to_vec())).await? {
                    Outcome::Rows { rows, .. } => rows,
                    _ => return Err(SqlError::internal("a copied statement without rows")),
                }
            }
        };
        let column = |field: &Field| Column { name: field.name.clone(), sql_type: field.sql_type };
        let giving = Box::new(CopyOut {
            fields: copy.fields.as_slice().into(),
            rows,
            writer: Writer::new(copy.options.clone(), copy.fields.iter().map(column).collect(), self.format().clone()),
            batch: None,
            count: 0,
            row_ends: Vec::new(),
            started: false,
            ended: false,
        });
        match &copy.file {
            None => Ok(Outcome::CopyOut(giving)),
            Some(path) => copy_to_file(giving, path).await.map(Outcome::Command),
        }
    }
}

impl SessionState {
    /// 55000 for COPY FREEZE into a table whose rows others may see.
    fn check_new_storage(&mut self, table: &TableDescriptor) -> SqlResult<()> {
        if table.family.is_partitioned() {
            let message = "cannot perform COPY FREEZE on a partitioned table";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        if self.transaction().own_storage.is_newest(table) {
            return Ok(());
        }
        let message =
            "cannot perform COPY FREEZE because the table was not created or truncated in the current subtransaction";
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
    }
}
