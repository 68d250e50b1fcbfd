//! The settings `plpgsql.*`.

use functions::EvalContext;
use plpgsql::tree::Conflict;
use sql_error::{Notice, SqlError, SqlResult};

/// What is done about code that is legal, but likely to be wrong.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExtraCheck {
    Off,
    Warning,
    Error,
}

impl ExtraCheck {
    /// By whether `plpgsql.extra_errors` or `plpgsql.extra_warnings` lists a check.
    fn named(eval: &EvalContext, check: &str) -> Self {
        let is_meant = |word: &str| ["all", check].iter().any(|known| word.trim().eq_ignore_ascii_case(known));
        let lists = |name| setting(eval, name).split(',').any(is_meant);
        match () {
            () if lists("plpgsql.extra_errors") => Self::Error,
            () if lists("plpgsql.extra_warnings") => Self::Warning,
            () => Self::Off,
        }
    }

    pub(crate) fn report(self, session: &mut dyn crate::Host, finding: impl FnOnce() -> SqlError) -> SqlResult<()> {
        match self {
            Self::Off => Ok(()),
            Self::Warning => {
                session.raise_notice(Notice { severity: sql_error::Severity::Warning, message: finding() })
            }
            Self::Error => Err(finding()),
        }
    }
}

pub(crate) struct Options {
    pub(crate) checks_asserts: bool,
    /// Of functions without `#variable_conflict`.
    pub(crate) conflict: Conflict,
    pub(crate) too_many_rows: ExtraCheck,
    pub(crate) strict_multi_assignment: ExtraCheck,
}

impl Options {
    pub(crate) fn of(eval: &EvalContext) -> Self {
        Self {
            checks_asserts: setting(eval, "plpgsql.check_asserts") != "off",
            conflict: match setting(eval, "plpgsql.variable_conflict").as_str() {
                "use_variable" => Conflict::UseVariable,
                "use_column" => Conflict::UseColumn,
                _ => Conflict::Error,
            },
            too_many_rows: ExtraCheck::named(eval, "too_many_rows"),
            strict_multi_assignment: ExtraCheck::named(eval, "strict_multi_assignment"),
        }
    }
}

fn setting(eval: &EvalContext, name: &str) -> String {
    eval.host.as_deref().and_then(|host| host.setting(name)).unwrap_or_default()
}
