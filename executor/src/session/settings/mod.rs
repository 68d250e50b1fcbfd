//! Run-time parameters: SET, SHOW and RESET with PostgreSQL's names, values and errors.
//!
//! [`registry`] knows the parameters, [`value`] their syntax, [`store`] the session's values with their transaction
//! semantics, [`effective`] the typed forms that statements read, [`gate`] who may set what.

mod effective;
mod gate;
mod registry;
mod store;
mod text;
mod time_zone;
mod value;

pub use effective::TcpSettings;
pub(crate) use effective::{Effective, isolation};
pub(crate) use gate::{Gate, Saved, check_stored, check_value};
pub(crate) use registry::{Context, Kind, Parameter, parameter, parameters};
pub(crate) use store::{Mark, ParameterRow, Settings, known_name, unrecognized};
pub(crate) use text::named_configuration;
pub(crate) use value::{invalid_value, normalize, show as show_value};
