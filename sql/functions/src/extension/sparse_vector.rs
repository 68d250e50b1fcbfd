//! Functions and operators of sparsevec. Sums of products are in single precision, as pgvector has them.

use std::cmp::Ordering;

use sql_error::SqlResult;
use types::{Oid, extended::SparseVector};

use super::vector::{check_dimensions, cosine_of_products, norm};
use crate::{
    Function,
    table::{function, operator},
    value::{one, two},
};

const S: Oid = Oid::SPARSEVEC;
const F: Oid = Oid::FLOAT8;

pub(super) static FUNCTIONS: &[Function] = &[
    operator("l2_distance", "<->", &[S, S], F, |_, args| {
        two(args, |a: &SparseVector, b: &SparseVector| sum(a, b, |x, y| (x - y) * (x - y)).map(f64::sqrt))
    }),
    operator("l1_distance", "<+>", &[S, S], F, |_, args| {
        two(args, |a: &SparseVector, b: &SparseVector| sum(a, b, |x, y| (x - y).abs()))
    }),
    operator("cosine_distance", "<=>", &[S, S], F, |_, args| {
        two(args, |a: &SparseVector, b: &SparseVector| cosine_distance(a, b))
    }),
    function("inner_product", &[S, S], F, |_, args| two(args, |a: &SparseVector, b: &SparseVector| dot(a, b))),
    operator("sparsevec_negative_inner_product", "<#>", &[S, S], F, |_, args| {
        two(args, |a: &SparseVector, b: &SparseVector| dot(a, b).map(|product| -product))
    }),
    function("l2_norm", &[S], F, |_, args| one(args, |vector: &SparseVector| length(vector))),
    function("l2_normalize", &[S], S, |_, args| one(args, |vector: &SparseVector| normalize(vector))),
];

/// The sum of a term over the dimensions in which either has a number.
fn sum(a: &SparseVector, b: &SparseVector, term: fn(f32, f32) -> f32) -> SqlResult<f64> {
    check_dimensions("sparsevec", a.dimensions(), b.dimensions())?;
    let (mut a, mut b, mut total) = (a.elements().iter().peekable(), b.elements().iter().peekable(), 0.0_f32);
    loop {
        let order = match (a.peek(), b.peek()) {
            (None, None) => return Ok(total.into()),
            (Some(x), Some(y)) => x.0.cmp(&y.0),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
        };
        let [x, y] =
            [a.next_if(|_| order.is_le()), b.next_if(|_| order.is_ge())].map(|own| own.map_or(0.0, |own| own.1));
        total += term(x, y);
    }
}

fn dot(a: &SparseVector, b: &SparseVector) -> SqlResult<f64> {
    sum(a, b, |x, y| x * y)
}

fn cosine_distance(a: &SparseVector, b: &SparseVector) -> SqlResult<f64> {
    Ok(cosine_of_products(dot(a, b)?, dot(a, a)? * dot(b, b)?))
}

fn length(vector: &SparseVector) -> f64 {
    norm(vector.elements().iter().map(|(_, number)| number))
}

fn normalize(vector: &SparseVector) -> SqlResult<SparseVector> {
    let length = length(vector);
    let scaled = vector.elements().iter().map(|(at, number)| (i64::from(*at), (f64::from(*number) / length) as f32));
    SparseVector::new(vector.dimensions() as i64, scaled)
}
