//! Functions, operators and aggregates of vector and halfvec. Sums of products are in single precision, as pgvector has them.

use std::{borrow::Cow, cmp::Ordering, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid, SqlType,
    extended::{BitString, DenseVector, HalfVector, SparseVector, Vector},
};
use vectors::kernels;

use crate::{
    Accumulator, Aggregate, Function,
    aggregate::aggregate,
    compare::{answer, order, six},
    table::{function, operator},
    value::{one, three, two},
};

const V: Oid = Oid::VECTOR;
const H: Oid = Oid::HALFVEC;
const S: Oid = Oid::SPARSEVEC;
const F: Oid = Oid::FLOAT8;
/// double precision[]
const DOUBLES: Oid = Oid(1022);

pub(super) static COMPARISONS: &[[Function; 6]] = &[
    six!([V, V], order; "vector_eq", "vector_ne", "vector_lt", "vector_le", "vector_gt", "vector_ge"),
    six!([H, H], order; "halfvec_eq", "halfvec_ne", "halfvec_lt", "halfvec_le", "halfvec_gt", "halfvec_ge"),
    six!([S, S], order; "sparsevec_eq", "sparsevec_ne", "sparsevec_lt", "sparsevec_le", "sparsevec_gt", "sparsevec_ge"),
];

macro_rules! functions_of {
    ($oid:ident, $type:ty, $name:literal, $norm:literal) => {
        &[
            operator("l2_distance", "<->", &[$oid, $oid], F, |_, args| {
                two(args, |a: &$type, b: &$type| sum(a, b, kernels::squared_l2).map(f64::sqrt))
            }),
            operator("l1_distance", "<+>", &[$oid, $oid], F, |_, args| {
                two(args, |a: &$type, b: &$type| sum(a, b, kernels::l1))
            }),
            operator("cosine_distance", "<=>", &[$oid, $oid], F, |_, args| {
                two(args, |a: &$type, b: &$type| cosine_distance(a, b))
            }),
            function("inner_product", &[$oid, $oid], F, |_, args| {
                two(args, |a: &$type, b: &$type| sum(a, b, kernels::dot))
            }),
            operator(concat!($name, "_negative_inner_product"), "<#>", &[$oid, $oid], F, |_, args| {
                two(args, |a: &$type, b: &$type| sum(a, b, kernels::dot).map(|product| -product))
            }),
            operator(concat!($name, "_add"), "+", &[$oid, $oid], $oid, |_, args| {
                two(args, |a: &$type, b: &$type| each(a, b, |x, y| x + y))
            }),
            operator(concat!($name, "_sub"), "-", &[$oid, $oid], $oid, |_, args| {
                two(args, |a: &$type, b: &$type| each(a, b, |x, y| x - y))
            }),
            operator(concat!($name, "_mul"), "*", &[$oid, $oid], $oid, |_, args| {
                two(args, |a: &$type, b: &$type| multiply(a, b))
            }),
            operator(concat!($name, "_concat"), "||", &[$oid, $oid], $oid, |_, args| {
                two(args, |a: &$type, b: &$type| <$type>::new([a.numbers(), b.numbers()].concat()))
            }),
            function("vector_dims", &[$oid], Oid::INT4, |_, args| {
                one(args, |vector: &$type| vector.numbers().len() as i32)
            }),
            function($norm, &[$oid], F, |_, args| one(args, |vector: &$type| norm(vector.numbers()))),
            function("l2_normalize", &[$oid], $oid, |_, args| one(args, |vector: &$type| normalize(vector))),
            function("subvector", &[$oid, Oid::INT4, Oid::INT4], $oid, |_, args| {
                three(args, |vector: &$type, from: i32, count: i32| part(vector, from, count))
            }),
        ]
    };
}

pub(super) static FUNCTIONS: &[Function] = functions_of!(V, Vector, "vector", "vector_norm");
pub(super) static HALF_FUNCTIONS: &[Function] = functions_of!(H, HalfVector, "halfvec", "l2_norm");

pub(super) static BIT_FUNCTIONS: &[Function] = &[
    function("binary_quantize", &[V], Oid::BIT, |_, args| one(args, |vector: &Vector| signs(vector.numbers()))),
    function("binary_quantize", &[H], Oid::BIT, |_, args| one(args, |vector: &HalfVector| signs(vector.numbers()))),
    operator("hamming_distance", "<~>", &[Oid::BIT, Oid::BIT], F, |_, args| {
        two(args, |a: &BitString, b: &BitString| count_ones(a, b, |x, y| x ^ y))
    }),
    operator("jaccard_distance", "<%>", &[Oid::BIT, Oid::BIT], F, |_, args| {
        two(args, |a: &BitString, b: &BitString| jaccard_distance(a, b))
    }),
];

