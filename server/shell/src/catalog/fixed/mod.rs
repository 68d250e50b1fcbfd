//! Lists whose query is the same for everybody. Their columns are those of psql, so that people and programs find what they know.

mod comments;
mod foreign;
mod methods;
mod server;
mod types;
mod words;

pub(in crate::catalog) use self::types::FUNCTIONS;
use super::pattern::Named;

/// A list.
#[derive(Clone, Copy)]
pub(super) struct Fixed {
    /// Without backslash, `S` and `+`.
    commands: &'static [&'static str],
    pub(super) title: &'static str,
    /// What `{+…}` encloses is shown only to those who want more, `{-…}` only to others.
    pub(super) columns: &'static str,
    pub(super) from: &'static str,
    /// What holds for all that the list can show.
    pub(super) always: &'static str,
    /// What holds for what users have made.
    pub(super) hidden: &'static str,
    /// Where each pattern is looked for; of several places for one pattern any will do.
    pub(super) named: &'static [&'static [Named]],
    pub(super) order: &'static str,
    /// How an empty list is told, where it is no table.
    pub(super) none: &'static str,
    /// Whether the number of rows is told.
    pub(super) counts: bool,
}

/// The list of a command, without backslash, `S` and `+`.
pub(super) fn find(command: &str) -> Option<&'static Fixed> {
    let all = [&server::SERVER[..], &types::TYPES, &methods::METHODS, &foreign::FOREIGN, &words::WORDS];
    let all = all.into_iter().flatten().chain([&comments::COMMENTS]);
    all.into_iter().find(|list| list.commands.contains(&command))
}

/// Holds for schemas that users have made.
pub(super) const USERS: &str =
    "n.nspname <> 'pg_catalog' AND n.nspname !~ '^pg_toast' AND n.nspname <> 'information_schema'";

const NOBODY: Named = Named { schema: "", name: "", other: "", visible: "" };

const PLAIN: Fixed = Fixed {
    commands: &[],
    title: "",
    columns: "",
    from: "",
    always: "",
    hidden: "",
    named: &[],
    order: "1",
    none: "",
    counts: true,
};

/// How types are named.
const TYPE: Named = Named {
    schema: "n.nspname",
    name: "t.typname",
    other: "pg_catalog.format_type(t.oid, NULL)",
    visible: "pg_catalog.pg_type_is_visible(t.oid)",
};
