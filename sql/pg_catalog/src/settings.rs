//! `pg_settings` and `pg_config`.

use settings::{Kind as ParameterKind, ParameterRow};
use types::{Datum, Oid};

use crate::{Rows, Source, array};

/// Type, least and greatest value, and the values of an enumeration.
fn kind(kind: &ParameterKind) -> (&'static str, Datum, Datum, Datum) {
    let number = |value: String| Datum::text(value);
    match kind {
        ParameterKind::Bool => ("bool", Datum::Null, Datum::Null, Datum::Null),
        ParameterKind::Integer { min, max } => {
            ("integer", number(min.to_string()), number(max.to_string()), Datum::Null)
        }
        ParameterKind::Real { min, max } => ("real", number(min.to_string()), number(max.to_string()), Datum::Null),
        ParameterKind::Enum { values } => {
            let values = values.iter().copied().map(Datum::text).collect();
            ("enum", Datum::Null, Datum::Null, array(Oid::TEXT, 1, values))
        }
        ParameterKind::String => ("string", Datum::Null, Datum::Null, Datum::Null),
    }
}

/// Where the value comes from.
fn origin(row: &ParameterRow) -> &'static str {
    if row.value != row.reset {
        "session"
    } else if row.parameter.cluster && row.value != row.parameter.default {
        "configuration file"
    } else if row.value != row.parameter.default && !matches!(row.parameter.context.name(), "user" | "superuser") {
        "command line"
    } else if row.value != row.parameter.default {
        "client"
    } else {
        "default"
    }
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    let rights = source.rights();
    for row in source.settings.iter().filter(|row| rights.reads_setting(row.parameter.name)) {
        let parameter = row.parameter;
        let (kind, min, max, values) = kind(&parameter.kind);
        let unit = if parameter.unit.is_empty() { Datum::Null } else { Datum::text(parameter.unit) };
        rows.add([
            ("name", Datum::text(parameter.name)),
            ("setting", Datum::text(row.value.as_str())),
            ("unit", unit),
            ("category", Datum::text(parameter.category)),
            ("short_desc", Datum::text(parameter.description)),
            ("context", Datum::text(parameter.context.name())),
            ("vartype", Datum::text(kind)),
            ("source", Datum::text(origin(row))),
            ("min_val", min),
            ("max_val", max),
            ("enumvals", values),
            ("boot_val", Datum::text(parameter.default)),
            ("reset_val", Datum::text(row.reset.as_str())),
            ("pending_restart", Datum::Bool(false)),
        ]);
    }
}

/// What `pg_config` says of a build. PostgreSQL's own clients look for its parts by these names.
const BUILD: [&str; 23] = [
    "BINDIR",
    "DOCDIR",
    "HTMLDIR",
    "INCLUDEDIR",
    "PKGINCLUDEDIR",
    "INCLUDEDIR-SERVER",
    "LIBDIR",
    "PKGLIBDIR",
    "LOCALEDIR",
    "MANDIR",
    "SHAREDIR",
    "SYSCONFDIR",
    "PGXS",
    "CONFIGURE",
    "CC",
    "CPPFLAGS",
    "CFLAGS",
    "CFLAGS_SL",
    "LDFLAGS",
    "LDFLAGS_EX",
    "LDFLAGS_SL",
    "LIBS",
    "VERSION",
];

/// `pg_config`: there is one file, and what compiled it is not a C compiler. PostgreSQL says the same of what it does not know.
pub(crate) fn build(rows: &mut Rows) {
    let directory = || Some(std::env::current_exe().ok()?.parent()?.display().to_string());
    for name in BUILD {
        let setting = match name {
            "BINDIR" => directory(),
            "VERSION" => Some(concat!("PostgreSQL 15.0 (ShardDB ", env!("CARGO_PKG_VERSION"), ")").to_owned()),
            _ => None,
        };
        rows.add([("name", Datum::text(name)), ("setting", Datum::text(setting.unwrap_or("not recorded".to_owned())))]);
    }
}
