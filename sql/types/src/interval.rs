//! PostgreSQL's interval: months, days and microseconds kept apart.

/// An interval. A day is not always 24 hours and a month not always 30 days, so the three are kept apart;
/// comparison counts a month as 30 days and a day as 24 hours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Interval {
    /// Months.
    pub months: i32,
    /// Days.
    pub days: i32,
    /// Microseconds.
    pub micros: i64,
}

impl Interval {
    /// As in PostgreSQL, the infinities have the extreme value in every field, so they need no care in comparisons.
    pub const INFINITY: Self = Self { months: i32::MAX, days: i32::MAX, micros: i64::MAX };
    pub const NEG_INFINITY: Self = Self { months: i32::MIN, days: i32::MIN, micros: i64::MIN };

    pub fn infinite(is_negative: bool) -> Self {
        if is_negative { Self::NEG_INFINITY } else { Self::INFINITY }
    }

    pub fn is_infinite(&self) -> bool {
        matches!(*self, Self::INFINITY | Self::NEG_INFINITY)
    }
}

/// The fields that a type such as `interval day to hour` is limited to, as the upper half of its modifier has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IntervalFields(i32);

const MONTH: i32 = 1 << 1;
const YEAR: i32 = 1 << 2;
const DAY: i32 = 1 << 3;
const HOUR: i32 = 1 << 10;
const MINUTE: i32 = 1 << 11;
const SECOND: i32 = 1 << 12;

/// The lower half of a modifier without a precision.
const PRECISION_NONE: i32 = 0xffff;

impl IntervalFields {
    /// No limit.
    pub const ALL: Self = Self(0x7fff);
    /// YEAR
    pub const YEAR: Self = Self(YEAR);
    /// MONTH
    pub const MONTH: Self = Self(MONTH);
    /// DAY
    pub const DAY: Self = Self(DAY);
    /// HOUR
    pub const HOUR: Self = Self(HOUR);
    /// MINUTE
    pub const MINUTE: Self = Self(MINUTE);
    /// SECOND
    pub const SECOND: Self = Self(SECOND);
    /// YEAR TO MONTH
    pub const YEAR_TO_MONTH: Self = Self(YEAR | MONTH);
    /// DAY TO HOUR
    pub const DAY_TO_HOUR: Self = Self(DAY | HOUR);
    /// DAY TO MINUTE
    pub const DAY_TO_MINUTE: Self = Self(DAY | HOUR | MINUTE);
    /// DAY TO SECOND
    pub const DAY_TO_SECOND: Self = Self(DAY | HOUR | MINUTE | SECOND);
    /// HOUR TO MINUTE
    pub const HOUR_TO_MINUTE: Self = Self(HOUR | MINUTE);
    /// HOUR TO SECOND
    pub const HOUR_TO_SECOND: Self = Self(HOUR | MINUTE | SECOND);
    /// MINUTE TO SECOND
    pub const MINUTE_TO_SECOND: Self = Self(MINUTE | SECOND);

    /// The fields of a type with this modifier.
    pub fn of_modifier(modifier: i32) -> Self {
        if modifier < 0 { Self::ALL } else { Self(modifier >> 16 & 0x7fff) }
    }

    /// The modifier of a type with these fields and a precision of seconds.
    pub fn modifier(self, precision: Option<i32>) -> i32 {
        match (self, precision) {
            (Self::ALL, None) => -1,
            (fields, precision) => fields.0 << 16 | precision.unwrap_or(PRECISION_NONE),
        }
    }

    /// What a last number without a unit counts.
    pub(crate) fn last_unit(self) -> crate::datetime::IntervalUnit {
        use crate::datetime::IntervalUnit as Unit;
        match self {
            Self::YEAR => Unit::Year,
            Self::MONTH | Self::YEAR_TO_MONTH => Unit::Month,
            Self::DAY => Unit::Day,
            Self::HOUR | Self::DAY_TO_HOUR => Unit::Hour,
            Self::MINUTE | Self::HOUR_TO_MINUTE | Self::DAY_TO_MINUTE => Unit::Minute,
            _ => Unit::Second,
        }
    }

    /// The interval without what is smaller than the last field.
    pub(crate) fn cut(self, interval: Interval) -> Interval {
        let clock = |unit: i64| Interval { micros: interval.micros - interval.micros % unit, ..interval };
        match self {
            Self::YEAR => Interval { months: interval.months - interval.months % 12, days: 0, micros: 0 },
            Self::MONTH | Self::YEAR_TO_MONTH => Interval { days: 0, micros: 0, ..interval },
            Self::DAY => Interval { micros: 0, ..interval },
            Self::HOUR | Self::DAY_TO_HOUR => clock(3_600_000_000),
            Self::MINUTE | Self::HOUR_TO_MINUTE | Self::DAY_TO_MINUTE => clock(60_000_000),
            _ => interval,
        }
    }
}
