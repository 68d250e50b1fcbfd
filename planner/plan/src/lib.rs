//! The bound form of a statement: names resolved, types decided, conversions explicit.
//!
//! The binder makes it from the syntax tree; `query`, `dml` and `ddl` run it, and [`eval()`] computes one of its expressions
//! for one row. It knows PostgreSQL's types and functions and nothing of Arrow, keys or shards.

mod access;
mod conjunction;
pub mod constants;
mod cursor;
mod ddl;
mod dml;
pub mod eval;
mod event_trigger;
mod expr;
mod extension;
mod grant;
pub mod implied;
mod inheritance;
pub mod limits;
mod merge;
pub mod nullable_rows;
mod operation;
mod operator;
mod partitions;
mod privileges;
mod query;
mod replication;
mod routine;
mod rule;
pub mod same;
mod statement;
pub mod system_catalog;
mod text_search;
mod types;
pub mod visit;
pub mod walk;
pub mod worded;

pub use access::Access;
pub use conjunction::{all_of, conjuncts, in_order, policy_part, push_conjuncts, short_circuited};
pub use cursor::{DeclareCursor, FetchDirection};
pub use ddl::*;
pub use dml::{
    ConflictAction, ConflictTarget, CursorName, Delete, Insert, InsertSource, Returning, RowCheck, RowVersions, Update,
    ViewCheck,
};
pub use eval::eval;
pub use event_trigger::EventTriggerChange;
pub use expr::{
    AggregateCall, Expr, FrameBound, FrameExclusion, FrameUnit, SubqueryKind, WindowCall, WindowFrame, WindowFunction,
};
pub use extension::ExtensionChange;
pub use grant::*;
pub use inheritance::*;
pub use merge::{Merge, MergeAction, MergePolicies};
pub use operation::{BackupAction, Operation, Restored, StatementOptions};
pub use operator::{OperatorChange, OperatorKind, OperatorPlace};
pub use partitions::{Guard, Level, Member, Members, Part};
pub use privileges::check_accesses;
pub use query::{
    Cte, Field, IndexShape, JoinKind, LockStrength, LockWait, Query, Relation, RowLock, SHARED_ROW, SetOperator,
    SortKey, TableScan, fields_of,
};
pub use replication::{ListChange, PublicationChange, PublicationMember, PublicationOptions, SubscriptionChange};
pub use routine::*;
pub use rule::{AlterRule, CreateRule, Rewritten, RuleChange};
pub use statement::{
    AlterSystem, CopyFrom, CopyTo, CreateAsExecute, Explain, ExplainFormat, IsolationLevel, NodeAction, Statement,
    TransactionMode, WithChanges,
};
pub use text_search::{MappingChange, SearchAlteration, SearchChange, SearchKind};
pub use types::{AttributeChange, DomainDefinition, Neighbour, TypeChange, TypeDefinition};
