//! Codes, and the estimates of distances that they give.
//!
//! A code is three little-endian floats and a nibble for each rotated dimension. Whatever the metric, it is scored as
//! `bias + offset + factor · ⟨nibbles − 7.5, query⟩`, within `spread · radius`. Scores order as the distances do.

use crate::{
    Metric,
    kernels::{BLOCK, code_products, dot},
};

/// `offset`, `factor` and `spread`.
const HEADER_BYTES: usize = 12;
const _: () = assert!(HEADER_BYTES < BLOCK / 2, "the kernels take every whole block from the end of a code");
/// The nibble that stands for zero.
const MIDDLE: f32 = 7.5;
/// The best distance between 16 even levels for a normal distribution, and the error that it leaves, in standard deviations.
const STEP: f32 = 0.335;
const RELATIVE_ERROR: f32 = 0.108;
/// Standard deviations in an estimate's error. Two of these must add up for a neighbour to be missed.
const CONFIDENCE: f32 = 1.5;

/// Appends the code of what is left of a rotated vector beside its centroid.
pub(crate) fn encode(metric: Metric, residual: &[f32], centroid: &[f32], out: &mut Vec<u8>) {
    let (squared, width) = (dot(residual, residual), residual.len() as f32);
    if !(squared / width).is_normal() {
        return encode_constant(0.0, residual.len(), out);
    }
    let per_step = 1.0 / (STEP * (squared / width).sqrt());
    let nibbles: Vec<u8> = residual.iter().map(|number| ((number * per_step + 8.0) as u8).min(15)).collect();
    let levels: Vec<f32> = nibbles.iter().map(|nibble| f32::from(*nibble) - MIDDLE).collect();
    let factor = squared / dot(&levels, residual);
    let lost = (factor * factor * dot(&levels, &levels) - squared).max(RELATIVE_ERROR * RELATIVE_ERROR * squared);
    let spread = (lost / width).sqrt();
    let header = match metric {
        Metric::L2 | Metric::Cosine => [squared + 2.0 * factor * dot(&levels, centroid), -2.0 * factor, 2.0 * spread],
        Metric::InnerProduct => [0.0, -factor, spread],
    };
    out.extend_from_slice(header.map(f32::to_le_bytes).as_flattened());
    for block in nibbles.as_chunks::<BLOCK>().0 {
        out.extend((0..BLOCK / 2).map(|at| block[at] | block[at + BLOCK / 2] << 4));
    }
}

/// Appends a code that adds the same to its list's bias for every query.
pub(crate) fn encode_constant(offset: f32, width: usize, out: &mut Vec<u8>) {
    let end = out.len() + HEADER_BYTES + width / 2;
    out.extend_from_slice(&offset.to_le_bytes());
    out.resize(end, 0);
}

/// Whole numbers of at most `level`, and what one of them is worth.
pub(crate) fn quantize(numbers: &[f32], level: f32) -> (impl Iterator<Item = i16>, f32) {
    // Floats without a sign order as their bits do.
    let largest = f32::from_bits(numbers.iter().map(|number| number.abs().to_bits()).max().unwrap_or(0));
    let scale = (largest / level).max(f32::MIN_POSITIVE);
    (numbers.iter().map(move |number| (number / scale + 0.5_f32.copysign(*number)) as i16), scale)
}

/// What the scores of a list's codes depend on.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// The score of its centroid.
    pub bias: f32,
    /// The length of what its residuals are multiplied by.
    pub radius: f32,
}

/// A score, which is probably within `error` of the exact one.
#[derive(Clone, Copy, Debug)]
pub struct Estimate {
    pub score: f32,
    pub error: f32,
}

/// A rotated query in a byte for each dimension.
#[derive(Clone, Debug)]
pub struct Scorer {
    query: Vec<i8>,
    scale: f32,
    /// Its product with nibbles that all stand for zero.
    middle: f32,
}

impl Scorer {
    /// The widest query, for which no product overflows.
    const WIDTH_MAX: usize = 1 << 16;

    pub(crate) fn new(rotated: &[f32]) -> Self {
        let (query, scale) = quantize(rotated, i8::MAX.into());
        Self::of(query.map(|number| number as i8).collect(), scale)
    }

    fn of(query: Vec<i8>, scale: f32) -> Self {
        Self { middle: MIDDLE * query.iter().copied().map(i32::from).sum::<i32>() as f32, query, scale }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        self.scale.to_le_bytes().into_iter().chain(self.query.iter().map(|number| number.cast_unsigned())).collect()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (scale, query) = bytes.split_first_chunk()?;
        let is_whole = query.len().is_multiple_of(BLOCK) && query.len() <= Self::WIDTH_MAX;
        is_whole.then(|| Self::of(query.iter().map(|byte| byte.cast_signed()).collect(), f32::from_le_bytes(*scale)))
    }

    /// The length of the codes that it scores.
    pub fn code_bytes(&self) -> usize {
        HEADER_BYTES + self.query.len() / 2
    }

    /// Scores codes of one list that lie back to back.
    pub fn score(&self, probe: Probe, codes: &[u8]) -> Vec<Estimate> {
        // Rounding the query errs as much as a code does at this radius.
        let rounding = self.scale * (self.query.len() as f32 / 12.0).sqrt() / RELATIVE_ERROR;
        let radius = CONFIDENCE * probe.radius.hypot(rounding);
        let estimate = |(code, product): (&[u8], i32)| {
            let header = code[..HEADER_BYTES].as_chunks().0;
            let (offset, factor, spread) =
                (f32::from_le_bytes(header[0]), f32::from_le_bytes(header[1]), f32::from_le_bytes(header[2]));
            Estimate {
                score: probe.bias + offset + factor * self.scale * (product as f32 - self.middle),
                error: spread * radius,
            }
        };
        codes
            .chunks_exact(self.code_bytes())
            .zip(code_products(codes, self.code_bytes(), &self.query))
            .map(estimate)
            .collect()
    }
}
