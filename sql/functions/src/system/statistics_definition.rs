//! Extended statistics as SQL text.

use std::sync::Arc;

use catalog::{Catalog, Descriptor, StatisticsDescriptor, TableDescriptor};
use types::{ArrayValue, Datum, Oid, quote::quote_identifier};

use super::{
    definition::{column_name, expression_text},
    names::object_name,
};
use crate::EvalContext;

/// Letters of `stxkind` and their words.
const KINDS: [(char, &str); 3] = [('d', "ndistinct"), ('f', "dependencies"), ('m', "mcv")];

/// OID of a view's rule: derived from the view's, since the rule itself has none.
pub fn rule_oid(view: Oid) -> Oid {
    Oid(view.0.wrapping_mul(2048).wrapping_add(2047))
}

fn statistics(catalog: &Catalog, oid: Oid) -> Option<(&StatisticsDescriptor, &TableDescriptor)> {
    match catalog.get(oid)? {
        Descriptor::Statistics(found) => Some((&**found, &**catalog.table(found.table)?)),
        _ => None,
    }
}

/// An expression as it stands in a list of columns: in brackets unless it looks like a call.
fn expressions(env: &EvalContext, found: &StatisticsDescriptor, table: &TableDescriptor) -> Vec<String> {
    let shown = |text: &String| {
        let text = expression_text(env, table, text, None, false);
        let call = text.ends_with(')') && !text.starts_with('(');
        if call || text.starts_with('(') { text } else { format!("({text})") }
    };
    found.expressions.iter().map(shown).collect()
}

/// The columns and expressions that statistics are about.
pub(super) fn statistics_columns(env: &EvalContext, catalog: &Catalog, oid: Oid) -> Option<String> {
    let (found, table) = statistics(catalog, oid)?;
    let columns = found.columns.iter().filter_map(|id| column_name(table, *id));
    Some(columns.chain(expressions(env, found, table)).collect::<Vec<_>>().join(", "))
}

/// The expressions alone, as an array.
pub(super) fn statistics_expressions(env: &EvalContext, catalog: &Catalog, oid: Oid) -> Datum {
    let Some((found, table)) = statistics(catalog, oid) else { return Datum::Null };
    if found.expressions.is_empty() {
        return Datum::Null;
    }
    let values: Vec<Datum> = expressions(env, found, table).into_iter().map(Datum::text).collect();
    let dims = vec![(i32::try_from(values.len()).unwrap_or(i32::MAX), 1)];
    Datum::Array(Arc::new(ArrayValue { element: Oid::TEXT, dims, values }))
}

/// CREATE STATISTICS.
pub(super) fn statistics_definition(env: &EvalContext, catalog: &Catalog, oid: Oid) -> Option<String> {
    let (found, table) = statistics(catalog, oid)?;
    let schema = quote_identifier(catalog.schema_name(found.schema)?);
    let known: Vec<&str> =
        KINDS.iter().filter(|(letter, _)| found.kinds.contains(*letter)).map(|(_, word)| *word).collect();
    let several = found.columns.len() + found.expressions.len() > 1;
    let kinds = if several && known.len() < KINDS.len() { format!(" ({})", known.join(", ")) } else { String::new() };
    let columns = statistics_columns(env, catalog, oid)?;
    let name = quote_identifier(&found.name);
    let table = object_name(env, Oid::REGCLASS, table.oid.0);
    Some(format!("CREATE STATISTICS {schema}.{name}{kinds} ON {columns} FROM {table}"))
}
