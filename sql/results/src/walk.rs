//! Going back and forth in the rows of a query.
//!
//! Rows are numbered from 1 and read as they are asked for; place 0 is before the first, the one behind the last is after
//! it. What was read is kept, so that a cursor can go back: all of it with SCROLL, the last ones without.

use std::collections::VecDeque;

use governor::HeldMemory;
use plan::{FetchDirection, Field};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, interrupt};

use crate::RowStream;

/// Bytes of rows that a cursor keeps although nobody has asked it to: enough for what people page through, not for tables
/// that programs read by cursor.
const KEPT_BYTES: usize = if cfg!(test) { 400 } else { 16 << 20 };
/// Bytes of rows that a cursor with SCROLL or WITH HOLD may keep. They are in memory.
const SCROLL_BYTES: usize = 512 << 20;

/// The rows of a cursor.
pub struct Walk {
    /// Columns of the rows, with those that are not shown.
    fields: Vec<Field>,
    source: Option<RowStream>,
    kept: VecDeque<Vec<Datum>>,
    /// Number of the first row that is kept.
    first: usize,
    bytes: usize,
    /// These bytes, or before the first move those that the source has in memory.
    memory: HeldMemory,
    place: usize,
    scroll: Option<bool>,
    /// Every row must be kept.
    keeps_all: bool,
}

impl Walk {
    /// # Errors
    /// 53200 if the session may not keep the rows that the source has already.
    pub fn new(fields: Vec<Field>, mut source: RowStream, scroll: Option<bool>) -> SqlResult<Self> {
        source.leave_queue();
        let (keeps_all, kept) = (scroll == Some(true), VecDeque::new());
        let memory = HeldMemory::try_new(source.ready_bytes())?;
        Ok(Self { fields, source: Some(source), kept, first: 1, bytes: 0, memory, place: 0, scroll, keeps_all })
    }

    /// Gives it rows, of which nobody has asked for any before.
    pub fn begin(&mut self, source: RowStream) {
        self.source = Some(source);
    }

    /// How many rows a move goes forward at most.
    pub fn rows_ahead(&self, direction: FetchDirection) -> usize {
        let forward = |count: i64| usize::try_from(count).unwrap_or(0);
        match direction {
            FetchDirection::Forward(Some(count)) | FetchDirection::Relative(count) => forward(count),
            FetchDirection::Backward(count) => forward(count.unwrap_or(0).saturating_neg()),
            FetchDirection::Absolute(number @ 0..) => forward(number).saturating_sub(self.place),
            FetchDirection::Forward(None) | FetchDirection::Absolute(_) => usize::MAX,
        }
    }

    /// Adds rows to a walk whose source has none, before a move needs them.
    pub fn extend(&mut self, rows: Vec<Vec<Datum>>) -> SqlResult<()> {
        self.bytes += rows.iter().map(|row| weight(row)).sum::<usize>();
        self.kept.extend(rows);
        self.memory.try_resize(self.bytes)
    }

    /// The row that the cursor stands on.
    pub fn present(&self) -> Option<&[Datum]> {
        self.place.checked_sub(self.first).and_then(|at| self.kept.get(at)).map(Vec::as_slice)
    }

    /// Reads what is left: the query's transaction is about to end.
    pub async fn read_all(&mut self) -> SqlResult<()> {
        self.keeps_all = true;
        self.load(usize::MAX).await.map(drop)
    }

