//! What lies within the corners of a polygon.

use super::{Path, Point, Polygon, Rectangle, Segment, measure::fuzzy};
use crate::interrupt::Polled;

/// How often the border goes around a point; `None` if the point lies on it.
///
/// Each side is seen from the point: one that crosses the half axis to the right counts 2, one that ends or begins on it
/// counts 1, with the sign of its direction.
fn turns(point: &Point, corners: &[Point]) -> Option<i32> {
    let seen = |corner: &Point| Point { x: corner.x - point.x, y: corner.y - point.y };
    let mut last = seen(corners.last()?);
    corners.iter().map(seen).try_fold(0, |sum, next| {
        let crossed = crossing(&last, &next)?;
        last = next;
        Some(sum + crossed)
    })
}

fn crossing(from: &Point, to: &Point) -> Option<i32> {
    let direction = if fuzzy::gt(to.y, 0.0) { 1 } else { -1 };
    // With NaN neither holds, so that such a point counts as inside, as in PostgreSQL.
    let alike = |value: f64| if direction > 0 { fuzzy::gt(value, 0.0) } else { fuzzy::lt(value, 0.0) };
    match (fuzzy::zero(from.y), fuzzy::zero(to.y)) {
        (_, true) if fuzzy::zero(to.x) => None,
        // Along the axis: the origin is between them unless both are on one side.
        (true, true) => (fuzzy::gt(to.x, 0.0) == fuzzy::gt(from.x, 0.0)).then_some(0),
        (false, true) if fuzzy::gt(to.x, 0.0) => Some(if fuzzy::lt(from.y, 0.0) { 1 } else { -1 }),
        (false, true) => Some(0),
        (true, false) => Some(if fuzzy::lt(from.x, 0.0) { 0 } else { direction }),
        (false, false) if alike(from.y) => Some(0),
        (false, false) if fuzzy::ge(to.x, 0.0) && fuzzy::gt(from.x, 0.0) => Some(2 * direction),
        (false, false) if fuzzy::lt(to.x, 0.0) && fuzzy::le(from.x, 0.0) => Some(0),
        (false, false) => {
            let side = (to.x - from.x) * to.y - (to.y - from.y) * to.x;
            if fuzzy::zero(side) {
                return None;
            }
            Some(if alike(side) { 0 } else { 2 * direction })
        }
    }
}

/// Whether a point is within corners or on the border.
pub fn is_inside(point: &Point, corners: &[Point]) -> bool {
    turns(point, corners) != Some(0)
}

impl Polygon {
    pub fn around(&self) -> Rectangle {
        Rectangle::around(&self.0)
    }

    /// Its sides, beginning with the one from the last corner to the first.
    pub fn sides(&self) -> impl Iterator<Item = Segment> {
        let before = self.0.last().into_iter().chain(&self.0);
        before.zip(&self.0).polled().map(|(a, b)| Segment([*a, *b]))
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        let crosses = || self.sides().any(|side| other.sides().any(|edge| side.crosses(&edge).is_some()));
        let within = || is_inside(&self.0[0], &other.0) || is_inside(&other.0[0], &self.0);
        self.around().overlaps(&other.around()) && (crosses() || within())
    }

    pub fn contains(&self, other: &Self) -> bool {
        self.around().contains_all(&other.around()) && other.sides().all(|side| self.contains_segment(&side))
    }

    /// A segment is within if each part between two touches of the border is.
    fn contains_segment(&self, segment: &Segment) -> bool {
        let [start, end] = segment.0;
        let mut cuts = vec![start, end];
        for side in self.sides() {
            cuts.extend(segment.crosses(&side));
            cuts.extend(side.0.into_iter().filter(|corner| segment.contains(corner)));
        }
        cuts.sort_by(|a, b| start.distance(a).total_cmp(&start.distance(b)));
        let part_within = |pair: &[Point]| {
            let part = Segment([pair[0], pair[1]]);
            pair[0].same(&pair[1]) || is_inside(&part.center(), &self.0)
        };
        is_inside(&start, &self.0) && is_inside(&end, &self.0) && cuts.windows(2).all(part_within)
    }

    /// Whether two polygons have the same corners in the same or the opposite direction.
    pub fn same(&self, other: &Self) -> bool {
        let count = self.0.len();
        let matches = |start: usize, step: usize| {
            self.0.iter().enumerate().all(|(at, corner)| corner.same(&other.0[(start + at * step) % count]))
        };
        // Going back one is going forward all but one.
        count == other.0.len() && (0..count).any(|start| matches(start, 1) || matches(start, count - 1))
    }
}

impl Path {
    /// Its segments; a closed path begins with the one from the last point to the first.
    pub fn segments(&self) -> impl Iterator<Item = Segment> {
        let before = self.points.last().filter(|_| self.closed).into_iter().chain(&self.points);
        before.zip(self.points.iter().skip(usize::from(!self.closed))).polled().map(|(a, b)| Segment([*a, *b]))
    }

    pub fn contains(&self, point: &Point) -> bool {
        if self.closed { is_inside(point, &self.points) } else { self.segments().any(|part| part.contains(point)) }
    }
}
