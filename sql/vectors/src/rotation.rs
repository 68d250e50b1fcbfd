//! A fixed pseudo-random rotation, which spreads any vector evenly over its dimensions: sign flips and Walsh-Hadamard transforms.

use crate::kernels::BLOCK;

/// A transform needs a power of two, so the rounds take the first and the last so many dimensions in turn.
const ROUNDS: usize = 4;

/// SplitMix64. Its sequence is part of the storage format, which a library's generator does not promise to keep.
#[derive(Debug, Default)]
pub(crate) struct SplitMix(pub(crate) u64);

impl SplitMix {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        (self.next() % bound as u64) as usize
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Rotation {
    /// Dimensions of a rotated vector.
    pub(crate) width: usize,
    /// The signs of all rounds, times the factor that makes a transform keep lengths.
    signs: Vec<f32>,
}

impl Rotation {
    pub(crate) fn new(dimensions: usize) -> Self {
        let (width, mut random) = (dimensions.next_multiple_of(BLOCK), SplitMix::default());
        let size = 1_usize << width.ilog2();
        let factor = 1.0 / (size as f32).sqrt();
        Self { width, signs: (0..ROUNDS * size).map(|_| if random.below(2) == 0 { factor } else { -factor }).collect() }
    }

    pub(crate) fn apply(&self, mut vector: Vec<f32>) -> Vec<f32> {
        vector.resize(self.width, 0.0);
        let size = self.signs.len() / ROUNDS;
        for (round, signs) in self.signs.chunks_exact(size).enumerate() {
            let part = &mut vector[round % 2 * (self.width - size)..][..size];
            part.iter_mut().zip(signs).for_each(|(number, sign)| *number *= sign);
            hadamard(part);
        }
        vector
    }
}

fn hadamard(numbers: &mut [f32]) {
    // The first two stages in one pass, since their loops would be too short for SIMD.
    for four in numbers.as_chunks_mut::<4>().0 {
        let (a, b, c, d) = (four[0] + four[1], four[0] - four[1], four[2] + four[3], four[2] - four[3]);
        *four = [a + c, b + d, a - c, b - d];
    }
    for half in (2..numbers.len().ilog2()).map(|stage| 1 << stage) {
        for pair in numbers.chunks_exact_mut(2 * half) {
            let (left, right) = pair.split_at_mut(half);
            left.iter_mut().zip(right).for_each(|(a, b)| (*a, *b) = (*a + *b, *a - *b));
        }
    }
}
