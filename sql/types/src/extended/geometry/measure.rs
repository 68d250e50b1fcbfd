//! Distances, slopes and crossings. Coordinates that differ by no more than [`EPSILON`] are equal, as in PostgreSQL.

use super::{Line, Point, Rectangle, Segment, text::EPSILON};

/// Fuzzy comparisons.
pub mod fuzzy {
    use super::EPSILON;

    pub fn zero(a: f64) -> bool {
        a.abs() <= EPSILON
    }

    pub fn eq(a: f64, b: f64) -> bool {
        a == b || (a - b).abs() <= EPSILON
    }

    pub fn lt(a: f64, b: f64) -> bool {
        a + EPSILON < b
    }

    pub fn le(a: f64, b: f64) -> bool {
        a <= b + EPSILON
    }

    pub fn gt(a: f64, b: f64) -> bool {
        a > b + EPSILON
    }

    pub fn ge(a: f64, b: f64) -> bool {
        a + EPSILON >= b
    }
}

/// -0 prints as -0, which nobody wants of a sum.
fn unsigned_zero(value: f64) -> f64 {
    if value == 0.0 { 0.0 } else { value }
}

/// Length of the diagonal, computed so that squares do not overflow.
pub fn hypotenuse(x: f64, y: f64) -> f64 {
    if x.is_infinite() || y.is_infinite() {
        return f64::INFINITY;
    }
    if x.is_nan() || y.is_nan() {
        return f64::NAN;
    }
    let (long, short) = if x.abs() < y.abs() { (y.abs(), x.abs()) } else { (x.abs(), y.abs()) };
    if short == 0.0 {
        return long;
    }
    let ratio = short / long;
    long * (1.0 + ratio * ratio).sqrt()
}

impl Point {
    pub fn distance(&self, other: &Self) -> f64 {
        hypotenuse(self.x - other.x, self.y - other.y)
    }

    /// Whether two points are the same place; with NaN only if they are exactly alike.
    pub fn same(&self, other: &Self) -> bool {
        let numbers = [self.x, self.y, other.x, other.y];
        if numbers.iter().any(|number| number.is_nan()) {
            let alike = |a: f64, b: f64| a == b || (a.is_nan() && b.is_nan());
            return alike(self.x, other.x) && alike(self.y, other.y);
        }
        fuzzy::eq(self.x, other.x) && fuzzy::eq(self.y, other.y)
    }

    /// The slope of the way to another point; infinite if that is above or below.
    pub fn slope(&self, other: &Self) -> f64 {
        if fuzzy::eq(self.x, other.x) {
            f64::INFINITY
        } else if fuzzy::eq(self.y, other.y) {
            0.0
        } else {
            (self.y - other.y) / (self.x - other.x)
        }
    }

    /// The slope at right angles to that.
    pub fn normal_slope(&self, other: &Self) -> f64 {
        if fuzzy::eq(self.x, other.x) {
            0.0
        } else if fuzzy::eq(self.y, other.y) {
            f64::INFINITY
        } else {
            (self.x - other.x) / (other.y - self.y)
        }
    }
}

impl Line {
    /// The line of this slope through a point.
    pub(crate) fn with_slope(point: &Point, slope: f64) -> Self {
        if slope.is_infinite() {
            Self { a: -1.0, b: 0.0, c: point.x }
        } else if slope == 0.0 {
            Self { a: 0.0, b: -1.0, c: point.y }
        } else {
            Self { a: slope, b: -1.0, c: unsigned_zero(point.y - slope * point.x) }
        }
    }

    /// The line through two points; `None` if they are the same.
    pub fn through(a: Point, b: Point) -> Option<Self> {
        (!a.same(&b)).then(|| Self::with_slope(&a, a.slope(&b)))
    }

    pub fn slope(&self) -> f64 {
        if fuzzy::zero(self.a) {
            0.0
        } else if fuzzy::zero(self.b) {
            f64::INFINITY
        } else {
            self.a / -self.b
        }
    }

    fn normal_slope(&self) -> f64 {
        if fuzzy::zero(self.a) {
            f64::INFINITY
        } else if fuzzy::zero(self.b) {
            0.0
        } else {
            self.b / self.a
        }
    }

    pub fn contains(&self, point: &Point) -> bool {
        fuzzy::zero(self.a * point.x + self.b * point.y + self.c)
    }

    /// Where two lines cross; `None` for parallel ones.
    pub fn crossing(&self, other: &Self) -> Option<Point> {
        // The computation divides by `b`, which not both can have as 0 unless they are parallel.
        let (one, two) = if !fuzzy::zero(self.b) { (self, other) } else { (other, self) };
        if fuzzy::zero(one.b) || fuzzy::eq(two.a, one.a * (two.b / one.b)) {
            return None;
        }
        let x = (one.b * two.c - two.b * one.c) / (one.a * two.b - two.a * one.b);
        let y = -(one.a * x + one.c) / one.b;
        Some(Point { x: unsigned_zero(x), y: unsigned_zero(y) })
    }

    /// The point of the line that is nearest to another, and how far it is.
    pub fn nearest(&self, point: &Point) -> (Point, f64) {
        match Self::with_slope(point, self.normal_slope()).crossing(self) {
            Some(found) => (found, found.distance(point)),
            None => (*point, f64::NAN),
        }
    }

