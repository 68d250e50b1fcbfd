//! Syntax trees to bound plans: resolves names, decides types, applies views, rules and policies.
//!
//! [`bind()`] resolves one statement against a catalog snapshot.
//! Pure: reads what it is given and nothing else.
//!
//! Does not: touch network, clock or disk; know DataFusion, keys or shards.

mod bind;

pub use bind::{
    Bound, BoundValue, Definition, NameConflict, References, RowUse, Variable, Variables, bind,
    bind_constant_expression, bind_conversion, bind_default, bind_domain_check, bind_inside, bind_policy,
    bind_row_expression, bind_sql_body, bind_trigger_condition, bind_users_expression, bind_value, bind_view_query,
    check_partition_hash, check_partition_key, check_row_expression, check_sql_body, check_updatable_view,
    columns_shown, generated_key, guard_of, guards_of, implied_indexes, key_collation, members_of, names_row,
    output_fields, policy_condition, rename_in_expression, rename_table_in_expression, row_expression_calls, stepwise,
    trigger_condition_params,
};
