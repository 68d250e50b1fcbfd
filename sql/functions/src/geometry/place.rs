//! Left of, above, equal, greater.

use types::extended::{Circle, Path, Point, Polygon, Rectangle, Segment, fuzzy};

use super::{B, BOX, CIRCLE, LSEG, PATH, POINT, POLYGON};
use crate::{Function, table::operator, value::two};

/// Where one side of a shape is.
type Edge<S> = fn(&S) -> f64;

macro_rules! places {
    ($($shape:ident $oid:ident $prefix:literal ($left:expr, $right:expr, $bottom:expr, $top:expr) $before:path, $until:path;)*) => {
        &[$(
            operator(concat!($prefix, "_left"), "<<", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $before(edge($right, a), edge($left, b)))
            }),
            operator(concat!($prefix, "_right"), ">>", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $before(edge($right, b), edge($left, a)))
            }),
            operator(concat!($prefix, "_below"), "<<|", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $before(edge($top, a), edge($bottom, b)))
            }),
            operator(concat!($prefix, "_above"), "|>>", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $before(edge($top, b), edge($bottom, a)))
            }),
            operator(concat!($prefix, "_overleft"), "&<", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $until(edge($right, a), edge($right, b)))
            }),
            operator(concat!($prefix, "_overright"), "&>", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $until(edge($left, b), edge($left, a)))
            }),
            operator(concat!($prefix, "_overbelow"), "&<|", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $until(edge($top, a), edge($top, b)))
            }),
            operator(concat!($prefix, "_overabove"), "|&>", &[$oid; 2], B, |_, args| {
                two(args, |a: &$shape, b: &$shape| $until(edge($bottom, b), edge($bottom, a)))
            }),
        )*
            operator("point_left", "<<", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| fuzzy::lt(a.x, b.x))),
            operator("point_right", ">>", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| fuzzy::gt(a.x, b.x))),
            operator("point_below", "<<|", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| fuzzy::lt(a.y, b.y))),
            operator("point_above", "|>>", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| fuzzy::gt(a.y, b.y))),
            // PostgreSQL has the same functions behind its older symbols.
            operator("point_below_old", "<^", &[POINT; 2], B, |_, args| {
                two(args, |a: Point, b: Point| fuzzy::lt(a.y, b.y))
            }),
            operator("point_above_old", ">^", &[POINT; 2], B, |_, args| {
                two(args, |a: Point, b: Point| fuzzy::gt(a.y, b.y))
            }),
            operator("box_below_eq", "<^", &[BOX; 2], B, |_, args| {
                two(args, |a: &Rectangle, b: &Rectangle| fuzzy::le(a.high.y, b.low.y))
            }),
            operator("box_above_eq", ">^", &[BOX; 2], B, |_, args| {
                two(args, |a: &Rectangle, b: &Rectangle| fuzzy::ge(a.low.y, b.high.y))
            }),
            operator("point_eq", "~=", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| a.same(&b))),
            operator("point_ne", "<>", &[POINT; 2], B, |_, args| two(args, |a: Point, b: Point| !a.same(&b))),
            operator("box_same", "~=", &[BOX; 2], B, |_, args| {
                two(args, |a: &Rectangle, b: &Rectangle| a.high.same(&b.high) && a.low.same(&b.low))
            }),
            operator("poly_same", "~=", &[POLYGON; 2], B, |_, args| two(args, Polygon::same)),
            operator("circle_same", "~=", &[CIRCLE; 2], B, |_, args| {
                two(args, |a: &Circle, b: &Circle| {
                    let alike = (a.radius.is_nan() && b.radius.is_nan()) || fuzzy::eq(a.radius, b.radius);
                    alike && a.center.same(&b.center)
                })
            }),
        ]
    };
}

fn edge<S>(of: Edge<S>, shape: &S) -> f64 {
    of(shape)
}

/// Polygons are compared exactly, the others not.
mod exact {
    pub(super) fn lt(a: f64, b: f64) -> bool {
        a < b
    }

    pub(super) fn le(a: f64, b: f64) -> bool {
        a <= b
    }
}

/// Positions.
pub(crate) static PLACES: &[Function] = places! {
    Rectangle BOX "box" (|a| a.low.x, |a| a.high.x, |a| a.low.y, |a| a.high.y) fuzzy::lt, fuzzy::le;
    Circle CIRCLE "circle" (
        |a| a.center.x - a.radius, |a| a.center.x + a.radius, |a| a.center.y - a.radius, |a| a.center.y + a.radius
    ) fuzzy::lt, fuzzy::le;
    Polygon POLYGON "poly" (
        |a| a.around().low.x, |a| a.around().high.x, |a| a.around().low.y, |a| a.around().high.y
    ) exact::lt, exact::le;
};

macro_rules! sizes {
    ($($shape:ident $oid:ident $prefix:literal $size:expr;)*) => { &[$(
        operator(concat!($prefix, "_lt"), "<", &[$oid; 2], B, |_, args| {
            two(args, |a: &$shape, b: &$shape| fuzzy::lt(edge($size, a), edge($size, b)))
        }),
        operator(concat!($prefix, "_le"), "<=", &[$oid; 2], B, |_, args| {
            two(args, |a: &$shape, b: &$shape| fuzzy::le(edge($size, a), edge($size, b)))
        }),
        operator(concat!($prefix, "_gt"), ">", &[$oid; 2], B, |_, args| {
            two(args, |a: &$shape, b: &$shape| fuzzy::gt(edge($size, a), edge($size, b)))
        }),
        operator(concat!($prefix, "_ge"), ">=", &[$oid; 2], B, |_, args| {
            two(args, |a: &$shape, b: &$shape| fuzzy::ge(edge($size, a), edge($size, b)))
        }),
    )*
        operator("box_eq", "=", &[BOX; 2], B, |_, args| {
            two(args, |a: &Rectangle, b: &Rectangle| fuzzy::eq(a.area(), b.area()))
        }),
        operator("circle_eq", "=", &[CIRCLE; 2], B, |_, args| {
            two(args, |a: &Circle, b: &Circle| fuzzy::eq(a.area(), b.area()))
        }),
        operator("circle_ne", "<>", &[CIRCLE; 2], B, |_, args| {
            // An area that is no number differs from none.
            two(args, |a: &Circle, b: &Circle| fuzzy::lt(a.area(), b.area()) || fuzzy::gt(a.area(), b.area()))
        }),
        operator("path_n_eq", "=", &[PATH; 2], B, |_, args| {
            two(args, |a: &Path, b: &Path| a.points.len() == b.points.len())
        }),
        operator("lseg_eq", "=", &[LSEG; 2], B, |_, args| two(args, |a: &Segment, b: &Segment| same(a, b))),
        operator("lseg_ne", "<>", &[LSEG; 2], B, |_, args| two(args, |a: &Segment, b: &Segment| !same(a, b))),
    ] };
}

fn same(a: &Segment, b: &Segment) -> bool {
    a.0[0].same(&b.0[0]) && a.0[1].same(&b.0[1])
}

/// Areas, lengths and numbers of points, which is what `<` and `=` compare here.
pub(crate) static SIZES: &[Function] = sizes! {
    Rectangle BOX "box" |a| a.area();
    Circle CIRCLE "circle" |a| a.area();
    Segment LSEG "lseg" |a| a.length();
    Path PATH "path_n" |a| a.points.len() as f64;
};
