//! Functions, procedures and triggers: how they are defined and called.

mod aggregate;
mod body;
pub(super) mod call;
pub(super) mod definition;
mod inline;
mod inline_rows;
mod inputs;
mod internal;
mod locking_subquery;
mod result;
pub(super) mod triggers;
mod value;
mod variables;

pub(in crate::bind) use body::ArgumentNames;
pub use body::{bind_sql_body, check_sql_body};
pub(in crate::bind) use call::RoutineSource;
pub(in crate::bind) use inputs::Given;
pub use triggers::{bind_shown_condition, trigger_condition_param};
pub use triggers::{bind_trigger_condition, trigger_condition_params};
pub use value::{BoundValue, bind_value};
pub use variables::{NameConflict, Variable, Variables};
