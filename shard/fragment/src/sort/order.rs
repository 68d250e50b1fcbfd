//! The order in which PostgreSQL leaves rows that compare equal.
//!
//! It sorts with Bentley and McIlroy's quicksort, and keeps the first rows of many in a heap. Neither is stable, but both are
//! functions of the rows' order before and of nothing else. The same steps give the same order here.

use std::cmp::Ordering;

/// Fewer rows than this are sorted by insertion.
const INSERTION_MAX: usize = 7;
/// From more rows than this on the pivot is the median of three medians.
const NINTHER_MIN: usize = 40;

/// Sorts rows; `compare` may be called for any two of them.
pub(super) fn sort<T: Copy>(mut rows: &mut [T], compare: &impl Fn(T, T) -> Ordering) {
    loop {
        if rows.len() < INSERTION_MAX {
            return insert_all(rows, compare);
        }
        if rows.windows(2).all(|pair| compare(pair[0], pair[1]).is_le()) {
            return;
        }
        let pivot = pivot(rows, compare);
        rows.swap(0, pivot);
        let (smaller, greater) = divide(rows, compare);
        let end = rows.len() - greater;
        let (front, back) = rows.split_at_mut(end);
        let front = &mut front[..smaller];
        // The longer part is sorted by this very loop, so the stack stays short.
        let (short, long) = if smaller <= greater { (front, back) } else { (back, front) };
        sort(short, compare);
        rows = long;
    }
}

fn insert_all<T: Copy>(rows: &mut [T], compare: &impl Fn(T, T) -> Ordering) {
    for end in 1..rows.len() {
        let mut at = end;
        while at > 0 && compare(rows[at - 1], rows[at]).is_gt() {
            rows.swap(at - 1, at);
            at -= 1;
        }
    }
}

/// Position of a row that is probably in the middle.
fn pivot<T: Copy>(rows: &[T], compare: &impl Fn(T, T) -> Ordering) -> usize {
    let count = rows.len();
    let (mut first, mut middle, mut last) = (0, count / 2, count - 1);
    if count > NINTHER_MIN {
        let step = count / 8;
        first = median(rows, [first, first + step, first + 2 * step], compare);
        middle = median(rows, [middle - step, middle, middle + step], compare);
        last = median(rows, [last - 2 * step, last - step, last], compare);
    }
    if count > INSERTION_MAX { median(rows, [first, middle, last], compare) } else { middle }
}

fn median<T: Copy>(rows: &[T], [a, b, c]: [usize; 3], compare: &impl Fn(T, T) -> Ordering) -> usize {
    let is = |left: usize, right: usize, wanted: Ordering| compare(rows[left], rows[right]) == wanted;
    let wanted = if is(a, b, Ordering::Less) { Ordering::Less } else { Ordering::Greater };
    match (is(b, c, wanted), is(a, c, Ordering::Less)) {
        (true, _) => b,
        (false, first_is_less) if first_is_less == (wanted == Ordering::Less) => c,
        _ => a,
    }
}

/// Divides rows by the first of them. Answers how many smaller ones are in front and how many greater ones behind.
fn divide<T: Copy>(rows: &mut [T], compare: &impl Fn(T, T) -> Ordering) -> (usize, usize) {
    let count = rows.len();
    // Rows equal to the pivot gather at both ends: before `equal` and behind `equal_end`.
    let (mut equal, mut low) = (1, 1);
    let (mut high, mut equal_end) = (count - 1, count - 1);
    loop {
        while low <= high && compare(rows[low], rows[0]).is_le() {
            if compare(rows[low], rows[0]).is_eq() {
                rows.swap(equal, low);
                equal += 1;
            }
            low += 1;
        }
        while low <= high && compare(rows[high], rows[0]).is_ge() {
            if compare(rows[high], rows[0]).is_eq() {
                rows.swap(high, equal_end);
                equal_end -= 1;
            }
            high -= 1;
        }
        if low > high {
            break;
        }
        rows.swap(low, high);
        low += 1;
        high -= 1;
    }
    let (smaller, greater) = (low - equal, equal_end - high);
    exchange(rows, 0, low, equal.min(smaller));
    exchange(rows, low, count, greater.min(count - equal_end - 1));
    (smaller, greater)
}

