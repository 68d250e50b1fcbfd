//! Changes of the catalog in prepared transactions.
//!
//! A prepared transaction must be able to commit whatever others do meanwhile, and its locks on objects would not outlive a leader.
//! So it gives them back, and what it has changed is written down beside it.
//!
//! # Why others may go on
//! * Descriptors that it has written are intents until its end. Whoever changes the catalog meanwhile is refused what would meet
//!   them: the same objects, names that it has given, objects that it needs or has dropped ([`CatalogChange::clashes`]).
//! * Writers hear of a changed table only once its descriptor is committed under a new version. So a transaction that has changed a
//!   table which others may be writing cannot be prepared; new and dropped ones do no harm.
//!
//! # Why nobody uses the old descriptors after the commit
//! COMMIT PREPARED makes a new version of the catalog, alone as any change. But it cannot write the version row at its commit point, and
//! its locks on relations end there.
//! * It first notes what it changes, and then announces a later version. Until the row has that, each statement reads the noted descriptors.
//! * It still has the row's lock after it has drawn its commit timestamp. So whoever else moves the row does that later, and its readers
//!   find the new descriptors or keep the transaction from committing at that timestamp.

use std::collections::BTreeSet;

use catalog::{Catalog, Descriptor, TypeKind, temporary::TEMP_SCHEMA_PREFIX};
use proto::kv::PreparedTxn;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{home_of, sequence::lock_position};

/// OIDs below are the system's, but for the first schema.
const FIRST_NEEDED: u32 = crate::PUBLIC_SCHEMA.0;

/// What a transaction has changed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CatalogChange {
    /// Database (0 for what all share) and OID of every descriptor that it has written.
    written: Vec<(u32, u32)>,
    /// Those among them that it has removed.
    removed: BTreeSet<u32>,
    /// What its descriptors refer to.
    needed: BTreeSet<u32>,
    /// Names of its objects, with their schemas.
    names: BTreeSet<(u32, String)>,
}

impl CatalogChange {
    /// The change from one catalog of a database to another.
    ///
    /// # Errors
    /// 0A000 for what cannot wait for COMMIT PREPARED.
    pub fn between(before: &Catalog, after: &Catalog, database: Oid) -> SqlResult<Self> {
        let mut change = Self::default();
        for object in after.objects() {
            let known = before.get(object.oid());
            if known != Some(object) {
                check_may_wait(object, known.is_some(), after)?;
                change.note(object, database);
                change.names.extend(names_of(object));
                change.needed.extend(numbers_in(object)?);
            }
        }
        for object in before.objects().filter(|object| after.get(object.oid()).is_none()) {
            check_may_wait(object, false, before)?;
            change.note(object, database);
            change.removed.insert(object.oid().0);
        }
        Ok(change)
    }

    fn note(&mut self, object: &Descriptor, database: Oid) {
        self.written.push((home_of(object, database).0, object.oid().0));
    }

    /// Whether an object is one that it has written.
    pub fn has_written(&self, oid: Oid) -> bool {
        self.written.iter().any(|(_, written)| *written == oid.0)
    }

    /// Whether one of its descriptors may refer to an object or a colocation group.
    pub fn needs(&self, oid: Oid) -> bool {
        self.needed.contains(&oid.0)
    }

    /// Whether another transaction may not leave an object so; `None` if it has removed it.
    pub fn clashes(&self, oid: Oid, object: Option<&Descriptor>) -> SqlResult<bool> {
        if self.has_written(oid) {
            return Ok(true);
        }
        let Some(object) = object else { return Ok(self.needs(oid)) };
        let is_taken = names_of(object).any(|name| self.names.contains(&name));
        Ok(is_taken || (!self.removed.is_empty() && !numbers_in(object)?.is_disjoint(&self.removed)))
    }

    /// Commits the transaction, with a version of the catalog for it.
    #[boxed::future]
    pub async fn commit(&self, client: &kv::Client, txn: &PreparedTxn) -> SqlResult<()> {
        let (mut alone, version_key) = (client.begin(kv::TxnOptions::default()), crate::version_key());
        lock_position(&mut alone, &version_key).await?;
        let ids: Vec<(Oid, Oid)> = self.written.iter().map(|(home, oid)| (Oid(*home), Oid(*oid))).collect();
        let (key, note) = crate::note_on(client.meta().bump_catalog().await?.0, ids);
        let mut noting = client.begin(kv::TxnOptions::default());
        lock_position(&mut noting, &key).await?;
        noting.put(key, note);
        noting.commit().await?;
        // A node may have read the catalog for the note's version before the note was there.
        let version = client.meta().bump_catalog().await?;
        client.announce_catalog(kv::any_change(version)).await;
        client.commit_prepared(txn, Some((alone.id(), &version_key))).await?;
        alone.put(version_key, crate::encode_version(version.0));
        if let Err(error) = alone.commit().await {
            tracing::debug!(%error, "the version of a prepared transaction is left for whoever closes the gap");
        }
        Ok(())
    }
}

