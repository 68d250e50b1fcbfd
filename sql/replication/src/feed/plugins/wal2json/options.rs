//! The options of `wal2json`.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::feed::{
    plugins::{flag, unknown_option, unreadable_option},
    published::PublishedTable,
};

const ACTIONS: [&str; 4] = ["insert", "update", "delete", "truncate"];

/// A schema and a table; `None` stands for any.
type TablePattern = [Option<String>; 2];

#[derive(Default)]
pub(super) struct Options {
    pub(super) is_per_change: bool,
    pub(super) has_transactions: bool,
    pub(super) has_xids: bool,
    pub(super) has_timestamps: bool,
    pub(super) has_lsns: bool,
    pub(super) has_schemas: bool,
    pub(super) has_types: bool,
    pub(super) has_modifiers: bool,
    pub(super) has_type_oids: bool,
    pub(super) has_positions: bool,
    pub(super) has_not_null: bool,
    pub(super) has_defaults: bool,
    pub(super) has_primary_keys: bool,
    pub(super) resolves_domains: bool,
    pub(super) quotes_numbers: bool,
    pub(super) is_pretty: bool,
    pub(super) is_chunked: bool,
    actions: Option<Vec<String>>,
    added_tables: Option<Vec<TablePattern>>,
    filtered_tables: Vec<TablePattern>,
    added_prefixes: Vec<String>,
    filtered_prefixes: Vec<String>,
}

impl Options {
    pub(super) fn new(given: &[(String, String)]) -> SqlResult<Self> {
        let mut options =
            Self { has_transactions: true, has_schemas: true, has_types: true, has_modifiers: true, ..Self::default() };
        given.iter().try_for_each(|(name, value)| options.set(name, value))?;
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> SqlResult<()> {
        let bad_list = || SqlError::new(SqlState::InvalidName, unreadable_option(name, value).message().to_owned());
        let words = || Ok::<_, SqlError>(items(value, ',').ok_or_else(bad_list)?.into_iter().map(unescaped).collect());
        let tables =
            || items(value, ',').and_then(|items| items.into_iter().map(table_pattern).collect()).ok_or_else(bad_list);
        match name {
            _ if let Some(flagged) = self.flag(name) => *flagged = flag(name, value)?,
            "format-version" => match value.trim().parse::<i32>().map_err(|_| unreadable_option(name, value))? {
                version @ (1 | 2) => self.is_per_change = version == 2,
                version => return Err(SqlError::unsupported(format!("format version {version} of wal2json"))),
            },
            "actions" => {
                let actions: Vec<String> = words()?;
                if let Some(unknown) = actions.iter().find(|action| !ACTIONS.contains(&action.as_str())) {
                    return Err(unreadable_option(name, unknown));
                }
                self.actions = Some(actions).filter(|actions| !actions.is_empty());
            }
            "add-tables" => self.added_tables = Some(tables()?).filter(|tables: &Vec<_>| !tables.is_empty()),
            "filter-tables" => self.filtered_tables = tables()?,
            "add-msg-prefixes" => self.added_prefixes = words()?,
            "filter-msg-prefixes" => self.filtered_prefixes = words()?,
            // Journals do not say whether a subscription has made a change.
            "include-origin" if !flag(name, value)? => {}
            "include-origin" | "filter-origins" => {
                return Err(SqlError::unsupported(format!("the wal2json option {name}")));
            }
            _ => return Err(unknown_option(name, value)),
        }
        Ok(())
    }

    fn flag(&mut self, name: &str) -> Option<&mut bool> {
        Some(match name {
            "include-transaction" => &mut self.has_transactions,
            "include-xids" => &mut self.has_xids,
            "include-timestamp" => &mut self.has_timestamps,
            "include-lsn" => &mut self.has_lsns,
            "include-schemas" => &mut self.has_schemas,
            "include-types" => &mut self.has_types,
            "include-typmod" => &mut self.has_modifiers,
            "include-type-oids" => &mut self.has_type_oids,
            "include-column-positions" => &mut self.has_positions,
            "include-not-null" => &mut self.has_not_null,
            "include-default" => &mut self.has_defaults,
            "include-pk" => &mut self.has_primary_keys,
            "include-domain-data-type" => &mut self.resolves_domains,
            "numeric-data-types-as-string" => &mut self.quotes_numbers,
            "pretty-print" => &mut self.is_pretty,
            "write-in-chunks" => &mut self.is_chunked,
            _ => return None,
        })
    }

    pub(super) fn sends(&self, action: &str, table: &PublishedTable) -> bool {
        let names = [&table.schema, &table.table.name];
        let fits = |pattern: &TablePattern| {
            pattern.iter().zip(names).all(|(wanted, own)| wanted.as_ref().is_none_or(|wanted| wanted == own))
        };
        self.actions.as_ref().is_none_or(|actions| actions.iter().any(|known| known == action))
            && !self.filtered_tables.iter().any(fits)
            && self.added_tables.as_ref().is_none_or(|added| added.iter().any(fits))
    }

    pub(super) fn sends_message(&self, prefix: &String) -> bool {
        !self.filtered_prefixes.contains(prefix)
            && (self.added_prefixes.is_empty() || self.added_prefixes.contains(prefix))
    }
}

/// The parts between separators that no backslash escapes, without the spaces around them. `None` if one is empty or has a
/// space inside that is not escaped.
fn items(text: &str, separator: char) -> Option<Vec<&str>> {
    let unescaped = |wanted: &dyn Fn(char) -> bool, text| {
        let mut is_escaped = false;
        let is_wanted = |c: char| {
            let is_plain = !is_escaped;
            is_escaped = is_plain && c == '\\';
            is_plain && wanted(c)
        };
        str::split(text, is_wanted).collect::<Vec<_>>()
    };
    let word = |part| {
        let mut words = unescaped(&char::is_whitespace, part).into_iter().filter(|word| !word.is_empty());
        words.next().filter(|_| words.next().is_none())
    };
    if text.trim().is_empty() {
        return Some(Vec::new());
    }
    unescaped(&|c| c == separator, text).into_iter().map(word).collect()
}

fn unescaped(text: &str) -> String {
    let mut chars = text.chars();
    std::iter::from_fn(|| chars.next().and_then(|c| if c == '\\' { chars.next() } else { Some(c) })).collect()
}

fn table_pattern(text: &str) -> Option<TablePattern> {
    let parts: [&str; 2] = items(text, '.')?.try_into().ok()?;
    Some(parts.map(|part| (part != "*").then(|| unescaped(part))))
}
