//! Making and closing shards.
//!
//! Both are DDL in a session of the caller, so privileges, quotas, event triggers and the audit log apply as in SQL. No role may
//! create tables in the shards' schema: it could take the name of another role's shard, or reopen its own. The caller is therefore
//! lent that privilege within one transaction. DDL keeps indexes and sequences from taking those names.

use catalog::{Catalog, Descriptor, rights::Rights};
use catalog_store::BOOTSTRAP_ROLE;
use session::{Elevated, Engine, Session};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, quote::quote_identifier};

const SCHEMA: &str = "sharddb_kv";
/// One row. A sequence would not do, as each node draws from a block of its own.
const COUNTER: &str = "last_shard";

const APPLICATION: &str = "sharddb kv";
/// Whoever owns the database can store other settings for it. The path is for the functions of event triggers; it is not the
/// caller's own, by which its code could run while it has the privilege.
const SETTINGS: [(&str, &str); 3] =
    [("search_path", "public"), ("lock_timeout", "20s"), ("sharddb.default_shards", "1")];
/// For making the schema. No trigger may run as the superuser.
const INSTALL_SETTINGS: [(&str, &str); 3] =
    [("search_path", ""), ("session_replication_role", "replica"), ("role", "none")];

pub(crate) fn active_table(shard: u64) -> String {
    format!("{SCHEMA}.shard_{shard}")
}

pub(crate) fn closed_table(shard: u64) -> String {
    format!("{SCHEMA}.closed_{shard}")
}

/// An authenticated role in a database.
pub(crate) struct Caller {
    /// The role that has logged in, and the one that its sessions act as.
    pub(crate) user: String,
    pub(crate) role: String,
    pub(crate) database: Oid,
    pub(crate) may_create: bool,
}

impl Caller {
    #[boxed::future]
    pub(crate) async fn new_shard(&self, engine: &Engine, retention_seconds: u32) -> SqlResult<u64> {
        let mut session = self.session(engine).await?;
        let made = async {
            if !self.may_create {
                let message = "permission denied: a new shard needs the CREATE privilege on the database";
                return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
            }
            self.install(engine).await?;
            session.execute_text("BEGIN").await?;
            let shard = self.next_id(&mut session).await?;
            self.commit_with_create(&mut session, &definition(shard, retention_seconds)).await.map(|()| shard)
        }
        .await;
        end(session, made).await
    }

    #[boxed::future]
    pub(crate) async fn close_shard(&self, engine: &Engine, shard: u64) -> SqlResult<()> {
        if !is_installed(&engine.store().catalog().get(self.database).await?.catalog)? {
            return Err(SqlError::new(SqlState::UndefinedTable, "the database has no key-value shards"));
        }
        let (mut session, table) = (self.session(engine).await?, active_table(shard));
        let closed = async {
            // The grant holds up everybody's new shards, so the wait for the shard's users comes before it.
            execute(&mut session, &["BEGIN".to_owned(), format!("LOCK {table}")]).await?;
            self.commit_with_create(&mut session, &[format!("ALTER TABLE {table} RENAME TO closed_{shard}")]).await
        }
        .await;
        end(session, closed).await
    }

    async fn session(&self, engine: &Engine) -> SqlResult<Session> {
        let gone = || SqlError::new(SqlState::InvalidAuthorizationSpecification, "the role was dropped or renamed");
        let user = engine.role(&self.user).await?.ok_or_else(gone)?;
        let role = [("role", if self.role == self.user { "none" } else { self.role.as_str() })];
        Session::for_worker(engine, self.database, user.oid, APPLICATION, &[&SETTINGS[..], &role[..]].concat()).await
    }

    /// Makes the schema and the counter, unless they exist.
    async fn install(&self, engine: &Engine) -> SqlResult<()> {
        let catalogs = engine.store().catalog();
        if is_installed(&catalogs.get(self.database).await?.catalog)? {
            return Ok(());
        }
        let statements = [
            "BEGIN".to_owned(),
            format!("CREATE SCHEMA {SCHEMA}"),
            format!("GRANT USAGE ON SCHEMA {SCHEMA} TO PUBLIC"),
            format!("CREATE TABLE {SCHEMA}.{COUNTER} (one bool PRIMARY KEY CHECK (one), id int8 NOT NULL)"),
            format!("INSERT INTO {SCHEMA}.{COUNTER} VALUES (true, 0)"),
            "COMMIT".to_owned(),
        ];
        let settings = [&SETTINGS[..], &INSTALL_SETTINGS[..]].concat();
        let mut session = Session::for_worker(engine, self.database, BOOTSTRAP_ROLE, APPLICATION, &settings).await?;
        let installed = execute(&mut session, &statements).await;
        session.close().await;
        // Another call may have been faster.
        if is_installed(&catalogs.get(self.database).await?.catalog)? { Ok(()) } else { installed }
    }

    /// Passes over ids of which a name is taken, or no shard could be made ever again. Each of those is an object of the catalog.
    async fn next_id(&self, session: &mut Session) -> SqlResult<u64> {
        let next = format!("UPDATE {SCHEMA}.{COUNTER} SET id = id + 1 RETURNING id");
        loop {
            let Some(Datum::Int8(id @ 1..)) = Elevated(session).first_value(&next).await? else {
                return Err(SqlError::new(SqlState::DataCorrupted, format!("{SCHEMA}.{COUNTER} has no id")));
            };
            let snapshot = session.engine().store().catalog().get(self.database).await?;
            let is_taken = |name: &String| {
                snapshot.catalog.relation(SCHEMA, name).is_some()
                    || snapshot.catalog.index_owner(SCHEMA, name).is_some()
            };
            if ![format!("shard_{id}"), format!("closed_{id}")].iter().any(is_taken) {
                return Ok(id.unsigned_abs());
            }
        }
    }

    async fn commit_with_create(&self, session: &mut Session, statements: &[String]) -> SqlResult<()> {
        let (privilege, role) = (format!("CREATE ON SCHEMA {SCHEMA}"), quote_identifier(&self.role));
        // Otherwise two transactions would change the schema's access list at once, and one would fail.
        Elevated(session).first_value(&format!("UPDATE {SCHEMA}.{COUNTER} SET id = id")).await?;
        Elevated(session).first_value(&format!("GRANT {privilege} TO {role}")).await?;
        execute(session, statements).await?;
        Elevated(session).first_value(&format!("REVOKE {privilege} FROM {role}")).await?;
        session.execute_text("COMMIT").await.map(drop)
    }
}

async fn execute(session: &mut Session, statements: &[String]) -> SqlResult<()> {
    for statement in statements {
        session.execute_text(statement).await?;
    }
    Ok(())
}

/// Ends a caller's session, which rolls back what it has not committed.
async fn end<T>(mut session: Session, outcome: SqlResult<T>) -> SqlResult<T> {
    if let Err(error) = &outcome {
        session.audit_error(error);
    }
    session.close().await;
    outcome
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
