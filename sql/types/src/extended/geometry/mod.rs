//! Points, lines and areas of the plane.

mod convert;
mod measure;
mod polygon;
mod text;

use std::sync::Arc;

use bytes::{BufMut, BytesMut};
pub use measure::{fuzzy, hypotenuse};
pub use polygon::is_inside;
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, wire::WireReader};

/// A place.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    pub x: f64,
    pub y: f64,
}

/// The straight way between two points.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Segment(pub [Point; 2]);

/// A rectangle with horizontal and vertical sides.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rectangle {
    /// The right upper corner.
    pub high: Point,
    /// The left lower corner.
    pub low: Point,
}

/// Every point with `a x + b y + c = 0`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Line {
    pub a: f64,
    pub b: f64,
    pub c: f64,
}

/// All that is no further from a point than a radius.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Circle {
    pub center: Point,
    pub radius: f64,
}

/// Points in a row, of which the last may be joined with the first.
#[derive(Clone, Debug, PartialEq)]
pub struct Path {
    pub closed: bool,
    pub points: Vec<Point>,
}

/// An area within corners.
#[derive(Clone, Debug, PartialEq)]
pub struct Polygon(pub Vec<Point>);

macro_rules! geometry {
    ($($(#[$doc:meta])* $variant:ident($shape:ident) = $oid:ident;)*) => {
        /// A value of a geometric type.
        #[derive(Clone, Debug)]
        pub enum Geometry {
            $($(#[$doc])* $variant(Arc<$shape>),)*
        }

        $(impl From<$shape> for Geometry {
            fn from(shape: $shape) -> Self {
                Self::$variant(Arc::new(shape))
            }
        })*

        impl Geometry {
            fn type_oid(&self) -> Oid {
                match self {
                    $(Self::$variant(_) => Oid::$oid,)*
                }
            }
        }
    };
}

geometry! {
    /// point
    Point(Point) = POINT;
    /// lseg
    Segment(Segment) = LSEG;
    /// box
    Rectangle(Rectangle) = BOX;
    /// line
    Line(Line) = LINE;
    /// circle
    Circle(Circle) = CIRCLE;
    /// path
    Path(Path) = PATH;
    /// polygon
    Polygon(Polygon) = POLYGON;
}

impl Rectangle {
    /// The rectangle with two points in opposite corners.
    pub fn between(a: Point, b: Point) -> Self {
        // NaN counts as the greatest number.
        let sorted = |a: f64, b: f64| if a > b || a.is_nan() { (a, b) } else { (b, a) };
        let ((right, left), (top, bottom)) = (sorted(a.x, b.x), sorted(a.y, b.y));
        Self { high: Point { x: right, y: top }, low: Point { x: left, y: bottom } }
    }
}

fn corrupted() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "encoded shape is corrupted")
}

impl Geometry {
    /// Its coordinates in the order of the binary format.
    pub fn numbers(&self) -> Vec<f64> {
        self.with_parts(|points, rest| {
            points.iter().flat_map(|point| [point.x, point.y]).chain(rest.iter().copied()).collect()
        })
    }

    /// The same without a copy: its points, and the numbers behind them.
    fn with_parts<T>(&self, read: impl FnOnce(&[Point], &[f64]) -> T) -> T {
        match self {
            Self::Point(point) => read(&[**point], &[]),
            Self::Segment(segment) => read(&segment.0, &[]),
            Self::Rectangle(shape) => read(&[shape.high, shape.low], &[]),
            Self::Line(line) => read(&[], &[line.a, line.b, line.c]),
            Self::Circle(circle) => read(&[circle.center], &[circle.radius]),
            Self::Path(path) => read(&path.points, &[]),
            Self::Polygon(polygon) => read(&polygon.0, &[]),
        }
    }

    /// A value of a type from its coordinates; `None` if they are too few or too many.
    fn of_numbers(oid: Oid, closed: bool, numbers: &[f64]) -> Option<Self> {
        Self::from_fn(oid, closed, numbers.len(), |at| numbers[at])
    }

    fn from_fn(oid: Oid, closed: bool, count: usize, number: impl Fn(usize) -> f64) -> Option<Self> {
        let point = |at: usize| Point { x: number(2 * at), y: number(2 * at + 1) };
        let points = || (0..count / 2).map(point).collect();
        Some(match (oid, count) {
            (Oid::POINT, 2) => point(0).into(),
            (Oid::LSEG, 4) => Segment([point(0), point(1)]).into(),
            (Oid::BOX, 4) => Rectangle::between(point(0), point(1)).into(),
            (Oid::LINE, 3) => Line { a: number(0), b: number(1), c: number(2) }.into(),
            (Oid::CIRCLE, 3) => Circle { center: point(0), radius: number(2) }.into(),
            (Oid::PATH, 2..) => Path { closed, points: points() }.into(),
            (Oid::POLYGON, 2..) => Polygon(points()).into(),
            _ => return None,
        })
    }

    fn is_closed(&self) -> bool {
        matches!(self, Self::Path(path) if path.closed)
    }
}

impl ExtendedValue for Geometry {
    fn is_type(oid: Oid) -> bool {
        matches!(oid, Oid::POINT | Oid::LSEG | Oid::BOX | Oid::LINE | Oid::CIRCLE | Oid::PATH | Oid::POLYGON)
    }

    fn oid(&self) -> Oid {
        self.type_oid()
    }

    fn read(text: &str, sql_type: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        text::read(sql_type.oid, text)
    }

    fn write(&self, settings: &FormatSettings, out: &mut String) {
        text::write(self, settings.extra_float_digits, out);
    }

    fn write_key(&self, _: &mut Vec<u8>) -> SqlResult<()> {
        Err(SqlError::unsupported("a key over geometric values"))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.oid().0 as u16).to_le_bytes());
        out.push(self.is_closed().into());
        self.with_parts(|points, rest| {
            out.extend_from_slice(&((2 * points.len() + rest.len()) as u32).to_le_bytes());
            points
                .iter()
                .for_each(|point| out.extend_from_slice([point.x, point.y].map(f64::to_le_bytes).as_flattened()));
            rest.iter().for_each(|number| out.extend_from_slice(&number.to_le_bytes()));
        });
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let oid = Oid(u16::from_le_bytes(reader.array()?).into());
        let closed = reader.array()? != [0];
        let count = reader.count()?;
        let numbers = reader.take(count * size_of::<f64>())?.as_chunks().0;
        Self::from_fn(oid, closed, count, |at| f64::from_le_bytes(numbers[at])).ok_or_else(corrupted)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        let numbers = self.numbers();
        if matches!(self, Self::Path(_)) {
            out.put_u8(self.is_closed().into());
        }
        if matches!(self, Self::Path(_) | Self::Polygon(_)) {
            out.put_i32((numbers.len() / 2) as i32);
        }
        numbers.into_iter().for_each(|number| out.put_f64(number));
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        let invalid = |message: &str| SqlError::new(SqlState::InvalidBinaryRepresentation, message);
        let closed = oid == Oid::PATH && reader.array()? != [0];
        let count = match oid {
            Oid::POINT => 2,
            Oid::LINE | Oid::CIRCLE => 3,
            Oid::LSEG | Oid::BOX => 4,
            _ => match reader.int4()? {
                points @ 1.. => points as usize * 2,
                _ if oid == Oid::PATH => return Err(invalid("invalid number of points in external \"path\" value")),
                _ => return Err(invalid("invalid number of points in external \"polygon\" value")),
            },
        };
        let numbers = (0..count).map(|_| reader.array().map(f64::from_be_bytes)).collect::<SqlResult<Vec<_>>>()?;
        match (oid, &numbers[..]) {
            (Oid::CIRCLE, [.., radius]) if *radius < 0.0 => {
                return Err(invalid("invalid radius in external \"circle\" value"));
            }
            (Oid::LINE, [a, b, _]) if a.abs() <= text::EPSILON && b.abs() <= text::EPSILON => {
                return Err(invalid("invalid line specification: A and B cannot both be zero"));
            }
            _ => {}
        }
        Self::of_numbers(oid, closed, &numbers).ok_or_else(corrupted)
    }

    fn size(&self) -> usize {
        let header = match self {
            Self::Path(_) => 16,
            // The box around a polygon is stored with it.
            Self::Polygon(_) => 40,
            _ => 0,
        };
        header + self.numbers().len() * 8
    }
}

impl Rectangle {
    /// Its area.
    pub fn area(&self) -> f64 {
        (self.high.x - self.low.x) * (self.high.y - self.low.y)
    }
}

impl Circle {
    /// Its area.
    pub fn area(&self) -> f64 {
        self.radius * self.radius * std::f64::consts::PI
    }
}
