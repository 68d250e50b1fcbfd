//! Who may do what: privileges, the lists that grant them, and membership in roles.
//!
//! An object's owner and its [`Acl`] decide; an object without a list has its kind's defaults ([`ObjectKind::default_acl`]).
//! [`Rights`] answers for one role against one catalog, what it holds through memberships included. Pure: whoever plans a
//! statement asks once, nothing is asked for each row.

mod acl;
mod change;
mod defaults;
mod kept;
mod kind;
mod language;
mod members;
mod object;
mod past;
mod predefined;
mod privileges;
mod settings;
mod system;
#[cfg(test)]
mod tests;
mod text;

pub use acl::{Acl, AclItem, PUBLIC};
pub use change::{GrantChange, Grantor};
pub use defaults::{DefaultAcl, DefaultScope};
pub use kept::{SYSTEM_OWNER, SystemObject};
pub use kind::ObjectKind;
pub use language::LANGUAGES;
pub use members::{Membership, Rights};
pub use object::{denied, must_own};
pub use predefined::{PredefinedRole, predefined_roles};
pub use privileges::Privileges;
pub use settings::is_restricted_setting;
pub use system::{kept_schema_name, listed_schema_name, system_word};
pub use text::{parse_item, show_item};
