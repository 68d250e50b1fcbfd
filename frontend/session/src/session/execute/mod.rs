//! Running a plan: what every statement goes through ([`dispatch`]), and what each kind of statement adds.

pub(super) mod admission;
pub(super) mod as_of;
pub(super) mod audit;
mod change_host;
pub(super) mod copy_files;
mod copy_parser;
pub(super) mod copy_streams;
pub(super) mod counting;
pub(super) mod cursors;
pub(super) mod deferred_inserts;
pub(super) mod dispatch;
pub(super) mod explain;
mod filling;
pub(super) mod function_calls;
pub(super) mod limits;
pub(super) mod observed;
pub(super) mod outcome;
pub(super) mod pipeline;
pub(super) mod pipelined_writes;
pub(super) mod relation_locks;
pub(super) mod rewritten;
pub(super) mod staged_copy;
pub(super) mod statement_retry;
pub(super) mod statements;
