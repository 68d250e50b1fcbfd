//! Subqueries and LATERAL: optimized and run for each outer row, with its values as constants.

use ahash::AHashMap;
use optimizer::{
    expr::{bind_outer, outer_columns},
    ir::{Call, CallKind, Rel},
    optimize,
};
use plan::Expr;
use proto::SqlResult;
use types::{Datum, payload::encode_payload};

use super::{Row, Run, given_up};
use crate::operators::{Comparison, collected_array};

/// What a subquery has said.
enum Answer {
    Value(Datum),
    Rows(Comparison),
}

/// Answers by the values of the outer columns that the subquery reads.
type Answers = AHashMap<Vec<u8>, Answer>;

impl Run<'_> {
    /// Rows with a column more for each subquery.
    pub(super) async fn apply(&mut self, input: &Rel, calls: &[Call]) -> SqlResult<Vec<Row>> {
        let mut rows = self.rows(input).await?;
        for call in calls {
            let outer: Vec<usize> = outer_columns(&mut call.rel.clone()).into_iter().collect();
            let mut answers = Answers::new();
            for row in &mut rows {
                let value = self.asked(call, &outer, row, &mut answers).await?;
                row.push(value);
            }
        }
        Ok(rows)
    }

    /// The value of a subquery for a row.
    async fn asked(&mut self, call: &Call, outer: &[usize], row: &[Datum], answers: &mut Answers) -> SqlResult<Datum> {
        if let Some(guard) = &call.guard
            && !self.context().condition(guard, row)?
        {
            return Ok(Datum::Null);
        }
        let identity = identity(outer, row);
        if !answers.contains_key(&identity) {
            let answer = self.answer(call, row).await?;
            answers.insert(identity.clone(), answer);
        }
        match (answers.get(&identity), &call.kind) {
            (Some(Answer::Value(value)), _) => Ok(value.clone()),
            (Some(Answer::Rows(comparison)), CallKind::Compare { inputs, .. }) => {
                comparison.answer(&self.statement.eval, &self.values(inputs, row)?)
            }
            _ => Err(given_up()),
        }
    }

    async fn answer(&mut self, call: &Call, row: &[Datum]) -> SqlResult<Answer> {
        let mut rows = self.inner(&call.rel, row).await?;
        let types = || call.rel.columns.iter().map(|column| column.sql_type.oid).collect::<Vec<_>>();
        Ok(match &call.kind {
            CallKind::Exists => Answer::Value(Datum::Bool(!rows.is_empty())),
            CallKind::Scalar if rows.len() > 1 => return Err(given_up()),
            CallKind::Scalar => Answer::Value(rows.pop().map_or(Datum::Null, |mut row| row.swap_remove(0))),
            CallKind::Array => Answer::Value(collected_array(call.sql_type, &types(), rows)?),
            CallKind::Compare { operators, all, .. } => {
                Answer::Rows(Comparison::new(operators.clone(), *all, types(), rows)?)
            }
        })
    }

    /// The rows of a relation for an outer row.
    async fn inner(&mut self, rel: &Rel, row: &[Datum]) -> SqlResult<Vec<Row>> {
        let mut rel = rel.clone();
        bind_outer(&mut rel, row);
        let rel = optimize::optimize(&self.statement.folding(), rel)?;
        self.rows(&rel).await
    }

    /// Joins each left row with the rows that the right side has for it.
    pub(super) async fn lateral(&mut self, left: &Rel, right: &Rel, outer: bool, on: &[Expr]) -> SqlResult<Vec<Row>> {
        let mut joined = Vec::new();
        for row in self.rows(left).await? {
            let found = self.inner(right, &row).await?;
            let both = found.into_iter().map(|other| [&row[..], &other[..]].concat()).collect();
            let both = self.filter(both, on)?;
            if both.is_empty() && outer {
                joined.push([row, vec![Datum::Null; right.arity()]].concat());
            }
            joined.extend(both);
        }
        Ok(joined)
    }
}

/// Bytes that tell outer rows apart, as far as the subquery reads them.
fn identity(outer: &[usize], row: &[Datum]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(outer.len() * 12);
    for at in outer {
        let start = bytes.len();
        encode_payload(&row[*at], &mut bytes);
        let length = bytes.len() - start;
        bytes.extend_from_slice(&length.to_be_bytes());
    }
    bytes
}
