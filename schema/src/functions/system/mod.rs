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
mod index_size;
mod keywords;
mod large_object;
pub(super) mod names;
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
mod signal;
mod size;
mod statistics_definition;
mod trigger;
mod types;
mod user_types;
mod visible;
mod visible_members;

pub(super) use acl::{ACL, ACL_ROWS};
pub(super) use advisory::ADVISORY;
pub(super) use count::COUNT;
pub(super) use describe::DESCRIBE;
pub(super) use extreme::EXTREME;
pub(super) use files::FILES;
pub(super) use keywords::KEYWORDS;
pub(super) use names::NAMES;
pub(super) use notify::{CHANNELS, NOTIFY};
pub(super) use object_description::DESCRIPTIONS;
pub(super) use option_rows::OPTION_ROWS;
pub(super) use partition::{PARTITION, SATISFIES};
pub(super) use privilege::{COLUMN_PRIVILEGES, PRIVILEGES, ROLES};
pub(super) use routine::ROUTINE;
pub(super) use sequence::SEQUENCE;
pub(super) use session::{CONTROL, SESSION};
pub(super) use signal::SIGNALS;
pub(super) use size::SIZES;
pub use size::value_size;
pub(super) use trigger::TRIGGER;
pub(super) use types::{FORMAT, TYPE_OF};
pub(super) use visible::VISIBLE;
pub(super) use visible_members::VISIBLE_MEMBERS;

pub(crate) use builtin_names::builtin_name;
pub use builtin_names::{COLLATIONS, collation_named};
pub use definition::{constraint_definition, expression_text, view_text};
pub use domain::domain_check;
pub use index_definition::{index_definition, index_key_text};
pub use keywords::{Keyword, KeywordClass, keywords};
pub use large_object::large_object_acl;
pub(crate) use names::read_object;
pub use names::{ObjectNames, object_name, resolve_object};
pub use object_description::{default_oid, relations_of_derived};
pub use own_routine::argument_default;
pub(super) use partition::{ancestors, tree};
pub use partition::{partition_keys, partition_operands};
pub use record::{
    check_returned_row, defined_record, is_one_row, name_fields, record_assign, record_field, record_is_null,
    row_barrier,
};
pub use rule_definition::rule_definition;
pub use sample::row_is_sampled;
pub use sequence::identity_value;
pub use statistics_definition::rule_oid;
pub use trigger::{trigger_action, trigger_condition};
pub use types::{format_type, type_by_name};
pub(crate) use user_types::{known_names, label_mark};
pub use user_types::{needs_names, type_name};
pub use visible::{updatable_columns, updatable_events};

use proto::{SqlError, SqlResult};
use sharddb_proto as proto;

use super::{EvalContext, Host};

/// The session that runs the statement.
fn host(env: &EvalContext) -> SqlResult<&dyn Host> {
    env.host.as_deref().ok_or_else(|| SqlError::internal("a function of the session is called outside of one"))
}
