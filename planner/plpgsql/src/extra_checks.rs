//! The settings `plpgsql.extra_errors` and `plpgsql.extra_warnings`.

/// What is done about code that is legal, but likely to be wrong.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ExtraCheck {
    Off,
    Warning,
    Error,
}

impl ExtraCheck {
    /// By which of the two settings lists a check.
    pub fn named(check: &str, setting: impl Fn(&str) -> String) -> Self {
        let is_meant = |word: &str| ["all", check].iter().any(|known| word.trim().eq_ignore_ascii_case(known));
        let lists = |name| setting(name).split(',').any(is_meant);
        match () {
            () if lists("plpgsql.extra_errors") => Self::Error,
            () if lists("plpgsql.extra_warnings") => Self::Warning,
            () => Self::Off,
        }
    }
}
