//! Carrying out requests: each goes to the part of a shard, or of the node, that serves it.

use std::{future::Future, pin::Pin, sync::Arc};

use proto::{
    NodeId, Timestamp, TxnId,
    kv::ask_sessions::Wish,
    kv::{self, ReadLeaseKind, command, request::Body, response},
};

use crate::{
    admission, checksum, handover, housekeeping, large,
    locks::Mode,
    node::Node,
    replica::{Failure, Replica},
    traced,
};

impl Node {
    /// Carries out a request and answers it. Never fails: what goes wrong is told in the response.
    pub async fn execute(&self, request: kv::Request) -> kv::Response {
        let (tables, table) = (&self.inner.environment.large, large::table_of(&request));
        let is_load = matches!(request.body, Some(Body::Load(_)));
        let outcome = if tables.contains(table) {
            Box::pin(large::run_blocking(self.dispatch(request))).await
        } else {
            self.dispatch(request).await
        };
        let body = outcome.unwrap_or_else(|kind| response::Body::Failure(kv::Failure { kind: Some(kind) }));
        tables.note_answer(table, &body);
        let is_bulk = is_load || admission::is_bulk_read(&body);
        let pause_percent = if is_bulk { self.inner.environment.admission.note_bulk() } else { 0 };
        kv::Response { body: Some(body), pause_percent, ..kv::Response::default() }
    }

    async fn dispatch(&self, request: kv::Request) -> Result<response::Body, Failure> {
        let header = request.header.unwrap_or_default();
        let body = request.body.ok_or_else(|| Failure::Internal("an empty request".to_owned()))?;
        let _span = traced::span(&header, || body.name());
        let node = self.clone();
        match body {
            Body::ReleaseLocks(release) => {
                self.release(TxnId(header.txn), &release);
                return Ok(done());
            }
            Body::CreateReplica(create) => return to_end(async move { node.create_replica(create).await }).await,
            Body::DeleteReplica(_) => return to_end(async move { node.delete_replica(header.shard).await }).await,
            Body::Split(split) => return to_end(async move { node.split(&header, split).await }).await,
            Body::ChangeRange(change) => return Box::pin(self.change_range(&header, change)).await,
            Body::Flush(flush) => return Box::pin(self.flush(header.shard, flush)).await,
            Body::Hear(_) => return Ok(done()),
            Body::FindUnchanged(find) => return Ok(self.unchanged(&find)),
            Body::AskSessions(kv::AskSessions { wish: Some(Wish::Waits(_)) }) => return Ok(self.shown_waits()),
            _ if header.past_index == kv::STANDBY_INDEX => return self.read_standby(&header, body),
            _ => {}
        }
        let environment = &self.inner.environment;
        if environment.cold_reads.may_wait(&body) {
            pin(environment.cold_reads.prepare(&environment.engine, &header, &body)).await;
        }
        let replica = self.replica(header.shard).ok_or(Failure::UnknownShard(kv::Done {}))?;
        environment.admission.note_request(&body);
        // Before its checks and latches. A transaction's first intents go at once: it may be a short one.
        if matches!(&body, Body::Load(_) | Body::WriteIntents(kv::WriteIntents { batch: 2.., .. })) {
            pin(environment.admission.admit_bulk_write(replica.engine(), &replica.group)).await;
        }
        replica.usage.note(header.sender);
        replica.traffic.note(header.sender, &body);
        replica.check_collected(&header, &body)?;
        tokio::select! {
            biased;
            outcome = Self::at_replica(Arc::clone(&replica), header, body) => outcome,
            () = replica.group.stalled() => Err(Failure::Ambiguous("too few replicas take the leader's entries".to_owned())),
        }
    }

