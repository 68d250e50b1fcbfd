//! CREATE, ALTER and RENAME ROLE.

use std::sync::Arc;

use catalog::{Descriptor, RoleDescriptor};
use catalog_store::BOOTSTRAP_ROLE;
use plan::{MembershipOptions, RoleName, RoleOptions};
use sql_error::{Notice, Severity, SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, SqlType};

use super::Draft;
use crate::{Changes, scram, who::refused};

impl Changes<'_> {
    pub(crate) async fn create_role(&mut self, name: &str, options: &RoleOptions) -> SqlResult<()> {
        self.draft.check_attributes(options, "create", "users")?;
        if !self.draft.manages_roles() {
            return Err(refused("permission denied to create role"));
        }
        check_not_reserved(name, "Role names starting with \"pg_\" are reserved.")?;
        if self.draft.catalog.role(name).is_some() {
            let message = format!("role \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        let role = RoleDescriptor::new(self.new_oid().await?, name);
        let role = self.with_options(role, options)?;
        let oid = role.oid;
        self.put(Descriptor::Role(Arc::new(role)))?;
        let (creator, is_ordinary) = (self.draft.actor.role, !self.draft.actor.superuser);
        if is_ordinary && self.draft.eval.enforces_18() {
            let options = MembershipOptions { admin: Some(true), inherit: Some(false), set: Some(false) };
            self.add_members_by(&*self.draft.role_with(oid)?, &[creator], (BOOTSTRAP_ROLE, options))?;
        }
        for role in options.in_roles.iter().flatten() {
            let role = self.draft.role_named(role)?;
            self.add_members(&role, &[oid], false)?;
        }
        for (members, admin) in [(&options.admins, true), (&options.members, false)] {
            let members = members.iter().flatten().map(|member| self.draft.role_named(member).map(|role| role.oid));
            let members: Vec<Oid> = members.collect::<SqlResult<_>>()?;
            let role = self.draft.role_with(oid)?;
            self.add_members(&role, &members, admin)?;
        }
        let granted = self.draft.setting("createrole_self_grant").to_lowercase();
        if is_ordinary && !granted.trim().is_empty() {
            let options = MembershipOptions {
                admin: None,
                inherit: Some(granted.contains("inherit")),
                set: Some(granted.contains("set")),
            };
            self.add_members_by(&*self.draft.role_with(oid)?, &[creator], (creator, options))?;
        }
        Ok(())
    }

    pub(crate) fn alter_role(&mut self, name: &RoleName, options: &RoleOptions) -> SqlResult<()> {
        let role = self.draft.role_named(name)?;
        check_not_reserved(&role.name, "Cannot alter reserved roles.")?;
        if !self.draft.actor.superuser {
            self.draft.check_may_alter(&role, options)?;
        }
        // So that the cluster always has a superuser.
        if role.oid == BOOTSTRAP_ROLE && options.superuser == Some(false) {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "permission denied to alter role")
                .with_detail("The bootstrap superuser must have the SUPERUSER attribute."));
        }
        let role = self.with_options(RoleDescriptor::clone(&role), options)?;
        self.put(Descriptor::Role(Arc::new(role)))
    }

    pub(crate) fn rename_role(&mut self, name: &str, new_name: &str) -> SqlResult<()> {
        let role = self.draft.role_named(&RoleName::Named(name.to_owned()))?;
        for (oid, who) in [(self.draft.actor.session_role, "session"), (self.draft.actor.role, "current")] {
            if role.oid == oid {
                let message = format!("{who} user cannot be renamed");
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
        }
        for name in [name, new_name] {
            check_not_reserved(name, "Role names starting with \"pg_\" are reserved.")?;
        }
        if self.draft.catalog.role(new_name).is_some() {
            let message = format!("role \"{new_name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        if role.superuser && !self.draft.actor.superuser {
            return Err(refused("must be superuser to rename superusers"));
        }
        if !self.draft.manages(role.oid) {
            return Err(refused("permission denied to rename role"));
        }
        let renamed = RoleDescriptor { name: new_name.to_owned(), ..RoleDescriptor::clone(&role) };
        self.put(Descriptor::Role(Arc::new(renamed)))
    }

    fn with_options(&mut self, mut role: RoleDescriptor, options: &RoleOptions) -> SqlResult<RoleDescriptor> {
        role.login = options.login.unwrap_or(role.login);
        role.superuser = options.superuser.unwrap_or(role.superuser);
        role.create_role = options.create_role.unwrap_or(role.create_role);
        role.create_db = options.create_db.unwrap_or(role.create_db);
        role.inherit = options.inherit.unwrap_or(role.inherit);
        role.replication = options.replication.unwrap_or(role.replication);
        role.bypass_rls = options.bypass_rls.unwrap_or(role.bypass_rls);
        if let Some(limit) = options.connection_limit {
            role.connection_limit = connection_limit(limit)?;
        }
        if let Some(text) = &options.valid_until {
            role.valid_until = self.draft.moment(text)?;
        }
        match &options.password {
            None => {}
            Some(None) => role.password = None,
            Some(Some(password)) if scram::is_md5(password) => {
                // A former password gives way to one that nobody knows: a cluster without any may trust its clients.
                role.password = role.password.map(|_| scram::unusable_verifier());
                let message =
                    format!("role \"{}\" has no usable password, since MD5 hashes are not supported", role.name);
                let hint = "Set the password again with ALTER ROLE … PASSWORD or psql's \\password.";
                let message = SqlError::new(SqlState::Warning, message).with_hint(hint);
                self.notices.push(Notice { severity: Severity::Warning, message });
            }
            Some(Some(password)) => {
                role.password = scram::verifier_of(password)?;
                if role.password.is_none() {
                    self.notice("empty string is not a valid password, clearing password");
                } else {
                    self.warn_of_first_password(&role);
                }
            }
        }
        Ok(role)
    }

    /// The first password ends the trust in clients on this machine, which would surprise a superuser without one.
    fn warn_of_first_password(&mut self, first: &RoleDescriptor) {
        let roles = || {
            self.draft.catalog.objects().filter_map(|object| match object {
                Descriptor::Role(role) => Some(role),
                _ => None,
            })
        };
        if !self.env.trusts_until_first_password() || roles().any(|role| role.password.is_some()) {
            return;
        }
        let locked_out = roles().filter(|role| role.login && role.oid != first.oid);
        let locked_out: Vec<&str> = locked_out.map(|role| role.name.as_str()).collect();
        let mut message = SqlError::new(SqlState::Warning, "from now on every connection over TCP needs a password")
            .with_hint(
                "Give roles a password with ALTER ROLE … PASSWORD. The owner of the data directory needs none on the \
                 Unix-domain socket (SHOW unix_socket_directories).",
            );
        if !locked_out.is_empty() {
            message = message.with_detail(format!("These roles have none: {}.", locked_out.join(", ")));
        }
        self.notices.push(Notice { severity: Severity::Warning, message });
    }
}

impl Draft {
    fn setting(&self, name: &str) -> String {
        self.eval.host.as_deref().and_then(|host| host.setting(name)).unwrap_or_default()
    }

    /// Attributes that only superusers give, whatever else the present user may do.
    fn check_attributes(&self, options: &RoleOptions, verb: &str, whom: &str) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        if self.eval.enforces_18() {
            return self.check_has_attributes(options, |given| given == Some(true));
        }
        let given = [
            (options.superuser, "superusers".to_owned()),
            (options.replication, format!("replication {whom}")),
            (options.bypass_rls, format!("bypassrls {whom}")),
        ];
        match given.iter().find(|(given, _)| *given == Some(true)) {
            Some((_, what)) => Err(refused(format!("must be superuser to {verb} {what}"))),
            None => Ok(()),
        }
    }

    /// From version 16 on, a role gives or takes only attributes that it has itself.
    fn check_has_attributes(&self, options: &RoleOptions, counts: fn(Option<bool>) -> bool) -> SqlResult<()> {
        let own = self.role_with(self.actor.role)?;
        let attributes = [
            ("SUPERUSER", options.superuser, own.superuser),
            ("CREATEDB", options.create_db, own.create_db),
            ("REPLICATION", options.replication, own.replication),
            ("BYPASSRLS", options.bypass_rls, own.bypass_rls),
        ];
        match attributes.iter().find(|(_, given, has)| counts(*given) && !has) {
            Some((name, ..)) => Err(refused(format!("only roles with the {name} attribute may set it for others"))),
            None => Ok(()),
        }
    }

    fn check_may_alter(&self, role: &RoleDescriptor, options: &RoleOptions) -> SqlResult<()> {
        let attribute = |what: &str| format!("must be superuser to alter {what} roles or change {what} attribute");
        if role.superuser || options.superuser.is_some() {
            return Err(refused(attribute("superuser")));
        }
        if self.eval.enforces_18() {
            self.check_has_attributes(options, |given| given.is_some())?;
        } else if role.replication || options.replication.is_some() {
            return Err(refused(attribute("replication")));
        } else if options.bypass_rls.is_some() {
            return Err(refused("must be superuser to change bypassrls attribute"));
        }
        let others = options.login.is_some()
            || options.create_role.is_some()
            || options.create_db.is_some()
            || options.inherit.is_some()
            || options.replication.is_some()
            || options.bypass_rls.is_some()
            || options.connection_limit.is_some()
            || options.valid_until.is_some();
        let own_password = role.oid == self.actor.role && options.password.is_some() && !others;
        if self.manages(role.oid) || own_password { Ok(()) } else { Err(refused("permission denied")) }
    }

    /// A time given as text; infinity is as if none was given, but shown.
    fn moment(&self, text: &str) -> SqlResult<Option<i64>> {
        let (from, to) = (SqlType::new(Oid::TEXT), SqlType::new(Oid::TIMESTAMPTZ));
        match functions::cast::cast(&Datum::text(text), from, to, CastContext::Explicit, &self.eval)? {
            Datum::TimestampTz(micros) => Ok(Some(micros)),
            _ => Ok(None),
        }
    }
}

/// `None` for -1, which is no limit.
pub(crate) fn connection_limit(limit: i64) -> SqlResult<Option<u32>> {
    if limit == -1 {
        return Ok(None);
    }
    let invalid = |_| SqlError::new(SqlState::InvalidParameterValue, format!("invalid connection limit: {limit}"));
    u32::try_from(limit).map(Some).map_err(invalid)
}

/// Names that begin with `pg_` are the system's.
pub(crate) fn check_not_reserved(name: &str, detail: &str) -> SqlResult<()> {
    if !name.starts_with("pg_") {
        return Ok(());
    }
    Err(SqlError::new(SqlState::ReservedName, format!("role name \"{name}\" is reserved")).with_detail(detail))
}
