//! Row locking clauses in a syntax tree that knows only FOR UPDATE and FOR SHARE, of one table each.
//!
//! The strength travels as a quoted name in front of the table's, made of a character that no SQL text can hold;
//! [`lock_target`] reads it back.

use plan::LockStrength;
use sqlparser::ast;

const NO_KEY_UPDATE: &str = "\0no key update";
const KEY_SHARE: &str = "\0key share";

/// One clause for each table, or one for all of them.
pub(crate) fn clauses(
    strength: LockStrength,
    tables: Vec<ast::ObjectName>,
    nonblock: Option<ast::NonBlock>,
) -> Vec<ast::LockClause> {
    let (lock_type, marker) = match strength {
        LockStrength::Update => (ast::LockType::Update, None),
        LockStrength::NoKeyUpdate => (ast::LockType::Update, Some(NO_KEY_UPDATE)),
        LockStrength::Share => (ast::LockType::Share, None),
        LockStrength::KeyShare => (ast::LockType::Share, Some(KEY_SHARE)),
    };
    let marker = marker.map(|marker| ast::ObjectNamePart::Identifier(ast::Ident::with_quote('"', marker)));
    let clause = |table: Option<ast::ObjectName>| {
        let parts: Vec<_> = marker.iter().cloned().chain(table.into_iter().flat_map(|table| table.0)).collect();
        let of = (!parts.is_empty()).then_some(ast::ObjectName(parts));
        ast::LockClause { lock_type, of, nonblock }
    };
    match tables.is_empty() {
        true => vec![clause(None)],
        false => tables.into_iter().map(|table| clause(Some(table))).collect(),
    }
}

/// Strength and table (`None` for all) of a locking clause.
pub fn lock_target(clause: &ast::LockClause) -> (LockStrength, Option<&ast::Ident>) {
    let plain = match clause.lock_type {
        ast::LockType::Update => LockStrength::Update,
        ast::LockType::Share => LockStrength::Share,
    };
    let names: Vec<&ast::Ident> = clause.of.iter().flat_map(|of| &of.0).filter_map(|part| part.as_ident()).collect();
    match names.as_slice() {
        [] => (plain, None),
        [marker, rest @ ..] if marker.value == NO_KEY_UPDATE => (LockStrength::NoKeyUpdate, rest.first().copied()),
        [marker, rest @ ..] if marker.value == KEY_SHARE => (LockStrength::KeyShare, rest.first().copied()),
        [.., table] => (plain, Some(table)),
    }
}
