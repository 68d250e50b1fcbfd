//! The sharding of tables as `pg_dump` is shown it, in `pg_attribute.attoptions` (see `catalog::sharding_hint`).
//!
//! Other clients take these options apart, so they see them as PostgreSQL has them.

use std::collections::HashMap;

use catalog::{
    ColocationGroup, Descriptor, Sharding, TableDescriptor,
    sharding_hint::{CARRIER, ShardingHint, label},
};

use crate::Source;

/// Makes the hints of a catalog's tables.
pub(crate) struct ShardingHints {
    /// For each set of colocated tables, the first label among its tables and how many these are.
    groups: HashMap<ColocationGroup, (String, usize)>,
}

impl ShardingHints {
    /// `None` unless the session is one of `pg_dump`. That is told by the two settings which it always makes, since users may give
    /// it any `application_name`.
    pub(crate) fn for_dump(source: &Source<'_>) -> Option<Self> {
        let host = source.eval.host.as_deref()?;
        if host.setting("synchronize_seqscans")? != "off" || !host.setting("search_path")?.trim_matches('"').is_empty()
        {
            return None;
        }
        let mut groups: HashMap<ColocationGroup, (String, usize)> = HashMap::new();
        for object in source.catalog.objects() {
            if let Descriptor::Table(table) = object
                && let Sharding::Hash { group, .. } = &table.sharding
            {
                let own = label(source.catalog.schema_name(table.schema).unwrap_or_default(), &table.name);
                let (first, tables) = groups.entry(*group).or_insert_with(|| (own.clone(), 0));
                *tables += 1;
                if own < *first {
                    *first = own;
                }
            }
        }
        Some(Self { groups })
    }

    /// Puts a table's hint behind the options of one of its columns.
    pub(crate) fn append(&self, table: &TableDescriptor, options: &mut Vec<String>) {
        let group = match &table.sharding {
            Sharding::Hash { group, .. } => self.groups.get(group).filter(|(_, tables)| *tables > 1),
            Sharding::Range { .. } => None,
        };
        let Some(hint) = ShardingHint::of(table, group.map(|(first, _)| first.clone())) else { return };
        let last = options.pop().unwrap_or_else(|| format!("{}={}", CARRIER.0, CARRIER.1));
        options.push(format!("{last} {hint}"));
    }
}
