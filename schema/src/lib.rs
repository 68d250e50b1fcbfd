//! PostgreSQL's types, values and functions, and the catalog's descriptors.
//!
//! Shared by the planner, which decides types, and by shards, which decode rows. Pure: no I/O, no clock.

pub mod builtin;
pub mod cast;
mod catalog;
mod catalog_types;
pub mod compare;
mod constraint_descriptor;
pub mod datetime;
mod datum;
mod descriptor;
mod encoding;
pub mod extended;
pub mod functions;
mod hash;
mod index_descriptor;
pub mod interrupt;
mod interval;
pub mod inverted;
mod jsonpath;
pub mod key;
pub mod large_object;
mod numeric;
mod operator_descriptor;
pub mod partition;
mod record;
mod regex;
pub mod rights;
mod routine;
pub mod row;
mod rule;
mod settings;
pub mod sharding_hint;
mod shared_map;
pub mod system_column;
mod table_statistics;
pub mod text;
pub mod textsearch;
pub mod tuning;
mod type_descriptor;
mod types;
mod user_type;
mod view_descriptor;
pub mod wire;
pub mod xml;

pub use catalog::{Catalog, Descriptor};
pub use constraint_descriptor::{ConstraintDescriptor, ConstraintKind, Deferrable, ReferentialAction};
pub use datum::{ArrayValue, Datum};
pub use descriptor::{
    ColocationGroup, ColumnDescriptor, ColumnId, CommentDescriptor, DatabaseDescriptor, Identity, IndexId,
    PolicyCommand, PolicyDescriptor, RelationAccess, RoleDescriptor, RowSecurity, SchemaDescriptor, SequenceDescriptor,
    Sharding, StatisticsDescriptor, TableDescriptor,
};
pub use encoding::{Encoding, decode_value, encode_value};
pub use extended::Extended;
pub use hash::{hash_bytes, hash_value};
pub use index_descriptor::{IndexColumn, IndexDescriptor, IndexExpression, IndexMethod, IndexState};
pub use interval::{Interval, IntervalFields};
pub use numeric::Numeric;
pub use operator_descriptor::{
    CastDescriptor, CastMethod, CollationDescriptor, ExtensionDescriptor, OperatorClassDescriptor, OperatorDescriptor,
    OperatorFamilyDescriptor,
};
pub use record::Record;
pub use routine::{
    AggregateParts, ArgumentMode, Language, MovingParts, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind,
    TriggerDescriptor, TriggerEnabled, TriggerEvent, TriggerTiming,
};
pub use rule::RuleDescriptor;
pub use settings::{DateOrder, DateStyle, FormatSettings, IntervalStyle, TimeZone};
pub use system_column::{SystemColumn, SystemColumns};
pub use table_statistics::{ColumnStatistics, IndexStatistics, TableStatistics};
pub use type_descriptor::{Attribute, Domain, DomainCheck, EnumLabel, RangeDefinition, TypeDescriptor, TypeKind};
pub use types::{Category, Oid, SqlType, TypeInfo, all_types};
pub use user_type::{OBJECT_OIDS_END, UserType};
pub use view_descriptor::{CheckOption, MaterializedQuery, NamedRelation, QueryNames, ViewDescriptor};
