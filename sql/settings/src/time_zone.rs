//! The time zones `SET TIME ZONE` takes.

use types::{TimeZone, datetime::parse_zone_setting};

/// The zone of this name and the name SHOW prints.
pub(crate) fn parse(text: &str) -> Option<(TimeZone, String)> {
    let text = text.trim();
    let own = text.eq_ignore_ascii_case("default") || text.eq_ignore_ascii_case("local");
    let zone = if own { TimeZone::Named(types::datetime::NamedZone::utc()) } else { parse_zone_setting(text)? };
    let shown = match &zone {
        TimeZone::Named(zone) => zone.name().to_owned(),
        TimeZone::Posix(zone) => zone.name.clone(),
        TimeZone::Fixed(_, text) => text.clone(),
    };
    Some((zone, shown))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_offsets() {
        let shown = |text: &str| parse(text).map(|(_, shown)| shown);
        assert_eq!(shown("europe/paris").as_deref(), Some("Europe/Paris"));
        assert_eq!(shown("+3").as_deref(), Some("<+03>-03"));
        assert_eq!(shown("-3.5").as_deref(), Some("<-03:30>+03:30"));
        assert_eq!(shown("Foo-3").as_deref(), Some("FOO-3"));
        assert_eq!(shown("local").as_deref(), Some("UTC"));
        assert_eq!(shown("foo"), None);
    }
}
