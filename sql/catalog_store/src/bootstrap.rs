//! What a fresh cluster's catalog holds.

use std::sync::Arc;

use catalog::{
    CommentDescriptor, DatabaseDescriptor, Descriptor, RoleDescriptor, SchemaDescriptor,
    rights::{Acl, AclItem, ObjectKind, PUBLIC, PredefinedRole, Privileges},
};
use sql_error::SqlResult;
use types::Oid;

use crate::{
    BOOTSTRAP_ROLE, INFORMATION_SCHEMA, PG_CATALOG, POSTGRES_DATABASE, PUBLIC_SCHEMA, SHARDDB_SCHEMA, codec, keys,
};

/// OID of the comment on the schema `public`.
const PUBLIC_COMMENT: Oid = Oid(13_002);
/// `pg_namespace` as comments name it.
const SCHEMAS: Oid = Oid(2615);

/// Writes the first catalog unless there is one. `owner` becomes a second superuser with a database of its name, so
/// that a client without options can connect as the user who runs the server.
pub(crate) async fn bootstrap(client: &kv::Client, owner: Option<&str>) -> SqlResult<()> {
    if client.read_latest(keys::version_key()).await?.is_some() {
        return Ok(());
    }
    let mut txn = client.begin(kv::TxnOptions::default());
    let lock = kv::RowLock { mode: proto::kv::LockMode::Update, wait: proto::kv::WaitPolicy::Block, timeout_ms: 0 };
    let version_row = txn.lock(&[keys::version_key()], lock).await?;
    if version_row.iter().any(|row| row.value.is_some()) {
        txn.rollback().await;
        return Ok(());
    }
    for (database, descriptor) in first_objects(client, owner).await? {
        txn.put(keys::descriptor_key(database, descriptor.oid()), codec::encode(&descriptor)?);
    }
    let version = client.meta().bump_catalog().await?;
    txn.put(keys::version_key(), crate::cache::encode_version(version.0));
    txn.commit().await?;
    Ok(())
}

async fn first_objects(client: &kv::Client, owner: Option<&str>) -> SqlResult<Vec<(Oid, Descriptor)>> {
    let shared = Oid::INVALID;
    let mut objects = vec![
        (shared, role(BOOTSTRAP_ROLE, "postgres")),
        (shared, schema_object(PG_CATALOG, "pg_catalog")),
        (shared, schema_object(INFORMATION_SCHEMA, "information_schema")),
        (shared, schema_object(SHARDDB_SCHEMA, "sharddb")),
        (shared, database(POSTGRES_DATABASE, "postgres", BOOTSTRAP_ROLE)),
        (shared, database(Oid(1), "template1", BOOTSTRAP_ROLE)),
        (shared, database(Oid(4), "template0", BOOTSTRAP_ROLE)),
    ];
    objects.extend(public_schema().map(|object| (POSTGRES_DATABASE, object)));
    if let Some(owner) = owner.filter(|owner| *owner != "postgres") {
        let first = client.meta().allocate_object_ids(2).await? as u32;
        let (role_oid, database_oid) = (Oid(first), Oid(first + 1));
        objects.push((shared, role(role_oid, owner)));
        objects.push((shared, database(database_oid, owner, role_oid)));
        objects.extend(public_schema().map(|object| (database_oid, object)));
    }
    Ok(objects)
}

fn role(oid: Oid, name: &str) -> Descriptor {
    let role = RoleDescriptor::new(oid, name);
    let all = RoleDescriptor { login: true, superuser: true, create_role: true, create_db: true, ..role };
    Descriptor::Role(Arc::new(RoleDescriptor { replication: true, bypass_rls: true, ..all }))
}

/// The schema `public` of a new database, which has the same OID in each: it is the database owner's, and everybody may look
/// into it. Beside it stands a comment that pg_dump does not repeat.
pub fn public_schema() -> [Descriptor; 2] {
    let mut schema = SchemaDescriptor::new(PUBLIC_SCHEMA, "public", PredefinedRole::DATABASE_OWNER);
    schema.acl = Some(for_everybody(schema.owner));
    let text = "standard public schema".to_owned();
    let comment = CommentDescriptor { oid: PUBLIC_COMMENT, class: SCHEMAS, object: PUBLIC_SCHEMA, column: 0, text };
    [Descriptor::Schema(Arc::new(schema)), Descriptor::Comment(Arc::new(comment))]
}

fn for_everybody(owner: Oid) -> Acl {
    let (granted, grantable) = (Privileges::USAGE, Privileges::NONE);
    let everybody = AclItem { grantee: PUBLIC, grantor: owner, granted, grantable };
    ObjectKind::Schema.default_acl(owner).concat(&[everybody].into_iter().collect())
}

fn schema_object(oid: Oid, name: &str) -> Descriptor {
    let schema = SchemaDescriptor::new(oid, name, BOOTSTRAP_ROLE);
    Descriptor::Schema(Arc::new(SchemaDescriptor { acl: Some(for_everybody(BOOTSTRAP_ROLE)), ..schema }))
}

fn database(oid: Oid, name: &str, owner: Oid) -> Descriptor {
    let mut database = DatabaseDescriptor::new(oid, name.to_owned(), owner);
    // Templates are for nobody but their owner to change.
    database.acl = name.starts_with("template").then(|| {
        let (granted, grantable) = (Privileges::CONNECT, Privileges::NONE);
        let everybody = AclItem { grantee: PUBLIC, grantor: owner, granted, grantable };
        let own = AclItem { grantee: owner, granted: ObjectKind::Database.all(), ..everybody };
        [everybody, own].into_iter().collect()
    });
    Descriptor::Database(Arc::new(database))
}
