//! CREATE, ALTER and DROP DATABASE.

use plan::{DatabaseChange, DatabaseOptions, Ddl};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;
use types::Encoding;

use super::{grants, roles, settings};
use crate::cursor::Cursor;

/// The statement, if it is about databases.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Ddl>> {
    if cursor.take_all(&["create", "database"]) {
        let name = cursor.name()?;
        return Ok(Some(Ddl::CreateDatabase { name, options: options(cursor)? }));
    }
    if cursor.take_all(&["drop", "database"]) {
        let if_exists = cursor.take_if_exists();
        let name = cursor.name()?;
        let mut force = false;
        if cursor.take("with") || cursor.peek() == Some(&Token::LParen) {
            cursor.expect_token(&Token::LParen)?;
            let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
            inside.list(|inside| inside.expect("force"))?;
            inside.expect_end()?;
            force = true;
        }
        return Ok(Some(Ddl::DropDatabase { name, if_exists, force }));
    }
    if !cursor.take_all(&["alter", "database"]) {
        return Ok(None);
    }
    let name = cursor.name()?;
    if cursor.looking_at(&["reset"]) || cursor.looking_at(&["set"]) && !cursor.looking_at(&["set", "tablespace"]) {
        return Ok(Some(Ddl::AlterDatabaseSetting { name, change: roles::setting_change(cursor)? }));
    }
    Ok(Some(Ddl::AlterDatabase { name, change: change(cursor)? }))
}

fn change(cursor: &mut Cursor<'_>) -> SqlResult<DatabaseChange> {
    if cursor.take_all(&["rename", "to"]) {
        return Ok(DatabaseChange::Rename(cursor.name()?));
    }
    if cursor.take_all(&["set", "tablespace"]) {
        tablespace(cursor)?;
        return Ok(DatabaseChange::Options(DatabaseOptions::default()));
    }
    if cursor.take_all(&["refresh", "collation", "version"]) {
        return Ok(DatabaseChange::Options(DatabaseOptions::default()));
    }
    Ok(DatabaseChange::Options(options(cursor)?))
}

/// `[WITH] name [=] value …`
fn options(cursor: &mut Cursor<'_>) -> SqlResult<DatabaseOptions> {
    let mut options = DatabaseOptions::default();
    let (mut given, mut any_locale) = (Vec::new(), None);
    cursor.take("with");
    while !cursor.at_end() {
        let name = match () {
            () if cursor.take_all(&["connection", "limit"]) => "connection limit".to_owned(),
            () => cursor.name()?,
        };
        if given.contains(&name) {
            return Err(cursor.blame(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options")));
        }
        given.push(name.clone());
        cursor.take_token(&Token::Eq);
        match name.as_str() {
            "owner" => options.owner = if cursor.take("default") { None } else { Some(grants::role(cursor)?) },
            "template" => options.template = value(cursor)?,
            "encoding" => encoding(value(cursor)?.as_deref())?,
            "lc_collate" => options.collate = locale(cursor)?.or(options.collate),
            "lc_ctype" => options.ctype = locale(cursor)?.or(options.ctype),
            "locale" => any_locale = locale(cursor)?,
            "icu_locale" => options.icu_locale = locale(cursor)?,
            "tablespace" => tablespace(cursor)?,
            "allow_connections" => options.allow_connections = Some(cursor.flag()),
            "is_template" => options.is_template = Some(cursor.flag()),
            "connection limit" => options.connection_limit = Some(cursor.integer()?),
            "strategy" => {
                let strategy = value(cursor)?.unwrap_or_default();
                if !matches!(strategy.as_str(), "wal_log" | "file_copy") {
                    let message = format!("invalid create database strategy \"{strategy}\"");
                    return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                        .with_hint("Valid strategies are \"wal_log\", and \"file_copy\"."));
                }
            }
            "locale_provider" => options.uses_icu = value(cursor)?.map(|name| is_icu(&name)).transpose()?,
            "icu_rules" | "builtin_locale" | "collation_version" | "oid" => {
                return Err(SqlError::unsupported(format!("{} of a database", name.to_uppercase())));
            }
            _ => {
                let message = format!("option \"{name}\" not recognized");
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        }
    }
    options.icu_locale = options.icu_locale.or_else(|| any_locale.clone().filter(|_| options.uses_icu == Some(true)));
    (options.collate, options.ctype) = (options.collate.or(any_locale.clone()), options.ctype.or(any_locale));
    Ok(options)
}

fn is_icu(provider: &str) -> SqlResult<bool> {
    match provider.to_ascii_lowercase().as_str() {
        "icu" => Ok(true),
        "libc" | "builtin" => Ok(false),
        _ => Err(SqlError::new(SqlState::InvalidObjectDefinition, format!("unrecognized locale provider: {provider}"))),
    }
}

/// A name, string or number; `None` for DEFAULT.
fn value(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    if cursor.take("default") { Ok(None) } else { settings::value(cursor).map(Some) }
}

fn tablespace(cursor: &mut Cursor<'_>) -> SqlResult<()> {
    value(cursor)?.as_deref().map_or(Ok(()), super::missing::check_tablespace)
}

/// All text is UTF-8.
fn encoding(name: Option<&str>) -> SqlResult<()> {
    let Some(name) = name else { return Ok(()) };
    let code = name.parse().ok();
    let encoding = code.map_or_else(|| Encoding::named(name), Encoding::numbered);
    match encoding.filter(|encoding| encoding.is_for_databases()) {
        Some(Encoding::UTF8) => Ok(()),
        Some(encoding) => Err(SqlError::unsupported(format!("a database in encoding {}", encoding.name()))
            .with_hint("Databases are encoded in UTF8; clients may use other encodings.")),
        None => {
            let what = if code.is_some() { "code" } else { "name" };
            Err(SqlError::new(SqlState::UndefinedObject, format!("{name} is not a valid encoding {what}")))
        }
    }
}

fn locale(cursor: &mut Cursor<'_>) -> SqlResult<Option<String>> {
    let name = value(cursor)?;
    match name.as_deref() {
        Some("POSIX") => Ok(Some("C".to_owned())),
        None => Ok(None),
        Some(given) => types::collation::check_locale(given).map(|()| name),
    }
}
