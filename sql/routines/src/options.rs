//! The settings `plpgsql.*`.

use functions::EvalContext;
use plpgsql::{ExtraCheck, tree::Conflict};
use sql_error::{Notice, SqlError, SqlResult};

pub(crate) fn report(
    check: ExtraCheck,
    session: &mut dyn crate::Host,
    finding: impl FnOnce() -> SqlError,
) -> SqlResult<()> {
    match check {
        ExtraCheck::Off => Ok(()),
        ExtraCheck::Warning => {
            session.raise_notice(Notice { severity: sql_error::Severity::Warning, message: finding() })
        }
        ExtraCheck::Error => Err(finding()),
    }
}

pub(crate) struct Options {
    pub(crate) checks_asserts: bool,
    /// Of functions without `#variable_conflict`.
    pub(crate) conflict: Conflict,
    /// Of functions without `#print_strict_params`.
    pub(crate) prints_strict_params: bool,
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
            prints_strict_params: setting(eval, "plpgsql.print_strict_params") == "on",
            too_many_rows: ExtraCheck::named("too_many_rows", |name| setting(eval, name)),
            strict_multi_assignment: ExtraCheck::named("strict_multi_assignment", |name| setting(eval, name)),
        }
    }
}

fn setting(eval: &EvalContext, name: &str) -> String {
    eval.host.as_deref().and_then(|host| host.setting(name)).unwrap_or_default()
}
