//! Moving, scaling and turning: points add and multiply as complex numbers do.

use sql_error::SqlResult;
use types::extended::{Circle, Path, Point, Rectangle, hypotenuse};

use super::{BOX, CIRCLE, PATH, POINT};
use crate::{
    Function,
    number::{add_floats, divide_floats, multiply_floats, subtract_floats},
    table::operator,
    value::two,
};

/// What is done with each point of a shape.
type Move = fn(Point, Point) -> SqlResult<Point>;

fn add(a: Point, b: Point) -> SqlResult<Point> {
    Ok(Point { x: add_floats(a.x, b.x)?, y: add_floats(a.y, b.y)? })
}

fn subtract(a: Point, b: Point) -> SqlResult<Point> {
    Ok(Point { x: subtract_floats(a.x, b.x)?, y: subtract_floats(a.y, b.y)? })
}

fn multiply(a: Point, b: Point) -> SqlResult<Point> {
    Ok(Point {
        x: subtract_floats(multiply_floats(a.x, b.x)?, multiply_floats(a.y, b.y)?)?,
        y: add_floats(multiply_floats(a.x, b.y)?, multiply_floats(a.y, b.x)?)?,
    })
}

fn divide(a: Point, b: Point) -> SqlResult<Point> {
    let divisor = add_floats(multiply_floats(b.x, b.x)?, multiply_floats(b.y, b.y)?)?;
    let x = add_floats(multiply_floats(a.x, b.x)?, multiply_floats(a.y, b.y)?)?;
    let y = subtract_floats(multiply_floats(a.y, b.x)?, multiply_floats(a.x, b.y)?)?;
    Ok(Point { x: divide_floats(x, divisor)?, y: divide_floats(y, divisor)? })
}

fn path(path: &Path, by: Point, change: Move) -> SqlResult<Path> {
    let points = path.points.iter().map(|point| change(*point, by)).collect::<SqlResult<_>>()?;
    Ok(Path { closed: path.closed, points })
}

/// Turned corners make a box again.
fn rectangle(shape: &Rectangle, by: Point, change: Move) -> SqlResult<Rectangle> {
    Ok(Rectangle::between(change(shape.high, by)?, change(shape.low, by)?))
}

fn moved_circle(circle: &Circle, by: Point, change: Move) -> SqlResult<Circle> {
    Ok(Circle { center: change(circle.center, by)?, radius: circle.radius })
}

fn scaled_circle(circle: &Circle, by: Point, change: Move, scale: fn(f64, f64) -> SqlResult<f64>) -> SqlResult<Circle> {
    Ok(Circle { center: change(circle.center, by)?, radius: scale(circle.radius, hypotenuse(by.x, by.y))? })
}

/// Open paths can be put behind each other.
fn append(a: &Path, b: &Path) -> Option<Path> {
    let points = || [&a.points[..], &b.points[..]].concat();
    (!a.closed && !b.closed).then(|| Path { closed: false, points: points() })
}

macro_rules! transform {
    ($($symbol:literal $point:literal $suffix:literal $rectangle:literal $change:ident;)*) => { &[$(
        operator($point, $symbol, &[POINT; 2], POINT, |_, args| two(args, $change)),
        operator(concat!("path", $suffix), $symbol, &[PATH, POINT], PATH, |_, args| {
            two(args, |shape: &Path, by: Point| path(shape, by, $change))
        }),
        operator($rectangle, $symbol, &[BOX, POINT], BOX, |_, args| {
            two(args, |shape: &Rectangle, by: Point| rectangle(shape, by, $change))
        }),
    )*
        operator("path_add", "+", &[PATH; 2], PATH, |_, args| two(args, append)),
        operator("circle_add_pt", "+", &[CIRCLE, POINT], CIRCLE, |_, args| {
            two(args, |circle: &Circle, by: Point| moved_circle(circle, by, add))
        }),
        operator("circle_sub_pt", "-", &[CIRCLE, POINT], CIRCLE, |_, args| {
            two(args, |circle: &Circle, by: Point| moved_circle(circle, by, subtract))
        }),
        operator("circle_mul_pt", "*", &[CIRCLE, POINT], CIRCLE, |_, args| {
            two(args, |circle: &Circle, by: Point| scaled_circle(circle, by, multiply, multiply_floats))
        }),
        operator("circle_div_pt", "/", &[CIRCLE, POINT], CIRCLE, |_, args| {
            two(args, |circle: &Circle, by: Point| scaled_circle(circle, by, divide, divide_floats))
        }),
    ] };
}

/// `+ - * /` with a point.
pub(crate) static TRANSFORM: &[Function] = transform! {
    "+" "point_add" "_add_pt" "box_add" add;
    "-" "point_sub" "_sub_pt" "box_sub" subtract;
    "*" "point_mul" "_mul_pt" "box_mul" multiply;
    "/" "point_div" "_div_pt" "box_div" divide;
};
