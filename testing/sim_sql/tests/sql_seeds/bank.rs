//! Transfers between accounts. Each also writes a row of its own, so any snapshot tells what its balances must be.
//!
//! The table of transfers is partitioned and refers to the accounts. Archiving moves a row to the other partition.

use std::collections::{BTreeMap, BTreeSet};

use chaos::history::Outcome;
use parking_lot::Mutex;
use rand::RngExt;
use sql_error::SqlState;
use tokio::time::Instant;
use types::Datum;

use crate::{
    connection::{Answer, Connection, integers},
    engines::STATEMENT_MAX,
};

/// Most transfers are between the first so many accounts.
const HOT_ACCOUNTS: i64 = 12;

pub(crate) struct Bank {
    accounts: i64,
    /// By the transfer's id. It is unknown from before its first statement.
    outcomes: Mutex<Vec<Outcome>>,
}

fn settled<T>(answer: &Answer<T>) -> Outcome {
    answer.as_ref().err().copied().unwrap_or(Outcome::Ok)
}

impl Bank {
    pub(crate) fn new(accounts: i64) -> Self {
        Self { accounts, outcomes: Mutex::default() }
    }

    pub(crate) fn schema(&self, sharding: &str) -> Vec<String> {
        let partition = |name, stage| format!("CREATE TABLE {name} PARTITION OF transfers FOR VALUES IN ({stage})");
        vec![
            format!("CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL, code int) WITH ({sharding})"),
            format!("INSERT INTO accounts SELECT n, 0, -n FROM generate_series(0, {}) n", self.accounts - 1),
            "CREATE TABLE transfers (id int, stage int, source int REFERENCES accounts, target int REFERENCES accounts, \
             amount int, PRIMARY KEY (id, stage)) PARTITION BY LIST (stage)"
                .to_owned(),
            partition("recent", 0),
            partition("archived", 1),
        ]
    }

    /// How many transfers were acknowledged, and how many there were.
    pub(crate) fn operations(&self) -> (usize, usize) {
        let outcomes = self.outcomes.lock();
        (outcomes.iter().filter(|outcome| **outcome == Outcome::Ok).count(), outcomes.len())
    }

    fn with_outcome(&self, wanted: Outcome) -> BTreeSet<i64> {
        (0..).zip(self.outcomes.lock().iter()).filter(|(_, outcome)| **outcome == wanted).map(|(id, _)| id).collect()
    }

    pub(crate) async fn transfer(&self, client: &mut Connection) {
        let id = {
            let mut outcomes = self.outcomes.lock();
            outcomes.push(Outcome::Unknown);
            outcomes.len() - 1
        };
        let outcome = match self.write(client, id).await {
            Err(_) => Outcome::Failed,
            Ok(()) if client.one_in(10) => Outcome::Failed,
            Ok(()) if client.one_in(8) => commit_in_two_phases(client, id).await,
            Ok(()) => settled(&client.sql("COMMIT").await),
        };
        self.outcomes.lock()[id] = outcome;
    }

    async fn write(&self, client: &mut Connection, id: usize) -> Answer<()> {
        let among = if client.one_in(4) { self.accounts } else { HOT_ACCOUNTS };
        let [source, target, amount] = [among, among, 100].map(|end| client.random.random_range(0..end));
        client.begin().await?;
        client.sql("SET LOCAL lock_timeout = 1500").await?;
        add(client, source, -amount).await?;
        if client.one_in(6) {
            client.sql("SAVEPOINT mistake").await?;
            add(client, target, 1000).await?;
            client.sql("ROLLBACK TO mistake").await?;
        }
        if client.one_in(12) {
            client.pause(3000).await;
        }
        add(client, target, amount).await?;
        client.sql(&format!("INSERT INTO transfers VALUES ({id}, 0, {source}, {target}, {amount})")).await.map(drop)
    }

    pub(crate) async fn archive(&self, client: &mut Connection) -> Answer<()> {
        let remainder = client.random.random_range(0..3);
        client.begin().await?;
        client.sql("SET LOCAL lock_timeout = 1500").await?;
        client.sql(&format!("UPDATE transfers SET stage = 1 - stage WHERE id % 3 = {remainder}")).await?;
        client.sql("COMMIT").await.map(drop)
    }

