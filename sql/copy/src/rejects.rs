//! ON_ERROR ignore: the rows that are skipped because a value does not fit its column's type.

use sql_error::{SqlError, SqlResult, SqlState};

/// Skipped rows that LOG_VERBOSITY verbose names. Their notices are held until the data ends.
const NAMED_MAX: usize = 1000;

/// LOG_VERBOSITY.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verbosity {
    /// No notice.
    Silent,
    /// One that counts the rows.
    #[default]
    Default,
    /// Also one for each row.
    Verbose,
}

/// The options that go with ON_ERROR ignore.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tolerance {
    /// REJECT_LIMIT.
    pub limit: Option<u64>,
    /// LOG_VERBOSITY.
    pub verbosity: Verbosity,
}

#[derive(Default)]
pub(crate) struct Rejects {
    count: u64,
    named: Vec<SqlError>,
}

impl Rejects {
    /// Skips the row of an error, or passes the error on if it is not about a value.
    pub(crate) fn add(&mut self, error: SqlError, line: u64, tolerance: Tolerance) -> SqlResult<()> {
        // Class 23 comes from domains only: a table's constraints are checked later.
        let is_of_data =
            ["22", "23"].iter().any(|class| error.code().starts_with(class)) || error.state() == SqlState::SyntaxError;
        if !is_of_data || error.state() == SqlState::BadCopyFileFormat {
            return Err(error);
        }
        self.count += 1;
        if let Some(limit) = tolerance.limit.filter(|limit| self.count > *limit) {
            let message = format!("skipped more than REJECT_LIMIT ({limit}) rows due to data type incompatibility");
            return Err(crate::at_line(SqlError::new(SqlState::InvalidTextRepresentation, message), line));
        }
        if tolerance.verbosity == Verbosity::Verbose && self.named.len() < NAMED_MAX {
            let place =
                error.fields().context.as_deref().and_then(|context| context.lines().next()).unwrap_or_default();
            self.named.push(notice(format!("skipping row due to data type incompatibility at {place}")));
        }
        Ok(())
    }

    pub(crate) fn notices(&self, tolerance: Tolerance) -> Vec<SqlError> {
        let mut notices = self.named.clone();
        if self.count > 0 && tolerance.verbosity != Verbosity::Silent {
            let rows = if self.count == 1 { "row was" } else { "rows were" };
            notices.push(notice(format!("{} {rows} skipped due to data type incompatibility", self.count)));
        }
        notices
    }
}

fn notice(message: String) -> SqlError {
    SqlError::new(SqlState::SuccessfulCompletion, message)
}
