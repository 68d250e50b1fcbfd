//! Some rows of a table, each as likely as any other, in their order.

use types::Datum;

/// Rows of a sample: PostgreSQL takes as many for its 100 shares of a histogram.
const ROWS_MAX: usize = 30_000;
/// Values of a sample, which bounds its memory: a table of more than a hundred columns gives fewer rows.
const VALUES_MAX: usize = 100 * ROWS_MAX;

/// A row with its place among all rows.
type Row = (u64, Vec<Datum>);

/// A sample that is being taken.
#[derive(Debug)]
pub(super) struct Sample {
    rows: Vec<Row>,
    seen: u64,
    /// State of a generator whose numbers need not surprise anybody: the same table gives the same sample.
    state: u64,
}

impl Default for Sample {
    fn default() -> Self {
        Self { rows: Vec::new(), seen: 0, state: 0x9E37_79B9_7F4A_7C15 }
    }
}

impl Sample {
    /// Where the next row, of so many values, is to be put if it is taken.
    pub(super) fn place(&mut self, width: usize) -> Option<&mut Vec<Datum>> {
        self.seen += 1;
        let place = if self.rows.len() < ROWS_MAX.min(VALUES_MAX / width.max(1)) {
            self.rows.push(Row::default());
            self.rows.len() - 1
        } else {
            usize::try_from(self.random() % self.seen).ok()?
        };
        let (number, row) = self.rows.get_mut(place)?;
        *number = self.seen;
        Some(row)
    }

    /// The values of each column, in the order of their rows.
    pub(super) fn columns(mut self, count: usize) -> Vec<Vec<Datum>> {
        self.rows.sort_unstable_by_key(|(place, _)| *place);
        let mut columns: Vec<Vec<Datum>> =
            std::iter::repeat_with(|| Vec::with_capacity(self.rows.len())).take(count).collect();
        for (_, row) in self.rows {
            columns.iter_mut().zip(row).for_each(|(column, value)| column.push(value));
        }
        columns
    }

    /// xorshift64*
    fn random(&mut self) -> u64 {
        self.state ^= self.state >> 12;
        self.state ^= self.state << 25;
        self.state ^= self.state >> 27;
        self.state.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_is_bounded_and_in_order() {
        let mut sample = Sample::default();
        (0..100_000).for_each(|value| sample.place(1).into_iter().for_each(|row| *row = vec![Datum::Int4(value)]));
        let column = sample.columns(1).swap_remove(0);
        assert_eq!(column.len(), ROWS_MAX);
        let numbers: Vec<i32> = column
            .iter()
            .filter_map(|value| if let Datum::Int4(value) = value { Some(*value) } else { None })
            .collect();
        assert!(numbers.is_sorted() && numbers[ROWS_MAX - 1] > 90_000);
    }
}
