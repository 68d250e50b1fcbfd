//! Shapes from others and from numbers, and what can be asked of one.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    extended::{Circle, Line, Path, Point, Polygon, Rectangle, Segment},
};

use super::{BOX, CIRCLE, F, LINE, LSEG, PATH, POINT, POLYGON, finite};
use crate::{
    Function,
    table::{function, operator},
    value::{one, two},
};

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn line(a: Point, b: Point) -> SqlResult<Line> {
    Line::through(a, b).ok_or_else(|| invalid("invalid line specification: must be two distinct points"))
}

fn around_both(a: &Rectangle, b: &Rectangle) -> Rectangle {
    Rectangle::around(&[a.high, a.low, b.high, b.low])
}

/// Constructors and conversions.
pub(crate) static BUILD: &[Function] = &[
    function("point", &[F; 2], POINT, |_, args| two(args, |x: f64, y: f64| Point { x, y })),
    function("point", &[LSEG], POINT, |_, args| one(args, |a: &Segment| a.center())),
    function("point", &[BOX], POINT, |_, args| one(args, |a: &Rectangle| a.center())),
    function("point", &[CIRCLE], POINT, |_, args| one(args, |a: &Circle| a.center)),
    function("point", &[POLYGON], POINT, |_, args| one(args, |a: &Polygon| a.to_circle().center)),
    function("lseg", &[POINT; 2], LSEG, |_, args| two(args, Segment::new)),
    function("lseg", &[BOX], LSEG, |_, args| one(args, |a: &Rectangle| a.diagonal())),
    function("diagonal", &[BOX], LSEG, |_, args| one(args, |a: &Rectangle| a.diagonal())),
    function("line", &[POINT; 2], LINE, |_, args| two(args, line)),
    function("box", &[POINT; 2], BOX, |_, args| two(args, Rectangle::between)),
    function("box", &[POINT], BOX, |_, args| one(args, |a: Point| Rectangle::between(a, a))),
    function("box", &[POLYGON], BOX, |_, args| one(args, |a: &Polygon| a.around())),
    function("box", &[CIRCLE], BOX, |_, args| one(args, |a: &Circle| a.to_box())),
    function("bound_box", &[BOX; 2], BOX, |_, args| two(args, around_both)),
    function("circle", &[POINT, F], CIRCLE, |_, args| {
        two(args, |center: Point, radius: f64| Circle { center, radius })
    }),
    function("circle", &[BOX], CIRCLE, |_, args| one(args, |a: &Rectangle| a.to_circle())),
    function("circle", &[POLYGON], CIRCLE, |_, args| one(args, Polygon::to_circle)),
    function("polygon", &[BOX], POLYGON, |_, args| one(args, |a: &Rectangle| a.to_polygon())),
    function("polygon", &[PATH], POLYGON, |_, args| one(args, Path::to_polygon)),
    function("polygon", &[Oid::INT4, CIRCLE], POLYGON, |_, args| {
        two(args, |corners: i32, a: &Circle| a.to_polygon(corners))
    }),
    function("polygon", &[CIRCLE], POLYGON, |_, args| one(args, |a: &Circle| a.to_usual_polygon())),
    function("path", &[POLYGON], PATH, |_, args| one(args, Polygon::to_path)),
    function("pclose", &[PATH], PATH, |_, args| one(args, |a: &Path| Path { closed: true, points: a.points.clone() })),
    function("popen", &[PATH], PATH, |_, args| one(args, |a: &Path| Path { closed: false, points: a.points.clone() })),
];

/// Half the sum of the parallelograms over the sides.
fn path_area(path: &Path) -> Option<f64> {
    let next = path.points.iter().cycle().skip(1);
    let twice = path.points.iter().zip(next).fold(0.0, |sum, (a, b)| sum + a.x * b.y - a.y * b.x);
    path.closed.then(|| f64::abs(twice) / 2.0)
}

fn path_length(path: &Path) -> f64 {
    path.segments().map(|part| part.length()).sum()
}

macro_rules! inspect {
    ($($plain:literal $(($symbol:literal $name:literal))? $oid:ident $result:expr, $shape:ty, $answer:expr;)*) => { &[$(
        function($plain, &[$oid], $result, |_, args| finite(args, one(args, |shape: $shape| $answer(shape)))),
        $(operator($name, $symbol, &[$oid], $result, |_, args| finite(args, one(args, |shape: $shape| $answer(shape)))),)?
    )*
        operator("lseg_center", "@@", &[LSEG], POINT, |_, args| one(args, |a: &Segment| a.center())),
        operator("poly_center", "@@", &[POLYGON], POINT, |_, args| one(args, |a: &Polygon| a.to_circle().center)),
        function("slope", &[POINT; 2], F, |_, args| two(args, |a: Point, b: Point| a.slope(&b))),
    ] };
}

/// Sizes, centers and numbers of points.
pub(crate) static INSPECT: &[Function] = inspect! {
    "area" BOX F, &Rectangle, |a: &Rectangle| a.area();
    "area" CIRCLE F, &Circle, |a: &Circle| a.area();
    "area" PATH F, &Path, path_area;
    "center" ("@@" "box_center") BOX POINT, &Rectangle, |a: &Rectangle| a.center();
    "center" ("@@" "circle_center") CIRCLE POINT, &Circle, |a: &Circle| a.center;
    "width" BOX F, &Rectangle, |a: &Rectangle| a.high.x - a.low.x;
    "height" BOX F, &Rectangle, |a: &Rectangle| a.high.y - a.low.y;
    "radius" CIRCLE F, &Circle, |a: &Circle| a.radius;
    "diameter" CIRCLE F, &Circle, |a: &Circle| a.radius * 2.0;
    "length" ("@-@" "lseg_length") LSEG F, &Segment, |a: &Segment| a.length();
    "length" ("@-@" "path_length") PATH F, &Path, path_length;
    "npoints" ("#" "path_npoints") PATH Oid::INT4, &Path, |a: &Path| a.points.len() as i32;
    "npoints" ("#" "poly_npoints") POLYGON Oid::INT4, &Polygon, |a: &Polygon| a.0.len() as i32;
    "isclosed" PATH Oid::BOOL, &Path, |a: &Path| a.closed;
    "isopen" PATH Oid::BOOL, &Path, |a: &Path| !a.closed;
};
