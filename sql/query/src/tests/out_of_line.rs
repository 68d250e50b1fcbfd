//! Fragments over rows that store values out of line, at shards that have these values and at shards that do not.

use std::sync::Arc;

use access::rows::StoredRow;
use bytes::Bytes;
use catalog::{key, row};
use fragment::{FragmentError, FragmentStream, FragmentTransport};
use futures::{StreamExt, stream};
use kv::Isolation;
use proto::{NodeId, kv as wire};
use types::Datum;

use super::fixture::Fixture;
use crate::RunContext;

/// Answers as a shard does that misses a value after so many parts.
struct Missing {
    inner: Arc<dyn FragmentTransport>,
    parts: usize,
}

impl FragmentTransport for Missing {
    fn fragment(&self, node: NodeId, mut request: wire::Fragment) -> FragmentStream {
        request.batch_rows = 2;
        let missing = stream::iter([Err(FragmentError::Failed(row::unexpanded()))]);
        self.inner.fragment(node, request).take(self.parts).chain(missing).boxed()
    }
}

/// Writes the rows with these keys. Each value is longer than the threshold by its key.
fn write(fixture: &Fixture, keys: std::ops::Range<i32>, txn: &mut kv::Txn) {
    let table = fixture.table("t");
    for k in keys {
        let values = [Datum::Int4(k), Datum::text("x".repeat(row::OUT_OF_LINE_MIN + k as usize))];
        let key = Bytes::from(key::primary_key(&table, &values, None).expect("a key"));
        let value = row::encode_row(&table, &values, 3).expect("a row");
        let stored = StoredRow::new(fixture.client(), &key, value.into(), &[]).expect("a row");
        assert_eq!(stored.out_of_line.len(), 1);
        for (key, value) in stored.out_of_line {
            txn.put_guarded(key, value);
        }
        txn.put_guarded(key, stored.value);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_coordinator_goes_on_where_a_shard_misses_a_value() {
    let mut fixture = Fixture::new().await;
    fixture.execute("CREATE TABLE t (k int PRIMARY KEY, s text)").await.expect("a table");
    let (border, _) = key::values_span(&key::own_span(fixture.table("t").storage_id).0);
    fixture.client().split_at(&[border.into()]).await.expect("rows and values are parted");
    let mut txn = fixture.begin(Isolation::RepeatableRead);
    write(&fixture, 0..6, &mut txn);
    txn.commit().await.expect("rows");
    let mut txn = fixture.begin(Isolation::RepeatableRead);
    write(&fixture, 6..8, &mut txn);
    // With the most parts the shard gets to the end.
    for parts in [0, 1, 2, 100] {
        let queries = fixture.queries_over(Arc::new(Missing { inner: fixture.fragments(), parts }));
        let context = RunContext { queries, ..fixture.context() };
        for (sql, wanted) in [
            ("SELECT length(s) - 32768 FROM t WHERE length(s) <> 32771", &[0, 1, 2, 4, 5, 6, 7][..]),
            ("SELECT sum(length(s) - 32768)::int FROM t", &[28][..]),
            ("SELECT k FROM t ORDER BY s DESC LIMIT 3", &[5, 6, 7][..]),
            ("SELECT sum(a.k)::int FROM t a JOIN t b ON a.k = b.k AND a.s = b.s", &[28][..]),
        ] {
            let query = fixture.query(sql).expect(sql);
            let rows = fixture.rows_in(&context, &query, &mut txn).await.expect(sql);
            let mut found: Vec<String> = rows.iter().map(|row| format!("{:?}", row[0])).collect();
            found.sort();
            let wanted: Vec<String> = wanted.iter().map(|number| format!("{:?}", Datum::Int4(*number))).collect();
            assert_eq!(found, wanted, "{parts} parts: {sql}");
        }
    }
    txn.rollback().await;
}
