//! The kernels against their portable forms, the stored format, and searches against exact answers.

use crate::{
    Codebook, KMeans, Metric, Reservoir, Shortlist,
    kernels::{self, dot, portable, squared_l2},
    rotation::SplitMix,
};

const METRICS: [Metric; 3] = [Metric::L2, Metric::Cosine, Metric::InnerProduct];

fn uniform(random: &mut SplitMix, dimensions: usize) -> Vec<f32> {
    (0..dimensions).map(|_| random.below(2001) as f32 / 1000.0 - 1.0).collect()
}

fn clustered(count: usize, dimensions: usize) -> Vec<Vec<f32>> {
    let mut random = SplitMix::default();
    let centres: Vec<_> = (0..20).map(|_| uniform(&mut random, dimensions)).collect();
    let near = |at: usize| {
        uniform(&mut random, dimensions).iter().zip(&centres[at % 20]).map(|(noise, own)| own + noise / 2.0).collect()
    };
    (0..count).map(near).collect()
}

fn trained(metric: Metric, vectors: &[Vec<f32>], lists: usize) -> Codebook {
    let mut training = KMeans::new(&Codebook::untrained(metric, vectors[0].len()), vectors.to_vec(), lists);
    (0..5).for_each(|_| training.round(2));
    training.finish()
}

#[test]
fn simd_gives_the_bits_of_the_portable_code() {
    let mut random = SplitMix::default();
    for dimensions in [1, 31, 32, 100, 384] {
        let (a, b) = (uniform(&mut random, dimensions), uniform(&mut random, dimensions));
        assert_eq!(dot(&a, &b).to_bits(), portable::sum(&a, &b, |x, y| x * y).to_bits());
    }
    let bytes: Vec<u8> = (0..76 * 128).map(|_| random.next() as u8).collect();
    let signed: Vec<i8> = bytes.iter().map(|byte| byte.cast_signed()).collect();
    let point: Vec<i16> = signed[..128].iter().map(|byte| i16::from(*byte) * 8).collect();
    assert_eq!(kernels::row_products(&signed, &point), portable::row_products(&signed, &point));
    assert_eq!(kernels::code_products(&bytes, 76, &signed[..128]), portable::code_products(&bytes, 76, &signed[..128]));
}

/// If this fails, stored entries can no longer be deleted.
#[test]
fn lists_and_codes_never_change() {
    let (vectors, mut all) = (clustered(200, 150), Vec::new());
    for metric in METRICS {
        let mut codebook = Codebook::around(metric, vec![0.01; 150]);
        let centroids: Vec<_> = vectors[..20].iter().map(|vector| codebook.project(vector.clone())).collect();
        codebook.set_centroids(centroids.into_iter());
        let stored = codebook.to_bytes();
        assert!(Codebook::from_bytes(&stored[..stored.len() - 1]).is_none());
        let read = Codebook::from_bytes(&stored).unwrap();
        all.extend(stored);
        for vector in
            vectors.iter().map(|vector| Some(&vector[..])).chain([None, Some(&[0.0; 150][..]), Some(&[3e38; 150][..])])
        {
            let (list, code) = read.encode(vector);
            assert_eq!(codebook.encode(vector), (list, code.clone()));
            all.extend(list.to_le_bytes().into_iter().chain(code));
        }
    }
    assert_eq!(
        all.iter().fold(0_u64, |digest, byte| digest.wrapping_mul(1_000_003) ^ u64::from(*byte)),
        4_738_369_707_990_065_944
    );
}

#[test]
fn a_shortlist_from_a_quarter_of_the_lists_has_the_nearest() {
    for (metric, dimensions) in METRICS.into_iter().flat_map(|metric| [3, 100, 384].map(|count| (metric, count))) {
        let mut vectors = clustered(3020, dimensions);
        let queries = vectors.split_off(3000);
        let codebook = trained(metric, &vectors, 40);
        let entries: Vec<_> = vectors.iter().map(|vector| codebook.encode(Some(vector))).collect();
        let (mut found, mut listed) = (0, 0);
        for query in &queries {
            let (search, mut shortlist) = (codebook.query(query).unwrap(), Shortlist::new(10));
            for list in search.best_lists(10) {
                let (scorer, probe) = (&search.scorer, search.probe(list));
                for (at, (_, code)) in entries.iter().enumerate().filter(|(_, entry)| entry.0 == list) {
                    shortlist.offer(scorer.score(probe, code)[0], || at);
                }
            }
            let distance = |vector: &Vec<f32>| match metric {
                Metric::L2 => squared_l2(vector, query),
                Metric::Cosine => -dot(vector, query) / dot(vector, vector).sqrt(),
                Metric::InnerProduct => -dot(vector, query),
            };
            let (mut exact, shortlist) = (Vec::from_iter(vectors.iter().map(distance)), shortlist.finish());
            exact.sort_by(f32::total_cmp);
            found += shortlist.iter().filter(|(_, at)| distance(&vectors[*at]) <= exact[9]).count();
            listed += shortlist.len();
        }
        assert!(found >= 196 && listed < 600, "{metric:?} in {dimensions} dimensions: {found} of 200, among {listed}");
    }
}

#[test]
fn equal_and_extreme_vectors_are_trained_and_scored() {
    for (metric, number) in
        METRICS.into_iter().flat_map(|metric| [0.0, 1e-40, 1e-20, 1.0, 1e16, 3e38].map(|number| (metric, number)))
    {
        let codebook = trained(metric, &vec![vec![number; 5]; 100], 30);
        let ((list, code), search) = (codebook.encode(Some(&[-number; 5])), codebook.query(&[1.0; 5]).unwrap());
        assert!(search.best_lists(30).contains(&list));
        let estimate = search.scorer.score(search.probe(list), &code)[0];
        assert!(estimate.score.is_finite() && estimate.error.is_finite(), "{metric:?} of {number}: {estimate:?}");
    }
}

#[test]
fn any_part_of_a_reservoir_is_uniform() {
    for capacity in [1000, 20_000] {
        let mut reservoir = Reservoir::new(capacity);
        (0..10_000).for_each(|at| reservoir.offer(&[at as f32]));
        let late = reservoir.vectors[..500].iter().filter(|vector| vector[0] >= 5000.0).count();
        assert!((200..300).contains(&late), "{late}");
    }
}

#[test]
fn a_sketch_never_changes() {
    assert_eq!(crate::sketch(3, &[(0, 2.0), (2, -1.0)]), [2.0, 0.0, -1.0]);
    let sketch = crate::sketch(1 << 20, &[(0, 2.0)]);
    let placed: Vec<_> = sketch.into_iter().enumerate().filter(|(_, number)| *number != 0.0).collect();
    assert_eq!(placed, [(727, -2.0)]);
}
