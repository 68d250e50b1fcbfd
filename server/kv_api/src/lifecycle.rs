//! Making and closing shards.
//!
//! No role may create tables in the shards' schema: it could take the name of another role's shard, or reopen its own. A superuser's
//! session therefore lends the caller that privilege within one transaction. Ownership and the shard quota are checked as the caller's.

use catalog::{Catalog, Descriptor, rights::Rights};
use catalog_store::BOOTSTRAP_ROLE;
use proto::{SqlError, SqlResult, SqlState};
use session::{Engine, Session};
use types::{Datum, Oid, quote::quote_identifier};

const SCHEMA: &str = "sharddb_kv";
/// One row. A sequence would not do, as each node draws from a block of its own.
const COUNTER: &str = "last_shard";

/// Whoever owns the database can store settings for it, and no trigger may run as the superuser.
const SETTINGS: [(&str, &str); 4] = [
    ("session_replication_role", "replica"),
    ("role", "none"),
    ("lock_timeout", "20s"),
    ("sharddb.default_shards", "1"),
];

pub(crate) fn active_table(shard: u64) -> String {
    format!("{SCHEMA}.shard_{shard}")
}

pub(crate) fn closed_table(shard: u64) -> String {
    format!("{SCHEMA}.closed_{shard}")
}

/// An authenticated role in a database.
pub(crate) struct Caller {
    pub(crate) role: String,
    pub(crate) database: Oid,
    pub(crate) may_create: bool,
}

impl Caller {
    pub(crate) async fn new_shard(&self, engine: &Engine, retention_seconds: u32) -> SqlResult<u64> {
        if !self.may_create {
            let message = "permission denied: a new shard needs the CREATE privilege on the database";
            return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
        }
        self.install(engine).await?;
        let mut session = self.begin(engine).await?;
        let made = async {
            let next = format!("UPDATE {SCHEMA}.{COUNTER} SET id = id + 1 RETURNING id");
            let Some(Datum::Int8(id @ 1..)) = session.first_value(&next).await? else {
                return Err(SqlError::new(SqlState::DataCorrupted, format!("{SCHEMA}.{COUNTER} has no id")));
            };
            let shard = id.unsigned_abs();
            commit(&mut session, self.with_create(definition(shard, retention_seconds))).await.map(|()| shard)
        }
        .await;
        session.close().await;
        made
    }

    pub(crate) async fn close_shard(&self, engine: &Engine, shard: u64) -> SqlResult<()> {
        let table = active_table(shard);
        // The grant holds up everybody's new shards, so the wait for the shard's users comes before it.
        let mut statements = self.as_role(vec![format!("LOCK {table}")]);
        statements.extend(self.with_create(vec![format!("ALTER TABLE {table} RENAME TO closed_{shard}")]));
        if !is_installed(&engine.store().catalog().get(self.database).await?.catalog)? {
            return Err(SqlError::new(SqlState::UndefinedTable, "the database has no key-value shards"));
        }
        self.transact(engine, statements).await
    }

    /// Makes the schema and the counter, unless they exist.
    async fn install(&self, engine: &Engine) -> SqlResult<()> {
        let catalogs = engine.store().catalog();
        if is_installed(&catalogs.get(self.database).await?.catalog)? {
            return Ok(());
        }
        let statements = vec![
            format!("CREATE SCHEMA {SCHEMA}"),
            format!("GRANT USAGE ON SCHEMA {SCHEMA} TO PUBLIC"),
            format!("CREATE TABLE {SCHEMA}.{COUNTER} (one bool PRIMARY KEY CHECK (one), id int8 NOT NULL)"),
            format!("INSERT INTO {SCHEMA}.{COUNTER} VALUES (true, 0)"),
        ];
        let installed = self.transact(engine, statements).await;
        // Another call may have been faster.
        if is_installed(&catalogs.get(self.database).await?.catalog)? { Ok(()) } else { installed }
    }

    fn as_role(&self, statements: Vec<String>) -> Vec<String> {
        let set = format!("SET LOCAL ROLE {}", quote_identifier(&self.role));
        [vec![set], statements, vec!["SET LOCAL ROLE NONE".to_owned()]].concat()
    }

    fn with_create(&self, statements: Vec<String>) -> Vec<String> {
        let (privilege, role) = (format!("CREATE ON SCHEMA {SCHEMA}"), quote_identifier(&self.role));
        let (grant, revoke) = (format!("GRANT {privilege} TO {role}"), format!("REVOKE {privilege} FROM {role}"));
        // Otherwise two transactions would change the schema's access list at once, and one would fail.
        let queue = format!("UPDATE {SCHEMA}.{COUNTER} SET id = id");
        [vec![queue, grant], self.as_role(statements), vec![revoke]].concat()
    }

    async fn begin(&self, engine: &Engine) -> SqlResult<Session> {
        let mut session = Session::for_worker(engine, self.database, BOOTSTRAP_ROLE, "sharddb kv", &SETTINGS).await?;
        session.execute_text("BEGIN").await?;
        Ok(session)
    }

    async fn transact(&self, engine: &Engine, statements: Vec<String>) -> SqlResult<()> {
        let mut session = self.begin(engine).await?;
        let committed = commit(&mut session, statements).await;
        session.close().await;
        committed
    }
}

async fn commit(session: &mut Session, statements: Vec<String>) -> SqlResult<()> {
    for statement in statements {
        session.execute_text(&statement).await?;
    }
    session.execute_text("COMMIT").await.map(drop)
}

/// Fails for a schema or a counter of an ordinary role, which could have the superuser run its code.
fn is_installed(catalog: &Catalog) -> SqlResult<bool> {
    let Some(schema) = catalog.schema(SCHEMA) else { return Ok(false) };
    let is_trusted = |owner| Rights::of_role(catalog, owner).is_superuser();
    match catalog.relation_in(schema.oid, COUNTER) {
        Some(Descriptor::Table(counter)) if is_trusted(schema.owner) && is_trusted(counter.owner) => Ok(true),
        _ => {
            let message = format!("schema {SCHEMA} must have the table {COUNTER}, and superusers must own both");
            Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message))
        }
    }
}

/// Part of the disk format. With these options a range table starts in one shard of its own.
fn definition(shard: u64, retention_seconds: u32) -> Vec<String> {
    let table = active_table(shard);
    let mut statements = vec![
        format!(
            "CREATE TABLE {table} (key bytea PRIMARY KEY, value bytea NOT NULL, index_keys bytea[], \
             value_bytes int NOT NULL, written_at timestamptz NOT NULL DEFAULT now()) WITH (shard_by = 'range', shards = 2)"
        ),
        format!("CREATE INDEX ON {table} USING gin (index_keys) WHERE index_keys IS NOT NULL"),
    ];
    if retention_seconds > 0 {
        statements.push(format!("CREATE INDEX ON {table} (written_at)"));
        statements
            .push(format!("ALTER TABLE {table} SET (ttl = '{retention_seconds} seconds', ttl_column = written_at)"));
    }
    statements
}
