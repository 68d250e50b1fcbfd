//! Makes the request for one part of a scan.

use std::sync::Arc;

use datafusion::physical_plan::{ReplaceChildrenOptions, execution_plan::ChildrenPropertiesMode};
use fragment::{RemoteFragment, ScanLeaf, ScanSpec, encode_fragment};
use proto::kv as wire;
use sql_error::{SqlError, SqlResult};

use super::{
    ShardScanExec,
    out_of_line::own_values,
    parts::{Part, one_route},
    shard_scan::Plan,
};
use crate::context::failed;

/// For a scan's fragment with its leaves [filled](fragment_of), at a shard or, in a shuffle join, at none.
pub(super) fn request(
    exec: &ShardScanExec,
    plan: &Plan,
    part: &Part,
    route: Option<&kv::Route>,
    past_index: u64,
) -> SqlResult<wire::Fragment> {
    let statement = exec.statement();
    let mut overlay: Vec<wire::Write> = part.iter().flat_map(|spans| statement.view.overlay(spans)).collect();
    overlay.extend(own_values(statement, plan, &overlay));
    let (shard, epoch) = route.map_or((0, 0), |route| (route.shard.0, route.epoch.0));
    Ok(wire::Fragment {
        header: Some(wire::Header {
            shard,
            epoch,
            txn: statement.view.txn.0,
            catalog_version: statement.queries.client.catalog_version().0,
            trace_parent: statement.trace_parent.clone(),
            latest_ts: statement.queries.client.shared_timestamp(),
            past_index,
            past: statement.view.past,
            ..wire::Header::default()
        }),
        read_ts: statement.view.read_ts,
        plan: encode_fragment(plan, &statement.eval)?,
        overlay,
        batch_rows: statement.task().session_config().batch_size() as u32,
        key_filters: exec.key_filters().encode(),
        further_shards: Vec::new(),
        workload: statement.workload.clone(),
    })
}

/// The fragment of a scan's partition over some spans. `None` if a shard that an exchange reads has been split.
pub(super) fn fragment_of(exec: &ShardScanExec, partition: usize, part: &Part) -> SqlResult<Option<Plan>> {
    let mut remotes = Vec::with_capacity(part.len());
    for exchange in &exec.scan().leaves {
        remotes.push(match exchange {
            Some(exchange) => remote_fragments(&exchange.of_part(partition, exec.shards())?)?,
            None => Some(Vec::new()),
        });
    }
    let Some(remotes) = remotes.into_iter().collect::<Option<Vec<_>>>() else { return Ok(None) };
    let mut leaves = part.iter().zip(remotes);
    let filled = replace(exec.fragment(), &mut |node| {
        let Some(spec) = node.downcast_ref().map(ScanLeaf::spec) else { return Ok(None) };
        let (spans, remote) = leaves.next().ok_or_else(|| SqlError::internal("a leaf has no spans"))?;
        let spans = spans.iter().map(|span| (span.start.to_vec(), span.end.to_vec())).collect();
        let spec = ScanSpec { spans, remote, columnar: spec.columnar && exec.is_analytic(), ..(**spec).clone() };
        Ok(Some(Arc::new(ScanLeaf::new(Arc::new(spec)))))
    });
    filled.map(Some)
}

fn remote_fragments(source: &ShardScanExec) -> SqlResult<Option<Vec<RemoteFragment>>> {
    let map = source.statement().queries.client.ranges();
    let fragments = source.scan().parts.iter().enumerate().map(|(at, part)| {
        let Some((route, plan)) = one_route(part, &map).zip(fragment_of(source, at, part)?) else { return Ok(None) };
        let (node, index) = source.statement().queries.client.read_leases().replica(&route).unwrap_or((route.node, 0));
        Ok(Some(RemoteFragment { node: node.0, request: request(source, &plan, part, Some(&route), index)? }))
    });
    fragments.collect()
}

/// A copy of a plan in which the topmost nodes that `other` has something for are replaced, from left to right.
pub(super) fn replace(plan: &Plan, other: &mut impl FnMut(&Plan) -> SqlResult<Option<Plan>>) -> SqlResult<Plan> {
    if let Some(replaced) = other(plan)? {
        return Ok(replaced);
    }
    let children = plan.children().into_iter().map(|child| replace(child, other)).collect::<SqlResult<_>>()?;
    Arc::clone(plan)
        .replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
        .map_err(failed)
}
