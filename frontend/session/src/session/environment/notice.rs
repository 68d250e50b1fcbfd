//! The notice for a name that is too long.

use sql_error::{Notice, Severity, SqlError, SqlState};

/// Bytes that a name may have.
const NAME_BYTES_MAX: usize = 63;

/// A name cut to the length that names may have, with what there is to say of it.
pub(crate) fn cut_name(name: &str) -> (&str, Option<Notice>) {
    let kept = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
    if kept.len() == name.len() {
        return (kept, None);
    }
    let message = format!("identifier \"{name}\" will be truncated to \"{kept}\"");
    (kept, Some(Notice { severity: Severity::Notice, message: SqlError::new(SqlState::NameTooLong, message) }))
}
