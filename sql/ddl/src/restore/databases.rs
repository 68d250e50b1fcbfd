//! Restoring whole databases.
//!
//! Objects keep their OIDs, which rows hold for enums and composite types. The exceptions are sequences, whose positions are
//! kept by OID alone, and objects whose OID is that of a role or a database here.

use std::{collections::BTreeSet, sync::Arc};

use access::large_objects::spans_of_database;
use bytes::Bytes;
use catalog::{Catalog, DatabaseDescriptor, Descriptor, TableDescriptor, temporary::TEMP_SCHEMA_PREFIX};
use catalog_store::{POSTGRES_DATABASE, defining_oid};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{OBJECT_OIDS_END, Oid, UserType, renumbering::Renumbering};

use super::planner::{Planner, oids_in};
use crate::{Changes, copy_database::is_own, large_objects::LARGE_OBJECTS};

/// Whether a database of this cluster is as CREATE DATABASE has left it.
pub(super) async fn is_empty(changes: &Changes<'_>, database: Oid) -> SqlResult<bool> {
    let client = changes.store.client();
    let reader = kv::SnapshotReader::new(client.clone(), proto::TxnId::default(), client.timestamp().await?.0);
    for span in spans_of_database(database)? {
        if !reader.scan(&span, kv::ScanOptions { reverse: false, batch_rows: 1 }).await?.0.is_empty() {
            return Ok(false);
        }
    }
    Ok(has_no_objects(&changes.store.catalog().get(database).await?.catalog))
}

fn has_no_objects(catalog: &Catalog) -> bool {
    let first = catalog_store::public_schema().map(|object| object.oid());
    catalog.objects().all(|object| !is_own(object) || first.contains(&object.oid()))
}

fn exists(name: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateDatabase, format!("database \"{name}\" already exists"))
}

/// A catalog without temporary objects.
fn permanent(mut catalog: Catalog) -> Catalog {
    let whole = catalog.clone();
    let is_temporary = |schema: Oid| whole.schema_name(schema).is_some_and(|name| name.starts_with(TEMP_SCHEMA_PREFIX));
    let goes = |object: &Descriptor| is_temporary(object.schema().unwrap_or(object.oid()));
    for object in whole.objects() {
        match object {
            Descriptor::Comment(comment) if whole.owner_of(defining_oid(comment.object)).is_some_and(goes) => {
                catalog.remove(comment.oid);
            }
            _ if goes(object) => catalog.remove(object.oid()),
            Descriptor::Table(table) if !table.family.children.is_empty() => {
                let mut table = TableDescriptor::clone(table);
                table.family.children.retain(|child| !whole.get(*child).is_some_and(goes));
                catalog.put(Descriptor::Table(table.into()));
            }
            _ => {}
        }
    }
    catalog
}

/// A database that is to be restored.
struct Chosen {
    catalog: Catalog,
    /// As it was, but for its name.
    database: DatabaseDescriptor,
    /// The empty database that it fills.
    replaces: Option<Oid>,
    /// Set if it is a new database of this role's, which takes only the contents.
    owner: Option<Oid>,
}

impl Planner<'_, '_> {
    pub(super) async fn everything(&mut self) -> SqlResult<()> {
        let mut chosen = Vec::new();
        for object in self.shared.clone().objects() {
            let Descriptor::Database(database) = object else { continue };
            if self.source.database().is_some_and(|only| only != database.oid) {
                continue;
            }
            let catalog = permanent(self.source.image().catalog(database.oid)?);
            let replaces = self.changes.draft.database(&database.name).map(|existing| existing.oid);
            match replaces {
                Some(existing) if !is_empty(self.changes, existing).await? => {
                    if !has_no_objects(&catalog) {
                        return Err(exists(&database.name));
                    }
                    self.plan.notices.push(format!("database \"{}\" exists, and was left as it is", database.name));
                }
                _ => chosen.push(Chosen {
                    catalog,
                    database: DatabaseDescriptor::clone(database),
                    replaces,
                    owner: None,
                }),
            }
        }
        self.add_databases(chosen).await
    }

    pub(super) async fn one_database(&mut self, name: &str, new_name: &str, owner: Option<Oid>) -> SqlResult<()> {
        let catalog = permanent(self.source.image().catalog(self.source_database(name)?)?);
        let replaces = self.changes.draft.database(new_name).map(|existing| existing.oid);
        // The one database that cannot be dropped to make room.
        let may_replace = |existing| existing == POSTGRES_DATABASE && owner.is_none();
        if let Some(existing) = replaces
            && !(may_replace(existing) && is_empty(self.changes, existing).await?)
        {
            return Err(exists(new_name));
        }
        let former = catalog.database().ok_or_else(|| SqlError::internal("a catalog is not its database's"))?;
        let database = DatabaseDescriptor { name: new_name.to_owned(), ..DatabaseDescriptor::clone(former) };
        self.add_databases(vec![Chosen { catalog, database, replaces, owner }]).await
    }

    async fn add_databases(&mut self, chosen: Vec<Chosen>) -> SqlResult<()> {
        let mut kept = BTreeSet::new();
        for object in chosen.iter().flat_map(|chosen| chosen.catalog.objects()) {
            let is_large_object = matches!(object, Descriptor::Comment(comment) if comment.class == LARGE_OBJECTS);
            kept.extend(if is_large_object { [object.oid()].into() } else { oids_in(object)? });
        }
        self.reserve(&kept).await?;
        for chosen in chosen {
            self.add_database(chosen).await?;
        }
        Ok(())
    }

