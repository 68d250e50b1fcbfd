//! BACKUP, RESTORE, and SHOW, VERIFY and PRUNE BACKUPS. PostgreSQL has none of them.

use plan::{BackupAction, DatabaseOptions, Ddl, Operation, Restored, RoleName, Statement, StatementOptions};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{Command, settings};
use crate::cursor::Cursor;

pub(super) fn command(operation: Operation) -> Command {
    Command::Plain(Statement::Operation(Box::new(operation)))
}

pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    if cursor.take("backup") {
        let database = cursor.take("database").then(|| cursor.name()).transpose()?;
        cursor.expect("to")?;
        return Ok(Some(command(Operation::Backup {
            database,
            url: cursor.string()?,
            options: with_options(cursor)?,
        })));
    }
    if cursor.take("restore") {
        let what = restored(cursor)?;
        cursor.expect("from")?;
        let (url, options) = (cursor.string()?, with_options(cursor)?);
        return Ok(Some(command(Operation::Restore { what, url, as_of: None, options })));
    }
    for (word, action) in
        [("show", BackupAction::Show), ("verify", BackupAction::Verify), ("prune", BackupAction::Prune)]
    {
        if cursor.take_all(&[word, "backups", "in"]) {
            return Ok(Some(command(Operation::OnBackups {
                action,
                url: cursor.string()?,
                options: with_options(cursor)?,
            })));
        }
    }
    Ok(None)
}

fn restored(cursor: &mut Cursor<'_>) -> SqlResult<Restored> {
    Ok(if cursor.take("database") {
        Restored::Database { name: cursor.name()?, new_name: cursor.take("as").then(|| cursor.name()).transpose()? }
    } else if cursor.take("table") {
        let name = cursor.qualified_name()?;
        Restored::Table { name, new_name: cursor.take("as").then(|| cursor.qualified_name()).transpose()? }
    } else {
        Restored::Everything
    })
}

pub(super) fn with_options(cursor: &mut Cursor<'_>) -> SqlResult<StatementOptions> {
    if cursor.take("with") { options(cursor) } else { Ok(Vec::new()) }
}

/// `(name [= value], …)`
pub(super) fn options(cursor: &mut Cursor<'_>) -> SqlResult<StatementOptions> {
    cursor.expect_token(&Token::LParen)?;
    let options = cursor.list(|cursor| {
        Ok((cursor.name()?, cursor.take_token(&Token::Eq).then(|| settings::value(cursor)).transpose()?))
    })?;
    cursor.expect_token(&Token::RParen)?;
    let mut seen = std::collections::HashSet::new();
    if !options.iter().all(|(name, _)| seen.insert(name.as_str())) {
        return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
    }
    Ok(options)
}

/// Moves AS OF SYSTEM TIME into a statement that restores the past instead of reading it.
pub(crate) fn take_as_of(statement: &mut Command, clause: &mut Option<String>) -> SqlResult<()> {
    match statement {
        Command::Plain(Statement::Operation(operation)) => {
            if let Operation::Restore { as_of, .. } = &mut **operation {
                *as_of = clause.take();
            }
        }
        Command::Plain(Statement::Ddl(ddl)) => {
            if let Ddl::CreateDatabase { name, options } = &**ddl
                && let Some(as_of) = clause.take()
            {
                let DatabaseOptions {
                    template: Some(template),
                    owner,
                    allow_connections: None,
                    connection_limit: None,
                    is_template: None,
                    collate: None,
                    uses_icu: None,
                    icu_locale: None,
                    ctype: None,
                } = options.clone()
                else {
                    return Err(SqlError::unsupported(
                        "AS OF SYSTEM TIME without TEMPLATE or with other options than OWNER",
                    ));
                };
                let (name, owner) = (name.clone(), owner.unwrap_or(RoleName::CurrentUser));
                *statement = command(Operation::CopyDatabase { name, template, owner, as_of });
            }
        }
        _ => {}
    }
    Ok(())
}
