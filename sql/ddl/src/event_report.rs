//! What a statement has made, changed and dropped, for event triggers. It is read off the descriptors that the statement wrote.

use std::collections::{HashMap, HashSet};

use catalog::{Catalog, Descriptor};
use plan::Ddl;
use types::Oid;

use crate::{
    Changes,
    depend::Target,
    lock_modes::locked_relations,
    object_identity::{Identities, ObjectIdentity},
    tag,
};

/// Why a statement drops objects, beside those that belong to these.
#[derive(Default)]
pub(crate) struct DropReasons {
    pub(crate) named: HashSet<Target>,
    pub(crate) cascaded: HashSet<Target>,
}

#[derive(Debug, Default)]
pub struct EventReport {
    pub commands: Vec<DdlCommand>,
    pub dropped: Vec<DroppedObject>,
}

/// A row of `pg_event_trigger_ddl_commands()`.
#[derive(Debug)]
pub struct DdlCommand {
    pub tag: String,
    pub kind: String,
    /// GRANT and its kin name none.
    pub object: Option<ObjectIdentity>,
    pub in_extension: bool,
}

/// A row of `pg_event_trigger_dropped_objects()`.
#[derive(Debug)]
pub struct DroppedObject {
    pub object: ObjectIdentity,
    pub is_named: bool,
    pub is_cascaded: bool,
}

impl Changes<'_> {
    /// Of a statement that has run.
    pub fn event_report(&self, ddl: &Ddl) -> EventReport {
        let (old, new) = (self.touched_objects(&self.base.catalog), self.touched_objects(&self.draft.catalog));
        let before: HashMap<Target, &ObjectIdentity> = old.iter().map(|object| (object.target, object)).collect();
        let after: HashSet<Target> = new.iter().map(|object| object.target).collect();
        let (kept, made): (Vec<_>, Vec<_>) = new.iter().partition(|object| before.contains_key(&object.target));
        let is_changed = |object: &&ObjectIdentity| before[&object.target].definition != object.definition;
        // Parts that have changed, then whole descriptors.
        let changed = kept.iter().copied().filter(is_changed);
        let changed: Vec<_> =
            changed.chain(kept.iter().copied().filter(|object| object.definition.is_empty())).collect();
        let dropped =
            old.iter().filter(|object| !after.contains(&object.target)).filter_map(|object| self.dropped(object));
        let mut dropped: Vec<_> = dropped.collect();
        dropped.sort_by_key(|dropped| !dropped.is_named);
        EventReport { commands: self.commands(ddl, &made, &changed, &new), dropped }
    }

    fn touched_objects(&self, catalog: &Catalog) -> Vec<ObjectIdentity> {
        let identities = Identities { catalog, draft: &self.draft };
        let descriptors = self.touched.iter().filter_map(|oid| match catalog.get(*oid)? {
            Descriptor::Comment(comment) => catalog.owner_of(comment.object),
            other => Some(other),
        });
        let is_session_schema = |object: &Descriptor| {
            matches!(object, Descriptor::Schema(_)) && object.name() == self.draft.actor.temp_schema
        };
        descriptors.filter(|object| !is_session_schema(object)).flat_map(|object| identities.of(object)).collect()
    }

    fn dropped(&self, object: &ObjectIdentity) -> Option<DroppedObject> {
        let (DropReasons { named, cascaded }, target) = (&self.drops, object.target);
        let is_there = |oid: Oid| self.draft.catalog.get(oid).is_some();
        let is_told = match target {
            Target::Column(table, _) => is_there(table),
            // Only their comments were touched.
            _ => self.touched.iter().any(|oid| !matches!(self.base.catalog.get(*oid), Some(Descriptor::Comment(_)))),
        };
        let is_named = named.is_empty() || named.contains(&target);
        is_told.then(|| DroppedObject { object: object.clone(), is_named, is_cascaded: cascaded.contains(&target) })
    }

    fn commands(
        &self,
        ddl: &Ddl,
        made: &[&ObjectIdentity],
        changed: &[&ObjectIdentity],
        all: &[ObjectIdentity],
    ) -> Vec<DdlCommand> {
        let tag = tag(ddl);
        let (verb, rest) = tag.split_once(' ').unwrap_or((tag, ""));
        let kind = match rest {
            "TABLE AS" => "table".to_owned(),
            "DOMAIN" => "type".to_owned(),
            "STATISTICS" => "statistics object".to_owned(),
            other => other.to_lowercase(),
        };
        let command = |tag: String, object: &ObjectIdentity| DdlCommand {
            in_extension: matches!(ddl, Ddl::Extension(_)) && object.kind != "extension",
            tag,
            kind: object.kind.to_owned(),
            object: Some(ObjectIdentity {
                // These are in no schema themselves.
                schema: object.schema.clone().filter(|_| !matches!(object.kind, "policy" | "rule" | "trigger")),
                ..object.clone()
            }),
        };
        if verb == "DROP" {
            return Vec::new();
        }
        if matches!(ddl, Ddl::Grant(_) | Ddl::DefaultPrivileges(_)) {
            let kind =
                changed.iter().find(|object| object.definition.is_empty()).map(|object| object.kind.to_uppercase());
            let kind = kind.unwrap_or_default().replace("MATERIALIZED VIEW", "TABLE").replace("VIEW", "TABLE");
            return vec![DdlCommand { tag: tag.to_owned(), kind, object: None, in_extension: false }];
        }
        // As in PostgreSQL, a table comes after its sequences and before its indexes.
        let mut made: Vec<_> = made.iter().copied().filter(|object| has_own_command(object, verb)).collect();
        made.sort_by_key(|object| object.kind != "sequence");
        let is_subject = |object: &ObjectIdentity| verb == "CREATE" && object.kind == kind;
        let tag_of =
            |object| if is_subject(object) { tag.to_owned() } else { format!("CREATE {}", object.kind.to_uppercase()) };
        let mut commands: Vec<_> = made.iter().map(|object| command(tag_of(object), object)).collect();
        if !made.iter().any(|object| is_subject(object)) {
            let named = locked_relations(ddl, &self.base.catalog).first().map(|(oid, _)| *oid);
            let commented = self.touched.iter().find_map(|oid| match self.draft.catalog.get(*oid)? {
                Descriptor::Comment(comment) => Some((comment.object, comment.column)),
                _ => None,
            });
            let is_named = |object: &&ObjectIdentity| match commented {
                Some(address) => (object.oid, object.column) == address,
                None => Some(object.oid) == named && object.column == 0 && (kind == "table" || object.kind == kind),
            };
            let of_kind = || changed.iter().find(|object| object.kind == kind).or(changed.first()).copied();
            commands.extend(all.iter().find(is_named).or_else(of_kind).map(|object| command(tag.to_owned(), object)));
        }
        commands
    }
}

/// Whether a new object is told of by a command of its own. What ALTER TABLE adds is a part of that, but for sequences.
fn has_own_command(object: &ObjectIdentity, verb: &str) -> bool {
    match object.target {
        Target::Column(..) | Target::Default(..) | Target::Constraint(..) | Target::RowType(_) => false,
        Target::Sequence(_) => true,
        _ => verb == "CREATE",
    }
}
