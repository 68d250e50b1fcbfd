//! What `pg_cursors` and `pg_prepared_statements` show.
//!
//! The session owns its cursors and statements and notes them here, where running queries can look.

use std::collections::BTreeMap;

use ahash::AHashMap;
use parking_lot::Mutex;
use pg_catalog::array;
use plan::DeclareCursor;
use types::{Datum, Oid};

/// The named things of one session, by name.
#[derive(Default)]
pub(crate) struct Listed {
    cursors: Mutex<BTreeMap<String, ListedCursor>>,
    statements: Mutex<AHashMap<String, ListedStatement>>,
}

/// A cursor as listed.
pub(crate) struct ListedCursor {
    text: String,
    hold: bool,
    binary: bool,
    scroll: bool,
    opened: i64,
}

impl ListedCursor {
    pub(crate) fn new(declare: &DeclareCursor, opened: i64) -> Self {
        let DeclareCursor { text, hold, binary, scroll, .. } = declare;
        let scroll = scroll.unwrap_or(declare.query.locks.is_empty());
        Self { text: text.clone(), hold: *hold, binary: *binary, scroll, opened }
    }
}

impl ListedCursor {
    /// A cursor that a routine has opened.
    pub(crate) fn of_routine(text: String, scroll: Option<bool>, opened: i64) -> Self {
        Self { text, hold: false, binary: false, scroll: scroll.unwrap_or(true), opened }
    }
}

/// A prepared statement as listed.
pub(crate) struct ListedStatement {
    pub(crate) text: String,
    pub(crate) prepared: i64,
    pub(crate) parameters: Vec<Oid>,
    pub(crate) results: Option<Vec<Oid>>,
    /// Made by PREPARE and not by the protocol.
    pub(crate) from_sql: bool,
    /// How often it was planned to run.
    pub(crate) runs: i64,
}

impl Listed {
    pub(crate) fn cursor_opened(&self, name: &str, cursor: ListedCursor) {
        self.cursors.lock().insert(name.to_owned(), cursor);
    }

    pub(crate) fn cursor_closed(&self, name: &str) {
        self.cursors.lock().remove(name);
    }

    pub(crate) fn statement_prepared(&self, name: &str, statement: ListedStatement) {
        self.statements.lock().insert(name.to_owned(), statement);
    }

    pub(crate) fn statement_ran(&self, name: &str) {
        if let Some(statement) = self.statements.lock().get_mut(name) {
            statement.runs += 1;
        }
    }

    pub(crate) fn statement_dropped(&self, name: &str) {
        self.statements.lock().remove(name);
    }

    pub(crate) fn statements_dropped(&self) {
        self.statements.lock().clear();
    }

    /// Rows of a system view about the session; `None` for any other.
    pub(crate) fn rows(&self, view: &str) -> Option<Vec<Vec<Datum>>> {
        match view {
            "pg_cursors" => Some(self.cursors.lock().iter().map(|(name, cursor)| cursor.row(name)).collect()),
            "pg_prepared_statements" => {
                let statements = self.statements.lock();
                let by_name: BTreeMap<_, _> = statements.iter().collect();
                Some(by_name.into_iter().map(|(name, statement)| statement.row(name)).collect())
            }
            _ => None,
        }
    }
}

impl ListedCursor {
    fn row(&self, name: &str) -> Vec<Datum> {
        vec![
            Datum::text(name),
            Datum::text(self.text.as_str()),
            Datum::Bool(self.hold),
            Datum::Bool(self.binary),
            Datum::Bool(self.scroll),
            Datum::TimestampTz(self.opened),
        ]
    }
}

impl ListedStatement {
    fn row(&self, name: &str) -> Vec<Datum> {
        // With parameters, each run has a plan for their values.
        let (generic, custom) = if self.parameters.is_empty() { (self.runs, 0) } else { (0, self.runs) };
        let types = |oids: &Vec<Oid>| array(Oid::REGTYPE, 1, oids.iter().map(|oid| Datum::Oid(oid.0)).collect());
        vec![
            Datum::text(name),
            Datum::text(self.text.as_str()),
            Datum::TimestampTz(self.prepared),
            types(&self.parameters),
            Datum::Bool(self.from_sql),
            Datum::Int8(generic),
            Datum::Int8(custom),
            self.results.as_ref().map_or(Datum::Null, types),
        ]
    }
}
