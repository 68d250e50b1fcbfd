//! Rules as the SQL that makes them.

use catalog::{Catalog, Descriptor, RuleDescriptor, TriggerEvent, ViewDescriptor};
use types::{Oid, quote::quote_identifier};

use super::{definition::view_text, object_name, rule_oid};
use crate::EvalContext;

/// CREATE RULE for a rule, or for what makes a view one.
pub fn rule_definition(env: &EvalContext, catalog: &Catalog, oid: Oid, pretty: bool) -> Option<String> {
    let own = |object: &Descriptor| {
        let (schema, name, rules) = match object {
            Descriptor::Table(table) => (table.schema, &table.name, &table.rules),
            Descriptor::View(view) => (view.schema, &view.name, &view.rules),
            _ => return None,
        };
        let rule = rules.iter().find(|rule| rule.oid == oid)?;
        let mut rule = rule.clone();
        let present = env.host.as_deref().and_then(|host| host.rule_texts(env, object, &rule)).unwrap_or_default();
        rule.condition.iter_mut().chain(&mut rule.actions).zip(present).for_each(|(text, present)| *text = present);
        Some(with_type_names(env, &own_rule(&rule, &relation(env, catalog, (object.oid(), schema, name), pretty)?)))
    };
    catalog.objects().find_map(own).or_else(|| view_rule(env, catalog, oid, pretty))
}

fn relation(
    env: &EvalContext,
    catalog: &Catalog,
    (oid, schema, name): (Oid, Oid, &str),
    pretty: bool,
) -> Option<String> {
    Some(match pretty {
        true => object_name(env, Oid::REGCLASS, oid.0),
        false => format!("{}.{}", quote_identifier(catalog.schema_name(schema)?), quote_identifier(name)),
    })
}

/// Stored text names user-defined types by their OIDs, so that they can be renamed.
pub(super) fn with_type_names(env: &EvalContext, text: &str) -> String {
    const PINNED: &str = "pg_catalog.\"type ";
    let mut parts = text.split(PINNED);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('"').and_then(|(oid, rest)| Some((oid.parse().ok()?, rest))) {
            Some((oid, rest)) => out.extend([&object_name(env, Oid::REGTYPE, oid), rest]),
            None => out.extend([PINNED, part]),
        }
    }
    out
}

/// A condition with one pair of brackets around all of it.
fn in_brackets(text: &str) -> String {
    let mut depth = 0;
    let closes_early = |(at, c): (usize, char)| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0 && at + 1 < text.len()
    };
    let is_whole = text.starts_with('(') && text.ends_with(')') && !text.char_indices().any(closes_early);
    if is_whole { text.to_owned() } else { format!("({text})") }
}

fn own_rule(rule: &RuleDescriptor, relation: &str) -> String {
    let event = match rule.event {
        TriggerEvent::Insert => "INSERT",
        TriggerEvent::Update => "UPDATE",
        TriggerEvent::Delete | TriggerEvent::Truncate => "DELETE",
    };
    let condition =
        rule.condition.as_ref().map_or_else(String::new, |text| format!("\n   WHERE {}", in_brackets(text)));
    let instead = if rule.instead { "INSTEAD " } else { "" };
    let actions = match rule.actions.as_slice() {
        [] => "NOTHING;".to_owned(),
        [one] => format!(" {one};"),
        several => format!("( {};\n);", several.join(";\n ")),
    };
    format!(
        "CREATE RULE {} AS\n    ON {event} TO {relation}{condition} DO {instead}{actions}",
        quote_identifier(&rule.name)
    )
}

fn view_rule(env: &EvalContext, catalog: &Catalog, oid: Oid, pretty: bool) -> Option<String> {
    let view: ViewDescriptor = catalog.objects().find_map(|object| match object {
        Descriptor::View(view) if rule_oid(view.oid) == oid => Some(ViewDescriptor::clone(view)),
        Descriptor::Table(table) if rule_oid(table.oid) == oid => table.as_view(),
        _ => None,
    })?;
    let name = relation(env, catalog, (view.oid, view.schema, &view.name), pretty)?;
    let query = view_text(env, &view, pretty);
    Some(format!("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {name} DO INSTEAD {query}"))
}
