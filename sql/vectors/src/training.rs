//! Training: a uniform sample of the vectors, and k-means over it.
//!
//! In many dimensions plain k-means leaves some centroids with one point and gives others hundreds. So before each round the
//! smallest clusters are dissolved and the largest bisected. The first round begins with one cluster.

use std::collections::BinaryHeap;

use crate::{Codebook, kernels::dot, rotation::SplitMix};

/// A cluster is dissolved if the mean size is more than so many times its own.
const SMALL_DIVISOR: usize = 4;
/// Rounds of 2-means in a bisection.
const BISECTION_ROUNDS: usize = 3;

/// A uniform sample in a random order.
#[derive(Debug)]
pub struct Reservoir {
    pub vectors: Vec<Vec<f32>>,
    /// Vectors that were offered.
    pub seen: usize,
    capacity: usize,
    random: SplitMix,
}

impl Reservoir {
    pub fn new(capacity: usize) -> Self {
        Self { vectors: Vec::new(), seen: 0, capacity, random: SplitMix::default() }
    }

    pub fn offer(&mut self, vector: &[f32]) {
        self.seen += 1;
        let place = self.random.below(self.seen);
        if self.seen <= self.capacity {
            self.vectors.push(vector.to_vec());
            self.vectors.swap(place, self.seen - 1);
        } else if let Some(replaced) = self.vectors.get_mut(place) {
            vector.clone_into(replaced);
        }
    }
}

/// Lloyd's algorithm, a round at a time so that the caller can give up in between.
pub struct KMeans {
    codebook: Codebook,
    points: Vec<Vec<f32>>,
    lists: usize,
    random: SplitMix,
}

impl KMeans {
    /// For up to so many lists, with the metric and the dimensions of a codebook.
    pub fn new(like: &Codebook, vectors: Vec<Vec<f32>>, lists: usize) -> Self {
        let metric = like.metric();
        let vectors: Vec<Vec<f32>> = vectors.into_iter().filter_map(|vector| metric.prepare(&vector)).collect();
        let codebook = Codebook::around(metric, mean(like.dimensions(), vectors.iter()));
        let points: Vec<Vec<f32>> = vectors.into_iter().map(|vector| codebook.project(vector)).collect();
        Self { codebook, lists: lists.min(points.len() / 2), points, random: SplitMix::default() }
    }

    pub fn round(&mut self, threads: usize) {
        if self.lists < 2 {
            return;
        }
        let least = (self.points.len() / self.lists / SMALL_DIVISOR).max(1);
        let sized = |members: Vec<usize>| (members.len(), members);
        let mut clusters: BinaryHeap<_> =
            self.clusters(threads).into_iter().filter(|members| members.len() >= least).map(sized).collect();
        while clusters.len() < self.lists
            && let Some((_, mut members)) = clusters.pop()
        {
            assert!(members.len() >= 2, "more points are left than there are lists");
            clusters.extend([self.bisect(&mut members), members].map(sized));
        }
        let centroids: Vec<_> = clusters.iter().map(|(_, members)| self.centre(members)).collect();
        self.codebook.set_centroids(centroids.into_iter());
    }

    pub fn finish(self) -> Codebook {
        self.codebook
    }

    /// The points that are nearest to each centroid.
    fn clusters(&self, threads: usize) -> Vec<Vec<usize>> {
        let (mut nearest, share) = (vec![0; self.points.len()], self.points.len().div_ceil(threads));
        std::thread::scope(|scope| {
            for (points, lists) in self.points.chunks(share).zip(nearest.chunks_mut(share)) {
                scope.spawn(move || {
                    points.iter().zip(lists).for_each(|(point, list)| *list = self.codebook.nearest(point))
                });
            }
        });
        let mut clusters = vec![Vec::new(); self.codebook.lists()];
        nearest.into_iter().enumerate().for_each(|(point, list)| clusters[list].push(point));
        clusters
    }

    /// Takes half of the members away.
    fn bisect(&mut self, members: &mut Vec<usize>) -> Vec<usize> {
        let half = members.len() / 2;
        let mut poles = [0, half].map(|first| self.points[members[first + self.random.below(half)]].clone());
        for _ in 0..BISECTION_ROUNDS {
            let axis: Vec<f32> = poles[0].iter().zip(&poles[1]).map(|(a, b)| a - b).collect();
            let mut along: Vec<(f32, usize)> = members.iter().map(|at| (dot(&self.points[*at], &axis), *at)).collect();
            along.select_nth_unstable_by(half, |a, b| a.0.total_cmp(&b.0));
            *members = along.into_iter().map(|(_, at)| at).collect();
            poles = [&members[..half], &members[half..]].map(|side| self.centre(side));
        }
        members.split_off(half)
    }

    fn centre(&self, members: &[usize]) -> Vec<f32> {
        mean(self.points[0].len(), members.iter().map(|at| &self.points[*at]))
    }
}

fn mean<'v>(dimensions: usize, vectors: impl ExactSizeIterator<Item = &'v Vec<f32>>) -> Vec<f32> {
    let (mut sums, weight) = (vec![0.0; dimensions], 1.0 / vectors.len() as f32);
    vectors.for_each(|vector| sums.iter_mut().zip(vector).for_each(|(sum, number)| *sum += number * weight));
    sums
}
