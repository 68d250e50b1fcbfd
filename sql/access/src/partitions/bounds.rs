//! Whether a partition can hold rows with given values in some columns.

use catalog::{
    Catalog, TableDescriptor,
    partition::{Bounds, Fact, PartitionBound, PartitionKey},
};
use sql_error::SqlResult;
use types::{Datum, Oid};

/// The bounds of a partition and of those above it, as far as they concern some columns.
#[derive(Debug, Default)]
pub(crate) struct ColumnBounds(Vec<Level>);

#[derive(Debug)]
struct Level {
    bounds: Bounds,
    /// For each part of the partition key, its place among the columns and its type.
    places: Vec<Option<(usize, Oid)>>,
}

impl ColumnBounds {
    /// A default partition has none: what it takes changes with its siblings, and without a new version of its descriptor.
    pub(crate) fn of(table: &TableDescriptor, columns: &[usize], catalog: &Catalog) -> SqlResult<Self> {
        let (mut levels, mut below) = (Vec::new(), table);
        while let (Some(bound), [parent]) = (&below.family.bound, &below.family.parents[..])
            && let Some(parent) = catalog.table(*parent)
            && let Some(partitioning) = &parent.family.partitioning
        {
            let place = |key: &PartitionKey| {
                let column = parent.column(key.column?)?;
                let is_plain = key.collation.is_none() && key.class.is_none() && key.hash.is_none();
                let place = columns.iter().position(|at| table.columns[*at].name == column.name)?;
                (is_plain && column.tuning.collation.is_none()).then_some((place, column.sql_type.oid))
            };
            let places: Vec<_> = partitioning.keys.iter().map(place).collect();
            if !matches!(bound, PartitionBound::Default) && places.iter().any(Option::is_some) {
                levels.push(Level { bounds: Bounds::new(partitioning, [bound])?, places });
            }
            below = parent;
        }
        Ok(Self(levels))
    }

    /// False only if no row of the partition has these values, none of which is NULL.
    pub(crate) fn admit(&self, values: &[Datum]) -> bool {
        let fact = |place: &Option<(usize, Oid)>| {
            let equal = place.map(|(at, oid)| match &values[at] {
                Datum::Text(text) if oid == Oid::BPCHAR => vec![Datum::text(text.trim_end_matches(' '))],
                value => vec![value.clone()],
            });
            Fact { equal, ..Fact::default() }
        };
        self.0.iter().all(|level| {
            let facts: Vec<Fact> = level.places.iter().map(fact).collect();
            !level.bounds.matching(&facts).is_ok_and(|partitions| partitions.is_empty())
        })
    }
}