    /// Compares a snapshot with what the clients were told.
    pub(crate) async fn audit(&self, client: &mut Connection) -> Answer<()> {
        let acknowledged = self.with_outcome(Outcome::Ok);
        client.sql("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
        let columnar = client.choose(&["on", "off"]);
        client.sql(&format!("SET LOCAL sharddb.columnar = {columnar}")).await?;
        let transfers = integers(read(client, "SELECT id, source, target, amount FROM transfers").await?);
        let mut balances: BTreeMap<i64, i64> = (0..self.accounts).map(|account| (account, 0)).collect();
        for [_, source, target, amount] in &transfers {
            *balances.entry(*source).or_default() -= amount;
            *balances.entry(*target).or_default() += amount;
        }
        let ids: BTreeSet<i64> = transfers.iter().map(|[id, ..]| *id).collect();
        if ids.len() != transfers.len() {
            client.violation(&format!("a transfer is there twice: {transfers:?}"));
        }
        if let Some(id) = acknowledged.difference(&ids).next() {
            client.violation(&format!("transfer {id} was acknowledged, and is lost"));
        }
        if let Some(id) = self.with_outcome(Outcome::Failed).intersection(&ids).next() {
            client.violation(&format!("transfer {id} has failed, and is there"));
        }
        let all: Vec<[i64; 2]> = balances.into_iter().map(<[i64; 2]>::from).collect();
        let positive = all.iter().copied().filter(|[_, balance]| *balance > 0).collect();
        // With a limit, the planner follows an index on the balance if there is one.
        let by_index = format!("WHERE balance > 0 ORDER BY balance LIMIT {}", self.accounts);
        for (rest, expected) in [("", all), (&by_index, positive)] {
            let found = integers(read(client, &format!("SELECT id, balance FROM accounts {rest}")).await?);
            if found != expected {
                let wrong: Vec<_> = found.iter().filter(|row| expected.binary_search(row).is_err()).take(5).collect();
                client.violation(&format!(
                    "accounts {rest}: {} rows for {}, wrong: {wrong:?}",
                    found.len(),
                    expected.len()
                ));
            }
        }
        let joined = "SELECT count(*), coalesce(sum(amount), 0) FROM transfers JOIN accounts ON code = -source";
        let expected = [transfers.len() as i64, transfers.iter().map(|row| row[3]).sum()];
        let found = integers(client.sql(joined).await?);
        if found != [expected] {
            client.violation(&format!("{joined} gives {found:?}, not {expected:?}"));
        }
        Ok(())
    }
}

/// The rows of a query, at times through a cursor that is left waiting.
async fn read(client: &mut Connection, query: &str) -> Answer {
    if !client.one_in(3) {
        return client.sql(query).await;
    }
    client.sql(&format!("DECLARE waiting CURSOR FOR {query}")).await?;
    let mut rows = client.sql("FETCH 2 FROM waiting").await?;
    client.pause(2000).await;
    rows.extend(client.sql("FETCH ALL FROM waiting").await?);
    client.sql("CLOSE waiting").await.map(|_| rows)
}

/// Finds the account by its key or by a column that may have an index.
async fn add(client: &mut Connection, account: i64, amount: i64) -> Answer<()> {
    let condition = if client.one_in(4) { format!("code = {}", -account) } else { format!("id = {account}") };
    let text = format!("UPDATE accounts SET balance = balance + {amount} WHERE {condition} RETURNING id");
    let found = integers(client.sql(&text).await?);
    if found != [[account]] {
        client.violation(&format!("{text} finds {found:?}"));
    }
    Ok(())
}

/// A transaction that was prepared must commit, at whichever node and after whichever fault.
async fn commit_in_two_phases(client: &mut Connection, id: usize) -> Outcome {
    if let Err(outcome) = client.sql(&format!("PREPARE TRANSACTION '{id}'")).await {
        return outcome;
    }
    client.close().await;
    client.pause(2000).await;
    let (begun, mut refusals) = (Instant::now(), &[][..]);
    while begun.elapsed() < STATEMENT_MAX {
        if client.sql_or(&format!("COMMIT PREPARED '{id}'"), refusals).await.is_ok() {
            return Outcome::Ok;
        }
        // An attempt whose answer was lost may have done it, or may still be at it.
        refusals = &[SqlState::UndefinedObject, SqlState::ObjectNotInPrerequisiteState];
        let listed = client.sql(&format!("SELECT gid FROM pg_prepared_xacts WHERE gid = '{id}'")).await;
        if listed.is_ok_and(|rows| rows.is_empty()) {
            return Outcome::Ok;
        }
        client.pause(500).await;
    }
    client.violation(&format!("the prepared transaction {id} does not commit"));
    Outcome::Unknown
}

/// Commits the transactions that are still prepared.
pub(crate) async fn commit_prepared(client: &mut Connection) -> Answer<()> {
    for row in client.sql("SELECT gid FROM pg_prepared_xacts ORDER BY 1").await? {
        let [Datum::Text(gid)] = &row[..] else { panic!("{row:?} is no name") };
        client.sql(&format!("COMMIT PREPARED '{gid}'")).await?;
    }
    Ok(())
}
