//! How far shapes are from each other, and where they are nearest.

use types::extended::{Circle, Line, Path, Point, Polygon, Rectangle, Segment, is_inside};

use super::{BOX, CIRCLE, F, LINE, LSEG, PATH, POINT, POLYGON, finite};
use crate::{Function, table::operator, value::two};

fn to_path(point: Point, path: &Path) -> f64 {
    let distances = path.segments().map(|part| part.nearest(&point).1);
    distances.reduce(|a, b| if b < a { b } else { a }).unwrap_or(0.0)
}

fn to_polygon(point: Point, polygon: &Polygon) -> f64 {
    if is_inside(&point, &polygon.0) {
        return 0.0;
    }
    polygon.sides().map(|side| side.nearest(&point).1).reduce(|a, b| if b < a { b } else { a }).unwrap_or(0.0)
}

/// What is left behind a radius.
fn beyond(distance: f64, radius: f64) -> f64 {
    let left = distance - radius;
    if left < 0.0 { 0.0 } else { left }
}

fn between_paths(a: &Path, b: &Path) -> Option<f64> {
    let pairs = a.segments().flat_map(|part| b.segments().map(move |other| part.nearest_to(&other).1));
    pairs.reduce(|a, b| if b < a { b } else { a })
}

fn between_polygons(a: &Polygon, b: &Polygon) -> f64 {
    if a.overlaps(b) {
        return 0.0;
    }
    let pairs = a.sides().flat_map(|side| b.sides().map(move |other| side.nearest_to(&other).1));
    pairs.reduce(|a, b| if b < a { b } else { a }).unwrap_or(0.0)
}

macro_rules! distances {
    ($($name:literal $left:ident $right:ident ($a:ident: $x:ty, $b:ident: $y:ty) $distance:expr;)*) => { &[$(
        operator($name, "<->", &[$left, $right], F, |_, args| {
            finite(args, two(args, |$a: $x, $b: $y| $distance))
        }),
    )*] };
}

/// `<->`
pub(crate) static DISTANCES: &[Function] = distances! {
    "point_distance" POINT POINT (a: Point, b: Point) a.distance(&b);
    "dist_ps" POINT LSEG (a: Point, b: &Segment) b.nearest(&a).1;
    "dist_sp" LSEG POINT (a: &Segment, b: Point) a.nearest(&b).1;
    "dist_pl" POINT LINE (a: Point, b: &Line) b.nearest(&a).1;
    "dist_lp" LINE POINT (a: &Line, b: Point) a.nearest(&b).1;
    "dist_pb" POINT BOX (a: Point, b: &Rectangle) b.nearest(&a).1;
    "dist_bp" BOX POINT (a: &Rectangle, b: Point) a.nearest(&b).1;
    "dist_ppath" POINT PATH (a: Point, b: &Path) to_path(a, b);
    "dist_pathp" PATH POINT (a: &Path, b: Point) to_path(b, a);
    "dist_ppoly" POINT POLYGON (a: Point, b: &Polygon) to_polygon(a, b);
    "dist_polyp" POLYGON POINT (a: &Polygon, b: Point) to_polygon(b, a);
    "dist_pc" POINT CIRCLE (a: Point, b: &Circle) beyond(a.distance(&b.center), b.radius);
    "dist_cpoint" CIRCLE POINT (a: &Circle, b: Point) beyond(b.distance(&a.center), a.radius);
    "dist_cpoly" CIRCLE POLYGON (a: &Circle, b: &Polygon) beyond(to_polygon(a.center, b), a.radius);
    "dist_polyc" POLYGON CIRCLE (a: &Polygon, b: &Circle) beyond(to_polygon(b.center, a), b.radius);
    "circle_distance" CIRCLE CIRCLE (a: &Circle, b: &Circle) beyond(a.center.distance(&b.center), a.radius + b.radius);
    "lseg_distance" LSEG LSEG (a: &Segment, b: &Segment) a.nearest_to(b).1;
    "dist_sl" LSEG LINE (a: &Segment, b: &Line) a.nearest_to_line(b).1;
    "dist_ls" LINE LSEG (a: &Line, b: &Segment) b.nearest_to_line(a).1;
    "dist_sb" LSEG BOX (a: &Segment, b: &Rectangle) b.nearest_to(a).1;
    "dist_bs" BOX LSEG (a: &Rectangle, b: &Segment) a.nearest_to(b).1;
    "line_distance" LINE LINE (a: &Line, b: &Line) a.distance(b);
    "box_distance" BOX BOX (a: &Rectangle, b: &Rectangle) a.center().distance(&b.center());
    "path_distance" PATH PATH (a: &Path, b: &Path) between_paths(a, b);
    "poly_distance" POLYGON POLYGON (a: &Polygon, b: &Polygon) between_polygons(a, b);
};

/// The point, unless the distance could not be computed.
fn known((point, distance): (Point, f64)) -> Option<Point> {
    (!distance.is_nan()).then_some(point)
}

macro_rules! nearest {
    ($($name:literal $left:ident $right:ident ($a:ident: $x:ty, $b:ident: $y:ty) $nearest:expr;)*) => { &[$(
        operator($name, "##", &[$left, $right], POINT, |_, args| two(args, |$a: $x, $b: $y| $nearest)),
    )*] };
}

/// `##`: the point of the second that is nearest to the first.
pub(crate) static NEAREST: &[Function] = nearest! {
    "close_ps" POINT LSEG (a: Point, b: &Segment) known(b.nearest(&a));
    "close_pl" POINT LINE (a: Point, b: &Line) known(b.nearest(&a));
    "close_pb" POINT BOX (a: Point, b: &Rectangle) known(b.nearest(&a));
    "close_lseg" LSEG LSEG (a: &Segment, b: &Segment) known(b.nearest_to(a)).filter(|_| a.slope() != b.slope());
    "close_ls" LINE LSEG (a: &Line, b: &Segment) known(b.nearest_to_line(a)).filter(|_| a.slope() != b.slope());
    "close_sb" LSEG BOX (a: &Segment, b: &Rectangle) known(b.nearest_to(a));
};
