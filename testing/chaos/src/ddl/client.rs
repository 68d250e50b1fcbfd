//! A client that makes transactions of random statements in a schema of its own, and compares it with the model.

use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio_postgres::{Client, SimpleQueryMessage};

use super::{
    Shared,
    model::{Model, Step, Table},
};
use crate::{
    check::Violation,
    history::Outcome,
    session::{Failure, Session, Stage, within},
};

/// Statements of a transaction.
const STEPS_MAX: usize = 12;
/// Transactions between two comparisons.
const COMPARED_EVERY: u64 = 8;

/// A client with its schema.
pub(super) struct Worker {
    pub(super) schema: String,
    session: Session,
    rng: StdRng,
    /// What is committed.
    model: Model,
    /// Number of the last transaction, which it writes into the table `done`.
    number: u64,
    /// With one node, whoever is connected has no reason to fail.
    strict: bool,
}

/// Why a transaction ended before its commit.
enum Broken {
    /// The connection or the cluster.
    Fault(Failure),
    /// The answer was wrong.
    Wrong(Violation),
}

impl Worker {
    pub(super) fn new(shared: &Shared, number: usize) -> Self {
        let rng = StdRng::seed_from_u64(shared.seed.wrapping_mul(1000) + number as u64);
        let session = Session::new(shared.nodes.clone(), number, shared.errors.clone());
        Self {
            schema: format!("client{number}"),
            session,
            rng,
            model: Model::default(),
            number: 0,
            strict: shared.nodes.len() == 1,
        }
    }

    /// Makes its schema.
    pub(super) async fn prepare(&mut self) -> Result<(), Violation> {
        let schema = &self.schema;
        let sql = format!("CREATE SCHEMA {schema}; CREATE TABLE {schema}.done (number bigint PRIMARY KEY)");
        self.ask(&sql).await.map(drop)
    }

    /// Works until it is stopped or something is wrong. Answers how many transactions were committed.
    pub(super) async fn work(&mut self, shared: &Shared) -> Result<u64, Violation> {
        let mut committed = 0;
        while !shared.stopped() {
            committed += u64::from(self.transact().await?);
            if self.number.is_multiple_of(COMPARED_EVERY) {
                self.compare().await?;
            }
        }
        self.compare().await?;
        Ok(committed)
    }

    /// Makes a transaction; answers whether it was committed.
    async fn transact(&mut self) -> Result<bool, Violation> {
        self.session.client().await;
        self.number += 1;
        let mut model = self.model.clone();
        let outcome = match self.change(&mut model).await {
            Ok(()) => self.end().await?,
            Err(Broken::Wrong(violation)) => return Err(violation),
            Err(Broken::Fault(failure)) => {
                self.session.failed(&failure, Stage::Statement);
                self.session.roll_back().await;
                Outcome::Failed
            }
        };
        let happened = match outcome {
            Outcome::Ok => true,
            Outcome::Failed => false,
            Outcome::Unknown => self.is_done().await?,
        };
        if happened {
            self.model = model;
        }
        Ok(happened)
    }

    /// Ends the transaction, mostly with a commit.
    async fn end(&mut self) -> Result<Outcome, Violation> {
        let commits = self.rng.random_ratio(5, 6);
        let Some(client) = self.session.same() else { return Ok(Outcome::Failed) };
        let end = if commits { "COMMIT" } else { "ROLLBACK" };
        match within(client.batch_execute(end)).await {
            Ok(()) => Ok(if commits { Outcome::Ok } else { Outcome::Failed }),
            Err(failure) => match self.judge(end, failure) {
                Broken::Wrong(violation) => Err(violation),
                Broken::Fault(failure) => Ok(self.session.failed(&failure, Stage::Commit)),
            },
        }
    }

    /// Whether the last transaction was committed although nobody said so.
    async fn is_done(&mut self) -> Result<bool, Violation> {
        let sql = format!("SELECT count(*) FROM {}.done WHERE number = {}", self.schema, self.number);
        Ok(self.ask(&sql).await? == [["1"]])
    }

    async fn change(&mut self, model: &mut Model) -> Result<(), Broken> {
        let begin = format!("BEGIN; INSERT INTO {}.done VALUES ({})", self.schema, self.number);
        self.run(&Step { sql: begin, refused: None }).await?;
        let mut savepoints: Vec<Model> = Vec::new();
        for _ in 0..self.rng.random_range(1..=STEPS_MAX) {
            match self.rng.random_range(0..12) {
                0 => {
                    savepoints.push(model.clone());
                    self.run(&Step { sql: format!("SAVEPOINT s{}", savepoints.len()), refused: None }).await?;
                }
                1 if !savepoints.is_empty() => {
                    let at = self.rng.random_range(0..savepoints.len());
                    savepoints.truncate(at + 1);
                    model.clone_from(&savepoints[at]);
                    self.run(&Step { sql: format!("ROLLBACK TO s{}", at + 1), refused: None }).await?;
                }
                2 if !savepoints.is_empty() => {
                    let sql = format!("RELEASE s{}", savepoints.len());
                    savepoints.pop();
                    self.run(&Step { sql, refused: None }).await?;
                }
                _ => {
                    let step = model.step(&self.schema, &mut self.rng);
                    self.run(&step).await?;
                }
            }
        }
        Ok(())
    }

