//! Aggregates that the catalog defines: from the collected rows of a group to the result, or from those of a window's partition
//! to the results for all frames.

use std::{ops::Range, sync::Arc};

use plan::{Fold, RoutineCall};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid};

use crate::session::Session;

/// A state on its way through rows.
struct Running {
    state: Datum,
    /// A row or the definition has given it a value.
    begun: bool,
    /// Rows that are in it.
    taken: usize,
}

impl Running {
    fn of(fold: &Fold) -> Self {
        Self { state: fold.initial.clone(), begun: !fold.initial.is_null(), taken: 0 }
    }
}

/// The frames of a partition's rows: where they begin and end, two numbers for each part of each.
struct Frames<'a> {
    bounds: &'a [Datum],
    /// Numbers for each row. Frames that leave rows out have three parts.
    width: usize,
}

impl Frames<'_> {
    fn part(&self, row: usize, part: usize) -> Range<usize> {
        let place = |at: usize| match self.bounds.get(row * self.width + 2 * part + at) {
            Some(Datum::Int8(place)) => usize::try_from(*place).unwrap_or_default(),
            _ => 0,
        };
        place(0)..place(1)
    }
}

fn elements(datum: Option<&Datum>) -> &[Datum] {
    match datum {
        Some(Datum::Array(array)) => array.values.as_slice(),
        _ => &[],
    }
}

impl Session {
    /// Takes each row's arguments into the state, and makes the result of the last one. With frames behind the rows it does so
    /// for each row's frame, and answers the results.
    pub(super) async fn fold(&mut self, fold: &Fold, args: Vec<Datum>) -> SqlResult<Datum> {
        let rows = elements(args.first());
        if let [_, bounds, counts] = args.as_slice() {
            let bounds = elements(Some(bounds));
            let frames = Frames { bounds, width: bounds.len() / rows.len().max(1) };
            return self.fold_frames(fold, rows, &frames, elements(Some(counts))).await;
        }
        let mut running = Running::of(fold);
        for row in rows {
            self.add_row(fold, &mut running, row).await?;
        }
        self.finish(fold, running.state).await
    }

    /// Goes on from frame to frame, as long as rows are only added or can be taken out again.
    async fn fold_frames(
        &mut self,
        fold: &Fold,
        rows: &[Datum],
        frames: &Frames<'_>,
        counts: &[Datum],
    ) -> SqlResult<Datum> {
        let counts = |at: usize| matches!(counts.get(at), Some(Datum::Bool(true)));
        let mut running = Running::of(fold);
        let (mut inside, mut value) = (0..0, Datum::Null);
        let mut values = Vec::with_capacity(rows.len());
        for row in 0..rows.len() {
            let frame = frames.part(row, 0);
            let has_gaps = frames.width > 2;
            if row > 0 && !has_gaps && frame == inside {
                values.push(value.clone());
                continue;
            }
            let moved = inside.start != frame.start;
            let mut anew = row == 0 || has_gaps || inside.end <= frame.start || frame.end < inside.end;
            anew |= moved && fold.inverse.is_none();
            while !anew && inside.start < frame.start {
                anew = counts(inside.start) && !self.remove_row(fold, &mut running, &rows[inside.start]).await?;
                inside.start += 1;
            }
            if anew {
                running = Running::of(fold);
                inside = frame.start..frame.start;
            }
            let parts = [inside.end..frame.end, frames.part(row, 1), frames.part(row, 2)];
            for at in parts.into_iter().take(frames.width.div_ceil(2)).flatten().filter(|at| counts(*at)) {
                self.add_row(fold, &mut running, &rows[at]).await?;
            }
            inside = frame;
            value = self.finish(fold, running.state.clone()).await?;
            values.push(value.clone());
        }
        let dims = vec![(values.len() as i32, 1)];
        Ok(Datum::Array(Arc::new(ArrayValue { element: Oid::UNKNOWN, dims, values })))
    }

    async fn add_row(&mut self, fold: &Fold, running: &mut Running, row: &Datum) -> SqlResult<()> {
        let mut args = arguments(fold, row);
        if fold.strict && (args[1..].iter().any(Datum::is_null) || (running.begun && running.state.is_null())) {
            return Ok(());
        }
        running.taken += 1;
        if fold.strict && !running.begun && args.len() > 1 {
            // The first value is the first state.
            running.state = args.swap_remove(1);
        } else {
            args[0] = std::mem::replace(&mut running.state, Datum::Null);
            running.state = self.part(&fold.step, args).await?;
            if fold.inverse.is_some() && running.state.is_null() {
                let message = "moving-aggregate transition function must not return null";
                return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
            }
        }
        running.begun = true;
        Ok(())
    }

    /// Takes a row out of the state again; answers whether that was possible.
    async fn remove_row(&mut self, fold: &Fold, running: &mut Running, row: &Datum) -> SqlResult<bool> {
        let Some(inverse) = &fold.inverse else { return Ok(false) };
        let mut args = arguments(fold, row);
        if fold.strict && args[1..].iter().any(Datum::is_null) {
            return Ok(true);
        }
        if running.taken <= 1 {
            // Without rows the state is the first one, which no function needs to know the way to.
            *running = Running::of(fold);
            return Ok(true);
        }
        args[0] = std::mem::replace(&mut running.state, Datum::Null);
        args.push(Datum::Null);
        running.state = self.part(inverse, args).await?;
        running.taken -= 1;
        Ok(!running.state.is_null())
    }

    async fn finish(&mut self, fold: &Fold, state: Datum) -> SqlResult<Datum> {
        match &fold.finish {
            Some(finish) => self.part(finish, vec![state, Datum::Null]).await,
            None => Ok(state),
        }
    }

    async fn part(&mut self, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Datum> {
        let rows = routines::run_sql(self, call, args).await?;
        Ok(rows.into_iter().next().unwrap_or(Datum::Null))
    }
}

/// What the step gets for a row, with a place for the state in front.
fn arguments(fold: &Fold, row: &Datum) -> Vec<Datum> {
    let mut args = vec![Datum::Null];
    match row {
        Datum::Record(fields) if fold.rows => args.extend(fields.iter().map(|(_, value)| value.clone())),
        value => args.push(value.clone()),
    }
    args
}
