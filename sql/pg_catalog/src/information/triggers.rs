//! Triggers and what they fire for.

use catalog::{TriggerDescriptor, TriggerEvent, TriggerTiming};
use types::Datum;

use super::database;
use crate::{
    Rows, Source, name,
    objects::schema_name,
    own_routines::{Triggered, triggers as all_triggers},
};

fn timing(trigger: &TriggerDescriptor) -> &'static str {
    match trigger.timing {
        TriggerTiming::Before => "BEFORE",
        TriggerTiming::After => "AFTER",
        TriggerTiming::InsteadOf => "INSTEAD OF",
    }
}

/// Place among the triggers of the same relation that fire for the same.
fn order(all: &[Triggered<'_>], one: &Triggered<'_>, event: TriggerEvent) -> i32 {
    let same = |other: &&Triggered<'_>| {
        other.relation == one.relation
            && other.trigger.events.contains(&event)
            && other.trigger.for_each_row == one.trigger.for_each_row
            && other.trigger.timing == one.trigger.timing
            && other.trigger.name < one.trigger.name
    };
    i32::try_from(all.iter().filter(same).count() + 1).unwrap_or(i32::MAX)
}

pub(super) fn triggers(source: &Source<'_>, rows: &mut Rows) {
    let all: Vec<Triggered<'_>> = all_triggers(source).collect();
    for one in &all {
        let Triggered { relation, schema, name: table, trigger } = one;
        // The standard knows no TRUNCATE.
        for event in trigger.events.iter().filter(|event| **event != TriggerEvent::Truncate) {
            let condition = functions::trigger_condition(source.eval, *relation, trigger, false);
            let text = |value: &Option<String>| value.as_deref().map_or(Datum::Null, name);
            rows.add([
                ("trigger_catalog", database(source)),
                ("trigger_schema", schema_name(source, *schema)),
                ("trigger_name", name(&trigger.name)),
                ("event_manipulation", Datum::text(event.name())),
                ("event_object_catalog", database(source)),
                ("event_object_schema", schema_name(source, *schema)),
                ("event_object_table", name(table)),
                ("action_order", Datum::Int4(order(&all, one, *event))),
                ("action_condition", condition.map_or(Datum::Null, Datum::text)),
                ("action_statement", Datum::text(functions::trigger_action(source.eval, trigger))),
                ("action_orientation", Datum::text(if trigger.for_each_row { "ROW" } else { "STATEMENT" })),
                ("action_timing", Datum::text(timing(trigger))),
                ("action_reference_old_table", text(&trigger.old_table)),
                ("action_reference_new_table", text(&trigger.new_table)),
            ]);
        }
    }
}

pub(super) fn columns(source: &Source<'_>, rows: &mut Rows) {
    for Triggered { relation, schema, name: table, trigger } in all_triggers(source) {
        let Some(descriptor) = source.catalog.table(relation) else { continue };
        for column in trigger.columns.iter().filter_map(|column| descriptor.column(*column)) {
            rows.add([
                ("trigger_catalog", database(source)),
                ("trigger_schema", schema_name(source, schema)),
                ("trigger_name", name(&trigger.name)),
                ("event_object_catalog", database(source)),
                ("event_object_schema", schema_name(source, schema)),
                ("event_object_table", name(table)),
                ("event_object_column", name(&column.name)),
            ]);
        }
    }
}
