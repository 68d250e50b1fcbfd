//! Lists of privileges as has_*_privilege takes them: `SELECT, INSERT WITH GRANT OPTION`.

use catalog::{
    Descriptor,
    rights::{Acl, ObjectKind, Privileges, Rights, SYSTEM_OWNER, SystemObject},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

/// One privilege of a list.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asked {
    privilege: Privileges,
    /// Whether it may be passed on.
    grantable: bool,
}

impl Asked {
    /// Reads a list. The answer to the question is true if any of it is.
    pub(super) fn read(list: &str, kind: ObjectKind) -> SqlResult<Vec<Self>> {
        list.split(',').map(|word| Self::read_one(word.trim(), kind)).collect()
    }

    fn read_one(text: &str, kind: ObjectKind) -> SqlResult<Self> {
        let upper = text.to_ascii_uppercase();
        let (word, grantable) = match upper.strip_suffix(" WITH GRANT OPTION") {
            Some(word) => (word, true),
            None => (upper.as_str(), false),
        };
        // RULE is no privilege any more, but still a word for one on tables.
        let known = Privileges::of_word(word).filter(|one| match one.is_empty() {
            true => kind == ObjectKind::Table,
            false => kind.known().contains(*one),
        });
        let unknown = || {
            let message = format!("unrecognized privilege type: \"{text}\"");
            SqlError::new(SqlState::InvalidParameterValue, message)
        };
        known.map(|privilege| Self { privilege, grantable }).ok_or_else(unknown)
    }

    /// Whether a role has it on an object as a whole.
    pub(super) fn on(self, object: &Descriptor, rights: &Rights<'_>) -> bool {
        let held = match self.grantable {
            true => rights.grantable_on(object, self.privilege),
            false => rights.on(object, self.privilege),
        };
        !held.is_empty()
    }

    pub(super) fn in_list(self, acl: &Acl, owner: Oid, rights: &Rights<'_>) -> bool {
        let held = if self.grantable {
            acl.grantable(rights, owner, self.privilege)
        } else {
            acl.held(rights, self.privilege)
        };
        !held.is_empty()
    }

    /// Whether a role has it on a column, whatever it has on the relation.
    pub(super) fn on_column(self, relation: &Descriptor, column: u16, rights: &Rights<'_>) -> bool {
        let held = match self.grantable {
            true => rights.grantable_on_column(relation, column, self.privilege),
            false => rights.on_column(relation, column, self.privilege),
        };
        !held.is_empty()
    }

    /// Whether a role has it on something that everybody has some privileges on.
    pub(super) fn among(self, public: Privileges, rights: &Rights<'_>) -> bool {
        rights.is_superuser() && !self.privilege.is_empty() || !self.grantable && public.intersects(self.privilege)
    }

    /// Whether a role has it on something of the system, which has this name.
    pub(super) fn on_system(self, object: SystemObject, name: &str, rights: &Rights<'_>) -> bool {
        let list = || Acl::of_system(rights.catalog(), object, name);
        let held = match self.grantable {
            true => list().grantable(rights, SYSTEM_OWNER, self.privilege),
            false => rights.on_system(object, name, self.privilege),
        };
        !held.is_empty()
    }
}
