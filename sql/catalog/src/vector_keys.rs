//! The keys of a vector index: any ordinary ones, and then one whose values are *points* of a codebook.
//!
//! Bits are points of zeros and ones, and a sparse vector of many dimensions is [sketched](vectors::sketch). Points are part of
//! the disk format, since a writer computes an entry again to delete it.

use std::borrow::Cow;

use types::{Datum, Extended, Oid, SqlType, extended::Vector};
use vectors::{Metric, SKETCH_DIMENSIONS};

use crate::{IndexColumn, IndexDescriptor, IndexMethod};

/// What an operator class of pgvector orders by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distance {
    L2,
    Cosine,
    InnerProduct,
    L1,
    Hamming,
    Jaccard,
}

/// Each with its operator, and the end of the names of its classes.
const DISTANCES: [(Distance, &str, &str); 6] = [
    (Distance::L2, "<->", "_l2_ops"),
    (Distance::Cosine, "<=>", "_cosine_ops"),
    (Distance::InnerProduct, "<#>", "_ip_ops"),
    (Distance::L1, "<+>", "_l1_ops"),
    (Distance::Hamming, "<~>", "_hamming_ops"),
    (Distance::Jaccard, "<%>", "_jaccard_ops"),
];

impl Distance {
    pub fn of_operator(symbol: &str) -> Option<Self> {
        DISTANCES.iter().find(|(_, own, _)| *own == symbol).map(|(distance, ..)| *distance)
    }

    /// What codes estimate for it. Of zeros and ones, the squared L2 distance is Hamming's.
    pub fn metric(self) -> Metric {
        match self {
            Self::L2 | Self::L1 | Self::Hamming => Metric::L2,
            Self::Cosine | Self::Jaccard => Metric::Cosine,
            Self::InnerProduct => Metric::InnerProduct,
        }
    }

    /// Whether the metric orders the points of a type as this orders its values. Otherwise it only orders them similarly.
    pub fn is_preserved(self, of: SqlType) -> bool {
        let is_sketched = of.oid == Oid::SPARSEVEC && of.modifier as usize > SKETCH_DIMENSIONS;
        !is_sketched && !matches!(self, Self::L1 | Self::Jaccard)
    }
}

/// The dimensions of a type's points; `None` if its values may differ in theirs, or have too many.
pub fn point_dimensions(of: SqlType) -> Option<usize> {
    let declared = usize::try_from(of.modifier).ok().filter(|count| *count > 0)?;
    match of.oid {
        Oid::SPARSEVEC => Some(declared.min(SKETCH_DIMENSIONS)),
        Oid::VECTOR | Oid::HALFVEC | Oid::BIT => (declared <= Vector::DIMENSIONS_MAX).then_some(declared),
        _ => None,
    }
}

/// `None` for NULL, and for more bits than any index has.
pub fn point(value: &Datum) -> Option<Cow<'_, [f32]>> {
    match value {
        Datum::Extended(Extended::Bits(bits)) => (bits.len() <= Vector::DIMENSIONS_MAX)
            .then(|| (0..bits.len()).map(|at| f32::from(u8::from(bits.get(at)))).collect()),
        Datum::Extended(Extended::SparseVector(vector)) => {
            Some(vectors::sketch(vector.dimensions(), vector.elements()).into())
        }
        _ => value.as_vector().map(Cow::Borrowed),
    }
}

impl IndexMethod {
    pub fn is_of_vectors(self) -> bool {
        matches!(self, Self::Hnsw | Self::Ivfflat)
    }

    /// The method whose operator classes a key goes by, among so many: the ordinary keys of a vector index are in order.
    pub fn of_key(self, at: usize, keys: usize) -> Self {
        if self.is_of_vectors() && at + 1 < keys { Self::Btree } else { self }
    }
}

impl IndexDescriptor {
    /// See [`IndexMethod::of_key`].
    pub fn key_method(&self, at: usize) -> IndexMethod {
        self.method.of_key(at, self.columns.len())
    }

    /// The last key of a vector index, and its distance.
    pub fn vector_key(&self) -> Option<(&IndexColumn, Distance)> {
        let key = self.columns.last().filter(|_| self.method.is_of_vectors())?;
        let Some(class) = &key.operator_class else { return Some((key, Distance::L2)) };
        DISTANCES.iter().find(|(.., end)| class.ends_with(end)).map(|(distance, ..)| (key, *distance))
    }
}
