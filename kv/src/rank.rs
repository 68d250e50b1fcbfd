//! Has the lists of a vector index ranked where they lie, with one request to each shard.

use std::collections::BTreeMap;

use proto::kv::{self, request, response};

use crate::{
    Attempts, Client, Result, Route,
    as_of::ReadAt,
    client::{Routed, unexpected},
    fan_out::fan_out,
};

pub(crate) async fn rank(client: &Client, at: ReadAt, mut request: kv::Rank) -> Result<Vec<kv::Ranked>> {
    let (mut attempts, mut answers) = (Attempts::default(), Vec::new());
    loop {
        client.check_snapshot(at.ts)?;
        let groups = grouped(client, std::mem::take(&mut request.lists));
        let body = |lists: &[kv::ProbedList]| {
            request::Body::Rank(kv::Rank { lists: lists.to_vec(), read_ts: at.ts, ..request.clone() })
        };
        let requests = groups.iter().map(|(route, lists)| client.send(route, at.txn, body(lists))).collect();
        let (outcomes, mut stale) = (fan_out(requests).await, None);
        for ((_, lists), outcome) in groups.into_iter().zip(outcomes) {
            match outcome? {
                Routed::Done(response::Body::Ranked(ranked)) => answers.push(ranked),
                Routed::Done(_) => return Err(unexpected("Rank")),
                Routed::Stale(reason) => {
                    request.lists.extend(lists);
                    stale = Some(reason);
                }
            }
        }
        let Some(reason) = stale else { return Ok(answers) };
        client.reroute(&mut attempts, reason).await?;
    }
}

/// Each shard's parts of the lists.
fn grouped(client: &Client, lists: Vec<kv::ProbedList>) -> Vec<(Route, Vec<kv::ProbedList>)> {
    let (map, mut groups) = (client.ranges(), BTreeMap::new());
    let spans = lists.iter().flat_map(|list| &list.span);
    if let Some((start, end)) = spans.clone().map(|span| &span.start).min().zip(spans.map(|span| &span.end).max())
        && let [(route, _)] = &map.routes(&kv::Span { start: start.clone(), end: end.clone() })[..]
    {
        return vec![(route.clone(), lists)];
    }
    for list in lists {
        for (route, part) in list.span.iter().flat_map(|span| map.routes(span)) {
            groups
                .entry(route.shard.0)
                .or_insert((route, Vec::new()))
                .1
                .push(kv::ProbedList { span: Some(part), ..list });
        }
    }
    groups.into_values().collect()
}
