//! GRANT and REVOKE on a list, with what was passed on.
//!
//! Whoever loses the right to pass something on takes along what was granted by it: with CASCADE silently, otherwise the
//! REVOKE fails. Nobody may come to hold a privilege only from somebody who holds it from them.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{Acl, AclItem, PUBLIC, Privileges, Rights};
use crate::Catalog;

/// What a GRANT or REVOKE does to each list.
#[derive(Clone, Copy, Debug)]
pub struct GrantChange<'a> {
    /// GRANT, not REVOKE.
    pub grant: bool,
    /// WITH GRANT OPTION, or GRANT OPTION FOR.
    pub grant_option: bool,
    /// CASCADE.
    pub cascade: bool,
    /// Whom it is about; [`PUBLIC`] for everybody.
    pub grantees: &'a [Oid],
}

/// In whose name privileges are granted, and which of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grantor {
    /// The role that stands in the list.
    pub role: Oid,
    /// What it may pass on.
    pub grantable: Privileges,
}

impl Acl {
    /// In whose name a role grants `wanted`: the owner's if it may act as the owner, else that of the role among those whose
    /// privileges it has that may pass on most.
    pub fn best_grantor(&self, rights: &Rights<'_>, owner: Oid, wanted: Privileges) -> Grantor {
        if rights.is_superuser() || rights.role() == owner {
            return Grantor { role: owner, grantable: wanted };
        }
        let mut best = Grantor { role: rights.role(), grantable: Privileges::NONE };
        for role in rights.roles() {
            let grantable = self.grantable_directly(*role, owner, wanted);
            if grantable == wanted {
                return Grantor { role: *role, grantable };
            }
            if grantable.count() > best.grantable.count() {
                best = Grantor { role: *role, grantable };
            }
        }
        best
    }

    /// The list after GRANT or REVOKE of some privileges.
    ///
    /// # Errors
    /// 0LP01 for grant options of everybody or in a circle, 2BP01 for privileges that depend on a revoked one.
    pub fn changed(
        &self,
        change: &GrantChange<'_>,
        privileges: Privileges,
        (grantor, owner): (Oid, Oid),
        catalog: &Catalog,
    ) -> SqlResult<Self> {
        let mut editor = Editor { items: self.0.clone(), owner, catalog };
        for grantee in change.grantees {
            if change.grant && change.grant_option && *grantee == PUBLIC {
                let message = "grant options can only be granted to roles";
                return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
            }
            let none = Privileges::NONE;
            let item = AclItem {
                grantee: *grantee,
                grantor,
                granted: if change.grant || !change.grant_option { privileges } else { none },
                grantable: if !change.grant || change.grant_option { privileges } else { none },
            };
            match change.grant {
                true => editor.add(&item)?,
                false => editor.take(&item, change.cascade)?,
            }
        }
        Ok(Self(editor.items))
    }

    /// This list with everything that another one grants.
    pub fn merged(&self, other: &Self, owner: Oid, catalog: &Catalog) -> SqlResult<Self> {
        let mut editor = Editor { items: self.0.clone(), owner, catalog };
        other.0.iter().try_for_each(|item| editor.add(item))?;
        Ok(Self(editor.items))
    }
}

/// A list under change.
struct Editor<'a> {
    items: Vec<AclItem>,
    owner: Oid,
    catalog: &'a Catalog,
}

impl Editor<'_> {
    fn add(&mut self, item: &AclItem) -> SqlResult<()> {
        self.check_no_circle(item)?;
        let same = |known: &&mut AclItem| (known.grantee, known.grantor) == (item.grantee, item.grantor);
        match self.items.iter_mut().find(same) {
            Some(known) => {
                known.granted |= item.granted;
                known.grantable |= item.grantable;
            }
            None if item.granted.is_empty() && item.grantable.is_empty() => {}
            None => self.items.push(*item),
        }
        Ok(())
    }

    fn take(&mut self, item: &AclItem, cascade: bool) -> SqlResult<()> {
        let same = |known: &AclItem| (known.grantee, known.grantor) == (item.grantee, item.grantor);
        let Some(at) = self.items.iter().position(same) else { return Ok(()) };
        let known = &mut self.items[at];
        let lost = known.grantable & item.grantable;
        known.granted = known.granted & !item.granted;
        known.grantable = known.grantable & !item.grantable;
        if known.granted.is_empty() && known.grantable.is_empty() {
            self.items.remove(at);
        }
        if lost.is_empty() { Ok(()) } else { self.take_dependent(item.grantee, lost, cascade) }
    }

    /// A role has lost the right to pass some privileges on: what it has passed on goes, unless it has the right from
    /// somebody else, too.
    fn take_dependent(&mut self, role: Oid, lost: Privileges, cascade: bool) -> SqlResult<()> {
        if role == self.owner {
            return Ok(());
        }
        let lost = lost & !self.grantable_by(role, lost);
        if lost.is_empty() {
            return Ok(());
        }
        while let Some(item) = self.items.iter().find(|item| item.grantor == role && item.granted.intersects(lost)) {
            if !cascade {
                return Err(SqlError::new(SqlState::DependentObjectsStillExist, "dependent privileges exist")
                    .with_hint("Use CASCADE to revoke them too."));
            }
            let gone = AclItem { granted: lost, grantable: lost, ..*item };
            self.take(&gone, cascade)?;
        }
        Ok(())
    }

    fn grantable_by(&self, role: Oid, wanted: Privileges) -> Privileges {
        let rights = Rights::of_role(self.catalog, role);
        Acl(self.items.clone()).grantable(&rights, self.owner, wanted)
    }

    /// Without what the grantee passes on, the grantor must still hold what it grants.
    fn check_no_circle(&self, item: &AclItem) -> SqlResult<()> {
        if item.grantor == self.owner || item.grantable.is_empty() {
            return Ok(());
        }
        let mut rest = Editor { items: self.items.clone(), owner: self.owner, catalog: self.catalog };
        let passes_on = |known: &&AclItem| known.grantee == item.grantee && !known.grantable.is_empty();
        while let Some(known) = rest.items.iter().find(passes_on).copied() {
            rest.take(&known, true)?;
        }
        if rest.grantable_by(item.grantor, item.grantable) == item.grantable {
            return Ok(());
        }
        let message = "grant options cannot be granted back to your own grantor";
        Err(SqlError::new(SqlState::InvalidGrantOperation, message))
    }
}
