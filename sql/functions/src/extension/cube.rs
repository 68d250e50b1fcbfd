//! Functions and operators of cube, and of earthdistance, whose places are cubes of three dimensions.

use std::{cmp::Ordering, f64::consts::PI};

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    ArrayValue, Datum, Oid,
    extended::{Cube, Point},
};

use crate::{
    Function,
    compare::{answer, order, six},
    table::{function, operator},
    value::{one, three, two},
};

const C: Oid = Oid::CUBE;
const F: Oid = Oid::FLOAT8;
const I: Oid = Oid::INT4;
const B: Oid = Oid::BOOL;
const DOUBLES: Oid = Oid(1022);
const INTEGERS: Oid = Oid(1007);

/// The radius of the earth, as the extension has it for cubes and for points.
const METRES: f64 = 6_378_168.0;
const MILES: f64 = 3_958.747_716;

pub(super) static COMPARISONS: &[[Function; 6]] =
    &[six!([C, C], order; "cube_eq", "cube_ne", "cube_lt", "cube_le", "cube_gt", "cube_ge")];

pub(super) static FUNCTIONS: &[Function] = &[
    function("cube", &[F], C, |_, args| one(args, |x: f64| Cube::new([[x, x]]))),
    function("cube", &[F, F], C, |_, args| two(args, |a: f64, b: f64| Cube::new([[a, b]]))),
    function("cube", &[DOUBLES], C, |_, args| one(args, |point: &ArrayValue| of_corners(point, point))),
    function("cube", &[DOUBLES, DOUBLES], C, |_, args| two(args, of_corners)),
    function("cube", &[C, F], C, |_, args| two(args, |cube: &Cube, x: f64| extend(cube, x, x))),
    function("cube", &[C, F, F], C, |_, args| three(args, extend)),
    function("cube_dim", &[C], I, |_, args| one(args, |cube: &Cube| cube.sides().len() as i32)),
    function("cube_is_point", &[C], B, |_, args| one(args, Cube::is_point)),
    function("cube_size", &[C], F, |_, args| {
        one(args, |cube: &Cube| cube.sides().iter().map(|[a, b]| (a - b).abs()).reduce(|a, b| a * b).unwrap_or(0.0))
    }),
    function("cube_ll_coord", &[C, I], F, |_, args| two(args, |cube: &Cube, at: i32| cube.extent(index(at))[0])),
    function("cube_ur_coord", &[C, I], F, |_, args| two(args, |cube: &Cube, at: i32| cube.extent(index(at))[1])),
    function("cube_subset", &[C, INTEGERS], C, |_, args| two(args, subset)),
    function("cube_enlarge", &[C, F, I], C, |_, args| three(args, enlarge)),
    function("cube_union", &[C, C], C, |_, args| {
        two(args, |a: &Cube, b: &Cube| Cube::new(extents(a, b).map(|(a, b)| [a[0].min(b[0]), a[1].max(b[1])])))
    }),
    function("cube_inter", &[C, C], C, |_, args| {
        two(args, |a: &Cube, b: &Cube| Cube::new(extents(a, b).map(|(a, b)| [a[0].max(b[0]), a[1].min(b[1])])))
    }),
    operator("cube_contains", "@>", &[C, C], B, |_, args| two(args, contains)),
    operator("cube_contained", "<@", &[C, C], B, |_, args| two(args, |a: &Cube, b: &Cube| contains(b, a))),
    operator("cube_overlap", "&&", &[C, C], B, |_, args| {
        two(args, |a: &Cube, b: &Cube| gaps(a, b).all(|gap| gap == 0.0))
    }),
    operator("cube_distance", "<->", &[C, C], F, |_, args| two(args, distance)),
    operator("distance_taxicab", "<#>", &[C, C], F, |_, args| two(args, |a: &Cube, b: &Cube| gaps(a, b).sum::<f64>())),
    operator("distance_chebyshev", "<=>", &[C, C], F, |_, args| {
        two(args, |a: &Cube, b: &Cube| gaps(a, b).fold(0.0, f64::max))
    }),
    operator("cube_coord", "->", &[C, I], F, |_, args| two(args, coordinate)),
    operator("cube_coord_llur", "~>", &[C, I], F, |_, args| two(args, bound)),
];

pub(super) static EARTH: &[Function] = &[
    function("earth", &[], F, |_, _| Ok(Datum::Float8(METRES))),
    function("sec_to_gc", &[F], F, |_, args| one(args, arc_of_chord)),
    function("gc_to_sec", &[F], F, |_, args| one(args, chord_of_arc)),
    function("ll_to_earth", &[F, F], C, |_, args| two(args, place)),
    function("latitude", &[C], F, |_, args| {
        one(args, |at: &Cube| degrees((at.extent(2)[0] / METRES).clamp(-1.0, 1.0).asin()))
    }),
    function("longitude", &[C], F, |_, args| one(args, |at: &Cube| degrees(at.extent(1)[0].atan2(at.extent(0)[0])))),
    function("earth_distance", &[C, C], F, |_, args| two(args, |a: &Cube, b: &Cube| arc_of_chord(distance(a, b)))),
    function("earth_box", &[C, F], C, |_, args| two(args, |at: &Cube, arc: f64| enlarge(at, chord_of_arc(arc), 3))),
    operator("geo_distance", "<@>", &[Oid::POINT; 2], F, |_, args| two(args, haversine)),
];

