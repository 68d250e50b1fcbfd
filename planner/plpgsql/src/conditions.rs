//! Names of conditions, as WHEN and RAISE know them.

use std::{collections::HashMap, sync::LazyLock};

/// A SQLSTATE and its name on each line. A few names stand for several SQLSTATEs.
const CONDITIONS: &str = include_str!("conditions.txt");

static BY_NAME: LazyLock<HashMap<&'static str, Vec<&'static str>>> = LazyLock::new(|| {
    let mut names: HashMap<&str, Vec<&str>> = HashMap::new();
    for (code, name) in all() {
        names.entry(name).or_default().push(code);
    }
    names
});

fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    CONDITIONS.lines().filter_map(|line| line.split_once(' '))
}

/// The SQLSTATEs that a condition name stands for; none for an unknown one.
pub fn condition_codes(name: &str) -> &'static [&'static str] {
    BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

/// The name of a SQLSTATE.
pub fn condition_name(code: &str) -> Option<&'static str> {
    all().find(|(known, _)| *known == code).map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_codes_belong_together() {
        assert_eq!(condition_codes("division_by_zero"), ["22012"]);
        assert_eq!(condition_codes("null_value_not_allowed"), ["22004", "39004"]);
        assert_eq!(condition_name("P0002"), Some("no_data_found"));
        assert!(condition_codes("nonsense").is_empty());
        assert!(all().all(|(code, _)| code.len() == 5));
    }
}
