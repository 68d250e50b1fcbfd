//! What EXPLAIN (VERBOSE) calls the columns of a logical plan's nodes.

use std::{cell::RefCell, collections::HashMap};

use datafusion::{datasource::source_as_provider, logical_expr::LogicalPlan};
use optimizer::ir::Column;
use sql_error::SqlResult;

use super::{
    columns::Columns,
    expr::Unwrapper,
    extension::{Extension, Kind},
    provider::ShardTableProvider,
};
use crate::{
    context::failed,
    explain::{Note, output_column, qualified_columns},
};

/// Columns by the unique names of their fields.
#[derive(Default)]
pub(super) struct OutputNames(RefCell<HashMap<String, Column>>);

impl OutputNames {
    /// The columns of a node, after those of its inputs were asked for.
    pub(super) fn of(&self, plan: &LogicalPlan, note: &Note, columns: &Columns) -> SqlResult<Vec<Column>> {
        let mut output = self.known(plan, columns)?;
        let leading = match (plan, Extension::of(plan).map(|extension| &*extension.kind), plan.inputs().as_slice()) {
            (LogicalPlan::TableScan(scan), ..) => {
                let provider = source_as_provider(&scan.source).map_err(failed)?;
                let alias = provider.downcast_ref().map_or(scan.table_name.table(), ShardTableProvider::alias);
                qualified_columns(alias, &columns.of(plan)?)
            }
            (LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_), _, [input]) => {
                let exprs = if let LogicalPlan::Aggregate(grouped) = plan {
                    grouped.group_expr.clone()
                } else {
                    plan.expressions()
                };
                let exprs = Unwrapper::new(input.schema().fields(), columns.of(input)?).values(&exprs)?;
                let below = self.known(input, columns)?;
                exprs.iter().map(|expr| output_column(expr, &below)).collect()
            }
            (_, Some(Kind::Compute(exprs)), [input]) => {
                let below = self.known(input, columns)?;
                exprs.iter().map(|expr| output_column(expr, &below)).collect()
            }
            (_, Some(Kind::Lookup(spec)), _) if !spec.kept_left => {
                note.children.iter().rev().flat_map(|side| side.output.clone()).collect()
            }
            (_, Some(Kind::Lookup(_) | Kind::Lateral { .. }), _) => {
                note.children.iter().flat_map(|side| side.output.clone()).collect()
            }
            (_, Some(_), [.., input]) => self.known(input, columns)?,
            _ => Vec::new(),
        };
        output.iter_mut().zip(leading).for_each(|(column, named)| *column = named);
        let names = plan.schema().fields().iter().map(|field| field.name().clone());
        self.0.borrow_mut().extend(names.zip(output.iter().cloned()));
        Ok(output)
    }

    fn known(&self, plan: &LogicalPlan, columns: &Columns) -> SqlResult<Vec<Column>> {
        let (known, fields) = (self.0.borrow(), plan.schema().fields().iter().zip(columns.of(plan)?));
        Ok(fields.map(|(field, plain)| known.get(field.name()).cloned().unwrap_or(plain)).collect())
    }
}
