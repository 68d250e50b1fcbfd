//! Indexes that were built below cluster version 3 are verified once, and rebuilt if they differ.

use std::{path::Path, process::Command, sync::Arc};

use catalog::Verification;
use parking_lot::Mutex;
use session::IndexVerifier;

use super::{Database, with_database};
use crate::{
    cluster::{client, error, eventually, metric, until, value},
    process::{Process, directory},
};

impl Database {
    async fn verification(&self, index: &str) -> Verification {
        let (_, table, id) = self.index(index).await;
        table.index(id).expect("the index").verification
    }

    async fn set_verification(&self, index: &str, verification: Verification) {
        let (database, table, id) = self.index(index).await;
        let outcomes = [(table, id, verification)];
        ddl::verification::record(&self.engine, database, &outcomes).await.expect("it is recorded");
    }

    /// Runs a round as a node does that starts. Answers its events.
    async fn verify(&self) -> Vec<String> {
        let events = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&events);
        let put_event: session::PutEvent = Box::new(move |event| {
            kept.lock().push(format!("{} {}", event.what, event.state));
            Box::pin(async { Ok(()) })
        });
        IndexVerifier::new(self.engine.clone(), put_event).run_first_round().await;
        std::mem::take(&mut *events.lock())
    }
}

#[test]
fn an_index_that_differs_is_rebuilt_or_else_disabled_and_either_only_once() {
    with_database(|db| async move {
        db.run(
            "CREATE TABLE t (id int PRIMARY KEY, sound int UNIQUE, lossy int UNIQUE, twice int UNIQUE);
             INSERT INTO t SELECT n, n, n, n FROM generate_series(1, 50) n",
        )
        .await;
        let indexes = ["t_sound_key", "t_lossy_key", "t_twice_key"];
        for index in indexes {
            assert_eq!(db.verification(index).await, Verification::Verified);
            db.set_verification(index, Verification::Unverified).await;
        }
        db.run("ALTER TABLE t ADD COLUMN note text").await;
        assert_eq!(db.verification("t_sound_key").await, Verification::Unverified);
        db.lose_entry("t_lossy_key").await;
        db.lose_entry("t_twice_key").await;
        db.run("INSERT INTO t VALUES (99, 99, 99, 1)").await;
        let answers = "SELECT format('%s %s', (SELECT count(*) FROM t WHERE lossy = 1), (SELECT count(*) FROM t WHERE twice = 1))";
        assert_eq!(db.value(answers).await, "0 1");

        let (.., sound) = db.index("t_sound_key").await;
        assert_eq!(db.verify().await, ["rebuild index done", "rebuild index failed"]);
        assert_eq!((db.value(answers).await.as_str(), db.index("t_sound_key").await.2), ("1 2", sound));
        for (index, outcome) in
            indexes.into_iter().zip([Verification::Verified, Verification::Verified, Verification::Damaged])
        {
            assert_eq!(db.verification(index).await, outcome);
        }
        assert!(db.verify().await.is_empty());
        db.repair("t").await;
        assert_eq!(db.verification("t_twice_key").await, Verification::Verified);

        db.set_verification("t_sound_key", Verification::Damaged).await;
        assert_eq!(db.findings("t").await, "t_sound_key: disabled index ×1");
        db.repair("t").await;
    });
}

/// The archive holds what a binary of cluster version 2 has made of `damaged.sql`.
#[tokio::test]
async fn damage_by_an_older_binary_is_gone_before_the_first_client_and_after_a_restore() {
    let (place, archive) = (directory(), Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/checks/damaged.tar.xz"));
    let status =
        Command::new("tar").arg("--no-same-owner").arg("-xf").arg(archive).arg("-C").arg(place.path()).status();
    assert!(status.expect("tar starts").success());
    let backup = place.path().join("backup");
    let node = Process::start_with(place, &[]);
    let sql = client(&node).await;
    assert_eq!(value(&sql, "SELECT count(*) FROM parts WHERE serial = 5").await, "0");
    assert_eq!(value(&sql, "INSERT INTO parts VALUES (0, 0, 6) RETURNING id").await, "0");
    assert!(error(&sql, "INSERT INTO parts VALUES (-1, 0, 500001)").await.starts_with("23505"));
    assert_eq!(value(&sql, "SELECT count(*) FROM sharddb_check('parts')").await, "0");
    let rebuilt = "SELECT count(*) FROM sharddb.events WHERE what = 'rebuild index' AND outcome = 'done'";
    assert_eq!(value(&sql, rebuilt).await, "1");

    eventually("the version is raised", || metric(&node, "sharddb_cluster_version") >= 3);
    let restore = format!("RESTORE TABLE parts AS restored FROM '{}'", backup.display());
    sql.batch_execute(&restore).await.expect("the backup is restored");
    assert_eq!(value(&sql, "SELECT count(*) FROM restored WHERE serial = 5").await, "0");
    until(&sql, &format!("SELECT ({rebuilt}) = 2")).await;
    assert_eq!(value(&sql, "SELECT count(*) FROM sharddb_check('restored')").await, "0");
}
