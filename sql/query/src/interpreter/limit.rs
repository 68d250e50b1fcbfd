//! LIMIT, OFFSET and WITH TIES in a row plan.

use plan::Expr;

use super::{
    budget::Attempt,
    frames::{Frame, Rows},
    operator::Limit,
    run::Run,
    sort::are_peers,
};
use crate::lower::row_count;

impl Run<'_> {
    /// With ties the limit does not say how many rows are needed, so the input is read until a row is no peer of the last one.
    pub(super) async fn limit(self, limit: &Limit, frames: &[Frame], wanted: Option<usize>) -> Attempt<Vec<Rows>> {
        let (mut windows, mut needed) = (Vec::with_capacity(frames.len()), Some(0));
        for frame in frames {
            let count = |expr: &Option<Expr>, is_offset| match expr {
                Some(expr) => row_count(&self.context(frame).value(expr, &[])?, is_offset),
                None => Ok(None),
            };
            let (rows, offset) = (count(&limit.limit, false)?, count(&limit.offset, true)?.unwrap_or(0));
            let own =
                if limit.ties.is_empty() { rows.into_iter().chain(wanted).min() } else { rows.map(|rows| rows + 1) };
            needed = needed.zip(own.and_then(|rows| rows.checked_add(offset))).map(|(needed, own)| needed.max(own));
            windows.push((rows, offset));
        }
        loop {
            let mut found = self.rows(&limit.input, frames, needed).await?;
            for ((frame, found), window) in frames.iter().zip(&mut found).zip(&windows) {
                self.cut(limit, frame, found, *window)?;
            }
            if limit.ties.is_empty() || found.iter().all(|found| found.ended) {
                return Ok(found);
            }
            needed = needed.and_then(|needed| needed.checked_mul(4));
        }
    }

    fn cut(
        self,
        limit: &Limit,
        frame: &Frame,
        found: &mut Rows,
        (count, offset): (Option<usize>, usize),
    ) -> Attempt<()> {
        let Rows { rows, ended } = found;
        rows.drain(..offset.min(rows.len()));
        let Some(mut count) = count.filter(|count| *count <= rows.len()) else { return Ok(()) };
        while !limit.ties.is_empty() && count > 0 {
            let Some(next) = rows.get(count) else { return Ok(()) };
            if !are_peers(&rows[count - 1], next, &limit.ties, &self.context(frame))? {
                break;
            }
            count += 1;
        }
        rows.truncate(count);
        *ended = true;
        Ok(())
    }
}
