//! Computing expressions for the rows of a batch.
//!
//! Most need only their row. The session calls routines. Subqueries make one query over all rows of the batch, except that one which
//! reads no column runs once for the statement, as in PostgreSQL.

use std::{borrow::Cow, sync::Arc};

use access::{eval::Over, rows::yield_point};
use plan::{Cte, Expr, Relation, SHARED_ROW, SubqueryKind, visit};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, SqlType};

use crate::{
    At, Host,
    host::{Rows, all_rows},
    planning::{
        Assignments, Exprs,
        queries::{field, select},
    },
};

/// Lists of expressions, known by their address in the plan, with values in the place of the subqueries that read no column.
#[derive(Default)]
pub(crate) struct Settled(Vec<(usize, Arc<Exprs>)>);

pub(crate) struct Evaluator<'e> {
    pub(super) host: &'e mut dyn Host,
    pub(super) at: At<'e>,
    pub(super) ctes: &'e [Cte],
    pub(super) settled: &'e mut Settled,
}

impl Evaluator<'_> {
    /// The value of the only expression.
    pub(crate) async fn value(&mut self, exprs: &Exprs, input: &[Datum]) -> SqlResult<Datum> {
        match exprs.needs_session {
            false => self.at.context().value(&exprs.list[0], input),
            true => Ok(self.values(exprs, input).await?.swap_remove(0)),
        }
    }

    /// Whether a condition is true; NULL is not.
    pub(crate) async fn holds(&mut self, condition: &Exprs, input: &[Datum]) -> SqlResult<bool> {
        Ok(matches!(self.value(condition, input).await?, Datum::Bool(true)))
    }

    /// Computes values and puts them into a row, whose columns are at these `places` if they are not the named table's.
    pub(super) async fn assign(
        &mut self,
        assignments: &Assignments,
        input: &[Datum],
        (row, places): (&mut [Datum], Option<&[usize]>),
    ) -> SqlResult<()> {
        let columns = assignments.columns.iter().map(|column| places.map_or(*column, |places| places[*column]));
        if assignments.values.needs_session {
            let values = self.values(&assignments.values, input).await?;
            columns.zip(values).for_each(|(column, value)| row[column] = value);
            return Ok(());
        }
        for (column, expr) in columns.zip(&assignments.values.list) {
            row[column] = self.at.context().value(expr, input)?;
        }
        Ok(())
    }

    #[boxed::future]
    async fn values(&mut self, exprs: &Exprs, input: &[Datum]) -> SqlResult<Vec<Datum>> {
        let mut rows = Vec::with_capacity(1);
        self.extend(exprs, &[input.into()], &mut rows).await?;
        Ok(rows.swap_remove(0))
    }

    /// Appends the values for some rows. After an error it has appended those of rows before the one that has failed.
    pub(super) async fn extend(&mut self, exprs: &Exprs, inputs: &[Cow<'_, [Datum]>], out: &mut Rows) -> SqlResult<()> {
        let settled = if exprs.has_subqueries && !inputs.is_empty() { Some(self.settle(exprs).await?) } else { None };
        let exprs = settled.as_deref().unwrap_or(exprs);
        if exprs.has_subqueries && !inputs.is_empty() {
            match self.query(exprs, inputs).await {
                // Which row has failed is found out below.
                Err(error) if inputs.len() > 1 && error.is_about_data() => {}
                rows => return rows.map(|rows| out.extend(rows)),
            }
        }
        for input in inputs {
            yield_point().await?;
            if exprs.has_subqueries {
                out.extend(self.query(exprs, std::slice::from_ref(input)).await?);
                continue;
            }
            let mut values = Vec::with_capacity(exprs.list.len());
            for expr in &exprs.list {
                values.push(match exprs.needs_session {
                    true => {
                        self.host
                            .evaluate(expr, Over { row: input, params: self.at.params, eval: self.at.eval })
                            .await?
                    }
                    false => self.at.context().value(expr, input)?,
                });
            }
            out.push(values);
        }
        Ok(())
    }

    #[boxed::future]
    async fn query(&mut self, exprs: &Exprs, inputs: &[Cow<'_, [Datum]>]) -> SqlResult<Rows> {
        let mut list = exprs.list.clone();
        if let [only] = inputs {
            // As constants its values can lead to indexes.
            list.iter_mut().for_each(|expr| visit::bind_row(expr, only));
            return all_rows(self.host, &select(self.ctes, Relation::Unit, list), self.at.params).await;
        }
        let given = numbered_rows(&mut list, &exprs.columns(), inputs);
        let mut answers = vec![Vec::new(); inputs.len()];
        for mut row in all_rows(self.host, &select(self.ctes, given, list), self.at.params).await? {
            let Some(Datum::Int4(number)) = row.pop() else {
                return Err(SqlError::internal("a row without its number"));
            };
            answers[number as usize] = row;
        }
        Ok(answers)
    }

    /// Runs the subqueries that read no column, when the first row needs them.
    #[boxed::future]
    async fn settle(&mut self, exprs: &Exprs) -> SqlResult<Arc<Exprs>> {
        let address = std::ptr::from_ref(exprs).addr();
        if let Some((_, known)) = self.settled.0.iter().rfind(|(known, _)| *known == address) {
            return Ok(Arc::clone(known));
        }
        let (mut list, mut subqueries) = (exprs.list.clone(), Vec::new());
        each_constant_subquery(&mut list, &mut |subquery| subqueries.push(subquery.clone()));
        let mut values: Vec<Option<Datum>> = Vec::with_capacity(subqueries.len());
        for subquery in &subqueries {
            let copy = shared_name(subquery)
                .and_then(|name| subqueries.iter().position(|other| shared_name(other) == Some(name)));
            let value = match copy.and_then(|first| values.get(first)) {
                Some(known) => known.clone(),
                None => self.constant(subquery).await?,
            };
            values.push(value);
        }
        let mut values = values.into_iter();
        each_constant_subquery(&mut list, &mut |subquery| {
            if let Some(value) = values.next().flatten() {
                *subquery = Expr::Constant { value, sql_type: subquery.sql_type() };
            }
        });
        let settled = Arc::new(Exprs::new(list));
        self.settled.0.push((address, Arc::clone(&settled)));
        Ok(settled)
    }

    /// `None` if it fails on its data: then it stays a subquery, which fails again if a row asks for it.
    async fn constant(&mut self, subquery: &Expr) -> SqlResult<Option<Datum>> {
        match all_rows(self.host, &select(self.ctes, Relation::Unit, vec![subquery.clone()]), self.at.params).await {
            Ok(mut rows) => Ok(rows.pop().and_then(|mut row| row.pop())),
            Err(error) if error.is_about_data() || error.state() == sql_error::SqlState::CardinalityViolation => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

fn each_constant_subquery(list: &mut [Expr], visit: &mut dyn FnMut(&mut Expr)) {
    fn enter(expr: &mut Expr, visit: &mut dyn FnMut(&mut Expr)) {
        let has_value = matches!(
            expr,
            Expr::Subquery { kind: SubqueryKind::Scalar | SubqueryKind::Exists | SubqueryKind::Array, .. }
        );
        match has_value && visit::columns_of(expr).is_empty() {
            true => visit(expr),
            false => plan::walk::children_mut(expr).into_iter().for_each(|child| enter(child, visit)),
        }
    }
    list.iter_mut().for_each(|expr| enter(expr, visit));
}

/// What the copies of the subquery in `SET (a, b) = (SELECT …)` are known by.
fn shared_name(subquery: &Expr) -> Option<&str> {
    let Expr::Subquery { query, .. } = subquery else { return None };
    query.fields.first().map(|field| field.name.as_str()).filter(|name| name.starts_with(SHARED_ROW))
}

/// The columns of some rows that expressions read, and the number of each row. The expressions then read these, and a last one answers
/// the number: the query may give its rows in any order.
fn numbered_rows(list: &mut Vec<Expr>, columns: &[usize], inputs: &[Cow<'_, [Datum]>]) -> Relation {
    let number = SqlType::new(Oid::INT4);
    let mut types = vec![number; columns.len() + 1];
    for expr in list.iter_mut() {
        visit::remap_columns(expr, &|at| columns.partition_point(|known| *known < at));
        visit::walk_mut(expr, 0, &mut |node, depth| match node {
            Expr::Column { index, sql_type } if depth == 0 => types[*index] = *sql_type,
            Expr::Outer { depth: level, index, sql_type } if depth > 0 && *level == depth => types[*index] = *sql_type,
            _ => {}
        });
    }
    list.push(Expr::Column { index: columns.len(), sql_type: number });
    let row = |(number, input): (i32, &Cow<'_, [Datum]>)| {
        let values = columns.iter().map(|at| input[*at].clone()).chain([Datum::Int4(number)]);
        values.zip(&types).map(|(value, sql_type)| Expr::Constant { value, sql_type: *sql_type }).collect()
    };
    Relation::Values { rows: (0..).zip(inputs).map(row).collect(), fields: types.iter().copied().map(field).collect() }
}
