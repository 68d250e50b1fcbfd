//! Looks at the rest of a pipeline, so that the session can [lock the rows](PipelinedWrites) of many statements at once.

use std::{pin::pin, sync::Arc};

use bytes::BytesMut;
use pgwire::messages::PgWireFrontendMessage as Message;
use session::{PipelinedWrites, Prepared};
use types::{Datum, Oid};

use super::{
    Connection, Stop,
    extended::{decode_parameters, statement},
    wait::watch,
};
use crate::wire::{self, Request, Taken};

/// Statements whose rows are locked at once, and the bytes of their messages.
const STATEMENTS_MAX: usize = 1024;
const BYTES_MAX: usize = 256 << 10;

impl Connection {
    /// Before a statement that others follow without a Sync.
    #[boxed::future]
    pub(super) async fn look_ahead(&mut self, prepared: &Arc<Prepared>, parameters: &[Datum]) -> Result<(), Stop> {
        let mut runs = vec![(Arc::clone(prepared), parameters.to_vec())];
        self.add_later_runs(&mut runs).await;
        if runs.len() > 1 {
            let prefetching = PipelinedWrites::of(&mut self.session).prefetch(&runs);
            watch(&mut self.socket, &self.control, pin!(prefetching)).await??;
            self.prefetched_runs = runs.len();
        }
        Ok(())
    }

    /// After each of these statements.
    #[boxed::future]
    pub(super) async fn end_prefetched_run(&mut self) -> Result<(), Stop> {
        self.prefetched_runs -= 1;
        if self.prefetched_runs == 0 {
            watch(&mut self.socket, &self.control, pin!(PipelinedWrites::of(&mut self.session).end())).await?;
        }
        Ok(())
    }

    /// Adds the statements that have arrived whole and follow at once, as long as they are of that kind, with their parameters.
    async fn add_later_runs(&mut self, runs: &mut Vec<(Arc<Prepared>, Vec<Datum>)>) {
        let mut input = BytesMut::from(&self.socket.input[..self.socket.input.len().min(BYTES_MAX)]);
        let (mut unnamed, mut bound) = (self.unnamed.clone(), None);
        while runs.len() < STATEMENTS_MAX
            && let Ok(Taken::Whole(mut frame)) = wire::take_frame(&mut input)
            && let Ok(Request::Message { message, long_text: None }) = Request::decode(&mut frame)
        {
            match message {
                Message::Parse(parse) if parse.name.is_none() => {
                    let declared: Vec<Oid> = parse.type_oids.iter().copied().map(Oid).collect();
                    unnamed = PipelinedWrites::of(&mut self.session).prepare(&parse.query, &declared).await;
                }
                Message::Bind(bind) if bind.portal_name.is_none() => {
                    let name = bind.statement_name.as_deref().unwrap_or_default();
                    let Ok(next) = statement(&unnamed, &self.session, name).cloned() else { return };
                    let parameters = decode_parameters(&bind, &next.parameters, &self.session);
                    let is_accepted = PipelinedWrites::of(&mut self.session).accepts(&next);
                    bound = parameters.ok().filter(|_| is_accepted).map(|parameters| (next, parameters));
                }
                Message::Describe(_) => {}
                Message::Execute(execute) if execute.name.is_none() && execute.max_rows <= 0 && bound.is_some() => {
                    runs.extend(bound.take());
                }
                _ => return,
            }
        }
    }
}
