//! Runs and records `.slt` files with the `sqllogictest` crate.
//!
//! The comparison is stricter than that crate's default: a row is one line with one blank between values, blanks count,
//! and so do the types of the columns. `skipif` and `onlyif` know the engines `sharddb` and `postgresql`.

use std::path::Path;

use sqllogictest::{
    DefaultColumnType, MakeConnection, Normalizer, Record, RecordOutput, Runner, TestErrorKind, parse_file,
    strict_column_validator,
};

use crate::{
    Error,
    database::{Connection, Database},
    files,
    tally::{Tally, Verdict},
};

const AS_IS: Normalizer = Clone::clone;

/// The records of a file up to its `halt`.
pub(crate) fn load(path: &Path) -> Result<Vec<Record<DefaultColumnType>>, Error> {
    // The parser panics on a name or a file that is not UTF-8.
    path.to_str().ok_or_else(|| Error::input(path, "the name is not UTF-8"))?;
    files::read(path)?;
    let mut records = parse_file::<DefaultColumnType>(path)
        .map_err(|error| Error::Input(format!("{}: {}", error.location(), error.kind())))?;
    if let Some(halt) = records.iter().position(|record| matches!(record, Record::Halt { .. })) {
        records.truncate(halt);
    }
    for record in &records {
        // A folder of tests from elsewhere must not run shell commands on this machine.
        if let Record::System { loc, .. } = record {
            return Err(Error::Input(format!("{loc}: `system` records are not supported")));
        }
    }
    Ok(records)
}

/// Runs every record, whatever became of those before it.
pub(crate) async fn run(records: Vec<Record<DefaultColumnType>>, database: &Database) -> Tally {
    let mut runner = runner(database);
    let mut tally = Tally::default();
    for record in records {
        let is_sql = matches!(record, Record::Statement { .. } | Record::Query { .. });
        match runner.run_async(record).await {
            Ok(_) if !is_sql => {}
            Ok(RecordOutput::Nothing) => tally.add(Verdict::Skipped),
            Ok(_) => tally.add(Verdict::Same),
            Err(error) => {
                let report = error.display(false).to_string();
                let failed = matches!(error.kind(), TestErrorKind::Fail { .. } | TestErrorKind::LetFail { .. });
                tally.add(if failed { Verdict::Failed(report) } else { Verdict::Wrong(report) });
            }
        }
    }
    runner.shutdown_async().await;
    tally
}

/// Rewrites the expected results of a file with those of the database.
pub(crate) async fn record(path: &Path, database: &Database) -> Result<(), Error> {
    let mut runner = runner(database);
    let recorded = runner.update_test_file(path, " ", same, AS_IS, strict_column_validator).await;
    runner.shutdown_async().await;
    recorded.map_err(|error| Error::input(path, error))
}

fn runner(database: &Database) -> Runner<Connection, impl MakeConnection<Conn = Connection> + use<'_>> {
    let mut runner = Runner::new(move || database.connect());
    runner.with_validator(same);
    runner.with_normalizer(AS_IS);
    runner.with_column_validator(strict_column_validator);
    runner
}

/// Whether every row is the expected line, blanks included.
fn same(_: Normalizer, rows: &[Vec<String>], expected: &[String]) -> bool {
    rows.iter().map(|row| row.join(" ")).eq(expected.iter().map(String::clone))
}
