//! A client's session: settings, transaction state, prepared statements and cursors.
//!
//! [`core`] has its state. A statement passes through [`prepare`], [`execute`] or [`utility`], and [`commit`]. On the way it may call
//! [`routines`], and its expressions ask the [`environment`].

mod commit;
mod core;
mod elevated;
mod environment;
mod execute;
mod prepare;
mod routines;
mod statement_clock;
mod utility;
mod worker;

pub use elevated::Elevated;
pub use worker::JobTarget;

pub(crate) use self::{
    commit::transaction::{Block, Mode, Transaction},
    environment::{advisory::ShownLock, background::OwnerContext, host::SessionHost},
    prepare::new_statistics::lacks_only_statistics,
    utility::slots::release_journals,
};
pub use self::{
    environment::notice_queue::NoticeStream,
    execute::{
        copy_streams::{CopyIn, CopyOut},
        deferred_inserts::DeferredInserts,
        observed::Observation,
        outcome::Outcome,
        pipelined_writes::PipelinedWrites,
    },
    prepare::prepared::{Columns, Parsed, Prepared},
    utility::walsender::Replicated,
};
pub(crate) use crate::session::core::SessionState;
pub use crate::session::core::{Session, SessionStart, TransactionStatus};
