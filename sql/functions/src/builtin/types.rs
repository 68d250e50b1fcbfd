//! Types: what `pg_type` says beyond names and elements.

use std::{collections::HashMap, sync::LazyLock};

use types::Oid;

use super::line::Line;

/// Properties of a type as `pg_type` has them.
#[derive(Debug)]
pub struct TypeFacts {
    /// `typlen`
    pub length: i16,
    /// `typbyval`
    pub by_value: bool,
    /// `typtype`: b, p, r or m.
    pub kind: char,
    /// `typcategory`
    pub category: char,
    /// `typispreferred`
    pub preferred: bool,
    /// `typdelim`
    pub delimiter: char,
    /// `typsubscript`
    pub subscript: Oid,
    /// `typinput`, `typoutput`, `typreceive`, `typsend`
    pub conversions: [Oid; 4],
    /// `typmodin`, `typmodout`
    pub modifiers: [Oid; 2],
    /// `typanalyze`
    pub analyze: Oid,
    /// `typalign`
    pub alignment: char,
    /// `typstorage`
    pub storage: char,
    /// `typcollation`
    pub collation: Oid,
}

fn parse(line: &'static str) -> (Oid, TypeFacts) {
    let mut line = Line::new(line);
    let oid = line.oid();
    let facts = TypeFacts {
        length: line.number(),
        by_value: line.flag(),
        kind: line.code(),
        category: line.code(),
        preferred: line.flag(),
        delimiter: line.code(),
        subscript: line.oid(),
        conversions: std::array::from_fn(|_| line.oid()),
        modifiers: std::array::from_fn(|_| line.oid()),
        analyze: line.oid(),
        alignment: line.code(),
        storage: line.code(),
        collation: line.oid(),
    };
    (oid, facts)
}

static FACTS: LazyLock<HashMap<Oid, TypeFacts>> =
    LazyLock::new(|| include_str!("types.tsv").lines().map(parse).collect());

/// A row of `pg_range`.
#[derive(Debug)]
pub struct RangeFacts {
    /// `rngtypid`
    pub range: Oid,
    /// `rngsubtype`
    pub subtype: Oid,
    /// `rngmultitypid`
    pub multirange: Oid,
    /// `rngcollation`
    pub collation: Oid,
    /// `rngsubopc`
    pub operator_class: Oid,
    /// `rngcanonical`
    pub canonical: Oid,
    /// `rngsubdiff`
    pub difference: Oid,
}

/// Range types.
pub fn ranges() -> impl Iterator<Item = RangeFacts> {
    include_str!("ranges.tsv").lines().map(Line::new).map(|mut line| RangeFacts {
        range: line.oid(),
        subtype: line.oid(),
        multirange: line.oid(),
        collation: line.oid(),
        operator_class: line.oid(),
        canonical: line.oid(),
        difference: line.oid(),
    })
}

/// What is known of a type.
pub fn type_facts(oid: Oid) -> Option<&'static TypeFacts> {
    FACTS.get(&oid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_has_facts_that_agree_with_the_type_table() {
        for info in types::all_types() {
            let facts = type_facts(info.oid).expect(info.name);
            assert_eq!((facts.length, facts.preferred), (info.length, info.preferred), "{}", info.name);
            assert_eq!(facts.kind == 'p', facts.category == 'P' || facts.category == 'X', "{}", info.name);
        }
        for facts in ranges() {
            assert_eq!(facts.range.range_subtype(), Some(facts.subtype));
            assert_eq!(facts.range.multirange_type(), Some(facts.multirange));
        }
        assert_eq!(type_facts(Oid::NUMERIC).map(|facts| facts.storage), Some('m'));
    }
}
