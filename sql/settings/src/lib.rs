//! Run-time parameters: SET, SHOW and RESET with PostgreSQL's names, values and errors.
//!
//! [`registry`] knows the parameters, [`value`] their syntax, [`store`] the session's values with their transaction
//! semantics, [`effective`] the typed forms that statements read, [`gate`] who may set what, [`role_switch`] the roles
//! that code runs as for a while.

mod effective;
mod gate;
mod hba;
pub mod identity;
mod registry;
mod role_switch;
mod shortcuts;
mod store;
mod text;
mod time_zone;
mod value;

pub(crate) use effective::Effective;
pub use effective::{TcpSettings, isolation};
pub use gate::{Gate, Saved, check_not_of_pool, check_stored, check_value};
pub use hba::{AccessFile, FileRule};
pub(crate) use registry::Context;
pub use registry::{ENFORCED_VERSION, Kind, PRESENTED_VERSION, Parameter, cluster_value, parameter, parameters};
pub use role_switch::RoleSwitch;
pub use shortcuts::{Shortcut, Shortcuts};
pub use store::{Mark, ParameterRow, Settings, known_name, unrecognized};
pub use text::named_configuration;
pub use value::{invalid_value, normalize, parse_bool, parse_number, show as show_value};
