//! The first rows of many spans, with one request to each shard.

use std::borrow::Cow;

use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use proto::{
    ClusterVersion,
    kv::{self, request, response},
};

use crate::{
    Client, OwnWrites, Result, Route, ScanOptions,
    as_of::ReadAt,
    client::{Routed, unexpected},
    scan::{Batch, fetch_with_own, first_part, rest_of, with_own},
};

/// Spans of one request, so that it does not hold a thread of the shard for long.
const REQUEST_SPANS_MAX: usize = 1024;
/// Requests for one span each that are under way at once.
const SINGLE_SCANS_MAX: usize = 32;

/// Scans in one direction that begin in one shard.
struct Group<'s> {
    route: Route,
    reverse: bool,
    /// The position of each scan, and the part of its span that the shard is asked for.
    parts: Vec<(usize, Cow<'s, kv::Span>)>,
}

/// For each scan, its first rows with own writes laid over them, and what is left of its span. That may be all of it, where a
/// shard's answer was full, but every call makes progress.
pub(crate) async fn fetch_each(
    client: &Client,
    (at, own): (ReadAt, &OwnWrites),
    scans: &[(kv::Span, ScanOptions)],
) -> Result<Vec<Batch>> {
    if let [(span, options)] = scans {
        return Ok(vec![fetch_with_own(client, (at, own), span, *options).await?]);
    }
    let mut answers: Vec<Option<Batch>> = vec![None; scans.len()];
    if !at.past && client.cluster_version() >= ClusterVersion::SCAN_SPANS {
        client.check_snapshot(at.ts)?;
        // One look at the buffer spares two for each span.
        let own = Some(own).filter(|own| has_writes_among(own, scans));
        let groups = grouped(client, own, scans);
        let requests: Vec<_> = groups.iter().map(|group| send(client, at, group, scans)).collect();
        for (group, results) in groups.iter().zip(try_join_all(requests).await?) {
            // If the route is stale, the group's first scan finds the new one, and the others wait for the next call.
            let alone = group.parts.iter().map(|(position, _)| *position).min().filter(|_| results.is_none());
            let mut results = results.unwrap_or_default().into_iter();
            for (position, part) in group.parts.iter().filter(|(position, _)| Some(*position) != alone) {
                let span = &scans[*position].0;
                let Some(kv::ScanResult { rows, rest }) = results.next() else {
                    answers[*position] = Some((Vec::new(), Some(span.clone())));
                    continue;
                };
                let rest = match part {
                    Cow::Borrowed(_) if rest.is_none() => None,
                    part => rest_of(span, part, rest, group.reverse),
                };
                let rows = rows.into_iter().map(|row| (row.key, row.value)).collect();
                answers[*position] = Some(match own {
                    Some(own) => with_own((rows, rest), own, span, group.reverse),
                    None => (rows, rest),
                });
            }
        }
    }
    // A single scan follows a range that has moved, and finds the nearest replica for a read of the past.
    let missing = scans.iter().zip(&answers).filter(|(_, answer)| answer.is_none());
    let singles: Vec<_> =
        missing.map(|((span, options), _)| fetch_with_own(client, (at, own), span, *options)).collect();
    let singles: Vec<Batch> = stream::iter(singles).buffered(SINGLE_SCANS_MAX).try_collect().await?;
    let mut singles = singles.into_iter();
    Ok(answers.into_iter().filter_map(|answer| answer.or_else(|| singles.next())).collect())
}

/// Whether an own write lies between the first and the last key of some scans.
fn has_writes_among(own: &OwnWrites, scans: &[(kv::Span, ScanOptions)]) -> bool {
    if own.is_empty() {
        return false;
    }
    let spans = || scans.iter().map(|(span, _)| span);
    let first = spans().map(|span| &span.start).min().and_then(|start| own.range(start, &[]).next());
    first.is_some_and(|(key, _)| spans().any(|span| span.end.is_empty() || *key < span.end))
}

/// Each group has its spans in the order in which the shard's cursor comes to them.
fn grouped<'s>(client: &Client, own: Option<&OwnWrites>, scans: &'s [(kv::Span, ScanOptions)]) -> Vec<Group<'s>> {
    let mut order: Vec<usize> = (0..scans.len()).collect();
    order.sort_by_key(|at| (scans[*at].1.reverse, &scans[*at].0.start[..]));
    let (map, mut groups) = (client.ranges(), Vec::<Group<'s>>::new());
    let mut known: Option<&Route> = None;
    for position in order {
        let (span, options @ ScanOptions { reverse, .. }) = &scans[position];
        let mut part = own.map_or(Cow::Borrowed(span), |own| Cow::Owned(first_part(span, own, *options)));
        let route = match known.filter(|route| route.covers(&part)) {
            Some(route) => route,
            None => {
                let route = map.first_route(&part, *reverse);
                let Some(clipped) = route.clip(&part) else { continue };
                part = Cow::Owned(clipped);
                route
            }
        };
        known = Some(route);
        let fits = |group: &&mut Group<'_>| {
            group.route.shard == route.shard && group.reverse == *reverse && group.parts.len() < REQUEST_SPANS_MAX
        };
        match groups.last_mut().filter(fits) {
            Some(group) => group.parts.push((position, part)),
            None => groups.push(Group { route: route.clone(), reverse: *reverse, parts: vec![(position, part)] }),
        }
    }
    groups.iter_mut().filter(|group| group.reverse).for_each(|group| group.parts.reverse());
    groups
}

/// The results for the group's first spans; `None` if its route is stale.
async fn send(
    client: &Client,
    at: ReadAt,
    group: &Group<'_>,
    scans: &[(kv::Span, ScanOptions)],
) -> Result<Option<Vec<kv::ScanResult>>> {
    let (spans, max_rows) =
        group.parts.iter().map(|(at, part)| (kv::Span::clone(part), scans[*at].1.batch_rows)).unzip();
    let body = request::Body::ScanSpans(kv::ScanSpans { spans, max_rows, read_ts: at.ts, reverse: group.reverse });
    match client.send_read(&group.route, at, body).await? {
        Routed::Done(response::Body::ScanSpans(answer)) if !answer.results.is_empty() => Ok(Some(answer.results)),
        Routed::Done(_) => Err(unexpected("ScanSpans")),
        Routed::Stale(_) => Ok(None),
    }
}
