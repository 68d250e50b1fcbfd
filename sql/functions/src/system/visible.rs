//! pg_*_is_visible, owners, and what names the catalog knows.

use catalog::{ColumnId, Descriptor, TriggerEvent, TriggerTiming, ViewDescriptor, rights::Rights};
use sql_error::{SqlError, SqlState};
use types::{Datum, Oid};

use super::{
    names::{is_visible, relation},
    search_names::is_search_object_visible,
};
use crate::{
    EvalContext, Function, builtin,
    table::function,
    value::{ObjectId, mismatch, one, two},
};

const O: Oid = Oid::OID;
const B: Oid = Oid::BOOL;
const T: Oid = Oid::TEXT;

/// Visibility and names.
pub(crate) static VISIBLE: &[Function] = &[
    function("pg_table_is_visible", &[O], B, |env, args| one(args, |oid: ObjectId| is_visible(env, Oid(oid.0))))
        .stable(),
    function("pg_function_is_visible", &[O], B, |env, args| {
        one(args, |oid: ObjectId| is_visible_function(env, Oid(oid.0)))
    })
    .stable(),
    function("pg_ts_config_is_visible", &[O], B, |env, args| {
        one(args, |oid: ObjectId| is_search_object_visible(env, Oid::REGCONFIG, Oid(oid.0)))
    })
    .stable(),
    function("pg_ts_dict_is_visible", &[O], B, |env, args| {
        one(args, |oid: ObjectId| is_search_object_visible(env, Oid::REGDICTIONARY, Oid(oid.0)))
    })
    .stable(),
    function("pg_statistics_obj_is_visible", &[O], B, |env, args| {
        one(args, |oid: ObjectId| are_statistics_visible(env, Oid(oid.0)))
    })
    .stable(),
    function("pg_type_is_visible", &[O], B, |env, args| {
        one(args, |oid: ObjectId| super::ObjectNames::of(env)?.is_type_visible(Oid(oid.0)))
    })
    .stable(),
    function("pg_get_userbyid", &[O], Oid::NAME, |env, args| one(args, |oid: ObjectId| user_name(env, oid.0))).stable(),
    function("pg_is_other_temp_schema", &[O], B, |env, args| {
        one(args, |oid: ObjectId| temp_schema(env, oid.0).is_some_and(|schema| schema != env.temp_schema()))
    })
    .stable(),
    function("row_security_active", &[O], B, |env, args| one(args, |oid: ObjectId| is_filtered(env, Oid(oid.0))))
        .stable(),
    function("row_security_active", &[T], B, |env, args| match args {
        [Datum::Text(name)] => {
            let missing = || SqlError::new(SqlState::UndefinedTable, format!("relation \"{name}\" does not exist"));
            let relation = relation(env, name)?.ok_or_else(missing)?;
            Ok(is_filtered(env, relation).map_or(Datum::Null, Datum::Bool))
        }
        _ => Err(mismatch(args)),
    })
    .stable(),
    function("pg_relation_is_updatable", &[Oid::REGCLASS, B], Oid::INT4, |env, args| {
        two(args, |oid: ObjectId, triggers: bool| updatable_events(env, oid.0, triggers))
    })
    .stable(),
    function("pg_column_is_updatable", &[Oid::REGCLASS, Oid::INT2, B], B, |env, args| {
        crate::value::three(args, |oid: ObjectId, column: i16, triggers: bool| {
            is_column_writable(env, oid.0, column, triggers)
        })
    })
    .stable(),
    function("pg_relation_is_publishable", &[Oid::REGCLASS], B, |env, args| {
        one(args, |oid: ObjectId| is_publishable(env, Oid(oid.0)))
    })
    .stable(),
    function("pg_get_replica_identity_index", &[Oid::REGCLASS], Oid::REGCLASS, |env, args| {
        one(args, |oid: ObjectId| identity_index(env, Oid(oid.0)))
    })
    .stable(),
];

/// Whether a relation is of the kind that a publication can hold: a permanent table that users have made.
fn is_publishable(env: &EvalContext, oid: Oid) -> Option<bool> {
    let catalog = env.host.as_deref()?.catalog();
    match catalog.table(oid) {
        Some(table) => Some(catalog::is_publishable(table, &catalog)),
        None => super::names::relation_parts(env, oid).map(|_| false),
    }
}

fn identity_index(env: &EvalContext, table: Oid) -> Option<ObjectId> {
    let catalog = env.host.as_deref()?.catalog();
    catalog.table(table)?.identity_index().map(|index| ObjectId(index.oid.0))
}

/// Whether policies stand between the present user and a relation's rows.
fn is_filtered(env: &EvalContext, relation: Oid) -> Option<bool> {
    let catalog = env.host.as_deref()?.catalog();
    let rights = Rights::of(&catalog, &env.user);
    Some(catalog.table(relation).is_some_and(|table| rights.is_filtered(table)))
}

fn is_visible_function(env: &EvalContext, oid: Oid) -> Option<bool> {
    if let Some(member) = crate::members::get(oid) {
        let catalog = env.host.as_deref()?.catalog();
        let home = catalog.schema_name(member.schema(&catalog)?)?;
        return Some(env.relation_path().iter().any(|near| near == home));
    }
    if builtin::function(oid).is_some() {
        return Some(true);
    }
    let catalog = env.host.as_deref()?.catalog();
    let routine = catalog.routine(oid)?;
    Some(super::routine_names::is_visible(&catalog, &env.relation_path(), routine))
}

