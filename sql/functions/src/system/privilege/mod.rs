//! has_*_privilege and pg_has_role.
//!
//! An unknown name is an error, an unknown OID answers NULL. Without a role the present one is asked about; `public` is
//! everybody.

mod asked;
mod object;

use asked::Asked;
use catalog::{
    Catalog,
    rights::{ObjectKind, PUBLIC, Rights},
};
use object::{Column, Object};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::host;
use crate::{EvalContext, Function, table::function};

const O: Oid = Oid::OID;
const N: Oid = Oid::NAME;
const T: Oid = Oid::TEXT;
const S: Oid = Oid::INT2;
const B: Oid = Oid::BOOL;

fn missing_role(name: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("role \"{name}\" does not exist"))
}

/// The role that is asked about, by name or OID. An OID of nobody has what everybody has.
fn rights<'a>(env: &EvalContext, catalog: &'a Catalog, role: Option<&Datum>) -> SqlResult<Rights<'a>> {
    Ok(match role {
        None => Rights::of(catalog, &env.user),
        Some(Datum::Text(name)) if **name == *"public" => Rights::of_role(catalog, PUBLIC),
        Some(Datum::Text(name)) => match catalog.role(name) {
            Some(role) => Rights::of_role(catalog, role.oid),
            None => return Err(missing_role(name)),
        },
        Some(Datum::Oid(oid)) => Rights::of_role(catalog, Oid(*oid)),
        Some(_) => return Err(SqlError::internal("a role is a name or an OID")),
    })
}

/// `[role,] object, privileges`
fn on_object(env: &EvalContext, args: &[Datum], kind: ObjectKind) -> SqlResult<Datum> {
    let (role, object, list) = match args {
        [role, object, Datum::Text(list)] => (Some(role), object, list),
        [object, Datum::Text(list)] => (None, object, list),
        _ => return Ok(Datum::Null),
    };
    let catalog = host(env)?.catalog();
    let rights = rights(env, &catalog, role)?;
    let object = Object::find(env, &catalog, kind, object)?;
    let asked = Asked::read(list, kind)?;
    let Some(object) = object else { return Ok(Datum::Null) };
    Ok(Datum::Bool(asked.into_iter().any(|asked| object.allows(asked, &rights))))
}

/// `[role,] table, privileges`: on the table or any column.
fn on_any_column(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (role, table, list) = match args {
        [role, table, Datum::Text(list)] => (Some(role), table, list),
        [table, Datum::Text(list)] => (None, table, list),
        _ => return Ok(Datum::Null),
    };
    let catalog = host(env)?.catalog();
    let rights = rights(env, &catalog, role)?;
    let object = Object::find(env, &catalog, ObjectKind::Table, table)?;
    let asked = Asked::read(list, ObjectKind::Column)?;
    let Some(object) = object else { return Ok(Datum::Null) };
    let any = |asked: Asked| object.allows(asked, &rights) || object.allows_any_column(asked, &rights);
    Ok(Datum::Bool(asked.into_iter().any(any)))
}

/// `[role,] table, column, privileges`
fn on_column(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (role, table, column, list) = match args {
        [role, table, column, Datum::Text(list)] => (Some(role), table, column, list),
        [table, column, Datum::Text(list)] => (None, table, column, list),
        _ => return Ok(Datum::Null),
    };
    let catalog = host(env)?.catalog();
    let rights = rights(env, &catalog, role)?;
    let Some(object) = Object::find(env, &catalog, ObjectKind::Table, table)? else { return Ok(Datum::Null) };
    let column = object.column(env, column)?;
    let asked = Asked::read(list, ObjectKind::Column)?;
    let allowed = |asked: Asked, column| object.allows_column(asked, column, &rights) || object.allows(asked, &rights);
    Ok(match column {
        Column::Missing => Datum::Null,
        Column::Live(number) => Datum::Bool(asked.into_iter().any(|asked| allowed(asked, number))),
    })
}

/// `has_largeobject_privilege`, given the object's owner and list if it exists.
pub fn large_object_privilege(
    env: &EvalContext,
    role: Option<&Datum>,
    object: Option<(Oid, Option<catalog::rights::Acl>)>,
    list: &str,
) -> SqlResult<Datum> {
    let catalog = host(env)?.catalog();
    let (rights, asked) = (rights(env, &catalog, role)?, Asked::read(list, ObjectKind::LargeObject)?);
    let Some((owner, acl)) = object else { return Ok(Datum::Null) };
    let acl = acl.unwrap_or_else(|| ObjectKind::LargeObject.default_acl(owner));
    Ok(Datum::Bool(rights.is_superuser() || asked.iter().any(|asked| asked.in_list(&acl, owner, &rights))))
}

/// Who may set a parameter is decided by its kind; nothing is granted on parameters.
fn on_parameter(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (role, list) = match args {
        [role, _, Datum::Text(list)] => (Some(role), list),
        [_, Datum::Text(list)] => (None, list),
        _ => return Ok(Datum::Null),
    };
    let catalog = host(env)?.catalog();
    let rights = rights(env, &catalog, role)?;
    Asked::read(list, ObjectKind::Parameter)?;
    Ok(Datum::Bool(rights.is_superuser()))
}

