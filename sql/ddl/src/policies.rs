//! CREATE, ALTER and DROP POLICY, and ALTER TABLE … ROW LEVEL SECURITY.
//!
//! Policies are part of their table's descriptor, ordered by name. They say nothing of how rows lie, so the table keeps its
//! version.

use std::{collections::BTreeSet, sync::Arc};

use binder::Definition;
use catalog::{
    Descriptor, PolicyCommand, PolicyDescriptor, QueryNames, StoredText, TableDescriptor,
    rights::{PUBLIC, must_own},
};
use plan::{
    AlterPolicy, CreatePolicy, NameParts, RelationKind, RoleName, RowSecurityChange, system_catalog::virtual_table,
};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, lookup::Found};

impl Changes<'_> {
    pub(crate) async fn create_policy(&mut self, create: &CreatePolicy) -> SqlResult<()> {
        let table = self.draft.own_table(&create.table)?;
        self.draft.check_new_policy(&table, &create.name)?;
        let (using, using_names) = self.policy_text(&table, create.using.as_deref())?;
        let (check, check_names) = self.policy_text(&table, create.check.as_deref())?;
        let mut policy = PolicyDescriptor {
            oid: self.new_oid().await?,
            name: create.name.clone(),
            permissive: create.permissive,
            command: create.command,
            roles: self.policy_roles(&create.roles)?,
            using,
            check,
            depends_on: Vec::new(),
            using_names,
            check_names,
        };
        policy.depends_on = self.draft.used_by_policy(&table, &policy)?;
        self.change_policies(&table, |policies| policies.push(policy))
    }

    pub(crate) fn alter_policy(&mut self, alter: &AlterPolicy) -> SqlResult<()> {
        let table = self.draft.own_table(&alter.table)?;
        let policies = &table.access.rows.policies;
        let Some(known) = policies.iter().find(|policy| policy.name == alter.name) else {
            return Err(missing(&alter.name, &table.name));
        };
        let mut changed = known.clone();
        if let Some(new_name) = &alter.new_name {
            self.draft.check_new_policy(&table, new_name)?;
            changed.name.clone_from(new_name);
        }
        if let Some(roles) = &alter.roles {
            changed.roles = self.policy_roles(roles)?;
        }
        let refused = match known.command {
            PolicyCommand::Select | PolicyCommand::Delete if alter.check.is_some() => {
                Some("only USING expression allowed for SELECT, DELETE")
            }
            PolicyCommand::Insert if alter.using.is_some() => Some("only WITH CHECK expression allowed for INSERT"),
            _ => None,
        };
        if let Some(message) = refused {
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        if let Some(text) = &alter.using {
            (changed.using, changed.using_names) = self.policy_text(&table, Some(text))?;
        }
        if let Some(text) = &alter.check {
            (changed.check, changed.check_names) = self.policy_text(&table, Some(text))?;
        }
        changed.depends_on = self.draft.used_by_policy(&table, &changed)?;
        self.change_policies(&table, |policies| {
            policies.retain(|policy| policy.oid != changed.oid);
            policies.push(changed);
        })
    }

    pub(crate) fn drop_policy(&mut self, name: &str, table: &NameParts, if_exists: bool) -> SqlResult<()> {
        let resolved = self.draft.resolved(table)?;
        if if_exists && self.draft.find_relation(&resolved).is_none() {
            self.notice(format!("relation \"{}\" does not exist, skipping", resolved.name));
            return Ok(());
        }
        if !if_exists
            && self
                .draft
                .find_relation(&resolved)
                .is_some_and(|found| !matches!(found.kind(), RelationKind::Table | RelationKind::Index))
        {
            return Err(missing(name, &resolved.name));
        }
        let table = self.draft.own_table(table)?;
        if !table.access.rows.policies.iter().any(|policy| policy.name == name) {
            if !if_exists {
                return Err(missing(name, &table.name));
            }
            self.notice(format!("policy \"{name}\" for relation \"{}\" does not exist, skipping", table.name));
            return Ok(());
        }
        self.change_policies(&table, |policies| policies.retain(|policy| policy.name != name))
    }

    pub(crate) fn set_row_security(
        &mut self,
        name: &NameParts,
        if_exists: bool,
        changes: &[RowSecurityChange],
    ) -> SqlResult<()> {
        let resolved = self.draft.resolved(name)?;
        match self.draft.find_relation(&resolved) {
            None if if_exists => {
                self.notice(format!("relation \"{}\" does not exist, skipping", resolved.name));
                return Ok(());
            }
            Some(found) if found.kind() != RelationKind::Table => {
                let what = "ALTER action ENABLE ROW SECURITY";
                let message = format!("{what} cannot be performed on relation \"{}\"", resolved.name);
                let kind = crate::errors::kind_word(found.kind());
                return Err(SqlError::new(SqlState::WrongObjectType, message)
                    .with_detail(format!("This operation is not supported for {kind}s.")));
            }
            _ => {}
        }
        let mut table = TableDescriptor::clone(self.draft.own_table(name)?.as_ref());
        self.check_not_waiting(&table, "ALTER TABLE")?;
        for change in changes {
            match change {
                RowSecurityChange::Enabled(on) => table.access.rows.enabled = *on,
                RowSecurityChange::Forced(on) => table.access.rows.forced = *on,
            }
        }
        self.put(Descriptor::Table(Arc::new(table)))
    }

    /// Takes a role out of a policy; one that is for nobody goes.
    pub(crate) fn forget_policy_role(&mut self, table: Oid, name: &str, role: Oid) -> SqlResult<()> {
        let table = self.draft.table(table)?;
        self.change_policies(&table, |policies| {
            for policy in policies.iter_mut().filter(|policy| policy.name == name) {
                policy.roles.retain(|known| *known != role);
            }
            policies.retain(|policy| !policy.roles.is_empty());
        })
    }

    /// Drops one policy, as something that it depends on goes.
    pub(crate) fn drop_policy_of(&mut self, table: Oid, policy: Oid) -> SqlResult<()> {
        let Ok(table) = self.draft.table(table) else { return Ok(()) };
        self.change_policies(&table, |policies| policies.retain(|known| known.oid != policy))
    }

    fn change_policies(
        &mut self,
        table: &TableDescriptor,
        change: impl FnOnce(&mut Vec<PolicyDescriptor>),
    ) -> SqlResult<()> {
        let before: Vec<Oid> = table.access.rows.policies.iter().map(|policy| policy.oid).collect();
        let mut table = table.clone();
        change(&mut table.access.rows.policies);
        table.access.rows.policies.sort_by(|one, other| one.name.cmp(&other.name));
        let is_left = |oid: &Oid| table.access.rows.policies.iter().any(|policy| policy.oid == *oid);
        before.into_iter().filter(|oid| !is_left(oid)).for_each(|gone| self.remove_comments(gone));
        self.put(Descriptor::Table(Arc::new(table)))
    }

    /// A condition as it is kept, checked, with what its names mean.
    fn policy_text(
        &self,
        table: &TableDescriptor,
        text: Option<&str>,
    ) -> SqlResult<(Option<String>, Option<QueryNames>)> {
        let Some(text) = text else { return Ok((None, None)) };
        let text = binder::policy_condition(text, table, &self.draft.bind_context())?;
        let names = self.names_to_store(Definition::of_policy(table, StoredText { text: &text, names: None }))?;
        Ok((Some(text), names))
    }

    /// Whom a policy is for; without anybody it is for everybody, as with PUBLIC.
    fn policy_roles(&mut self, names: &[RoleName]) -> SqlResult<Vec<Oid>> {
        if names.is_empty() {
            return Ok(vec![PUBLIC]);
        }
        let roles = self.draft.grantees(names)?;
        if !roles.contains(&PUBLIC) {
            return Ok(roles);
        }
        if roles.len() > 1 {
            let message = "ignoring specified roles other than PUBLIC";
            let mut notice = Notice::warning(SqlState::InvalidParameterValue, message);
            notice.message = notice.message.with_hint("All roles are members of the PUBLIC role.");
            self.notices.push(notice);
        }
        Ok(vec![PUBLIC])
    }
}

