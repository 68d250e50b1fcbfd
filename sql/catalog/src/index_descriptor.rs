//! Indexes of tables.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType};

use crate::{ColumnId, Deferrable, IndexId, KeyCollation, StoredCodebook, TableDescriptor};

/// One key of an index with its order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexColumn {
    /// Which column; 0 for an expression.
    pub column: ColumnId,
    /// DESC.
    pub descending: bool,
    /// NULLS FIRST (PostgreSQL's default only for DESC).
    pub nulls_first: bool,
    /// What is indexed instead of a column.
    #[serde(default)]
    pub expression: Option<IndexExpression>,
    /// The operator class, where it is not the type's default one.
    #[serde(default)]
    pub operator_class: Option<String>,
    /// Parameters of the operator class, which then is named even if it is the default one.
    #[serde(default)]
    pub class_options: Vec<(String, String)>,
    /// The collation, where it is not the column's own.
    #[serde(default)]
    pub collation: Option<String>,
    /// Set if the entries are in a linguistic order, by that collation or the column's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sort_keys: Option<KeyCollation>,
}

/// An expression over a table's row that an index is made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexExpression {
    /// SQL text.
    pub text: String,
    /// Type of its values.
    pub sql_type: SqlType,
    /// What the index calls it.
    pub name: String,
}

/// How an index finds rows. Those in order, by hash and of vectors have an entry for each row, gin and some gist have one for each term;
/// the others are only known by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum IndexMethod {
    /// btree
    #[default]
    Btree,
    /// hash, kept in order like btree
    Hash,
    /// gin
    Gin,
    /// gist
    Gist,
    /// spgist
    Spgist,
    /// brin
    Brin,
    /// bloom, of the extension of that name
    Bloom,
    /// hnsw and ivfflat, of the extension vector. Both are inverted files, if they have a codebook.
    Hnsw,
    Ivfflat,
}

/// Whether an index can be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IndexState {
    /// Writers maintain it, readers do not use it yet.
    Building,
    /// Complete.
    Ready,
    /// Complete, but made after the snapshot of the transaction that has this descriptor, which cannot see its entries.
    #[serde(skip)]
    AfterSnapshot,
}

/// What is known of whether an index's entries are those of its rows. Binaries below cluster version 3 could build indexes that
/// differ, and nothing in the catalog tells which.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verification {
    /// Built below that version. Queries use it while it waits to be compared with the rows.
    #[default]
    Unverified,
    /// Restored from such an index, or found to differ. Queries do without it until it is compared again or rebuilt.
    Suspect,
    /// It differs, and the rows allow no rebuild. Queries do without it until REINDEX succeeds.
    Damaged,
    /// Built at that version or later, or compared since.
    Verified,
}

impl Verification {
    fn is_unverified(&self) -> bool {
        *self == Self::Unverified
    }
}

/// An index. Index 1 is the primary key (or the hidden row id) and holds the rows themselves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexDescriptor {
    /// Number within the table; part of every key.
    pub id: IndexId,
    /// OID of the index relation.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// Key columns in order.
    pub columns: Vec<IndexColumn>,
    /// At most one row for a key without NULLs.
    pub unique: bool,
    /// NULLS NOT DISTINCT.
    #[serde(default)]
    pub nulls_not_distinct: bool,
    /// Whether readers may use it.
    pub state: IndexState,
    /// OID of the constraint it stands for (PRIMARY KEY or UNIQUE).
    pub constraint: Option<Oid>,
    /// WHERE of a partial index, as SQL text.
    #[serde(default)]
    pub predicate: Option<String>,
    /// OID of the partitioned table's index that it is a part of.
    #[serde(default)]
    pub parent: Option<Oid>,
    /// USING.
    #[serde(default)]
    pub method: IndexMethod,
    /// Rows have entries for their terms. A gin or gist index from before there were such has none until REINDEX.
    #[serde(default)]
    pub inverted: bool,
    /// INCLUDE: columns that belong to the index and are no part of its key. Entries do not hold them.
    #[serde(default)]
    pub include: Vec<ColumnId>,
    /// WITH: storage parameters as they were given.
    #[serde(default)]
    pub options: Vec<(String, String)>,
    /// CLUSTER goes by it.
    #[serde(default)]
    pub clustered: bool,
    /// When a unique key is checked. An entry of one that may wait stands beside another row's with the same values until then.
    #[serde(default)]
    pub deferrable: Deferrable,
    /// The operator of each key, if it keeps an exclusion constraint. Then rows have entries in it, whatever its method.
    #[serde(default)]
    pub exclusion: Vec<Oid>,
    /// A number for its entries since they were written anew.
    #[serde(default)]
    pub rebuilt: Option<Oid>,
    /// SET STATISTICS of its expressions, by their numbers from 1.
    #[serde(default)]
    pub statistics: Vec<(u16, i16)>,
    /// Its entries lie with their rows whenever it begins with its table's shard key. Binaries of cluster version 1 know no such.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub colocated: bool,
    /// Has no meaning for index 1, which is the rows.
    #[serde(default, skip_serializing_if = "Verification::is_unverified")]
    pub verification: Verification,
    /// Rows have entries in the lists of this codebook. A vector index without one stores nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub codebook: Option<Arc<StoredCodebook>>,
}

impl IndexColumn {
    /// A column in an index, with its default class and collation.
    pub fn new(column: ColumnId, descending: bool, nulls_first: bool) -> Self {
        let (expression, operator_class, class_options, collation) = Default::default();
        Self { column, descending, nulls_first, expression, operator_class, class_options, collation, sort_keys: None }
    }

