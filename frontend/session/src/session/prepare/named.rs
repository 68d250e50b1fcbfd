//! Named prepared statements: PREPARE and the protocol's Parse share the names.

use std::sync::Arc;

use access::clock::micros_now;
use governor::HeldMemory;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::session::{Prepared, Session, environment::listed::ListedStatement};

/// Named statements of one session. Drivers keep hundreds; more than this is a leak.
const NAMED_MAX: usize = 65_536;

impl Session {
    /// The statement of this name; 26000 if there is none.
    pub fn statement(&self, name: &str) -> SqlResult<&Arc<Prepared>> {
        self.prepared.get(name).map(|(statement, _)| statement).ok_or_else(|| {
            let message = format!("prepared statement \"{name}\" does not exist");
            SqlError::new(SqlState::InvalidSqlStatementName, message)
        })
    }

    /// Notes that a named statement runs, for `pg_prepared_statements`.
    pub fn note_run(&self, name: &str) {
        self.state.host.listed.statement_ran(name);
    }

    /// Makes sure that the name is free; 42P05 otherwise.
    pub fn check_statement_name(&self, name: &str) -> SqlResult<()> {
        if self.prepared.contains_key(name) {
            let message = format!("prepared statement \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicatePreparedStatement, message));
        }
        if self.prepared.len() >= NAMED_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "too many prepared statements in one session")
                .with_detail(format!("A session can have {NAMED_MAX} at once.")));
        }
        Ok(())
    }

    /// Keeps a statement that the protocol's Parse gave a name that is free.
    pub fn keep_statement(&mut self, name: &str, statement: Arc<Prepared>) -> SqlResult<()> {
        let text = statement.text.to_string();
        self.keep_listed(name, statement, text, false)
    }

    /// Keeps a statement with the text that `pg_prepared_statements` shows; 53200 if the session may not have its memory.
    pub(crate) fn keep_listed(
        &mut self,
        name: &str,
        statement: Arc<Prepared>,
        text: String,
        from_sql: bool,
    ) -> SqlResult<()> {
        let memory = HeldMemory::try_new(statement.shared.bytes + text.len())?;
        let parameters = statement.parameters.clone();
        let results =
            statement.fields.as_ref().map(|fields| fields.iter().map(|field| field.sql_type.declared()).collect());
        let listed = ListedStatement { text, results, prepared: micros_now(), parameters, from_sql, runs: 0 };
        self.state.host.listed.statement_prepared(name, listed);
        self.prepared.insert(name.to_owned(), (statement, memory));
        Ok(())
    }

    /// Forgets a statement; answers whether there was one.
    pub fn drop_statement(&mut self, name: &str) -> bool {
        self.state.host.listed.statement_dropped(name);
        self.prepared.remove(name).is_some()
    }

    /// Forgets all of them.
    pub(crate) fn drop_statements(&mut self) {
        self.state.host.listed.statements_dropped();
        self.prepared.clear();
    }

    /// 25P02 in a failed block, except for a statement that ends it.
    pub fn check_not_failed(&self, prepared: &Prepared) -> SqlResult<()> {
        self.state.check_tree_not_failed(prepared.shared.tree.as_ref())
    }

    /// When the open transaction began, or now: microseconds since 1970-01-01 UTC. What `now` means in a parameter.
    pub fn transaction_time(&self) -> i64 {
        self.state.txn.as_ref().map_or_else(access::clock::micros_now, |txn| txn.started)
    }
}
