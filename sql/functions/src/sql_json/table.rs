//! The rows of JSON_TABLE: an array with one cell for each node of the tree that the parser describes.
//!
//! A column's cell is the JSON array of the items at its path, or `null` if the path has failed. It is NULL in the rows of other
//! nested paths. Rows are made as they are asked for, since nested paths multiply them.

use std::sync::Arc;

use sql_error::SqlResult;
use types::{ArrayValue, Datum, Extended, Oid, extended::PathValue};

use crate::{
    EvalContext, SetFunction, SetRows,
    json::invalid,
    jsonpath::Query,
    set::{column, set},
    value::mismatch,
};

struct Node {
    path: PathValue,
    /// From 1; 0 for the root.
    parent: usize,
    kind: Arc<str>,
}

/// An item of a path of rows that has not been visited.
struct Pending {
    /// Number of the path's node.
    node: usize,
    item: Arc<str>,
    ordinal: usize,
    /// The cells of the paths around it.
    around: Arc<[Datum]>,
}

struct Rows {
    env: EvalContext,
    variables: Arc<str>,
    nodes: Vec<Node>,
    /// The next one last.
    pending: Vec<Pending>,
}

impl Rows {
    /// `None` if the path has failed and may.
    fn items(&self, node: &Node, source: &Arc<str>) -> SqlResult<Option<Vec<String>>> {
        let query = Query {
            path: &node.path.0,
            source,
            variables: Some(&self.variables),
            silent: false,
            uses_zone: false,
            env: &self.env,
        };
        match query.all() {
            Err(error) if error.is_about_data() && !node.kind.ends_with('!') => Ok(None),
            items => items.map(Some),
        }
    }

    /// Answers the item's row, unless nested paths have items that give its rows.
    fn visit(&mut self, Pending { node: parent, item, ordinal, around }: Pending) -> SqlResult<Option<Vec<Datum>>> {
        let (mut cells, mut nested) = (around.to_vec(), Vec::new());
        for (at, node) in self.nodes.iter().enumerate().filter(|(_, node)| node.parent == parent) {
            match node.kind.trim_end_matches('!') {
                "number" => cells[at] = Datum::Jsonb(ordinal.to_string().into()),
                "rows" => {
                    nested.extend((1..).zip(self.items(node, &item)?.unwrap_or_default()).map(|found| (at + 1, found)))
                }
                _ => {
                    cells[at] = Datum::Jsonb(
                        self.items(node, &item)?
                            .map_or("null".into(), |items| format!("[{}]", items.join(", ")).into()),
                    )
                }
            }
        }
        if nested.is_empty() {
            return Ok((parent > 0).then_some(cells));
        }
        let around: Arc<[Datum]> = cells.into();
        self.pending.extend(nested.into_iter().rev().map(|(node, (ordinal, item))| Pending {
            node,
            item: item.into(),
            ordinal,
            around: Arc::clone(&around),
        }));
        Ok(None)
    }
}

impl Iterator for Rows {
    type Item = SqlResult<Vec<Datum>>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let next = self.pending.pop()?;
            if let Some(cells) = self.visit(next).transpose() {
                let dims = vec![(self.nodes.len() as i32, 1)];
                return Some(
                    cells.map(|values| vec![Datum::Array(Arc::new(ArrayValue { element: Oid::JSONB, dims, values }))]),
                );
            }
        }
    }
}

fn rows(env: &EvalContext, args: &[Datum]) -> SqlResult<SetRows> {
    let [
        Datum::Jsonb(source),
        Datum::Jsonb(variables),
        Datum::Array(paths),
        Datum::Array(parents),
        Datum::Array(kinds),
    ] = args
    else {
        return Err(mismatch(args));
    };
    let node = |parts: ((&Datum, &Datum), &Datum)| match parts {
        ((Datum::Extended(Extended::JsonPath(path)), Datum::Int4(parent @ 0..)), Datum::Text(kind)) => {
            Ok(Node { path: path.clone(), parent: *parent as usize, kind: Arc::clone(kind) })
        }
        _ => Err(invalid("invalid description of a JSON_TABLE")),
    };
    let nodes = paths.values.iter().zip(&parents.values).zip(&kinds.values).map(node).collect::<SqlResult<Vec<_>>>()?;
    let document =
        Pending { node: 0, item: Arc::clone(source), ordinal: 1, around: vec![Datum::Null; nodes.len()].into() };
    Ok(Box::new(Rows { env: env.clone(), variables: Arc::clone(variables), nodes, pending: vec![document] }))
}

const PATHS: Oid = Oid(4073);
const INTEGERS: Oid = Oid(1007);
const TEXTS: Oid = Oid(1009);
const CELLS: Oid = Oid(3807);

/// Takes the document, the variables, and the paths, parents and kinds of the nodes.
pub(crate) static ROWS: &[SetFunction] = &[set(
    "json_table_rows",
    &[Oid::JSONB, Oid::JSONB, PATHS, INTEGERS, TEXTS],
    CELLS,
    |_| column("json_table_rows", CELLS),
    rows,
)];
