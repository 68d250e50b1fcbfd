//! GRANT, ALTER … OWNER TO and COMMENT ON LARGE OBJECT, and what becomes of large objects with the roles that own them.

use access::large_objects::{LargeObjects, Metadata, uses_of_role};
use catalog::rights::{Acl, GrantChange, ObjectKind, Rights, denied, must_own};
use plan::{Grant, RoleName};
use sql_error::SqlResult;
use types::Oid;

use crate::{Changes, grants::read_privileges, owned::without, who::refused};

/// The catalog of large objects, as comments name it.
pub(crate) const LARGE_OBJECTS: Oid = Oid(2613);

fn effective(metadata: &Metadata) -> Acl {
    metadata.acl.clone().unwrap_or_else(|| ObjectKind::LargeObject.default_acl(metadata.owner))
}

impl Changes<'_> {
    fn large_objects(&mut self) -> SqlResult<LargeObjects<'_>> {
        let writer = self.draft.eval.writer()?;
        let database = self.draft.actor.database;
        Ok(LargeObjects { txn: self.txn.kv, database, writer, lock_timeout_ms: 0 })
    }

    pub(crate) async fn grant_on_large_objects(&mut self, objects: &[u32], grant: &Grant) -> SqlResult<()> {
        let grantees = self.draft.grantees(&grant.grantees)?;
        let change = GrantChange {
            grant: grant.grant,
            grant_option: grant.grant_option,
            cascade: grant.cascade,
            grantees: &grantees,
        };
        let all = ObjectKind::LargeObject.all();
        let wanted = read_privileges(
            grant.privileges.as_deref(),
            ObjectKind::LargeObject,
            false,
            ObjectKind::LargeObject.word(),
        )?;
        let whole = if wanted.all { all } else { wanted.whole };
        for object in objects.iter().copied().map(Oid) {
            let metadata = self.large_objects()?.locked_metadata(object).await?;
            let acl = effective(&metadata);
            let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
            let grantor = acl.best_grantor(&rights, metadata.owner, whole);
            if grantor.grantable.is_empty() && acl.held(&rights, all).is_empty() {
                return Err(denied("large object", &object.0.to_string()));
            }
            let possible = whole & grantor.grantable;
            self.warn_of_missing(change.grant, (possible, whole, wanted.all), &format!("\"{}\"", object.0));
            let acl = acl.changed(&change, possible, (grantor.role, metadata.owner), &self.draft.catalog)?;
            self.large_objects()?.put_metadata(object, &Metadata { acl: Some(acl), ..metadata })?;
        }
        Ok(())
    }

    pub(crate) async fn give_large_object(&mut self, object: u32, owner: &RoleName) -> SqlResult<()> {
        let object = Oid(object);
        let owner = self.draft.role_named(owner)?.oid;
        let metadata = self.owned_large_object(object).await?;
        let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
        if !rights.is_superuser() && !rights.may_become(owner) {
            let role = self.draft.role_with(owner).map_or_else(|_| owner.to_string(), |role| role.name.clone());
            return Err(refused(format!("must be member of role \"{role}\"")));
        }
        self.set_large_object_owner(object, metadata, owner)
    }

    fn set_large_object_owner(&mut self, object: Oid, metadata: Metadata, owner: Oid) -> SqlResult<()> {
        let acl = metadata.acl.map(|acl| acl.with_owner(metadata.owner, owner));
        self.large_objects()?.put_metadata(object, &Metadata { owner, acl })
    }

    /// Who owns it and may use it, locked; 42501 unless the present user may act as its owner.
    #[boxed::future]
    pub async fn owned_large_object(&mut self, object: Oid) -> SqlResult<Metadata> {
        let metadata = self.large_objects()?.locked_metadata(object).await?;
        let rights = Rights::of_role(&self.draft.catalog, self.draft.actor.role);
        match rights.is_superuser() || rights.has_role(metadata.owner) {
            true => Ok(metadata),
            false => Err(must_own("large object", &object.0.to_string())),
        }
    }

    /// REASSIGN OWNED for large objects.
    pub(crate) async fn reassign_large_objects(&mut self, roles: &[Oid], owner: Oid) -> SqlResult<()> {
        for role in roles {
            for (_, object, metadata) in uses_of_role(self.txn.kv, Some(self.draft.actor.database), *role).await? {
                if metadata.owner == *role {
                    self.set_large_object_owner(object, metadata, owner)?;
                }
            }
        }
        Ok(())
    }

    /// DROP OWNED for large objects.
    pub(crate) async fn drop_large_objects(&mut self, roles: &[Oid]) -> SqlResult<()> {
        for role in roles {
            for (_, object, metadata) in uses_of_role(self.txn.kv, Some(self.draft.actor.database), *role).await? {
                if metadata.owner == *role {
                    self.large_objects()?.remove(object).await?;
                } else {
                    let acl = Some(without(&effective(&metadata), *role, metadata.owner, &self.draft.catalog)?);
                    self.large_objects()?.put_metadata(object, &Metadata { acl, ..metadata })?;
                }
            }
        }
        Ok(())
    }

    /// What a role that is about to be dropped has to do with large objects: here in words, and elsewhere how often, by database.
    pub(crate) async fn large_objects_of_role(&mut self, role: Oid) -> SqlResult<(Vec<String>, Vec<Oid>)> {
        let (mut here, mut elsewhere) = (Vec::new(), Vec::new());
        for (database, object, metadata) in uses_of_role(self.txn.kv, None, role).await? {
            let what = if metadata.owner == role { "owner of" } else { "privileges for" };
            match database == self.draft.actor.database {
                true => here.push(format!("{what} large object {}", object.0)),
                false => elsewhere.push(database),
            }
        }
        Ok((here, elsewhere))
    }
}
