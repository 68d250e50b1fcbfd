//! Bound DDL. Names are folded and resolved as far as the catalog snapshot allows; existence is checked again
//! by the executor inside the transaction.

use catalog::{
    CheckOption, ColumnId, Deferrable, Identity, IndexMethod, QueryNames, ReferentialAction,
    tuning::{ColumnTuning, TableTuning},
};
use sql_error::SqlState;
use types::{Oid, SqlType};

use crate::{
    AlterPolicy, AlterRule, AlterTrigger, BoundDefinition, CreatePolicy, CreateRoutine, CreateRule, CreateTrigger,
    DefaultPrivileges, Detach, EnableTriggers, ExtensionChange, FamilyDefinition, Grant, GrantRole, NameParts,
    OperatorChange, OwnedObject, Query, RoleName, RoutineChange, RoutineName, RoutineWord, RowSecurityChange,
    SearchChange, SearchKind, SettingChange, TypeChange, TypeDefinition,
};

/// A schema-qualified name; the schema is resolved from the search path when the statement gives none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QualifiedName {
    /// Schema.
    pub schema: String,
    /// Name.
    pub name: String,
}

/// What kind of relation a DROP or RENAME names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationKind {
    /// TABLE
    Table,
    /// VIEW
    View,
    /// SEQUENCE
    Sequence,
    /// INDEX
    Index,
    /// MATERIALIZED VIEW
    MaterializedView,
}

/// What REINDEX names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReindexTarget {
    /// INDEX
    Index,
    /// TABLE
    Table,
    /// SCHEMA
    Schema,
    /// DATABASE
    Database,
    /// SYSTEM
    System,
}

