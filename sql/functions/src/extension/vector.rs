//! Functions, operators and aggregates of vector. Sums of products are in single precision, as pgvector has them.

use std::{cmp::Ordering, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Extended, Oid, extended::Vector};

use crate::{
    Accumulator, Aggregate, Function,
    aggregate::aggregate,
    compare::{answer, order, six},
    table::{function, operator},
    value::{one, three, two},
};

const V: Oid = Oid::VECTOR;
const F: Oid = Oid::FLOAT8;
/// double precision[]
const DOUBLES: Oid = Oid(1022);

pub(super) static COMPARISONS: &[[Function; 6]] =
    &[six!([V, V], order; "vector_eq", "vector_ne", "vector_lt", "vector_le", "vector_gt", "vector_ge")];

pub(super) static FUNCTIONS: &[Function] = &[
    operator("l2_distance", "<->", &[V, V], F, |_, args| {
        two(args, |a: &Vector, b: &Vector| sum(a, b, |x, y| (x - y) * (x - y)).map(f64::sqrt))
    }),
    operator("l1_distance", "<+>", &[V, V], F, |_, args| {
        two(args, |a: &Vector, b: &Vector| sum(a, b, |x, y| (x - y).abs()))
    }),
    operator("cosine_distance", "<=>", &[V, V], F, |_, args| two(args, cosine_distance)),
    function("inner_product", &[V, V], F, |_, args| two(args, inner_product)),
    operator("vector_negative_inner_product", "<#>", &[V, V], F, |_, args| {
        two(args, |a: &Vector, b: &Vector| inner_product(a, b).map(|product| -product))
    }),
    operator("vector_add", "+", &[V, V], V, |_, args| two(args, |a: &Vector, b: &Vector| each(a, b, |x, y| x + y))),
    operator("vector_sub", "-", &[V, V], V, |_, args| two(args, |a: &Vector, b: &Vector| each(a, b, |x, y| x - y))),
    operator("vector_mul", "*", &[V, V], V, |_, args| two(args, multiply)),
    operator("vector_concat", "||", &[V, V], V, |_, args| {
        two(args, |a: &Vector, b: &Vector| Vector::new([a.numbers(), b.numbers()].concat()))
    }),
    function("vector_dims", &[V], Oid::INT4, |_, args| one(args, |vector: &Vector| vector.numbers().len() as i32)),
    function("vector_norm", &[V], F, |_, args| one(args, norm)),
    function("l2_normalize", &[V], V, |_, args| one(args, normalize)),
    function("subvector", &[V, Oid::INT4, Oid::INT4], V, |_, args| three(args, part)),
];

fn pairs<'v>(a: &'v Vector, b: &'v Vector) -> SqlResult<impl Iterator<Item = (f32, f32)> + 'v> {
    let (a, b) = (a.numbers(), b.numbers());
    check_dimensions(a.len(), b.len())?;
    Ok(a.iter().copied().zip(b.iter().copied()))
}

fn check_dimensions(one: usize, other: usize) -> SqlResult<()> {
    if one == other {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DataException, format!("different vector dimensions {one} and {other}")))
}

fn sum(a: &Vector, b: &Vector, term: impl Fn(f32, f32) -> f32) -> SqlResult<f64> {
    Ok(pairs(a, b)?.fold(0.0, |sum, (x, y)| sum + term(x, y)).into())
}

fn inner_product(a: &Vector, b: &Vector) -> SqlResult<f64> {
    sum(a, b, |x, y| x * y)
}

/// NaN if either is zero.
fn cosine_distance(a: &Vector, b: &Vector) -> SqlResult<f64> {
    let similarity = inner_product(a, b)? / (inner_product(a, a)? * inner_product(b, b)?).sqrt();
    Ok(1.0 - similarity.clamp(-1.0, 1.0))
}

fn out_of_range(how: &str) -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, format!("value out of range: {how}"))
}

/// A vector of computed numbers, whose only fault can be that one is infinite.
fn computed(numbers: impl Iterator<Item = f32>) -> SqlResult<Vector> {
    Vector::new(numbers).map_err(|_| out_of_range("overflow"))
}

fn each(a: &Vector, b: &Vector, combine: impl Fn(f32, f32) -> f32) -> SqlResult<Vector> {
    computed(pairs(a, b)?.map(|(x, y)| combine(x, y)))
}

fn multiply(a: &Vector, b: &Vector) -> SqlResult<Vector> {
    if pairs(a, b)?.any(|(x, y)| x * y == 0.0 && x != 0.0 && y != 0.0) {
        return Err(out_of_range("underflow"));
    }
    each(a, b, |x, y| x * y)
}

fn norm(vector: &Vector) -> f64 {
    vector.numbers().iter().map(|number| f64::from(*number).powi(2)).sum::<f64>().sqrt()
}

fn normalize(vector: &Vector) -> SqlResult<Vector> {
    let norm = norm(vector);
    computed(vector.numbers().iter().map(|number| if norm > 0.0 { (f64::from(*number) / norm) as f32 } else { 0.0 }))
}

/// Counts from 1, as `substring` does.
fn part(vector: &Vector, from: i32, count: i32) -> SqlResult<Vector> {
    let wanted = i64::from(from)..i64::from(from) + i64::from(count);
    Vector::new(vector.numbers().iter().zip(1..).filter(|(_, at)| wanted.contains(at)).map(|(number, _)| *number))
}

/// The cast from an array of numbers.
pub(crate) fn from_array(array: &ArrayValue) -> SqlResult<Vector> {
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
    Vector::new(array.values.iter().map(number).collect::<SqlResult<Vec<_>>>()?)
}

/// The cast to `real[]`.
pub(crate) fn to_array(vector: &Vector) -> Datum {
    array(Oid::FLOAT4, vector.numbers().iter().copied().map(Datum::Float4).collect())
}

fn array(element: Oid, values: Vec<Datum>) -> Datum {
    Datum::Array(Arc::new(ArrayValue { element, dims: vec![(values.len() as i32, 1)], values }))
}

pub(super) static AGGREGATES: &[Aggregate] = &[
    aggregate("sum", &[V], V, &[DOUBLES, Oid::INT8], |_| Box::<Sums>::default()),
    aggregate("avg", &[V], V, &[DOUBLES, Oid::INT8], |_| Box::new(Sums { averages: true, ..Sums::default() })),
];

#[derive(Debug, Default)]
struct Sums {
    sums: Vec<f64>,
    count: i64,
    averages: bool,
}

impl Sums {
    fn add(&mut self, numbers: impl ExactSizeIterator<Item = f64>, count: i64) -> SqlResult<()> {
        if self.count == 0 {
            self.sums = vec![0.0; numbers.len()];
        }
        check_dimensions(self.sums.len(), numbers.len())?;
        self.sums.iter_mut().zip(numbers).for_each(|(sum, number)| *sum += number);
        self.count += count;
        Ok(())
    }
}

impl Accumulator for Sums {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        let [Datum::Extended(Extended::Vector(vector))] = args else { return Ok(()) };
        self.add(vector.numbers().iter().copied().map(f64::from), 1)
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
        Ok(Datum::Extended(computed(self.sums.iter().map(|sum| (sum / divisor) as f32))?.into()))
    }
}
