//! Catalog descriptors: what the database knows of schemas, tables, indexes, views and sequences.
//!
//! Descriptors are stored as rows of a system range (see `catalog_store`) in a versioned
//! encoding and shared as `Arc`s in immutable catalog snapshots. A name in a descriptor is already
//! folded as PostgreSQL does. Expressions (defaults, checks) are kept as SQL text and bound on use.

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType, textsearch::SearchObjects};

use crate::{
    CastDescriptor, CollationDescriptor, ConstraintDescriptor, ConstraintKind, Deferrable, ExtensionDescriptor,
    IndexDescriptor, MaterializedQuery, OperatorClassDescriptor, OperatorDescriptor, OperatorFamilyDescriptor,
    RuleDescriptor, TableStatistics, TriggerDescriptor, ViewDescriptor,
    partition::{Family, Inheritance},
    rights::{Acl, DefaultAcl, Membership, SystemObject},
    sharding_hint::PendingSharding,
    tuning::{ColumnTuning, TableTuning},
};

/// A column's number within its table (`attnum`): from 1, never reused after a drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ColumnId(pub u16);

impl ColumnId {
    /// What the column is called once it is dropped.
    pub fn dropped_name(self) -> String {
        format!("........pg.dropped.{}........", self.0)
    }
}

/// An index's number within its table: the primary key is 1, never reused after a drop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IndexId(pub u32);

/// A database.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DatabaseDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// ALLOW_CONNECTIONS.
    #[serde(default)]
    pub allow_connections: Option<bool>,
    /// IS_TEMPLATE.
    #[serde(default)]
    pub is_template: Option<bool>,
    /// Parameters that its sessions begin with (ALTER DATABASE … SET).
    #[serde(default)]
    pub settings: Vec<(String, String)>,
    /// Who may do what; `None` is its kind's default.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// ALTER DEFAULT PRIVILEGES without a schema.
    #[serde(default)]
    pub default_acls: Vec<DefaultAcl>,
    /// Who may use languages, of those that are not for everybody as they were at first.
    #[serde(default)]
    pub languages: Vec<(Oid, Acl)>,
    /// Who may use tables and functions of the system, of those whose lists are not as at first.
    #[serde(default)]
    pub system_acls: Vec<(SystemObject, Acl)>,
    /// LC_COLLATE and LC_CTYPE, where they were named.
    #[serde(default)]
    pub collate: Option<String>,
    #[serde(default)]
    pub ctype: Option<String>,
    /// ICU_LOCALE, which then orders text instead.
    #[serde(default)]
    pub icu_locale: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub publications: Vec<crate::PublicationDescriptor>,
    /// Set on a restored database, whose objects have OIDs from another cluster: no new object gets one below this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_free_id: Option<u32>,
    /// Set for good by its first slot that reads journals. Until then a table may be published without having one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_had_slot: bool,
    /// The id of each of its slots that send all tables. While there is one, every table counts as published.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub all_tables_slots: Vec<u64>,
    /// CONNECTION LIMIT; `None` is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_limit: Option<u32>,
}

impl DatabaseDescriptor {
    /// A database without anything special.
    pub fn new(oid: Oid, name: String, owner: Oid) -> Self {
        Self {
            oid,
            name,
            owner,
            collate: None,
            icu_locale: None,
            publications: Vec::new(),
            first_free_id: None,
            has_had_slot: false,
            all_tables_slots: Vec::new(),
            connection_limit: None,
            ctype: None,
            allow_connections: None,
            is_template: None,
            settings: Vec::new(),
            acl: None,
            default_acls: Vec::new(),
            languages: Vec::new(),
            system_acls: Vec::new(),
        }
    }

    /// Whether sessions may begin in it.
    pub fn allows_connections(&self) -> bool {
        self.allow_connections.unwrap_or(self.name != "template0")
    }

    /// Whether anybody may copy it.
    pub fn is_template(&self) -> bool {
        self.is_template.unwrap_or(matches!(self.name.as_str(), "template0" | "template1"))
    }
}

