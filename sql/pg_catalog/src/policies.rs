//! `pg_policy` and `pg_policies`.

use catalog::{PolicyCommand, PolicyDescriptor, TableDescriptor};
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

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for (table, policy) in all(source) {
        let text = |text: &Option<String>| text.as_ref().map_or(Datum::Null, |text| source.expression(table, text));
        rows.add([
            ("oid", oid(policy.oid)),
            ("polname", name(&policy.name)),
            ("polrelid", oid(table.oid)),
            ("polcmd", code(letter(policy.command))),
            ("polpermissive", Datum::Bool(policy.permissive)),
            ("polroles", array(Oid::OID, 1, policy.roles.iter().map(|role| oid(*role)).collect())),
            ("polqual", text(&policy.using)),
            ("polwithcheck", text(&policy.check)),
        ]);
    }
}

pub(crate) fn shown(source: &Source<'_>, rows: &mut Rows) {
    for (table, policy) in all(source) {
        let text = |text: &Option<String>| text.as_ref().map_or(Datum::Null, |text| source.expression(table, text));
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
            ("qual", text(&policy.using)),
            ("with_check", text(&policy.check)),
        ]);
    }
}
