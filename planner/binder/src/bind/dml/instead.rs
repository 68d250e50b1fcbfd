//! Writing to views whose INSTEAD OF triggers do the work: for a statement such a view is a table without rows of its own.

use std::sync::Arc;

use catalog::{Descriptor, SystemColumns, TableDescriptor, TriggerEvent, TriggerTiming, ViewDescriptor};
use parser::fold;
use plan::{Relation, TableScan};
use resolver::{
    Resolver,
    names::{self, Name, table_fields},
};
use sql_error::{SqlError, SqlResult};
use sqlparser::ast;

use crate::bind::{Binder, dml::Event};

/// Whether triggers do what a statement wants done to a view.
pub(in crate::bind) fn replaces(view: &ViewDescriptor, event: Event) -> bool {
    let event = match event {
        Event::Insert => TriggerEvent::Insert,
        Event::Update => TriggerEvent::Update,
        Event::Delete => TriggerEvent::Delete,
    };
    view.triggers.iter().any(|trigger| {
        trigger.timing == TriggerTiming::InsteadOf && trigger.for_each_row && trigger.events.contains(&event)
    })
}

/// A view as a table, if triggers do what a statement wants done to it.
pub(super) fn as_table(view: &ViewDescriptor, event: Event) -> Option<Arc<TableDescriptor>> {
    replaces(view, event).then(|| Arc::new(view.as_table()))
}

impl Binder<'_> {
    /// The rows of a view that a statement writes to, and how its columns are known; `None` for a table.
    pub(super) fn rows_of_view(
        &mut self,
        table: &Arc<TableDescriptor>,
        alias: Option<&ast::TableAlias>,
    ) -> SqlResult<Option<(TableScan, Relation)>> {
        if !table.is_view() {
            return Ok(None);
        }
        let view = match self.resolver.catalog().get(table.oid) {
            Some(Descriptor::View(view)) => Arc::clone(view),
            _ => return Err(SqlError::internal("a view that is none")),
        };
        let (rows, ..) = self.view(&view)?;
        let reference = self.next_reference;
        self.next_reference += 1;
        let scan = TableScan {
            table: Arc::clone(table),
            alias: alias.map_or_else(|| table.name.clone(), |alias| fold(&alias.name)),
            reference,
            fields: table_fields(table),
            shapes: Vec::new().into(),
            system: SystemColumns::default(),
            members: None,
        };
        Ok(Some((scan, rows)))
    }
}

/// The view of this name as a table, if its triggers take new rows.
pub(in crate::bind) fn view_with_triggers(resolver: &Resolver<'_>, name: &Name) -> Option<Arc<TableDescriptor>> {
    match resolver.find_relation(name) {
        Some(names::Relation::Object(Descriptor::View(view))) => as_table(view, Event::Insert),
        _ => None,
    }
}
