//! Constraints of tables.

use serde::{Deserialize, Serialize};
use types::Oid;

use crate::{ColumnId, IndexId, partition::Inheritance};

/// What a foreign key does when the referenced row goes or changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReferentialAction {
    /// Error at the end of the statement.
    NoAction,
    /// Error at once.
    Restrict,
    /// Follow.
    Cascade,
    /// NULL.
    SetNull,
    /// DEFAULT.
    SetDefault,
}

/// A constraint other than NOT NULL.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConstraintDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name, unique within the table.
    pub name: String,
    /// What it demands.
    pub kind: ConstraintKind,
    /// False after ADD CONSTRAINT … NOT VALID.
    pub validated: bool,
    /// Parents that have it too.
    #[serde(default)]
    pub inheritance: Inheritance,
    /// CHECK … NO INHERIT.
    #[serde(default)]
    pub no_inherit: bool,
    /// OID of the partitioned table's key or foreign key that it is a part of.
    #[serde(default)]
    pub parent: Option<Oid>,
    /// It stands for what its parent, a foreign key to a partitioned table, says of one partition. Only the parent is checked.
    #[serde(default)]
    pub reference_part: bool,
    /// NOT ENFORCED. Such a constraint is never validated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_enforced: bool,
    /// The key WITHOUT OVERLAPS that an exclusion constraint stands for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub temporal: Option<TemporalKey>,
}

/// A key whose last column is a range that may not overlap, or be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TemporalKey {
    Primary,
    Unique,
}

impl TemporalKey {
    /// As SQL says it.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Primary => "PRIMARY KEY",
            Self::Unique => "UNIQUE",
        }
    }
}

impl ConstraintDescriptor {
    /// A constraint of a table alone.
    pub fn new(oid: Oid, name: String, kind: ConstraintKind) -> Self {
        let (inheritance, no_inherit, parent, reference_part) = Default::default();
        Self {
            oid,
            name,
            kind,
            validated: true,
            inheritance,
            no_inherit,
            parent,
            reference_part,
            not_enforced: false,
            temporal: None,
        }
    }
}

/// What a constraint demands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ConstraintKind {
    /// PRIMARY KEY, kept by index 1, or by one of its own if it is deferrable: a row's key stays as it is.
    PrimaryKey {
        /// Key columns in order.
        columns: Vec<ColumnId>,
    },
    /// UNIQUE, kept by an index.
    Unique {
        /// The index.
        index: IndexId,
        /// Key columns in order.
        columns: Vec<ColumnId>,
    },
    /// CHECK.
    Check {
        /// The condition as SQL text.
        expression: String,
        /// Columns it reads.
        columns: Vec<ColumnId>,
    },
    /// EXCLUDE: no two rows for which all operators hold.
    Exclude {
        /// The index that keeps it.
        index: IndexId,
        /// Its key columns in order; 0 for expressions.
        columns: Vec<ColumnId>,
    },
    /// FOREIGN KEY.
    ForeignKey {
        /// Referencing columns.
        columns: Vec<ColumnId>,
        /// Referenced table.
        table: Oid,
        /// Referenced columns, in the order of `columns`.
        referenced: Vec<ColumnId>,
        /// ON DELETE.
        on_delete: ReferentialAction,
        /// ON UPDATE.
        on_update: ReferentialAction,
        /// When it is checked.
        #[serde(default)]
        deferrable: Deferrable,
        /// MATCH FULL: either all columns are NULL or none is.
        #[serde(default)]
        match_full: bool,
        /// Columns that ON DELETE SET NULL and SET DEFAULT change, if not all.
        #[serde(default)]
        set_columns: Vec<ColumnId>,
    },
}

/// Whether the checks of a constraint may wait for the end of the transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deferrable {
    /// NOT DEFERRABLE.
    #[default]
    No,
    /// DEFERRABLE INITIALLY IMMEDIATE.
    Immediate,
    /// DEFERRABLE INITIALLY DEFERRED.
    Deferred,
}
