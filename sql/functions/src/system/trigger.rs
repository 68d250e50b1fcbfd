//! Triggers as SQL shows them.

use catalog::{Catalog, Deferrable, Descriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use types::{
    Datum, Oid,
    quote::{quote_identifier, quote_literal},
};

use super::object_name;
use crate::{EvalContext, Function, table::function, value::mismatch};

/// A relation with triggers.
struct Holder<'c> {
    oid: Oid,
    schema: &'c str,
    name: &'c str,
}

/// The relation that a trigger is on, and the trigger.
fn find(catalog: &Catalog, oid: Oid) -> Option<(Holder<'_>, &TriggerDescriptor)> {
    let (holder, schema, name, triggers) = match catalog.owner_of(oid)? {
        Descriptor::Table(table) => (table.oid, table.schema, &table.name, &table.triggers),
        Descriptor::View(view) => (view.oid, view.schema, &view.name, &view.triggers),
        _ => return None,
    };
    let trigger = triggers.iter().find(|trigger| trigger.oid == oid)?;
    Some((Holder { oid: holder, schema: catalog.schema_name(schema)?, name }, trigger))
}

/// WHEN as SQL, without the brackets around it.
pub fn trigger_condition(
    env: &EvalContext,
    relation: Oid,
    trigger: &TriggerDescriptor,
    pretty: bool,
) -> Option<String> {
    let text = trigger.condition.as_ref()?;
    let shown = env.host.as_deref().and_then(|host| host.trigger_condition(env, relation, trigger, pretty));
    Some(shown.unwrap_or_else(|| text.clone()))
}

/// What a trigger does, from EXECUTE on.
pub fn trigger_action(env: &EvalContext, trigger: &TriggerDescriptor) -> String {
    let arguments: Vec<String> = trigger.arguments.iter().map(|argument| quote_literal(argument)).collect();
    format!("EXECUTE FUNCTION {}({})", object_name(env, Oid::REGPROC, trigger.function.0), arguments.join(", "))
}

fn events(catalog: &Catalog, holder: &Holder<'_>, trigger: &TriggerDescriptor) -> String {
    let order = [TriggerEvent::Insert, TriggerEvent::Delete, TriggerEvent::Update, TriggerEvent::Truncate];
    let shown = order.into_iter().filter(|event| trigger.events.contains(event)).map(|event| {
        let mut text = event.name().to_owned();
        if event == TriggerEvent::Update && !trigger.columns.is_empty() {
            let table = catalog.table(holder.oid);
            let column = |id| table.and_then(|table| table.column(id)).map(|column| quote_identifier(&column.name));
            let columns: Vec<_> = trigger.columns.iter().copied().filter_map(column).collect();
            text = format!("{text} OF {}", columns.join(", "));
        }
        text
    });
    shown.collect::<Vec<_>>().join(" OR ")
}

fn constraint(env: &EvalContext, trigger: &TriggerDescriptor) -> String {
    let Some(deferrable) = trigger.constraint else { return String::new() };
    let referenced = trigger.referenced.map(|oid| format!("FROM {} ", object_name(env, Oid::REGCLASS, oid.0)));
    let when = match deferrable {
        Deferrable::No => "NOT DEFERRABLE INITIALLY IMMEDIATE ",
        Deferrable::Immediate => "DEFERRABLE INITIALLY IMMEDIATE ",
        Deferrable::Deferred => "DEFERRABLE INITIALLY DEFERRED ",
    };
    referenced.unwrap_or_default() + when
}

fn definition(env: &EvalContext, catalog: &Catalog, oid: Oid, pretty: bool) -> Option<String> {
    let (holder, trigger) = find(catalog, oid)?;
    let relation = match pretty {
        true => object_name(env, Oid::REGCLASS, holder.oid.0),
        false => format!("{}.{}", quote_identifier(holder.schema), quote_identifier(holder.name)),
    };
    let timing = match trigger.timing {
        TriggerTiming::Before => "BEFORE",
        TriggerTiming::After => "AFTER",
        TriggerTiming::InsteadOf => "INSTEAD OF",
    };
    let mut out = format!(
        "CREATE {}TRIGGER {} {timing} {} ON {relation} {}",
        if trigger.constraint.is_some() { "CONSTRAINT " } else { "" },
        quote_identifier(&trigger.name),
        events(catalog, &holder, trigger),
        constraint(env, trigger),
    );
    let tables = [("OLD", &trigger.old_table), ("NEW", &trigger.new_table)];
    let tables: Vec<String> = tables
        .into_iter()
        .filter_map(|(word, name)| Some(format!("{word} TABLE AS {} ", quote_identifier(name.as_ref()?))))
        .collect();
    if !tables.is_empty() {
        out.push_str("REFERENCING ");
        out.push_str(&tables.concat());
    }
    out.push_str(if trigger.for_each_row { "FOR EACH ROW " } else { "FOR EACH STATEMENT " });
    if let Some(condition) = trigger_condition(env, holder.oid, trigger, pretty) {
        out.push_str(&format!("WHEN ({condition}) "));
    }
    out.push_str(&trigger_action(env, trigger));
    Some(out)
}

fn shown(env: &EvalContext, args: &[Datum]) -> crate::SqlResult<Datum> {
    let Some(Datum::Oid(oid)) = args.first() else { return Err(mismatch(args)) };
    let catalog = super::host(env)?.catalog();
    let pretty = matches!(args.get(1), Some(Datum::Bool(true)));
    Ok(definition(env, &catalog, Oid(*oid), pretty).map_or(Datum::Null, Datum::text))
}

/// `pg_get_triggerdef`
pub(crate) static TRIGGER: &[Function] = &[
    function("pg_get_triggerdef", &[Oid::OID], Oid::TEXT, shown).stable(),
    function("pg_get_triggerdef", &[Oid::OID, Oid::BOOL], Oid::TEXT, shown).stable(),
];
