//! Which statements change only a session's [private catalog](catalog_store::private), and when that has to be published.

use std::collections::BTreeSet;

use catalog::{Catalog, Descriptor, Difference, Sharding};
use catalog_store::{
    Footprint, LockClass, PrivateCatalog, is_system_schema,
    private::{is_private, stored_under},
};
use plan::{AlterTable, CreateTable, Ddl};
use sql_error::SqlResult;
use types::Oid;

use crate::Draft;

/// How a statement stands to the private catalog.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Privacy {
    /// The schema of temporary relations, while it is private.
    pub(crate) schema: Option<Oid>,
    pub(crate) scope: Scope,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// It has locked nothing, since it names only private relations or has not begun.
    Private,
    /// It shares the catalog's lock, and knows the prepared transactions.
    Shared,
    /// It also names a private relation, which others will have to find.
    Publishing,
}

impl Privacy {
    pub(crate) fn covers(self, object: &Descriptor) -> bool {
        self.schema.is_some_and(|schema| is_private(object, schema))
    }

    /// Whether a relation or index is private.
    pub(crate) fn has(self, relation: Oid, catalog: &Catalog) -> bool {
        catalog.owner_of(relation).is_some_and(|object| self.covers(object))
    }

    /// Whether the session's temporary relations are private, or would be if it made one.
    pub(crate) fn is_possible(self, draft: &Draft) -> bool {
        self.schema.is_some() || draft.catalog.schema(&draft.actor.temp_schema).is_none()
    }

    /// Whether a statement that names these relations needs nothing that other sessions could know of.
    pub(crate) fn admits(self, ddl: &Ddl, named: &[Oid], draft: &Draft) -> bool {
        let is_new_here = |schema: &str| schema == draft.actor.temp_schema && self.is_possible(draft);
        let is_of_its_kind = match ddl {
            Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } => {
                is_new_here(&table.name.schema) && !asks_for_shards(table)
            }
            Ddl::CreateSequence { name, .. } => is_new_here(&name.schema),
            _ if named.is_empty() => false,
            Ddl::CreateIndex(index) => !index.concurrently,
            Ddl::AlterTable { actions, .. } => !actions.iter().any(changes_shards),
            _ => {
                matches!(ddl, Ddl::Drop { .. } | Ddl::Truncate { .. } | Ddl::Rename { .. } | Ddl::AlterSequence { .. })
            }
        };
        is_of_its_kind && named.iter().all(|relation| self.has(*relation, &draft.catalog))
    }

    /// Whether the private catalog's invariants would not hold after a statement's changes of private and of shared objects.
    pub(crate) fn must_publish(
        self,
        (private, shared): (&[Difference<'_>], &Footprint),
        after: &Catalog,
        ids: &PrivateCatalog,
    ) -> SqlResult<bool> {
        let stands_alone = |object: &Descriptor| {
            let is_spread = matches!(object, Descriptor::Table(table)
                if table.is_placed() || table.sharding != Sharding::Range { shards: 1 });
            !is_spread && stored_under(object).is_none_or(|id| ids.has_id(id))
        };
        let may_be_needed = |object: &Descriptor| match object {
            Descriptor::Role(_) | Descriptor::Database(_) => true,
            _ => is_system_schema(object.oid()) || self.covers(object),
        };
        Ok(self.scope == Scope::Publishing
            || !private.iter().filter_map(|difference| difference.new).all(stands_alone)
            || !named_by(&Footprint::of(private, after)?, after).all(may_be_needed)
            || named_by(shared, after).any(|object| self.covers(object)))
    }
}

/// The objects that a change has written or refers to.
fn named_by<'c>(footprint: &Footprint, catalog: &'c Catalog) -> impl Iterator<Item = &'c Descriptor> + use<'c> {
    let descriptors = footprint.locks().filter(|(object, _)| object.class == LockClass::Descriptor as u8);
    let oids: BTreeSet<Oid> = descriptors.filter_map(|(object, _)| u32::try_from(object.id).ok().map(Oid)).collect();
    oids.into_iter().filter_map(|oid| catalog.get(oid))
}

fn asks_for_shards(table: &CreateTable) -> bool {
    let plan::ShardingOptions { shards, by_hash, key, colocate_with } = &table.sharding;
    let is_placed = table.replication_factor != 0 || !table.placement.is_anywhere();
    shards.is_some() || by_hash.is_some() || !key.is_empty() || colocate_with.is_some() || is_placed
}

fn changes_shards(action: &AlterTable) -> bool {
    use AlterTable::{Placement, ReplicationFactor, Reshard, SplitAt};
    matches!(action, SplitAt(_) | Reshard(_) | ReplicationFactor(_) | Placement { .. })
}