    /// Moves as FETCH does, and answers the rows that it went to.
    pub async fn go(&mut self, direction: FetchDirection) -> SqlResult<Vec<Vec<Datum>>> {
        let distance = |count: i64| usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
        let rows = match direction {
            FetchDirection::Forward(Some(0)) | FetchDirection::Backward(Some(0)) | FetchDirection::Relative(0) => {
                self.again()?
            }
            FetchDirection::Forward(count) if count.is_none_or(|count| count > 0) => {
                self.forward(count.map_or(usize::MAX, distance)).await?
            }
            FetchDirection::Backward(Some(count)) if count < 0 => self.forward(distance(count)).await?,
            FetchDirection::Forward(count) | FetchDirection::Backward(count) => {
                self.backward(count.map_or(usize::MAX, distance))?
            }
            FetchDirection::Relative(count) if count > 0 => self.to(self.place.saturating_add(distance(count))).await?,
            FetchDirection::Relative(count) => self.to(self.place.saturating_sub(distance(count))).await?,
            FetchDirection::Absolute(number) if number >= 0 => self.to(distance(number)).await?,
            FetchDirection::Absolute(number) => {
                self.load(usize::MAX).await?;
                // From behind the last row.
                self.place = self.end();
                self.to(self.place.saturating_sub(distance(number))).await?
            }
        };
        self.forget();
        self.memory.shrink_to(self.bytes + self.source.as_ref().map_or(0, RowStream::ready_bytes));
        Ok(rows)
    }

    /// The place behind the last row that was read.
    fn end(&self) -> usize {
        self.first + self.kept.len()
    }

    /// Makes sure that a row was read; answers whether there is one of this number.
    async fn load(&mut self, number: usize) -> SqlResult<bool> {
        while self.end() <= number {
            let Some(source) = &mut self.source else { return Ok(false) };
            let Some(batch) = source.next().await? else {
                self.source = None;
                return Ok(false);
            };
            for row in batch.into_datums(&self.fields)? {
                self.bytes += weight(&row);
                self.kept.push_back(row);
            }
            if self.keeps_all && self.bytes > SCROLL_BYTES {
                let message = "too many rows for a cursor that keeps them";
                return Err(SqlError::new(SqlState::ProgramLimitExceeded, message)
                    .with_detail(format!("A cursor with SCROLL or WITH HOLD keeps up to {SCROLL_BYTES} bytes.")));
            }
            if !self.keeps_all {
                self.forget();
            }
            self.memory.try_resize(self.bytes)?;
        }
        Ok(true)
    }

    /// About how much the rows take that the cursor has passed. What was read ahead does not count: rows come in batches.
    fn passed_bytes(&self) -> usize {
        self.bytes / self.kept.len().max(1) * self.place.saturating_sub(self.first)
    }

    /// Lets go of rows that the cursor has passed, if it need not keep them.
    fn forget(&mut self) {
        let limit = if self.scroll == Some(false) { 0 } else { KEPT_BYTES };
        while !self.keeps_all && self.passed_bytes() > limit {
            let Some(row) = self.kept.pop_front() else { return };
            self.bytes -= weight(&row);
            self.first += 1;
        }
    }

    async fn forward(&mut self, count: usize) -> SqlResult<Vec<Vec<Datum>>> {
        let mut rows = Vec::new();
        while rows.len() < count {
            if !self.load(self.place + 1).await? {
                self.place = self.end();
                break;
            }
            interrupt::check()?;
            self.place += 1;
            rows.extend(self.present().map(<[Datum]>::to_vec));
        }
        Ok(rows)
    }

    fn backward(&mut self, count: usize) -> SqlResult<Vec<Vec<Datum>>> {
        if self.place == 0 {
            return Ok(Vec::new());
        }
        let target = self.place.saturating_sub(count);
        self.check_back(target.max(1))?;
        let mut rows = Vec::with_capacity(self.place - target);
        while self.place > target {
            interrupt::check()?;
            self.place -= 1;
            rows.extend(self.present().map(<[Datum]>::to_vec));
        }
        Ok(rows)
    }

    /// The present row once more.
    fn again(&mut self) -> SqlResult<Vec<Vec<Datum>>> {
        let row: Vec<_> = self.present().map(<[Datum]>::to_vec).into_iter().collect();
        if !row.is_empty() {
            self.check_back(self.place)?;
        }
        Ok(row)
    }

