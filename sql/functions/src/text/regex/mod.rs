//! Functions and operators on regular expressions.

mod functions;
mod similar;

pub(crate) use functions::{INSPECT, REPLACE, SPLIT, matches, split};
pub(crate) use operators::OPERATORS;
pub(crate) use similar::SIMILAR;

mod operators {
    //! `~`, `!~`, `~*` and `!~*`.

    use sql_error::SqlResult;
    use types::{
        Oid,
        regex::{Options, compile},
    };

    use crate::{Function, table::operator, value::two};

    const SENSITIVE: Options = Options::NONE;
    const INSENSITIVE: Options = Options { ignore_case: true, ..Options::NONE };

    fn test(text: &str, pattern: &str, flags: Options) -> SqlResult<bool> {
        compile(pattern, flags)?.is_match(text)
    }

    macro_rules! operators {
        ($($prefix:literal $left:ident;)*) => { &[$(
            operator(concat!($prefix, "regexeq"), "~", &[Oid::$left, Oid::TEXT], Oid::BOOL, |_, args| {
                two(args, |text: &str, pattern: &str| test(text, pattern, SENSITIVE))
            }),
            operator(concat!($prefix, "regexne"), "!~", &[Oid::$left, Oid::TEXT], Oid::BOOL, |_, args| {
                two(args, |text: &str, pattern: &str| test(text, pattern, SENSITIVE).map(|found| !found))
            }),
            operator(concat!($prefix, "icregexeq"), "~*", &[Oid::$left, Oid::TEXT], Oid::BOOL, |_, args| {
                two(args, |text: &str, pattern: &str| test(text, pattern, INSENSITIVE))
            }),
            operator(concat!($prefix, "icregexne"), "!~*", &[Oid::$left, Oid::TEXT], Oid::BOOL, |_, args| {
                two(args, |text: &str, pattern: &str| test(text, pattern, INSENSITIVE).map(|found| !found))
            }),
        )*] };
    }

    /// The matching operators.
    pub(crate) static OPERATORS: &[Function] = operators! {
        "text" TEXT;
        "bpchar" BPCHAR;
        "name" NAME;
    };
}