/// A bit for each number, which is set if that is positive.
fn signs(numbers: &[f32]) -> SqlResult<BitString> {
    let byte = |eight: &[f32]| eight.iter().zip((0..8).rev()).map(|(number, at)| u8::from(*number > 0.0) << at).sum();
    BitString::new(numbers.len(), numbers.chunks(8).map(byte))
}

fn count_ones(a: &BitString, b: &BitString, combine: fn(u8, u8) -> u8) -> SqlResult<f64> {
    if a.len() != b.len() {
        let message = format!("different bit lengths {} and {}", a.len(), b.len());
        return Err(SqlError::new(SqlState::DataException, message));
    }
    Ok(a.bytes().iter().zip(b.bytes()).map(|(x, y)| u64::from(combine(*x, *y).count_ones())).sum::<u64>() as f64)
}

/// 1 if neither has a bit set.
fn jaccard_distance(a: &BitString, b: &BitString) -> SqlResult<f64> {
    Ok(1.0 - count_ones(a, b, |x, y| x & y)? / count_ones(a, b, |x, y| x | y)?.max(1.0))
}

/// Leaves out the overloads for sparsevec, and then those for halfvec, unless an argument is one. So untyped arguments mean
/// vector and are not ambiguous.
pub(crate) fn prefer_vector(
    mut named: Cow<'static, [&'static Function]>,
    args: &[SqlType],
) -> Cow<'static, [&'static Function]> {
    for (rarer, usual) in [(S, H), (H, V)] {
        if let Cow::Owned(all) = &mut named
            && args.iter().all(|arg| arg.oid != rarer)
            && all.iter().any(|function| function.args.contains(&usual))
        {
            all.retain(|function| !function.args.contains(&rarer));
        }
    }
    named
}

pub(super) fn check_dimensions(name: &str, one: usize, other: usize) -> SqlResult<()> {
    if one == other {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DataException, format!("different {name} dimensions {one} and {other}")))
}

fn pairs<const HALF: bool>(
    a: &DenseVector<HALF>,
    b: &DenseVector<HALF>,
) -> SqlResult<impl Iterator<Item = (f32, f32)>> {
    check_dimensions(DenseVector::<HALF>::NAME, a.numbers().len(), b.numbers().len())?;
    Ok(a.numbers().iter().copied().zip(b.numbers().iter().copied()))
}

fn sum<const HALF: bool>(
    a: &DenseVector<HALF>,
    b: &DenseVector<HALF>,
    kernel: fn(&[f32], &[f32]) -> f32,
) -> SqlResult<f64> {
    check_dimensions(DenseVector::<HALF>::NAME, a.numbers().len(), b.numbers().len())?;
    Ok(kernel(a.numbers(), b.numbers()).into())
}

fn cosine_distance<const HALF: bool>(a: &DenseVector<HALF>, b: &DenseVector<HALF>) -> SqlResult<f64> {
    Ok(cosine_of_products(sum(a, b, kernels::dot)?, sum(a, a, kernels::dot)? * sum(b, b, kernels::dot)?))
}

/// The cosine distance from the inner product and the product of the squared lengths. NaN if either vector is zero.
pub(super) fn cosine_of_products(inner: f64, of_squares: f64) -> f64 {
    1.0 - (inner / of_squares.sqrt()).clamp(-1.0, 1.0)
}

fn out_of_range(how: &str) -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, format!("value out of range: {how}"))
}

/// A vector of computed numbers, whose only fault can be that one is too large.
fn computed<const HALF: bool>(numbers: impl Iterator<Item = f32>) -> SqlResult<DenseVector<HALF>> {
    DenseVector::new(numbers).map_err(|_| out_of_range("overflow"))
}

fn each<const HALF: bool>(
    a: &DenseVector<HALF>,
    b: &DenseVector<HALF>,
    combine: impl Fn(f32, f32) -> f32,
) -> SqlResult<DenseVector<HALF>> {
    computed(pairs(a, b)?.map(|(x, y)| combine(x, y)))
}

fn multiply<const HALF: bool>(a: &DenseVector<HALF>, b: &DenseVector<HALF>) -> SqlResult<DenseVector<HALF>> {
    if pairs(a, b)?.any(|(x, y)| DenseVector::<HALF>::rounded(x * y) == 0.0 && x != 0.0 && y != 0.0) {
        return Err(out_of_range("underflow"));
    }
    each(a, b, |x, y| x * y)
}

pub(super) fn norm<'n>(numbers: impl IntoIterator<Item = &'n f32>) -> f64 {
    numbers.into_iter().fold(0.0, |sum, number| sum + f64::from(*number).powi(2)).sqrt()
}

