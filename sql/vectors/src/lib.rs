//! The mathematics of vector search: distances, and an inverted file (IVF) of quantized residuals.
//!
//! A [`Codebook`] assigns each vector to the list of its nearest centroid, and encodes the residual as extended RaBitQ does: a
//! random rotation, four bits for each dimension, and factors that give an unbiased [`Estimate`] of a distance with a bound of its error.
//!
//! # Invariant
//! A vector's list and code are the same, bit for bit, on every processor and in every later version, because a writer computes
//! them again to delete an entry. So sums are of integers or in a fixed order, and no multiplication is fused with an addition.
//!
//! Does not: know keys, rows or SQL.

mod code;
mod codebook;
pub mod kernels;
mod rotation;
mod shortlist;
mod sketch;
#[cfg(test)]
mod tests;
mod training;

pub use self::{
    code::{Estimate, Probe, Scorer},
    codebook::{Codebook, Metric, Query},
    shortlist::Shortlist,
    sketch::{SKETCH_DIMENSIONS, sketch},
    training::{KMeans, Reservoir},
};
