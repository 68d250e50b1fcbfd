//! CREATE, ALTER and DROP RULE. Rules are a part of their relation's descriptor, ordered by name.

use catalog::{Descriptor, RuleDescriptor, TableDescriptor, ViewDescriptor};
use plan::{AlterRule, CreateRule, QualifiedName, RuleChange};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, depend::Target, lookup::Found};

impl Changes<'_> {
    pub(crate) async fn create_rule(&mut self, create: &CreateRule) -> SqlResult<()> {
        let (relation, name, rules) = self.draft.rules_of(&create.relation)?;
        let mut rule = create.rule.clone();
        match rules.iter().find(|known| known.name == rule.name) {
            Some(known) if create.or_replace => rule.oid = known.oid,
            Some(_) => {
                let message = format!("rule \"{}\" for relation \"{name}\" already exists", rule.name);
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            None => rule.oid = self.new_oid().await?,
        }
        self.change_rules(relation, |rules| {
            rules.retain(|known| known.oid != rule.oid);
            rules.push(rule);
        })
        .await
    }

    pub(crate) async fn alter_rule(&mut self, alter: &AlterRule) -> SqlResult<()> {
        let if_exists = matches!(alter.change, RuleChange::Drop { if_exists: true, .. });
        if if_exists && self.draft.find_relation(&alter.relation).is_none() {
            self.notice(format!("relation \"{}\" does not exist, skipping", alter.relation.name));
            return Ok(());
        }
        let (relation, name, rules) = self.draft.rules_of(&alter.relation)?;
        let Some(rule) = rules.iter().find(|known| known.name == alter.name).map(|rule| rule.oid) else {
            let message = format!("rule \"{}\" for relation \"{name}\" does not exist", alter.name);
            if if_exists {
                self.notice(format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        match &alter.change {
            RuleChange::Drop { cascade, .. } => {
                let all = self.closure(&[Target::Rule(relation, rule)], *cascade)?;
                self.drop_all(&all).await
            }
            RuleChange::Rename(new_name) => {
                if rules.iter().any(|known| known.name == *new_name) {
                    let message = format!("rule \"{new_name}\" for relation \"{name}\" already exists");
                    return Err(SqlError::new(SqlState::DuplicateObject, message));
                }
                self.change_rule(relation, rule, |rule| rule.name.clone_from(new_name)).await
            }
            RuleChange::Enable(enabled) => {
                self.draft
                    .catalog
                    .table(relation)
                    .map_or(Ok(()), |table| self.check_not_waiting(table, "ALTER TABLE"))?;
                self.change_rule(relation, rule, |rule| rule.enabled = *enabled).await
            }
            RuleChange::Comment(text) => {
                let text = text.clone().filter(|text| !text.is_empty());
                self.change_rule(relation, rule, |rule| rule.comment = text).await
            }
        }
    }

    async fn change_rule(
        &mut self,
        relation: Oid,
        rule: Oid,
        change: impl FnOnce(&mut RuleDescriptor),
    ) -> SqlResult<()> {
        self.change_rules(relation, |rules| {
            if let Some(rule) = rules.iter_mut().find(|known| known.oid == rule) {
                change(rule);
            }
        })
        .await
    }

    /// Removes a rule, with what it is a part of or alone.
    pub(crate) async fn drop_rule(&mut self, relation: Oid, rule: Oid) -> SqlResult<()> {
        self.change_rules(relation, |rules| rules.retain(|known| known.oid != rule)).await
    }

    async fn change_rules(&mut self, relation: Oid, change: impl FnOnce(&mut Vec<RuleDescriptor>)) -> SqlResult<()> {
        let sorted = move |rules: &mut Vec<RuleDescriptor>| {
            change(rules);
            rules.sort_by(|a, b| a.name.cmp(&b.name));
        };
        match self.draft.catalog.get(relation).cloned() {
            Some(Descriptor::Table(table)) => {
                self.lock_table(&table).await?;
                let mut table = TableDescriptor::clone(&table);
                sorted(&mut table.rules);
                self.put_table(table)
            }
            Some(Descriptor::View(view)) => {
                let mut view = ViewDescriptor::clone(&view);
                sorted(&mut view.rules);
                self.put(Descriptor::View(view.into()))
            }
            _ => Ok(()),
        }
    }
}

impl Draft {
    /// A table or view, its name and its rules.
    fn rules_of(&self, name: &QualifiedName) -> SqlResult<(Oid, String, Vec<RuleDescriptor>)> {
        match self.find_relation(name) {
            Some(Found::Table(table)) => Ok((table.oid, table.name.clone(), table.rules.clone())),
            Some(Found::View(view)) => Ok((view.oid, view.name.clone(), view.rules.clone())),
            Some(_) => {
                let message = format!("relation \"{}\" cannot have rules", name.name);
                Err(SqlError::new(SqlState::WrongObjectType, message))
            }
            None => Err(self.undefined_relation(name)),
        }
    }
}
