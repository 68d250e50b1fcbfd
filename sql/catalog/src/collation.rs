//! Which collation a column or type has, and how a collation orders.
//!
//! Descriptors name a collation without its schema. So collations of one name must order alike, which CREATE COLLATION ensures.

use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid, SqlType,
    collation::{self, Collator, DEFAULT, VERSION, builtin_named},
};

use crate::{Catalog, ColumnDescriptor, DatabaseDescriptor, Descriptor, IndexColumn};

/// CREATE COLLATION.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CollationDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// LC_COLLATE, or the locale of ICU.
    pub collate: String,
    /// LC_CTYPE.
    pub ctype: String,
    /// The provider is `icu`.
    #[serde(default)]
    pub icu: bool,
    #[serde(default)]
    pub nondeterministic: bool,
}

/// The sort keys that index entries hold in the place of a text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCollation {
    pub locale: String,
    pub deterministic: bool,
    /// The [`VERSION`] that has computed them.
    pub version: String,
}

impl From<Collator<'_>> for KeyCollation {
    fn from(collator: Collator<'_>) -> Self {
        Self { locale: collator.locale.to_owned(), deterministic: collator.deterministic, version: VERSION.to_owned() }
    }
}

impl CollationDescriptor {
    pub fn collator(&self) -> Option<Collator<'_>> {
        Collator::new(&self.collate, !self.nondeterministic)
    }
}

impl DatabaseDescriptor {
    /// The order of its default collation.
    pub fn collator(&self) -> Option<Collator<'_>> {
        Collator::new(self.icu_locale.as_ref().or(self.collate.as_ref())?, true)
    }
}

impl IndexColumn {
    /// The order of its entries, unless that is by bytes.
    pub fn collator(&self) -> Option<Collator<'_>> {
        self.sort_keys.as_ref().map(|keys| Collator { locale: &keys.locale, deterministic: keys.deterministic })
    }

    /// The same if different texts can have one entry.
    pub fn equality(&self) -> Option<Collator<'_>> {
        self.collator()?.for_equality()
    }

    /// Whether its entries have sort keys that this binary would compute differently.
    pub fn is_outdated(&self) -> bool {
        self.sort_keys.as_ref().is_some_and(|keys| keys.version != VERSION)
    }

    pub(crate) fn check_version(&self) -> SqlResult<()> {
        let Some(keys) = self.sort_keys.as_ref().filter(|_| self.is_outdated()) else { return Ok(()) };
        let message = format!("index was built with collation version {}, but the server has {VERSION}", keys.version);
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message).with_hint("Run REINDEX on the table."))
    }
}

impl Descriptor {
    /// The collations that a table gives its columns, or a domain its values.
    pub fn collations(&self) -> Vec<&str> {
        match self {
            Self::Table(table) => {
                table.columns.iter().filter_map(|column| column.tuning.collation.as_deref()).collect()
            }
            Self::View(view) => view.collations.iter().map(|(_, name)| name.as_str()).collect(),
            Self::Type(own) => own.domain().and_then(|domain| domain.collation.as_deref()).into_iter().collect(),
            _ => Vec::new(),
        }
    }
}

impl Catalog {
    /// A collation that somebody has made, with its schema.
    pub fn collation(&self, name: &str) -> Option<(Oid, &CollationDescriptor)> {
        self.extended_schemas()
            .find_map(|schema| Some((schema.oid, schema.collations.iter().find(|collation| collation.name == name)?)))
    }

    /// The OID of a collation, be it built in or not.
    pub fn collation_oid(&self, name: &str) -> Oid {
        let own = self.collation(name).map(|(_, own)| own.oid);
        own.or_else(|| builtin_named(name).map(|known| known.oid)).unwrap_or_default()
    }

    /// 42704 unless there is such a collation.
    pub fn check_collation(&self, name: &str) -> SqlResult<()> {
        if self.collation_oid(name) != Oid::INVALID {
            return Ok(());
        }
        if name == "pg_unicode_fast" {
            return Err(SqlError::unsupported("the collation pg_unicode_fast"));
        }
        let message = format!("collation \"{name}\" for encoding \"UTF8\" does not exist");
        Err(SqlError::new(SqlState::UndefinedObject, message))
    }

    /// How a collation orders; `None` for by bytes.
    pub fn collator(&self, name: &str) -> Option<Collator<'_>> {
        if name == DEFAULT {
            return self.database()?.collator();
        }
        match self.collation(name) {
            Some((_, own)) => own.collator(),
            None => Collator::new(&builtin_named(name)?.locale, true),
        }
    }

    /// The collation of a domain or base type; `None` for a type without collations.
    pub fn type_collation(&self, sql_type: SqlType) -> Option<&str> {
        let domain = |of: SqlType| self.user_type(of.domain.element_type().unwrap_or(of.domain))?.domain();
        let base = collation::of_type(sql_type.oid)?;
        let mut domains = std::iter::successors(domain(sql_type), |outer| domain(outer.base));
        domains.find_map(|domain| domain.collation.as_deref()).or(Some(base))
    }

    /// The collation of a column, be it that of its type.
    pub fn collation_of<'c>(&'c self, column: &'c ColumnDescriptor) -> Option<&'c str> {
        column.tuning.collation.as_deref().or_else(|| self.type_collation(column.sql_type))
    }

    /// How a column's collation orders.
    pub fn collator_of(&self, column: &ColumnDescriptor) -> Option<Collator<'_>> {
        self.collator(self.collation_of(column)?)
    }
}
