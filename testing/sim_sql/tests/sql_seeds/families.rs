//! Clients that race for a few keys, against a foreign key that cascades and a unique constraint. No snapshot may break either.

use rand::RngExt;
use sql_error::SqlState;

use crate::connection::{Answer, Connection};

pub(crate) const SCHEMA: [&str; 2] = [
    "CREATE TABLE parents (id int PRIMARY KEY, nickname int UNIQUE) WITH (shards = 2)",
    "CREATE TABLE children (id int PRIMARY KEY, parent int NOT NULL REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE)",
];

/// Each finds the rows that break a constraint.
const BREACHES: [&str; 3] = [
    "SELECT * FROM children WHERE NOT EXISTS (SELECT FROM parents WHERE parents.id + 0 = parent)",
    "SELECT nickname + 0 FROM parents GROUP BY 1 HAVING count(*) > 1",
    "SELECT id + 0 FROM children GROUP BY 1 HAVING count(*) > 1",
];

pub(crate) async fn change(client: &mut Connection) -> Answer<()> {
    let in_block = client.one_in(2);
    client.sql("SET lock_timeout = 1500").await?;
    if in_block {
        client.begin().await?;
    }
    for _ in 0..client.random.random_range(1..=3) {
        let [parent, other, child] = [5, 5, 12].map(|end| client.random.random_range(0..end));
        let text = match client.random.random_range(0..9) {
            0 => format!("INSERT INTO parents VALUES ({parent}, {other})"),
            1 | 2 => format!("INSERT INTO parents VALUES ({parent}, {other}) ON CONFLICT DO NOTHING"),
            3 => format!("UPDATE parents SET nickname = {other} WHERE id = {parent}"),
            4 => format!("UPDATE parents SET id = {other} WHERE id = {parent}"),
            5 => format!("DELETE FROM parents WHERE id = {parent}"),
            _ => format!(
                "INSERT INTO children VALUES ({child}, {parent}) ON CONFLICT (id) DO UPDATE SET parent = {parent}"
            ),
        };
        client.sql_or(&text, &[SqlState::UniqueViolation, SqlState::ForeignKeyViolation]).await?;
    }
    if in_block {
        // The commit must prove that the locks of the checks were held throughout.
        if client.one_in(4) {
            client.pause(3000).await;
        }
        client.sql("COMMIT").await?;
    }
    Ok(())
}

pub(crate) async fn audit(client: &mut Connection) -> Answer<()> {
    for query in BREACHES {
        let rows = client.sql(query).await?;
        if !rows.is_empty() {
            client.violation(&format!("{query} finds {rows:?}"));
        }
    }
    Ok(())
}
