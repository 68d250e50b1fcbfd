//! ALTER DEFAULT PRIVILEGES, and what new objects get by it.

use catalog::{
    Descriptor,
    rights::{Acl, DefaultAcl, DefaultScope, GrantChange},
};
use plan::DefaultPrivileges;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, grants::read_privileges, who::refused};

impl Changes<'_> {
    pub(crate) async fn alter_default_privileges(&mut self, change: &DefaultPrivileges) -> SqlResult<()> {
        let kind = change.scope.kind();
        if change.scope == DefaultScope::LargeObjects {
            self.store
                .client()
                .require_version(proto::ClusterVersion::NEWER_PRIVILEGES, "a default for large objects")?;
        }
        if matches!(change.scope, DefaultScope::Schemas | DefaultScope::LargeObjects) && !change.schemas.is_empty() {
            let message =
                format!("cannot use IN SCHEMA clause when using GRANT/REVOKE ON {}S", kind.word().to_uppercase());
            return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
        }
        if change.privileges.iter().flatten().any(|one| !one.columns.is_empty()) {
            let message = "default privileges cannot be set for columns";
            return Err(SqlError::new(SqlState::InvalidGrantOperation, message));
        }
        let kind_word = if matches!(change.scope, DefaultScope::Tables) { "relation" } else { kind.word() };
        let wanted = read_privileges(change.privileges.as_deref(), kind, false, kind_word)?;
        let privileges = self.named_privileges(&wanted, kind, change.grant)?;
        let grantees = self.draft.grantees(&change.grantees)?;
        let (grant, grant_option, cascade) = (change.grant, change.grant_option, change.cascade);
        let grants = GrantChange { grant, grant_option, cascade, grantees: &grantees };
        let mut places = Vec::with_capacity(change.schemas.len());
        for schema in &change.schemas {
            places.push(self.draft.schema(schema)?.oid);
        }
        if places.is_empty() {
            places.push(self.draft.actor.database);
        }
        for role in self.draft.default_owners(change)? {
            for place in &places {
                let oid = self.new_oid().await?;
                let catalog = self.draft.catalog.clone();
                let apply = |acl: &Acl| acl.changed(&grants, privileges, (role, role), &catalog);
                let global = *place == self.draft.actor.database;
                self.change_defaults(*place, |all| update(all, (role, change.scope), oid, global, &apply))?;
            }
        }
        Ok(())
    }
}

impl Draft {
    /// Whose objects it is about: roles that the present user is a member of.
    fn default_owners(&self, change: &DefaultPrivileges) -> SqlResult<Vec<Oid>> {
        if change.roles.is_empty() {
            return Ok(vec![self.actor.role]);
        }
        let owner = |name| {
            let role = self.role_named(name)?;
            match self.rights().has_role(role.oid) {
                true => Ok(role.oid),
                false => Err(refused(format!("must be member of role \"{}\"", role.name))),
            }
        };
        change.roles.iter().map(owner).collect()
    }

    /// The list of an object that the present user makes in a schema; `None` where it is that of its kind.
    pub(crate) fn new_acl(&self, scope: DefaultScope, owner: Oid, schema: Option<Oid>) -> SqlResult<Option<Acl>> {
        let in_database = self.catalog.database().map_or(&[][..], |database| &database.default_acls);
        let in_schema = match schema.and_then(|schema| self.catalog.get(schema)) {
            Some(Descriptor::Schema(schema)) => schema.default_acls.as_slice(),
            _ => &[],
        };
        DefaultAcl::of_new(scope, owner, in_database, in_schema, &self.catalog)
    }
}

/// Changes one entry among others. One that says what would hold anyway goes.
fn update(
    all: &mut Vec<DefaultAcl>,
    (role, scope): (Oid, DefaultScope),
    new_oid: Oid,
    global: bool,
    apply: &dyn Fn(&Acl) -> SqlResult<Acl>,
) -> SqlResult<()> {
    let plain = if global { scope.kind().default_acl(role) } else { Acl::default() };
    let at = all.iter().position(|known| known.role == role && known.scope == scope);
    let changed = apply(at.map_or(&plain, |at| &all[at].acl))?;
    match (at, changed.is_same(&plain)) {
        (Some(at), true) => drop(all.remove(at)),
        (Some(at), false) => all[at].acl = changed,
        (None, true) => {}
        (None, false) => all.push(DefaultAcl { oid: new_oid, role, scope, acl: changed }),
    }
    Ok(())
}
