//! Subqueries as values and conditions.

use plan::{Expr, Field, Query, Relation, SubqueryKind};
use resolver::{Resolver, data_types};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    expr::operator::row_of,
    scope::{Scope, outer},
};

impl Binder<'_> {
    pub(super) fn exists(&mut self, query: &ast::Query, negated: bool, scope: &Scope<'_>) -> SqlResult<Expr> {
        let shown = self.shown_query(query, scope)?;
        let query = Box::new(Query { shown, ..self.query(query, Some(scope))? });
        let exists = Expr::Subquery { kind: SubqueryKind::Exists, query, sql_type: SqlType::new(Oid::BOOL) };
        Ok(if negated { Expr::Not(Box::new(exists)) } else { exists })
    }

    pub(super) fn scalar_subquery(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Expr> {
        let shown = self.shown_query(query, scope)?;
        let query = Query { shown, ..self.one_column(query, scope)? };
        let sql_type = query.fields[0].sql_type;
        Ok(Expr::Subquery { kind: SubqueryKind::Scalar, query: Box::new(query), sql_type })
    }

    /// `ARRAY(SELECT …)`
    pub(super) fn array_subquery(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Expr> {
        let shown = self.shown_query(query, scope)?;
        let mut query = Query { shown, ..self.one_column(query, scope)? };
        self.keep_column_names(&mut query);
        let sql_type = data_types::array_of(query.fields[0].sql_type)?;
        Ok(Expr::Subquery { kind: SubqueryKind::Array, query: Box::new(query), sql_type })
    }

    /// Rows of a query's only column carry the names of their fields from there on.
    fn keep_column_names(&self, query: &mut Query) {
        let column = Expr::Column { index: 0, sql_type: query.fields[0].sql_type };
        if self.has_names(&column) && column.sql_type().oid == Oid::RECORD {
            let input = Box::new(std::mem::replace(&mut query.body, Relation::Unit));
            query.body =
                Relation::Project { input, exprs: vec![self.keep_names(column)], fields: query.fields.clone() };
        }
    }

    fn one_column(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Query> {
        let query = self.query(query, Some(scope))?;
        if query.fields.len() == 1 {
            return Ok(query);
        }
        Err(SqlError::new(SqlState::SyntaxError, "subquery must return only one column"))
    }

    pub(super) fn in_subquery(
        &mut self,
        tree: &ast::Expr,
        query: &ast::Query,
        negated: bool,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if negated && self.keeps_conversions {
            // It is shown as it was written.
            return Ok(Expr::Not(Box::new(self.quantified_subquery(tree, "=", query, false, scope)?)));
        }
        // NOT IN is `<> ALL`, but only `=` need be there.
        match self.quantified_subquery(tree, if negated { "<>" } else { "=" }, query, negated, scope) {
            Err(error) if negated && error.state() == SqlState::UndefinedFunction => {
                Ok(Expr::Not(Box::new(self.quantified_subquery(tree, "=", query, false, scope)?)))
            }
            bound => bound,
        }
    }

    pub(super) fn quantified_subquery(
        &mut self,
        left: &ast::Expr,
        symbol: &str,
        query: &ast::Query,
        all: bool,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let inputs = match row_of(left) {
            Some(items) => self.row_exprs(&items, scope)?,
            None => self.exprs([left], scope)?,
        };
        let shown = self.shown_query(query, scope)?;
        let mut query = Query { shown, ..self.query(query, Some(scope))? };
        if inputs.len() != query.fields.len() {
            let which = if inputs.len() < query.fields.len() { "many" } else { "few" };
            return Err(SqlError::new(SqlState::SyntaxError, format!("subquery has too {which} columns")));
        }
        if self.compares_itself(symbol, &inputs, &query)? {
            return self.compared_subquery(inputs, symbol, query, all);
        }
        let mut operators = Vec::with_capacity(inputs.len());
        let mut targets = Vec::with_capacity(inputs.len());
        let mut converted = Vec::with_capacity(inputs.len());
        for (input, field) in inputs.into_iter().zip(&query.fields) {
            let found = functions::resolve_operator_with(
                symbol,
                Some(input.sql_type()),
                field.sql_type,
                self.resolver.extensions(),
            )?;
            converted.push(self.argument(input, found.args[0])?);
            targets.push(found.args[1]);
            operators.push(found.function);
        }
        self.convert_query(&mut query, &targets, types::CastContext::Implicit)?;
        let kind = match all {
            true => SubqueryKind::All { inputs: converted, operators },
            false => SubqueryKind::Any { inputs: converted, operators },
        };
        Ok(Expr::Subquery { kind, query: Box::new(query), sql_type: SqlType::new(Oid::BOOL) })
    }

    /// Whether the comparison with a subquery's rows is more than one built-in operator for each column: an order of rows, or an
    /// operator or cast of the catalog.
    fn compares_itself(&mut self, symbol: &str, inputs: &[Expr], query: &Query) -> SqlResult<bool> {
        if inputs.len() > 1 && !matches!(symbol, "=" | "<>") {
            return Ok(true);
        }
        for (input, field) in inputs.iter().zip(&query.fields) {
            let (left, right) = (input.sql_type(), field.sql_type);
            if functions::resolve_operator_with(symbol, Some(left), right, self.resolver.extensions()).is_err() {
                return Ok(true);
            }
            let is_own = self.resolver.own_operators(symbol).next().is_some()
                && !Resolver::is_builtin_operator(symbol, left.oid, right.oid)
                && self.own_operator(symbol, &[input.clone(), Expr::null(right)], true)?.is_some();
            if is_own {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// `input op ANY (SELECT a …)` as `true = ANY (SELECT input op a …)`.
    fn compared_subquery(
        &mut self,
        mut inputs: Vec<Expr>,
        symbol: &str,
        mut query: Query,
        all: bool,
    ) -> SqlResult<Expr> {
        let known = |(field, input): (&Field, &Expr)| match (field.sql_type.oid, input.sql_type().oid) {
            (Oid::UNKNOWN, Oid::UNKNOWN) => SqlType::new(Oid::TEXT),
            (Oid::UNKNOWN, _) => input.sql_type().base(),
            _ => field.sql_type,
        };
        let types: Vec<SqlType> = query.fields.iter().zip(&inputs).map(known).collect();
        self.convert_query(&mut query, &types, types::CastContext::Implicit)?;
        let boolean = SqlType::new(Oid::BOOL);
        let mut operator = functions::resolve_operator("=", Some(boolean), boolean)?.function;
        let column = |(index, sql_type): (usize, &SqlType)| Expr::Column { index, sql_type: *sql_type };
        let columns = types.iter().enumerate().map(column).collect();
        let left = inputs.iter().map(|input| outer(input.clone(), 1)).collect();
        let compared = self.compare_rows(left, symbol, columns)?;
        if self.keeps_conversions {
            // It is only shown, as it was written.
            let number = SqlType::new(Oid::INT8);
            operator = functions::resolve_operator(symbol, Some(number), number)?.function;
        } else {
            let fields = vec![Field { name: String::new(), sql_type: boolean, origin: (0, 0) }];
            let input = Box::new(std::mem::replace(&mut query.body, Relation::Unit));
            query.body = Relation::Project { input, exprs: vec![compared], fields: fields.clone() };
            query.fields = fields;
            inputs = vec![Expr::Constant { value: Datum::Bool(true), sql_type: boolean }];
        }
        let operators = vec![operator; inputs.len()];
        let kind = match all {
            true => SubqueryKind::All { inputs, operators },
            false => SubqueryKind::Any { inputs, operators },
        };
        Ok(Expr::Subquery { kind, query: Box::new(query), sql_type: boolean })
    }

    /// `(a, b) = (SELECT …)`
    pub(super) fn row_subquery(
        &mut self,
        items: &[super::operator::RowItem<'_>],
        symbol: &str,
        query: &ast::Query,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let left = self.row_exprs(items, scope)?;
        let right = self.subquery_columns(query, scope)?;
        if left.len() != right.len() {
            let which = if left.len() < right.len() { "many" } else { "few" };
            return Err(SqlError::new(SqlState::SyntaxError, format!("subquery has too {which} columns")));
        }
        self.compare_rows(left, symbol, right)
    }

    /// The columns of a subquery with at most one row, each as a value.
    pub(in crate::bind) fn subquery_columns(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Vec<Expr>> {
        let query = self.query(query, Some(scope))?;
        let column = |index: usize| {
            let field = query.fields[index].clone();
            let sql_type = field.sql_type;
            let mut one = query.clone();
            one.fields = vec![field];
            one.body = Relation::Project {
                input: Box::new(one.body),
                exprs: vec![Expr::Column { index, sql_type }],
                fields: one.fields.clone(),
            };
            Expr::Subquery { kind: SubqueryKind::Scalar, query: Box::new(one), sql_type }
        };
        Ok((0..query.fields.len()).map(column).collect())
    }
}