/// A schema.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SchemaDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Who may do what; `None` is its kind's default.
    #[serde(default = "Acl::unknown")]
    pub acl: Option<Acl>,
    /// ALTER DEFAULT PRIVILEGES IN SCHEMA.
    #[serde(default)]
    pub default_acls: Vec<DefaultAcl>,
    /// CREATE OPERATOR.
    #[serde(default)]
    pub operators: Vec<OperatorDescriptor>,
    /// CREATE OPERATOR CLASS.
    #[serde(default)]
    pub operator_classes: Vec<OperatorClassDescriptor>,
    /// Families of such classes.
    #[serde(default)]
    pub operator_families: Vec<OperatorFamilyDescriptor>,
    /// CREATE CAST: those whose functions, or else whose types, it has.
    #[serde(default)]
    pub casts: Vec<CastDescriptor>,
    /// CREATE COLLATION.
    #[serde(default)]
    pub collations: Vec<CollationDescriptor>,
    /// CREATE EXTENSION.
    #[serde(default)]
    pub extensions: Vec<ExtensionDescriptor>,
    /// Dictionaries and configurations of text search.
    #[serde(default)]
    pub text_search: SearchObjects,
}

impl SchemaDescriptor {
    /// A schema on which nothing is granted.
    pub fn new(oid: Oid, name: impl Into<String>, owner: Oid) -> Self {
        Self {
            oid,
            name: name.into(),
            owner,
            acl: None,
            default_acls: Vec::new(),
            operators: Vec::new(),
            operator_classes: Vec::new(),
            operator_families: Vec::new(),
            casts: Vec::new(),
            collations: Vec::new(),
            extensions: Vec::new(),
            text_search: SearchObjects::default(),
        }
    }
}

/// A role.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoleDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// May log in.
    pub login: bool,
    /// Skips permission checks.
    pub superuser: bool,
    /// May create roles.
    pub create_role: bool,
    /// May create databases.
    pub create_db: bool,
    /// The SCRAM-SHA-256 verifier in PostgreSQL's `rolpassword` form.
    pub password: Option<String>,
    /// Has the privileges of the roles it is a member of.
    #[serde(default = "yes")]
    pub inherit: bool,
    /// REPLICATION.
    #[serde(default)]
    pub replication: bool,
    /// BYPASSRLS.
    #[serde(default)]
    pub bypass_rls: bool,
    /// CONNECTION LIMIT; `None` is no limit.
    #[serde(default)]
    pub connection_limit: Option<u32>,
    /// VALID UNTIL: when its password expires, in microseconds since 1970; `i64::MAX` is infinity.
    #[serde(default)]
    pub valid_until: Option<i64>,
    /// Roles that it is a member of.
    #[serde(default)]
    pub member_of: Vec<Membership>,
    /// ALTER ROLE … SET: parameters with their values, for one database or (0) for all.
    #[serde(default)]
    pub settings: Vec<(Oid, String, String)>,
}

fn yes() -> bool {
    true
}

impl RoleDescriptor {
    /// A role that may do nothing yet.
    pub fn new(oid: Oid, name: impl Into<String>) -> Self {
        Self {
            oid,
            name: name.into(),
            login: false,
            superuser: false,
            create_role: false,
            create_db: false,
            password: None,
            inherit: true,
            replication: false,
            bypass_rls: false,
            connection_limit: None,
            valid_until: None,
            member_of: Vec::new(),
            settings: Vec::new(),
        }
    }
}

/// Who may do what with a table or view.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RelationAccess {
    /// Privileges on all of it; `None` is its kind's default.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// Privileges on single columns, by `attnum`.
    #[serde(default)]
    pub columns: Vec<(u16, Acl)>,
    /// Which rows may be seen and written.
    #[serde(default)]
    pub rows: RowSecurity,
}

/// Row-level security of a table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RowSecurity {
    /// ENABLE ROW LEVEL SECURITY.
    pub enabled: bool,
    /// FORCE ROW LEVEL SECURITY: for its owner, too.
    pub forced: bool,
    /// Its policies, ordered by name.
    pub policies: Vec<PolicyDescriptor>,
}

/// A policy: which rows some roles may see and write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PolicyDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name, unique within the table.
    pub name: String,
    /// PERMISSIVE, not RESTRICTIVE.
    pub permissive: bool,
    /// For which statements.
    pub command: PolicyCommand,
    /// For whom; 0 is everybody.
    pub roles: Vec<Oid>,
    /// USING as SQL text: which rows there are.
    pub using: Option<String>,
    /// WITH CHECK as SQL text: which rows may be written.
    pub check: Option<String>,
    /// Relations and routines that both use.
    #[serde(default)]
    pub depends_on: Vec<Oid>,
    /// What the names in USING mean; `None` if it was stored below cluster version 4, and nothing was renamed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub using_names: Option<crate::QueryNames>,
    /// The same for WITH CHECK, which may have been written at another time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_names: Option<crate::QueryNames>,
}

