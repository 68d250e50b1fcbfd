//! ts_rank and ts_rank_cd.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    extended::Variant,
    textsearch::{TsQuery, TsVector, WEIGHTS, cover_rank, rank, weights},
};

use super::{Q, V};
use crate::{Function, table::function, value::mismatch};

const F: Oid = Oid::FLOAT4;
const FLOATS: Oid = Oid(1021);

/// Weights as an argument gives them.
fn given(array: &ArrayValue) -> SqlResult<[f32; 4]> {
    if array.dims.len() != 1 {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "array of weight must be one-dimensional"));
    }
    let float = |value: &Datum| match value {
        Datum::Float4(value) => Ok(*value),
        _ => Err(SqlError::new(SqlState::NullValueNotAllowed, "array of weight must not contain nulls")),
    };
    if array.values.len() < WEIGHTS.len() {
        return weights(&[]);
    }
    weights(&array.values.iter().map(float).collect::<SqlResult<Vec<f32>>>()?)
}

type Rank = fn(&[f32; 4], &TsVector, &TsQuery, i32) -> f32;

/// Weights, vector, query, normalization; the first and the last may be missing.
fn call(args: &[Datum], rank: Rank) -> SqlResult<Datum> {
    let (weights, rest) = match args {
        [Datum::Array(array), rest @ ..] => (given(array)?, rest),
        _ => (WEIGHTS, args),
    };
    let (vector, query, normalize) = match rest {
        [Datum::Extended(vector), Datum::Extended(query)] => (vector, query, 0),
        [Datum::Extended(vector), Datum::Extended(query), Datum::Int4(normalize)] => (vector, query, *normalize),
        _ => return Err(mismatch(args)),
    };
    let (Some(vector), Some(query)) = (TsVector::of(vector), TsQuery::of(query)) else { return Err(mismatch(args)) };
    Ok(Datum::Float4(rank(&weights, vector, query, normalize)))
}

macro_rules! ranks {
    ($($name:literal $rank:ident;)*) => { &[$(
        function($name, &[V, Q], F, |_, args| call(args, $rank)),
        function($name, &[V, Q, Oid::INT4], F, |_, args| call(args, $rank)),
        function($name, &[FLOATS, V, Q], F, |_, args| call(args, $rank)),
        function($name, &[FLOATS, V, Q, Oid::INT4], F, |_, args| call(args, $rank)),
    )*] };
}

/// How well a document matches.
pub(crate) static RANKS: &[Function] = ranks! {
    "ts_rank" rank;
    "ts_rank_cd" cover_rank;
};