/// 0A000 for a change that others would have to know of before it is committed.
fn check_may_wait(object: &Descriptor, was_there: bool, catalog: &Catalog) -> SqlResult<()> {
    let schema = match object {
        Descriptor::Schema(schema) => schema.oid,
        Descriptor::Table(table) => table.schema,
        Descriptor::View(view) => view.schema,
        Descriptor::Sequence(sequence) => sequence.schema,
        Descriptor::Type(found) => found.schema,
        Descriptor::Routine(routine) => routine.schema,
        Descriptor::Statistics(statistics) => statistics.schema,
        _ => Oid::INVALID,
    };
    if catalog.schema_name(schema).is_some_and(|name| name.starts_with(TEMP_SCHEMA_PREFIX)) {
        let message = "cannot PREPARE a transaction that has operated on temporary objects";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    match object {
        Descriptor::Table(_) if was_there => {
            Err(SqlError::unsupported("PREPARE TRANSACTION after a change of a table that was there before"))
        }
        // Their OIDs say what kind they are, which `clashes` does not follow to arrays and multiranges.
        Descriptor::Type(found) if !was_there && !matches!(found.kind, TypeKind::Composite { .. }) => {
            Err(SqlError::unsupported("PREPARE TRANSACTION after CREATE TYPE or CREATE DOMAIN"))
        }
        _ => Ok(()),
    }
}

/// Names that no other object may have beside this one, with what they are names in.
fn names_of(object: &Descriptor) -> impl Iterator<Item = (u32, String)> {
    const SCHEMAS: Oid = Oid(2615);
    const ROLES: Oid = Oid(1260);
    let indexes = match object {
        Descriptor::Table(table) => table.indexes.iter().map(|index| (table.schema.0, index.name.clone())).collect(),
        _ => Vec::new(),
    };
    let own = match object {
        Descriptor::Schema(_) => Some(SCHEMAS),
        Descriptor::Role(_) => Some(ROLES),
        Descriptor::Table(table) => Some(table.schema),
        Descriptor::View(view) => Some(view.schema),
        Descriptor::Sequence(sequence) => Some(sequence.schema),
        Descriptor::Type(found) => Some(found.schema),
        Descriptor::Routine(routine) => Some(routine.schema),
        Descriptor::Database(_) | Descriptor::Comment(_) | Descriptor::Statistics(_) => None,
    };
    let own = own.map(|schema| (schema.0, object.name().to_owned()));
    own.into_iter().chain(indexes).filter(|(_, name)| !name.is_empty())
}

/// Every number in a descriptor, in its texts as well, which may be the OID of something that it refers to.
fn numbers_in(object: &Descriptor) -> SqlResult<BTreeSet<u32>> {
    let encoded = crate::encode(object)?;
    let tree: Value = serde_json::from_slice(&encoded[1..])
        .map_err(|error| SqlError::internal(format!("a descriptor cannot be read: {error}")))?;
    let mut found = BTreeSet::new();
    let mut waiting = vec![&tree];
    while let Some(value) = waiting.pop() {
        match value {
            Value::Number(number) => found.extend(number.as_u64().and_then(|number| u32::try_from(number).ok())),
            Value::String(text) => {
                found.extend(text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse::<u32>().ok()));
            }
            Value::Array(items) => waiting.extend(items),
            Value::Object(fields) => waiting.extend(fields.values()),
            Value::Null | Value::Bool(_) => {}
        }
    }
    // The type of a relation's rows goes with the relation.
    let relations: Vec<u32> = found.iter().filter_map(|number| Oid(*number).row_relation()).map(|oid| oid.0).collect();
    found.extend(relations);
    found.retain(|number| *number >= FIRST_NEEDED && *number != object.oid().0);
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use catalog::{ColumnDescriptor, ColumnId, TableDescriptor};
    use types::SqlType;

    use super::*;

    const DATABASE: Oid = Oid(5);

    fn table(oid: u32, name: &str) -> Descriptor {
        let column = ColumnDescriptor::new(ColumnId(1), "a", SqlType::new(Oid::INT4));
        Descriptor::Table(Arc::new(TableDescriptor::new(Oid(oid), Oid(2200), name, Oid(10), vec![column])))
    }

    fn change(before: &[Descriptor], after: &[Descriptor]) -> SqlResult<CatalogChange> {
        let of = |objects: &[Descriptor]| {
            let mut catalog = Catalog::of_database(DATABASE);
            objects.iter().cloned().for_each(|object| catalog.put(object));
            catalog
        };
        CatalogChange::between(&of(before), &of(after), DATABASE)
    }

    #[test]
    fn what_meets_a_prepared_change_clashes_with_it() {
        let (old, new) = (table(20_000, "old"), table(20_001, "new"));
        let change = change(std::slice::from_ref(&old), &[new]).expect("it may wait");
        let clashes = |object: &Descriptor| change.clashes(object.oid(), Some(object)).expect("a descriptor");
        assert!(clashes(&old) && clashes(&table(20_002, "new")) && !clashes(&table(20_003, "other")));
        let mut child = TableDescriptor::new(Oid(20_004), Oid(2200), "child", Oid(10), Vec::new());
        child.family.parents.push(Oid(20_000));
        assert!(clashes(&Descriptor::Table(Arc::new(child))));
        assert!(change.clashes(Oid(2200), None).expect("a schema") && !change.clashes(Oid(20_005), None).expect("any"));
    }

    #[test]
    fn tables_that_others_write_may_not_change() {
        let mut changed = TableDescriptor::new(Oid(20_000), Oid(2200), "renamed", Oid(10), Vec::new());
        changed.version = 1;
        let changed = Descriptor::Table(Arc::new(changed));
        let error = change(&[table(20_000, "t")], &[changed]).expect_err("others write it");
        assert_eq!(error.state(), SqlState::FeatureNotSupported);
    }
}
