//! Transaction records that their coordinators left behind.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use ::kv::{BoxFuture, Client, Error, Isolation, RowLock, Transport, TxnOptions};
use bytes::Bytes;
use proto::{
    Coordinator, NodeId, ShardId, Timestamp, TxnId, after_prefix, kv,
    kv::{WaitPolicy, failure, request, response, txn_status},
};
use shard::{CoordinatorLiveness, OtherShards};
use storage::{Cf, Engine, Span};

use crate::{
    through::Through,
    transactions::{Fixture, UPDATE, all, key, pairs},
};

/// Sends a request to the shard that holds `at`.
pub(crate) async fn send(fixture: &Fixture, txn: u64, at: &Bytes, body: request::Body) -> response::Body {
    let ranges = fixture.volume.node().ranges();
    let inside = |span: &kv::Span| span.start <= at && (span.end.is_empty() || *at < span.end);
    let range = ranges.into_iter().find(|range| range.span.as_ref().is_some_and(inside)).expect("keys have a shard");
    let header = kv::Header { txn, shard: range.shard, epoch: range.epoch, ..kv::Header::default() };
    let request = kv::Request { header: Some(header), body: Some(body) };
    fixture.volume.node().execute(request).await.body.expect("an answer")
}

/// First phase at one shard for a transaction whose primary is `primary`.
async fn prepare(fixture: &Fixture, txn: u64, primary: &Bytes, at: &Bytes, begun: Timestamp) -> response::Body {
    prepare_until(fixture, txn, primary, at, begun, 0).await
}

/// The same with a time until which its coordinator is waited for.
async fn prepare_until(
    fixture: &Fixture,
    txn: u64,
    primary: &Bytes,
    at: &Bytes,
    begun: Timestamp,
    expires_ms: u64,
) -> response::Body {
    let write = kv::Write { key: at.clone(), value: Some(Bytes::from_static(b"new")), ..kv::Write::default() };
    let prepare = kv::Prepare {
        writes: vec![write],
        primary: primary.clone(),
        is_primary: primary == at,
        begun_ms: begun.millis(),
        expires_ms,
        ..kv::Prepare::default()
    };
    send(fixture, txn, at, request::Body::Prepare(prepare)).await
}

/// A push of a transaction that nobody can be asked about.
async fn push(fixture: &Fixture, txn: u64, primary: &Bytes) {
    let query = kv::QueryTxn { txn, primary: primary.clone(), push: true, ..kv::QueryTxn::default() };
    match send(fixture, txn, primary, request::Body::QueryTxn(query)).await {
        response::Body::TxnStatus(status) => assert_eq!(status.state(), txn_status::State::Aborted),
        other => panic!("{other:?}"),
    }
}

pub(crate) async fn now(fixture: &Fixture) -> Timestamp {
    fixture.client().timestamp().await.expect("the oracle answers")
}

/// A safe point at which everything so far is old.
pub(crate) async fn later(fixture: &Fixture) -> Timestamp {
    let start = now(fixture).await.millis();
    loop {
        let now = now(fixture).await;
        if now.millis() > start {
            return now;
        }
        tokio::task::yield_now().await;
    }
}

pub(crate) fn records(fixture: &Fixture) -> usize {
    let mut cursor = fixture.engine.cursor(Cf::Local, &Span::new(*b"t", *b"u")).expect("memory can be read");
    let mut count = 0;
    let mut more = cursor.first().expect("memory can be read");
    while more {
        count += 1;
        more = cursor.next().expect("memory can be read");
    }
    count
}

pub(crate) fn is_aborted(body: &response::Body) -> bool {
    matches!(body, response::Body::Failure(kv::Failure { kind: Some(failure::Kind::Aborted(_)) }))
}

