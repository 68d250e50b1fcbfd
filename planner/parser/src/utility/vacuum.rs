//! The options in brackets behind VACUUM and ANALYZE. Most say how PostgreSQL goes about it: they are checked and not kept.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use crate::cursor::Cursor;

const OF_BOTH: [&str; 2] = ["verbose", "skip_locked"];
const OF_VACUUM: [&str; 11] = [
    "only_database_stats",
    "process_main",
    "analyze",
    "analyse",
    "freeze",
    "full",
    "disable_page_skipping",
    "index_cleanup",
    "process_toast",
    "skip_database_stats",
    "truncate",
];
/// PostgreSQL's bound on PARALLEL.
const WORKERS_MAX: i64 = 1024;

#[derive(Default)]
pub(super) struct Options {
    pub(super) analyze: bool,
    /// They leave only TOAST tables or frozen transaction ids to work on, and there are neither.
    pub(super) skips_tables: bool,
}

/// Reads them if they are next.
pub(super) fn options(command: &str, cursor: &mut Cursor<'_>) -> SqlResult<Options> {
    if !cursor.take_token(&Token::LParen) {
        return Ok(Options::default());
    }
    let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
    let options = inside.list(|inside| option(command, inside))?;
    inside.expect_end()?;
    let is_on = |name: &str| options.iter().any(|(given, on)| *on && given == name);
    let message = match is_on("full") {
        true if is_on("parallel") => "VACUUM FULL cannot be performed in parallel",
        true if is_on("disable_page_skipping") => "VACUUM option DISABLE_PAGE_SKIPPING cannot be used with FULL",
        _ => {
            let skips_tables =
                is_on("only_database_stats") || options.iter().any(|(name, on)| name == "process_main" && !on);
            return Ok(Options { analyze: is_on("analyze") || is_on("analyse"), skips_tables });
        }
    };
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

fn option(command: &str, cursor: &mut Cursor<'_>) -> SqlResult<(String, bool)> {
    let name = cursor.name()?;
    let refused =
        |cursor: &Cursor<'_>, message: String| Err(cursor.blame(SqlError::new(SqlState::SyntaxError, message)));
    let on = match (name.as_str(), command == "VACUUM") {
        ("index_cleanup", true) if cursor.take("auto") => true,
        ("buffer_usage_limit", _) => {
            return Err(SqlError::unsupported(format!("the option BUFFER_USAGE_LIMIT of {command}")));
        }
        ("parallel", true) => match cursor.integer() {
            Ok(workers @ 0..=WORKERS_MAX) => workers > 0,
            _ => return refused(cursor, format!("parallel option requires a value between 0 and {WORKERS_MAX}")),
        },
        (name, is_vacuum) if OF_BOTH.contains(&name) || is_vacuum && OF_VACUUM.contains(&name) => {
            cursor.boolean(name)?
        }
        _ => return refused(cursor, format!("unrecognized {command} option \"{name}\"")),
    };
    Ok((name, on))
}
