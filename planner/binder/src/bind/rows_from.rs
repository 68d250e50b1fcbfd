//! Items of FROM that are made of others: values and several functions as a table (`FROM current_date`, `FROM ROWS FROM
//! (f(…), g(…))`), and samples.

use std::sync::Arc;

use parser::{fold, pg_syntax::PgExpr};
use plan::{Expr, Field, JoinKind, Query, Relation, SortKey};
use resolver::output_names::output_name;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, Spanned, TableFactor};
use types::{ArrayValue, CastContext, Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    expr::Shape,
    from::{Source, function_args, source},
    json_records::definitions,
    scope::{Clause, Scope, ScopeTable},
};

impl Binder<'_> {
    /// An expression as a table of one row.
    pub(super) fn value_source<'s>(
        &mut self,
        tree: &ast::Expr,
        alias: Option<&ast::TableAlias>,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let beside = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From);
        let inside = Scope::new(Vec::new(), Vec::new(), 0, Some(left.unwrap_or(&beside)), Clause::From);
        let expr = self.expr(tree, &inside)?;
        let expr = self.known_type(expr)?;
        let defined = definitions(&self.resolver, alias)?;
        if defined.is_some() || expr.sql_type().oid.is_row() {
            return self.row_source(expr, defined, (tree, alias), parent);
        }
        let name = alias.map_or_else(|| output_name(tree), |alias| fold(&alias.name));
        let fields = vec![Field { name: name.clone(), sql_type: expr.sql_type(), origin: (0, 0) }];
        let body = Relation::Project { input: Box::new(Relation::Unit), exprs: vec![expr], fields: fields.clone() };
        let relation = Relation::Derived { query: Box::new(plain(body, fields.clone())), lateral: true };
        source(relation, fields, ScopeTable { scalar: true, ..ScopeTable::plain(&name) }, alias, parent)
    }

    /// The fields of a row as a table of one row.
    fn row_source<'s>(
        &mut self,
        row: Expr,
        defined: Option<Shape>,
        (tree, alias): (&ast::Expr, Option<&ast::TableAlias>),
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let is_record = row.sql_type().oid == Oid::RECORD;
        let row = match defined {
            Some(shape) if is_record => self.defined_row(row, shape),
            None if !is_record => row,
            _ => {
                let what = if is_record { "required" } else { "only allowed" };
                let message = format!("a column definition list is {what} for functions returning \"record\"");
                return Err(self.resolver.at(tree.span(), SqlError::new(SqlState::SyntaxError, message)));
            }
        };
        let row_type = row.sql_type().oid;
        let row_type = if row_type == Oid::RECORD { Oid::INVALID } else { row_type };
        let (relation, fields) = self.spread(Relation::Unit, row, false)?;
        let name = output_name(tree);
        source(relation, fields, ScopeTable { row_type, ..ScopeTable::plain(&name) }, alias, parent)
    }

    /// A row that must have fields of these types.
    pub(super) fn defined_row(&mut self, row: Expr, shape: Shape) -> Expr {
        let types: Vec<Datum> = shape.iter().map(|(_, sql_type)| Datum::Oid(sql_type.oid.0)).collect();
        let dims = vec![(types.len() as i32, 1)];
        let types = Datum::Array(Arc::new(ArrayValue { element: Oid::OID, dims, values: types }));
        let types = Expr::Constant { value: types, sql_type: SqlType::new(Oid(1028)) };
        let sql_type = self.row_type(shape);
        Expr::Call { function: functions::defined_record(), args: vec![row, types], sql_type }
    }

    /// TABLESAMPLE of a table. Policies look at the rows of the sample.
    pub(super) fn sampled<'s>(&mut self, source: Source<'s>, sample: &ast::TableSampleKind) -> SqlResult<Source<'s>> {
        if let Relation::Filter { input, condition } = source.relation {
            let Source { relation, scope } = self.sampled(Source { relation: *input, ..source }, sample)?;
            return Ok(Source { relation: Relation::Filter { input: Box::new(relation), condition }, scope });
        }
        let Relation::Scan(table) = source.relation else {
            let message = "TABLESAMPLE clause can only be applied to tables and materialized views";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        };
        let (ast::TableSampleKind::BeforeTableAlias(sample) | ast::TableSampleKind::AfterTableAlias(sample)) = sample;
        if let (Some(ast::TableSampleMethod::Row), Some(rows)) = (&sample.name, &sample.quantity) {
            return Ok(Source { relation: self.sampled_rows(table, &rows.value, sample.seed.is_some())?, ..source });
        }
        let mut number = |tree: &ast::Expr| {
            let expr = self.expr(tree, &Scope::empty(Clause::From))?;
            self.coerce(expr, SqlType::new(Oid::FLOAT8), CastContext::Assignment)
        };
        let Some(percent) = &sample.quantity else { return Err(SqlError::internal("a sample without its size")) };
        let percent = number(&percent.value)?;
        let seed = sample.seed.as_ref().map(|seed| number(&ast::Expr::Value(seed.value.clone()))).transpose()?;
        // A table without rows would never ask.
        if let (Expr::Constant { value: percent, .. }, None | Some(Expr::Constant { .. })) = (&percent, &seed) {
            let seed = if seed.as_ref().is_some_and(Expr::is_null) { Datum::Null } else { Datum::Float8(0.0) };
            let args = [Datum::Bytes(Vec::new().into()), percent.clone(), seed];
            functions::row_is_sampled().call(self.resolver.eval_context(), &args)?;
        }
        Ok(Source { relation: Relation::Sample { table: Box::new(table), percent, seed }, ..source })
    }

    /// `TABLESAMPLE system_rows (n)`, of the extension tsm_system_rows.
    fn sampled_rows(&mut self, table: plan::TableScan, rows: &ast::Expr, has_seed: bool) -> SqlResult<Relation> {
        if self.resolver.catalog().extension("tsm_system_rows").is_none() {
            return Err(SqlError::new(SqlState::UndefinedObject, "tablesample method system_rows does not exist"));
        }
        if has_seed {
            return Err(SqlError::unsupported("REPEATABLE with system_rows"));
        }
        let rows = self.expr(rows, &Scope::empty(Clause::From))?;
        if rows.is_null() {
            return Err(SqlError::new(SqlState::InvalidTablesampleArgument, "sample size must not be null"));
        }
        let limit = Some(self.coerce(rows, SqlType::new(Oid::INT8), CastContext::Assignment)?);
        let keys =
            vec![plan::SortKey { expr: self.call("random", Vec::new())?, descending: false, nulls_first: false }];
        let input = Box::new(Relation::Sort { input: Box::new(Relation::Scan(table)), keys });
        Ok(Relation::Limit { input, limit, offset: None, with_ties: None })
    }

    /// Functions side by side: row by row, with NULL where one has no more rows. Each is numbered, and they are joined by
    /// their numbers.
    pub(super) fn rows_from<'s>(
        &mut self,
        functions: &[&ast::Expr],
        factor: &TableFactor,
        left: Option<&Scope<'_>>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let TableFactor::Table { alias, with_ordinality, .. } = factor else {
            return Err(SqlError::internal("ROWS FROM is no table"));
        };
        let beside = Scope::new(Vec::new(), Vec::new(), 0, parent, Clause::From);
        // The join stands in a query of its own, whose functions see the tables to the left as an outer row.
        let outside = left.unwrap_or(&beside);
        let (mut joined, mut columns, mut number): (Option<Relation>, Vec<(Field, Expr)>, _) = (None, Vec::new(), None);
        let mut width = 0;
        for function in functions {
            let (relation, fields) = self.numbered(function, outside)?;
            let own = fields.len() - 1;
            let column = |index: usize| Expr::Column { index: width + index, sql_type: fields[index].sql_type };
            columns.extend((0..own).map(|index| (fields[index].clone(), column(index))));
            let theirs = column(own);
            (joined, number) = match (joined, number) {
                (Some(left), Some(ours)) => {
                    let on = Some(self.operator("=", Expr::clone(&ours), theirs.clone())?);
                    let (left, right) = (Box::new(left), Box::new(relation));
                    let both = Expr::Coalesce { args: vec![ours, theirs], sql_type: SqlType::new(Oid::INT8) };
                    (Some(Relation::Join { left, right, kind: JoinKind::Full, on }), Some(both))
                }
                _ => (Some(relation), Some(theirs)),
            };
            width += fields.len();
        }
        let (Some(joined), Some(number)) = (joined, number) else {
            return Err(SqlError::internal("ROWS FROM without a function"));
        };
        let ordinality = Field { name: "ordinality".to_owned(), sql_type: SqlType::new(Oid::INT8), origin: (0, 0) };
        columns.push((ordinality, number));
        let (relation, fields) = in_order(joined, columns, *with_ordinality);
        source(relation, fields, ScopeTable::plain(""), alias.as_ref(), parent)
    }

    /// One of the functions with a number behind its columns.
    fn numbered(&mut self, tree: &ast::Expr, outside: &Scope<'_>) -> SqlResult<(Relation, Vec<Field>)> {
        let (tree, columns) = tree.columns_apart();
        let columns = columns.as_ref();
        let ast::Expr::Function(function) = tree else {
            return Err(SqlError::unsupported("this function in ROWS FROM"));
        };
        let given = match &function.args {
            ast::FunctionArguments::List(list) => list.args.as_slice(),
            _ => &[],
        };
        let found = match self.own_source((&function.name, given), true, columns, None, Some(outside))? {
            Some(own) => own,
            None => {
                let name = crate::bind::expr::function_name(&function.name)?;
                self.function_source(&name, &function_args(&name, given)?, true, columns, None, Some(outside))?
            }
        };
        let fields = plan::fields_of(&found.relation);
        if fields.last().is_none_or(|field| field.name != "ordinality") {
            return Err(SqlError::unsupported("functions in ROWS FROM that return no set"));
        }
        Ok((found.relation, fields))
    }
}

/// The columns of numbered rows in the order of their numbers, which are the last column.
fn in_order(joined: Relation, columns: Vec<(Field, Expr)>, numbered: bool) -> (Relation, Vec<Field>) {
    let (mut fields, exprs): (Vec<Field>, Vec<Expr>) = columns.into_iter().unzip();
    let last = fields.len() - 1;
    let key = Expr::Column { index: last, sql_type: fields[last].sql_type };
    let input = Box::new(Relation::Project { input: Box::new(joined), exprs, fields: fields.clone() });
    let mut body = Relation::Sort { input, keys: vec![SortKey { expr: key, descending: false, nulls_first: false }] };
    if !numbered {
        fields.pop();
        let exprs = fields.iter().enumerate();
        let exprs = exprs.map(|(index, field)| Expr::Column { index, sql_type: field.sql_type }).collect();
        body = Relation::Project { input: Box::new(body), exprs, fields: fields.clone() };
    }
    (Relation::Derived { query: Box::new(plain(body, fields.clone())), lateral: true }, fields)
}

fn plain(body: Relation, fields: Vec<Field>) -> Query {
    Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None }
}
