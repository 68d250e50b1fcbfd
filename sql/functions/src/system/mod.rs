//! Functions that tell of the session, the catalog and the system.
//!
//! What they read comes from the evaluation context and, through its host, from the session. Where there is no host a
//! function that needs one fails; none of them is pushed to shards.

mod acl;
mod advisory;
mod builtin_names;
mod count;
mod definition;
mod describe;
mod domain;
mod extreme;
mod files;
mod index_definition;
mod index_properties;
mod keywords;
mod large_object;
mod lock_waits;
pub(crate) mod names;
mod notify;
mod object_description;
mod option_rows;
mod own_routine;
mod partition;
mod privilege;
mod record;
mod routine;
mod routine_names;
mod rule_definition;
mod sample;
mod search_names;
mod sequence;
mod session;
mod session_names;
mod shards;
mod signal;
mod size;
mod statistics_definition;
mod trigger;
mod types;
mod user_types;
mod visible;
mod visible_members;

pub use self::types::type_text;
pub(crate) use acl::{ACL, ACL_ROWS};
pub(crate) use advisory::ADVISORY;
pub(crate) use count::COUNT;
pub use definition::{constraint_definition, expression_text, view_text};
pub(crate) use describe::DESCRIBE;
pub use domain::domain_check;
pub(crate) use extreme::EXTREME;
pub use extreme::extreme_of;
pub(crate) use files::FILES;
pub use index_definition::temporal_key;
pub use index_definition::{index_definition, index_key_text};
pub(crate) use index_properties::INDEX_PROPERTIES;
pub(crate) use keywords::KEYWORDS;
pub use keywords::{Keyword, KeywordClass, keywords};
pub use large_object::large_object_acl;
pub(crate) use lock_waits::LOCK_WAITS;
pub(crate) use names::NAMES;
pub use names::{ObjectNames, object_name, resolve_object};
pub(crate) use notify::{CHANNELS, NOTIFY};
pub(crate) use object_description::DESCRIPTIONS;
pub use object_description::{default_oid, relations_of_derived};
pub(crate) use option_rows::OPTION_ROWS;
pub use own_routine::argument_default;
pub use own_routine::own_body;
pub(crate) use partition::{PARTITION, SATISFIES, ancestors, tree};
pub use partition::{partition_keys, partition_operands};
pub use privilege::large_object_privilege;
pub(crate) use privilege::{COLUMN_PRIVILEGES, PRIVILEGES, ROLES};
pub use record::{
    check_returned_row, defined_record, is_one_row, name_fields, record_assign, record_field, record_is_null,
    record_project, row_barrier,
};
pub(crate) use routine::ROUTINE;
pub use rule_definition::rule_definition;
pub use sample::row_is_sampled;
pub(crate) use sequence::SEQUENCE;
pub use sequence::identity_value;
pub(crate) use session::{CONTROL, SESSION};
pub use session_names::UnknownLabel;
pub(crate) use shards::SHARDS;
pub(crate) use signal::SIGNALS;
pub(crate) use size::SIZES;
pub use size::value_size;
use sql_error::{SqlError, SqlResult};
pub use statistics_definition::rule_oid;
pub(crate) use trigger::TRIGGER;
pub use trigger::{trigger_action, trigger_condition};
pub(crate) use types::{FORMAT, TYPE_OF};
pub(crate) use visible::VISIBLE;
pub use visible::{updatable_columns, updatable_events};
pub(crate) use visible_members::VISIBLE_MEMBERS;

use crate::{EvalContext, Host};

/// The session that runs the statement.
pub(crate) fn host(env: &EvalContext) -> SqlResult<&dyn Host> {
    env.host.as_deref().ok_or_else(|| SqlError::internal("a function of the session is called outside of one"))
}
