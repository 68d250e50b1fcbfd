//! INSERT with parts of columns among its targets: `INSERT INTO t (c.f, c.g, a[1])`.

use catalog::TableDescriptor;
use plan::{Expr, Field, InsertSource, Relation};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr};
use types::{CastContext, Oid, SqlType};

use crate::bind::{
    Binder,
    dml::{insert::check_width, is_default, parts::Place, update::Assigned},
    scope::{Clause, Scope},
};

impl Binder<'_> {
    /// The rows, and the columns that they have: each once, put together from its parts.
    pub(super) fn insert_parts(
        &mut self,
        query: &ast::Query,
        table: &TableDescriptor,
        targets: &[Place],
    ) -> SqlResult<(InsertSource, Vec<usize>)> {
        let plain =
            query.with.is_none() && query.order_by.is_none() && query.limit_clause.is_none() && query.fetch.is_none();
        if let (SetExpr::Values(values), true) = (&*query.body, plain) {
            let scope = Scope::empty(Clause::Values);
            let mut columns = Vec::new();
            let mut rows = Vec::with_capacity(values.rows.len());
            for row in &values.rows {
                check_width(row.content.len(), targets.len(), true)?;
                let given = row.content.iter().zip(targets);
                let given = given.map(|(tree, target)| match target.is_whole() {
                    true => self.column_value(tree, table, target.column, &scope),
                    false if is_default(tree) => Ok(Expr::Default),
                    false => self.expr(tree, &scope),
                });
                let given = given.collect::<SqlResult<Vec<_>>>()?;
                let (at, values) = self.put_together(targets, given, table)?;
                columns = at;
                rows.push(values);
            }
            return Ok((InsertSource::Values(rows), columns));
        }
        self.query_of_parts(query, table, targets)
    }

    fn query_of_parts(
        &mut self,
        query: &ast::Query,
        table: &TableDescriptor,
        targets: &[Place],
    ) -> SqlResult<(InsertSource, Vec<usize>)> {
        let mut query = self.open_query(query, None)?;
        check_width(query.fields.len(), targets.len(), true)?;
        let known = |(field, target): (&Field, &Place)| match field.sql_type.oid {
            Oid::UNKNOWN => self.type_of_part(target, table).map_or(SqlType::new(Oid::TEXT), SqlType::base),
            _ => field.sql_type,
        };
        let types: Vec<SqlType> = query.fields.iter().zip(targets).map(known).collect();
        self.convert_query(&mut query, &types, CastContext::Assignment)?;
        let given = types.iter().enumerate().zip(targets).map(|((index, sql_type), target)| {
            let column = Expr::Column { index, sql_type: *sql_type };
            let into = &table.columns[target.column];
            if target.is_whole() { self.assign(column, &into.name, into.sql_type) } else { Ok(column) }
        });
        let given = given.collect::<SqlResult<Vec<_>>>()?;
        let (columns, exprs) = self.put_together(targets, given, table)?;
        let fields: Vec<Field> = columns
            .iter()
            .map(|at| &table.columns[*at])
            .map(|column| Field { name: column.name.clone(), sql_type: column.sql_type, origin: (0, 0) })
            .collect();
        let input = Box::new(std::mem::replace(&mut query.body, Relation::Unit));
        query.body = Relation::Project { input, exprs, fields: fields.clone() };
        query.fields = fields;
        Ok((InsertSource::Query(Box::new(query)), columns))
    }

    /// Columns in the order in which they are first named, with their values.
    fn put_together(
        &mut self,
        targets: &[Place],
        given: Vec<Expr>,
        table: &TableDescriptor,
    ) -> SqlResult<(Vec<usize>, Vec<Expr>)> {
        let mut assigned = Assigned::default();
        for (target, value) in targets.iter().zip(given) {
            let column = &table.columns[target.column];
            let value = match target.is_whole() {
                true => value,
                false => {
                    let before = assigned.value_of(target.column).cloned();
                    let before = before.unwrap_or_else(|| Expr::null(column.sql_type));
                    self.assign_part(target, before, value, &column.name)?
                }
            };
            assigned.add(target, value, table).map_err(|_| {
                let message = format!("column \"{}\" specified more than once", column.name);
                SqlError::new(SqlState::DuplicateColumn, message)
            })?;
        }
        Ok(assigned.values.into_iter().unzip())
    }
}
