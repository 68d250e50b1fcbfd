//! String parameters with a syntax of their own: DateStyle, client_encoding, search_path.

use catalog::Catalog;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{DateOrder, DateStyle, Encoding, quote::quote_identifier, textsearch::Configuration};

use crate::value::invalid_value;

/// Applies a DateStyle list to the present style.
pub(crate) fn date_style(text: &str, present: (DateStyle, DateOrder)) -> SqlResult<(DateStyle, DateOrder)> {
    let (mut style, mut order) = present;
    let (mut styles, mut orders) = (Vec::new(), Vec::new());
    for word in text.split(',').map(str::trim).filter(|word| !word.is_empty()) {
        match word.to_ascii_lowercase().as_str() {
            "iso" => style = DateStyle::Iso,
            "sql" => style = DateStyle::Sql,
            "postgres" => style = DateStyle::Postgres,
            "german" => {
                style = DateStyle::German;
                order = DateOrder::Dmy;
            }
            "ymd" => order = DateOrder::Ymd,
            "dmy" | "euro" | "european" => order = DateOrder::Dmy,
            "mdy" | "us" | "noneuro" | "noneuropean" => order = DateOrder::Mdy,
            "default" => (style, order) = (DateStyle::Iso, DateOrder::Mdy),
            _ => {
                let detail = format!("Unrecognized key word: \"{word}\".");
                return Err(invalid_value("DateStyle", text).with_detail(detail));
            }
        }
        match word.to_ascii_lowercase().as_str() {
            "iso" | "sql" | "postgres" | "german" => styles.push(style),
            "default" => {}
            _ => orders.push(order),
        }
    }
    if styles.iter().any(|given| *given != styles[0]) || orders.iter().any(|given| *given != orders[0]) {
        return Err(invalid_value("DateStyle", text).with_detail("Conflicting \"datestyle\" specifications."));
    }
    Ok((style, order))
}

/// As SHOW prints it.
pub(crate) fn show_date_style((style, order): (DateStyle, DateOrder)) -> String {
    let style = match style {
        DateStyle::Iso => "ISO",
        DateStyle::Sql => "SQL",
        DateStyle::Postgres => "Postgres",
        DateStyle::German => "German",
    };
    let order = match order {
        DateOrder::Mdy => "MDY",
        DateOrder::Dmy => "DMY",
        DateOrder::Ymd => "YMD",
    };
    format!("{style}, {order}")
}

/// The encoding's own name.
pub(crate) fn client_encoding(text: &str) -> SqlResult<&'static str> {
    let refused = || invalid_value("client_encoding", text);
    let encoding = Encoding::named(text).ok_or_else(refused)?;
    if encoding.is_converted() {
        return Ok(encoding.name());
    }
    let detail = format!("Conversion between {} and UTF8 is not supported.", encoding.name());
    Err(SqlError::new(SqlState::FeatureNotSupported, refused().message()).with_detail(detail))
}

/// Splits a list of identifiers: quoted ones as they are, others folded to lower case.
pub(crate) fn identifier_list(name: &str, text: &str) -> SqlResult<Vec<String>> {
    let mut names = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let (identifier, tail) = match rest.strip_prefix('"') {
            Some(quoted) => quoted_identifier(quoted).ok_or_else(|| invalid_list(name, text))?,
            None => {
                let end = rest.find(|c: char| c == ',' || c.is_whitespace()).unwrap_or(rest.len());
                (rest[..end].to_lowercase(), &rest[end..])
            }
        };
        names.push(identifier);
        rest = match tail.trim_start() {
            "" => break,
            tail => tail.strip_prefix(',').ok_or_else(|| invalid_list(name, text))?.trim_start(),
        };
        if rest.is_empty() {
            return Err(invalid_list(name, text));
        }
    }
    Ok(names)
}

fn quoted_identifier(text: &str) -> Option<(String, &str)> {
    let mut identifier = String::new();
    let mut chars = text.char_indices();
    while let Some((i, c)) = chars.next() {
        if c != '"' {
            identifier.push(c);
        } else if text[i + 1..].starts_with('"') {
            identifier.push('"');
            chars.next();
        } else {
            return Some((identifier, &text[i + 1..]));
        }
    }
    None
}

fn invalid_list(name: &str, text: &str) -> sql_error::SqlError {
    invalid_value(name, text).with_detail("List syntax is invalid.")
}

/// The text search configuration of a name, with or without its schema.
pub(crate) fn search_configuration(text: &str) -> Option<Configuration> {
    let parts = identifier_list("default_text_search_config", &text.replace('.', ",")).ok()?;
    match parts.as_slice() {
        [name] => Configuration::named(name),
        [schema, name] if schema == "pg_catalog" => Configuration::named(name),
        _ => None,
    }
}

/// The full name of the configuration that somebody has made and that a text means; `None` for built-in ones.
pub(crate) fn own_search_configuration(text: &str, path: &[String], catalog: &Catalog) -> Option<String> {
    if search_configuration(text).is_some() {
        return None;
    }
    let has = |schema: &str, name: &str| {
        let mut own = catalog.schema(schema)?.text_search.configurations.iter();
        own.any(|known| known.name == name).then(|| format!("{}.{}", quote_identifier(schema), quote_identifier(name)))
    };
    match identifier_list("default_text_search_config", &text.replace('.', ",")).ok()?.as_slice() {
        [name] => path.iter().find_map(|schema| has(schema, name)),
        [schema, name] => has(schema, name),
        _ => None,
    }
}

/// The configuration that the parameter names, if it is not built in. It may be gone meanwhile.
pub fn named_configuration(text: &str, catalog: &Catalog) -> Option<Configuration> {
    if search_configuration(text).is_some() {
        return None;
    }
    let parts = identifier_list("default_text_search_config", &text.replace('.', ",")).ok()?;
    let [schema, name] = parts.as_slice() else { return None };
    let own = catalog.schema(schema).and_then(|schema| {
        schema.text_search.configurations.iter().find(|known| known.name == *name).map(|known| known.oid)
    });
    let found = own.and_then(|oid| Configuration::find(oid, Some(catalog)).ok().flatten());
    Some(found.unwrap_or_else(|| Configuration::missing(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_identifiers() {
        let list = identifier_list("search_path", "\"a b\", C, \"$user\", \"x\"\"y\"").expect("a list");
        assert_eq!(list, ["a b", "c", "$user", "x\"y"]);
        assert!(identifier_list("search_path", "a,").is_err());
        assert_eq!(identifier_list("search_path", "\"\"").expect("a list"), [""]);
    }

    #[test]
    fn date_styles_combine() {
        let iso = (DateStyle::Iso, DateOrder::Mdy);
        assert_eq!(show_date_style(date_style("german", iso).expect("known")), "German, DMY");
        assert_eq!(show_date_style(date_style("iso, dmy", iso).expect("known")), "ISO, DMY");
        assert!(date_style("foo", iso).is_err());
    }
}
