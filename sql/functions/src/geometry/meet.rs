//! Whether shapes contain, overlap, cross, or go the same way.

use types::extended::{Circle, Line, Path, Point, Polygon, Rectangle, Segment, fuzzy, is_inside};

use super::{B, BOX, CIRCLE, LINE, LSEG, PATH, POINT, POLYGON};
use crate::{
    Function,
    table::{function, operator},
    value::{one, two},
};

fn on_segment(point: Point, segment: &Segment) -> bool {
    segment.contains(&point)
}

fn in_circle(point: Point, circle: &Circle) -> bool {
    circle.center.distance(&point) <= circle.radius
}

fn circle_contains(a: &Circle, b: &Circle) -> bool {
    fuzzy::le(a.center.distance(&b.center), a.radius - b.radius)
}

/// Containment.
pub(crate) static CONTAIN: &[Function] = &[
    operator("on_ps", "<@", &[POINT, LSEG], B, |_, args| two(args, on_segment)),
    operator("on_pl", "<@", &[POINT, LINE], B, |_, args| two(args, |a: Point, b: &Line| b.contains(&a))),
    operator("on_pb", "<@", &[POINT, BOX], B, |_, args| two(args, |a: Point, b: &Rectangle| b.contains(&a))),
    operator("on_ppath", "<@", &[POINT, PATH], B, |_, args| two(args, |a: Point, b: &Path| b.contains(&a))),
    operator("pt_contained_poly", "<@", &[POINT, POLYGON], B, |_, args| {
        two(args, |a: Point, b: &Polygon| is_inside(&a, &b.0))
    }),
    operator("pt_contained_circle", "<@", &[POINT, CIRCLE], B, |_, args| two(args, in_circle)),
    operator("on_sl", "<@", &[LSEG, LINE], B, |_, args| {
        two(args, |a: &Segment, b: &Line| a.0.iter().all(|end| b.contains(end)))
    }),
    operator("on_sb", "<@", &[LSEG, BOX], B, |_, args| {
        two(args, |a: &Segment, b: &Rectangle| a.0.iter().all(|end| b.contains(end)))
    }),
    operator("box_contained", "<@", &[BOX; 2], B, |_, args| {
        two(args, |a: &Rectangle, b: &Rectangle| b.contains_all(a))
    }),
    operator("poly_contained", "<@", &[POLYGON; 2], B, |_, args| two(args, |a: &Polygon, b: &Polygon| b.contains(a))),
    operator("circle_contained", "<@", &[CIRCLE; 2], B, |_, args| {
        two(args, |a: &Circle, b: &Circle| circle_contains(b, a))
    }),
    operator("box_contain", "@>", &[BOX; 2], B, |_, args| two(args, Rectangle::contains_all)),
    operator("box_contain_pt", "@>", &[BOX, POINT], B, |_, args| two(args, |a: &Rectangle, b: Point| a.contains(&b))),
    operator("path_contain_pt", "@>", &[PATH, POINT], B, |_, args| two(args, |a: &Path, b: Point| a.contains(&b))),
    operator("poly_contain", "@>", &[POLYGON; 2], B, |_, args| two(args, Polygon::contains)),
    operator("poly_contain_pt", "@>", &[POLYGON, POINT], B, |_, args| {
        two(args, |a: &Polygon, b: Point| is_inside(&b, &a.0))
    }),
    operator("circle_contain", "@>", &[CIRCLE; 2], B, |_, args| two(args, circle_contains)),
    operator("circle_contain_pt", "@>", &[CIRCLE, POINT], B, |_, args| {
        two(args, |a: &Circle, b: Point| in_circle(b, a))
    }),
];

fn paths_cross(a: &Path, b: &Path) -> bool {
    let near = Rectangle::around(&a.points).overlaps(&Rectangle::around(&b.points));
    near && a.segments().any(|part| b.segments().any(|other| part.crosses(&other).is_some()))
}

fn common_part(a: &Rectangle, b: &Rectangle) -> Option<Rectangle> {
    a.overlaps(b).then(|| Rectangle {
        high: Point { x: a.high.x.min(b.high.x), y: a.high.y.min(b.high.y) },
        low: Point { x: a.low.x.max(b.low.x), y: a.low.y.max(b.low.y) },
    })
}