/// CREATE, ALTER, DROP, TRUNCATE, COMMENT and role statements.
#[derive(Clone, Debug)]
pub enum Ddl {
    /// CREATE SCHEMA, with the texts of statements that fill it. Without a name it has its owner's.
    CreateSchema { name: Option<String>, owner: Option<RoleName>, if_not_exists: bool, elements: Vec<String> },
    /// DROP SCHEMA.
    DropSchema { names: Vec<String>, if_exists: bool, cascade: bool },
    /// ALTER SCHEMA … RENAME TO.
    RenameSchema { name: String, new_name: String },
    /// CREATE TABLE.
    CreateTable(Box<CreateTable>),
    /// CREATE TABLE AS / SELECT INTO.
    CreateTableAs { table: Box<CreateTable>, query: Box<Query>, with_data: bool },
    /// DROP TABLE / VIEW / SEQUENCE / INDEX.
    Drop { kind: RelationKind, names: Vec<QualifiedName>, if_exists: bool, cascade: bool, concurrently: bool },
    /// A statement about objects that are not there: errors, or notices with IF EXISTS.
    DropMissing { tag: &'static str, missing: Vec<(SqlState, String)>, if_exists: bool },
    /// CREATE, ALTER and DROP EXTENSION.
    Extension(ExtensionChange),
    /// CREATE FUNCTION … LANGUAGE c, with the file that has its code.
    ObjectFile(String),
    /// CREATE, ALTER and DROP of dictionaries and configurations of text search.
    TextSearch(Box<SearchChange>),
    /// ALTER TABLE; with `only`, its children stay as they are.
    AlterTable { table: QualifiedName, if_exists: bool, only: bool, actions: Vec<AlterTable> },
    /// ALTER TABLE / VIEW / SEQUENCE / INDEX … RENAME TO.
    Rename { kind: RelationKind, name: QualifiedName, new_name: String, if_exists: bool },
    /// ALTER TABLE / VIEW / SEQUENCE … SET SCHEMA.
    SetSchema { kind: RelationKind, name: QualifiedName, schema: String, if_exists: bool },
    /// CREATE INDEX.
    CreateIndex(Box<CreateIndex>),
    /// ALTER INDEX … ATTACH PARTITION.
    AttachIndex { index: QualifiedName, partition: QualifiedName },
    /// ALTER INDEX … SET and RESET; a value that is missing is reset.
    AlterIndex { name: QualifiedName, if_exists: bool, change: IndexChange },
    /// REINDEX.
    Reindex { target: ReindexTarget, name: QualifiedName, concurrently: bool },
    /// CLUSTER; every table that has been clustered before if none is named.
    Cluster { table: Option<QualifiedName>, index: Option<String> },
    /// CREATE VIEW.
    CreateView(Box<CreateView>),
    /// ALTER VIEW and ALTER MATERIALIZED VIEW.
    AlterView { kind: RelationKind, name: QualifiedName, if_exists: bool, change: ViewChange },
    /// CREATE MATERIALIZED VIEW.
    CreateMaterializedView { view: Box<CreateView>, table: Box<CreateTable>, with_data: bool },
    /// REFRESH MATERIALIZED VIEW.
    Refresh { name: QualifiedName, concurrently: bool, with_data: bool },
    /// CREATE SEQUENCE.
    CreateSequence { name: QualifiedName, options: SequenceOptions, if_not_exists: bool },
    /// ALTER SEQUENCE.
    AlterSequence { name: QualifiedName, options: SequenceOptions, if_exists: bool },
    /// CREATE TYPE and CREATE DOMAIN.
    CreateType { name: QualifiedName, definition: TypeDefinition },
    /// ALTER TYPE and ALTER DOMAIN.
    AlterType { domain: bool, name: QualifiedName, change: TypeChange },
    /// DROP TYPE and DROP DOMAIN.
    DropTypes { domains: bool, names: Vec<QualifiedName>, if_exists: bool, cascade: bool },
    /// TRUNCATE; with `true` beside a table only this one, not its children.
    Truncate { tables: Vec<(Oid, bool)>, restart_identity: bool, cascade: bool },
    /// CREATE, ALTER and DROP STATISTICS.
    Statistics(Box<StatisticsChange>),
    /// COMMENT.
    Comment { object: CommentObject, text: Option<String> },
    /// CREATE ROLE / USER.
    CreateRole { name: String, options: RoleOptions },
    /// ALTER ROLE / USER.
    AlterRole { role: RoleName, options: RoleOptions },
    /// ALTER ROLE … RENAME TO.
    RenameRole { name: String, new_name: String },
    /// ALTER GROUP … ADD / DROP USER.
    AlterGroup { group: RoleName, add: bool, members: Vec<RoleName> },
    /// ALTER ROLE … SET / RESET; without a role ALL, without a database in all of them.
    AlterRoleSetting { role: Option<RoleName>, database: Option<String>, change: SettingChange },
    /// ALTER DATABASE … SET / RESET.
    AlterDatabaseSetting { name: String, change: SettingChange },
    /// DROP ROLE / USER.
    DropRole { names: Vec<RoleName>, if_exists: bool },
    /// GRANT / REVOKE on objects.
    Grant(Box<Grant>),
    /// GRANT / REVOKE of roles.
    GrantRole(Box<GrantRole>),
    /// ALTER DEFAULT PRIVILEGES.
    DefaultPrivileges(Box<DefaultPrivileges>),
    /// ALTER … OWNER TO.
    OwnerTo { object: OwnedObject, owner: RoleName },
    /// REASSIGN OWNED.
    ReassignOwned { roles: Vec<RoleName>, new_owner: RoleName },
    /// DROP OWNED.
    DropOwned { roles: Vec<RoleName>, cascade: bool },
    /// CREATE POLICY.
    CreatePolicy(Box<CreatePolicy>),
    /// ALTER POLICY.
    AlterPolicy(Box<AlterPolicy>),
    /// DROP POLICY.
    DropPolicy { name: String, table: NameParts, if_exists: bool },
    /// ALTER TABLE … ROW LEVEL SECURITY.
    RowSecurity { table: NameParts, if_exists: bool, changes: Vec<RowSecurityChange> },
    /// CREATE DATABASE.
    CreateDatabase { name: String, options: DatabaseOptions },
    /// ALTER DATABASE … RENAME TO and options.
    AlterDatabase { name: String, change: DatabaseChange },
    /// DROP DATABASE.
    DropDatabase { name: String, if_exists: bool, force: bool },
    /// CREATE FUNCTION / PROCEDURE.
    CreateRoutine(Box<CreateRoutine>),
    /// DROP FUNCTION / PROCEDURE / ROUTINE.
    DropRoutines {
        word: RoutineWord,
        routines: Vec<RoutineName>,
        /// What IF EXISTS says of names with a type or schema that is not there.
        missing: Vec<(SqlState, String)>,
        if_exists: bool,
        cascade: bool,
    },
    /// ALTER FUNCTION / PROCEDURE / ROUTINE, and COMMENT on one.
    AlterRoutine { routine: RoutineName, change: RoutineChange },
    /// CREATE TRIGGER.
    CreateTrigger(Box<CreateTrigger>),
    /// CREATE and DROP of operators and casts.
    Operator(Box<OperatorChange>),
    /// CREATE RULE.
    CreateRule(Box<CreateRule>),
    /// DROP, ALTER and COMMENT ON RULE.
    AlterRule(AlterRule),
    /// DROP, ALTER and COMMENT ON TRIGGER.
    AlterTrigger(AlterTrigger),
    /// ALTER TABLE … ENABLE / DISABLE TRIGGER.
    EnableTriggers(EnableTriggers),
    /// CREATE, ALTER and COMMENT ON EVENT TRIGGER.
    EventTrigger { name: String, change: Box<crate::EventTriggerChange> },
    /// DROP EVENT TRIGGER.
    DropEventTriggers { names: Vec<String>, if_exists: bool },
    /// CREATE, ALTER and COMMENT ON PUBLICATION.
    Publication { name: String, change: Box<crate::PublicationChange> },
    /// DROP PUBLICATION.
    DropPublications { names: Vec<String>, if_exists: bool },
}

/// Options of CREATE and ALTER DATABASE; `None` keeps the default or present value.
#[derive(Clone, Debug, Default)]
pub struct DatabaseOptions {
    /// OWNER.
    pub owner: Option<RoleName>,
    /// TEMPLATE.
    pub template: Option<String>,
    /// ALLOW_CONNECTIONS.
    pub allow_connections: Option<bool>,
    /// CONNECTION LIMIT; -1 is none.
    pub connection_limit: Option<i64>,
    /// IS_TEMPLATE.
    pub is_template: Option<bool>,
    /// LC_COLLATE, or else LOCALE.
    pub collate: Option<String>,
    /// LOCALE_PROVIDER.
    pub uses_icu: Option<bool>,
    /// ICU_LOCALE, or else LOCALE if the provider is `icu`.
    pub icu_locale: Option<String>,
    /// LC_CTYPE, or else LOCALE.
    pub ctype: Option<String>,
}

/// What ALTER DATABASE changes.
#[derive(Clone, Debug)]
pub enum DatabaseChange {
    /// RENAME TO.
    Rename(String),
    /// ALLOW_CONNECTIONS and IS_TEMPLATE.
    Options(DatabaseOptions),
}

/// What becomes of extended statistics.
#[derive(Clone, Debug)]
pub enum StatisticsChange {
    /// SET SCHEMA.
    SetSchema { name: QualifiedName, schema: String },
    /// CREATE.
    Create {
        /// Its name.
        name: QualifiedName,
        /// IF NOT EXISTS.
        if_not_exists: bool,
        /// `stxkind`.
        kinds: String,
        /// Columns.
        columns: Vec<String>,
        /// Expressions as SQL text.
        expressions: Vec<String>,
        /// The table.
        table: QualifiedName,
    },
    /// SET STATISTICS.
    SetTarget {
        /// Its name.
        name: QualifiedName,
        /// IF EXISTS.
        if_exists: bool,
        /// The number of values to keep; -1 is the default.
        target: i32,
    },
    /// RENAME TO.
    Rename {
        /// Its name.
        name: QualifiedName,
        /// Its new name.
        new_name: String,
    },
    /// DROP.
    Drop {
        /// Which.
        names: Vec<QualifiedName>,
        /// IF EXISTS.
        if_exists: bool,
    },
}

/// What COMMENT is about.
#[derive(Clone, Debug)]
pub enum CommentObject {
    /// LARGE OBJECT.
    LargeObject(u32),
    /// A relation of a kind.
    Relation(RelationKind, QualifiedName),
    /// A column of a relation.
    Column(QualifiedName, String),
    /// A constraint of a table.
    Constraint(QualifiedName, String),
    /// A constraint of a domain.
    DomainConstraint(QualifiedName, String),
    /// A policy of a table.
    Policy(QualifiedName, String),
    /// A type, which must be a domain if it is called one.
    Type { domain: bool, name: QualifiedName },
    /// An extension.
    Extension(String),
    /// A dictionary or configuration of text search.
    Search(SearchKind, Vec<String>),
    /// A schema.
    Schema(String),
    /// A database.
    Database(String),
    /// A role.
    Role(String),
    /// Extended statistics.
    Statistics(QualifiedName),
    /// An operator, an operator class or family, a collation or a cast.
    Operator { kind: crate::OperatorKind, schema: Oid, oid: Oid },
}

/// CREATE VIEW, and the query of a materialized view.
#[derive(Clone, Debug)]
pub struct CreateView {
    /// Its name.
    pub name: QualifiedName,
    /// Names of all columns.
    pub columns: Vec<String>,
    /// Collations of those that have another one than their type.
    pub collations: Vec<(ColumnId, String)>,
    /// The query.
    pub query: Box<Query>,
    /// The query as SQL text.
    pub text: String,
    /// What the names in it mean.
    pub names: QueryNames,
    /// Relations that it reads.
    pub depends_on: Vec<Oid>,
    /// OR REPLACE.
    pub or_replace: bool,
    /// It is temporary because it reads something that is.
    pub becomes_temporary: bool,
    /// WITH CHECK OPTION.
    pub check_option: Option<CheckOption>,
    /// WITH (security_barrier).
    pub security_barrier: Option<bool>,
    /// WITH (security_invoker).
    pub security_invoker: Option<bool>,
    /// Names of the options in the order in which they are given.
    pub option_order: Vec<String>,
}

/// What ALTER INDEX changes.
#[derive(Clone, Debug)]
pub enum IndexChange {
    /// SET and RESET of storage parameters; without a value they are set back.
    Options(Vec<(String, Option<String>)>),
    /// ALTER COLUMN … SET STATISTICS, with the column's number.
    Statistics { column: u16, target: i32 },
    /// SET or RESET of a column's parameters, which no index has.
    ColumnOptions { set: bool },
}

/// What ALTER VIEW changes.
#[derive(Clone, Debug)]
pub enum ViewChange {
    /// SET (check_option) and RESET.
    CheckOption(Option<CheckOption>),
    /// SET (security_barrier) and RESET.
    SecurityBarrier(Option<bool>),
    /// SET (security_invoker) and RESET.
    SecurityInvoker(Option<bool>),
    /// Several of these.
    Several(Vec<ViewChange>),
    /// ALTER COLUMN … SET / DROP DEFAULT, as SQL text.
    Default {
        /// The column.
        column: String,
        /// Its new default.
        default: Option<String>,
    },
    /// RENAME COLUMN.
    RenameColumn {
        /// Its name.
        name: String,
        /// Its new name.
        new_name: String,
    },
    /// OWNER TO.
    Owner(RoleName),
}

/// CREATE TABLE.
#[derive(Clone, Debug)]
pub struct CreateTable {
    /// STORAGE and COMPRESSION, by column.
    pub column_changes: Vec<(String, ColumnChange)>,
    /// Its name.
    pub name: QualifiedName,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// Columns in order.
    pub columns: Vec<ColumnDefinition>,
    /// Table constraints, and those of columns, in order of appearance.
    pub constraints: Vec<ConstraintDefinition>,
    /// Indexes beside those of constraints, copied by LIKE.
    pub indexes: Vec<CreateIndex>,
    /// Extended statistics, copied by LIKE.
    pub statistics: Vec<StatisticsChange>,
    /// Comments that LIKE has copied.
    pub comments: Vec<(TablePart, String)>,
    /// WITH (shards = …) and the like.
    pub sharding: ShardingOptions,
    /// WITH (replicas_in = …, leader_in = …).
    pub placement: catalog::Placement,
    /// WITH (replication_factor = …); 0 is the cluster's.
    pub replication_factor: u32,
    /// What a commit does to a temporary table.
    pub on_commit: OnCommit,
    /// Parents and partitions.
    pub family: FamilyDefinition,
    /// UNLOGGED and storage parameters.
    pub tuning: TableTuning,
}

/// The options that say how a table's rows are spread.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardingOptions {
    /// `shards = …`.
    pub shards: Option<u16>,
    /// `shard_by = 'hash'`: true; `'range'`: false.
    pub by_hash: Option<bool>,
    /// `shard_key = 'a, b'`.
    pub key: Vec<String>,
    /// `colocate_with = 'table'`.
    pub colocate_with: Option<QualifiedName>,
}

