//! The extended protocol: Parse, Bind, Describe, Execute, Close, Sync.

use std::{pin::pin, sync::Arc};

use pgwire::messages::{
    data::NoData,
    extendedquery::{
        Bind, BindComplete, Close, CloseComplete, Describe, Execute, Parse, ParseComplete, PortalSuspended,
        TARGET_TYPE_BYTE_PORTAL,
    },
    response::EmptyQueryResponse,
};
use session::{CommandTag, Outcome, PipelinedWrites, Prepared, Session, TransactionStatus};
use smallvec::SmallVec;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, SqlType, UserType, datetime::Now};

use super::{
    Connection, End, Stop,
    answer::Progress,
    portal::{Portal, PortalState, Rows},
    wait::watch,
};
use crate::{
    metrics::metrics,
    rows::{Formats, is_binary},
    wire,
};

impl Connection {
    /// Parse; `long_text` is the statement text if that was left in the frame.
    pub(super) async fn parse(&mut self, message: &Parse, long_text: Option<&str>) -> Result<(), Stop> {
        let name = message.name.as_deref().unwrap_or_default();
        let sql = long_text.unwrap_or(message.query.as_str());
        if name.is_empty() {
            self.unnamed = None;
        } else {
            self.session.check_statement_name(name)?;
        }
        let types: SmallVec<Oid, 16> = message.type_oids.iter().copied().map(Oid).collect();
        let prepared = watch(&mut self.socket, &self.control, pin!(self.session.prepare(sql, &types))).await??;
        if name.is_empty() {
            self.unnamed = Some(prepared);
        } else {
            self.session.keep_statement(name, prepared)?;
        }
        wire::put(&mut self.socket.output, &ParseComplete::new());
        Ok(())
    }

    /// Bind.
    #[inline]
    pub(super) async fn bind(&mut self, bind: &Bind) -> Result<(), Stop> {
        let statement_name = bind.statement_name.as_deref().unwrap_or_default();
        let portal_name = bind.portal_name.as_deref().unwrap_or_default();
        let prepared = statement(&self.unnamed, &self.session, statement_name)?;
        if prepared.parameters.iter().any(|oid| oid.is_object_name()) {
            // They are read by the catalog, which may have changed since Parse.
            watch(&mut self.socket, &self.control, pin!(self.session.look_up())).await??;
        }
        let prepared = statement(&self.unnamed, &self.session, statement_name)?;
        self.session.check_not_failed(prepared)?;
        let parameters = decode_parameters(bind, &prepared.parameters, &self.session)?;
        if !statement_name.is_empty() {
            self.session.note_run(statement_name);
        }
        let columns = prepared.fields.as_ref().map_or(0, |fields| fields.len());
        let formats = Formats::new(&bind.result_column_format_codes, columns)?;
        let portal = Portal { prepared: prepared.clone(), formats, state: PortalState::Bound(parameters) };
        self.session
            .meter()
            .check_transaction()
            .or_else(|error| if portal_name.is_empty() { Ok(()) } else { Err(error) })?;
        self.portals.make_room(portal_name)?;
        self.portals.insert(portal_name, portal);
        wire::put(&mut self.socket.output, &BindComplete::new());
        Ok(())
    }

    /// Describe.
    pub(super) fn describe(&mut self, message: &Describe) -> Result<(), Stop> {
        let name = message.name.as_deref().unwrap_or_default();
        let is_portal = message.target_type == TARGET_TYPE_BYTE_PORTAL;
        if is_portal && !self.portals.contains(name) && self.describe_cursor(name)? {
            return Ok(());
        }
        let out = &mut self.socket.output;
        let start = out.len();
        let (prepared, formats) = if is_portal {
            let portal = self.portals.get(name)?;
            (&portal.prepared, Some(&portal.formats))
        } else {
            let prepared = statement(&self.unnamed, &self.session, name)?;
            wire::parameter_description(out, &prepared.parameters);
            (prepared, None)
        };
        match &prepared.fields {
            None => wire::put(out, &NoData::new()),
            Some(fields) => wire::row_description(out, &mut self.description, fields, |position| {
                formats.is_some_and(|formats| formats.binary(position))
            }),
        }
        self.encode_since(start)?;
        Ok(())
    }

