//! Sums over pairs of vectors. AVX2 is chosen at run time, and gives exactly what the portable code does.
//!
//! The slices of a pair have the same length.

/// Dimensions that the integer kernels take at a time. Rotated vectors are padded to a multiple of it.
pub(crate) const BLOCK: usize = 64;

/// Partial sums of floats: four AVX registers, which hides the latency of an addition.
const LANES: usize = 32;

pub fn dot(a: &[f32], b: &[f32]) -> f32 {
    sum(a, b, |x, y| x * y)
}

pub fn squared_l2(a: &[f32], b: &[f32]) -> f32 {
    sum(a, b, |x, y| (x - y) * (x - y))
}

pub fn l1(a: &[f32], b: &[f32]) -> f32 {
    sum(a, b, |x, y| (x - y).abs())
}

/// Calls the function of this name from `avx2` or from `portable`.
macro_rules! dispatch {
    ($name:ident($($arg:expr),*)) => {{
        #[cfg(target_arch = "x86_64")]
        if is_x86_feature_detected!("avx2") {
            // SAFETY: the processor has the one feature that these functions enable.
            return unsafe { avx2::$name($($arg),*) };
        }
        portable::$name($($arg),*)
    }};
}

fn sum(a: &[f32], b: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
    dispatch!(sum(a, b, term))
}

/// The product of a point with each row of a matrix.
pub(crate) fn row_products(matrix: &[i8], point: &[i16]) -> Vec<i32> {
    dispatch!(row_products(matrix, point))
}

/// The product of a query with the nibbles at the end of each code. The low nibbles of a block's bytes are its first half.
pub(crate) fn code_products(codes: &[u8], code_bytes: usize, query: &[i8]) -> Vec<i32> {
    dispatch!(code_products(codes, code_bytes, query))
}

pub(crate) mod portable {
    use super::{BLOCK, LANES};

    #[inline(always)]
    pub(crate) fn sum(a: &[f32], b: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
        let ((a, a_rest), (b, b_rest)) = (a.as_chunks::<LANES>(), b.as_chunks::<LANES>());
        let mut lanes = [0.0; LANES];
        for (a, b) in a.iter().zip(b) {
            for at in 0..LANES {
                lanes[at] += term(a[at], b[at]);
            }
        }
        let whole = lanes.iter().fold(0.0, |sum, lane| sum + lane);
        a_rest.iter().zip(b_rest).fold(whole, |sum, (x, y)| sum + term(*x, *y))
    }

    pub(crate) fn row_products(matrix: &[i8], point: &[i16]) -> Vec<i32> {
        let product = |row: &[i8]| row.iter().zip(point).map(|(x, y)| i32::from(*x) * i32::from(*y)).sum::<i32>();
        matrix.chunks_exact(point.len()).map(product).collect()
    }

    pub(crate) fn code_products(codes: &[u8], code_bytes: usize, query: &[i8]) -> Vec<i32> {
        let of_block = |(bytes, query): (&[u8; BLOCK / 2], &[i8; BLOCK])| {
            let term = |at: usize| {
                i32::from(bytes[at] & 15) * i32::from(query[at])
                    + i32::from(bytes[at] >> 4) * i32::from(query[at + BLOCK / 2])
            };
            (0..BLOCK / 2).map(term).sum::<i32>()
        };
        let product = |code: &[u8]| code.as_rchunks().1.iter().zip(query.as_chunks().0).map(of_block).sum::<i32>();
        codes.chunks_exact(code_bytes).map(product).collect()
    }
}

#[cfg(target_arch = "x86_64")]
mod avx2 {
    use std::arch::x86_64::*;

    use super::BLOCK;

    /// How far ahead codes are fetched. A list is too short for the processor to notice the pattern in time.
    const PREFETCH_BYTES: usize = 2048;

    #[target_feature(enable = "avx2")]
    pub(super) fn sum(a: &[f32], b: &[f32], term: impl Fn(f32, f32) -> f32) -> f32 {
        super::portable::sum(a, b, term)
    }

    #[target_feature(enable = "avx2")]
    pub(super) fn row_products(matrix: &[i8], point: &[i16]) -> Vec<i32> {
        let mut products = vec![0; matrix.len() / point.len()];
        for (row, product) in matrix.chunks_exact(point.len()).zip(&mut products) {
            let mut sums = _mm256_setzero_si256();
            for (row, point) in row.as_chunks::<BLOCK>().0.iter().zip(point.as_chunks::<BLOCK>().0) {
                for (row, point) in row.as_chunks::<16>().0.iter().zip(point.as_chunks::<16>().0) {
                    // SAFETY: the arrays have 16 and 32 bytes, and these loads need no alignment.
                    let (row, point) =
                        unsafe { (_mm_loadu_si128(row.as_ptr().cast()), _mm256_loadu_si256(point.as_ptr().cast())) };
                    sums = _mm256_add_epi32(sums, _mm256_madd_epi16(_mm256_cvtepi8_epi16(row), point));
                }
            }
            *product = total(sums);
        }
        products
    }

    #[target_feature(enable = "avx2")]
    pub(super) fn code_products(codes: &[u8], code_bytes: usize, query: &[i8]) -> Vec<i32> {
        let (nibble, ones) = (_mm256_set1_epi8(15), _mm256_set1_epi16(1));
        let mut products = vec![0; codes.len() / code_bytes];
        for (code, product) in codes.chunks_exact(code_bytes).zip(&mut products) {
            let mut sums = _mm256_setzero_si256();
            for (bytes, query) in code.as_rchunks::<{ BLOCK / 2 }>().1.iter().zip(query.as_chunks::<BLOCK>().0) {
                _mm_prefetch(bytes.as_ptr().wrapping_add(PREFETCH_BYTES).cast(), _MM_HINT_T0);
                // SAFETY: 32 bytes follow each pointer, and the load needs no alignment.
                let (bytes, first, second) = unsafe {
                    (
                        _mm256_loadu_si256(bytes.as_ptr().cast()),
                        _mm256_loadu_si256(query.as_ptr().cast()),
                        _mm256_loadu_si256(query[BLOCK / 2..].as_ptr().cast()),
                    )
                };
                // Four products of a nibble and a byte stay far below where these instructions saturate.
                let low = _mm256_maddubs_epi16(_mm256_and_si256(bytes, nibble), first);
                let high = _mm256_maddubs_epi16(_mm256_and_si256(_mm256_srli_epi16(bytes, 4), nibble), second);
                sums = _mm256_add_epi32(sums, _mm256_madd_epi16(_mm256_add_epi16(low, high), ones));
            }
            *product = total(sums);
        }
        products
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn total(sums: __m256i) -> i32 {
        let four = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
        let two = _mm_add_epi32(four, _mm_unpackhi_epi64(four, four));
        _mm_cvtsi128_si32(_mm_add_epi32(two, _mm_shuffle_epi32(two, 1)))
    }
}
