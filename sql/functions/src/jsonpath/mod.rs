//! Evaluation of SQL/JSON path expressions over jsonb.
//!
//! [`run`] evaluates a path with [`predicate`] for conditions and [`methods`] for `.abs()` and its kin. Items are pieces of the
//! jsonb text they lie in ([`item`]), so nothing is parsed that a path passes by.

mod convert;
mod item;
mod layout;
mod methods;
mod moment;
mod predicate;
mod run;

pub(crate) use run::{Outcome, Query};
