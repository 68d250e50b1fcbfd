//! Values of user-defined types in the rows of tables: where they are, and how they follow a change of their type.

use std::sync::Arc;

use access::bind;
use catalog::{ColumnDescriptor, TableDescriptor};
use sql_error::SqlResult;
use types::{ArrayValue, Datum, Oid};

use super::Changes;
use crate::{Draft, rewrite::Change};

/// What becomes of the values of a type.
#[derive(Clone, Debug)]
pub(crate) enum ValueChange {
    /// Positions of an enum's labels, before and after.
    Enum(Oid, Vec<(i64, i64)>),
    /// Fields of rows: where each was before, if it was, and the OID of its type.
    Fields(Oid, Vec<(Option<usize>, Oid)>),
}

impl ValueChange {
    fn type_oid(&self) -> Oid {
        match self {
            Self::Enum(oid, _) | Self::Fields(oid, _) => *oid,
        }
    }

    /// A value of a type after the change.
    pub(crate) fn apply(&self, oid: Oid, value: &Datum) -> Datum {
        match (value, self) {
            (Datum::Enum(of, position), Self::Enum(changed, moved)) if of == changed => {
                let found = moved.iter().find(|(before, _)| before == position);
                Datum::Enum(*of, found.map_or(*position, |(_, after)| *after))
            }
            (Datum::Array(array), _) => {
                let values = array.values.iter().map(|value| self.apply(array.element, value)).collect();
                Datum::Array(Arc::new(ArrayValue { element: array.element, dims: array.dims.clone(), values }))
            }
            (Datum::Record(record), _) => {
                let fields: Vec<(Oid, Datum)> =
                    record.iter().map(|(oid, value)| (*oid, self.apply(*oid, value))).collect();
                let Self::Fields(changed, places) = self else { return Datum::Record(fields.into()) };
                if oid != *changed {
                    return Datum::Record(fields.into());
                }
                let field = |(before, oid): &(Option<usize>, Oid)| {
                    before.and_then(|at| fields.get(at).cloned()).unwrap_or((*oid, Datum::Null))
                };
                Datum::Record(places.iter().map(field).collect())
            }
            (other, _) => other.clone(),
        }
    }
}

impl Changes<'_> {
    /// Rewrites every table with values that a change of their type concerns.
    pub(crate) async fn rewrite_values(&mut self, change: &ValueChange) -> SqlResult<()> {
        let concerned = |table: &TableDescriptor| -> Vec<usize> {
            let columns = table.columns.iter().enumerate();
            columns
                .filter(|(_, column)| self.draft.contains_type(column.sql_type.oid, change.type_oid()))
                .map(|(at, _)| at)
                .collect()
        };
        let users: Vec<(Arc<TableDescriptor>, Vec<usize>)> = self
            .draft
            .tables()
            .map(|table| (Arc::clone(table), concerned(table)))
            .filter(|(_, at)| !at.is_empty())
            .collect();
        for (old, columns) in users {
            self.lock_table(&old).await?;
            let mut table = TableDescriptor::clone(&old);
            for at in &columns {
                table.columns[*at].missing = None;
                self.draft.change_default(&mut table.columns[*at], change)?;
            }
            self.rewrite(&old, &mut table, &Change::Values(columns, change.clone())).await?;
            self.put_table(table)?;
        }
        Ok(())
    }
}

impl Draft {
    /// Whether values of a type are of another or have such inside.
    pub(crate) fn contains_type(&self, oid: Oid, wanted: Oid) -> bool {
        if oid == wanted {
            return true;
        }
        let range = oid.range_of_multirange().unwrap_or(oid);
        if let Some(inside) = oid.element_type().or_else(|| range.range_subtype()) {
            return self.contains_type(inside, wanted);
        }
        let fields = if oid.row_relation().is_some() { self.catalog.row_fields(oid) } else { None };
        fields.is_some_and(|fields| fields.iter().any(|(_, sql_type)| self.contains_type(sql_type.oid, wanted)))
    }

    /// A constant DEFAULT follows the change, too.
    fn change_default(&self, column: &mut ColumnDescriptor, change: &ValueChange) -> SqlResult<()> {
        let Some(text) = &column.default else { return Ok(()) };
        let expr = bind::default_expression(&self.catalog, &self.eval, text, column.sql_type)?;
        if !bind::is_constant(&expr) || !matches!(change, ValueChange::Fields(..)) {
            return Ok(());
        }
        let value = change.apply(column.sql_type.oid, &self.eval_context().value(&expr, &[])?);
        let mut text = String::new();
        types::text::write_text(&value, column.sql_type, &self.eval.format, &mut text);
        column.default = (!value.is_null()).then(|| format!("'{}'", text.replace('\'', "''")));
        Ok(())
    }
}
