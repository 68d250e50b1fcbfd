//! Descriptors of everything that DDL makes, privileges on them, and the keys and values of a table's rows.
//!
//! # Invariant
//! Descriptors are stored as JSON of these structs, so the names of their fields and variants are part of the disk format.
//!
//! Does not: read or write the stored catalog (`catalog_store` does); evaluate expressions.

mod catalog;
pub mod check_functions;
mod codebook;
mod collation;
mod constraint_descriptor;
mod descriptor;
mod event_trigger;
mod index_descriptor;
pub mod key;
pub mod large_object;
pub mod names;
pub mod not_null;
mod operator_descriptor;
pub mod partition;
mod placement;
pub mod publication;
pub mod rights;
mod routine;
pub mod row;
mod rule;
pub mod session_functions;
pub mod sharding_hint;
mod shared_map;
pub mod system_column;
pub mod system_domains;
mod table_statistics;
pub mod temporary;
mod text_search;
pub mod tuning;
mod type_descriptor;
mod user_types;
pub mod vector_keys;
mod view_descriptor;

pub use catalog::{Catalog, Descriptor, Difference};
pub use codebook::StoredCodebook;
pub use collation::{CollationDescriptor, KeyCollation};
pub use constraint_descriptor::{ConstraintDescriptor, ConstraintKind, Deferrable, ReferentialAction, TemporalKey};
pub use descriptor::{
    ColocationGroup, ColumnDescriptor, ColumnId, CommentDescriptor, DatabaseDescriptor, Identity, IndexId,
    PolicyCommand, PolicyDescriptor, RelationAccess, RoleDescriptor, RowSecurity, SchemaDescriptor, SequenceDescriptor,
    Sharding, StatisticsDescriptor, TableDescriptor,
};
pub use event_trigger::{DdlEvent, EventTriggerDescriptor};
pub use index_descriptor::{
    IndexColumn, IndexDescriptor, IndexExpression, IndexMethod, IndexState, Verification, attribute_names,
};
pub use operator_descriptor::{
    CastDescriptor, CastMethod, ExtensionDescriptor, OperatorClassDescriptor, OperatorDescriptor,
    OperatorFamilyDescriptor,
};
pub use placement::Placement;
pub use publication::{PublicationDescriptor, PublishedActions, is_publishable};
pub use routine::{
    AggregateParts, ArgumentMode, Language, MovingParts, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind,
    TriggerDescriptor, TriggerEnabled, TriggerEvent, TriggerTiming, Volatility,
};
pub use rule::RuleDescriptor;
pub use shared_map::SharedMap;
pub use system_column::{SystemColumn, SystemColumns};
pub use table_statistics::{AnalyzeRuns, ColumnStatistics, GroupStatistics, IndexStatistics, TableStatistics};
pub use type_descriptor::{Attribute, Domain, DomainCheck, EnumLabel, RangeDefinition, TypeDescriptor, TypeKind};
pub use view_descriptor::{CheckOption, MaterializedQuery, NamedRelation, QueryNames, StoredText, ViewDescriptor};