impl ColumnDefinition {
    /// A column of a type and nothing else.
    pub fn plain(name: String, sql_type: SqlType) -> Self {
        let (default, identity, generated, comment, tuning) = Default::default();
        Self { name, sql_type, serial: false, not_null: false, default, identity, generated, comment, tuning }
    }
}

/// A position in one of the lists of a [`CreateTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TablePart {
    /// A constraint stands for its index, if it has one.
    Constraint(usize),
    Index(usize),
    Statistics(usize),
}

impl CreateTable {
    pub fn comment_on(&self, part: TablePart) -> Option<&str> {
        self.comments.iter().find(|(known, _)| *known == part).map(|(_, text)| text.as_str())
    }

    /// A table of these columns and nothing else.
    pub fn of_columns(name: QualifiedName, columns: Vec<ColumnDefinition>) -> Self {
        Self {
            name,
            if_not_exists: false,
            columns,
            constraints: Vec::new(),
            indexes: Vec::new(),
            statistics: Vec::new(),
            comments: Vec::new(),
            sharding: ShardingOptions::default(),
            placement: catalog::Placement::default(),
            replication_factor: 0,
            on_commit: OnCommit::PreserveRows,
            family: FamilyDefinition::default(),
            column_changes: Vec::new(),
            tuning: TableTuning::default(),
        }
    }
}