/// Overlaps and crossings.
pub(crate) static MEET: &[Function] = &[
    operator("box_overlap", "&&", &[BOX; 2], B, |_, args| two(args, Rectangle::overlaps)),
    // PostgreSQL has the same function behind its older symbol.
    operator("box_overlap_old", "?#", &[BOX; 2], B, |_, args| two(args, Rectangle::overlaps)),
    operator("poly_overlap", "&&", &[POLYGON; 2], B, |_, args| two(args, Polygon::overlaps)),
    operator("circle_overlap", "&&", &[CIRCLE; 2], B, |_, args| {
        two(args, |a: &Circle, b: &Circle| fuzzy::le(a.center.distance(&b.center), a.radius + b.radius))
    }),
    operator("lseg_intersect", "?#", &[LSEG; 2], B, |_, args| {
        two(args, |a: &Segment, b: &Segment| a.crosses(b).is_some())
    }),
    operator("inter_sl", "?#", &[LSEG, LINE], B, |_, args| {
        two(args, |a: &Segment, b: &Line| a.crosses_line(b).is_some())
    }),
    operator("inter_sb", "?#", &[LSEG, BOX], B, |_, args| two(args, |a: &Segment, b: &Rectangle| b.meets(a))),
    operator("inter_lb", "?#", &[LINE, BOX], B, |_, args| {
        two(args, |a: &Line, b: &Rectangle| b.sides().iter().any(|side| side.crosses_line(a).is_some()))
    }),
    operator("line_intersect", "?#", &[LINE; 2], B, |_, args| two(args, |a: &Line, b: &Line| a.crossing(b).is_some())),
    operator("path_inter", "?#", &[PATH; 2], B, |_, args| two(args, paths_cross)),
    operator("lseg_interpt", "#", &[LSEG; 2], POINT, |_, args| two(args, Segment::crosses)),
    operator("line_interpt", "#", &[LINE; 2], POINT, |_, args| two(args, Line::crossing)),
    operator("box_intersect", "#", &[BOX; 2], BOX, |_, args| two(args, common_part)),
];

fn perpendicular(a: &Line, b: &Line) -> bool {
    if fuzzy::zero(a.a) {
        fuzzy::zero(b.b)
    } else if fuzzy::zero(b.a) {
        fuzzy::zero(a.b)
    } else if fuzzy::zero(a.b) {
        fuzzy::zero(b.a)
    } else if fuzzy::zero(b.b) {
        fuzzy::zero(a.a)
    } else {
        fuzzy::eq((a.a * b.a) / (a.b * b.b), -1.0)
    }
}

/// Lines are equal if their numbers are but for a factor.
fn same_line(a: &Line, b: &Line) -> bool {
    let pairs = [(a.a, b.a), (a.b, b.b), (a.c, b.c)];
    if pairs.iter().any(|(a, b)| a.is_nan() || b.is_nan()) {
        return pairs.iter().all(|(a, b)| a == b || (a.is_nan() && b.is_nan()));
    }
    let factor = pairs.iter().find(|(_, b)| !fuzzy::zero(*b)).map_or(1.0, |(a, b)| a / b);
    pairs.iter().all(|(a, b)| fuzzy::eq(*a, factor * b))
}

fn vertical(a: Point, b: Point) -> bool {
    fuzzy::eq(a.x, b.x)
}

fn horizontal(a: Point, b: Point) -> bool {
    fuzzy::eq(a.y, b.y)
}

macro_rules! directions {
    ($($name:literal $symbol:literal $plain:literal $oid:ident $shape:ty, $holds:expr;)*) => { &[$(
        operator($name, $symbol, &[$oid], B, |_, args| one(args, $holds as fn($shape) -> bool)),
        function($plain, &[$oid], B, |_, args| one(args, $holds as fn($shape) -> bool)),
    )*
        operator("point_vert", "?|", &[POINT; 2], B, |_, args| two(args, vertical)),
        operator("point_horiz", "?-", &[POINT; 2], B, |_, args| two(args, horizontal)),
        function("isvertical", &[POINT; 2], B, |_, args| two(args, vertical)),
        function("ishorizontal", &[POINT; 2], B, |_, args| two(args, horizontal)),
        operator("lseg_parallel", "?||", &[LSEG; 2], B, |_, args| two(args, parallel_segments)),
        function("isparallel", &[LSEG; 2], B, |_, args| two(args, parallel_segments)),
        operator("lseg_perp", "?-|", &[LSEG; 2], B, |_, args| two(args, perpendicular_segments)),
        function("isperp", &[LSEG; 2], B, |_, args| two(args, perpendicular_segments)),
        operator("line_parallel", "?||", &[LINE; 2], B, |_, args| {
            two(args, |a: &Line, b: &Line| a.crossing(b).is_none())
        }),
        function("isparallel", &[LINE; 2], B, |_, args| two(args, |a: &Line, b: &Line| a.crossing(b).is_none())),
        operator("line_perp", "?-|", &[LINE; 2], B, |_, args| two(args, perpendicular)),
        function("isperp", &[LINE; 2], B, |_, args| two(args, perpendicular)),
        operator("line_eq", "=", &[LINE; 2], B, |_, args| two(args, same_line)),
    ] };
}

fn parallel_segments(a: &Segment, b: &Segment) -> bool {
    fuzzy::eq(a.slope(), b.slope())
}

fn perpendicular_segments(a: &Segment, b: &Segment) -> bool {
    fuzzy::eq(a.slope(), b.normal_slope())
}

/// Directions.
pub(crate) static DIRECTIONS: &[Function] = directions! {
    "lseg_vertical" "?|" "isvertical" LSEG &Segment, |a| vertical(a.0[0], a.0[1]);
    "lseg_horizontal" "?-" "ishorizontal" LSEG &Segment, |a| horizontal(a.0[0], a.0[1]);
    "line_vertical" "?|" "isvertical" LINE &Line, |a| fuzzy::zero(a.b);
    "line_horizontal" "?-" "ishorizontal" LINE &Line, |a| fuzzy::zero(a.a);
};
