//! Ways to the rows of a table, and the keys that they read.

use std::{cmp::Ordering, ops::Bound};

use bytes::Bytes;
use catalog::{IndexId, TableDescriptor, key};
use functions::{EvalContext, RelationUse};
use plan::Expr;
use proto::SqlResult;
use types::{Datum, compare::compare};

use crate::{eval, relation_counts::Counted};

/// One end of a range: values with whether they are inside. The one farthest out counts; without any there is no end.
pub(super) type Edge = Vec<(Expr, bool)>;

/// A way to the rows of one table.
#[derive(Clone, Debug)]
pub enum Access {
    /// At most one row: a value for every column of the primary key or of a unique index.
    Point { index: IndexId, values: Vec<Expr> },
    /// Spans of an index: known values of leading columns, then bounds of the next one.
    Span { index: IndexId, equal: Vec<Sought>, lower: Edge, upper: Edge },
    /// Every row.
    Full,
}

/// Values that a key must have.
#[derive(Clone, Debug)]
pub enum Sought {
    /// This one.
    One(Expr),
    /// One of these.
    Listed(Vec<Expr>),
    /// One of the elements of an array.
    Elements(Expr),
}

impl Access {
    /// The spans of keys to read, ascending and disjoint. Empty when nothing can match, as with a NULL.
    pub fn spans(&self, table: &TableDescriptor, context: &eval::Context<'_>) -> SqlResult<Vec<(Bytes, Bytes)>> {
        let owned = |(start, end): (Vec<u8>, Vec<u8>)| (Bytes::from(start), Bytes::from(end));
        let (index, equal, lower, upper) = match self {
            Self::Full => return Ok(key::index_spans(table, key::PRIMARY_INDEX).into_iter().map(owned).collect()),
            Self::Point { index, values } => {
                let Some(values) = values_of(values, context)? else { return Ok(Vec::new()) };
                let Some(index) = table.index(*index) else { return Ok(Vec::new()) };
                let spans = key::prefix_bounds(table, index, &values, Bound::Unbounded, Bound::Unbounded)?;
                return Ok(spans.into_iter().map(owned).collect());
            }
            Self::Span { index, equal, lower, upper } => (*index, equal, lower, upper),
        };
        let Some(lower) = bound_of(lower, Ordering::Less, context)? else { return Ok(Vec::new()) };
        let Some(upper) = bound_of(upper, Ordering::Greater, context)? else { return Ok(Vec::new()) };
        let Some(index) = table.index(index) else { return Ok(Vec::new()) };
        let Some(prefixes) = prefixes(equal, context)? else { return Ok(Vec::new()) };
        let mut spans = Vec::with_capacity(prefixes.len());
        for prefix in &prefixes {
            spans.extend(
                key::prefix_bounds(table, index, prefix, lower.as_ref(), upper.as_ref())?.into_iter().map(owned),
            );
        }
        if prefixes.len() > 1 {
            // Values may be listed twice, and in any order.
            spans.sort_unstable();
            spans.dedup();
        }
        Ok(spans)
    }

    /// How many leading keys have one value within each span.
    pub fn fixed(&self) -> usize {
        match self {
            Self::Full => 0,
            Self::Point { values, .. } => values.len(),
            Self::Span { equal, .. } => equal.len(),
        }
    }

    /// Whether each span is that of one key.
    pub fn names_keys(&self, table: &TableDescriptor) -> bool {
        match self {
            Self::Full => false,
            Self::Point { .. } => true,
            Self::Span { index, equal, .. } => {
                table.index(*index).is_some_and(|index| index.is_always_unique() && index.columns.len() == equal.len())
            }
        }
    }

    /// The one key of a point access; `None` when nothing can match.
    pub fn point(&self, table: &TableDescriptor, context: &eval::Context<'_>) -> SqlResult<Option<Bytes>> {
        Ok(self.spans(table, context)?.into_iter().next().map(|(start, _)| start))
    }

    /// The index it goes through.
    pub fn index(&self) -> IndexId {
        match self {
            Self::Point { index, .. } | Self::Span { index, .. } => *index,
            Self::Full => key::PRIMARY_INDEX,
        }
    }

    /// For whom its reads are counted.
    pub fn counted(&self, table: &TableDescriptor) -> Counted {
        if matches!(self, Self::Full) { Counted::table(table) } else { Counted::index(table, self.index()) }
    }

    /// Counts one scan, which has found so many rows.
    pub fn count(&self, table: &TableDescriptor, session: &EvalContext, rows: usize) {
        let counted = self.counted(table);
        counted.add(session, RelationUse::Scans, 1);
        counted.add(session, RelationUse::RowsRead, rows);
    }

    /// Whether keys read are those of rows, not of index entries.
    pub fn reads_rows(&self) -> bool {
        self.index() == key::PRIMARY_INDEX
    }
}

/// Values of expressions; `None` when one is NULL.
fn values_of(exprs: &[Expr], context: &eval::Context<'_>) -> SqlResult<Option<Vec<Datum>>> {
    let mut values = Vec::with_capacity(exprs.len());
    for expr in exprs {
        let value = context.value(expr, &[])?;
        if value.is_null() {
            return Ok(None);
        }
        values.push(value);
    }
    Ok(Some(values))
}

/// Combinations of values that leading keys can have; `None` when nothing can match.
fn prefixes(equal: &[Sought], context: &eval::Context<'_>) -> SqlResult<Option<Vec<Vec<Datum>>>> {
    let mut prefixes: Vec<Vec<Datum>> = vec![Vec::with_capacity(equal.len())];
    for sought in equal {
        let values = sought.values(context)?;
        match &values[..] {
            [] => return Ok(None),
            [value] => prefixes.iter_mut().for_each(|prefix| prefix.push(value.clone())),
            values => {
                let extended = |prefix: &Vec<Datum>, value: &Datum| [&prefix[..], std::slice::from_ref(value)].concat();
                let extended = prefixes.iter().flat_map(|prefix| values.iter().map(|value| extended(prefix, value)));
                prefixes = extended.collect();
            }
        }
    }
    Ok(Some(prefixes))
}

impl Sought {
    /// The values without NULLs, to which nothing is equal.
    fn values(&self, context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
        let mut values = match self {
            Self::One(expr) => vec![context.value(expr, &[])?],
            Self::Listed(list) => list.iter().map(|expr| context.value(expr, &[])).collect::<SqlResult<_>>()?,
            Self::Elements(array) => match context.value(array, &[])? {
                Datum::Array(array) => array.values.to_vec(),
                _ => Vec::new(),
            },
        };
        values.retain(|value| !value.is_null());
        Ok(values)
    }
}

/// The end of a range; `None` when nothing is inside, as with a NULL.
fn bound_of(edge: &Edge, farther: Ordering, context: &eval::Context<'_>) -> SqlResult<Option<Bound<Datum>>> {
    if edge.is_empty() {
        return Ok(Some(Bound::Unbounded));
    }
    let mut found: Option<(Datum, bool)> = None;
    for (expr, inside) in edge {
        let value = context.value(expr, &[])?;
        let is_farther = |(known, known_inside): &(Datum, bool)| match compare(&value, known) {
            Ordering::Equal => *inside && !known_inside,
            order => order == farther,
        };
        if !value.is_null() && found.as_ref().is_none_or(is_farther) {
            found = Some((value, *inside));
        }
    }
    Ok(found.map(|(value, inside)| if inside { Bound::Included(value) } else { Bound::Excluded(value) }))
}
