//! Some rows of a table, each as likely as any other, in their order.
//!
//! A reservoir sample. When its rows outgrow their bytes, random ones are evicted and the reservoir stays that small: a random part
//! of a uniform sample is uniform.

use types::Datum;

/// Rows of a sample: PostgreSQL takes as many for its 100 shares of a histogram.
pub(super) const ROWS_MAX: usize = 30_000;
/// Memory of the samples of a table and its indexes together. It has room for all rows at about 1 kB each.
pub(super) const BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
struct Row {
    /// Its place among all rows.
    number: u64,
    values: Vec<Datum>,
    bytes: usize,
}

/// A sample that is being taken.
#[derive(Debug)]
pub(super) struct Sample {
    rows: Vec<Row>,
    rows_max: usize,
    bytes: usize,
    bytes_max: usize,
    seen: u64,
    /// State of a generator whose numbers need not surprise anybody: the same table gives the same sample.
    state: u64,
}

impl Sample {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { rows: Vec::new(), rows_max: ROWS_MAX, bytes: 0, bytes_max, seen: 0, state: 0x9E37_79B9_7F4A_7C15 }
    }

    /// Counts a row. Answers where it is to be [put](Self::put), if it is taken.
    pub(super) fn place(&mut self) -> Option<usize> {
        self.seen += 1;
        if self.rows.len() < self.rows_max {
            return Some(self.rows.len());
        }
        usize::try_from(self.random() % self.seen).ok().filter(|place| *place < self.rows.len())
    }

    /// Takes the row that was counted last, whose values have `heap_bytes` beside themselves.
    pub(super) fn put(&mut self, place: usize, values: Vec<Datum>, heap_bytes: usize) {
        let row = Row { number: self.seen, bytes: size_of_val(values.as_slice()) + heap_bytes, values };
        self.bytes += row.bytes;
        match self.rows.get_mut(place) {
            Some(old) => self.bytes -= std::mem::replace(old, row).bytes,
            None => self.rows.push(row),
        }
        while self.bytes > self.bytes_max && self.rows.len() > 1 {
            let evicted = (self.random() % self.rows.len() as u64) as usize;
            self.bytes -= self.rows.swap_remove(evicted).bytes;
            self.rows_max = self.rows.len();
        }
    }

    /// The values of each column, in the order of their rows.
    pub(super) fn columns(mut self, count: usize) -> Vec<Vec<Datum>> {
        self.rows.sort_unstable_by_key(|row| row.number);
        let mut columns: Vec<Vec<Datum>> =
            std::iter::repeat_with(|| Vec::with_capacity(self.rows.len())).take(count).collect();
        for row in self.rows {
            columns.iter_mut().zip(row.values).for_each(|(column, value)| column.push(value));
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

    /// The sample of the numbers below 100,000, each of which is said to have so many bytes.
    fn sampled(heap_bytes: impl Fn(i32) -> usize) -> Vec<i32> {
        let mut sample = Sample::new(BYTES_MAX);
        for value in 0..100_000 {
            if let Some(place) = sample.place() {
                sample.put(place, vec![Datum::Int4(value)], heap_bytes(value));
            }
        }
        let number = |value: &Datum| if let Datum::Int4(value) = value { Some(*value) } else { None };
        sample.columns(1)[0].iter().filter_map(number).collect()
    }

    #[test]
    fn a_sample_is_bounded_and_in_order() {
        let numbers = sampled(|_| 0);
        assert_eq!(numbers.len(), ROWS_MAX);
        assert!(numbers.is_sorted() && numbers[ROWS_MAX - 1] > 90_000);
    }

    #[test]
    fn wide_rows_make_a_smaller_sample_that_is_as_even() {
        for first_wide in [0, 50_000] {
            let heap_bytes = |value| if value < first_wide { 0 } else { 20_000 };
            let numbers = sampled(heap_bytes);
            let bytes: usize = numbers.iter().copied().map(heap_bytes).sum();
            assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&bytes), "{bytes}");
            let median = numbers[numbers.len() / 2];
            assert!(numbers.is_sorted() && (45_000..55_000).contains(&median), "{median}");
        }
    }
}
