//! The bound form of a statement: names resolved, types decided, conversions explicit.
//!
//! `bind` makes it from the syntax tree; the executor runs it, either directly (keyed path) or through
//! DataFusion (general path). It knows PostgreSQL's types and functions and nothing of Arrow, keys or shards.

mod access;
mod cursor;
mod ddl;
mod dml;
mod expr;
mod extension;
mod family;
mod grant;
mod members;
mod merge;
mod operator;
mod query;
mod routine;
mod rule;
mod statement;
mod text_search;
mod types;

pub use access::Access;
pub use cursor::{DeclareCursor, FetchDirection};
pub use ddl::*;
pub use dml::{ConflictAction, ConflictTarget, Delete, Insert, InsertSource, Returning, RowCheck, Update, ViewCheck};
pub use expr::{
    AggregateCall, Expr, FrameBound, FrameExclusion, FrameUnit, SubqueryKind, WindowCall, WindowFrame, WindowFunction,
};
pub use extension::ExtensionChange;
pub use family::*;
pub use grant::*;
pub use members::{Guard, Level, Member, Members, Part};
pub use merge::{Merge, MergeAction, MergePolicies};
pub use operator::{OperatorChange, OperatorKind, OperatorPlace};
pub use query::{
    Cte, Field, IndexShape, JoinKind, LockStrength, LockWait, Query, Relation, RowLock, SHARED_ROW, SetOperator,
    SortKey, TableScan, fields_of,
};
pub use routine::*;
pub use rule::{AlterRule, CreateRule, Rewritten, RuleChange};
pub use statement::{
    AlterSystem, CopyFrom, CopyTo, CreateAsExecute, Explain, ExplainFormat, IsolationLevel, NodeAction, Statement,
    TransactionMode, WithChanges,
};
pub use text_search::{MappingChange, SearchAlteration, SearchChange, SearchKind};
pub use types::{AttributeChange, DomainDefinition, Neighbour, TypeChange, TypeDefinition};
