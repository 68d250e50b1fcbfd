//! The centroids of an index: which list a vector belongs to, and which lists a query should read.

use crate::{
    Probe, Scorer,
    code::{self, quantize},
    kernels::{dot, row_products, squared_l2},
    rotation::Rotation,
};

/// The first byte of a stored codebook. It stands for the rotation and the layout of codes too.
const VERSION: u8 = 1;
/// Levels of a point's numbers: its product with a centroid of 16,000 bytes stays within 32 bits.
const POINT_LEVEL: f32 = 1024.0;
/// Beyond this squared length, scores could overflow.
const SQUARED_LENGTH_MAX: f32 = 1e34;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Metric {
    L2 = 0,
    /// L2 between normalized vectors.
    Cosine = 1,
    InnerProduct = 2,
}

impl Metric {
    /// The vector as it is compared; `None` if it is too long, or has no direction where that is all that counts.
    pub(crate) fn prepare(self, vector: &[f32]) -> Option<Vec<f32>> {
        let squared = Some(dot(vector, vector)).filter(|squared| *squared < SQUARED_LENGTH_MAX)?;
        let factor = if self == Self::Cosine { 1.0 / squared.sqrt() } else { 1.0 };
        factor.is_finite().then(|| vector.iter().map(|number| number * factor).collect())
    }
}

#[derive(Clone, Debug)]
pub struct Codebook {
    metric: Metric,
    rotation: Rotation,
    /// Taken from vectors before they are rotated, so that no precision is spent on what they all share.
    mean: Vec<f32>,
    /// A row for each list. There is at least one.
    centroids: Vec<i8>,
    scales: Vec<f32>,
    squared_lengths: Vec<f32>,
}

impl Codebook {
    /// The list of NULL and of vectors that cannot be scored. It is read last.
    pub const UNSCORED_LIST: u16 = u16::MAX;

    /// With one list for all vectors.
    pub fn untrained(metric: Metric, dimensions: usize) -> Self {
        Self::around(metric, vec![0.0; dimensions])
    }

    pub(crate) fn around(metric: Metric, mean: Vec<f32>) -> Self {
        let rotation = Rotation::new(mean.len());
        Self {
            metric,
            centroids: vec![0; rotation.width],
            rotation,
            mean,
            scales: vec![0.0],
            squared_lengths: vec![0.0],
        }
    }

    pub(crate) fn set_centroids(&mut self, centroids: impl Iterator<Item = Vec<f32>>) {
        (self.centroids, self.scales) = Default::default();
        for centroid in centroids {
            let (numbers, scale) = quantize(&centroid, i8::MAX.into());
            self.centroids.extend(numbers.map(|number| number as i8));
            self.scales.push(scale);
        }
        self.measure_centroids();
    }

    fn measure_centroids(&mut self) {
        assert!(
            (1..=Self::UNSCORED_LIST.into()).contains(&self.lists()),
            "every vector has a list, and every list a number"
        );
        self.squared_lengths =
            (0..self.lists()).map(|list| self.centroid(list)).map(|centroid| dot(&centroid, &centroid)).collect();
    }

    pub fn metric(&self) -> Metric {
        self.metric
    }

    pub fn dimensions(&self) -> usize {
        self.mean.len()
    }

    pub fn lists(&self) -> usize {
        self.scales.len()
    }

    /// What each list adds to the stored form.
    pub fn bytes_per_list(&self) -> usize {
        self.rotation.width + size_of::<f32>()
    }

    fn centroid(&self, list: usize) -> Vec<f32> {
        let (width, scale) = (self.rotation.width, self.scales[list]);
        self.centroids[list * width..][..width].iter().map(|number| f32::from(*number) * scale).collect()
    }

    /// A prepared vector in the space of the centroids.
    pub(crate) fn project(&self, mut vector: Vec<f32>) -> Vec<f32> {
        assert_eq!(vector.len(), self.dimensions(), "the caller has checked the dimensions");
        vector.iter_mut().zip(&self.mean).for_each(|(number, mean)| *number -= mean);
        self.rotation.apply(vector)
    }

    /// The product of a point with each centroid.
    fn products(&self, point: &[f32]) -> impl Iterator<Item = f32> {
        let (numbers, scale) = quantize(point, POINT_LEVEL);
        let products = row_products(&self.centroids, &numbers.collect::<Vec<_>>());
        products.into_iter().zip(&self.scales).map(move |(product, own)| product as f32 * own * scale)
    }

    /// The first of the lists whose centroids are nearest to a point.
    pub(crate) fn nearest(&self, point: &[f32]) -> usize {
        let scores = self.products(point).zip(&self.squared_lengths).map(|(product, squared)| squared - 2.0 * product);
        scores.enumerate().fold((0, f32::INFINITY), |best, next| if next.1 < best.1 { next } else { best }).0
    }

