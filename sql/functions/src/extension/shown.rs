//! The names of what extensions bring along, as a definition shows them: with the schema where the search path needs it.
//!
//! `pg_dump` reads and restores definitions with an empty search path.

use types::{FormatSettings, quote::quote_identifier};

use super::{EXTENSIONS, Extension, functions_of};
use crate::{Aggregate, Function};

fn prefix(format: &FormatSettings, has_it: impl Fn(&'static Extension) -> bool) -> String {
    let found = format.names.as_ref().zip(EXTENSIONS.iter().find(|extension| has_it(extension)));
    found.map_or_else(String::new, |(names, extension)| names.extension_prefix(extension.name))
}

fn prefix_of(function: &Function, format: &FormatSettings) -> String {
    prefix(format, |extension| {
        functions_of(extension).any(|own| std::ptr::eq(own, function))
            || extension.granted.iter().any(|own| own.name == function.name)
    })
}

/// The name of a function.
pub fn function(function: &Function, format: &FormatSettings) -> String {
    prefix_of(function, format) + &quote_identifier(function.name)
}

/// The symbol of an operator.
pub fn operator(function: &Function, format: &FormatSettings) -> String {
    let symbol = function.operator.unwrap_or(function.name);
    match prefix_of(function, format).as_str() {
        "" => symbol.to_owned(),
        prefix => format!("OPERATOR({prefix}{symbol})"),
    }
}

/// The name of an aggregate.
pub fn aggregate(aggregate: &Aggregate, format: &FormatSettings) -> String {
    prefix(format, |extension| extension.aggregates.iter().any(|own| std::ptr::eq(own, aggregate)))
        + &quote_identifier(aggregate.name)
}

/// The name of a collation.
pub fn collation(name: &str, format: &FormatSettings) -> String {
    format.names.as_ref().map_or_else(|| quote_identifier(name).into_owned(), |names| names.collation_shown(name))
}