/// ON COMMIT of a temporary table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnCommit {
    /// PRESERVE ROWS.
    #[default]
    PreserveRows,
    /// DELETE ROWS.
    DeleteRows,
    /// DROP.
    Drop,
}

/// A column of CREATE TABLE or ADD COLUMN.
#[derive(Clone, Debug)]
pub struct ColumnDefinition {
    /// Its name.
    pub name: String,
    /// Its type.
    pub sql_type: SqlType,
    /// smallserial, serial, bigserial: a sequence is created and owned.
    pub serial: bool,
    /// NOT NULL.
    pub not_null: bool,
    /// DEFAULT as SQL text, already checked to bind and convert to the type.
    pub default: Option<String>,
    /// Identity with its sequence options.
    pub identity: Option<(Identity, SequenceOptions)>,
    /// GENERATED ALWAYS AS (…) STORED as SQL text.
    pub generated: Option<String>,
    /// A comment that LIKE copies.
    pub comment: Option<String>,
    /// COLLATE, and what LIKE copies of how it is stored.
    pub tuning: ColumnTuning,
}

/// A constraint of CREATE TABLE or ADD CONSTRAINT. The name is made as PostgreSQL makes it when absent.
#[derive(Clone, Debug)]
pub struct ConstraintDefinition {
    /// CONSTRAINT name.
    pub name: Option<String>,
    /// What it demands.
    pub kind: ConstraintDefinitionKind,
    /// NOT VALID.
    pub not_valid: bool,
    pub not_enforced: bool,
    /// NO INHERIT.
    pub no_inherit: bool,
    /// When a key is checked; foreign keys have their own.
    pub deferrable: Deferrable,
}

