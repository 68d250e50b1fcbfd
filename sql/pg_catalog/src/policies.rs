//! `pg_policy` and `pg_policies`.

use catalog::{PolicyCommand, PolicyDescriptor, StoredText, TableDescriptor};
use types::{Datum, Oid};

use crate::{
    Rows, Source, array,
    classes::tables,
    code, name,
    objects::{role_name, schema_name},
    oid,
};

fn letter(command: PolicyCommand) -> char {
    match command {
        PolicyCommand::All => '*',
        PolicyCommand::Select => 'r',
        PolicyCommand::Insert => 'a',
        PolicyCommand::Update => 'w',
        PolicyCommand::Delete => 'd',
    }
}

fn word(command: PolicyCommand) -> &'static str {
    match command {
        PolicyCommand::All => "ALL",
        PolicyCommand::Select => "SELECT",
        PolicyCommand::Insert => "INSERT",
        PolicyCommand::Update => "UPDATE",
        PolicyCommand::Delete => "DELETE",
    }
}

fn all<'a>(source: &'a Source<'_>) -> impl Iterator<Item = (&'a TableDescriptor, &'a PolicyDescriptor)> {
    tables(source).flat_map(|table| table.access.rows.policies.iter().map(move |policy| (table, policy)))
}

/// A condition with the present names of what it uses.
pub(crate) fn present_text(source: &Source<'_>, table: &TableDescriptor, stored: StoredText<'_>) -> String {
    let context = resolver::BindContext { catalog: source.catalog, eval: source.eval };
    binder::Definition::of_policy(table, stored).present_text(&context)
}

fn condition(source: &Source<'_>, table: &TableDescriptor, stored: Option<StoredText<'_>>) -> Datum {
    stored.map_or(Datum::Null, |stored| source.expression(table, &present_text(source, table, stored)))
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for (table, policy) in all(source) {
        rows.add([
            ("oid", oid(policy.oid)),
            ("polname", name(&policy.name)),
            ("polrelid", oid(table.oid)),
            ("polcmd", code(letter(policy.command))),
            ("polpermissive", Datum::Bool(policy.permissive)),
            ("polroles", array(Oid::OID, 1, policy.roles.iter().map(|role| oid(*role)).collect())),
            ("polqual", condition(source, table, policy.using_text())),
            ("polwithcheck", condition(source, table, policy.check_text())),
        ]);
    }
}

pub(crate) fn shown(source: &Source<'_>, rows: &mut Rows) {
    for (table, policy) in all(source) {
        let role = |role: &Oid| if *role == Oid::INVALID { name("public") } else { role_name(source, *role) };
        let mut roles: Vec<Datum> = policy.roles.iter().map(role).collect();
        roles.sort_by(types::compare::compare);
        rows.add([
            ("schemaname", schema_name(source, table.schema)),
            ("tablename", name(&table.name)),
            ("policyname", name(&policy.name)),
            ("permissive", Datum::text(if policy.permissive { "PERMISSIVE" } else { "RESTRICTIVE" })),
            ("roles", array(Oid::NAME, 1, roles)),
            ("cmd", Datum::text(word(policy.command))),
            ("qual", condition(source, table, policy.using_text())),
            ("with_check", condition(source, table, policy.check_text())),
        ]);
    }
}
