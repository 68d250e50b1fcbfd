//! What the source must allow, and its schema here.
//!
//! The comment on the source's publication records which statements of its dump have been run here. So a later run finds what the
//! source has gained or lost since.

use std::{collections::BTreeMap, process::Command};

use client::{ClientError, Connection};
use ring::digest::{SHA256, digest};
use types::quote::{quote_identifier, quote_literal};

use super::{CommandError, NAME_PREFIX, column};

/// Characters of a statement that name it in a report.
const SHOWN_MAX: usize = 100;

pub(super) const OWN_TABLES: &str = "FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind = 'r' AND nspname !~ '^pg_' AND nspname <> 'information_schema'";

/// What has to be changed at the source before it can publish all its tables.
pub(super) async fn obstacles(source: &mut Connection, new_slot: &str) -> Result<Vec<String>, CommandError> {
    // A published table without an identity would refuse the applications' updates and deletions.
    let has_identity = "relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate \
        AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)";
    let query = format!(
        "SELECT 'wal_level must be logical, which takes a restart' WHERE current_setting('wal_level') <> 'logical'
         UNION ALL SELECT 'the replication slot {new_slot} is left from another import: SELECT pg_drop_replication_slot(''{new_slot}'')'
             FROM pg_replication_slots WHERE slot_name = '{new_slot}'
         UNION ALL SELECT format('a table is unlogged: ALTER TABLE %I.%I SET LOGGED', nspname, relname) {OWN_TABLES} AND relpersistence = 'u'
         UNION ALL SELECT format('a table has no primary key: ALTER TABLE %I.%I REPLICA IDENTITY FULL', nspname, relname) {OWN_TABLES}
             AND NOT ({has_identity})"
    );
    column(source, &query).await
}

/// Makes a database that orders text as the source's does.
pub(super) async fn create_database(
    source: &mut Connection,
    home: &mut Connection,
    name: &str,
) -> Result<(), CommandError> {
    let own = "FROM pg_database d WHERE datname = current_database()";
    let collate = source.value(&format!("SELECT datcollate {own}")).await?;
    let icu = format!(
        "SELECT coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale') {own} AND to_jsonb(d) ->> 'datlocprovider' = 'i'"
    );
    let icu = Some(source.value(&icu).await?).filter(|locale| !locale.is_empty());
    let icu =
        icu.map_or_else(String::new, |locale| format!(" LOCALE_PROVIDER icu ICU_LOCALE {}", quote_literal(&locale)));
    let create = format!(
        "CREATE DATABASE {} TEMPLATE template0 LOCALE {}{icu}",
        quote_identifier(name),
        quote_literal(&collate)
    );
    Ok(home.query(&create).await.map(drop)?)
}

/// The start of a statement, to name it in a report.
pub(super) fn shown(statement: &str) -> String {
    let statement = statement.split_inclusive(" PASSWORD").next().unwrap_or_default();
    statement.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(SHOWN_MAX).collect()
}

/// Runs a statement in the open transaction. Answers a report if it is refused.
pub(super) async fn attempt(target: &mut Connection, statement: &str) -> Result<Option<String>, CommandError> {
    // By itself: nothing of a text with a syntax error is run.
    target.query("SAVEPOINT object").await?;
    match target.query(&format!("{statement}\n; RELEASE object")).await {
        Ok(_) => Ok(None),
        Err(ClientError::Server(report)) => {
            target.query("ROLLBACK TO object; RELEASE object").await?;
            Ok(Some(format!("{}: {}", shown(statement), report.message)))
        }
        Err(error) => Err(error.into()),
    }
}

/// When a statement is run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    BeforeCopy,
    /// Old rows may break a constraint that is NOT VALID.
    AfterCopy,
}

impl Phase {
    /// `None` for a statement that prepares the session for the others.
    fn of(statement: &str) -> Option<Self> {
        let starts = |starts: &[&str]| starts.iter().any(|start| statement.starts_with(start));
        let is_late = statement.ends_with(" NOT VALID") || starts(&["COMMENT ON CONSTRAINT "]);
        let phase = if is_late { Self::AfterCopy } else { Self::BeforeCopy };
        (!starts(&["SET ", "RESET ", "SELECT pg_catalog.set_config("])).then_some(phase)
    }
}