/// What a constraint of CREATE TABLE or ADD CONSTRAINT demands.
#[derive(Clone, Debug)]
pub enum ConstraintDefinitionKind {
    /// PRIMARY KEY (columns) INCLUDE (columns).
    PrimaryKey { columns: Vec<String>, include: Vec<String> },
    /// PRIMARY KEY / UNIQUE USING INDEX.
    UsingIndex { primary: bool, index: String },
    /// UNIQUE (columns) INCLUDE (columns).
    Unique { columns: Vec<String>, nulls_not_distinct: bool, include: Vec<String> },
    /// CHECK (expression as SQL text).
    Check { expression: String },
    /// NOT NULL on a column that is known to have no NULLs.
    NotNull { column: String },
    /// EXCLUDE: no two rows for which all operators hold between the values of the index's keys.
    Exclude {
        /// The index that keeps it.
        index: Box<CreateIndex>,
        /// The operator of each key.
        operators: Vec<String>,
        temporal: Option<catalog::TemporalKey>,
    },
    /// FOREIGN KEY. Empty `referenced` stands for the primary key.
    ForeignKey {
        columns: Vec<String>,
        table: QualifiedName,
        referenced: Vec<String>,
        on_delete: ReferentialAction,
        on_update: ReferentialAction,
        deferrable: Deferrable,
        match_full: bool,
        /// Columns that SET NULL and SET DEFAULT change, if not all.
        set_columns: Vec<String>,
    },
}

/// What ALTER CONSTRAINT names.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConstraintChange {
    pub deferrable: Option<Deferrable>,
    pub enforced: Option<bool>,
}

