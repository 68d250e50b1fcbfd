//! Who may write routines in which language.

use types::Oid;

use super::{Privileges, Rights, SystemObject};
use crate::Language;

/// Every language: OID, name, and whether it is for everybody.
pub const LANGUAGES: [(Oid, &str, bool); 4] =
    [(Oid(12), "internal", false), (Oid(13), "c", false), (Oid(14), "sql", true), (Oid(13_563), "plpgsql", true)];

impl Language {
    /// As PostgreSQL numbers it.
    pub fn oid(self) -> Oid {
        match self {
            Self::Sql | Self::StandardSql => Oid(14),
            Self::PlPgSql => Oid(13_563),
            Self::Internal => Oid(12),
        }
    }
}

impl Rights<'_> {
    /// Whether the role may write routines in a language.
    pub fn may_use_language(&self, language: Oid) -> bool {
        let is_trusted = LANGUAGES.iter().any(|(known, _, trusted)| *known == language && *trusted);
        let object = SystemObject::Language(language);
        self.is_superuser() || is_trusted && !self.on_system(object, "", Privileges::USAGE).is_empty()
    }
}