impl Draft {
    /// The table of a name, which the present user must own.
    fn own_table(&self, name: &NameParts) -> SqlResult<Arc<TableDescriptor>> {
        let name = self.resolved(name)?;
        let table = match self.find_relation(&name) {
            Some(Found::Table(table)) if table.materialized.is_none() => table,
            Some(_) => {
                let message = format!("\"{}\" is not a table", name.name);
                return Err(SqlError::new(SqlState::WrongObjectType, message));
            }
            None if virtual_table("pg_catalog", &name.name).is_some() => {
                let message = format!("permission denied: \"{}\" is a system catalog", name.name);
                return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
            }
            None => return Err(self.undefined_relation(&name)),
        };
        match self.rights().owns(&Descriptor::Table(Arc::clone(&table))) {
            true => Ok(table),
            false => Err(must_own("relation", &name.name)),
        }
    }

    fn check_new_policy(&self, table: &TableDescriptor, name: &str) -> SqlResult<()> {
        if !table.access.rows.policies.iter().any(|policy| policy.name == name) {
            return Ok(());
        }
        let message = format!("policy \"{name}\" for table \"{}\" already exists", table.name);
        Err(SqlError::new(SqlState::DuplicateObject, message))
    }

    /// The relations and routines that the conditions of a policy use.
    fn used_by_policy(&self, table: &TableDescriptor, policy: &PolicyDescriptor) -> SqlResult<Vec<Oid>> {
        let mut used = BTreeSet::new();
        for stored in policy.using_text().into_iter().chain(policy.check_text()) {
            used.extend(Definition::of_policy(table, stored).references(&self.bind_context())?.objects);
        }
        Ok(used.into_iter().collect())
    }
}

fn missing(name: &str, table: &str) -> SqlError {
    let message = format!("policy \"{name}\" for table \"{table}\" does not exist");
    SqlError::new(SqlState::UndefinedObject, message)
}