fn normalize<const HALF: bool>(vector: &DenseVector<HALF>) -> SqlResult<DenseVector<HALF>> {
    let norm = norm(vector.numbers());
    computed(vector.numbers().iter().map(|number| if norm > 0.0 { (f64::from(*number) / norm) as f32 } else { 0.0 }))
}

/// Counts from 1, as `substring` does.
fn part<const HALF: bool>(vector: &DenseVector<HALF>, from: i32, count: i32) -> SqlResult<DenseVector<HALF>> {
    let wanted = i64::from(from)..i64::from(from) + i64::from(count);
    DenseVector::new(vector.numbers().iter().zip(1..).filter(|(_, at)| wanted.contains(at)).map(|(number, _)| *number))
}

/// A value of vector, halfvec or sparsevec.
pub(crate) fn of_type(oid: Oid, numbers: impl IntoIterator<Item = f32>) -> SqlResult<Datum> {
    Ok(Datum::Extended(match oid {
        H => HalfVector::new(numbers)?.into(),
        S => SparseVector::of_dense(numbers)?.into(),
        _ => Vector::new(numbers)?.into(),
    }))
}

/// For the casts from arrays.
pub(crate) fn numbers_of(array: &ArrayValue) -> SqlResult<Vec<f32>> {
    if array.dims.len() > 1 {
        return Err(SqlError::new(SqlState::DataException, "array must be 1-D"));
    }
    let number = |value: &Datum| match value {
        Datum::Int4(number) => Ok(*number as f32),
        Datum::Float4(number) => Ok(*number),
        Datum::Float8(number) => Ok(*number as f32),
        Datum::Numeric(number) => Ok(number.to_f64() as f32),
        _ => Err(SqlError::new(SqlState::NullValueNotAllowed, "array must not contain nulls")),
    };
    array.values.iter().map(number).collect()
}

/// The cast to `real[]`.
pub(crate) fn to_array(numbers: &[f32]) -> Datum {
    array(Oid::FLOAT4, numbers.iter().copied().map(Datum::Float4).collect())
}

fn array(element: Oid, values: Vec<Datum>) -> Datum {
    Datum::Array(Arc::new(ArrayValue { element, dims: vec![(values.len() as i32, 1)], values }))
}

pub(super) static AGGREGATES: &[Aggregate] = &[
    aggregate("sum", &[V], V, &[DOUBLES, Oid::INT8], |_| Box::<Sums<false>>::default()),
    aggregate("sum", &[H], H, &[DOUBLES, Oid::INT8], |_| Box::<Sums<true>>::default()),
    aggregate("avg", &[V], V, &[DOUBLES, Oid::INT8], |_| Box::new(Sums::<false> { averages: true, ..Sums::default() })),
    aggregate("avg", &[H], H, &[DOUBLES, Oid::INT8], |_| Box::new(Sums::<true> { averages: true, ..Sums::default() })),
];

#[derive(Debug, Default)]
struct Sums<const HALF: bool> {
    sums: Vec<f64>,
    count: i64,
    averages: bool,
}

impl<const HALF: bool> Sums<HALF> {
    fn add(&mut self, numbers: impl ExactSizeIterator<Item = f64>, count: i64) -> SqlResult<()> {
        if self.count == 0 {
            self.sums = vec![0.0; numbers.len()];
        }
        check_dimensions(DenseVector::<HALF>::NAME, self.sums.len(), numbers.len())?;
        self.sums.iter_mut().zip(numbers).for_each(|(sum, number)| *sum += number);
        self.count += count;
        Ok(())
    }
}

impl<const HALF: bool> Accumulator for Sums<HALF> {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        let Some(numbers) = args.first().and_then(Datum::as_vector) else { return Ok(()) };
        self.add(numbers.iter().copied().map(f64::from), 1)
    }

    fn state(&self) -> SqlResult<Vec<Datum>> {
        let sums = (self.count > 0).then(|| array(F, self.sums.iter().copied().map(Datum::Float8).collect()));
        Ok(vec![sums.unwrap_or(Datum::Null), Datum::Int8(self.count)])
    }

    fn merge(&mut self, state: &[Datum]) -> SqlResult<()> {
        let [Datum::Array(sums), Datum::Int8(count)] = state else { return Ok(()) };
        self.add(sums.values.iter().map(|sum| if let Datum::Float8(sum) = sum { *sum } else { f64::NAN }), *count)
    }

    fn finish(&self) -> SqlResult<Datum> {
        if self.count == 0 {
            return Ok(Datum::Null);
        }
        let divisor = if self.averages { self.count as f64 } else { 1.0 };
        of_type(DenseVector::<HALF>::OID, self.sums.iter().map(|sum| (sum / divisor) as f32))
            .map_err(|_| out_of_range("overflow"))
    }
}
