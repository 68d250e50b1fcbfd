//! The columns of a logical plan.
//!
//! DataFusion finds a column by its name and knows only its Arrow type. So each gets a unique name, `email#7`, whose number leads
//! back to its SQL name and type.

use std::{collections::HashMap, sync::Arc};

use arrow::datatypes::FieldRef;
use datafusion::{
    common::{DFSchema, DFSchemaRef},
    logical_expr::LogicalPlan,
};
use fragment::plain_field;
use optimizer::ir::Column;
use sql_error::{SqlError, SqlResult};

use crate::context::failed;

/// All columns of one plan, by number.
#[derive(Default)]
pub(super) struct Columns(Vec<Column>);

impl Columns {
    /// Adds a column.
    pub(super) fn field(&mut self, column: &Column) -> FieldRef {
        let name = format!("{}#{}", column.name, self.0.len());
        self.0.push(column.clone());
        Arc::new(plain_field(name, column.sql_type.oid))
    }

    /// Adds the columns of a node.
    pub(super) fn schema(&mut self, columns: &[Column]) -> SqlResult<DFSchemaRef> {
        let fields = columns.iter().map(|column| self.field(column)).collect();
        Ok(Arc::new(DFSchema::from_unqualified_fields(fields, HashMap::new()).map_err(failed)?))
    }

    /// The output columns of a node.
    pub(super) fn of(&self, plan: &LogicalPlan) -> SqlResult<Vec<Column>> {
        let find = |name: &str| self.0.get(name.rsplit_once('#')?.1.parse::<usize>().ok()?).cloned();
        let column = |field: &FieldRef| find(field.name()).ok_or_else(|| unknown(field.name()));
        plan.schema().fields().iter().map(column).collect()
    }
}

pub(super) fn unknown(name: &str) -> SqlError {
    SqlError::internal(format!("the plan has no column {name}"))
}