/// One action of ALTER TABLE.
#[derive(Clone, Debug)]
pub enum AlterTable {
    /// ADD COLUMN.
    AddColumn { column: Box<ColumnDefinition>, constraints: Vec<ConstraintDefinition>, if_not_exists: bool },
    /// DROP COLUMN.
    DropColumn { name: String, if_exists: bool, cascade: bool },
    /// RENAME COLUMN.
    RenameColumn { name: String, new_name: String },
    /// RENAME CONSTRAINT.
    RenameConstraint { name: String, new_name: String },
    /// ADD constraint.
    AddConstraint(ConstraintDefinition),
    /// DROP CONSTRAINT.
    DropConstraint { name: String, if_exists: bool, cascade: bool },
    /// VALIDATE CONSTRAINT.
    ValidateConstraint { name: String },
    /// ALTER CONSTRAINT.
    AlterConstraint { name: String, change: ConstraintChange },
    /// ALTER COLUMN SET DEFAULT (None: DROP DEFAULT).
    SetDefault { name: String, default: Option<String> },
    /// ALTER COLUMN SET / DROP NOT NULL.
    SetNotNull { name: String, not_null: bool },
    /// ALTER COLUMN TYPE … [COLLATE …] [USING …].
    SetType { name: String, sql_type: SqlType, collation: Option<String>, using: Option<Using> },
    /// OWNER TO.
    OwnerTo(RoleName),
    /// CLUSTER ON, or SET WITHOUT CLUSTER.
    ClusterOn(Option<String>),
    /// SET (replication_factor = …); 0 is the cluster's, as after RESET.
    ReplicationFactor(u32),
    /// Sets options of the placement rule, and resets those without a value.
    Placement { options: Vec<(String, Option<String>)> },
    /// SET (shards = …) and the like.
    Reshard(ShardingOptions),
    /// SPLIT AT VALUES, with the text of each value.
    SplitAt(Vec<Vec<String>>),
    /// The sharding that a dump has in a comment among a column's options.
    RestoreSharding(catalog::sharding_hint::ShardingHint),
    /// ADD GENERATED, SET GENERATED, RESTART, DROP IDENTITY.
    Identity { name: String, change: IdentityChange },
    /// ATTACH PARTITION.
    AttachPartition { partition: QualifiedName, bound: BoundDefinition },
    /// DETACH PARTITION.
    DetachPartition { partition: QualifiedName, mode: Detach },
    /// ALTER COLUMN … DROP EXPRESSION: the values stay.
    DropExpression { name: String, if_exists: bool },
    /// SET EXPRESSION.
    SetExpression { name: String, text: String },
    /// SET LOGGED / UNLOGGED.
    SetUnlogged(bool),
    /// REPLICA IDENTITY.
    ReplicaIdentity(IdentityChoice),
    /// SET / RESET of a storage parameter.
    SetOption { name: String, value: Option<String> },
    /// How a column is stored and planned.
    TuneColumn { name: String, change: ColumnChange },
    /// INHERIT (or NO INHERIT) a parent.
    Inherit { parent: QualifiedName, no: bool },
    /// OF a composite type; `None` is NOT OF.
    OfType(Option<Oid>),
}

/// What values of another type are made of.
#[derive(Clone, Debug)]
pub struct Using {
    /// The expression as SQL text.
    pub text: String,
    /// What it may call the table by, also where it is carried on to children.
    pub table: String,
}

/// What REPLICA IDENTITY is to be.
#[derive(Clone, Debug)]
pub enum IdentityChoice {
    /// The primary key.
    Default,
    /// Nothing.
    Nothing,
    /// All columns.
    Full,
    /// USING INDEX.
    Index(String),
}

/// A change of how a column is stored and planned.
#[derive(Clone, Debug)]
pub enum ColumnChange {
    /// SET STATISTICS.
    Statistics(i32),
    /// SET STORAGE, as it was written.
    Storage(String),
    /// SET COMPRESSION, as it was written.
    Compression(String),
    /// SET / RESET of a parameter.
    Option { name: String, value: Option<String> },
}

/// What becomes of a column's identity.
#[derive(Clone, Debug)]
pub enum IdentityChange {
    /// ADD GENERATED … AS IDENTITY.
    Add { identity: Identity, options: SequenceOptions },
    /// SET GENERATED, and options of the sequence.
    Alter { identity: Option<Identity>, options: SequenceOptions },
    /// DROP IDENTITY.
    Drop { if_exists: bool },
}

