//! One transaction of expiry in one table.
//!
//! A batch is one DELETE. Once a row has made that fail, the rest of the pass walks through the expired rows in key order, and
//! bisects each batch under savepoints until it knows the rows that cannot go.

use std::time::Duration;

use catalog::Catalog;
use catalog_store::{
    records::{self, Record},
    undeleted::UndeletedRows,
};
use ddl::Retention;
use proto::ClusterVersion;
use session::{CommandTag, Engine, JobTarget, Outcome, Session};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Datum, Oid,
    quote::{quote_identifier, quote_literal},
};

use super::TableId;

/// Rows of one transaction.
const BATCH_ROWS: usize = 1000;
/// The longest batch. A trigger may never return.
const BATCH_TIME_MAX: Duration = Duration::from_secs(300);
/// Undeleted rows of a table that are shown, and the characters of each one's key and error.
const SHOWN_ROWS_MAX: usize = 100;
const SHOWN_CHARACTERS_MAX: usize = 256;

/// It gives way to clients' locks, and fails instead of overlooking rows that a policy hides.
const SETTINGS: [(&str, &str); 4] =
    [("lock_timeout", "500ms"), ("row_security", "off"), ("statement_timeout", "5min"), ("extra_float_digits", "3")];

/// Where a pass through a table stands.
#[derive(Clone, Default)]
pub(super) enum Pass {
    /// No row has failed so far.
    #[default]
    Plain,
    /// It has dealt with the rows up to a key, which is given as SQL.
    Walking { after: Option<String>, undeleted: UndeletedRows },
}

/// The parts of a batch's statements, and their table, whose owner runs them.
#[derive(PartialEq)]
struct Statements {
    target: JobTarget,
    table: String,
    key: Vec<String>,
    expired: String,
}

/// The key of an expired row.
struct Key {
    literal: String,
    shown: String,
}

impl Statements {
    fn of(catalog: &Catalog, table: Oid) -> Option<Self> {
        let table = catalog.table(table)?;
        let Retention { ttl, column } = Retention::of(table)?;
        let columns = table.primary().columns.iter().filter_map(|key| table.column(key.column));
        let columns = columns.map(|column| quote_identifier(&column.name).to_string()).collect();
        let schema = catalog.schema_name(table.schema)?;
        Some(Self {
            target: JobTarget::of(catalog, table.oid)?,
            table: format!("ONLY {}.{}", quote_identifier(schema), quote_identifier(&table.name)),
            key: if table.has_hidden_row_id() { vec!["ctid".to_owned()] } else { columns },
            expired: format!("{} < now() - {}::interval", quote_identifier(column), quote_literal(ttl)),
        })
    }
}

struct Batch {
    session: Session,
    statements: Statements,
}

/// Whether a row may be the cause, and not the moment.
fn is_lasting(error: &SqlError) -> bool {
    !error.state().is_transient() && !["53", "55P03", "57", "58"].iter().any(|class| error.code().starts_with(class))
}

fn shortened(text: &str) -> String {
    text.chars().take(SHOWN_CHARACTERS_MAX).collect()
}

/// Runs the next batch of a pass. Answers how the pass goes on; `None` at its end.
pub(super) async fn delete_batch(engine: Engine, (database, table): TableId, pass: Pass) -> SqlResult<Option<Pass>> {
    let Some(statements) = Statements::of(&engine.store().catalog().get(database).await?.catalog, table) else {
        return Ok(None);
    };
    let session = Session::for_worker(&engine, database, statements.target.owner, "sharddb ttl", &SETTINGS).await?;
    let (mut batch, is_plain) = (Batch { session, statements }, matches!(pass, Pass::Plain));
    let none = UndeletedRows { database, table, ..UndeletedRows::default() };
    let outcome = tokio::time::timeout(BATCH_TIME_MAX, Box::pin(batch.run(&engine, pass, &none))).await;
    batch.session.close().await;
    match outcome.map_err(|_| SqlError::new(SqlState::QueryCanceled, "the batch took too long"))? {
        Err(error) if is_plain && is_lasting(&error) => {
            tracing::warn!(%database, %table, error = error.message(), "could not delete expired rows");
            Ok(Some(Pass::Walking { after: None, undeleted: none }))
        }
        outcome => outcome,
    }
}

/// Stores what a complete pass has left.
async fn report(client: &kv::Client, undeleted: &UndeletedRows) -> SqlResult<()> {
    let (name, wanted) = (undeleted.name(), Some(undeleted.clone()).filter(|rows| rows.count > 0));
    if client.cluster_version() >= ClusterVersion::UNDELETED_ROWS && records::get(client, &name).await? != wanted {
        records::update(client, &name, |_| Ok(wanted)).await?;
    }
    Ok(())
}