impl PolicyDescriptor {
    /// USING.
    pub fn using_text(&self) -> Option<crate::StoredText<'_>> {
        Some(crate::StoredText { text: self.using.as_deref()?, names: self.using_names.as_ref() })
    }

    /// WITH CHECK.
    pub fn check_text(&self) -> Option<crate::StoredText<'_>> {
        Some(crate::StoredText { text: self.check.as_deref()?, names: self.check_names.as_ref() })
    }
}

/// Statements that a policy is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyCommand {
    /// ALL.
    All,
    /// SELECT.
    Select,
    /// INSERT.
    Insert,
    /// UPDATE.
    Update,
    /// DELETE.
    Delete,
}

/// How a column's values are made when an INSERT gives none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Identity {
    /// GENERATED ALWAYS AS IDENTITY
    Always,
    /// GENERATED BY DEFAULT AS IDENTITY
    ByDefault,
}

/// A column.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ColumnDescriptor {
    /// `attnum`.
    pub id: ColumnId,
    /// Its name.
    pub name: String,
    /// Its type.
    pub sql_type: SqlType,
    /// NULL is refused.
    pub not_null: bool,
    /// The DEFAULT as SQL text; for serial and identity columns `nextval('…'::regclass)`.
    pub default: Option<String>,
    /// Set on identity columns.
    pub identity: Option<Identity>,
    /// The value of rows written before the column was added, in the type's text form.
    /// A row without the column reads as this, or NULL.
    pub missing: Option<String>,
    /// GENERATED ALWAYS AS (…) STORED, as SQL text.
    #[serde(default)]
    pub generated: Option<String>,
    /// COMMENT ON COLUMN.
    #[serde(default)]
    pub comment: Option<String>,
    /// Parents that have it too.
    #[serde(default)]
    pub inheritance: Inheritance,
    /// How PostgreSQL is to store and plan it.
    #[serde(default)]
    pub tuning: ColumnTuning,
}

/// How a table's rows are spread over shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sharding {
    /// By key range; starts in the shard that covers it (`shards = 1`) or pre-split.
    Range {
        /// Shards at creation.
        shards: u16,
    },
    /// By a hash of some columns, in the slots of a colocation group.
    Hash {
        /// Shards at creation.
        shards: u16,
        /// Hashed columns: a prefix or all of the primary key; none for the hidden row id.
        columns: Vec<ColumnId>,
        /// Where the rows are.
        group: ColocationGroup,
    },
}

/// A part of the key space for tables whose rows are kept together by a hash: those with the same hash are in one slot, and a slot
/// is in one shard unless it has outgrown that. Tables with equal ids share their shards; only those with equal groups are colocated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ColocationGroup {
    /// Below 2³¹, given out together with storage ids.
    pub id: u32,
    /// Equal parts of the hash space; part of every key, so they stay as they are.
    pub slots: u16,
    /// Tells apart the sets of colocated tables: 0 for that which the shards were made for, and random for each later one.
    #[serde(default)]
    pub colocation: u64,
}

/// The storage id that no table has.
pub(crate) const VIEW_STORAGE: u32 = 0;

