//! Runs the operators of a row plan.
//!
//! An operator is asked for the first rows of each frame, or for all. Where filters leave too few, it runs again over a longer
//! beginning of its input. So no operator keeps a state, but for the [reads](super::suspended) that it continues.

use std::time::Instant;

use access::{eval, rows::yield_point};
use ahash::AHashSet;
use functions::EvalContext;
use futures::future::BoxFuture;
use optimizer::{ir::Join, virtual_tables::VirtualTables};
use plan::Expr;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::{
    budget::{Attempt, Budget, Stop},
    frames::{Distinct, Frame, Row, Rows},
    groups::{combine, group, unseen},
    operator::{Operator, Step},
    profile::Profile,
    sort::{sorted, with_all_peers},
    suspended::Suspended,
};

/// By how much more of its input an operator asks when filters have left too few rows. All runs together read at most three
/// times what the last one does.
const GROWTH_MIN: f64 = 1.5;
const GROWTH_MAX: f64 = 4.0;

/// Rows whose yield tells how many will be needed, and the most that are then worth trying for: twice what the budget pays.
const SAMPLE_MIN: usize = 400;
const PROJECTED_MAX: usize = 10_000;

/// What each of several plans may spend before the next one is tried.
struct Trials {
    /// For a frame, in the first rounds. In the last one the plans share the rest.
    rounds: &'static [usize],
    /// More for each row that is wanted.
    row: usize,
}

/// A row may take about one lookup.
const LOCAL_TRIALS: Trials = Trials { rounds: &[600, 4000], row: 40 };

/// In a cluster a trial that fails has also wasted its round trips, each of which is worth a thousand units or more.
const CLUSTER_TRIALS: Trials = Trials { rounds: &[6000], row: 120 };

/// A query on its way.
#[derive(Clone, Copy)]
pub(super) struct Run<'r> {
    /// `None` for a plan that reads no table.
    pub(super) reader: Option<&'r kv::SnapshotReader>,
    pub(super) session: &'r EvalContext,
    pub(super) virtuals: Option<&'r dyn VirtualTables>,
    pub(super) budget: Budget<'r>,
    pub(super) profile: Option<&'r Profile>,
    pub(super) suspended: &'r Suspended,
}

