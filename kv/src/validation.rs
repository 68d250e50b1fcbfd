//! What a commit of several shards checks once all its intents stand.
//!
//! From then on, whoever comes in meets them; what is unchanged then stays so until the commit.

use proto::{
    Timestamp,
    kv::{self, request},
};

use crate::{
    Attempts, Client, Error, Result, Route, client::Routed, fan_out::join_all, locks::exclusive::rows_within,
    two_phase::TwoPhase,
};

/// Checks in one request.
const CHECKS_MAX: usize = 4096;

/// Something that must still be as the transaction knows it.
#[derive(Clone)]
enum Check {
    /// Nothing in the span has changed since the snapshot.
    Read(kv::Span),
    /// Everybody else is kept from the table, and nobody has written a row of it after this grant.
    TableLock(kv::Span, Option<Timestamp>),
}

impl Check {
    /// Itself for each shard that it concerns.
    fn parts(self, client: &Client) -> Vec<(Route, Self)> {
        let map = client.ranges();
        match self {
            Self::Read(span) => map.routes(&span).into_iter().map(|(route, part)| (route, Self::Read(part))).collect(),
            Self::TableLock(span, at) => {
                map.routes(&span).into_iter().map(|(route, part)| (route, Self::TableLock(part, at))).collect()
            }
        }
    }

    /// What its spans are compared with in place of the snapshot. All checks of a request have the same.
    fn granted_at(&self) -> Option<Timestamp> {
        match self {
            Self::TableLock(_, at) => *at,
            Self::Read(_) => None,
        }
    }
}

impl TwoPhase {
    /// Checks what was read, and that tables that others are kept from still are.
    pub(crate) async fn validate(&self, commit_ts: Timestamp) -> Result<()> {
        let reads = self.read_spans.iter().cloned().map(Check::Read);
        let tables = self.exclusive_locks.to_validate().map(|(span, at)| Check::TableLock(span, at));
        let mut left: Vec<Check> = reads.chain(tables).collect();
        let mut attempts = Attempts::default();
        while !left.is_empty() {
            let requests = by_shard(&self.client, std::mem::take(&mut left));
            let sending = requests.iter().map(|(route, checks)| {
                let validate = request::Body::Validate(self.validation(checks, commit_ts));
                self.client.send_guarded(route, self.id, self.guards.clone(), validate)
            });
            let mut stale = None;
            for (answer, (_, checks)) in join_all(sending).await.into_iter().zip(&requests) {
                let granted_at = checks[0].granted_at();
                let answer = answer.map_err(|error| match error {
                    Error::Conflict { .. } | Error::ReadWriteConflict { .. } if granted_at.is_some() => Error::LockLost,
                    error => error,
                })?;
                granted_at.map_or(Ok(()), |at| self.client.check_snapshot(at.0))?;
                if let Routed::Stale(reason) = answer {
                    left.extend(checks.iter().cloned());
                    stale = Some(reason);
                }
            }
            if let Some(reason) = stale {
                self.client.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(())
    }

    fn validation(&self, checks: &[Check], commit_ts: Timestamp) -> kv::Validate {
        let (snapshot_ts, commit_ts) = (checks[0].granted_at().unwrap_or(self.snapshot).0, commit_ts.0);
        let mut validate = kv::Validate { snapshot_ts, commit_ts, ..kv::Validate::default() };
        for check in checks {
            match check {
                Check::Read(span) => validate.spans.push(span.clone()),
                Check::TableLock(span, at) => {
                    validate.locked_tables.push(proto::table_prefix(&span.start));
                    validate.spans.extend(rows_within(span).filter(|_| at.is_some()));
                }
            }
        }
        validate
    }
}

fn by_shard(client: &Client, checks: Vec<Check>) -> Vec<(Route, Vec<Check>)> {
    let mut requests: Vec<(Route, Vec<Check>)> = Vec::new();
    for (route, part) in checks.into_iter().flat_map(|check| check.parts(client)) {
        let has_room = |parts: &[Check]| parts.len() < CHECKS_MAX && parts[0].granted_at() == part.granted_at();
        match requests.iter_mut().rev().find(|(known, parts)| *known == route && has_room(parts)) {
            Some((_, parts)) => parts.push(part),
            None => requests.push((route, vec![part])),
        }
    }
    requests
}
