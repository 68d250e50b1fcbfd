//! What a fragment needs beside its spans for values that are stored out of line.

use std::{collections::BTreeSet, sync::Arc};

use access::rows::wire_span;
use bytes::Bytes;
use catalog::{ColumnId, key, row};
use datafusion::physical_plan::ExecutionPlan;
use fragment::ScanLeaf;
use proto::kv as wire;
use sql_error::SqlResult;

use super::{ShardScanExec, parts::one_route};
use crate::context::Statement;

/// The buffered values that a plan reads of the transaction's buffered rows.
pub(super) fn own_values(
    statement: &Statement,
    plan: &Arc<dyn ExecutionPlan>,
    rows: &[wire::Write],
) -> Vec<wire::Write> {
    let mut spans = Vec::new();
    for write in rows {
        let pointers = row::pointers(write.value.as_deref().unwrap_or_default());
        for pointer in pointers.filter(|pointer| reads(plan, pointer.column)) {
            let start = Bytes::from(pointer.key(&write.key));
            spans.push(wire::Span { end: proto::after_prefix(&start), start });
        }
    }
    statement.view.overlay(&spans)
}

/// Whether a leaf of a plan has a column with this number.
fn reads(plan: &Arc<dyn ExecutionPlan>, id: ColumnId) -> bool {
    match plan.downcast_ref::<ScanLeaf>() {
        Some(leaf) => leaf.spec().columns.iter().any(|(_, column)| column.id == id),
        None => plan.children().into_iter().any(|child| reads(child, id)),
    }
}

/// Whether rows in some spans of a shard may have values in another one. Costs no request unless a split has parted their tables.
pub(super) async fn has_values_elsewhere(
    exec: &ShardScanExec,
    route: Option<&kv::Route>,
    part: &[Vec<wire::Span>],
) -> SqlResult<bool> {
    let (reader, map) = (exec.statement().reader(), exec.statement().queries.client.ranges());
    let mut spans = route.map(|route| spans_elsewhere(route, part)).unwrap_or_default();
    let mut exchanges: Vec<_> = exec.scan().exchanges().collect();
    while let Some(scan) = exchanges.pop().map(|exchange| exchange.source.scan()) {
        spans.extend(
            scan.parts.iter().filter_map(|part| Some(spans_elsewhere(&one_route(part, &map)?, part))).flatten(),
        );
        exchanges.extend(scan.exchanges());
    }
    for span in spans {
        let mut rest = Some(span);
        while let Some(span) = rest {
            let (values, left) = reader.scan(&span, kv::ScanOptions { reverse: false, batch_rows: 1 }).await?;
            if !values.is_empty() {
                return Ok(true);
            }
            rest = left;
        }
    }
    Ok(false)
}

fn spans_elsewhere(route: &kv::Route, part: &[Vec<wire::Span>]) -> Vec<wire::Span> {
    let spans: BTreeSet<key::KeySpan> = part.iter().flatten().map(|span| key::values_span(&span.start)).collect();
    let is_inside = |span: &wire::Span| route.contains(&span.start) && (route.end.is_empty() || span.end <= route.end);
    spans.into_iter().map(wire_span).filter(|span| !is_inside(span)).collect()
}