/// A table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TableDescriptor {
    /// OID of the relation; stable over renames and TRUNCATE.
    pub oid: Oid,
    /// First part of every key. TRUNCATE gives the table a new one. Unique across the cluster.
    pub storage_id: u32,
    /// Grows with each change of the descriptor.
    pub version: u64,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Live columns in order.
    pub columns: Vec<ColumnDescriptor>,
    /// The next `ColumnId`.
    pub next_column: u16,
    /// Index 1 first. A table without a primary key has an index 1 without columns: its key is a hidden
    /// row id (int8, unique, ascending for one session).
    pub indexes: Vec<IndexDescriptor>,
    /// A lower bound for the next `IndexId`. It is rolled back with the descriptor, so the id itself comes from elsewhere.
    pub next_index: u32,
    /// PRIMARY KEY, UNIQUE, CHECK, FOREIGN KEY.
    pub constraints: Vec<ConstraintDescriptor>,
    /// OIDs of tables with a foreign key to this one.
    pub referenced_by: Vec<Oid>,
    /// Set on materialized views.
    #[serde(default)]
    pub materialized: Option<Box<MaterializedQuery>>,
    /// How rows are spread.
    pub sharding: Sharding,
    /// Replicas that its shards are to have; 0 is the cluster's number.
    #[serde(default)]
    pub replication_factor: u32,
    /// Where they are to be.
    #[serde(default, skip_serializing_if = "crate::Placement::is_anywhere")]
    pub placement: crate::Placement,
    /// Set on a table whose dump has said more about its sharding than could be settled at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_sharding: Option<PendingSharding>,
    /// Last ANALYZE.
    pub statistics: Option<TableStatistics>,
    /// COMMENT ON TABLE.
    #[serde(default)]
    pub comment: Option<String>,
    /// Its parents and children.
    #[serde(default)]
    pub family: Family,
    /// How PostgreSQL is to store it.
    #[serde(default)]
    pub tuning: TableTuning,
    /// Who may do what.
    #[serde(default)]
    pub access: RelationAccess,
    /// Its triggers in the order of their names, in which they fire.
    #[serde(default)]
    pub triggers: Vec<TriggerDescriptor>,
    /// Its rules in the order of their names, in which they apply.
    #[serde(default)]
    pub rules: Vec<RuleDescriptor>,
    /// Foreign keys, its own and those to it, that DISABLE TRIGGER ALL has switched off for changes of its rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled_foreign_keys: Vec<Oid>,
    /// The storage id that the last TRUNCATE has replaced. By it a feed without journals tells a TRUNCATE from a rewrite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub truncated_storage: Option<u32>,
    /// Its writers record their changes for the change feed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub journaled: bool,
    /// The column lists and row filters that publications have for it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published_parts: Vec<crate::publication::PublishedPart>,
}

/// A comment on an object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CommentDescriptor {
    /// Its own OID.
    pub oid: Oid,
    /// `classoid`: the catalog that the object is in.
    pub class: Oid,
    /// OID of the object.
    pub object: Oid,
    /// Number of the column, 0 for the object itself.
    pub column: i32,
    /// What it says.
    pub text: String,
}

/// Extended statistics (CREATE STATISTICS). What ANALYZE finds for them is among the table's statistics.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatisticsDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// The table.
    pub table: Oid,
    /// Columns.
    pub columns: Vec<ColumnId>,
    /// Expressions as SQL text.
    pub expressions: Vec<String>,
    /// `stxkind`: d, f, m and e.
    pub kinds: String,
    /// ALTER STATISTICS … SET STATISTICS; -1 is the default.
    pub target: i32,
}

/// A sequence. Its position is a row of its own, changed outside transactions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SequenceDescriptor {
    /// OID of the relation.
    pub oid: Oid,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Type of its values: int2, int4 or int8.
    pub sql_type: Oid,
    /// START.
    pub start: i64,
    /// INCREMENT, not zero.
    pub increment: i64,
    /// MINVALUE.
    pub min: i64,
    /// MAXVALUE.
    pub max: i64,
    /// CACHE.
    pub cache: i64,
    /// CYCLE.
    pub cycle: bool,
    /// Table and column that own it (serial, identity, OWNED BY): dropped with them.
    pub owned_by: Option<(Oid, ColumnId)>,
    /// Who may do what; `None` is its kind's default.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// UNLOGGED; `None` is what its owner's table says.
    #[serde(default)]
    pub unlogged: Option<bool>,
}

impl ColumnDescriptor {
    /// A column that takes any value of its type.
    pub fn new(id: ColumnId, name: impl Into<String>, sql_type: SqlType) -> Self {
        let (default, identity, missing, generated, comment, inheritance, tuning) = Default::default();
        let (name, not_null) = (name.into(), false);
        Self { id, name, sql_type, not_null, default, identity, missing, generated, comment, inheritance, tuning }
    }
}

