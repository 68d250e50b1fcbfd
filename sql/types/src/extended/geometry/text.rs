//! Geometric values as text: `(1,2)`, `[(1,2),(3,4)]`, `{1,-1,0}`, `<(1,2),3>`. Brackets that say nothing may be left out.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{Circle, Geometry, Line, Path, Point, Polygon, Rectangle, Segment};
use crate::{
    Oid,
    text::{invalid_input, parse_float8, write_double},
};

/// Coordinates that differ by no more are taken for equal.
pub(crate) const EPSILON: f64 = 1e-6;

/// A text that is read from its beginning.
struct Scanner<'t> {
    rest: &'t str,
}

/// What stops reading: the text does not say a value, or a number is out of range.
enum Failure {
    Syntax,
    Number(SqlError),
}

type Scanned<T> = Result<T, Failure>;

impl Scanner<'_> {
    fn space(&mut self) {
        self.rest = self.rest.trim_start_matches(|c: char| c.is_ascii_whitespace() || c == '\u{b}');
    }

    /// Whether a character is next behind spaces; it is taken.
    fn accept(&mut self, wanted: char) -> bool {
        self.space();
        match self.rest.strip_prefix(wanted) {
            Some(rest) => {
                self.rest = rest;
                self.space();
                true
            }
            None => false,
        }
    }

    fn expect(&mut self, wanted: char) -> Scanned<()> {
        if self.accept(wanted) { Ok(()) } else { Err(Failure::Syntax) }
    }

    fn number(&mut self) -> Scanned<f64> {
        self.space();
        let end = self.rest.find([',', '(', ')', '[', ']', '{', '}', '<', '>']).unwrap_or(self.rest.len());
        let (number, rest) = self.rest.split_at(end);
        let value = parse_float8(number.trim_end()).map_err(|error| match error.state() {
            SqlState::NumericValueOutOfRange => Failure::Number(error),
            _ => Failure::Syntax,
        })?;
        self.rest = rest;
        Ok(value)
    }

    fn point(&mut self) -> Scanned<Point> {
        let enclosed = self.accept('(');
        let x = self.number()?;
        self.expect(',')?;
        let y = self.number()?;
        if enclosed {
            self.expect(')')?;
        }
        Ok(Point { x, y })
    }

    /// Points, within round brackets, square ones, or none. Answers whether the brackets were square.
    fn points(&mut self, count: usize, may_be_open: bool) -> Scanned<(bool, Vec<Point>)> {
        self.space();
        let open = self.rest.starts_with('[');
        if open && !may_be_open {
            return Err(Failure::Syntax);
        }
        // A round bracket belongs to the first point unless another one follows, or none at all.
        let inner = self.rest.strip_prefix('(').map(str::trim_start);
        let enclosed = open || inner.is_some_and(|inner| inner.starts_with('(') || !inner.contains('('));
        if enclosed {
            self.rest = &self.rest[1..];
        }
        let mut points = Vec::with_capacity(count);
        for at in 0..count {
            points.push(self.point()?);
            if at + 1 < count {
                self.accept(',');
            }
        }
        // What a square bracket opens a round one may close.
        if enclosed && !(open && self.accept(']')) {
            self.expect(')')?;
        }
        Ok((open, points))
    }

    fn pair(&mut self, may_be_open: bool) -> Scanned<[Point; 2]> {
        self.points(2, may_be_open)?.1.try_into().map_err(|_| Failure::Syntax)
    }

    /// `{a,b,c}`, or two points on the line.
    fn line(&mut self) -> Scanned<Line> {
        let invalid = |message: &str| Failure::Number(SqlError::new(SqlState::InvalidTextRepresentation, message));
        if !self.accept('{') {
            let [a, b] = self.pair(true)?;
            return Line::through(a, b)
                .ok_or_else(|| invalid("invalid line specification: must be two distinct points"));
        }
        let a = self.number()?;
        self.expect(',')?;
        let b = self.number()?;
        self.expect(',')?;
        let c = self.number()?;
        self.expect('}')?;
        if a.abs() <= EPSILON && b.abs() <= EPSILON {
            return Err(invalid("invalid line specification: A and B cannot both be zero"));
        }
        Ok(Line { a, b, c })
    }

    /// `<(x,y),r>`, `((x,y),r)`, `(x,y),r`, `x,y,r`.
    fn circle(&mut self) -> Scanned<Circle> {
        let angled = self.accept('<');
        let round = !angled && self.rest.strip_prefix('(').is_some_and(|inner| inner.trim_start().starts_with('('));
        if round {
            self.expect('(')?;
        }
        let center = self.point()?;
        self.accept(',');
        let radius = self.number()?;
        if radius < 0.0 {
            return Err(Failure::Syntax);
        }
        if angled || round {
            self.expect(if angled { '>' } else { ')' })?;
        }
        Ok(Circle { center, radius })
    }

    /// As many points as there are pairs of numbers.
    fn all_points(&mut self, may_be_open: bool) -> Scanned<(bool, Vec<Point>)> {
        let commas = self.rest.matches(',').count();
        if commas.is_multiple_of(2) {
            return Err(Failure::Syntax);
        }
        self.points(commas.div_ceil(2), may_be_open)
    }

    fn value(&mut self, oid: Oid) -> Scanned<Geometry> {
        Ok(match oid {
            Oid::POINT => self.point()?.into(),
            Oid::LSEG => Segment(self.pair(true)?).into(),
            Oid::BOX => {
                let [a, b] = self.pair(false)?;
                Rectangle::between(a, b).into()
            }
            Oid::LINE => self.line()?.into(),
            Oid::CIRCLE => self.circle()?.into(),
            Oid::PATH => {
                let (open, points) = self.all_points(true)?;
                Path { closed: !open, points }.into()
            }
            _ => Polygon(self.all_points(false)?.1).into(),
        })
    }
}