/// Exchanges rows from `start` on with as many that end before `end`.
fn exchange<T>(rows: &mut [T], start: usize, end: usize, length: usize) {
    (0..length).for_each(|at| rows.swap(start + at, end - length + at));
}

/// The first `wanted` rows in order.
pub(super) fn first<T: Copy>(mut rows: Vec<T>, wanted: usize, compare: &impl Fn(T, T) -> Ordering) -> Vec<T> {
    if rows.len() <= wanted.saturating_mul(2) {
        sort(&mut rows, compare);
        rows.truncate(wanted);
        return rows;
    }
    let backwards = |a: T, b: T| compare(b, a);
    let mut heap = Heap { rows: Vec::with_capacity(wanted), compare: backwards };
    for row in rows {
        if heap.rows.len() < wanted {
            heap.insert(row);
        } else if heap.rows.first().is_some_and(|last| (heap.compare)(row, *last).is_gt()) {
            heap.replace_top(heap.rows.len(), row);
        }
    }
    heap.into_sorted()
}

/// A heap whose top is the row that comes last.
struct Heap<T, C> {
    rows: Vec<T>,
    /// The greater of two rows is less.
    compare: C,
}

impl<T: Copy, C: Fn(T, T) -> Ordering> Heap<T, C> {
    fn insert(&mut self, row: T) {
        let mut at = self.rows.len();
        self.rows.push(row);
        while at > 0 && (self.compare)(row, self.rows[(at - 1) / 2]).is_lt() {
            self.rows[at] = self.rows[(at - 1) / 2];
            at = (at - 1) / 2;
        }
        self.rows[at] = row;
    }

    /// Puts a row in the place of the top, in a heap of the first `count` rows.
    fn replace_top(&mut self, count: usize, row: T) {
        let mut at = 0;
        loop {
            let mut below = 2 * at + 1;
            if below + 1 < count && (self.compare)(self.rows[below], self.rows[below + 1]).is_gt() {
                below += 1;
            }
            if below >= count || (self.compare)(row, self.rows[below]).is_le() {
                break;
            }
            self.rows[at] = self.rows[below];
            at = below;
        }
        self.rows[at] = row;
    }

    fn into_sorted(mut self) -> Vec<T> {
        for last in (1..self.rows.len()).rev() {
            let (top, row) = (self.rows[0], self.rows[last]);
            self.replace_top(last, row);
            self.rows[last] = top;
        }
        self.rows
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn by_key(a: (u8, usize), b: (u8, usize)) -> Ordering {
        a.0.cmp(&b.0)
    }

    fn numbered(keys: &[u8]) -> Vec<(u8, usize)> {
        keys.iter().copied().enumerate().map(|(at, key)| (key, at)).collect()
    }

    #[test]
    fn equal_rows_stand_as_postgresql_leaves_them() {
        // SELECT number FROM unnest(keys) WITH ORDINALITY AS t(key, number) ORDER BY key, without and with LIMIT 4
        let rows = numbered(&[3, 1, 3, 2, 1, 2, 3, 1, 2, 0]);
        let numbers = |rows: Vec<(u8, usize)>| rows.into_iter().map(|(_, at)| at).collect::<Vec<_>>();
        let mut sorted = rows.clone();
        sort(&mut sorted, &by_key);
        assert_eq!(numbers(sorted), [9, 4, 7, 1, 5, 3, 8, 0, 2, 6]);
        assert_eq!(numbers(first(rows, 4, &by_key)), [9, 4, 1, 7]);
    }

    proptest! {
        #[test]
        fn rows_are_sorted_and_all_there(keys in proptest::collection::vec(0u8..20, 0..300), wanted in 0usize..400) {
            let mut expected = keys.clone();
            expected.sort_unstable();
            let mut rows = numbered(&keys);
            sort(&mut rows, &by_key);
            prop_assert_eq!(rows.iter().map(|(key, _)| *key).collect::<Vec<_>>(), expected.clone());
            rows.sort_unstable_by_key(|(_, at)| *at);
            prop_assert_eq!(&rows, &numbered(&keys));
            expected.truncate(wanted);
            let first = first(rows, wanted, &by_key);
            prop_assert_eq!(first.iter().map(|(key, _)| *key).collect::<Vec<_>>(), expected);
        }
    }
}
