//! What needs an attribute of a composite type: views over functions that return such rows, and expressions of tables.

use std::sync::Arc;

use access::bind;
use catalog::{Catalog, ColumnId, Descriptor, TypeDescriptor, TypeKind};
use plan::AttributeChange;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Changes;
use crate::{
    Draft,
    depend::{Dependent, Target, normal},
};

impl Changes<'_> {
    /// Before attributes are dropped or get other types: what needs them.
    ///
    /// # Errors
    /// 2BP01 without CASCADE if anything needs one that goes, 0A000 if a view reads one whose type changes.
    pub(super) async fn part_with_attributes(
        &mut self,
        found: &TypeDescriptor,
        changes: &[AttributeChange],
        cascade: bool,
    ) -> SqlResult<()> {
        let id = |name: &String| found.attributes().iter().find(|known| known.name == *name).map(|known| known.id);
        for change in changes {
            match change {
                AttributeChange::Add { .. } => {}
                AttributeChange::Drop { name, .. } => {
                    let Some(id) = id(name) else { continue };
                    let all = self.closure(&[Target::Attribute(found.oid, id)], cascade)?;
                    self.drop_all(&all[1..]).await?;
                }
                AttributeChange::SetType { name, .. } => {
                    let Some(id) = id(name) else { continue };
                    let reads = |view: &&Arc<catalog::ViewDescriptor>| view.names.columns.contains(&(found.oid, id));
                    if let Some(view) = self.draft.stored_queries().find(|view| reads(&view)) {
                        return Err(self.draft.read_by_view(&view, name));
                    }
                }
            }
        }
        Ok(())
    }
}

impl Draft {
    /// Views and parts of tables that mean nothing without the attribute.
    pub(crate) fn users_of_attribute(&self, relation: Oid, attribute: ColumnId) -> Vec<Dependent> {
        let Some(Descriptor::Type(found)) = self.catalog.get(relation) else { return Vec::new() };
        let Some(known) = found.attributes().iter().find(|known| known.id == attribute) else { return Vec::new() };
        let mut without = TypeDescriptor::clone(found);
        if let TypeKind::Composite { attributes, .. } = &mut without.kind {
            attributes.retain(|known| known.id != attribute);
        }
        let mut catalog = self.catalog.clone();
        catalog.put(Descriptor::Type(Arc::new(without)));
        let reads = |view: &&Arc<catalog::ViewDescriptor>| view.names.columns.contains(&(relation, attribute));
        let views = self.stored_queries().filter(|view| reads(&view));
        let mut users: Vec<Target> = views.map(|view| self.target_of_view(view.oid)).collect();
        for table in self.tables() {
            let binds = |catalog: &Catalog, text: &str| bind::row_expression(catalog, &self.eval, table, text).is_ok();
            let needs = |text: &str| text.contains(&known.name) && binds(&self.catalog, text) && !binds(&catalog, text);
            self.parts_with_type(table, &|_| false, &needs, &mut users);
        }
        users.into_iter().map(normal).collect()
    }

    /// The error for a column whose type may not change.
    pub(crate) fn read_by_view(&self, view: &catalog::ViewDescriptor, column: &str) -> SqlError {
        let shown = self.shown_name(view.schema, &view.name);
        SqlError::new(SqlState::FeatureNotSupported, "cannot alter type of a column used by a view or rule")
            .with_detail(format!("rule _RETURN on view {shown} depends on column \"{column}\""))
    }
}
