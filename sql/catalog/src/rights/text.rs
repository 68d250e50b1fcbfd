//! Entries of access control lists as text: `alice=rw*/bob`, `=r/bob` for everybody.

use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{AclItem, PUBLIC, Privileges};
use crate::{Catalog, Descriptor};

/// The text of an entry; a role that is gone shows as its OID.
pub fn show_item(item: &AclItem, catalog: &Catalog) -> String {
    let mut text = if item.grantee == PUBLIC { String::new() } else { shown_role(item.grantee, catalog) };
    text.push('=');
    for one in (item.granted | item.grantable).each() {
        text.push(one.letter());
        if item.grantable.contains(one) {
            text.push('*');
        }
    }
    text.push('/');
    text + &shown_role(item.grantor, catalog)
}

fn shown_role(role: Oid, catalog: &Catalog) -> String {
    let Some(Descriptor::Role(role)) = catalog.get(role) else { return role.to_string() };
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    match role.name.chars().all(plain) {
        true => role.name.clone(),
        false => format!("\"{}\"", role.name.replace('"', "\"\"")),
    }
}

/// Reads an entry. A name may have `user` or `group` in front; without a grantor it is the first superuser.
///
/// # Errors
/// 22P02 for bad syntax, 42704 for an unknown role.
pub fn parse_item(text: &str, catalog: &Catalog) -> SqlResult<AclItem> {
    let (mut name, mut rest) = take_name(text.trim_start())?;
    if !rest.starts_with('=') {
        if name != "group" && name != "user" {
            let message = format!("unrecognized key word: \"{name}\"");
            return Err(invalid(message).with_hint("ACL key word must be \"group\" or \"user\"."));
        }
        (name, rest) = take_name(rest)?;
        if name.is_empty() {
            return Err(invalid("missing name").with_hint("A name must follow the \"group\" or \"user\" key word."));
        }
    }
    let Some(letters) = rest.strip_prefix('=') else { return Err(invalid("missing \"=\" sign")) };
    let grantee = if name.is_empty() { PUBLIC } else { role_named(&name, catalog)? };
    let (granted, grantable, rest) = take_letters(letters)?;
    let (grantor, rest) = match rest.strip_prefix('/') {
        None => (Oid(10), rest),
        Some(rest) => {
            let (name, rest) = take_name(rest)?;
            if name.is_empty() {
                return Err(invalid("a name must follow the \"/\" sign"));
            }
            (role_named(&name, catalog)?, rest)
        }
    };
    if !rest.trim().is_empty() {
        return Err(invalid("extra garbage at the end of the ACL specification"));
    }
    Ok(AclItem { grantee, grantor, granted, grantable })
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidTextRepresentation, message)
}

fn role_named(name: &str, catalog: &Catalog) -> SqlResult<Oid> {
    let missing = || SqlError::new(SqlState::UndefinedObject, format!("role \"{name}\" does not exist"));
    // A role that is gone shows as its OID.
    let gone = || name.parse().ok().map(Oid);
    catalog.role(name).map(|role| role.oid).or_else(gone).ok_or_else(missing)
}

/// Privileges, those with a star, and what follows.
fn take_letters(text: &str) -> SqlResult<(Privileges, Privileges, &str)> {
    let (mut granted, mut grantable, mut last) = (Privileges::NONE, Privileges::NONE, Privileges::NONE);
    for (at, letter) in text.char_indices() {
        match (letter, Privileges::of_letter(letter)) {
            (_, Some(one)) => {
                granted |= one;
                last = one;
            }
            ('*', None) => grantable |= last,
            (letter, None) if letter.is_ascii_alphabetic() => {
                let message = format!("invalid mode character: must be one of \"{}\"", "arwdDxtXUCTcsA");
                return Err(invalid(message));
            }
            _ => return Ok((granted, grantable, &text[at..])),
        }
    }
    Ok((granted, grantable, ""))
}

/// A name, perhaps in quotes, and what follows.
fn take_name(text: &str) -> SqlResult<(String, &str)> {
    let text = text.trim_start();
    let (mut name, mut quoted) = (String::new(), false);
    let mut chars = text.char_indices().peekable();
    while let Some((at, c)) = chars.next() {
        match c {
            '"' if quoted && chars.peek().is_some_and(|(_, next)| *next == '"') => {
                chars.next();
                name.push('"');
            }
            '"' => quoted = !quoted,
            c if quoted || c.is_alphanumeric() || c == '_' => name.push(c),
            _ => return Ok((name, text[at..].trim_start())),
        }
    }
    Ok((name, ""))
}