impl TableDescriptor {
    /// A table without a key or anything else that is special, whose storage has the number of the table.
    pub fn new(oid: Oid, schema: Oid, name: impl Into<String>, owner: Oid, columns: Vec<ColumnDescriptor>) -> Self {
        let row_ids = IndexDescriptor {
            unique: true,
            ..IndexDescriptor::new(IndexId(1), Oid::INVALID, String::new(), Vec::new())
        };
        Self {
            oid,
            storage_id: oid.0,
            version: 0,
            schema,
            name: name.into(),
            owner,
            next_column: columns.iter().map(|column| column.id.0).max().unwrap_or_default() + 1,
            columns,
            indexes: vec![row_ids],
            next_index: 2,
            constraints: Vec::new(),
            referenced_by: Vec::new(),
            materialized: None,
            sharding: Sharding::Range { shards: 1 },
            replication_factor: 0,
            disabled_foreign_keys: Vec::new(),
            truncated_storage: None,
            journaled: false,
            published_parts: Vec::new(),
            placement: crate::Placement::default(),
            pending_sharding: None,
            statistics: None,
            comment: None,
            family: Family::default(),
            tuning: TableTuning::default(),
            access: RelationAccess::default(),
            triggers: Vec::new(),
            rules: Vec::new(),
        }
    }

    /// Whether it only [stands for](ViewDescriptor::as_table) a view.
    pub fn is_view(&self) -> bool {
        self.storage_id == VIEW_STORAGE
    }

    /// `relfilenode`: a new number whenever the rows are written anew. A partitioned table has none.
    pub fn file(&self) -> Option<Oid> {
        (!self.family.is_partitioned()).then_some(Oid(self.storage_id))
    }

    /// Index 1, which holds the rows.
    pub fn primary(&self) -> &IndexDescriptor {
        &self.indexes[0]
    }

    /// Whether rows are keyed by a hidden row id.
    pub fn has_hidden_row_id(&self) -> bool {
        self.primary().columns.is_empty()
    }

    /// The live column with this number.
    pub fn column(&self, id: ColumnId) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|column| column.id == id)
    }

    /// Position of the live column with this number.
    pub fn position(&self, id: ColumnId) -> Option<usize> {
        self.columns.iter().position(|column| column.id == id)
    }

    /// Position of the live column with this name.
    pub fn position_by_name(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    /// Whether it may be read: a materialized view only once it has been filled.
    pub fn is_populated(&self) -> bool {
        self.materialized.as_ref().is_none_or(|query| query.populated)
    }

    /// A materialized view as the view that it would be.
    pub fn as_view(&self) -> Option<ViewDescriptor> {
        let query = self.materialized.as_deref()?;
        Some(ViewDescriptor {
            oid: self.oid,
            schema: self.schema,
            name: self.name.clone(),
            owner: self.owner,
            columns: self.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect(),
            query: query.text.clone(),
            depends_on: query.depends_on.clone(),
            access: self.access.clone(),
            names: query.names.clone(),
            check_option: None,
            security_barrier: None,
            security_invoker: None,
            option_order: Vec::new(),
            defaults: Vec::new(),
            collations: self
                .columns
                .iter()
                .filter_map(|column| Some((column.id, column.tuning.collation.clone()?)))
                .collect(),
            triggers: Vec::new(),
            rules: Vec::new(),
        })
    }

    /// The primary key.
    pub fn primary_key(&self) -> Option<&ConstraintDescriptor> {
        self.constraints.iter().find(|constraint| matches!(constraint.kind, ConstraintKind::PrimaryKey { .. }))
    }

    /// The index that keeps a constraint.
    pub fn index_of(&self, constraint: &ConstraintDescriptor) -> Option<&IndexDescriptor> {
        self.indexes.iter().find(|index| index.constraint == Some(constraint.oid))
    }

    /// When a constraint is checked.
    pub fn deferrable(&self, constraint: &ConstraintDescriptor) -> Deferrable {
        match &constraint.kind {
            ConstraintKind::ForeignKey { deferrable, .. } => *deferrable,
            _ => self.index_of(constraint).map_or(Deferrable::No, |index| index.deferrable),
        }
    }

    /// The parts that a foreign key to a partitioned table has, from the partitions above to those below.
    pub fn reference_parts(&self, key: Oid) -> Vec<Oid> {
        let mut found = vec![key];
        for part in self.constraints.iter().filter(|part| part.reference_part) {
            if part.parent.is_some_and(|above| found.contains(&above)) {
                found.push(part.oid);
            }
        }
        found.split_off(1)
    }

    /// The index with this number.
    pub fn index(&self, id: IndexId) -> Option<&IndexDescriptor> {
        self.indexes.iter().find(|index| index.id == id)
    }
}