impl<'r> Run<'r> {
    pub(super) fn context<'f>(self, frame: &'f Frame) -> eval::Context<'f>
    where
        'r: 'f,
    {
        eval::Context { session: self.session, params: &frame.params }
    }

    pub(super) fn reader(self) -> Attempt<&'r kv::SnapshotReader> {
        self.reader.ok_or_else(|| Stop::Read(SqlError::internal("a table is read without a transaction")))
    }

    pub(super) fn values(self, exprs: &[Expr], frame: &Frame, row: &[Datum]) -> SqlResult<Row> {
        exprs.iter().map(|expr| self.context(frame).value(expr, row)).collect()
    }

    /// For each frame at least the `wanted` first rows, or all if there are no more or no number is given.
    pub(super) fn rows<'a>(
        self,
        operator: &'a Operator,
        frames: &'a [Frame],
        wanted: Option<usize>,
    ) -> BoxFuture<'a, Attempt<Vec<Rows>>>
    where
        'r: 'a,
    {
        Box::pin(async move {
            if frames.is_empty() || wanted == Some(0) {
                return Ok(vec![Rows { rows: Vec::new(), ended: false }; frames.len()]);
            }
            let (mut asked, began) = (wanted, self.profile.map(|_| Instant::now()));
            loop {
                yield_point().await.map_err(Stop::Read)?;
                self.budget.spend(1)?;
                let found = self.once(operator, frames, (wanted, asked)).await?;
                let fewest = found.iter().filter(|found| !found.ended).map(|found| found.rows.len()).min();
                let Some((wanted, fewest)) = wanted.zip(fewest).filter(|(wanted, fewest)| fewest < wanted) else {
                    if let Some((profile, began)) = self.profile.zip(began) {
                        profile.add(operator, found.iter().map(|found| found.rows.len()).sum(), began.elapsed());
                    }
                    return Ok(found);
                };
                let projected =
                    asked.filter(|asked| *asked >= SAMPLE_MIN).map(|asked| asked.saturating_mul(wanted) / (fewest + 1));
                self.budget.decline_if(projected > Some(PROJECTED_MAX))?;
                // What the yield so far asks for, and a quarter more. The casts saturate.
                let growth = (1.25 * wanted as f64 / fewest as f64).clamp(GROWTH_MIN, GROWTH_MAX);
                asked = asked.map(|asked| (asked as f64 * growth).ceil() as usize).filter(|asked| *asked < usize::MAX);
            }
        })
    }

    /// One run of an operator, for which so many rows are `asked` of what it reads.
    async fn once(
        self,
        operator: &Operator,
        frames: &[Frame],
        counts: (Option<usize>, Option<usize>),
    ) -> Attempt<Vec<Rows>> {
        let (wanted, asked) = counts;
        match operator {
            Operator::Values(rows) => {
                self.each(frames, |frame| rows.iter().map(|row| self.values(row, frame, &[])).collect())
            }
            Operator::Table(read) => self.table(read, frames, asked).await,
            Operator::Catalog(read) => self.catalog(read, frames).await,
            Operator::Kept(id) => self.each(frames, |frame| {
                frame
                    .kept(*id)
                    .map(<[Row]>::to_vec)
                    .ok_or_else(|| SqlError::internal("rows of a WITH query are missing"))
            }),
            Operator::With { id, rows, body } => {
                let kept = self.rows(rows, frames, None).await?;
                let frames: Vec<Frame> =
                    frames.iter().zip(kept).map(|(frame, kept)| frame.with_kept(*id, kept.rows)).collect();
                self.rows(body, &frames, wanted).await
            }
            Operator::Initial { value, body } => {
                let values = self.rows(value, frames, None).await?;
                let extended = |(frame, value): (&Frame, Rows)| frame.with_params(value.rows.into_iter().flatten());
                let frames: Vec<Frame> = frames.iter().zip(values).map(extended).collect();
                self.rows(body, &frames, wanted).await
            }
            Operator::Recursive { id, first, step, distinct } => {
                self.recursive((*id, first, step), distinct.as_deref(), frames, wanted).await
            }
            Operator::Append { inputs, order } => {
                let mut parts: Vec<Vec<Rows>> = vec![Vec::new(); frames.len()];
                for input in inputs {
                    let found = self.rows(input, frames, asked).await?;
                    parts.iter_mut().zip(found).for_each(|(parts, found)| parts.push(found));
                }
                frames.iter().zip(parts).map(|(frame, parts)| self.merged(parts, order, frame)).collect()
            }
            Operator::Either(plans) => self.either(plans, frames, wanted).await,
            Operator::Limit(limit) => self.limit(limit, frames, wanted).await,
            Operator::SetOperation { left, right, keys, except, all } => {
                let (left, right) = (self.rows(left, frames, None).await?, self.rows(right, frames, None).await?);
                let mut combined = Vec::with_capacity(frames.len());
                for ((frame, left), right) in frames.iter().zip(left).zip(right) {
                    combined.push(Rows::all(combine(
                        (left.rows, &right.rows),
                        keys,
                        (*except, *all),
                        &self.context(frame),
                    )?));
                }
                Ok(combined)
            }
            Operator::Filter { input, reads, filter } => {
                let (distinct, places) = Distinct::of(frames, reads);
                let inputs = self.rows(input, &distinct, asked).await?;
                self.select(filter, frames, (inputs, &places))
            }
            Operator::Step { input, step } => self.step(input, step, frames, counts).await,
        }
    }

    /// All rows of each frame, from nothing.
    fn each(self, frames: &[Frame], make: impl Fn(&Frame) -> SqlResult<Vec<Row>>) -> Attempt<Vec<Rows>> {
        let one = |frame| {
            let rows = make(frame)?;
            rows.iter().try_for_each(|row| self.budget.spend_row(row))?;
            Ok(Rows::all(rows))
        };
        frames.iter().map(one).collect()
    }

    /// Tries plans in turns, each time with more of the budget, until one of them gets by.
    async fn either(self, plans: &[Operator], frames: &[Frame], wanted: Option<usize>) -> Attempt<Vec<Rows>> {
        let trials = if self.reader.is_some_and(kv::SnapshotReader::has_peers) { CLUSTER_TRIALS } else { LOCAL_TRIALS };
        for round in 0..=trials.rounds.len() {
            for (at, plan) in plans.iter().enumerate() {
                let share = self.budget.left() / (plans.len() - at);
                let for_rows = wanted.unwrap_or(0).saturating_mul(trials.row);
                let trial =
                    trials.rounds.get(round).map(|trial| trial.saturating_add(for_rows).saturating_mul(frames.len()));
                let run = Self { budget: self.budget.part(trial.unwrap_or(share).min(share)), ..self };
                match run.rows(plan, frames, wanted).await {
                    Err(Stop::TooMany) => {}
                    found => return found,
                }
            }
        }
        Err(Stop::TooMany)
    }

    async fn step(
        self,
        input: &Operator,
        step: &Step,
        frames: &[Frame],
        (wanted, asked): (Option<usize>, Option<usize>),
    ) -> Attempt<Vec<Rows>> {
        let needed = match step {
            Step::Sort { presorted: 0, .. } => None,
            Step::Group { presorted, .. } if presorted.is_empty() => None,
            // One more shows whether the last one has peers.
            Step::Sort { .. } | Step::Group { .. } => asked.map(|asked| asked.saturating_add(1)),
            // These are there to drop rows, and a second run would repeat every lookup.
            Step::Join { kind: Join::Semi | Join::Anti, .. } => asked.map(|asked| asked.saturating_add(asked / 2)),
            _ => asked,
        };
        let mut inputs = self.rows(input, frames, needed).await?;
        if matches!(step, Step::Project(_) | Step::Subquery(_) | Step::Join { .. }) {
            inputs.iter_mut().for_each(|input| input.truncate(needed));
        }
        match step {
            Step::Join { kind, inner, width } => self.join((*kind, inner, *width), (frames, inputs), wanted).await,
            Step::Subquery(subquery) => self.subquery(subquery, frames, inputs).await,
            _ => frames.iter().zip(inputs).map(|(frame, input)| self.computed(step, frame, input)).collect(),
        }
    }

    /// A step that reads nothing.
    fn computed(self, step: &Step, frame: &Frame, input: Rows) -> Attempt<Rows> {
        let (context, ended) = (self.context(frame), input.ended);
        if !matches!(step, Step::Project(_)) {
            self.budget.spend(input.rows.len())?;
        }
        let rows = match step {
            Step::Project(exprs) => {
                // Each row takes the memory of the one before.
                let mut spare = Row::new();
                let projected = |mut row: Row| {
                    spare.clear();
                    for expr in exprs {
                        spare.push(context.value(expr, &row)?);
                    }
                    std::mem::swap(&mut row, &mut spare);
                    self.budget.spend_row(&row).map(|()| row)
                };
                input.rows.into_iter().map(projected).collect::<Attempt<_>>()?
            }
            Step::SetFunctions(functions) => self.set_functions(functions, frame, input.rows)?,
            Step::Group { keys, calls, presorted } => {
                group(&with_all_peers(input, presorted, &context)?, (keys, calls), presorted.is_empty(), &context)?
            }
            Step::Distinct(keys) => unseen(input.rows, keys, &mut AHashSet::new(), &context)?,
            Step::Sort { keys, presorted } => {
                sorted(with_all_peers(input, &keys[..*presorted], &context)?, keys, &context)?
            }
            Step::Join { .. } | Step::Subquery(_) => return Err(SqlError::internal("a step that reads rows").into()),
        };
        Ok(Rows { rows, ended })
    }
}
