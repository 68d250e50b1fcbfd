//! Descriptors as bytes: a version byte, then JSON. New fields have defaults, so old rows stay readable.

use std::sync::Arc;

use bytes::Bytes;
use catalog::{
    CommentDescriptor, DatabaseDescriptor, Descriptor, RoleDescriptor, RoutineDescriptor, SchemaDescriptor,
    SequenceDescriptor, StatisticsDescriptor, TableDescriptor, TypeDescriptor, ViewDescriptor, rights::Acl,
};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};

/// Version of the encoding. Part of the disk format.
const VERSION: u8 = 1;

#[derive(Serialize)]
enum StoredRef<'a> {
    Database(&'a DatabaseDescriptor),
    Schema(&'a SchemaDescriptor),
    Role(&'a RoleDescriptor),
    Table(&'a TableDescriptor),
    View(&'a ViewDescriptor),
    Sequence(&'a SequenceDescriptor),
    Routine(&'a RoutineDescriptor),
    Type(&'a TypeDescriptor),
    Comment(&'a CommentDescriptor),
    Statistics(&'a StatisticsDescriptor),
}

#[derive(Deserialize)]
pub(crate) enum Stored {
    Database(DatabaseDescriptor),
    Schema(SchemaDescriptor),
    Role(RoleDescriptor),
    Table(Box<TableDescriptor>),
    View(Box<ViewDescriptor>),
    Sequence(SequenceDescriptor),
    Routine(Box<RoutineDescriptor>),
    Type(Box<TypeDescriptor>),
    Comment(CommentDescriptor),
    Statistics(StatisticsDescriptor),
}

/// The stored form of a descriptor.
pub fn encode(descriptor: &Descriptor) -> SqlResult<Bytes> {
    let stored = match descriptor {
        Descriptor::Database(d) => StoredRef::Database(d),
        Descriptor::Schema(d) => StoredRef::Schema(d),
        Descriptor::Role(d) => StoredRef::Role(d),
        Descriptor::Table(d) => StoredRef::Table(d),
        Descriptor::View(d) => StoredRef::View(d),
        Descriptor::Sequence(d) => StoredRef::Sequence(d),
        Descriptor::Routine(d) => StoredRef::Routine(d),
        Descriptor::Type(d) => StoredRef::Type(d),
        Descriptor::Comment(d) => StoredRef::Comment(d),
        Descriptor::Statistics(d) => StoredRef::Statistics(d),
    };
    let mut bytes = vec![VERSION];
    serde_json::to_writer(&mut bytes, &stored)
        .map_err(|error| SqlError::internal(format!("a descriptor cannot be encoded: {error}")))?;
    Ok(bytes.into())
}

/// The descriptor of a stored row.
pub fn decode(bytes: &[u8]) -> SqlResult<Descriptor> {
    let Some((&VERSION, json)) = bytes.split_first() else {
        return Err(corrupted("a catalog row has an unknown version".to_owned()));
    };
    let stored: Stored =
        serde_json::from_slice(json).map_err(|error| corrupted(format!("a catalog row cannot be read: {error}")))?;
    Ok(match stored {
        Stored::Database(d) => Descriptor::Database(Arc::new(d)),
        Stored::Schema(mut d) => {
            d.acl = Acl::known(d.acl.take(), &d.name, d.owner);
            Descriptor::Schema(Arc::new(d))
        }
        Stored::Role(d) => Descriptor::Role(Arc::new(d)),
        Stored::Table(d) => Descriptor::Table(Arc::from(d)),
        Stored::View(d) => Descriptor::View(Arc::from(d)),
        Stored::Sequence(d) => Descriptor::Sequence(Arc::new(d)),
        Stored::Routine(d) => Descriptor::Routine(Arc::from(d)),
        Stored::Type(d) => Descriptor::Type(Arc::from(d)),
        Stored::Comment(d) => Descriptor::Comment(Arc::new(d)),
        Stored::Statistics(d) => Descriptor::Statistics(Arc::new(d)),
    })
}

fn corrupted(message: String) -> SqlError {
    SqlError::new(SqlState::DataCorrupted, message)
}

#[cfg(test)]
mod tests {
    use types::Oid;

    use super::*;

    #[test]
    fn descriptors_round_trip_and_bad_rows_are_errors() {
        let schema = SchemaDescriptor::new(Oid(16_400), "s", Oid(10));
        let descriptor = Descriptor::Schema(Arc::new(schema));
        let bytes = encode(&descriptor).expect("encodes");
        assert_eq!(decode(&bytes).expect("decodes"), descriptor);
        assert!(decode(&[]).is_err());
        assert!(decode(&[9, b'{']).is_err());
        assert!(decode(&bytes[..bytes.len() - 1]).is_err());
    }
}