    pub fn distance(&self, other: &Self) -> f64 {
        if self.crossing(other).is_some() {
            return 0.0;
        }
        let usable = |a: f64, b: f64| !fuzzy::zero(a) && !a.is_nan() && !fuzzy::zero(b) && !b.is_nan();
        let ratio = if usable(self.a, other.a) {
            self.a / other.a
        } else if usable(self.b, other.b) {
            self.b / other.b
        } else {
            1.0
        };
        (self.c - ratio * other.c).abs() / hypotenuse(self.a, self.b)
    }
}

/// The nearer of two candidates; the first unless the second is nearer for sure.
fn nearer(best: (Point, f64), other: (Point, f64)) -> (Point, f64) {
    let less = other.1 < best.1 || (best.1.is_nan() && !other.1.is_nan());
    if less { other } else { best }
}

impl Segment {
    pub fn new(a: Point, b: Point) -> Self {
        Self([a, b])
    }

    pub fn length(&self) -> f64 {
        self.0[0].distance(&self.0[1])
    }

    pub fn slope(&self) -> f64 {
        self.0[0].slope(&self.0[1])
    }

    pub fn normal_slope(&self) -> f64 {
        self.0[0].normal_slope(&self.0[1])
    }

    pub fn center(&self) -> Point {
        let [a, b] = self.0;
        Point { x: (a.x + b.x) / 2.0, y: (a.y + b.y) / 2.0 }
    }

    fn line(&self) -> Line {
        Line::with_slope(&self.0[0], self.slope())
    }

    pub fn contains(&self, point: &Point) -> bool {
        fuzzy::eq(point.distance(&self.0[0]) + point.distance(&self.0[1]), self.length())
    }

    pub fn crosses_line(&self, line: &Line) -> Option<Point> {
        let found = self.line().crossing(line).filter(|found| self.contains(found))?;
        // An end that is meant is answered exactly.
        Some(self.0.into_iter().find(|end| end.same(&found)).unwrap_or(found))
    }

    pub fn crosses(&self, other: &Self) -> Option<Point> {
        self.crosses_line(&other.line()).filter(|found| other.contains(found))
    }

    pub fn nearest_to_line(&self, line: &Line) -> (Point, f64) {
        if let Some(found) = self.crosses_line(line) {
            return (found, 0.0);
        }
        let [a, b] = self.0.map(|end| (end, line.nearest(&end).1));
        if a.1 < b.1 { a } else { b }
    }

    pub fn nearest(&self, point: &Point) -> (Point, f64) {
        let (found, _) = self.nearest_to_line(&Line::with_slope(point, self.normal_slope()));
        (found, found.distance(point))
    }

    /// The point of this segment that is nearest to another segment.
    pub fn nearest_to(&self, other: &Self) -> (Point, f64) {
        if let Some(found) = self.crosses(other) {
            return (found, 0.0);
        }
        let best = nearer(self.nearest(&other.0[0]), self.nearest(&other.0[1]));
        self.0.into_iter().fold(best, |best, end| nearer(best, (end, other.nearest(&end).1)))
    }
}

impl Rectangle {
    pub fn center(&self) -> Point {
        Point { x: (self.high.x + self.low.x) / 2.0, y: (self.high.y + self.low.y) / 2.0 }
    }

    /// The left, upper, lower and right side.
    pub fn sides(&self) -> [Segment; 4] {
        let (left_top, right_bottom) =
            (Point { x: self.low.x, y: self.high.y }, Point { x: self.high.x, y: self.low.y });
        [(self.low, left_top), (self.high, left_top), (self.low, right_bottom), (self.high, right_bottom)]
            .map(|(a, b)| Segment([a, b]))
    }

    pub fn contains(&self, point: &Point) -> bool {
        self.high.x >= point.x && self.low.x <= point.x && self.high.y >= point.y && self.low.y <= point.y
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        fuzzy::le(self.low.x, other.high.x)
            && fuzzy::le(other.low.x, self.high.x)
            && fuzzy::le(self.low.y, other.high.y)
            && fuzzy::le(other.low.y, self.high.y)
    }

    pub fn contains_all(&self, other: &Self) -> bool {
        fuzzy::ge(self.high.x, other.high.x)
            && fuzzy::le(self.low.x, other.low.x)
            && fuzzy::ge(self.high.y, other.high.y)
            && fuzzy::le(self.low.y, other.low.y)
    }

    /// The smallest box around some points.
    pub fn around(points: &[Point]) -> Self {
        let start = points.first().copied().unwrap_or(Point { x: 0.0, y: 0.0 });
        points.iter().fold(Self { high: start, low: start }, |around, point| Self {
            high: Point { x: around.high.x.max(point.x), y: around.high.y.max(point.y) },
            low: Point { x: around.low.x.min(point.x), y: around.low.y.min(point.y) },
        })
    }

    pub fn nearest(&self, point: &Point) -> (Point, f64) {
        if self.contains(point) {
            return (*point, 0.0);
        }
        let [first, rest @ ..] = self.sides().map(|side| side.nearest(point));
        rest.into_iter().fold(first, nearer)
    }

    pub fn meets(&self, segment: &Segment) -> bool {
        let ends = segment.0;
        Self::around(&ends).overlaps(self)
            && (ends.iter().any(|end| self.contains(end))
                || self.sides().iter().any(|side| side.crosses(segment).is_some()))
    }

    pub fn nearest_to(&self, segment: &Segment) -> (Point, f64) {
        if self.meets(segment) {
            return (segment.nearest(&self.center()).0, 0.0);
        }
        let [first, rest @ ..] = self.sides().map(|side| side.nearest_to(segment));
        rest.into_iter().fold(first, nearer)
    }
}