    /// Close; naming what does not exist is no error.
    pub(super) fn close(&mut self, message: &Close) -> Result<(), Stop> {
        let name = message.name.as_deref().unwrap_or_default();
        match message.target_type {
            TARGET_TYPE_BYTE_PORTAL if self.portals.contains(name) => self.portals.remove(name),
            TARGET_TYPE_BYTE_PORTAL => self.session.end_cursor(name),
            _ if name.is_empty() => self.unnamed = None,
            _ => {
                self.session.drop_statement(name);
            }
        }
        wire::put(&mut self.socket.output, &CloseComplete::new());
        Ok(())
    }

    /// Execute: a limit that is not positive is none.
    #[inline]
    pub(super) async fn execute(&mut self, message: &Execute) -> Result<(), Stop> {
        let name = message.name.as_deref().unwrap_or_default();
        let limit = u64::try_from(message.max_rows).ok().filter(|limit| *limit > 0);
        if !self.checkpoints.is_empty() && !self.portals.is_bound(name) {
            Box::pin(self.write_deferred()).await?;
        }
        if !self.portals.contains(name) && self.session.cursor_shape(name).is_some() {
            return self.execute_cursor(name, limit).await;
        }
        let mut portal = self.portals.take(name)?;
        let state = std::mem::replace(&mut portal.state, PortalState::Done);
        let reached = match state {
            PortalState::Bound(parameters) => {
                let observation = session::Observation::begin();
                let reached = self.start_portal(&portal, parameters, limit).await;
                observation.end(&self.session, &portal.prepared, reached.as_ref().err().map(Stop::sqlstate));
                reached
            }
            PortalState::Running(mut rows) => {
                rows.stream.resume(self.session.statement_deadline());
                self.run_portal(rows, &portal.formats, limit).await
            }
            PortalState::Done => self.finished_portal(&portal, name),
        };
        portal.state = match reached {
            Ok(state) => state,
            Err(stop) => {
                // One that has failed is there until its transaction ends.
                self.portals.insert(name, portal);
                return Err(stop);
            }
        };
        // A statement that ended the transaction ended its portals.
        if !self.after_statement() {
            self.portals.insert(name, portal);
        }
        if self.prefetched_runs > 0 {
            self.end_prefetched_run().await?;
        }
        Ok(())
    }

    /// Execute for a portal without further rows.
    fn finished_portal(&mut self, portal: &Portal, name: &str) -> Result<PortalState, Stop> {
        self.session.check_not_failed(&portal.prepared)?;
        if portal.prepared.fields.is_none() {
            let message = format!("portal \"{name}\" cannot be run");
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message).into());
        }
        self.complete(CommandTag::Select(0));
        Ok(PortalState::Done)
    }

    /// Runs a portal for the first time.
    async fn start_portal(
        &mut self,
        portal: &Portal,
        parameters: Vec<Datum>,
        limit: Option<u64>,
    ) -> Result<PortalState, Stop> {
        metrics().statements.add(1);
        self.begin_unless_alone(&portal.prepared);
        let has_next = matches!(wire::next_whole(&self.socket.input), Some(b'P' | b'B'));
        if has_next || !self.checkpoints.is_empty() {
            self.defer_or_write(&portal.prepared, has_next).await?;
        }
        if has_next && self.prefetched_runs == 0 && PipelinedWrites::of(&mut self.session).accepts(&portal.prepared) {
            self.look_ahead(&portal.prepared, &parameters).await?;
        }
        match self.run_prepared(&portal.prepared, parameters, session::Columns::Described).await? {
            // Rows of a query that a rule has put beside a change: nobody was told of them.
            Outcome::Rows { rows, .. } if portal.prepared.fields.is_none() => self.complete(rows.tag()),
            Outcome::Rows { fields, rows: stream } => {
                let rows = Rows { fields, stream, partial: None };
                return self.run_portal(Box::new(rows), &portal.formats, limit).await;
            }
            Outcome::Command(tag) => self.complete(tag),
            Outcome::CopyIn(copy) => {
                let tag = Box::pin(self.copy_in(copy)).await?;
                self.complete(tag);
            }
            Outcome::CopyOut(copy) => {
                let tag = Box::pin(self.copy_out(*copy)).await?;
                self.complete(tag);
            }
            Outcome::Empty => wire::put(&mut self.socket.output, &EmptyQueryResponse::new()),
        }
        Ok(PortalState::Done)
    }

    /// Statements up to a Sync commit together. One that the Sync follows at once is alone and needs no block.
    #[inline]
    fn begin_unless_alone(&mut self, prepared: &Prepared) {
        if self.implicit || self.session.status() != TransactionStatus::Idle {
            return;
        }
        if wire::next_whole(&self.socket.input) != Some(b'S') {
            self.implicit = self.session.begin_pipeline(prepared);
        }
    }

    async fn run_portal(
        &mut self,
        mut rows: Box<Rows>,
        formats: &Formats,
        limit: Option<u64>,
    ) -> Result<PortalState, Stop> {
        match self.rows(&mut rows, formats, limit).await? {
            Progress::Suspended => {
                rows.stream.suspend();
                wire::put(&mut self.socket.output, &PortalSuspended::new());
                Ok(PortalState::Running(rows))
            }
            Progress::Complete(sent) => {
                // The rows of this run; what a command changed is counted as a whole.
                let tag = match rows.stream.tag() {
                    CommandTag::Select(_) => CommandTag::Select(sent),
                    tag => tag,
                };
                self.complete(tag);
                Ok(PortalState::Done)
            }
        }
    }

    /// Sync: ends the implicit transaction and whatever was skipped.
    pub(super) async fn sync(&mut self) -> Result<(), End> {
        let ok = !std::mem::take(&mut self.skipping);
        if let Err(stop) = self.end_implicit(ok).await? {
            match stop {
                Stop::Connection(end) => return Err(end),
                Stop::Statement(error) => self.fail(&error).await?,
            }
        }
        self.after_statement();
        self.ready().await
    }

    /// Forgets what has ended with the transaction; answers whether one has.
    #[inline]
    pub(super) fn after_statement(&mut self) -> bool {
        if self.session.status() != TransactionStatus::Idle {
            // A block that BEGIN opened has taken the place of the implicit one.
            self.implicit = false;
            return false;
        }
        if self.implicit {
            return false;
        }
        self.portals.clear();
        true
    }
}