    /// The list and the code of a vector of its dimensions, or of NULL.
    pub fn encode(&self, vector: Option<&[f32]>) -> (u16, Vec<u8>) {
        let mut out = Vec::with_capacity(self.rotation.width);
        let Some(prepared) = vector.and_then(|vector| self.metric.prepare(vector)) else {
            // SQL sorts NULL behind NaN.
            code::encode_constant(vector.map_or(f32::INFINITY, |_| f32::MAX), self.rotation.width, &mut out);
            return (Self::UNSCORED_LIST, out);
        };
        let mut point = self.project(prepared);
        let list = self.nearest(&point);
        let centroid = self.centroid(list);
        point.iter_mut().zip(&centroid).for_each(|(number, own)| *number -= own);
        code::encode(self.metric, &point, &centroid, &mut out);
        (list as u16, out)
    }

    /// The mean squared distance of vectors from their centroids.
    pub fn distortion(&self, vectors: &[Vec<f32>]) -> f32 {
        let points = vectors.iter().filter_map(|vector| self.metric.prepare(vector)).map(|vector| self.project(vector));
        points.map(|point| squared_l2(&point, &self.centroid(self.nearest(&point))) / vectors.len() as f32).sum()
    }

    /// `None` for a query that cannot be scored, or has other dimensions.
    pub fn query(&self, vector: &[f32]) -> Option<Query<'_>> {
        let vector = self.metric.prepare(vector).filter(|vector| vector.len() == self.dimensions())?;
        // The mean adds the same to every inner product.
        let point =
            if self.metric == Metric::InnerProduct { self.rotation.apply(vector) } else { self.project(vector) };
        Some(Query { codebook: self, scorer: Scorer::new(&point), length: dot(&point, &point).sqrt(), point })
    }

    /// The version, the metric, the numbers of dimensions and lists, the mean, the scales and the centroids, little-endian.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = vec![VERSION, self.metric as u8];
        out.extend([self.dimensions(), self.lists()].into_iter().flat_map(|count| (count as u16).to_le_bytes()));
        out.extend(self.mean.iter().chain(&self.scales).flat_map(|number| number.to_le_bytes()));
        out.extend(self.centroids.iter().map(|number| number.cast_unsigned()));
        out
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (&[VERSION, metric, a, b, c, d], rest) = bytes.split_first_chunk()? else { return None };
        let metric =
            [Metric::L2, Metric::Cosine, Metric::InnerProduct].into_iter().find(|known| *known as u8 == metric)?;
        let (dimensions, lists) = (usize::from(u16::from_le_bytes([a, b])), usize::from(u16::from_le_bytes([c, d])));
        let (floats, centroids) =
            rest.split_at_checked(size_of::<f32>() * (dimensions + lists)).filter(|_| dimensions * lists > 0)?;
        let mut mean: Vec<f32> = floats.as_chunks().0.iter().copied().map(f32::from_le_bytes).collect();
        let (scales, centroids) =
            (mean.split_off(dimensions), centroids.iter().map(|byte| byte.cast_signed()).collect());
        let mut codebook = Self { scales, centroids, ..Self::around(metric, mean) };
        (codebook.centroids.len() == lists * codebook.rotation.width).then(|| {
            codebook.measure_centroids();
            codebook
        })
    }
}

/// What a search looks for, in the space of a codebook's centroids.
pub struct Query<'c> {
    codebook: &'c Codebook,
    point: Vec<f32>,
    length: f32,
    pub scorer: Scorer,
}

impl Query<'_> {
    /// So many of its best lists, in no order. Whoever asks for all gets the unscored list too.
    pub fn best_lists(&self, count: usize) -> Vec<u16> {
        let Codebook { metric, squared_lengths, .. } = self.codebook;
        let score = |(product, squared): (f32, &f32)| match metric {
            Metric::InnerProduct => -product,
            Metric::L2 | Metric::Cosine => squared - 2.0 * product,
        };
        let mut lists: Vec<_> =
            self.codebook.products(&self.point).zip(squared_lengths).map(score).enumerate().collect();
        let last = (count >= lists.len()).then_some(Codebook::UNSCORED_LIST);
        if last.is_none() {
            lists.select_nth_unstable_by(count, |a, b| a.1.total_cmp(&b.1));
            lists.truncate(count);
        }
        lists.into_iter().map(|(list, _)| list as u16).chain(last).collect()
    }

    /// How the codes of a list are scored. It is computed in floats: the rounding by which lists are chosen is in no bound of an error.
    pub fn probe(&self, list: u16) -> Probe {
        if usize::from(list) >= self.codebook.lists() {
            return Probe { bias: 0.0, radius: 0.0 };
        }
        let centroid = self.codebook.centroid(list.into());
        if self.codebook.metric == Metric::InnerProduct {
            return Probe { bias: -dot(&self.point, &centroid), radius: self.length };
        }
        let bias = squared_l2(&self.point, &centroid);
        Probe { bias, radius: bias.sqrt() }
    }
}
