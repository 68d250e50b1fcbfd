//! Languages of routines, as statements name them.

use std::path::Path;

use catalog::rights::{LANGUAGES, denied};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;

/// As messages name a language.
pub(crate) fn language_name(oid: Oid) -> &'static str {
    LANGUAGES.iter().find(|(known, ..)| *known == oid).map_or("?", |(_, name, _)| name)
}

/// The language that GRANT names.
pub(crate) fn listed_language(name: &str) -> SqlResult<Oid> {
    let Some((oid, _, trusted)) = LANGUAGES.iter().find(|(_, known, _)| *known == name) else {
        return Err(SqlError::new(SqlState::UndefinedObject, format!("language \"{name}\" does not exist")));
    };
    if *trusted {
        return Ok(*oid);
    }
    Err(SqlError::new(SqlState::WrongObjectType, format!("language \"{name}\" is not trusted")).with_detail(
        "GRANT and REVOKE are not allowed on untrusted languages, because only superusers can use untrusted languages.",
    ))
}

impl Draft {
    /// Why a function of an object file cannot be made.
    pub(crate) fn refuse_object_file(&self, file: &str) -> SqlError {
        if !self.actor.superuser {
            return denied("language", "c");
        }
        if !Path::new(file).exists() {
            let message = format!("could not access file \"{file}\": No such file or directory");
            return SqlError::new(SqlState::UndefinedFile, message);
        }
        SqlError::unsupported("routines in language c")
    }
}
