//! Schema changes on the tables that the other clients write. None changes what their queries must answer.

use sql_error::SqlState;

use crate::connection::{Answer, Connection};

/// The name, the uniqueness and the definition of each.
const INDEXES: [(&str, &str, &str); 5] = [
    ("by_balance", "", "accounts (balance)"),
    ("by_code", "UNIQUE", "accounts (code)"),
    ("by_sum", "UNIQUE", "accounts ((balance + id), id) WHERE balance <> 0"),
    ("by_amount", "", "recent (amount)"),
    ("by_parent", "", "children (parent)"),
];

const REWRITES: [&str; 12] = [
    "ALTER TABLE accounts ALTER balance TYPE bigint USING balance + 0",
    "ALTER TABLE accounts ALTER balance TYPE int USING balance + 0",
    "ALTER TABLE accounts ADD IF NOT EXISTS extra int DEFAULT 7 + floor(random())",
    "ALTER TABLE accounts DROP IF EXISTS extra",
    "ALTER TABLE accounts DROP CONSTRAINT IF EXISTS sane, ADD CONSTRAINT sane CHECK (code <= 0)",
    "ALTER TABLE transfers ALTER amount TYPE int USING amount + 0",
    "ALTER TABLE parents ALTER nickname TYPE int USING nickname + 0",
    "ALTER TABLE children DROP CONSTRAINT children_parent_fkey, \
     ADD CONSTRAINT children_parent_fkey FOREIGN KEY (parent) REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE",
    "TRUNCATE children",
    "REINDEX TABLE accounts",
    "REINDEX TABLE parents",
    "LOCK accounts IN SHARE MODE",
];

const ONLINE: [&str; 5] = [
    "ALTER TABLE accounts SET (shard_by = 'range')",
    "ALTER TABLE accounts SET (shard_by = 'hash', shards = 2)",
    "ALTER TABLE parents SET (shards = 3)",
    "ALTER TABLE parents SET (shards = 1)",
    "ANALYZE accounts",
];

fn index_change(client: &mut Connection, how: &str) -> String {
    let (name, unique, keys) = client.choose(&INDEXES);
    match client.one_in(3) {
        true => format!("DROP INDEX {how} IF EXISTS {name}"),
        false => format!("CREATE {unique} INDEX {how} IF NOT EXISTS {name} ON {keys}"),
    }
}

/// One change outside a block, or some in a block that is kept open for a while and may be rolled back.
pub(crate) async fn migrate(client: &mut Connection) -> Answer<()> {
    // As in PostgreSQL, IF NOT EXISTS does not see a name that is taken concurrently.
    let refusals = [SqlState::DuplicateTable];
    client.sql("SET lock_timeout = 2500").await?;
    if client.one_in(3) {
        let text = if client.one_in(2) { index_change(client, "CONCURRENTLY") } else { client.choose(&ONLINE).into() };
        return client.sql_or(&text, &refusals).await.map(drop);
    }
    client.sql("BEGIN").await?;
    for _ in 0..client.choose(&[1, 1, 2]) {
        let text = if client.one_in(2) { index_change(client, "") } else { client.choose(&REWRITES).into() };
        client.sql_or(&text, &refusals).await?;
        if client.one_in(3) {
            client.pause(4000).await;
        }
    }
    let end = client.choose(&["COMMIT", "COMMIT", "ROLLBACK"]);
    client.sql_or(end, &refusals).await.map(drop)
}

/// Compares a table's indexes and constraints with its rows.
pub(crate) async fn audit(client: &mut Connection, table: &str) -> Answer<()> {
    let findings = client.sql(&format!("SELECT object_name, problem, detail FROM sharddb_check('{table}')")).await?;
    if !findings.is_empty() {
        client.violation(&format!("{table} has {:?}", &findings[..findings.len().min(3)]));
    }
    Ok(())
}
