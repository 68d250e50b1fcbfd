//! CREATE, ALTER and DROP EVENT TRIGGER, and which statements fire one.

use std::sync::Arc;

use catalog::{DdlEvent, Descriptor, EventTriggerDescriptor, RoleDescriptor, RoutineDescriptor, TriggerEnabled};
use plan::{CommentObject, Ddl, EventTriggerChange, RoutineName};
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, tag, who::refused};

/// What CREATE, ALTER and DROP are followed by in the tags of commands that fire event triggers. A trigger may name kinds that
/// cannot be made here, so that dumps restore.
const KINDS: &str = "ACCESS METHOD,AGGREGATE,CAST,COLLATION,CONVERSION,DOMAIN,EXTENSION,FOREIGN DATA WRAPPER,FOREIGN TABLE,\
    FUNCTION,INDEX,LANGUAGE,LARGE OBJECT,MATERIALIZED VIEW,OPERATOR,OPERATOR CLASS,OPERATOR FAMILY,POLICY,PROCEDURE,PUBLICATION,\
    ROUTINE,RULE,SCHEMA,SEQUENCE,SERVER,STATISTICS,SUBSCRIPTION,TABLE,TEXT SEARCH CONFIGURATION,TEXT SEARCH DICTIONARY,\
    TEXT SEARCH PARSER,TEXT SEARCH TEMPLATE,TRANSFORM,TRIGGER,TYPE,USER MAPPING,VIEW";

/// The other tags of such commands.
const OTHER_TAGS: &str = "ALTER DEFAULT PRIVILEGES,COMMENT,CREATE TABLE AS,DROP OWNED,GRANT,IMPORT FOREIGN SCHEMA,\
    REFRESH MATERIALIZED VIEW,REINDEX,REVOKE,SECURITY LABEL,SELECT INTO";

/// Kinds of objects whose commands fire none.
const SILENT_KINDS: &str = "DATABASE,EVENT TRIGGER,ROLE,SYSTEM,TABLESPACE";

fn is_of_kind(tag: &str, kinds: &str) -> bool {
    let kind = tag.split_once(' ').filter(|(verb, _)| matches!(*verb, "CREATE" | "ALTER" | "DROP"));
    kind.is_some_and(|(_, kind)| kinds.split(',').any(|known| known == kind))
}

fn is_event_tag(tag: &str) -> bool {
    is_of_kind(tag, KINDS) || OTHER_TAGS.split(',').any(|known| known == tag)
}

/// Whether event triggers hear of a statement. They do not of those about shared objects or about themselves.
pub fn fires_event_triggers(ddl: &Ddl) -> bool {
    is_event_tag(tag(ddl))
        && !matches!(
            ddl,
            Ddl::EventTrigger { .. }
                | Ddl::GrantRole(_)
                | Ddl::Comment { object: CommentObject::Database(_) | CommentObject::Role(_), .. }
        )
}

/// A tag of WHEN TAG IN as it is kept.
fn checked_tag(given: &str) -> SqlResult<String> {
    let tag = given.to_ascii_uppercase();
    if is_of_kind(&tag, SILENT_KINDS) {
        return Err(SqlError::new(
            SqlState::FeatureNotSupported,
            format!("event triggers are not supported for {given}"),
        ));
    }
    if !is_event_tag(&tag) {
        let message = format!("filter value \"{given}\" not recognized for filter variable \"tag\"");
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    Ok(tag)
}

fn missing(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("event trigger \"{name}\" does not exist"))
}

/// An event trigger runs code for every role that changes the database, so only a superuser may have one.
fn check_owner(name: &str, owner: &RoleDescriptor) -> SqlResult<()> {
    if owner.superuser {
        return Ok(());
    }
    Err(refused(format!("permission denied to change owner of event trigger \"{name}\""))
        .with_hint("The owner of an event trigger must be a superuser."))
}