fn hash(statement: &str) -> String {
    digest(&SHA256, statement.as_bytes()).as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The hashes of the statements that have been tried, and whether each has succeeded.
#[derive(Clone, Default)]
pub(super) struct Record(BTreeMap<String, bool>);

impl Record {
    const HEADING: &str = "Statements that sharddb import has run (+) or skipped (-):";

    /// `None` if an earlier release has begun the import.
    pub(super) async fn read(source: &mut Connection, publication: &str) -> Result<Option<Self>, CommandError> {
        let query = format!(
            "SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = '{publication}'"
        );
        let comment = source.value(&query).await?;
        let entry = |word: &str| (word.trim_start_matches(['+', '-']).to_owned(), word.starts_with('+'));
        Ok(comment.strip_prefix(Self::HEADING).map(|words| Self(words.split_whitespace().map(entry).collect())))
    }

    /// The statement that stores it.
    pub(super) fn stored_in(&self, publication: &str) -> String {
        let words: String =
            self.0.iter().map(|(hash, has_run)| format!(" {}{hash}", if *has_run { '+' } else { '-' })).collect();
        format!("COMMENT ON PUBLICATION {publication} IS '{}{words}'", Self::HEADING)
    }

    /// Forgets the statements that a dump no longer has. Answers how many of them have been run here.
    pub(super) fn forget_all_but(&mut self, dump: &[String]) -> usize {
        let mut gone = std::mem::take(&mut self.0);
        self.0 = dump.iter().filter_map(|statement| gone.remove_entry(&hash(statement))).collect();
        gone.into_values().filter(|has_run| *has_run).count()
    }

    /// Takes over what a trial has found not to work.
    pub(super) fn skip_as(&mut self, trial: Self) {
        self.0.extend(trial.0.into_iter().filter(|(_, has_run)| !has_run));
    }

    pub(super) fn skipped<'d>(&self, dump: &'d [String]) -> Vec<&'d String> {
        dump.iter().filter(|statement| self.0.get(&hash(statement)) == Some(&false)).collect()
    }

    pub(super) fn untried<'d>(&self, dump: &'d [String], phase: Phase) -> Vec<&'d String> {
        let is_new =
            |statement: &&String| Phase::of(statement) == Some(phase) && !self.0.contains_key(&hash(statement));
        dump.iter().filter(is_new).collect()
    }

    /// Runs the untried statements of a phase in the open transaction. Answers reports of those that are refused.
    pub(super) async fn run(
        &mut self,
        target: &mut Connection,
        dump: &[String],
        phase: Phase,
    ) -> Result<Vec<String>, CommandError> {
        let (mut refused, is_first) = (Vec::new(), self.0.is_empty());
        let mut ordered: Vec<&String> = dump.iter().collect();
        if !is_first {
            // A parent that has its indexes already would give a new partition those that the dump makes later.
            ordered.sort_by_key(|statement| match statement.contains(" ATTACH PARTITION ") {
                true => ["ALTER TABLE ", "ALTER INDEX "].iter().position(|start| statement.starts_with(start)),
                false => None,
            });
        }
        for statement in ordered {
            let (own, hash) = (Phase::of(statement), hash(statement));
            if own.is_none() {
                refused.extend(attempt(target, statement).await?.filter(|_| is_first));
            } else if own == Some(phase) && !self.0.contains_key(&hash) {
                let report = attempt(target, statement).await?;
                self.0.insert(hash, report.is_none());
                // A publication that cannot be made is only named: nothing in the database depends on it.
                refused.extend(report.filter(|_| statement.split_whitespace().nth(1) != Some("PUBLICATION")));
            }
        }
        Ok(refused)
    }
}

/// The statements of `pg_dump --schema-only`.
pub(super) fn dump(source: &Connection, url: &str) -> Result<Vec<String>, CommandError> {
    let mut command = Command::new("pg_dump");
    command.args(["--schema-only", "--no-subscriptions", "--no-tablespaces", "--no-password"]);
    command.args(["--encoding", "UTF8", "--username", &source.target().user, "--dbname", url]);
    let failed = |why: &dyn std::fmt::Display| {
        CommandError::Given(format!("pg_dump, which reads the source's schema, has failed: {why}"))
    };
    let output = command.output().map_err(|error| failed(&error))?;
    if !output.status.success() {
        return Err(failed(&String::from_utf8_lossy(&output.stderr).trim()));
    }
    let script = String::from_utf8_lossy(&output.stdout);
    // These two lines are for psql, and their key is random.
    let key = script.lines().find_map(|line| line.strip_prefix("\\restrict ")).unwrap_or("\0");
    let script = script.replace(&format!("\\restrict {key}\n"), "").replace(&format!("\\unrestrict {key}\n"), "");
    let mut statements = parser::statement_texts(&script).map_err(|error| failed(&error))?;
    let own = ["CREATE", "ALTER", "COMMENT ON"].map(|verb| format!("{verb} PUBLICATION {NAME_PREFIX}"));
    statements.retain(|statement| !own.iter().any(|start| statement.starts_with(start)));
    Ok(statements)
}
