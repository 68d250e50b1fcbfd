//! Subqueries with FOR UPDATE and its like that refer to the query around them.
//!
//! Only the session can lock rows. So such a subquery becomes the call of a routine, which the session runs for each outer row.

use std::{ops::ControlFlow, sync::Arc};

use catalog::{RoutineDescriptor, RoutineKind, Volatility};
use functions::{ROUTINE_ROWS, ROW_LIST};
use parser::visit::visit_relations;
use plan::{Expr, Query, Relation, RoutineAnswer, RoutineCall, visit};
use sql_error::SqlResult;
use sqlparser::ast;
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    nested_locks::refused,
    routines::aggregate::{of, plain},
    scope::Scope,
};

impl Binder<'_> {
    /// Binds such a subquery.
    pub(in crate::bind) fn locking_subquery(
        &mut self,
        tree: &ast::Query,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Query> {
        let names_outer_with = visit_relations(tree, |name| match name.0.as_slice() {
            [ast::ObjectNamePart::Identifier(name)] if self.sees_with_query(&parser::fold(name)) => {
                ControlFlow::Break(())
            }
            _ => ControlFlow::Continue(()),
        });
        if names_outer_with.is_break() {
            return Err(refused("a correlated subquery that reads a WITH query"));
        }
        let mut query = self.query_with_locks(tree, parent)?;
        self.close_types(&mut query)?;
        let args = take_outer_values(&mut query);
        let fields = query.fields.clone();
        let routine = plain("locking subquery", RoutineKind::Function, Vec::new(), SqlType::new(Oid::RECORD));
        let routine = RoutineDescriptor { returns_set: true, volatility: Volatility::Volatile, ..routine };
        let call = RoutineCall {
            shown: routine.name.clone(),
            types: args.iter().map(Expr::sql_type).collect(),
            given: args.len(),
            args,
            columns: fields.iter().map(|field| (field.name.clone(), field.sql_type)).collect(),
            is_row: true,
            answer: RoutineAnswer::Rows,
            locking_query: Some(Arc::new(query)),
            ..of(Arc::new(routine), SqlType::new(ROW_LIST))
        };
        let (name, args) = (ROUTINE_ROWS.to_owned(), vec![Expr::Routine(Box::new(call))]);
        let body = Relation::Function { name, args, fields: fields.clone(), ordinality: false };
        Ok(Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None })
    }
}

/// Makes parameters of a query's outer columns, and numbers its own anew. Answers their values, as a function in FROM sees them.
fn take_outer_values(query: &mut Query) -> Vec<Expr> {
    let mut values = Vec::new();
    let mut take = |node: &mut Expr, inside: usize| {
        let value = match *node {
            Expr::Outer { depth, index, sql_type } if depth > inside => {
                Expr::Outer { depth: depth - inside + 1, index, sql_type }
            }
            Expr::Parameter { .. } => node.clone(),
            _ => return,
        };
        *node = Expr::Parameter { index: values.len(), sql_type: value.sql_type() };
        values.push(value);
    };
    visit::query_exprs_mut(query, 0, &mut |expr, depth| visit::walk_mut(expr, depth, &mut take));
    values
}