impl Changes<'_> {
    pub(crate) async fn change_event_trigger(&mut self, name: &str, change: &EventTriggerChange) -> SqlResult<()> {
        let (function, mut trigger) = match change {
            EventTriggerChange::Create { event, tags, function } => {
                self.new_event_trigger(name, (*event, tags), function).await?
            }
            _ => self.own_event_trigger(name)?.ok_or_else(|| missing(name))?,
        };
        match change {
            EventTriggerChange::Create { .. } => {}
            EventTriggerChange::Enable(enabled) => trigger.enabled = *enabled,
            EventTriggerChange::Rename(new_name) => {
                self.check_event_trigger_name(new_name)?;
                trigger.name.clone_from(new_name);
            }
            EventTriggerChange::Owner(owner) => {
                let owner = self.draft.role_named(owner)?;
                check_owner(name, &owner)?;
                trigger.owner = owner.oid;
            }
            EventTriggerChange::Comment(text) => {
                self.put_comment(EventTriggerDescriptor::CLASS, trigger.oid, 0, text.as_deref()).await?;
            }
        }
        self.replace_event_trigger(function, trigger.oid, Some(trigger))
    }

    async fn new_event_trigger(
        &mut self,
        name: &str,
        (event, tags): (DdlEvent, &[String]),
        function: &RoutineName,
    ) -> SqlResult<(Oid, EventTriggerDescriptor)> {
        if !self.draft.actor.superuser {
            return Err(refused(format!("permission denied to create event trigger \"{name}\""))
                .with_hint("Must be superuser to create an event trigger."));
        }
        if self.store.client().cluster_version() < ClusterVersion::DESCRIPTOR_OPTIONS {
            return Err(SqlError::unsupported("CREATE EVENT TRIGGER before every node is upgraded"));
        }
        if event == catalog::DdlEvent::Login {
            self.store.client().require_version(ClusterVersion::NEWER_PRIVILEGES, "a login trigger")?;
        }
        let tags = tags.iter().map(|tag| checked_tag(tag)).collect::<SqlResult<_>>()?;
        self.check_event_trigger_name(name)?;
        let found = self.named_routine(function, false)?.filter(|found| found.result.oid == Oid::EVENT_TRIGGER);
        let Some(found) = found else {
            let message = format!("function {} must return type event_trigger", function.shown);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        };
        let (oid, owner, enabled) = (self.new_oid().await?, self.draft.actor.role, TriggerEnabled::Origin);
        Ok((found.oid, EventTriggerDescriptor { oid, name: name.to_owned(), owner, event, tags, enabled }))
    }

    fn check_event_trigger_name(&self, name: &str) -> SqlResult<()> {
        if self.draft.catalog.event_triggers().iter().any(|(trigger, _)| trigger.name == name) {
            return Err(SqlError::new(SqlState::DuplicateObject, format!("event trigger \"{name}\" already exists")));
        }
        Ok(())
    }

    /// The trigger of this name with its function, if the present user may change it.
    fn own_event_trigger(&self, name: &str) -> SqlResult<Option<(Oid, EventTriggerDescriptor)>> {
        match self.draft.catalog.event_triggers().into_iter().find(|(trigger, _)| trigger.name == name) {
            Some((trigger, _)) if !self.draft.rights().has_role(trigger.owner) => {
                Err(refused(format!("must be owner of event trigger {name}")))
            }
            found => Ok(found.map(|(trigger, function)| (function.oid, trigger.clone()))),
        }
    }

    pub(crate) fn drop_event_triggers(&mut self, names: &[String], if_exists: bool) -> SqlResult<()> {
        for name in names {
            match self.own_event_trigger(name)? {
                Some((function, trigger)) => self.drop_event_trigger(function, trigger.oid)?,
                None if if_exists => self.notice(format!("{}, skipping", missing(name).message())),
                None => return Err(missing(name)),
            }
        }
        Ok(())
    }

    pub(crate) fn drop_event_trigger(&mut self, function: Oid, trigger: Oid) -> SqlResult<()> {
        self.remove_comments(trigger);
        self.replace_event_trigger(function, trigger, None)
    }

    /// REASSIGN OWNED.
    pub(crate) fn give_event_triggers(&mut self, old: Oid, new: &RoleDescriptor) -> SqlResult<()> {
        let owned = self.draft.catalog.event_triggers().into_iter().filter(|(trigger, _)| trigger.owner == old);
        for (function, trigger) in owned.map(|(trigger, function)| (function.oid, trigger.clone())).collect::<Vec<_>>()
        {
            check_owner(&trigger.name, new)?;
            self.replace_event_trigger(
                function,
                trigger.oid,
                Some(EventTriggerDescriptor { owner: new.oid, ..trigger }),
            )?;
        }
        Ok(())
    }

    fn replace_event_trigger(&mut self, function: Oid, oid: Oid, new: Option<EventTriggerDescriptor>) -> SqlResult<()> {
        // The same statement may have dropped the function.
        let Some(function) = self.draft.catalog.routine(function) else { return Ok(()) };
        let mut function = RoutineDescriptor::clone(function);
        function.event_triggers.retain(|trigger| trigger.oid != oid);
        function.event_triggers.extend(new);
        self.put(Descriptor::Routine(Arc::new(function)))
    }
}
