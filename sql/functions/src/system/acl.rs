//! Functions on entries of access control lists, which are values of the type `aclitem`.
//!
//! Such a value is the entry's text in its normal form, so equal entries are equal texts.

use std::sync::Arc;

use catalog::{
    Volatility,
    rights::{Acl, AclItem, ObjectKind, Privileges, parse_item, show_item},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use super::host;
use crate::{
    EvalContext, Function, SetFunction, SetRows,
    array::list,
    table::{function, operator},
    value::mismatch,
};

const ITEMS: Oid = Oid(1034);
const I: Oid = Oid::ACLITEM;
const O: Oid = Oid::OID;

/// `grantee, grantor, privilege, is_grantable`
fn make(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Oid(grantee), Datum::Oid(grantor), Datum::Text(word), Datum::Bool(grantable)] = args else {
        return Err(mismatch(args));
    };
    let unknown = || {
        let message = format!("unrecognized privilege type: \"{word}\"");
        SqlError::new(SqlState::InvalidParameterValue, message)
    };
    let add = |all, word: &str| Some(all | Privileges::of_word(word.trim()).filter(|one| !one.is_empty())?);
    let granted = word.split(',').try_fold(Privileges::NONE, add).ok_or_else(unknown)?;
    let grantable = if *grantable { granted } else { Privileges::NONE };
    let item = AclItem { grantee: Oid(*grantee), grantor: Oid(*grantor), granted, grantable };
    Ok(Datum::text(show_item(&item, &host(env)?.catalog())))
}

/// The entries of a list as values.
fn values(env: &EvalContext, acl: &Acl) -> SqlResult<Datum> {
    let catalog = host(env)?.catalog();
    let items = acl.items().iter().map(|item| Datum::text(show_item(&item.in_version(env.format.version), &catalog)));
    Ok(Datum::Array(Arc::new(list(I, items.collect()))))
}

fn default_acl(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Char(letter), Datum::Oid(owner)] = args else { return Err(mismatch(args)) };
    let Some(kind) = ObjectKind::of_letter(*letter) else {
        let message = format!("unrecognized objtype abbreviation: {}", char::from(*letter));
        return Err(SqlError::new(SqlState::InternalError, message));
    };
    values(env, &kind.default_acl(Oid(*owner)))
}

fn contains(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(items), Datum::Text(wanted)] = args else { return Err(mismatch(args)) };
    let catalog = host(env)?.catalog();
    let wanted = parse_item(wanted, &catalog)?;
    for item in texts(items) {
        let item = parse_item(item, &catalog)?;
        let same = (item.grantee, item.grantor) == (wanted.grantee, wanted.grantor);
        if same && item.granted.contains(wanted.granted) && item.grantable.contains(wanted.grantable) {
            return Ok(Datum::Bool(true));
        }
    }
    Ok(Datum::Bool(false))
}

fn texts(items: &ArrayValue) -> impl Iterator<Item = &str> {
    items.values.iter().filter_map(|item| match item {
        Datum::Text(text) => Some(&**text),
        _ => None,
    })
}

/// Functions on single entries and whole lists.
pub(crate) static ACL: &[Function] = &[
    function("makeaclitem", &[O, O, Oid::TEXT, Oid::BOOL], I, make).stable(),
    function("acldefault", &[Oid::CHAR, O], ITEMS, default_acl).stable(),
    operator("aclitemeq", "=", &[I, I], Oid::BOOL, |_, args| match args {
        [Datum::Text(left), Datum::Text(right)] => Ok(Datum::Bool(left == right)),
        _ => Err(mismatch(args)),
    }),
    operator("aclcontains", "@>", &[ITEMS, I], Oid::BOOL, contains).stable(),
];

/// One row for each privilege of each entry.
fn explode(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    let [Datum::Array(items)] = args else { return Err(mismatch(args)) };
    let catalog = host(env)?.catalog();
    let mut rows = Vec::new();
    for text in texts(items) {
        let item = parse_item(text, &catalog)?;
        rows.extend((item.granted | item.grantable).each().map(|one| {
            let grantable = Datum::Bool(item.grantable.contains(one));
            Ok(vec![Datum::Oid(item.grantor.0), Datum::Oid(item.grantee.0), Datum::text(one.word()), grantable])
        }));
    }
    Ok(Box::new(rows.into_iter()))
}

fn explode_columns(_: &[SqlType]) -> Vec<(String, SqlType)> {
    let columns = [("grantor", O), ("grantee", O), ("privilege_type", Oid::TEXT), ("is_grantable", Oid::BOOL)];
    columns.into_iter().map(|(name, oid)| (name.to_owned(), SqlType::new(oid))).collect()
}

/// aclexplode
pub(crate) static ACL_ROWS: &[SetFunction] = &[SetFunction {
    name: "aclexplode",
    args: &[ITEMS],
    variadic: None,
    result: Oid::RECORD,
    columns: explode_columns,
    strict: true,
    volatility: Volatility::Stable,
    eval: explode,
}];
