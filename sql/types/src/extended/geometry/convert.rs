//! One shape as another: what casts and constructors do.

use std::f64::consts::PI;

use sql_error::{SqlError, SqlResult, SqlState};

use super::{Circle, Geometry, Path, Point, Polygon, Rectangle, Segment, fuzzy};
use crate::Oid;

/// Corners of a polygon that stands for a circle.
const CIRCLE_CORNERS: i32 = 12;
/// Most corners that can be asked for: 64 MiB of them, as a bound on what one call takes.
const CORNERS_MAX: i32 = 1 << 22;

impl Polygon {
    /// Around the mean of the corners, with their mean distance from it.
    pub fn to_circle(&self) -> Circle {
        let count = self.0.len() as f64;
        let sum = self.0.iter().fold(Point { x: 0.0, y: 0.0 }, |sum, p| Point { x: sum.x + p.x, y: sum.y + p.y });
        let center = Point { x: sum.x / count, y: sum.y / count };
        let distances = self.0.iter().fold(0.0, |sum, corner| sum + corner.distance(&center));
        Circle { center, radius: distances / count }
    }

    pub fn to_path(&self) -> Path {
        Path { closed: true, points: self.0.clone() }
    }
}

impl Path {
    pub fn to_polygon(&self) -> SqlResult<Polygon> {
        if self.closed {
            return Ok(Polygon(self.points.clone()));
        }
        Err(SqlError::new(SqlState::InvalidParameterValue, "open path cannot be converted to polygon"))
    }
}

impl Rectangle {
    /// The circle through the corners.
    pub fn to_circle(self) -> Circle {
        let center = self.center();
        Circle { center, radius: center.distance(&self.high) }
    }

    pub fn to_polygon(self) -> Polygon {
        let Self { high, low } = self;
        Polygon(vec![low, Point { x: low.x, y: high.y }, high, Point { x: high.x, y: low.y }])
    }

    pub fn diagonal(self) -> Segment {
        Segment([self.high, self.low])
    }
}

impl Circle {
    /// The greatest box with its corners on the circle.
    pub fn to_box(self) -> Rectangle {
        let half = self.radius / 2_f64.sqrt();
        let Point { x, y } = self.center;
        Rectangle { high: Point { x: x + half, y: y + half }, low: Point { x: x - half, y: y - half } }
    }

    /// A polygon with its corners on the circle, the first to the left.
    pub fn to_polygon(self, corners: i32) -> SqlResult<Polygon> {
        if fuzzy::zero(self.radius) {
            let message = "cannot convert circle with radius zero to polygon";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        if corners < 2 {
            return Err(SqlError::new(SqlState::InvalidParameterValue, "must request at least 2 points"));
        }
        if corners > CORNERS_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "too many points requested"));
        }
        let step = 2.0 * PI / f64::from(corners);
        let corner = |at: i32| {
            let angle = f64::from(at) * step;
            let Point { x, y } = self.center;
            Point { x: x - self.radius * angle.cos(), y: y + self.radius * angle.sin() }
        };
        Ok(Polygon((0..corners).map(corner).collect()))
    }

    pub fn to_usual_polygon(self) -> SqlResult<Polygon> {
        self.to_polygon(CIRCLE_CORNERS)
    }
}

impl Geometry {
    /// The value as another geometric type; `None` if there is no such cast.
    pub fn convert(&self, to: Oid) -> SqlResult<Option<Self>> {
        Ok(Some(match (self, to) {
            (Self::Point(point), Oid::BOX) => Rectangle::between(**point, **point).into(),
            (Self::Segment(segment), Oid::POINT) => segment.center().into(),
            (Self::Rectangle(shape), Oid::POINT) => shape.center().into(),
            (Self::Rectangle(shape), Oid::LSEG) => shape.diagonal().into(),
            (Self::Rectangle(shape), Oid::CIRCLE) => shape.to_circle().into(),
            (Self::Rectangle(shape), Oid::POLYGON) => shape.to_polygon().into(),
            (Self::Circle(circle), Oid::POINT) => circle.center.into(),
            (Self::Circle(circle), Oid::BOX) => circle.to_box().into(),
            (Self::Circle(circle), Oid::POLYGON) => circle.to_usual_polygon()?.into(),
            (Self::Polygon(polygon), Oid::POINT) => polygon.to_circle().center.into(),
            (Self::Polygon(polygon), Oid::BOX) => polygon.around().into(),
            (Self::Polygon(polygon), Oid::CIRCLE) => polygon.to_circle().into(),
            (Self::Polygon(polygon), Oid::PATH) => polygon.to_path().into(),
            (Self::Path(path), Oid::POLYGON) => path.to_polygon()?.into(),
            _ => return Ok(None),
        }))
    }
}
