//! Trigonometry in degrees, exact where the result is: at multiples of 30 and 45 degrees.
//!
//! An angle is brought into the first quarter and computed there from sines up to 30 and cosines up to 60 degrees. Each
//! is divided by what the machine answers for the end of its range, so that this end is exact.

/// Radians of one degree.
pub(super) const DEGREE: f64 = 0.017_453_292_519_943_295;

fn small_sine(degrees: f64) -> f64 {
    (degrees * DEGREE).sin() / (30.0 * DEGREE).sin() / 2.0
}

fn small_cosine(degrees: f64) -> f64 {
    1.0 - (1.0 - (degrees * DEGREE).cos()) / (1.0 - (60.0 * DEGREE).cos()) / 2.0
}

/// The sine of an angle up to 90 degrees.
fn quarter_sine(degrees: f64) -> f64 {
    if degrees <= 30.0 { small_sine(degrees) } else { small_cosine(90.0 - degrees) }
}

/// The cosine of an angle up to 90 degrees.
fn quarter_cosine(degrees: f64) -> f64 {
    if degrees <= 60.0 { small_cosine(degrees) } else { small_sine(90.0 - degrees) }
}

/// The angle in the first quarter that has the same functions but for their signs: those of sine and cosine.
fn quarter(degrees: f64) -> (f64, f64, f64) {
    let turned = degrees % 360.0;
    let (mut angle, mut sine) = (turned.abs(), if turned < 0.0 { -1.0 } else { 1.0 });
    if angle > 180.0 {
        (angle, sine) = (360.0 - angle, -sine);
    }
    if angle > 90.0 { (180.0 - angle, sine, -1.0) } else { (angle, sine, 1.0) }
}

pub(super) fn sine(degrees: f64) -> f64 {
    let (angle, sign, _) = quarter(degrees);
    sign * quarter_sine(angle)
}

pub(super) fn cosine(degrees: f64) -> f64 {
    let (angle, _, sign) = quarter(degrees);
    sign * quarter_cosine(angle)
}

/// Minus zero becomes zero.
fn positive_zero(x: f64) -> f64 {
    if x == 0.0 { 0.0 } else { x }
}

pub(super) fn tangent(degrees: f64) -> f64 {
    let (angle, sine, cosine) = quarter(degrees);
    let unit = quarter_sine(45.0) / quarter_cosine(45.0);
    positive_zero(sine * cosine * (quarter_sine(angle) / quarter_cosine(angle) / unit))
}

pub(super) fn cotangent(degrees: f64) -> f64 {
    let (angle, sine, cosine) = quarter(degrees);
    let unit = quarter_cosine(45.0) / quarter_sine(45.0);
    positive_zero(sine * cosine * (quarter_cosine(angle) / quarter_sine(angle) / unit))
}

/// Degrees up to 30 of a sine up to one half.
fn small_arc_sine(x: f64) -> f64 {
    x.asin() / 0.5f64.asin() * 30.0
}

/// Degrees up to 60 of a cosine from one half on.
fn small_arc_cosine(x: f64) -> f64 {
    x.acos() / 0.5f64.acos() * 60.0
}

fn quarter_arc_sine(x: f64) -> f64 {
    if x <= 0.5 { small_arc_sine(x) } else { 90.0 - small_arc_cosine(x) }
}

pub(super) fn arc_sine(x: f64) -> f64 {
    if x >= 0.0 { quarter_arc_sine(x) } else { -quarter_arc_sine(-x) }
}

pub(super) fn arc_cosine(x: f64) -> f64 {
    match x {
        _ if x < 0.0 => 90.0 + quarter_arc_sine(-x),
        _ if x <= 0.5 => 90.0 - small_arc_sine(x),
        _ => small_arc_cosine(x),
    }
}

/// Degrees of an angle that an arc tangent gave in radians.
pub(super) fn of_arc_tangent(radians: f64) -> f64 {
    radians / 1f64.atan() * 45.0
}