/// CREATE INDEX.
#[derive(Clone, Debug)]
pub struct CreateIndex {
    /// Its name; made as PostgreSQL makes it when absent.
    pub name: Option<String>,
    /// The table.
    pub table: QualifiedName,
    /// USING.
    pub method: IndexMethod,
    /// Its keys.
    pub keys: Vec<IndexKey>,
    /// INCLUDE.
    pub include: Vec<String>,
    /// WITH: storage parameters.
    pub options: Vec<(String, String)>,
    /// CONCURRENTLY.
    pub concurrently: bool,
    /// UNIQUE.
    pub unique: bool,
    /// NULLS NOT DISTINCT.
    pub nulls_not_distinct: bool,
    /// IF NOT EXISTS.
    pub if_not_exists: bool,
    /// WHERE as SQL text.
    pub predicate: Option<String>,
    /// ON ONLY: not on the partitions that there are.
    pub only: bool,
}

/// A key of an index.
#[derive(Clone, Debug)]
pub struct IndexKey {
    /// The column, or the expression.
    pub what: IndexedValue,
    /// COLLATE.
    pub collation: Option<String>,
    /// The operator class.
    pub operator_class: Option<String>,
    /// Parameters of the class.
    pub class_options: Vec<(String, String)>,
    /// DESC.
    pub descending: bool,
    /// NULLS FIRST.
    pub nulls_first: bool,
}

/// What an index has a key of.
#[derive(Clone, Debug)]
pub enum IndexedValue {
    /// A column by name.
    Column(String),
    /// An expression over the row: its text, and what it is called.
    Expression {
        /// SQL text.
        text: String,
        /// The function's name, or `expr`.
        name: String,
    },
}

/// Options of CREATE / ALTER SEQUENCE; `None` keeps the default or present value.
#[derive(Clone, Debug, Default)]
pub struct SequenceOptions {
    /// AS type.
    pub sql_type: Option<Oid>,
    /// START.
    pub start: Option<i64>,
    /// RESTART; `Some(None)` without a value.
    pub restart: Option<Option<i64>>,
    /// INCREMENT.
    pub increment: Option<i64>,
    /// MINVALUE; `Some(None)` is NO MINVALUE.
    pub min: Option<Option<i64>>,
    /// MAXVALUE; `Some(None)` is NO MAXVALUE.
    pub max: Option<Option<i64>>,
    /// CACHE.
    pub cache: Option<i64>,
    /// CYCLE.
    pub cycle: Option<bool>,
    /// OWNED BY table.column; `Some(None)` is NONE.
    pub owned_by: Option<Option<(QualifiedName, String)>>,
    /// SEQUENCE NAME, which dumps say of identity columns. The schema is the table's.
    pub name: Option<String>,
    /// UNLOGGED and SET UNLOGGED: true; SET LOGGED: false.
    pub unlogged: Option<bool>,
}

/// Options of CREATE / ALTER ROLE.
#[derive(Clone, Debug, Default)]
pub struct RoleOptions {
    /// LOGIN / NOLOGIN.
    pub login: Option<bool>,
    /// SUPERUSER / NOSUPERUSER.
    pub superuser: Option<bool>,
    /// CREATEROLE / NOCREATEROLE.
    pub create_role: Option<bool>,
    /// CREATEDB / NOCREATEDB.
    pub create_db: Option<bool>,
    /// PASSWORD in clear text or as a SCRAM verifier; `Some(None)` is PASSWORD NULL.
    pub password: Option<Option<String>>,
    /// INHERIT / NOINHERIT.
    pub inherit: Option<bool>,
    /// REPLICATION / NOREPLICATION.
    pub replication: Option<bool>,
    /// BYPASSRLS / NOBYPASSRLS.
    pub bypass_rls: Option<bool>,
    /// CONNECTION LIMIT; -1 is none.
    pub connection_limit: Option<i64>,
    /// VALID UNTIL, as text.
    pub valid_until: Option<String>,
    /// IN ROLE: what a new role is a member of.
    pub in_roles: Option<Vec<RoleName>>,
    /// ROLE: members of a new role.
    pub members: Option<Vec<RoleName>>,
    /// ADMIN: members of a new role, with the admin option.
    pub admins: Option<Vec<RoleName>>,
}
