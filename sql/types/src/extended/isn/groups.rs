//! Where the hyphens of a number stand: behind the country, the publisher and the title.

use std::sync::LazyLock;

/// Digits of a number without the one that checks it.
const DIGITS: usize = 12;

/// Numbers from one on, and how long the parts between their hyphens are.
struct Groups {
    from: u64,
    lengths: &'static str,
}

/// In ascending order, as PostgreSQL 15 has them: `select (n || '?')::ean13 …` of numbers of every beginning.
static GROUPS: LazyLock<Vec<Groups>> = LazyLock::new(|| {
    let read = |line: &'static str| {
        let (beginning, lengths) = line.split_once('\t')?;
        let from = beginning.parse::<u64>().ok()? * 10_u64.pow((DIGITS - beginning.len()) as u32);
        Some(Groups { from, lengths })
    };
    include_str!("groups.tsv").lines().filter_map(read).collect()
});

/// A number of 13 digits with its hyphens.
pub(super) fn hyphenated(number: u64) -> String {
    let (beginning, check) = (number / 10, number % 10);
    let behind = GROUPS.partition_point(|groups| groups.from <= beginning);
    let lengths = behind.checked_sub(1).map_or("", |at| GROUPS[at].lengths);
    let digits = format!("{beginning:0DIGITS$}");
    let mut rest = digits.as_str();
    let mut text = String::with_capacity(DIGITS + 5);
    // A part of twelve digits is written as a hexadecimal one.
    for length in lengths.chars().filter_map(|length| length.to_digit(16)) {
        let (part, others) = rest.split_at(rest.len().min(length as usize));
        rest = others;
        text.push_str(part);
        text.push('-');
    }
    text + &check.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_beginning_has_groups_of_twelve_digits() {
        assert!(GROUPS.is_sorted_by_key(|groups| groups.from));
        assert_eq!(GROUPS[0].from, 0);
        for groups in GROUPS.iter() {
            let lengths = groups.lengths.chars().filter_map(|length| length.to_digit(16));
            assert_eq!(lengths.sum::<u32>(), 12, "{}", groups.from);
        }
    }
}