/// Whether extended statistics are the first of their name along the search path; NULL if there are none.
fn are_statistics_visible(env: &EvalContext, oid: Oid) -> Option<bool> {
    let catalog = env.host.as_deref()?.catalog();
    let Some(Descriptor::Statistics(wanted)) = catalog.get(oid) else { return None };
    let named = |schema: Oid| {
        catalog.objects().any(|object| {
            matches!(object, Descriptor::Statistics(other) if other.schema == schema && other.name == wanted.name)
        })
    };
    let path = env.relation_path();
    let mut schemas = path.iter().filter_map(|schema| Some(catalog.schema(schema)?.oid));
    Some(schemas.find(|schema| named(*schema)) == Some(wanted.schema))
}

/// Name of the schema with this OID if it holds temporary relations.
fn temp_schema(env: &EvalContext, oid: u32) -> Option<String> {
    let catalog = env.host.as_deref()?.catalog();
    let name = catalog.schema_name(Oid(oid))?;
    name.starts_with(catalog::temporary::TEMP_SCHEMA_PREFIX).then(|| name.to_owned())
}

fn user_name(env: &EvalContext, oid: u32) -> String {
    let role = env.host.as_deref().and_then(|host| match host.catalog().get(Oid(oid)) {
        Some(Descriptor::Role(role)) => Some(role.name.clone()),
        _ => None,
    });
    role.unwrap_or_else(|| format!("unknown (OID={oid})"))
}

/// Bits of UPDATE, INSERT and DELETE in what `pg_relation_is_updatable` answers.
const WRITES: i32 = (1 << 2) | (1 << 3) | (1 << 4);
const DELETE: i32 = 1 << 4;
const CHANGES: i32 = (1 << 2) | DELETE;

fn bit(event: TriggerEvent) -> i32 {
    match event {
        TriggerEvent::Update => 1 << 2,
        TriggerEvent::Insert => 1 << 3,
        TriggerEvent::Delete => DELETE,
        TriggerEvent::Truncate => 0,
    }
}

/// What rules and triggers of a view do in place of a change.
fn replaced_events(view: &ViewDescriptor, triggers: bool) -> i32 {
    let rules = view.rules.iter().filter(|rule| rule.replaces()).map(|rule| bit(rule.event));
    let instead = view.triggers.iter().filter(|trigger| triggers && trigger.timing == TriggerTiming::InsteadOf);
    let instead = instead.flat_map(|trigger| &trigger.events).map(|event| bit(*event));
    rules.chain(instead).fold(0, std::ops::BitOr::bitor)
}

/// What can be done to the rows of a view: whichever column is meant, and for each column if it is written.
fn events_of_view(env: &EvalContext, view: &ViewDescriptor, triggers: bool) -> (i32, Vec<i32>) {
    let replaced = replaced_events(view, triggers);
    let host = env.host.as_deref();
    let Some((base, shown)) = host.and_then(|host| host.columns_shown(env, view)) else {
        return (replaced, vec![replaced; view.columns.len()]);
    };
    let catalog = host.map(|host| host.catalog());
    let (any, below) = match catalog.as_ref().and_then(|catalog| catalog.get(base)) {
        Some(Descriptor::View(inner)) => events_of_view(env, inner, triggers),
        _ => (WRITES, Vec::new()),
    };
    let column = |shown: &Option<ColumnId>| match shown {
        Some(id) => replaced | below.get(usize::from(id.0 - 1)).copied().unwrap_or(any),
        None => replaced | (any & DELETE),
    };
    (replaced | (any & DELETE), shown.iter().map(column).collect())
}

/// Which columns of a view can be written through it, without INSTEAD OF triggers.
pub fn updatable_columns(env: &EvalContext, view: &ViewDescriptor) -> Vec<bool> {
    events_of_view(env, view, false).1.into_iter().map(|events| events & CHANGES == CHANGES).collect()
}

/// What can be done to the rows of a relation, also by way of INSTEAD OF triggers if they are to count.
pub fn updatable_events(env: &EvalContext, oid: u32, triggers: bool) -> i32 {
    let Some(host) = env.host.as_deref() else { return 0 };
    match host.catalog().get(Oid(oid)) {
        Some(Descriptor::Table(table)) if table.materialized.is_none() => WRITES,
        Some(Descriptor::View(view)) => {
            let (any, columns) = events_of_view(env, view, triggers);
            columns.into_iter().fold(any, std::ops::BitOr::bitor)
        }
        _ => 0,
    }
}

fn is_column_writable(env: &EvalContext, oid: u32, column: i16, triggers: bool) -> bool {
    let Some(at) = usize::try_from(column).ok().and_then(|column| column.checked_sub(1)) else { return false };
    let Some(host) = env.host.as_deref() else { return false };
    match host.catalog().get(Oid(oid)) {
        Some(Descriptor::Table(table)) => table.materialized.is_none(),
        Some(Descriptor::View(view)) => {
            events_of_view(env, view, triggers).1.get(at).is_some_and(|events| events & CHANGES == CHANGES)
        }
        _ => false,
    }
}
