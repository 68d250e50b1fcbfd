//! Operators that DataFusion does not have, or has with other semantics than PostgreSQL's.
//!
//! Each is an [`Operator`]: a function from input streams to an output stream. [`OperatorExec`] makes it a node of a
//! physical plan.

mod apply;
mod batched_runs;
mod compare;
mod compute;
mod each;
mod exec;
mod interpreted;
mod key_counts;
mod keys;
mod limit_ties;
mod lookup;
mod materialize;
mod memoize;
mod nested_loop;
mod one_by_one;
mod pairs;
mod plain;
mod project_set;
mod range_index;
mod recursive;
mod repetition;
mod row_set;
mod rows;
mod run_ahead;
mod set_operation;
mod shared;
mod window;

pub(crate) use apply::{Apply, Ask, Subplan, SubqueryColumn, array_value, collected_array, single_value};
pub(crate) use compare::Comparison;
pub(crate) use compute::Compute;
pub(crate) use each::{Columns, Keep};
pub(crate) use exec::{Inputs, Operator, OperatorExec, at_once, has_effects_by_row};
pub(crate) use interpreted::Interpreted;
pub(crate) use key_counts::Rule;
pub(crate) use limit_ties::LimitTies;
pub(crate) use lookup::{KEPT, KEYS_MAX, Lookup, LookupKey, LookupSpec, Narrowing};
pub(crate) use nested_loop::NestedLoop;
pub(crate) use one_by_one::{in_single_rows, one_by_one};
pub(crate) use plain::PlainExec;
pub(crate) use project_set::{ProjectSet, SetFunctionCall, as_one_value};
pub(crate) use range_index::RangeKey;
pub(crate) use recursive::Recursive;
pub(crate) use rows::{Append, Lateral, ValuesRows, VirtualRows, batch_of};
pub(crate) use set_operation::SetOperation;
pub(crate) use shared::{Shared, SharedScan};
pub(crate) use window::{Bound, Frame, RangeOrder, Window, WindowColumn};
