//! What PostgreSQL's catalogs say of built-in things in words, for `pg_description`.

use std::{collections::HashMap, sync::LazyLock};

use types::Oid;

use super::{function, operator, type_facts};

/// Catalog, object and text by line.
const LINES: &str = include_str!("descriptions.tsv");

/// Texts by catalog and object.
static DESCRIPTIONS: LazyLock<HashMap<(Oid, Oid), &'static str>> = LazyLock::new(|| {
    let read = |line: &'static str| {
        let mut parts = line.splitn(3, '\t');
        let mut oid = || parts.next().and_then(|part| part.parse().ok()).map(Oid);
        let place = (oid()?, oid()?);
        Some((place, parts.next()?))
    };
    LINES.lines().filter_map(read).filter(|((class, object), _)| exists(*class, *object)).collect()
});

/// Whether there is such a function, operator or type here; things of other kinds are all listed because they are there.
fn exists(class: Oid, object: Oid) -> bool {
    match class.0 {
        1255 => function(object).is_some(),
        2617 => operator(object).is_some(),
        1247 => type_facts(object).is_some(),
        _ => true,
    }
}

/// What a catalog says of a built-in thing.
pub fn description(class: Oid, object: Oid) -> Option<&'static str> {
    DESCRIPTIONS.get(&(class, object)).copied()
}

/// Catalog, object and text of everything built in.
pub fn descriptions() -> impl Iterator<Item = (Oid, Oid, &'static str)> {
    DESCRIPTIONS.iter().map(|((class, object), text)| (*class, *object, *text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_things_are_described() {
        assert_eq!(description(Oid(1255), Oid(870)), Some("lowercase"));
        assert_eq!(description(Oid(1255), Oid(1)), None);
        assert!(descriptions().count() > 3000);
    }
}
