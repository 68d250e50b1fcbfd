//! What runs for each outer row or each round: joins, subqueries and recursion.

use ahash::AHashSet;
use optimizer::ir::{CallKind, Join};
use plan::Expr;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{
    budget::Attempt,
    frames::{Distinct, Frame, Row, Rows},
    groups::unseen,
    operator::{Inner, Operator, Subquery},
    run::Run,
};
use crate::operators::{Comparison, collected_array};

/// A wider round of a recursion is joined faster than it is looked up row by row.
const ROUND_ROWS_MAX: usize = 256;

/// What a subquery has said.
enum Answer {
    Value(Datum),
    Rows(Comparison),
}

impl Inner {
    /// Adds the frame of an outer row, unless an equal one is there, and answers its position.
    fn place(&self, distinct: &mut Distinct, (number, frame): (usize, &Frame), row: &[Datum]) -> usize {
        let values = || self.arguments.iter().map(|at| &row[*at]);
        distinct.place(number, values(), || frame.with_params(values().cloned()))
    }
}

impl Subquery {
    fn answer(&self, mut rows: Vec<Row>) -> SqlResult<Answer> {
        Ok(Answer::Value(match &self.kind {
            CallKind::Exists => Datum::Bool(!rows.is_empty()),
            CallKind::Scalar if rows.len() > 1 => {
                return Err(SqlError::new(SqlState::CardinalityViolation, "a scalar subquery has several rows"));
            }
            CallKind::Scalar => rows.pop().map_or(Datum::Null, |mut row| row.swap_remove(0)),
            CallKind::Array => collected_array(self.sql_type, &self.types, rows)?,
            CallKind::Compare { operators, all, .. } => {
                return Ok(Answer::Rows(Comparison::new(operators.clone(), *all, self.types.clone(), rows)?));
            }
        }))
    }
}

impl Run<'_> {
    /// Joins each outer row with its inner ones, which have `width` columns.
    pub(super) async fn join(
        self,
        (kind, inner, width): (Join, &Inner, usize),
        (frames, outer): (&[Frame], Vec<Rows>),
        wanted: Option<usize>,
    ) -> Attempt<Vec<Rows>> {
        let (mut distinct, mut places) = (Distinct::default(), Vec::with_capacity(frames.len()));
        for (frame, outer) in frames.iter().enumerate().zip(&outer) {
            places.push(outer.rows.iter().map(|row| inner.place(&mut distinct, frame, row)).collect::<Vec<_>>());
        }
        let is_filter = matches!(kind, Join::Semi | Join::Anti);
        let found = self.rows(&inner.operator, &distinct.frames, if is_filter { Some(1) } else { wanted }).await?;
        let mut joined = Vec::with_capacity(frames.len());
        for (Rows { rows: outer, mut ended }, places) in outer.into_iter().zip(places) {
            let mut rows = Vec::with_capacity(outer.len());
            for (mut row, place) in outer.into_iter().zip(places) {
                let partners = &found[place];
                if is_filter {
                    rows.extend((partners.rows.is_empty() == (kind == Join::Anti)).then_some(row));
                    continue;
                }
                for partner in &partners.rows {
                    let both = [&row[..], &partner[..]].concat();
                    self.budget.spend_row(&both)?;
                    rows.push(both);
                }
                if !partners.ended {
                    ended = false;
                    break;
                }
                if partners.rows.is_empty() && kind == Join::Left {
                    row.resize(row.len() + width, Datum::Null);
                    rows.push(row);
                }
            }
            joined.push(Rows { rows, ended });
        }
        Ok(joined)
    }

    /// Adds the value of a subquery to each row.
    pub(super) async fn subquery(
        self,
        subquery: &Subquery,
        frames: &[Frame],
        mut outer: Vec<Rows>,
    ) -> Attempt<Vec<Rows>> {
        let (mut distinct, mut places) = (Distinct::default(), Vec::new());
        for ((number, frame), outer) in frames.iter().enumerate().zip(&outer) {
            for row in &outer.rows {
                let is_asked =
                    subquery.guard.as_ref().map_or(Ok(true), |guard| self.context(frame).condition(guard, row))?;
                places.push(is_asked.then(|| subquery.inner.place(&mut distinct, (number, frame), row)));
            }
        }
        let wanted = match subquery.kind {
            CallKind::Exists => Some(1),
            CallKind::Scalar => Some(2),
            CallKind::Array | CallKind::Compare { .. } => None,
        };
        let found = self.rows(&subquery.inner.operator, &distinct.frames, wanted).await?;
        let answers = found.into_iter().map(|found| subquery.answer(found.rows)).collect::<SqlResult<Vec<_>>>()?;
        let rows =
            frames.iter().zip(&mut outer).flat_map(|(frame, outer)| outer.rows.iter_mut().map(move |row| (frame, row)));
        for ((frame, row), place) in rows.zip(places) {
            self.budget.spend(1)?;
            let value = match (place.map(|place| &answers[place]), &subquery.kind) {
                (Some(Answer::Value(value)), _) => value.clone(),
                (Some(Answer::Rows(comparison)), CallKind::Compare { inputs, .. }) => {
                    comparison.answer(self.session, &self.values(inputs, frame, row)?)?
                }
                _ => Datum::Null,
            };
            row.push(value);
        }
        Ok(outer)
    }

    /// Rounds of `step` over the new rows of the round before, until there are none or enough.
    pub(super) async fn recursive(
        self,
        (id, first, step): (usize, &Operator, &Operator),
        distinct: Option<&[Expr]>,
        frames: &[Frame],
        wanted: Option<usize>,
    ) -> Attempt<Vec<Rows>> {
        let (mut all, mut seen) = (vec![Rows::all(Vec::new()); frames.len()], vec![AHashSet::new(); frames.len()]);
        let mut running: Vec<usize> = (0..frames.len()).collect();
        let mut round = self.rows(first, frames, None).await?;
        while !running.is_empty() {
            let mut next = Vec::with_capacity(running.len());
            for (number, Rows { mut rows, .. }) in std::mem::take(&mut running).into_iter().zip(round) {
                if let Some(columns) = distinct {
                    rows = unseen(rows, columns, &mut seen[number], &self.context(&frames[number]))?;
                }
                self.budget.spend(rows.len())?;
                all[number].rows.extend(rows.iter().cloned());
                all[number].ended = rows.is_empty();
                if !rows.is_empty() && wanted.is_none_or(|wanted| all[number].rows.len() < wanted) {
                    self.budget.decline_if(wanted.is_none() && rows.len() > ROUND_ROWS_MAX)?;
                    running.push(number);
                    next.push(frames[number].with_kept(id, rows));
                }
            }
            round = self.rows(step, &next, None).await?;
        }
        Ok(all)
    }
}