    async fn at_replica(replica: Arc<Replica>, header: kv::Header, body: Body) -> Result<response::Body, Failure> {
        match body {
            Body::Get(_) | Body::Scan(_) | Body::ScanSpans(_) if header.past_index > 0 => {
                pin(replica.read_closed(&header, body)).await
            }
            Body::Get(get) if get.deleted_since > 0 => {
                pin(replica.deletions(&header, get)).await.map(response::Body::Get)
            }
            Body::Get(get) => replica.get(&header, get).await.map(response::Body::Get),
            Body::Scan(scan) => pin(replica.scan(&header, scan)).await.map(response::Body::Scan),
            Body::ScanSpans(scans) => pin(replica.scan_spans(&header, scans)).await.map(response::Body::ScanSpans),
            Body::Rank(rank) => pin(replica.rank(&header, rank)).await.map(response::Body::Ranked),
            Body::Lock(lock) => pin(replica.lock(&header, lock)).await.map(response::Body::Lock),
            Body::LockTable(lock) => pin(replica.lock_table(&header, lock)).await.map(|()| done()),
            Body::LockObjects(locks) => pin(replica.lock_objects(&header, locks)).await.map(response::Body::Lock),
            Body::FindStrongLocks(find) => replica.find_strong_locks(&header, &find).map(response::Body::HeldLocks),
            Body::Commit(commit) => pin(replica.commit(&header, commit)).await.map(response::Body::Commit),
            Body::Prepare(prepare) => pin(replica.prepare(&header, prepare)).await.map(response::Body::Prepare),
            Body::WriteIntents(intents) => pin(replica.write_intents(&header, intents)).await.map(|()| done()),
            Body::Load(load) => pin(replica.load(&header, load)).await,
            Body::Validate(validate) => pin(replica.validate(&header, &validate)).await.map(|()| done()),
            Body::Decide(decide) => pin(replica.decide(&header, decide)).await.map(response::Body::TxnStatus),
            Body::Resolve(resolve) => pin(replica.resolve(&header, resolve)).await.map(|()| done()),
            Body::QueryTxn(query) => pin(replica.query_txn(&header, query)).await.map(response::Body::TxnStatus),
            Body::FindIntents(find) => pin(replica.find_intents(&header, find)).await.map(response::Body::FoundIntents),
            Body::KeepLocks(keep) => pin(replica.keep_locks(&header, keep)).await.map(|()| done()),
            Body::Heartbeat(beat) => pin(replica.heartbeat(&header, beat)).await.map(|()| done()),
            Body::CollectGarbage(collect) => {
                pin(housekeeping::collect_garbage(&replica, None, Timestamp(collect.safe_ts))).await
            }
            Body::DeleteRange(delete) => pin(delete_range(&replica, &header, delete)).await,
            Body::ChooseSplit(choose) => pin(replica.choose_split(choose)).await.map(response::Body::SplitKeys),
            Body::FindChanges(find) => pin(replica.find_changes(&header, find)).await.map(response::Body::Changes),
            Body::Export(export) => pin(replica.export(&header, export)).await.map(response::Body::Exported),
            Body::Describe(_) => Ok(response::Body::Description(replica.describe())),
            Body::ChangeMembers(change) => to_end(async move { replica.change_members(change).await }).await,
            Body::TransferLeader(transfer) => {
                pin(handover::transfer(replica, transfer.to, false)).await.map(|()| done())
            }
            Body::FindHighWater(_) => pin(replica.find_high_water(&header)).await.map(response::Body::HighWater),
            Body::AcquireReadLease(holder) => pin(grant(&replica, &header, holder, ReadLeaseKind::Declared)).await,
            Body::AcquireAutomaticReadLease(holder) => {
                pin(grant(&replica, &header, holder, ReadLeaseKind::Automatic)).await
            }
            Body::Close(close) => pin(replica.close(&header, &close)).await.map(response::Body::Closed),
            Body::Checksum(checksum) => {
                pin(checksum::part(&replica, &header, checksum)).await.map(response::Body::Checksum)
            }
            Body::ReleaseLocks(_)
            | Body::CreateReplica(_)
            | Body::DeleteReplica(_)
            | Body::Split(_)
            | Body::ChangeRange(_)
            | Body::Flush(_)
            | Body::FindUnchanged(_)
            | Body::Hear(_) => Ok(done()),
            Body::AskSessions(_)
            | Body::FindEnded(_)
            | Body::CloseFastPath(_)
            | Body::CatalogChange(_)
            | Body::ForgetSequences(_)
            | Body::RevokeReadLease(_)
            | Body::RunTask(_)
            | Body::ConfirmTask(_) => {
                Err(Failure::Internal("shards have no sessions and coordinate no transactions".to_owned()))
            }
        }
    }

    fn unchanged(&self, find: &kv::FindUnchanged) -> response::Body {
        let between = (Timestamp(find.since_ts), Timestamp(find.read_ts));
        let asked = find.shards.iter();
        let unchanged =
            asked.filter(|it| self.replica(it.shard).is_some_and(|replica| replica.is_unchanged(it, between)));
        response::Body::Unchanged(kv::Unchanged { shards: unchanged.map(|asked| asked.shard).collect() })
    }

    fn shown_waits(&self) -> response::Body {
        response::Body::Sessions(kv::Sessions { waits: self.inner.locks.shown_waits(), ..kv::Sessions::default() })
    }

    fn release(&self, txn: TxnId, release: &kv::ReleaseLocks) {
        if release.commit_ts != 0 {
            let (environment, commit_ts) = (&self.inner.environment, Timestamp(release.commit_ts));
            // A commit is acknowledged only once no snapshot can begin below it.
            environment.oracle.note(commit_ts.prev());
            environment.commits.note_acknowledged(txn, commit_ts, release.is_decision_deferred);
        }
        if release.new_owner != 0 {
            return self.inner.locks.reassign(txn, TxnId(release.new_owner), &release.keys);
        }
        if release.keys.is_empty() {
            return self.inner.locks.release_all(txn);
        }
        let kept = || release.keep_mode.and_then(Mode::from_code).unwrap_or(kv::LockMode::Share.into());
        self.inner.locks.give_back((txn, release.sequence), &release.keys, release.keep_share.then(kept));
    }
}

/// A future is as large as the largest one that it awaits, and is copied several times on its way. So all but a point read are boxed.
fn pin<F: Future>(work: F) -> Pin<Box<F>> {
    Box::pin(work)
}

async fn grant(
    replica: &Replica,
    header: &kv::Header,
    holder: u64,
    kind: ReadLeaseKind,
) -> Result<response::Body, Failure> {
    replica.read_leases.grant(replica, header, NodeId(holder), kind).await.map(response::Body::HighWater)
}

async fn delete_range(
    replica: &Replica,
    header: &kv::Header,
    delete: kv::DeleteRange,
) -> Result<response::Body, Failure> {
    let span = delete.span.clone().unwrap_or_default();
    let at = replica.check_span(header, &span)?;
    replica.check_decided(&span).await?;
    replica.propose(at, command::Body::DeleteRange(delete)).await
}

pub(crate) fn done() -> response::Body {
    response::Body::Done(kv::Done {})
}

/// Carries out what must not stop half way, even when whoever asked for it is gone.
fn to_end(
    work: impl Future<Output = Result<response::Body, Failure>> + Send + 'static,
) -> impl Future<Output = Result<response::Body, Failure>> {
    let task = tokio::spawn(telemetry::round_trips::fork(work));
    async { task.await.unwrap_or_else(|error| Err(Failure::Internal(error.to_string()))) }
}