/// Commits `new` at `a`, `d` and `h` and leaves the intents.
async fn commit_unresolved(fixture: &Fixture, txn: u64, begun: Timestamp) {
    for at in ["a", "d", "h"] {
        let answer = prepare(fixture, txn, &key("a"), &key(at), begun).await;
        assert!(matches!(answer, response::Body::Prepare(_)), "{answer:?}");
    }
    let commit_ts = now(fixture).await.0;
    let spans = ["a", "d", "h"].map(|at| kv::Span { start: key(at), end: after_prefix(&key(at)) });
    let intent_spans = spans.to_vec();
    let decide = kv::Decide { primary: key("a"), commit: true, commit_ts, intent_spans, ..kv::Decide::default() };
    send(fixture, txn, &key("a"), request::Body::Decide(decide)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_intent_that_is_only_to_be_resolved_keeps_no_writer_out() {
    let fixture = Fixture::sharded().await;
    commit_unresolved(&fixture, 7, now(&fixture).await).await;
    let mut txn = fixture.client().begin(TxnOptions::default());
    txn.put_guarded(key("d"), Bytes::from_static(b"newer"));
    txn.put_guarded(key("h"), Bytes::from_static(b"newer"));
    txn.commit().await.expect("the transaction before is committed");
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "new"), ("d", "newer"), ("h", "newer")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn intents_are_resolved_in_a_shard_that_was_split_off_around_their_prefix() {
    for (is_prepared, commits) in [(false, true), (false, false), (true, true), (true, false)] {
        let fixture = Fixture::new().await;
        let client = fixture.client();
        let mut txn = client.begin(TxnOptions::default());
        let names = ["a1", "b1", "b2", "c1", "d1"];
        names.iter().for_each(|name| txn.put_guarded(key(name), Bytes::from_static(b"new")));
        let split = async || client.split_at(&["b", "c", "d"].map(key)).await.expect("the shard is cut");
        if is_prepared {
            let preparation = txn.prepare(key("z")).await.expect("it can be prepared");
            let prepared = preparation.prepared().clone();
            preparation.finish().await.expect("it is prepared");
            split().await;
            let ended = match commits {
                true => client.commit_prepared(&prepared, None).await,
                false => client.roll_back_prepared(&prepared).await,
            };
            ended.expect("it ends");
        } else {
            txn.put_guarded(key("z"), vec![0; 9 << 20].into());
            txn.relieve().await.expect("its writes become intents");
            assert!(fixture.has_intent(&key("b1")));
            split().await;
            if commits {
                txn.commit().await.expect("it commits");
            } else {
                txn.rollback().await;
            }
        }
        crate::cluster::eventually("its record is forgotten", || records(&fixture) == 0);
        let case = format!("prepared: {is_prepared}, commits: {commits}");
        assert!(names.iter().all(|name| !fixture.has_intent(&key(name))), "{case}");
        assert_eq!(all(client).await, pairs(&names.map(|name| (name, "new"))[..if commits { 5 } else { 0 }]), "{case}");
    }
}

/// Lets a transaction's coordinator finish between a look at an intent and the question about it.
struct FinishingFirst(Client);

impl OtherShards for FinishingFirst {
    fn revoke_read_lease(&self, _: ShardId, _: NodeId) -> BoxFuture<'_, Result<(), String>> {
        unreachable!("no rule asks for leases")
    }

    fn may_be_member(&self, _shard: ShardId) -> BoxFuture<'_, Result<bool, String>> {
        Box::pin(async { Ok(true) })
    }

    fn has_ended(&self, txn: TxnId) -> BoxFuture<'_, bool> {
        Box::pin(self.0.has_ended(txn))
    }

    fn query(&self, query: kv::QueryTxn) -> BoxFuture<'_, Result<kv::TxnStatus, String>> {
        Box::pin(async move {
            let status = self.0.query_txn(query.clone()).await.expect("the record");
            self.0.finish_txn(TxnId(query.txn), &query.primary, status).await;
            let status = self.0.query_txn(kv::QueryTxn { push: false, ..query }).await.expect("an answer");
            assert_eq!(status.state(), txn_status::State::Pending, "without a record");
            Ok(status)
        })
    }

    fn finish(&self, txn: TxnId, primary: Bytes, status: kv::TxnStatus) -> BoxFuture<'_, ()> {
        Box::pin(async move { self.0.finish_txn(txn, &primary, status).await })
    }
}

/// Intents of a committed transaction, which go with its record as soon as somebody meets one.
async fn with_vanishing_intents() -> Fixture {
    let fixture = Fixture::sharded().await;
    commit_unresolved(&fixture, 7, now(&fixture).await).await;
    // Its locks go, so that only the intents keep others out.
    let fixture = fixture.restart().await;
    fixture.volume.node().set_other_shards(Arc::new(FinishingFirst(fixture.client().clone())));
    fixture
}

