//! Rules besides those that make views: in `pg_rewrite` and `pg_rules`.

use catalog::{Descriptor, RuleDescriptor, TriggerEvent};
use types::{Datum, Oid};

use crate::{Rows, Source, code, name, objects::schema_name, oid};

/// A rule with the OID, schema and name of its relation.
type Found<'a> = ((Oid, Oid, &'a str), &'a RuleDescriptor);

fn rules<'a>(source: &'a Source<'_>) -> impl Iterator<Item = Found<'a>> {
    source.objects().flat_map(|object| {
        let (relation, rules) = match object {
            Descriptor::Table(table) => ((table.oid, table.schema, table.name.as_str()), table.rules.as_slice()),
            Descriptor::View(view) => ((view.oid, view.schema, view.name.as_str()), view.rules.as_slice()),
            _ => ((Oid::INVALID, Oid::INVALID, ""), &[][..]),
        };
        rules.iter().map(move |rule| (relation, rule))
    })
}

/// Rows of `pg_rewrite`.
pub(crate) fn rewrites(source: &Source<'_>, rows: &mut Rows) {
    for ((relation, ..), rule) in rules(source) {
        let event = match rule.event {
            TriggerEvent::Update => '2',
            TriggerEvent::Insert => '3',
            TriggerEvent::Delete | TriggerEvent::Truncate => '4',
        };
        let enabled = rule.enabled.code();
        rows.add([
            ("oid", oid(rule.oid)),
            ("rulename", name(&rule.name)),
            ("ev_class", oid(relation)),
            ("ev_type", code(event)),
            ("ev_enabled", code(enabled)),
            ("is_instead", Datum::Bool(rule.instead)),
            ("ev_qual", Datum::text(rule.condition.as_deref().unwrap_or("<>"))),
            ("ev_action", Datum::text(rule.actions.join("; "))),
        ]);
    }
}

/// Rows of `pg_rules`, in which views have none.
pub(crate) fn shown(source: &Source<'_>, rows: &mut Rows) {
    for ((_, schema, relation), rule) in rules(source) {
        let definition = functions::rule_definition(source.eval, source.catalog, rule.oid, false);
        rows.add([
            ("schemaname", schema_name(source, schema)),
            ("tablename", name(relation)),
            ("rulename", name(&rule.name)),
            ("definition", definition.map_or(Datum::Null, Datum::text)),
        ]);
    }
}
