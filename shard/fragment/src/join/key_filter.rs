//! Runtime filters: once a join has read its build side, the scans of its probe side leave out rows whose key is not there.

use std::sync::{Arc, OnceLock};

use arrow::array::{Array, AsArray, FixedSizeBinaryArray, StringArray};
use bytes::Bytes;
use datafusion::{
    common::JoinType,
    physical_expr::{
        PhysicalExprRef,
        expressions::{CastExpr, Column},
    },
    physical_plan::{
        aggregates::AggregateExec, coalesce_partitions::CoalescePartitionsExec, filter::FilterExec,
        projection::ProjectionExec, repartition::RepartitionExec,
    },
};
use parking_lot::Mutex;
use proto::kv;
use xxhash_rust::xxh3::xxh3_64;

use super::{HashJoin, Plan};
use crate::integers::{Integers, extremes, stable_hash, with_integers};

/// Bits of a filter: 2 MiB, which are sent with every fragment of the scan.
const BITS_MAX: usize = 1 << 24;
/// With two bits set for each key, about one in fifty other keys passes.
const BLOOM_BITS_PER_KEY: usize = 16;
/// An exact bitmap is chosen while it is at most so many times as large as the Bloom filter.
const BITMAP_FACTOR: usize = 64;

/// A superset of some integers, or of the [hashes](Strings) of some strings.
#[derive(Clone, Debug)]
pub struct KeyFilter {
    min: i64,
    max: i64,
    bits: Bytes,
}

/// Where a join puts its filter. It stays empty if the join spills or the filter would be too large.
pub(super) type Slot = Arc<OnceLock<KeyFilter>>;

/// The filters for the columns of a scan's output. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct KeyFilters(Arc<Mutex<Vec<(usize, Slot)>>>);

/// The nodes of a plan that only its maker knows.
#[derive(Clone, Copy)]
pub struct FilteredNodes {
    /// Finds the filters of a node that is a scan.
    pub filters_of: fn(&Plan) -> Option<&KeyFilters>,
    /// Whether a node hands on the rows of all its inputs.
    pub is_union: fn(&Plan) -> bool,
}

