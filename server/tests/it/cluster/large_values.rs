//! Values far larger than a usual log entry.

use tokio_postgres::error::SqlState;

use super::{Cluster, client};

#[tokio::test(flavor = "multi_thread")]
async fn a_value_above_64_mib_is_replicated_and_read_at_every_node() {
    let cluster = Cluster::start(3);
    let value: Vec<u8> = (0..=250).collect::<Vec<u8>>().repeat((66 << 20) / 251);
    let writer = client(&cluster.nodes[1]).await;
    writer.batch_execute("CREATE TABLE t (id int PRIMARY KEY, v bytea)").await.expect("a table");
    writer.execute("INSERT INTO t VALUES (1, $1)", &[&value]).await.expect("the value is stored");
    for node in &cluster.nodes {
        let row = client(node).await.query_one("SELECT v FROM t WHERE id = 1", &[]).await.expect("the value is read");
        assert!(row.get::<_, &[u8]>(0) == value);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_past_the_limit_is_refused_by_its_statement() {
    let cluster = Cluster::one();
    let client = client(&cluster.nodes[0]).await;
    client
        .batch_execute("CREATE TABLE t (v bytea); BEGIN; INSERT INTO t VALUES ('a'); SAVEPOINT s")
        .await
        .expect("a row");
    let value = vec![0_u8; kv::ROW_BYTES_MAX];
    let error = client.execute("INSERT INTO t VALUES ($1)", &[&value]).await.expect_err("too large");
    assert_eq!(error.code(), Some(&SqlState::PROGRAM_LIMIT_EXCEEDED), "{error:?}");
    client.batch_execute("ROLLBACK TO s; INSERT INTO t VALUES ('b'); COMMIT").await.expect("the rest commits");
    assert_eq!(client.query("SELECT v FROM t", &[]).await.expect("rows").len(), 2);
}