/// Reads a value of a geometric type.
pub(super) fn read(oid: Oid, text: &str) -> SqlResult<Geometry> {
    let kind = oid.type_info().map_or("", |info| info.sql_name);
    let mut scanner = Scanner { rest: text };
    let value = scanner.value(oid);
    scanner.space();
    match value {
        Ok(value) if scanner.rest.is_empty() => Ok(value),
        Ok(_) | Err(Failure::Syntax) => Err(invalid_input(kind, text)),
        Err(Failure::Number(error)) => Err(error),
    }
}

fn write_point(point: &Point, digits: i32, out: &mut String) {
    out.push('(');
    write_double(point.x, digits, out);
    out.push(',');
    write_double(point.y, digits, out);
    out.push(')');
}

fn write_points(points: &[Point], digits: i32, out: &mut String) {
    for (at, point) in points.iter().enumerate() {
        out.push_str(if at > 0 { "," } else { "" });
        write_point(point, digits, out);
    }
}

/// Writes a value.
pub(super) fn write(value: &Geometry, digits: i32, out: &mut String) {
    let mut within = |open: char, points: &[Point], close: char| {
        out.push(open);
        write_points(points, digits, out);
        out.push(close);
    };
    match value {
        Geometry::Segment(segment) => within('[', &segment.0, ']'),
        Geometry::Path(path) if path.closed => within('(', &path.points, ')'),
        Geometry::Path(path) => within('[', &path.points, ']'),
        Geometry::Polygon(polygon) => within('(', &polygon.0, ')'),
        Geometry::Point(point) => write_point(point, digits, out),
        Geometry::Rectangle(shape) => write_points(&[shape.high, shape.low], digits, out),
        Geometry::Line(line) => {
            for (mark, number) in ['{', ',', ','].into_iter().zip([line.a, line.b, line.c]) {
                out.push(mark);
                write_double(number, digits, out);
            }
            out.push('}');
        }
        Geometry::Circle(circle) => {
            out.push('<');
            write_point(&circle.center, digits, out);
            out.push(',');
            write_double(circle.radius, digits, out);
            out.push('>');
        }
    }
}
