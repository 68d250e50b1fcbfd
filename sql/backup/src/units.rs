//! Which keys a backup has, from the catalog and its changes.
//!
//! The unit is one index of one storage. It may have been loaded long before the catalog showed it, with timestamps from then. So
//! a backup takes all of it as of the commit that showed it, and its history from there until it is dropped.

use std::collections::{BTreeMap, HashMap, HashSet};

use access::{large_objects::spans_of_database, rows::wire_span};
use catalog::{Descriptor, key, temporary::TEMP_SCHEMA_PREFIX};
use catalog_store::history::DescriptorChange;
use kv::ExportOf;
use proto::{Timestamp, kv::Span};
use sql_error::SqlResult;
use types::Oid;

struct Unit {
    spans: Vec<Span>,
    since: Timestamp,
    /// An earlier backup of the chain has its state at `since`.
    has_base: bool,
}

/// The units of one backup.
pub(crate) struct Units {
    /// `None` is the whole cluster.
    scope: Option<Oid>,
    /// By the database and OID of their descriptor.
    live: HashMap<(Oid, Oid), Vec<Unit>>,
    temporary_schemas: HashSet<(Oid, Oid)>,
    exports: BTreeMap<ExportOf, Vec<Span>>,
}

impl Units {
    /// The exports for the time up to `until`. `initial` are the descriptors at `since`, and `changes` their later versions.
    pub(crate) fn exports(
        scope: Option<Oid>,
        (initial, since, has_base): (&[DescriptorChange], Timestamp, bool),
        mut changes: Vec<DescriptorChange>,
        until: Timestamp,
    ) -> SqlResult<BTreeMap<ExportOf, Vec<Span>>> {
        let is_temporary = |change: &&DescriptorChange| matches!(&change.object, Some(Descriptor::Schema(schema)) if schema.name.starts_with(TEMP_SCHEMA_PREFIX));
        let temporary = initial.iter().chain(&changes).filter(is_temporary);
        let temporary_schemas = temporary.map(|schema| (schema.database, schema.oid)).collect();
        let mut units = Self { scope, live: HashMap::new(), temporary_schemas, exports: BTreeMap::new() };
        initial.iter().try_for_each(|object| units.change(object, since, has_base))?;
        changes.sort_by_key(|change| change.at);
        changes.iter().try_for_each(|change| units.change(change, change.at, false))?;
        std::mem::take(&mut units.live).into_values().flatten().for_each(|unit| units.end(unit, until));
        Ok(units.exports)
    }

    fn change(&mut self, change: &DescriptorChange, at: Timestamp, has_base: bool) -> SqlResult<()> {
        let id = (change.database, change.oid);
        let mut before = self.live.remove(&id).unwrap_or_default();
        let mut after = Vec::new();
        for spans in self.spans_of(change)? {
            after.push(match before.iter().position(|unit| unit.spans == spans) {
                Some(known) => before.swap_remove(known),
                None => Unit { spans, since: at, has_base },
            });
        }
        before.into_iter().for_each(|unit| self.end(unit, at));
        self.live.insert(id, after);
        Ok(())
    }

    fn spans_of(&self, change: &DescriptorChange) -> SqlResult<Vec<Vec<Span>>> {
        Ok(match &change.object {
            Some(Descriptor::Table(table)) if !self.temporary_schemas.contains(&(change.database, table.schema)) => {
                let of_index = |spans: Vec<key::KeySpan>| spans.into_iter().map(wire_span).collect();
                key::stored_spans(table).into_iter().map(|(_, spans)| of_index(spans)).collect()
            }
            Some(Descriptor::Database(database)) if self.scope.is_none_or(|only| only == database.oid) => {
                vec![spans_of_database(database.oid)?]
            }
            _ => Vec::new(),
        })
    }

    fn end(&mut self, unit: Unit, until: Timestamp) {
        if !unit.has_base {
            self.exports.entry(ExportOf::Snapshot(unit.since)).or_default().extend(unit.spans.iter().cloned());
        }
        if unit.since < until {
            self.exports.entry(ExportOf::History(unit.since, until)).or_default().extend(unit.spans);
        }
    }
}