    /// One row by number.
    async fn to(&mut self, number: usize) -> SqlResult<Vec<Vec<Datum>>> {
        if number <= self.place && self.place > 0 {
            self.check_back(number.max(1))?;
        }
        if number > 0 && !self.load(number).await? {
            self.place = self.end();
            return Ok(Vec::new());
        }
        self.place = number;
        Ok(self.present().map(<[Datum]>::to_vec).into_iter().collect())
    }

    /// 55000 where the cursor cannot go back as far as this row.
    fn check_back(&self, number: usize) -> SqlResult<()> {
        if self.scroll != Some(false) && number >= self.first {
            return Ok(());
        }
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, "cursor can only scan forward")
            .with_hint("Declare it with SCROLL option to enable backward scan."))
    }
}

pub(crate) fn weight(row: &[Datum]) -> usize {
    size_of::<Vec<Datum>>() + row.iter().map(|value| size_of::<Datum>() + value.heap_bytes()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use types::{Oid, SqlType};

    use super::*;
    use crate::CommandTag;

    fn walk(rows: i32, scroll: Option<bool>) -> Walk {
        let fields = vec![Field { name: "a".to_owned(), sql_type: SqlType::new(Oid::INT4), origin: (0, 0) }];
        let rows = (1..=rows).map(|number| vec![Datum::Int4(number)]).collect();
        Walk::new(fields, RowStream::ready(rows, CommandTag::Select(0)), scroll).expect("there is memory")
    }

    async fn numbers(walk: &mut Walk, direction: FetchDirection) -> Vec<i32> {
        let rows = walk.go(direction).await.expect("the cursor can go there");
        let number = |row: Vec<Datum>| if let Datum::Int4(number) = row[0] { number } else { 0 };
        rows.into_iter().map(number).collect()
    }

    #[tokio::test]
    async fn places_are_those_of_postgresql() {
        use FetchDirection as D;
        let mut walk = walk(4, Some(true));
        let steps: [(D, &[i32]); 20] = [
            (D::Relative(0), &[]),
            (D::Forward(Some(1)), &[1]),
            (D::Forward(Some(2)), &[2, 3]),
            (D::Relative(0), &[3]),
            (D::Backward(Some(1)), &[2]),
            (D::Forward(None), &[3, 4]),
            (D::Forward(Some(1)), &[]),
            (D::Backward(Some(1)), &[4]),
            (D::Absolute(-1), &[4]),
            (D::Absolute(-4), &[1]),
            (D::Absolute(-5), &[]),
            (D::Forward(Some(1)), &[1]),
            (D::Absolute(9), &[]),
            (D::Relative(-2), &[3]),
            (D::Forward(Some(-2)), &[2, 1]),
            (D::Backward(Some(1)), &[]),
            (D::Backward(Some(-2)), &[1, 2]),
            (D::Absolute(0), &[]),
            (D::Forward(None), &[1, 2, 3, 4]),
            (D::Backward(None), &[4, 3, 2, 1]),
        ];
        for (direction, expected) in steps {
            assert_eq!(numbers(&mut walk, direction).await, expected, "{direction:?}");
        }
    }

    #[tokio::test]
    async fn only_scroll_keeps_everything() {
        use FetchDirection as D;
        let mut plain = walk(100, None);
        numbers(&mut plain, D::Forward(Some(50))).await;
        assert_eq!(numbers(&mut plain, D::Backward(Some(1))).await, [49]);
        assert!(plain.go(D::Absolute(1)).await.is_err(), "the first rows are gone");
        let mut forward = walk(100, Some(false));
        assert_eq!(numbers(&mut forward, D::Absolute(3)).await, [3]);
        assert!(forward.go(D::Relative(0)).await.is_err(), "NO SCROLL reads a row once");
        assert_eq!(numbers(&mut forward, D::Relative(2)).await, [5]);
        let mut scroll = walk(100, Some(true));
        numbers(&mut scroll, D::Forward(None)).await;
        assert_eq!(numbers(&mut scroll, D::Absolute(1)).await, [1]);
    }
}