    /// Runs a statement; one that must fail does so behind a savepoint.
    async fn run(&mut self, step: &Step) -> Result<(), Broken> {
        let Some(client) = self.session.same() else { return Ok(()) };
        let Some(expected) = step.refused else {
            let answer = within(client.batch_execute(&step.sql)).await;
            return answer.map_err(|failure| self.judge(&step.sql, failure));
        };
        let run = async |sql: &str| within(client.batch_execute(sql)).await;
        let answer = match run("SAVEPOINT refused").await {
            Ok(()) => run(&step.sql).await,
            Err(failure) => return Err(self.judge("SAVEPOINT refused", failure)),
        };
        match answer {
            Err(failure) if failure.code() == expected => {
                let back = "ROLLBACK TO refused; RELEASE refused";
                run(back).await.map_err(|failure| self.judge(back, failure))
            }
            Err(failure) => Err(self.judge(&step.sql, failure)),
            Ok(()) => Err(Broken::Wrong(Violation::new("not refused", format!("{}, {expected}", step.sql)))),
        }
    }

    /// What no fault of the cluster causes is wrong. Clients touch nothing in common, so they are never in each other's way.
    fn judge(&self, sql: &str, failure: Failure) -> Broken {
        let is_fault = match failure.code() {
            "hang" => false,
            "40001" | "40P01" | "40003" | "55P03" => !self.strict,
            _ => failure.ends_connection(),
        };
        if is_fault {
            return Broken::Fault(failure);
        }
        let detail = format!("{} in transaction {}: {sql}: {failure:?}", self.schema, self.number);
        Broken::Wrong(Violation::new("refused", detail))
    }

    /// Asks until some node answers; every value is text, and NULL is `-`.
    async fn ask(&mut self, sql: &str) -> Result<Vec<Vec<String>>, Violation> {
        loop {
            let client: &Client = self.session.client().await;
            let failure = match within(client.simple_query(sql)).await {
                Ok(messages) => return Ok(messages.iter().filter_map(values).collect()),
                Err(failure) => failure,
            };
            let failure = match self.judge(sql, failure) {
                Broken::Wrong(violation) => return Err(violation),
                Broken::Fault(failure) => failure,
            };
            self.session.failed(&failure, Stage::Statement);
        }
    }

    async fn expect(&mut self, sql: &str, expected: Vec<Vec<String>>) -> Result<(), Violation> {
        let found = self.ask(sql).await?;
        if found == expected {
            return Ok(());
        }
        let detail = format!("after transaction {}: {sql}\n  is {found:?}\n  not {expected:?}", self.number);
        Err(Violation::new("differs from the model", detail))
    }

    /// Compares everything that is in the schema with the model.
    pub(super) async fn compare(&mut self) -> Result<(), Violation> {
        let schema = self.schema.clone();
        let sql = format!(
            "SELECT relname, relkind FROM pg_class WHERE relnamespace = '{schema}'::regnamespace ORDER BY relname::text"
        );
        self.expect(&sql, relations(&self.model)).await?;
        for (name, table) in self.model.tables.clone() {
            self.compare_table(&format!("{schema}.{name}"), &table).await?;
        }
        Ok(())
    }

    async fn compare_table(&mut self, relation: &str, table: &Table) -> Result<(), Violation> {
        let columns: String = table.columns.iter().map(|column| format!(", {column}")).collect();
        let rows = table.rows.iter().map(|(id, row)| {
            let (a, further) = (row[0], &row[1..]);
            let further = further.iter().map(|value| text(*value));
            [id.to_string(), text(a), text(a.map(|a| -a))].into_iter().chain(further).collect()
        });
        self.expect(&format!("SELECT id, a, b{columns} FROM {relation} ORDER BY id"), rows.collect()).await?;
        let counted = table.sequence.iter().map(|_| "n");
        let names = ["id", "a", "b"].into_iter().chain(counted).chain(table.columns.iter().map(String::as_str));
        let mut names: Vec<Vec<String>> = names.map(|name| vec![name.to_owned()]).collect();
        names.sort();
        let attributes = "SELECT attname FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped AND attrelid";
        self.expect(&format!("{attributes} = '{relation}'::regclass ORDER BY attname::text"), names).await?;
        for (column, _) in table.indexes.values() {
            self.compare_index(relation, table, column).await?;
        }
        Ok(())
    }

    /// Looks for rows by some values of an indexed column, and by one that no row has.
    async fn compare_index(&mut self, relation: &str, table: &Table, column: &str) -> Result<(), Violation> {
        let values = table.values(column);
        let wanted: Vec<i32> = values.iter().flatten().copied().take(3).chain([-1]).collect();
        for value in wanted {
            let rows = table.rows.keys().zip(&values).filter(|(_, found)| **found == Some(value));
            let expected = rows.map(|(id, _)| vec![id.to_string()]).collect();
            self.expect(&format!("SELECT id FROM {relation} WHERE {column} = {value} ORDER BY id"), expected).await?;
        }
        Ok(())
    }
}

/// Names and kinds of all relations, in order.
fn relations(model: &Model) -> Vec<Vec<String>> {
    let mut all = vec![("done".to_owned(), "r"), ("done_pkey".to_owned(), "i")];
    for (name, table) in &model.tables {
        all.extend([(name.clone(), "r"), (table.key.clone(), "i")]);
        all.extend(table.sequence.iter().map(|sequence| (sequence.clone(), "S")));
        all.extend(table.indexes.keys().map(|index| (index.clone(), "i")));
    }
    all.sort();
    all.into_iter().map(|(name, kind)| vec![name, kind.to_owned()]).collect()
}

fn text(value: Option<i32>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

fn values(message: &SimpleQueryMessage) -> Option<Vec<String>> {
    let SimpleQueryMessage::Row(row) = message else { return None };
    Some((0..row.len()).map(|at| row.get(at).unwrap_or("-").to_owned()).collect())
}