/// The prepared statement of this name.
#[inline]
pub(super) fn statement<'a>(
    unnamed: &'a Option<Arc<Prepared>>,
    session: &'a Session,
    name: &str,
) -> SqlResult<&'a Arc<Prepared>> {
    if !name.is_empty() {
        return session.statement(name);
    }
    let missing = || SqlError::new(SqlState::InvalidSqlStatementName, "unnamed prepared statement does not exist");
    unnamed.as_ref().ok_or_else(missing)
}

/// Reads the parameters of a Bind message.
pub(super) fn decode_parameters(bind: &Bind, types: &[Oid], session: &Session) -> SqlResult<Vec<Datum>> {
    let (values, formats) = (&bind.parameters, &bind.parameter_format_codes);
    let violation = |message| Err(SqlError::new(SqlState::ProtocolViolation, message));
    if formats.len() > 1 && formats.len() != values.len() {
        let (formats, values) = (formats.len(), values.len());
        return violation(format!("bind message has {formats} parameter formats but {values} parameters"));
    }
    if values.len() != types.len() {
        let name = bind.statement_name.as_deref().unwrap_or_default();
        let (given, needed) = (values.len(), types.len());
        return violation(format!(
            "bind message supplies {given} parameters, but prepared statement \"{name}\" requires {needed}"
        ));
    }
    let decode = |((position, value), oid): ((usize, Option<&[u8]>), &Oid)| {
        let binary = is_binary(wire::format_code(formats, position))?;
        match value {
            // A domain may refuse NULL; what is known to be one of it is not checked again.
            None if oid.user_type() == Some(UserType::Domain) => {
                let sql_type = SqlType { domain: *oid, ..SqlType::new(*oid) };
                types::text::check_domain(sql_type, &Datum::Null, session.format()).map(|()| Datum::Null)
            }
            None => Ok(Datum::Null),
            Some(bytes) if binary => {
                let (sql_type, settings) = (SqlType::new(*oid), session.format());
                let bytes = types::decode_value(bytes, sql_type, settings)?;
                types::interrupt::catching(|| types::wire::decode_binary(&bytes, sql_type, settings))
            }
            Some(bytes) => decode_text(bytes, *oid, session),
        }
    };
    values.iter().map(|value| value.as_deref()).enumerate().zip(types).map(decode).collect()
}

fn decode_text(bytes: &[u8], oid: Oid, session: &Session) -> SqlResult<Datum> {
    let text = types::wire::decode_utf8(bytes)?;
    let now = Now(session.transaction_time());
    let parse = || types::text::parse_datum(SqlType::new(oid), text, session.format(), now, CastContext::Assignment);
    types::interrupt::catching(parse)
}
