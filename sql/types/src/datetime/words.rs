//! Words of date, time and interval input.

use super::interval_text::Unit;

/// PostgreSQL compares no more letters of a word than this.
const LETTERS_MAX: usize = 10;

fn compared(word: &str) -> &str {
    word.get(..LETTERS_MAX).unwrap_or(word)
}

/// What a word of a date or timestamp means. Abbreviations of time zones are looked up before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DateWord {
    /// infinity
    Infinity,
    /// -infinity
    NegInfinity,
    /// epoch
    Epoch,
    /// now
    Now,
    /// today, tomorrow and yesterday, as days from today.
    Today(i64),
    /// allballs: midnight in Greenwich.
    AllBalls,
    /// A month's name.
    Month(i32),
    /// A weekday's, which is not checked.
    Weekday,
    /// dst: an hour more in the zone before it.
    Daylight,
    /// am (false) or pm.
    Half(bool),
    /// ad (false) or bc.
    Era(bool),
    /// at, on
    Nothing,
    /// t: a time follows.
    Time,
    /// A label for the number that follows, as in y2001m12d27.
    Label(Label),
}

/// What the number after a label is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Label {
    Year,
    Month,
    Day,
    Hour,
    Minute,
    Second,
    /// A day counted since 4714 BC.
    Julian,
    /// What follows `t`.
    Time,
    /// Known to EXTRACT only.
    Other,
}

/// The meaning of a word in lower case.
pub(super) fn date_word(word: &str) -> Option<DateWord> {
    use DateWord as W;
    if let Some(month) = month(word) {
        return Some(W::Month(month));
    }
    Some(match compared(word) {
        "-infinity" => W::NegInfinity,
        "infinity" | "+infinity" => W::Infinity,
        "epoch" => W::Epoch,
        "now" => W::Now,
        "today" => W::Today(0),
        "tomorrow" => W::Today(1),
        "yesterday" => W::Today(-1),
        "allballs" => W::AllBalls,
        "sun" | "sunday" | "mon" | "monday" | "tue" | "tues" | "tuesday" | "wed" | "weds" | "wednesday" | "thu"
        | "thur" | "thurs" | "thursday" | "fri" | "friday" | "sat" | "saturday" => W::Weekday,
        "dst" => W::Daylight,
        "am" => W::Half(false),
        "pm" => W::Half(true),
        "ad" => W::Era(false),
        "bc" => W::Era(true),
        "at" | "on" => W::Nothing,
        "t" => W::Time,
        "y" => W::Label(Label::Year),
        "m" => W::Label(Label::Month),
        "d" => W::Label(Label::Day),
        "h" => W::Label(Label::Hour),
        "mm" => W::Label(Label::Minute),
        "s" => W::Label(Label::Second),
        "j" | "jd" | "julian" => W::Label(Label::Julian),
        "dow" | "doy" | "isodow" | "isoyear" => W::Label(Label::Other),
        _ => return None,
    })
}

fn month(word: &str) -> Option<i32> {
    const MONTHS: [(&str, &str); 12] = [
        ("jan", "january"),
        ("feb", "february"),
        ("mar", "march"),
        ("apr", "april"),
        ("may", "may"),
        ("jun", "june"),
        ("jul", "july"),
        ("aug", "august"),
        ("sep", "september"),
        ("oct", "october"),
        ("nov", "november"),
        ("dec", "december"),
    ];
    if word == "sept" {
        return Some(9);
    }
    let named = |(short, long): &(&str, &str)| word == *short || word == *long;
    MONTHS.iter().position(named).map(|at| at as i32 + 1)
}

/// Whether a word means something in a date by itself, so that what follows it is no part of a zone's name.
pub(super) fn is_date_word(word: &str) -> bool {
    date_word(word).is_some()
}

/// A word of an interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IntervalWord {
    /// ago
    Ago,
    /// A unit, which stands behind its number.
    Unit(Unit),
}

/// The meaning of a word of an interval in lower case.
pub(super) fn interval_word(word: &str) -> Option<IntervalWord> {
    let unit = match compared(word) {
        "ago" => return Some(IntervalWord::Ago),
        "us" | "usec" | "usecs" | "microsecon" | "useconds" => Unit::Microsecond,
        "ms" | "msec" | "msecs" | "millisecon" | "mseconds" => Unit::Millisecond,
        "s" | "sec" | "secs" | "second" | "seconds" => Unit::Second,
        "m" | "min" | "mins" | "minute" | "minutes" => Unit::Minute,
        "h" | "hr" | "hrs" | "hour" | "hours" => Unit::Hour,
        "d" | "day" | "days" => Unit::Day,
        "w" | "week" | "weeks" => Unit::Week,
        "mon" | "mons" | "month" | "months" => Unit::Month,
        "y" | "yr" | "yrs" | "year" | "years" => Unit::Year,
        "dec" | "decs" | "decade" | "decades" => Unit::Decade,
        "c" | "cent" | "century" | "centuries" => Unit::Century,
        "mil" | "mils" | "millennium" | "millennia" => Unit::Millennium,
        "qtr" | "quarter" | "timezone" | "timezone_h" | "timezone_m" => Unit::Other,
        _ => return None,
    };
    Some(IntervalWord::Unit(unit))
}
