//! Built-in functions, operators, casts and aggregates with PostgreSQL's signatures and semantics.
//!
//! The binder resolves names against these tables and keeps `&'static Function`; the row evaluator calls
//! `eval` on datums; the vectorized path wraps the same function as a DataFusion UDF, found again by
//! `key()` at a shard. Operators are functions: `a + b` on int4 is the function with operator "+".

mod aggregate;
mod array;
mod bits;
mod boolean;
pub mod builtin;
pub mod cast;
mod casts;
mod collated_search;
pub mod collation;
mod compare;
mod context;
mod datetime;
mod definition;
mod enums;
mod extension;
mod geometry;
mod hashes;
pub mod host;
mod image;
pub mod inverted;
mod json;
mod jsonpath;
mod money;
mod network;
mod newer;
mod number;
mod order;
mod range;
mod resolve;
mod run_as;
mod search;
mod send;
mod set;
mod specialized;
mod spread;
pub mod sql_json;
mod state;
mod system;
mod table;
mod template;
mod text;
mod transaction;
pub mod type_sizes;
mod uuids;
mod value;
mod xml;

pub use aggregate::percentile;
pub use aggregate::{FIRST, ROWS_JSON_AGG, is_json_aggregate};
pub use array::array_assign;
pub use context::EvalContext;
pub use definition::{Accumulator, Aggregate, Function, ScalarFn, SetFn, SetFunction, SetRows};
pub use enums::is_enum_support;
pub(crate) use enums::value_of as enum_value_of;
pub use extension::{
    EXTENSIONS, Extension, Extensions, LO, MODDATETIME, PLPGSQL_EXTENSION, extension_functions, extension_named,
    hstore_assign, hstore_of_row, members, shown,
};
pub(crate) use extension::{hstore_from_array, hstore_to_json, hstore_to_jsonb};
pub use geometry::{shape_assign, subscript_type, subscripted};
pub use host::{AdvisoryLock, CatalogCall, Host, RelationUse, RunningTransactions};
pub use json::{json_assign, json_record};
pub use range::range_constructor;
pub use resolve::{
    ActualTypes, Polymorphic, Resolved, Signature, common_type, element_of, polymorphic, resolve_aggregate,
    resolve_function, resolve_function_with, resolve_operator, resolve_operator_with, resolve_ordered_set,
    resolve_set_function, resolve_set_function_with, resolve_signature, signatures_of, stands_for,
};
pub use run_as::{Acting, Restriction, RunAs, Terms};
pub use set::{ROUTINE_ROWS, ROW_LIST};
pub use specialized::{Specialized, specialize};
pub use spread::variadic_spread;
use sql_error::SqlResult;
pub use state::{FunctionState, InTrigger};
pub use system::{
    Keyword, KeywordClass, ObjectNames, UnknownLabel, argument_default, check_returned_row, constraint_definition,
    default_oid, defined_record, domain_check, expression_text, extreme_of, identity_value, index_definition,
    index_key_text, is_one_row, keywords, large_object_acl, large_object_privilege, name_fields, object_name, own_body,
    partition_keys, partition_operands, record_assign, record_field, record_is_null, record_project,
    relations_of_derived, resolve_object, row_barrier, row_is_sampled, rule_definition, rule_oid, temporal_key,
    trigger_action, trigger_condition, type_text, updatable_columns, updatable_events, value_size, view_text,
};
pub use table::{
    aggregate_by_key, all_aggregates, all_functions, all_ordered_sets, all_set_functions, function_by_key,
    has_outside_effects, is_aggregate, is_newer, is_ordered_set, is_scalar, is_set_returning, is_window, set_function,
};
pub(crate) use template::{Refusal, read_by_template};
pub use xml::XmlTable;