/// Keys that are equal exactly if their bytes are: texts and UUIDs.
pub(crate) enum Strings<'a> {
    Texts(&'a StringArray),
    Fixed(&'a FixedSizeBinaryArray),
}

impl<'a> Strings<'a> {
    pub(crate) fn of(array: &'a dyn Array) -> Option<Self> {
        array.as_string_opt().map(Self::Texts).or_else(|| array.as_fixed_size_binary_opt().map(Self::Fixed))
    }

    /// The same on every node and in every version.
    #[inline]
    pub(crate) fn hash(&self, row: usize) -> i64 {
        xxh3_64(match self {
            Self::Texts(texts) => texts.value(row).as_bytes(),
            Self::Fixed(values) => values.value(row),
        }) as i64
    }
}

impl KeyFilter {
    pub(super) fn of(keys: &dyn Array) -> Option<Self> {
        let strings = Strings::of(keys);
        let (min, max) = if strings.is_some() { (i64::MIN, i64::MAX) } else { extremes(keys)? };
        let bloom = keys.len() * BLOOM_BITS_PER_KEY;
        let bitmap = usize::try_from(max.abs_diff(min)).ok().filter(|bits| *bits < BITS_MAX.min(bloom * BITMAP_FACTOR));
        let mut bits = vec![0; bitmap.or((bloom < 4 * BITS_MAX).then_some(bloom.min(BITS_MAX)))? / 8 + 1];
        let nulls = keys.nulls();
        let valid = (0..keys.len()).filter(|row| nulls.is_none_or(|nulls| nulls.is_valid(*row)));
        let mut insert = |key: i64| {
            let (byte, mask) = locate(key, (min, max), bits.len());
            bits[byte] |= mask;
        };
        match strings {
            Some(strings) => valid.for_each(|row| insert(strings.hash(row))),
            None => with_integers!(Integers::of(keys)?, at => valid.map(at).for_each(&mut insert)),
        }
        Some(Self { min, max, bits: bits.into() })
    }

    pub(crate) fn range(&self) -> (i64, i64) {
        (self.min, self.max)
    }

    #[inline]
    pub(crate) fn may_contain(&self, key: i64) -> bool {
        let (byte, mask) = locate(key, self.range(), self.bits.len());
        self.bits.get(byte).is_some_and(|bits| bits & mask == mask)
    }
}

/// The byte and the bits that stand for a key.
#[inline]
fn locate(key: i64, (min, max): (i64, i64), bytes: usize) -> (usize, u8) {
    if max.abs_diff(min) / 8 < bytes as u64 {
        let offset = key.wrapping_sub(min) as u64;
        return ((offset / 8) as usize, 1 << (offset % 8));
    }
    let hash = stable_hash(key);
    ((((hash >> 32) * bytes as u64) >> 32) as usize, 1 << (hash & 7) | 1 << (hash >> 3 & 7))
}

impl KeyFilters {
    /// Those whose joins have read their build side, each with its column.
    pub(crate) fn ready(&self) -> Vec<(usize, KeyFilter)> {
        self.0.lock().iter().filter_map(|(column, slot)| Some((*column, slot.get()?.clone()))).collect()
    }

    /// The same for a request.
    pub fn encode(&self) -> Vec<kv::JoinKeyFilter> {
        let encode =
            |(column, KeyFilter { min, max, bits })| kv::JoinKeyFilter { column: column as u32, min, max, bits };
        self.ready().into_iter().map(encode).collect()
    }

    /// Gives the leaves of a fragment the filters of its own joins, and those that came with it.
    pub fn connect(plan: &Plan, sent: Vec<kv::JoinKeyFilter>) {
        let of_leaf = FilteredNodes {
            filters_of: |plan| plan.downcast_ref().map(crate::ScanLeaf::key_filters),
            is_union: |_| false,
        };
        if let Some(join) = plan.downcast_ref::<HashJoin>() {
            join.filter_probe(of_leaf);
        }
        plan.children().into_iter().for_each(|child| Self::connect(child, Vec::new()));
        for kv::JoinKeyFilter { column, min, max, bits } in sent {
            push_down(plan, column as usize, &Arc::new(KeyFilter { min, max, bits }.into()), of_leaf);
        }
    }
}

/// An expression without the casts around it. DataFusion's cast is used only to widen a number.
pub(crate) fn unwidened(expr: &PhysicalExprRef) -> &PhysicalExprRef {
    expr.downcast_ref::<CastExpr>().map_or(expr, |cast| unwidened(cast.expr()))
}

pub(super) fn column_of(expr: &PhysicalExprRef) -> Option<usize> {
    unwidened(expr).downcast_ref().map(Column::index)
}

/// Hands a filter to the scans that a column comes from; `None` if it reaches none.
///
/// Below an outer join, a row that is left out may turn into one with NULL for the key, which matches nothing either.
pub(super) fn push_down(plan: &Plan, column: usize, slot: &Slot, nodes: FilteredNodes) -> Option<()> {
    if plan.fetch().is_some() || column >= plan.schema().fields().len() {
        return None;
    }
    if (nodes.is_union)(plan) {
        let reached = plan.children().into_iter().filter_map(|arm| push_down(arm, column, slot, nodes)).count();
        return (reached > 0).then_some(());
    }
    if let Some(filters) = (nodes.filters_of)(plan) {
        filters.0.lock().push((column, Arc::clone(slot)));
        return Some(());
    }
    let (input, column) = if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        (0, column_of(&projection.expr()[column].expr)?)
    } else if let Some(aggregate) = plan.downcast_ref::<AggregateExec>() {
        (0, column_of(&aggregate.group_expr().expr().get(column)?.0)?)
    } else if let Some(HashJoin { join, .. }) = plan.downcast_ref() {
        let shows_left = !matches!(join.join_type(), JoinType::RightSemi | JoinType::RightAnti);
        let left_columns = if shows_left { join.left().schema().fields().len() } else { 0 };
        column.checked_sub(left_columns).map_or((0, column), |column| (1, column))
    } else if plan.is::<FilterExec>() || plan.is::<CoalescePartitionsExec>() || plan.is::<RepartitionExec>() {
        (0, column)
    } else {
        return None;
    };
    push_down(plan.children()[input], column, slot, nodes)
}

#[cfg(test)]
mod tests {
    use arrow::array::{Int64Array, StringArray};

    use super::{KeyFilter, Strings};

    #[test]
    fn a_filter_of_texts_has_all_keys_and_few_others() {
        let texts = StringArray::from_iter_values((0..4000).map(|at| format!("key {at}")));
        let filter = KeyFilter::of(&texts.slice(2000, 2000)).expect("a filter");
        let passes = |row: &usize| filter.may_contain(Strings::Texts(&texts).hash(*row));
        assert_eq!((2000..4000).filter(passes).count(), 2000);
        assert!((0..2000).filter(passes).count() < 120);
    }

    #[test]
    fn a_filter_has_all_keys_and_few_others() {
        for step in [3, 1000, 1 << 20, i64::MAX / 1000] {
            let keys = || (-1000..1000).map(move |at| at * step);
            let filter = KeyFilter::of(&keys().map(Some).chain([None]).collect::<Int64Array>()).expect("a filter");
            assert!(keys().all(|key| filter.may_contain(key)));
            assert!(keys().filter(|key| filter.may_contain(key + 1)).count() < 120, "{step}");
        }
        assert!(!KeyFilter::of(&Int64Array::new_null(3)).expect("a filter").may_contain(0));
    }
}
