//! XMLTABLE: a row for each node that a path finds, with what further paths find from there.

use sql_error::{SqlError, SqlResult, SqlState};
use sxd_xpath::{Value, XPath};

use super::{
    path::{Namespaces, compile, context, failed},
    tree::with_tree,
    write,
};

/// Values of the columns for each row; `is_xml` tells which of them keep their tags.
pub fn rows(
    row_path: &str,
    document: &str,
    columns: &[(&str, bool)],
    namespaces: &Namespaces<'_>,
) -> SqlResult<Vec<Vec<Option<String>>>> {
    let row_path = compile(row_path, namespaces)?;
    let columns = columns.iter().map(|(path, is_xml)| Ok((compile(path, namespaces)?, *is_xml)));
    let columns = columns.collect::<SqlResult<Vec<(XPath, bool)>>>()?;
    with_tree(document, |document| {
        let context = context(namespaces);
        let found = row_path.evaluate(&context, document.root()).map_err(|error| failed(&error))?;
        let Value::Nodeset(nodes) = found else { return Ok(Vec::new()) };
        let mut rows = Vec::with_capacity(nodes.size());
        for node in nodes.document_order() {
            let cells = columns.iter().map(|(path, is_xml)| {
                let found = path.evaluate(&context, node).map_err(|error| failed(&error))?;
                value(found, *is_xml)
            });
            rows.push(cells.collect::<SqlResult<_>>()?);
        }
        Ok(rows)
    })
}

fn value(found: Value<'_>, is_xml: bool) -> SqlResult<Option<String>> {
    Ok(match found {
        Value::Nodeset(nodes) if nodes.size() == 0 => None,
        Value::Nodeset(nodes) if is_xml => Some(nodes.document_order().into_iter().map(write::node).collect()),
        Value::Nodeset(nodes) if nodes.size() > 1 => {
            let message = "more than one value returned by column XPath expression";
            return Err(SqlError::new(SqlState::CardinalityViolation, message));
        }
        scalar if is_xml => Some(write::escape(&scalar.string())),
        other => Some(other.string()),
    })
}