    /// Sees to it that no new object or type gets one of these OIDs.
    async fn reserve(&mut self, kept: &BTreeSet<Oid>) -> SqlResult<()> {
        let highest = kept.range(..Oid(OBJECT_OIDS_END)).next_back().map_or(0, |oid| oid.0);
        self.plan.first_free_id = highest + 1;
        self.changes.store.new_object_id_from(highest + 1).await?;
        let counted = kept.iter().filter(|oid| matches!(oid.user_type(), Some(UserType::Enum | UserType::Domain)));
        let counted = counted.filter(|oid| catalog::system_domains::get(**oid).is_none());
        let Some(highest) = counted.map(|oid| oid.user_number()).max() else { return Ok(()) };
        let (key, mut txn) =
            (catalog_store::type_numbers_key(), self.changes.store.client().begin(kv::TxnOptions::default()));
        let stored = catalog_store::sequence::lock_position(&mut txn, &key).await?;
        let next = stored.and_then(|bytes| bytes.as_ref().try_into().ok()).map_or(0, u32::from_be_bytes);
        txn.put(key, Bytes::copy_from_slice(&next.max(highest + 1).to_be_bytes()));
        Ok(txn.commit().await.map(drop)?)
    }

    async fn add_database(&mut self, Chosen { catalog, mut database, replaces, owner }: Chosen) -> SqlResult<()> {
        let (former, mut renumbering) = (database.oid, self.renumbering_of(&catalog).await?);
        if owner.is_some() {
            (database.acl, database.settings, database.is_template, database.allow_connections) = Default::default();
            (database.owner, database.connection_limit) = (Oid::INVALID, None);
        }
        if let Descriptor::Database(renumbered) =
            self.renumbered(&Descriptor::Database(database.clone().into()), &mut renumbering)?
        {
            database = Arc::unwrap_or_clone(renumbered);
        }
        database.owner = owner.unwrap_or(database.owner);
        database.oid = match replaces {
            Some(existing) => existing,
            None => self.changes.new_oid().await?,
        };
        let home = database.oid;
        for role in self.source_roles().iter().filter(|_| owner.is_none()) {
            let Some(here) = self.changes.draft.catalog.role(&role.name) else { continue };
            for (_, name, value) in role.settings.iter().filter(|(database, ..)| *database == former) {
                self.plan.role_settings.entry(here.oid).or_default().push((home, name.clone(), value.clone()));
            }
        }
        self.plan.needed.extend(owner);
        self.plan.replaced.extend(replaces);
        self.plan.databases.push((former, home, database.owner));
        self.add_shared(former, Descriptor::Database(database.into())).await?;
        for object in catalog.objects().filter(|object| is_own(object)) {
            match (object, self.renumbered(object, &mut renumbering)?) {
                (Descriptor::Table(old), Descriptor::Table(new)) => {
                    self.add_table(home, old, Arc::unwrap_or_clone(new)).await?
                }
                (Descriptor::Comment(old), Descriptor::Comment(mut new)) if old.class == LARGE_OBJECTS => {
                    Arc::make_mut(&mut new).object = old.object;
                    self.plan.objects.push((home, Descriptor::Comment(new)));
                }
                (_, new) => {
                    if let Descriptor::Sequence(sequence) = object {
                        self.plan.positions.push((new.oid(), self.source.image().position(sequence.oid)?));
                    }
                    self.plan.objects.push((home, new));
                }
            }
        }
        Ok(())
    }

    async fn renumbering_of(&mut self, catalog: &Catalog) -> SqlResult<Renumbering> {
        let mut renumbering = self.map_roles().await?;
        let here = self.changes.draft.catalog.clone();
        let taken = here.objects().filter(|object| !is_own(object)).map(Descriptor::oid);
        let colliding: Vec<Oid> = taken.filter(|oid| catalog.owner_of(*oid).is_some_and(is_own)).collect();
        let sequences = catalog.objects().filter(|object| matches!(object, Descriptor::Sequence(_)));
        for old in sequences.map(Descriptor::oid).chain(colliding.iter().copied()) {
            let new = self.changes.new_oid().await?;
            renumbering.insert(old, new);
            if let (Some(old), Some(new)) = (old.row_type(), new.row_type()) {
                renumbering.insert(old, new);
                old.array_type().zip(new.array_type()).into_iter().for_each(|(old, new)| renumbering.insert(old, new));
            }
        }
        colliding.iter().try_for_each(|oid| check_not_stored(catalog, *oid, &here))?;
        Ok(renumbering)
    }
}

/// Fails if rows may hold the type of a relation that gets another OID.
fn check_not_stored(catalog: &Catalog, relation: Oid, here: &Catalog) -> SqlResult<()> {
    for object in catalog.objects().filter(|object| matches!(object, Descriptor::Table(_) | Descriptor::Type(_))) {
        if oids_in(object)?.into_iter().any(|oid| oid != relation && defining_oid(oid) == relation) {
            let name = catalog.get(relation).map_or("", Descriptor::name);
            let (word, other) = here.get(relation).map_or(("", ""), |other| (other.word(), other.name()));
            let message = format!("type \"{name}\" cannot be restored while {word} \"{other}\" has its OID {relation}");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
    }
    Ok(())
}