#[tokio::test(flavor = "multi_thread")]
async fn an_intent_that_has_just_gone_with_its_record_keeps_no_writer_out() {
    let fixture = with_vanishing_intents().await;
    let mut txn = fixture.client().begin(TxnOptions::default());
    txn.put_guarded(key("d"), Bytes::from_static(b"newer"));
    txn.commit().await.expect("the transaction before is committed");
    assert_eq!(records(&fixture), 0);
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "new"), ("d", "newer"), ("h", "new")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_intent_that_has_just_gone_with_its_record_is_no_lock() {
    let fixture = with_vanishing_intents().await;
    let mut txn = fixture.client().begin(TxnOptions::default());
    let rows = txn.lock(&[key("d")], RowLock { wait: WaitPolicy::Nowait, ..UPDATE }).await.expect("nobody holds it");
    assert_eq!(rows[0].value.as_deref(), Some(&b"new"[..]));
    assert_eq!(records(&fixture), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_waits_for_a_coordinator_that_is_gone() {
    let fixture = Fixture::sharded().await;
    let begun = now(&fixture).await;
    let for_ever = begun.millis() + 24 * 60 * 60 * 1000;
    let txn = Coordinator::new(NodeId(3), 1).txn(7).0;
    for at in ["a", "d"] {
        let answer = prepare_until(&fixture, txn, &key("a"), &key(at), begun, for_ever).await;
        assert!(matches!(answer, response::Body::Prepare(_)), "{answer:?}");
    }
    // Its node started again.
    let mut liveness = CoordinatorLiveness::default();
    liveness.add(NodeId(3), Some(2), true);
    fixture.volume.node().note_liveness(liveness);
    assert_eq!(all(fixture.client()).await, pairs(&[]));
    let mut later = fixture.client().begin(TxnOptions::default());
    later.put_guarded(key("d"), Bytes::from_static(b"of another"));
    later.commit().await.expect("nobody stands in its way");
    let decide =
        kv::Decide { primary: key("a"), commit: true, commit_ts: now(&fixture).await.0, ..kv::Decide::default() };
    match send(&fixture, txn, &key("a"), request::Body::Decide(decide)).await {
        response::Body::TxnStatus(status) => assert_eq!(status.state(), txn_status::State::Aborted),
        other => panic!("{other:?}"),
    }
    assert_eq!(all(fixture.client()).await, pairs(&[("d", "of another")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_without_its_coordinator_is_finished_and_its_record_goes() {
    let fixture = Fixture::sharded().await;
    let begun = now(&fixture).await;
    commit_unresolved(&fixture, 7, begun).await;
    fixture.client().collect_garbage(begun).await.expect("garbage is collected");
    assert_eq!(records(&fixture), 1, "it may still be wanted");
    let fixture = fixture.restart().await;
    fixture.client().collect_garbage(later(&fixture).await).await.expect("garbage is collected");
    assert_eq!((records(&fixture), fixture.volume.node().statistics().intents), (0, 0));
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "new"), ("d", "new"), ("h", "new")]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_aborted_record_goes_and_a_late_prepare_cannot_bring_its_transaction_back() {
    let fixture = Fixture::sharded().await;
    let begun = now(&fixture).await;
    let answer = prepare(&fixture, 7, &key("a"), &key("d"), begun).await;
    assert!(matches!(answer, response::Body::Prepare(_)), "{answer:?}");
    push(&fixture, 7, &key("a")).await;
    fixture.client().collect_garbage(Timestamp::from_millis(begun.millis() - 1)).await.expect("garbage is collected");
    assert_eq!(records(&fixture), 1, "it is not old enough");
    assert!(is_aborted(&prepare(&fixture, 7, &key("a"), &key("a"), begun).await));

    fixture.client().collect_garbage(later(&fixture).await).await.expect("garbage is collected");
    assert_eq!(records(&fixture), 0);
    fixture.client().split_at(&[key("a5")]).await.expect("the shard is cut");
    let fixture = fixture.restart().await;
    assert!(is_aborted(&prepare(&fixture, 7, &key("a"), &key("a"), begun).await));
    assert!(is_aborted(&prepare(&fixture, 8, &key("a6"), &key("a6"), begun).await), "the new shard knows, too");
    assert_eq!(records(&fixture), 0);
    let answer = prepare(&fixture, 9, &key("a"), &key("a"), later(&fixture).await).await;
    assert!(matches!(answer, response::Body::Prepare(_)), "{answer:?}");
}

fn answer(body: response::Body) -> kv::Response {
    kv::Response { body: Some(body), ..kv::Response::default() }
}

fn fails(kind: failure::Kind) -> kv::Response {
    answer(response::Body::Failure(kv::Failure { kind: Some(kind) }))
}

/// What happens between the first decision and the next question about it.
#[derive(Clone, Copy, PartialEq)]
enum Meanwhile {
    Nothing,
    /// Everything about it is cleared away.
    Cleared,
    /// Somebody writes what was read, and the next leader wants a later commit.
    Overtaken,
}

/// Loses the answer to the first decision, which is carried out.
struct LostDecision {
    node: shard::Node,
    client: Client,
    loss: failure::Kind,
    meanwhile: Meanwhile,
    decisions: AtomicU32,
}

impl LostDecision {
    async fn pass_time(&self) {
        match self.meanwhile {
            Meanwhile::Nothing => {}
            Meanwhile::Cleared => {
                let safe = self.client.timestamp().await.expect("the oracle answers");
                let later = Timestamp::from_millis(safe.millis() + 1);
                self.client.collect_garbage(later).await.expect("garbage is collected");
            }
            Meanwhile::Overtaken => {
                let mut other = self.client.begin(TxnOptions::default());
                other.put_guarded(key("b"), Bytes::from_static(b"read before"));
                other.commit().await.expect("nobody stands in its way");
            }
        }
    }
}

impl Transport for LostDecision {
    fn call<'a>(&'a self, _: NodeId, request: kv::Request) -> BoxFuture<'a, kv::Response> {
        Box::pin(async move {
            if !matches!(request.body, Some(request::Body::Decide(_))) {
                return self.node.execute(request).await;
            }
            match self.decisions.fetch_add(1, Ordering::SeqCst) {
                0 => {
                    self.node.execute(request).await;
                    self.pass_time().await;
                    fails(self.loss.clone())
                }
                1 if self.meanwhile == Meanwhile::Overtaken => {
                    answer(response::Body::TxnStatus(kv::TxnStatus { floor_ts: 1, ..kv::TxnStatus::default() }))
                }
                _ => self.node.execute(request).await,
            }
        })
    }
}

/// Commits a transaction whose decision is what commits it: it has a range to validate.
async fn commit_losing(fixture: &Fixture, loss: failure::Kind, meanwhile: Meanwhile) -> Result<(), Error> {
    let (node, client) = (fixture.volume.node().clone(), fixture.client().clone());
    let meta = Through(client.clone());
    let transport = LostDecision { node, client, loss, meanwhile, decisions: AtomicU32::default() };
    let client = Client::open(Arc::new(transport), Arc::new(meta), Coordinator::default()).await;
    let options = TxnOptions { isolation: Isolation::Serializable, read_only: false };
    let mut txn = client.expect("the range map is read").begin(options);
    txn.scan_all(key("b"), key("b5")).await.expect("nobody writes there");
    for at in ["a", "d", "h"] {
        txn.put_guarded(key(at), Bytes::from_static(b"new"));
    }
    txn.commit().await.map(|_| ())
}

fn dead_line() -> failure::Kind {
    failure::Kind::Ambiguous("the line is dead".to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decision_that_is_asked_for_after_its_record_is_gone_is_not_taken_for_refused() {
    let fixture = Fixture::sharded().await;
    let error = commit_losing(&fixture, dead_line(), Meanwhile::Cleared).await.expect_err("nobody knows any more");
    assert!(matches!(error, Error::CommitUnknown { .. }), "{error:?}");
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "new"), ("d", "new"), ("h", "new")]), "it was committed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_was_carried_out_does_not_fail_for_what_happened_after_it() {
    let fixture = Fixture::sharded().await;
    commit_losing(&fixture, dead_line(), Meanwhile::Overtaken).await.expect("it was committed");
    let expected = pairs(&[("a", "new"), ("b", "read before"), ("d", "new"), ("h", "new")]);
    assert_eq!(all(fixture.client()).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_fails_while_it_decides_leaves_the_answer_to_the_record() {
    let fixture = Fixture::sharded().await;
    let loss = failure::Kind::Internal("the disk is full".to_owned());
    commit_losing(&fixture, loss, Meanwhile::Nothing).await.expect("it was committed");
    assert_eq!(all(fixture.client()).await, pairs(&[("a", "new"), ("d", "new"), ("h", "new")]));
}