fn bad_element(message: &str) -> SqlError {
    SqlError::new(SqlState::ArraySubscriptError, message)
}

/// Of a position that counts from 1; beyond every cube if it is lower.
fn index(position: i32) -> usize {
    usize::try_from(i64::from(position) - 1).unwrap_or(usize::MAX)
}

fn of_corners(first: &ArrayValue, second: &ArrayValue) -> SqlResult<Cube> {
    if first.values.len() != second.values.len() {
        return Err(bad_element("UR and LL arrays must be of same length"));
    }
    let sides = first.values.iter().zip(&second.values).map(|pair| match pair {
        (Datum::Float8(a), Datum::Float8(b)) => Ok([*a, *b]),
        _ => Err(bad_element("cannot work with arrays containing NULLs")),
    });
    Cube::new(sides.collect::<SqlResult<Vec<_>>>()?)
}

fn extend(cube: &Cube, a: f64, b: f64) -> SqlResult<Cube> {
    Cube::new(cube.sides().iter().copied().chain([[a, b]]))
}

fn subset(cube: &Cube, positions: &ArrayValue) -> SqlResult<Cube> {
    let side = |at: &Datum| if let Datum::Int4(at) = at { cube.sides().get(index(*at)).copied() } else { None };
    Cube::new(
        positions
            .values
            .iter()
            .map(side)
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| bad_element("Index out of bounds"))?,
    )
}

/// A side that shrinks past nothing becomes its middle.
fn enlarge(cube: &Cube, radius: f64, dimensions: i32) -> SqlResult<Cube> {
    let least = if radius > 0.0 { usize::try_from(dimensions).unwrap_or(0).min(Cube::DIMENSIONS_MAX) } else { 0 };
    let moved =
        (0..cube.sides().len().max(least)).map(|at| cube.extent(at)).map(|[low, high]| [low - radius, high + radius]);
    Cube::new(moved.map(|[low, high]| if low > high { [low.midpoint(high); 2] } else { [low, high] }))
}

fn extents(a: &Cube, b: &Cube) -> impl Iterator<Item = ([f64; 2], [f64; 2])> {
    (0..a.sides().len().max(b.sides().len())).map(|at| (a.extent(at), b.extent(at)))
}

fn contains(outer: &Cube, inner: &Cube) -> bool {
    extents(outer, inner).take(inner.sides().len()).all(|(outer, inner)| outer[0] <= inner[0] && inner[1] <= outer[1])
}

fn gaps(a: &Cube, b: &Cube) -> impl Iterator<Item = f64> {
    extents(a, b).map(|(a, b)| (a[0] - b[1]).max(b[0] - a[1]).max(0.0))
}

fn distance(a: &Cube, b: &Cube) -> f64 {
    gaps(a, b).fold(0.0, |sum, gap| sum + gap * gap).sqrt()
}

/// Counts through the first corner and then the second.
fn coordinate(cube: &Cube, position: i32) -> SqlResult<f64> {
    let mut all = (0..2).flat_map(|corner| cube.sides().iter().map(move |side| side[corner]));
    all.nth(index(position)).ok_or_else(|| bad_element(&format!("cube index {position} is out of bounds")))
}

/// Counts the lower and upper bound of each dimension in turn. A negative position negates.
fn bound(cube: &Cube, position: i32) -> SqlResult<f64> {
    let at = (position.unsigned_abs() as usize)
        .checked_sub(1)
        .ok_or_else(|| bad_element("zero cube index is not defined"))?;
    Ok(cube.extent(at / 2)[at % 2] * f64::from(position.signum()))
}

/// Divides, to round as SQL's `degrees` does.
fn degrees(radians: f64) -> f64 {
    radians / 1_f64.to_radians()
}

fn arc_of_chord(chord: f64) -> f64 {
    2.0 * METRES * (chord / (2.0 * METRES)).clamp(0.0, 1.0).asin()
}

fn chord_of_arc(arc: f64) -> f64 {
    2.0 * METRES * (arc / (2.0 * METRES)).clamp(0.0, PI / 2.0).sin()
}

fn place(latitude: f64, longitude: f64) -> SqlResult<Cube> {
    let (north, east) = (latitude.to_radians(), longitude.to_radians());
    Cube::new(
        [METRES * north.cos() * east.cos(), METRES * north.cos() * east.sin(), METRES * north.sin()].map(|x| [x, x]),
    )
}

/// Miles between points of longitude and latitude.
fn haversine(a: Point, b: Point) -> f64 {
    let half = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let sine = (half(a.y - b.y) + a.y.to_radians().cos() * b.y.to_radians().cos() * half(a.x - b.x)).sqrt();
    2.0 * MILES * sine.min(1.0).asin()
}
