//! Syntax trees to bound plans: resolves names, decides types, applies views, rules and policies.
//!
//! [`bind()`] resolves one statement against a catalog snapshot; the `show_` functions write bound expressions back as SQL.
//! Pure: reads what it is given and nothing else.
//!
//! Does not: touch network, clock or disk; know DataFusion, keys or shards.

mod bind;
mod show;

pub use bind::{
    BindContext, Bound, BoundValue, NameConflict, PolicyCondition, Recheck, RowUse, StaleRow, Variable, VariableType,
    Variables, Versions, bind, bind_constant_expression, bind_conversion, bind_default, bind_domain_check, bind_inside,
    bind_policy, bind_row, bind_row_expression, bind_sql_body, bind_trigger_condition, bind_users_expression,
    bind_value, bind_view_query, calls_routine_with, check_index_options, check_partition_hash, check_partition_key,
    check_row_expression, check_sql_body, check_updatable_view, column_type, columns_of, columns_shown,
    computes_parameters, conjuncts, declared_type, each_subquery, fold_constants, generated_key, guard_of, guards_of,
    has_subquery, implied_by_all, implied_indexes, in_order, is_constant, is_null_with, key_collation, members_of,
    mirrored, move_function, names_row, names_type, output_fields, policy_condition, policy_part, rejects_nulls,
    relation_columns, remap_columns, rename_in_expression, rename_in_policy, rename_label, row_expression_calls,
    row_type, same, scans_of, show_view, sort_key_of, tables_of,
};
pub use show::{show_default, show_domain_check, show_domain_default, show_expression, show_trigger_condition};
