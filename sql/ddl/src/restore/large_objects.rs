//! Large objects of restored databases. Their rows name the database and roles, and lie in tables that all databases share.

use std::collections::HashMap;

use access::large_objects::spans_of_database;
use bytes::Bytes;
use catalog::{
    large_object::{OBJECTS, PAGES, read_acl, store_acl},
    rights::{Acl, AclItem, PUBLIC},
    row,
};
use proto::kv::Span;
use sql_error::SqlResult;
use types::{Datum, OBJECT_OIDS_END, Oid};

use super::Plan;

/// A large object with a higher OID was given it by its maker. Passing over that would use up the cluster's ids.
const GENERATED_MAX: u32 = OBJECT_OIDS_END / 4;

pub(super) fn is_theirs(key: &[u8]) -> bool {
    [PAGES.storage_id, OBJECTS.storage_id].map(Some).contains(&proto::table_id(key))
}

pub(super) struct LargeObjects {
    /// A span of the source, what its keys will begin with, and that database with its owner.
    places: Vec<(Span, Bytes, Oid, Oid)>,
    roles: HashMap<Oid, Oid>,
    /// The highest OID so far that `lo_create` may have chosen.
    pub(super) highest: u32,
}

impl LargeObjects {
    pub(super) fn new(plan: &Plan) -> SqlResult<Self> {
        let mut places = Vec::new();
        for (former, database, owner) in &plan.databases {
            let spans = spans_of_database(*former)?.into_iter().zip(spans_of_database(*database)?);
            places.extend(spans.map(|(from, to)| (from, to.start, *database, *owner)));
        }
        Ok(Self { places, roles: plan.roles.clone(), highest: 0 })
    }

    pub(super) fn spans(&self) -> impl Iterator<Item = Span> {
        self.places.iter().map(|(span, ..)| span.clone())
    }

    /// Key and value here; `None` for a row of another database.
    pub(super) fn moved(&mut self, key: &[u8], value: Option<&[u8]>) -> SqlResult<Option<(Bytes, Option<Bytes>)>> {
        let found = self.places.iter().find_map(|(span, to, database, owner)| {
            Some(([&to[..], key.strip_prefix(&span.start[..])?].concat(), *database, *owner))
        });
        let Some((key, database, database_owner)) = found else { return Ok(None) };
        let Some(value) = value else { return Ok(Some((key.into(), None))) };
        let table = if proto::table_id(&key) == Some(PAGES.storage_id) { &PAGES } else { &OBJECTS };
        let mut row = row::decode_row(table, value)?;
        row[0] = Datum::Oid(database.0);
        if let [_, Datum::Oid(object), Datum::Oid(owner), acl] = &mut row[..] {
            // Roles are made only for the descriptors that name them.
            let role = |former: Oid| if former == PUBLIC { Some(former) } else { self.roles.get(&former).copied() };
            *owner = role(Oid(*owner)).unwrap_or(database_owner).0;
            let item =
                |item: &AclItem| Some(AclItem { grantee: role(item.grantee)?, grantor: role(item.grantor)?, ..*item });
            *acl = store_acl(read_acl(acl)?.map(|acl| acl.items().iter().filter_map(item).collect::<Acl>()).as_ref())?;
            self.highest = self.highest.max(if *object < GENERATED_MAX { *object } else { 0 });
        }
        Ok(Some((key.into(), Some(row::encode_row(table, &row, row::writer_of(value)?)?.into()))))
    }
}
