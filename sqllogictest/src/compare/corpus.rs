//! The corpus as steps, and the differences it marks as meant.
//!
//! A comment that begins with `Differs:` gives the reason of the records for one server only that follow it, up to the
//! next comment.

use std::path::Path;

use sqllogictest::{Condition, Connection, DefaultColumnType, Record, parse_file};

use super::steps::{Act, Engine, Step};

const REASON: &str = "Differs:";

/// Whether plain PostgreSQL 15 has the features of a file. Those that need pgvector say so in their first line.
pub(super) fn is_comparable(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).expect("a file of the corpus can be read");
    let is_later = path.parent().is_some_and(|folder| folder.ends_with("later_versions"));
    !is_later && !text.lines().next().is_some_and(|line| line.contains("pgvector"))
}

/// A difference that is meant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) file: String,
    pub(crate) reason: String,
    /// How many records show it.
    pub(crate) records: usize,
}

/// The statements and queries of a file.
pub(crate) fn steps(path: &Path) -> Vec<Step> {
    records(path).into_iter().filter_map(step).collect()
}

fn step(record: Record<DefaultColumnType>) -> Option<Step> {
    let (Record::Statement { loc, conditions, connection, sql, .. }
    | Record::Query { loc, conditions, connection, sql, .. }) = record
    else {
        return None;
    };
    // Plans are not compared.
    if sql.trim_start().get(..7).is_some_and(|word| word.eq_ignore_ascii_case("explain")) {
        return None;
    }
    let session = match connection {
        Connection::Default => String::new(),
        Connection::Named(name) => name,
    };
    let act = Act::Ask { sql, data: None, only: conditions.iter().find_map(only) };
    Some(Step { line: loc.line(), session, act })
}

/// The one server that a condition leaves.
fn only(condition: &Condition) -> Option<Engine> {
    match condition {
        Condition::OnlyIf { label } if label == "sharddb" => Some(Engine::ShardDb),
        Condition::SkipIf { label } if label == "postgresql" => Some(Engine::ShardDb),
        Condition::OnlyIf { .. } | Condition::SkipIf { .. } => Some(Engine::PostgreSql),
    }
}

/// The differences that a file marks, in their order.
pub(crate) fn meant(path: &Path) -> Vec<Difference> {
    let mut differences: Vec<Difference> = Vec::new();
    for (_, reason) in marked(path) {
        let reason = reason.unwrap_or_else(|| "no reason is given".to_owned());
        match differences.last_mut() {
            Some(last) if last.reason == reason => last.records += 1,
            _ => differences.push(Difference { file: crate::files::title(path), reason, records: 1 }),
        }
    }
    differences
}

/// Lines of a file whose records are for one server only and have no reason.
pub(crate) fn without_reason(path: &Path) -> Vec<u32> {
    marked(path).into_iter().filter(|(_, reason)| reason.is_none()).map(|(line, _)| line).collect()
}

/// Lines of the records that are for one server only, and the reasons.
fn marked(path: &Path) -> Vec<(u32, Option<String>)> {
    let mut reason = None;
    let mut marked = Vec::new();
    for record in records(path) {
        match record {
            Record::Comment(lines) => reason = given(&lines),
            Record::Statement { loc, conditions, .. } | Record::Query { loc, conditions, .. }
                if !conditions.is_empty() =>
            {
                marked.push((loc.line(), reason.clone()));
            }
            _ => {}
        }
    }
    marked
}

fn given(comment: &[String]) -> Option<String> {
    let text = comment.iter().map(|line| line.trim()).collect::<Vec<&str>>().join(" ");
    text.split_once(REASON).map(|(_, reason)| reason.trim().to_owned())
}

fn records(path: &Path) -> Vec<Record<DefaultColumnType>> {
    parse_file(path).unwrap_or_else(|error| panic!("{error}"))
}
