//! What PostgreSQL's catalogs say of built-in types, functions, operators and casts: OIDs and properties. The tables
//! are written by `record.py`.
//!
//! The facts are PostgreSQL 15's, restricted to types that exist here; functions and operators that do not exist here
//! are left out when the tables are read. Read by the system catalog and by the `reg…` types; binding and evaluation
//! go by the function tables instead.

mod added;
mod choose_class;
mod classes;
mod conversions;
mod descriptions;
mod functions;
mod kept_types;
mod line;
mod operators;
mod types;
pub mod user_types;

pub use added::{AddedClass, BTREE_GIST, added_classes, extension_of_class};
pub use choose_class::{class_accepts, default_operator_class, operator_between, operator_class_named};
pub use classes::{
    Cast, FamilyFunction, FamilyOperator, OperatorClass, OperatorFamily, casts, family_functions, family_operators,
    operator_classes, operator_families,
};
pub use conversions::is_steady_conversion;
pub use descriptions::{description, descriptions};
pub(crate) use functions::declared;
pub use functions::{
    BuiltinAggregate, BuiltinFunction, aggregates, direct_arguments, function, function_with, functions,
    functions_named, is_leakproof,
};
pub use kept_types::kept_casts;
pub use operators::{BuiltinOperator, operator, operators, operators_named};
pub use types::{RangeFacts, TypeFacts, ranges, type_facts};
