//! Functions of FROM that answer composite values: their fields are the columns.

use plan::{Expr, Field, Query, Relation, visit};
use sql_error::SqlResult;
use types::Oid;

use crate::bind::Binder;

impl Binder<'_> {
    /// A function's output with every composite column replaced by its fields, and the type of whole rows if it was the only one.
    pub(super) fn expand_composites(
        &mut self,
        mut function: Relation,
        columns: Vec<Field>,
    ) -> SqlResult<(Relation, Vec<Field>, Oid)> {
        let composite = |field: &Field| self.shape_of_type(field.sql_type).is_some();
        if !columns.iter().any(composite) {
            return Ok((function, columns, Oid::INVALID));
        }
        let row_type = match columns.as_slice() {
            [only] if only.sql_type.oid != Oid::RECORD => only.sql_type.oid,
            _ => Oid::INVALID,
        };
        if let Relation::Function { args, fields, .. } = &mut function {
            fields.clone_from(&columns);
            args.iter_mut().for_each(one_level_deeper);
        }
        let (mut fields, mut exprs) = (Vec::new(), Vec::new());
        for (index, column) in columns.into_iter().enumerate() {
            let value = Expr::Column { index, sql_type: column.sql_type };
            match self.shape_of_type(column.sql_type) {
                Some(_) => {
                    for (field, expr) in self.row_fields(&value)? {
                        fields.push(field);
                        exprs.push(expr);
                    }
                }
                None => {
                    fields.push(column);
                    exprs.push(value);
                }
            }
        }
        let body = Relation::Project { input: Box::new(function), exprs, fields: fields.clone() };
        let query = Query { ctes: Vec::new(), body, fields: fields.clone(), locks: Vec::new(), shown: None };
        Ok((Relation::Derived { query: Box::new(query), lateral: true }, fields, row_type))
    }
}

/// What the arguments see from inside a query of its own lies one level further away.
pub(super) fn one_level_deeper(arg: &mut Expr) {
    visit::walk_mut(arg, 0, &mut |node, depth| {
        if let Expr::Outer { depth: level, .. } = node
            && *level > depth
        {
            *level += 1;
        }
    });
}
