//! Count sketches: a sparse vector of any dimensions as a dense one of few, with about the same inner products.

use crate::rotation::SplitMix;

/// The error of an inner product is the product of the lengths divided by the root of this. Part of the disk format.
pub const SKETCH_DIMENSIONS: usize = 1024;

/// Each element is added to a dimension, and with a sign, that its position picks. A vector that is short enough stays as it is.
pub fn sketch(dimensions: usize, elements: &[(u32, f32)]) -> Vec<f32> {
    let mut dense = vec![0.0; dimensions.min(SKETCH_DIMENSIONS)];
    for (at, number) in elements {
        let slot = match dimensions <= SKETCH_DIMENSIONS {
            true => 2 * *at as usize,
            false => SplitMix((*at).into()).below(2 * SKETCH_DIMENSIONS),
        };
        dense[slot / 2] += if slot.is_multiple_of(2) { *number } else { -number };
    }
    dense
}
