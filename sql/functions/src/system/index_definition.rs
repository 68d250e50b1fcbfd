//! Indexes as the SQL that makes them.

use std::fmt::Write;

use catalog::{Catalog, IndexColumn, IndexDescriptor, IndexMethod, TableDescriptor};
use types::{Oid, quote::quote_identifier};

use super::{
    definition::{column_name, expression_text, qualified},
    object_name,
};
use crate::{EvalContext, builtin};

/// A key of an index: the column's name, or the expression, in brackets unless it is a call.
pub fn index_key_text(
    env: &EvalContext,
    table: &TableDescriptor,
    column: &IndexColumn,
    pretty: bool,
) -> Option<String> {
    let Some(expression) = &column.expression else { return column_name(table, column.column) };
    let text = expression_text(env, table, &expression.text, None, pretty);
    Some(if is_call(&text) { text } else { format!("({text})") })
}

/// Whether a text is one function call and nothing else.
fn is_call(text: &str) -> bool {
    let mut quoted = false;
    let name = text.find(|c: char| {
        quoted ^= c == '"';
        !(quoted || c.is_alphanumeric() || matches!(c, '_' | '.' | '"'))
    });
    if !name.is_some_and(|end| end > 0 && text[end..].starts_with('(')) {
        return false;
    }
    let (mut depth, mut quote) = (0, None);
    for (at, c) in text.char_indices() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"') => quote = Some(c),
            (None, '(') => depth += 1,
            (None, ')') => {
                depth -= 1;
                if depth == 0 {
                    return at + 1 == text.len();
                }
            }
            _ => {}
        }
    }
    false
}

/// A key with how it is compared and its direction, where these are not the usual ones.
fn decorated(
    env: &EvalContext,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    column: &IndexColumn,
    pretty: bool,
) -> Option<String> {
    let mut out = index_key_text(env, table, column, pretty)?;
    if let Some(collation) = &column.collation {
        out.push_str(" COLLATE ");
        out.push_str(&crate::shown::collation(collation, &env.format));
    }
    if let Some(class) = &column.operator_class {
        out.push(' ');
        let extension = builtin::operator_class_named(index.method, class).and_then(builtin::extension_of_class);
        out.extend(
            env.format.names.as_ref().zip(extension).map(|(names, extension)| names.extension_prefix(extension)),
        );
        out.push_str(&quote_identifier(class));
        if !column.class_options.is_empty() {
            out.push_str(&format!(" ({})", storage_options(&column.class_options)));
        }
    }
    if index.method == IndexMethod::Btree {
        out.push_str(match (column.descending, column.nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, true) => " DESC",
            (true, false) => " DESC NULLS LAST",
        });
    }
    Some(out)
}

/// Storage parameters as they stand in WITH.
fn storage_options(options: &[(String, String)]) -> String {
    let one = |(name, value): &(String, String)| {
        let plain = quote_identifier(value) == value.as_str();
        let value = if plain { value.clone() } else { format!("'{}'", value.replace('\'', "''")) };
        format!("{}={value}", quote_identifier(name))
    };
    options.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// An index as pg_get_indexdef shows it. The pretty form names the table as the search path finds it.
pub fn index_definition(
    env: &EvalContext,
    catalog: &Catalog,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    pretty: bool,
) -> Option<String> {
    let columns = index.columns.iter().map(|column| decorated(env, table, index, column, pretty));
    let columns: Option<Vec<String>> = columns.collect();
    let relation = match pretty {
        true => object_name(env, Oid::REGCLASS, table.oid.0),
        false => qualified(catalog, table.schema, &table.name)?,
    };
    let mut out = format!(
        "CREATE {}INDEX {} ON {}{relation} USING {} ({})",
        if index.unique || temporal_key(env, table, index).is_some() { "UNIQUE " } else { "" },
        quote_identifier(&index.name),
        // Those of partitions have definitions of their own.
        if table.family.is_partitioned() { "ONLY " } else { "" },
        index.method.name(),
        columns?.join(", ")
    );
    if !index.include.is_empty() {
        let names: Option<Vec<String>> = index.include.iter().map(|id| column_name(table, *id)).collect();
        write!(out, " INCLUDE ({})", names?.join(", ")).expect("a string takes every write");
    }
    if index.nulls_not_distinct {
        out.push_str(" NULLS NOT DISTINCT");
    }
    if !index.options.is_empty() {
        write!(out, " WITH ({})", storage_options(&index.options)).expect("a string takes every write");
    }
    if let Some(predicate) = &index.predicate {
        write!(out, " WHERE {}", expression_text(env, table, predicate, None, pretty))
            .expect("a string takes every write");
    }
    Some(out)
}

/// An exclusion constraint by its index, as pg_get_constraintdef shows it.
pub(super) fn exclusion(
    env: &EvalContext,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    pretty: bool,
) -> Option<String> {
    let keys = index.columns.iter().zip(&index.exclusion).map(|(column, operator)| {
        let key = decorated(env, table, index, column, pretty)?;
        let (name, sql_type) = (builtin::operator(*operator)?.name, column.sql_type(table)?.base());
        let symbol = match sql_type.oid.user_type() {
            Some(types::UserType::Base) => crate::shown::operator(
                crate::resolve_operator(name, Some(sql_type), sql_type).ok()?.function,
                &env.format,
            ),
            _ => name.to_owned(),
        };
        Some(format!("{key} WITH {symbol}"))
    });
    let keys: Option<Vec<String>> = keys.collect();
    let mut out = format!("EXCLUDE USING {} ({})", index.method.name(), keys?.join(", "));
    if !index.include.is_empty() {
        let names: Option<Vec<String>> = index.include.iter().map(|id| column_name(table, *id)).collect();
        write!(out, " INCLUDE ({})", names?.join(", ")).expect("a string takes every write");
    }
    if !index.options.is_empty() {
        write!(out, " WITH ({})", storage_options(&index.options)).expect("a string takes every write");
    }
    if let Some(predicate) = &index.predicate {
        write!(out, " WHERE ({})", expression_text(env, table, predicate, None, pretty))
            .expect("a string takes every write");
    }
    Some(out)
}

/// The key WITHOUT OVERLAPS that an index enforces. To PostgreSQL 15's clients it is an exclusion constraint.
pub fn temporal_key(
    env: &EvalContext,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> Option<catalog::TemporalKey> {
    table.constraints.iter().find(|found| Some(found.oid) == index.constraint)?.temporal.filter(|_| env.presents_18())
}

#[cfg(test)]
mod tests {
    use super::is_call;

    #[test]
    fn only_whole_calls_go_without_brackets() {
        assert!(is_call("lower((name)::text)"));
        assert!(is_call("\"My\".f(a, ')')"));
        assert!(!is_call("lower(a) || lower(b)"));
        assert!(!is_call("(a + b)"));
        assert!(!is_call("(a)::text"));
    }
}
