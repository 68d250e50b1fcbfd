//! Lists of privileges on what the system brings along: its tables, functions and languages. These are no objects of the catalog;
//! lists that are not as at first are kept with the database.

use serde::{Deserialize, Serialize};
use types::Oid;

use super::{Acl, ObjectKind, system::first_readers};
use crate::{Catalog, DatabaseDescriptor};

/// Whose all of it is: the first superuser's.
pub const SYSTEM_OWNER: Oid = Oid(10);

/// Functions that not everybody may call at first: `lo_import`, `lo_export`, `pg_stat_reset`, `pg_reload_conf` and `pg_ls_tmpdir`.
const OF_OWNER: [Oid; 7] = [Oid(764), Oid(765), Oid(767), Oid(2274), Oid(2621), OF_MONITORS[0], OF_MONITORS[1]];
/// Those of them that `pg_monitor` may call.
const OF_MONITORS: [Oid; 2] = [Oid(5029), Oid(5030)];

/// Something of the system that there are privileges on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SystemObject {
    /// A table or view.
    Relation(Oid),
    /// A function.
    Function(Oid),
    /// A language of routines.
    Language(Oid),
}

impl SystemObject {
    /// Its OID.
    pub fn oid(self) -> Oid {
        match self {
            Self::Relation(oid) | Self::Function(oid) | Self::Language(oid) => oid,
        }
    }

    /// What privileges there are on it.
    pub fn kind(self) -> ObjectKind {
        match self {
            Self::Relation(_) => ObjectKind::Table,
            Self::Function(_) => ObjectKind::Function,
            Self::Language(_) => ObjectKind::Language,
        }
    }

    /// The list that it has at first. Relations go by their names.
    pub fn first_acl(self, name: &str) -> Acl {
        let usual = self.kind().default_acl(SYSTEM_OWNER);
        match self {
            Self::Relation(_) => usual.concat(&first_readers(name)),
            Self::Function(oid) if OF_OWNER.contains(&oid) => {
                let own = usual.items().iter().filter(|item| item.grantee == SYSTEM_OWNER).copied();
                let of_monitors = own.clone().filter(|_| OF_MONITORS.contains(&oid));
                own.chain(of_monitors.map(|item| super::AclItem { grantee: super::PredefinedRole::MONITOR, ..item }))
                    .collect()
            }
            Self::Function(_) | Self::Language(_) => usual,
        }
    }
}

impl DatabaseDescriptor {
    /// What has a list of its own, and the list.
    pub fn lists_of_system(&self) -> impl Iterator<Item = (SystemObject, &Acl)> {
        let languages = self.languages.iter().map(|(oid, acl)| (SystemObject::Language(*oid), acl));
        languages.chain(self.system_acls.iter().map(|(object, acl)| (*object, acl)))
    }

    /// Gives something of the system a list.
    pub fn set_list_of_system(&mut self, object: SystemObject, acl: Acl) {
        if let SystemObject::Language(language) = object {
            self.languages.retain(|(known, _)| *known != language);
            self.languages.push((language, acl));
        } else {
            self.system_acls.retain(|(known, _)| *known != object);
            self.system_acls.push((object, acl));
        }
    }
}

impl Acl {
    /// The list of something of the system, if it is not as at first.
    pub fn changed_of_system(catalog: &Catalog, object: SystemObject) -> Option<&Self> {
        catalog.database()?.lists_of_system().find(|(known, _)| *known == object).map(|(_, acl)| acl)
    }

    /// `proacl` of a built-in function; `None` while everybody may call it.
    pub fn of_function(catalog: &Catalog, function: Oid) -> Option<Self> {
        let object = SystemObject::Function(function);
        let changed = Self::changed_of_system(catalog, object).cloned();
        changed.or_else(|| OF_OWNER.contains(&function).then(|| object.first_acl("")))
    }

    /// Built-in functions that not everybody may call at first, and their lists.
    pub fn first_of_functions() -> impl Iterator<Item = (Oid, Self)> {
        OF_OWNER.into_iter().map(|function| (function, SystemObject::Function(function).first_acl("")))
    }

    /// The list of something of the system, which has this name.
    pub fn of_system(catalog: &Catalog, object: SystemObject, name: &str) -> Self {
        Self::changed_of_system(catalog, object).cloned().unwrap_or_else(|| object.first_acl(name))
    }
}

impl Catalog {
    /// Built-in functions that not everybody may call since somebody changed their lists.
    pub fn listed_functions(&self) -> impl Iterator<Item = Oid> {
        let lists = self.database().into_iter().flat_map(|database| &database.system_acls);
        lists.filter_map(|(object, _)| match object {
            SystemObject::Function(oid) => Some(*oid),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rights::{PUBLIC, Privileges};

    #[test]
    fn everybody_has_what_holds_no_secrets() {
        let for_everybody = |object: SystemObject, name: &str| {
            object.first_acl(name).items().iter().any(|item| item.grantee == PUBLIC && !item.granted.is_empty())
        };
        assert!(for_everybody(SystemObject::Relation(Oid(1259)), "pg_class"));
        assert!(!for_everybody(SystemObject::Relation(Oid(1260)), "pg_authid"));
        assert!(for_everybody(SystemObject::Function(Oid(481)), "int8"));
        assert!(!for_everybody(SystemObject::Function(Oid(2621)), "pg_reload_conf"));
    }

    #[test]
    fn a_list_takes_the_place_of_the_one_before() {
        let mut database = DatabaseDescriptor::new(Oid(5), "postgres".to_owned(), SYSTEM_OWNER);
        let (language, table) = (SystemObject::Language(Oid(14)), SystemObject::Relation(Oid(14)));
        for acl in [table.first_acl("pg_class"), Acl::default()] {
            database.set_list_of_system(table, acl);
        }
        database.set_list_of_system(language, language.first_acl("sql"));
        let found: Vec<(SystemObject, bool)> =
            database.lists_of_system().map(|(object, acl)| (object, acl.is_empty())).collect();
        assert_eq!(found, [(language, false), (table, true)]);
        assert_eq!(language.kind().all(), Privileges::USAGE);
    }
}