    /// Type of the key's values; `None` when the column is gone.
    pub fn sql_type(&self, table: &TableDescriptor) -> Option<SqlType> {
        match &self.expression {
            Some(expression) => Some(expression.sql_type),
            None => table.column(self.column).map(|column| column.sql_type),
        }
    }
}

impl IndexDescriptor {
    /// An index in order over some keys, ready and without anything special.
    pub fn new(id: IndexId, oid: Oid, name: String, columns: Vec<IndexColumn>) -> Self {
        Self {
            id,
            oid,
            name,
            columns,
            unique: false,
            nulls_not_distinct: false,
            state: IndexState::Ready,
            constraint: None,
            predicate: None,
            method: IndexMethod::Btree,
            inverted: false,
            include: Vec::new(),
            options: Vec::new(),
            clustered: false,
            parent: None,
            deferrable: Deferrable::No,
            exclusion: Vec::new(),
            rebuilt: None,
            statistics: Vec::new(),
            colocated: false,
            verification: Verification::Unverified,
            codebook: None,
        }
    }

    /// `relfilenode`: a new number whenever the entries are written anew.
    pub fn file(&self) -> Oid {
        self.rebuilt.unwrap_or(self.oid)
    }

    /// Whether it keeps an exclusion constraint.
    pub fn excludes(&self) -> bool {
        !self.exclusion.is_empty()
    }

    /// Whether there is never more than one row for a key, not even while a transaction runs.
    pub fn is_always_unique(&self) -> bool {
        self.unique && self.deferrable == Deferrable::No
    }

    /// Whether writers keep entries of any kind in it.
    pub fn is_stored(&self) -> bool {
        self.has_entries() || self.has_derived_keys() || self.excludes()
    }

    /// Whether its entries hold terms or codes in place of the values of its keys.
    pub fn has_derived_keys(&self) -> bool {
        self.inverted || self.codebook.is_some()
    }

    /// Whether rows have entries in it that are in the order of its keys.
    pub fn has_entries(&self) -> bool {
        matches!(self.method, IndexMethod::Btree | IndexMethod::Hash)
    }

    /// Whether queries may find rows by it.
    pub fn is_readable(&self) -> bool {
        self.state == IndexState::Ready && !matches!(self.verification, Verification::Suspect | Verification::Damaged)
    }

    /// Whether it has an entry for every row and readers may use it.
    pub fn is_whole(&self) -> bool {
        self.is_readable() && self.predicate.is_none() && self.has_entries()
    }

    /// Whether some of its keys are expressions.
    pub fn has_expressions(&self) -> bool {
        self.columns.iter().any(|column| column.expression.is_some())
    }
}

impl TableDescriptor {
    /// The complete secondary indexes whose entries are yet to be compared with the rows.
    pub fn unverified_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        let has_rows = !self.family.is_partitioned();
        self.indexes.iter().skip(1).filter(move |index| {
            let is_due = matches!(index.verification, Verification::Unverified | Verification::Suspect);
            has_rows && is_due && index.is_stored() && index.state == IndexState::Ready
        })
    }
}

impl IndexMethod {
    /// Name of the access method.
    pub fn name(self) -> &'static str {
        match self {
            Self::Btree => "btree",
            Self::Hash => "hash",
            Self::Gin => "gin",
            Self::Gist => "gist",
            Self::Spgist => "spgist",
            Self::Brin => "brin",
            Self::Bloom => "bloom",
            Self::Hnsw => "hnsw",
            Self::Ivfflat => "ivfflat",
        }
    }

    /// Those that an extension adds, each with its name.
    pub const OF_EXTENSIONS: [(Self, &str); 3] =
        [(Self::Bloom, "bloom"), (Self::Hnsw, "vector"), (Self::Ivfflat, "vector")];

    /// Every access method.
    pub fn all() -> impl Iterator<Item = Self> {
        let built_in = [Self::Btree, Self::Hash, Self::Gin, Self::Gist, Self::Spgist, Self::Brin];
        built_in.into_iter().chain(Self::OF_EXTENSIONS.map(|(method, _)| method))
    }

    /// The access method of this name.
    pub fn of_name(name: &str) -> Option<Self> {
        Self::all().find(|method| method.name() == name)
    }
}

/// What an index calls its keys and included columns: a number is put behind a name that is taken.
pub fn attribute_names(table: &TableDescriptor, index: &IndexDescriptor) -> Vec<String> {
    let column = |id: ColumnId| table.column(id).map_or_else(String::new, |column| column.name.clone());
    let keys = index.columns.iter().map(|key| match &key.expression {
        Some(expression) => expression.name.clone(),
        None => column(key.column),
    });
    let mut names: Vec<String> = Vec::with_capacity(index.columns.len());
    for own in keys.chain(index.include.iter().map(|id| column(*id))) {
        let numbered = (1..).map(|number| format!("{own}{number}"));
        let free = std::iter::once(own.clone()).chain(numbered).find(|name| !names.contains(name));
        names.push(free.unwrap_or(own));
    }
    names
}

impl IndexMethod {
    /// OID of the access method.
    pub fn oid(self) -> Oid {
        Oid(match self {
            Self::Btree => 403,
            Self::Hash => 405,
            Self::Gist => 783,
            Self::Gin => 2742,
            Self::Brin => 3580,
            Self::Spgist => 4000,
            // Extensions add these.
            Self::Bloom => 14_999,
            Self::Hnsw => 14_998,
            Self::Ivfflat => 14_997,
        })
    }
}
