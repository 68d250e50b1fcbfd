//! What views read: `view_table_usage`, `view_column_usage` and `view_routine_usage`.

use std::collections::BTreeSet;

use catalog::{Descriptor, ViewDescriptor};

use super::database;
use crate::{Rows, Source, name, objects::schema_name};

/// Each view with each object that it depends on, if the user owns that.
fn uses<'a>(source: &Source<'a>) -> Vec<(&'a ViewDescriptor, &'a Descriptor)> {
    let (rights, mut uses) = (source.rights(), Vec::new());
    for object in source.objects() {
        let Descriptor::View(view) = object else { continue };
        let used = view.depends_on.iter().filter_map(|used| source.catalog.get(*used));
        uses.extend(used.filter(|used| rights.owns(used)).map(|used| (&**view, used)));
    }
    uses
}

fn add(source: &Source<'_>, view: &ViewDescriptor, used: &Descriptor, rows: &mut Rows) {
    rows.add([
        ("view_catalog", database(source)),
        ("view_schema", schema_name(source, view.schema)),
        ("view_name", name(&view.name)),
        ("table_catalog", database(source)),
        ("table_schema", schema_name(source, used.schema().unwrap_or_default())),
        ("table_name", name(used.name())),
    ]);
}

pub(super) fn tables(source: &Source<'_>, rows: &mut Rows) {
    for (view, used) in uses(source) {
        if matches!(used, Descriptor::Table(_) | Descriptor::View(_)) {
            add(source, view, used, rows);
        }
    }
}

pub(super) fn columns(source: &Source<'_>, rows: &mut Rows) {
    for (view, used) in uses(source) {
        let read = view.names.columns.iter().filter(|(relation, _)| *relation == used.oid());
        for id in read.map(|(_, id)| *id).collect::<BTreeSet<_>>() {
            let column = match used {
                Descriptor::Table(table) => table.column(id).map(|column| &column.name),
                Descriptor::View(view) => view.columns.get(usize::from(id.0).wrapping_sub(1)).map(|(name, _)| name),
                _ => None,
            };
            let Some(column) = column else { continue };
            add(source, view, used, rows);
            rows.set([("column_name", name(column))]);
        }
    }
}

pub(super) fn routines(source: &Source<'_>, rows: &mut Rows) {
    for (view, used) in uses(source) {
        let Descriptor::Routine(routine) = used else { continue };
        rows.add([
            ("table_catalog", database(source)),
            ("table_schema", schema_name(source, view.schema)),
            ("table_name", name(&view.name)),
            ("specific_catalog", database(source)),
            ("specific_schema", schema_name(source, routine.schema)),
            ("specific_name", name(&format!("{}_{}", routine.name, routine.oid))),
        ]);
    }
}