/// `[user,] role, MEMBER | USAGE | SET [WITH ADMIN OPTION]`
fn has_role(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let (user, role, list) = match args {
        [user, role, Datum::Text(list)] => (Some(user), role, list),
        [role, Datum::Text(list)] => (None, role, list),
        _ => return Ok(Datum::Null),
    };
    let catalog = host(env)?.catalog();
    for named in [user, Some(role)].into_iter().flatten() {
        if let Datum::Text(name) = named
            && catalog.role(name).is_none()
        {
            return Err(missing_role(name));
        }
    }
    let (member, role) = (rights(env, &catalog, user)?, rights(env, &catalog, Some(role))?.role());
    let mut any = false;
    for word in list.split(',').map(str::trim) {
        any |= match word.to_ascii_uppercase().as_str() {
            "MEMBER" => member.is_superuser() || member.is_named_member_of(role),
            "SET" => member.may_become(role),
            "USAGE" => member.has_role(role),
            "MEMBER WITH ADMIN OPTION"
            | "MEMBER WITH GRANT OPTION"
            | "SET WITH ADMIN OPTION"
            | "SET WITH GRANT OPTION"
            | "USAGE WITH ADMIN OPTION"
            | "USAGE WITH GRANT OPTION" => member.administers(role),
            _ => {
                let message = format!("unrecognized privilege type: \"{word}\"");
                return Err(SqlError::new(SqlState::InvalidParameterValue, message));
            }
        };
    }
    Ok(Datum::Bool(any))
}

macro_rules! privileges {
    ($($name:literal $kind:ident;)*) => { &[$(
        function($name, &[T, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
        function($name, &[O, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
        function($name, &[N, T, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
        function($name, &[N, O, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
        function($name, &[O, T, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
        function($name, &[O, O, T], B, |env, args| on_object(env, args, ObjectKind::$kind)).stable(),
    )*] };
}

/// Privileges on whole objects.
pub(crate) static PRIVILEGES: &[Function] = privileges! {
    "has_table_privilege" Table;
    "has_sequence_privilege" Sequence;
    "has_database_privilege" Database;
    "has_schema_privilege" Schema;
    "has_function_privilege" Function;
    "has_language_privilege" Language;
    "has_tablespace_privilege" Tablespace;
    "has_type_privilege" Type;
    "has_foreign_data_wrapper_privilege" ForeignDataWrapper;
    "has_server_privilege" ForeignServer;
};

/// Privileges on columns and parameters.
pub(crate) static COLUMN_PRIVILEGES: &[Function] = &[
    function("has_any_column_privilege", &[T, T], B, on_any_column).stable(),
    function("has_any_column_privilege", &[O, T], B, on_any_column).stable(),
    function("has_any_column_privilege", &[N, T, T], B, on_any_column).stable(),
    function("has_any_column_privilege", &[N, O, T], B, on_any_column).stable(),
    function("has_any_column_privilege", &[O, T, T], B, on_any_column).stable(),
    function("has_any_column_privilege", &[O, O, T], B, on_any_column).stable(),
    function("has_column_privilege", &[T, T, T], B, on_column).stable(),
    function("has_column_privilege", &[T, S, T], B, on_column).stable(),
    function("has_column_privilege", &[O, T, T], B, on_column).stable(),
    function("has_column_privilege", &[O, S, T], B, on_column).stable(),
    function("has_column_privilege", &[N, T, T, T], B, on_column).stable(),
    function("has_column_privilege", &[N, T, S, T], B, on_column).stable(),
    function("has_column_privilege", &[N, O, T, T], B, on_column).stable(),
    function("has_column_privilege", &[N, O, S, T], B, on_column).stable(),
    function("has_column_privilege", &[O, T, T, T], B, on_column).stable(),
    function("has_column_privilege", &[O, T, S, T], B, on_column).stable(),
    function("has_column_privilege", &[O, O, T, T], B, on_column).stable(),
    function("has_column_privilege", &[O, O, S, T], B, on_column).stable(),
    function("has_parameter_privilege", &[T, T], B, on_parameter).stable(),
    function("has_parameter_privilege", &[N, T, T], B, on_parameter).stable(),
    function("has_parameter_privilege", &[O, T, T], B, on_parameter).stable(),
];

/// Membership in roles.
pub(crate) static ROLES: &[Function] = &[
    function("pg_has_role", &[N, T], B, has_role).stable(),
    function("pg_has_role", &[O, T], B, has_role).stable(),
    function("pg_has_role", &[N, N, T], B, has_role).stable(),
    function("pg_has_role", &[N, O, T], B, has_role).stable(),
    function("pg_has_role", &[O, N, T], B, has_role).stable(),
    function("pg_has_role", &[O, O, T], B, has_role).stable(),
];