impl Batch {
    async fn run(&mut self, engine: &Engine, pass: Pass, none: &UndeletedRows) -> SqlResult<Option<Pass>> {
        let Statements { table, key, expired, .. } = &self.statements;
        let some =
            format!("SELECT {} FROM {table} WHERE {expired} LIMIT {BATCH_ROWS} FOR UPDATE SKIP LOCKED", key.join(", "));
        self.session.execute_text("BEGIN").await?;
        self.session.execute_text(&format!("LOCK {table} IN SHARE UPDATE EXCLUSIVE MODE NOWAIT")).await?;
        // From here on the lock keeps the table's name and parameters as they are.
        let now = engine.store().catalog().get(none.database).await?;
        if Statements::of(&now.catalog, none.table).as_ref() != Some(&self.statements) {
            return Ok(None);
        }
        let (rows, next) = match pass {
            Pass::Plain => (self.delete(&some).await?, Pass::Plain),
            Pass::Walking { after, mut undeleted } => {
                let mut keys = self.keys_after(after.as_deref()).await?;
                self.delete_what_can_go(&keys, &mut undeleted).await?;
                (keys.len(), Pass::Walking { after: keys.pop().map(|key| key.literal), undeleted })
            }
        };
        self.session.execute_text("COMMIT").await?;
        if rows == BATCH_ROWS {
            return Ok(Some(next));
        }
        report(engine.client(), if let Pass::Walking { undeleted, .. } = &next { undeleted } else { none }).await?;
        Ok(None)
    }

    /// Deletes the expired rows whose keys are in a list or a query. Answers how many.
    async fn delete(&mut self, keys: &str) -> SqlResult<usize> {
        let Statements { target, table, key, expired } = &self.statements;
        let delete = format!("DELETE FROM {table} WHERE ({}) IN ({keys}) AND ({expired}) IS TRUE", key.join(", "));
        Ok(match self.session.execute_unforced(target, &delete).await? {
            Outcome::Command(CommandTag::Delete(rows)) => usize::try_from(rows).unwrap_or(usize::MAX),
            _ => 0,
        })
    }

    async fn keys_after(&mut self, after: Option<&str>) -> SqlResult<Vec<Key>> {
        let Statements { target, table, key, expired } = &self.statements;
        let (columns, places) = (key.join(", "), |place: &str| vec![place; key.len()].join(", "));
        let beyond = after.map(|after| format!(" AND ({columns}) > {after}")).unwrap_or_default();
        let query = format!(
            "SELECT format('({})', {columns}), format('({})', {columns}) FROM {table} WHERE {expired}{beyond} \
             ORDER BY {columns} LIMIT {BATCH_ROWS} FOR UPDATE SKIP LOCKED",
            places("%L"),
            places("%s"),
        );
        let mut keys = Vec::new();
        if let Outcome::Rows { fields, mut rows } = self.session.execute_unforced(target, &query).await? {
            while let Some(batch) = rows.next().await? {
                for row in batch.datums(&fields, 0..batch.rows())? {
                    let [Datum::Text(literal), Datum::Text(values)] = &row[..] else {
                        return Err(SqlError::internal("the key of an expired row is no text"));
                    };
                    keys.push(Key { literal: literal.to_string(), shown: shortened(&format!("({columns})={values}")) });
                }
            }
        }
        Ok(keys)
    }

    async fn delete_what_can_go(&mut self, keys: &[Key], undeleted: &mut UndeletedRows) -> SqlResult<()> {
        // What fails without any row is no row's fault.
        self.delete(&format!("({})", vec!["NULL"; self.statements.key.len()].join(", "))).await?;
        self.session.execute_text("SET CONSTRAINTS ALL IMMEDIATE").await?;
        let mut parts = vec![keys];
        while let Some(part) = parts.pop().filter(|part| !part.is_empty()) {
            self.session.execute_text("SAVEPOINT part").await?;
            let literals: Vec<&str> = part.iter().map(|key| key.literal.as_str()).collect();
            if let Err(error) = self.delete(&literals.join(", ")).await {
                if !is_lasting(&error) {
                    return Err(error);
                }
                self.session.execute_text("ROLLBACK TO part").await?;
                if let [key] = part {
                    undeleted.count += 1;
                    undeleted.first.push((key.shown.clone(), shortened(error.message())));
                    undeleted.first.truncate(SHOWN_ROWS_MAX);
                } else {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                }
            }
            self.session.execute_text("RELEASE part").await?;
        }
        Ok(())
    }
}
