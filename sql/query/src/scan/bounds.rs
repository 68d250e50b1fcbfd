//! From the conditions on a scan's columns to its access paths, and from a path's spans to shards.

use access::paths::{Indexed, Path, Paths};
use catalog::IndexColumn;
use optimizer::{
    expr::{columns_of, conjunction, remap},
    ir::Scan,
};
use plan::{Expr, SortKey};
use proto::kv as wire;

/// The candidate paths of a scan for conditions and an order over its columns.
pub(crate) fn paths_of(scan: &Scan, conditions: &[Expr], order: &[SortKey]) -> Paths {
    let over_table = |expr: &Expr| {
        let mut expr = columns_of(expr).iter().all(|at| *at < scan.positions.len()).then(|| expr.clone())?;
        remap(&mut expr, &|at| scan.positions[at]);
        Some(expr)
    };
    // A condition on the row's key says nothing, but keeps its position.
    let conditions: Vec<Expr> =
        conditions.iter().map(|condition| over_table(condition).unwrap_or_else(|| conjunction(Vec::new()))).collect();
    let order: Vec<SortKey> =
        order.iter().map_while(|key| Some(SortKey { expr: over_table(&key.expr)?, ..key.clone() })).collect();
    Paths::new(Indexed { table: &scan.table, shapes: &scan.shapes }, &conditions.iter().collect::<Vec<_>>(), &order)
}

/// A line for EXPLAIN.
pub(crate) fn describe(scan: &Scan, path: &Path) -> Option<String> {
    let index = scan.table.index(path.index).filter(|_| path.narrowed > 0 && path.search.is_none())?;
    let name = |key: &'_ IndexColumn| match &key.expression {
        Some(expression) => Some(expression.text.clone()),
        None => scan.table.column(key.column).map(|column| column.name.clone()),
    };
    let names: Vec<String> = index.columns.iter().take(path.narrowed).filter_map(name).collect();
    Some(format!("Key Bounds: {} on ({}), spans: {}", index.name, names.join(", "), path.spans.len()))
}

/// Groups spans by the shard that holds them; each group is one partition.
pub(crate) fn partition(client: &kv::Client, spans: &[wire::Span]) -> Vec<Vec<wire::Span>> {
    let ranges = client.ranges();
    let mut partitions: Vec<(u64, Vec<wire::Span>)> = Vec::new();
    for span in spans {
        for (route, part) in ranges.routes(span) {
            match partitions.last_mut() {
                Some((shard, spans)) if *shard == route.shard.0 => spans.push(part),
                _ => partitions.push((route.shard.0, vec![part])),
            }
        }
    }
    partitions.into_iter().map(|(_, spans)| spans).collect()
}
