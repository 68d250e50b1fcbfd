//! What a check finds and shows, and that its repairs work.

use bytes::Bytes;
use serde_json::{Value, json};

use super::{connect, with_database};
use crate::cluster::{error, until, value};

#[test]
fn every_kind_of_index_shows_a_missing_and_a_stray_entry() {
    with_database(|db| async move {
        db.run(
            "CREATE TABLE t (id int PRIMARY KEY, a int, s text, tags int[], span int4range, EXCLUDE USING gist (span WITH &&));
             CREATE TABLE spread (tenant int, id int, a int, PRIMARY KEY (tenant, id)) WITH (shards = 2, shard_key = 'tenant');
             CREATE TABLE whole (id int, a int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF whole DEFAULT;
             INSERT INTO t SELECT n, n, 'Row' || n, ARRAY[n, n, 0], int4range(n, n + 1) FROM generate_series(1, 20) n;
             INSERT INTO spread SELECT id % 3, id, a FROM t; INSERT INTO whole SELECT id, a FROM t;
             CREATE MATERIALIZED VIEW kept AS SELECT a FROM t;
             CREATE UNIQUE INDEX by_unique ON t (a); CREATE INDEX by_partial ON t (a DESC) WHERE a > 10;
             CREATE INDEX by_expression ON t (lower(s)); CREATE INDEX by_gin ON t USING gin (tags);
             CREATE INDEX by_gist ON t USING gist (span); CREATE INDEX by_colocated ON spread (tenant, a);
             CREATE INDEX by_whole ON whole (a); CREATE INDEX by_view ON kept (a)",
        )
        .await;
        let of_t = ["by_unique", "by_partial", "by_expression", "by_gin", "by_gist", "t_span_excl"];
        let others =
            [("spread", "by_colocated"), ("whole", "part_a_idx"), ("by_whole", "part_a_idx"), ("kept", "by_view")];
        for (relation, index) in of_t.map(|index| ("t", index)).into_iter().chain(others) {
            assert_eq!(db.findings(relation).await, "");
            let (key, row_key) = db.lose_entry(index).await;
            assert_eq!(db.findings(relation).await, format!("{index}: missing entry ×1"));
            // As many entries as there should be, of which one decodes as nothing.
            let garbage = [&key[..proto::table_part(&key).len() + 4], b"\xfe garbage"].concat();
            db.plant([(garbage.into(), Some(row_key))]).await;
            assert_eq!(db.findings(relation).await, format!("{index}: missing entry ×1, {index}: stray entry ×1"));
            db.repair(relation).await;
        }
    });
}

#[test]
fn duplicates_are_found_with_or_without_an_entry_and_many_findings_are_counted() {
    with_database(|db| async move {
        db.run("CREATE TABLE t (id int PRIMARY KEY, a int UNIQUE); INSERT INTO t SELECT n, n FROM generate_series(1, 600) n")
            .await;
        db.lose_entry("t_a_key").await;
        db.run("INSERT INTO t VALUES (1000, 1)").await;
        assert_eq!(db.findings("t").await, "t_a_key: duplicate key ×1, t_a_key: missing entry ×1");
        db.plant(db.entries("t_a_key").await.into_iter().map(|(key, _)| (key, Some(Bytes::from("nowhere"))))).await;
        let all = "t_a_key: duplicate key ×1, t_a_key: missing entry ×601, t_a_key: stray entry ×600";
        assert_eq!(db.findings("t").await, all);
        assert_eq!(db.value("SELECT count(*) FROM sharddb_check('t')").await, "23");
        db.repair("t").await;
        assert_eq!(db.value("SELECT count(*) FROM t").await, "600");
    });
}

#[test]
fn rows_are_tested_against_their_constraints() {
    with_database(|db| async move {
        db.run(
            "CREATE FUNCTION is_small(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN n < 100; END';
             CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL CONSTRAINT positive CHECK (a > 0) CONSTRAINT small CHECK (is_small(a)));
             CREATE TABLE lax (id int PRIMARY KEY, a int);
             INSERT INTO t SELECT n, n FROM generate_series(1, 5) n; ALTER TABLE t ADD CHECK (a < 5) NOT VALID;
             INSERT INTO lax VALUES (1, NULL), (2, -2), (3, 300), (9, 4)",
        )
        .await;
        let (own, foreign) = (db.entries("t_pkey").await, db.entries("lax_pkey").await);
        let rows = || own.iter().zip(&foreign).map(|((key, _), (_, row))| (key.clone(), Some(row.clone())));
        db.plant(rows().take(3)).await;
        assert_eq!(db.findings("t").await, "a: null value ×1, positive: check violation ×1, small: check violation ×1");
        db.repair("t").await;
        assert_eq!(db.value("SELECT array_agg(id ORDER BY id) FROM t").await, "{4,5}");
        db.plant(rows().skip(3)).await;
        assert_eq!(db.findings("t_pkey").await, "t_pkey: misplaced row ×1");
    });
}

#[test]
fn values_are_tested_against_the_types_of_their_columns() {
    with_database(|db| async move {
        db.run(
            "CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE DOMAIN small AS positive NOT NULL CHECK (VALUE < 10);
             CREATE TABLE t (id int PRIMARY KEY, code varchar(5), price numeric(4, 2), total numeric, n small, list positive[]);
             CREATE TABLE lax (id int PRIMARY KEY, code text, price numeric, total int, n int, list int[]);
             INSERT INTO t SELECT n, 'äöüäö', 99.99, 1, 9, '{1,NULL}' FROM generate_series(1, 9) n;
             ALTER DOMAIN small ADD CHECK (VALUE < 5) NOT VALID;
             INSERT INTO lax VALUES (1, 'abcdef', 1, NULL, 1, NULL), (2, '', 100, NULL, 1, NULL), (3, '', 0.001, NULL, 1, NULL),
                 (4, '', 1, 5, 1, NULL), (5, '', 1, NULL, 0, NULL), (6, '', 1, NULL, 10, NULL), (7, '', 1, NULL, NULL, NULL),
                 (8, '', 1, NULL, 1, '{1,-1}')",
        )
        .await;
        assert_eq!(db.findings("t").await, "");
        let (own, foreign) = (db.entries("t_pkey").await, db.entries("lax_pkey").await);
        db.plant(own.into_iter().zip(foreign).map(|((key, _), (_, row))| (key, Some(row)))).await;
        assert_eq!(
            db.findings("t").await,
            "code: invalid value ×1, list: domain violation ×1, n: domain violation ×3, price: invalid value ×2, \
             total: invalid value ×1"
        );
        let detail = db.value("SELECT detail FROM sharddb_check('t') WHERE object_name = 'code'").await;
        assert_eq!(detail, "The value is too long in the row with (id)=(1).");
        let written_again = db.sql.batch_execute("UPDATE t SET price = 2 WHERE id = 1").await.expect_err("a misfit");
        assert_eq!(written_again.code().map(|code| code.code()), Some("XX000"));
        db.run("UPDATE t SET code = left(code, 5) WHERE id = 1").await;
        db.repair("t").await;
        assert_eq!(db.value("SELECT array_agg(id ORDER BY id) FROM t").await, "{1,9}");
    });
}

#[test]
fn a_damaged_index_of_the_parent_neither_makes_nor_hides_an_orphan() {
    with_database(|db| async move {
        db.run(
            "CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE); CREATE TABLE child (code int REFERENCES parent (code));
             INSERT INTO parent VALUES (1, 1), (2, 2), (3, 3); INSERT INTO child VALUES (1), (2), (3), (NULL)",
        )
        .await;
        db.lose_entry("parent_code_key").await;
        assert_eq!(db.findings("child").await, "");
        let (last_row, _) = db.entries("parent_pkey").await.pop().expect("a row");
        db.plant([(last_row, None)]).await;
        assert_eq!(db.findings("child").await, "child_code_fkey: orphan row ×1");
        db.repair("child").await;
        assert_eq!(db.value("SELECT array_agg(code ORDER BY code) FROM child").await, "{1,2,NULL}");
    });
}

#[test]
fn amcheck_raises_xx002_and_shows_values_only_to_those_who_may_read_them() {
    with_database(|db| async move {
        db.run(
            "CREATE EXTENSION amcheck; CREATE ROLE auditor; GRANT EXECUTE ON FUNCTION bt_index_check(regclass) TO auditor;
             CREATE TABLE t (id int PRIMARY KEY, secret text UNIQUE); INSERT INTO t VALUES (7, 'hidden')",
        )
        .await;
        db.lose_entry("t_secret_key").await;
        for (role, detail) in [
            ("postgres", "The index lacks the key (secret)=(hidden) of the row with (id)=(7)."),
            ("auditor", "The index lacks the key of a row."),
        ] {
            db.run(&format!("SET ROLE {role}")).await;
            let failure = db.sql.batch_execute("SELECT bt_index_check('t_secret_key')").await.expect_err("it differs");
            let failure = failure.as_db_error().expect("the server's error");
            assert_eq!((failure.code().code(), failure.detail()), ("XX002", Some(detail)));
            assert_eq!(failure.hint(), Some("To repair it, run: REINDEX INDEX public.t_secret_key;"));
        }
    });
}

#[test]
fn a_paced_check_keeps_its_snapshot_beside_writers_and_can_be_cancelled() {
    with_database(|db| async move {
        db.run("CREATE TABLE t (id int PRIMARY KEY, a int UNIQUE); INSERT INTO t SELECT n, n FROM generate_series(1, 900) n")
            .await;
        let other = connect(&db.server).await;
        let writing = async {
            loop {
                db.run("UPDATE t SET a = -a WHERE id % 100 = 0; REINDEX INDEX t_a_key").await;
            }
        };
        tokio::select! {
            found = value(&other, "SELECT count(*) FROM sharddb_check('t', 1500)") => assert_eq!(found, "0"),
            () = writing => {}
        }
        // At this rate it would take most of an hour.
        let slow = error(&other, "SELECT * FROM sharddb_check('t', 1)");
        let cancelling = async {
            let running = "FROM pg_stat_activity WHERE query LIKE 'SELECT * FROM sharddb_check%' AND state = 'active'";
            until(&db.sql, &format!("SELECT count(*) = 1 {running}")).await;
            db.run("DELETE FROM t WHERE id = 1; ALTER TABLE t ADD COLUMN b int").await;
            db.run(&format!("SELECT pg_cancel_backend(pid) {running}")).await;
        };
        assert_eq!(tokio::join!(slow, cancelling).0, "57014: canceling statement due to user request");
    });
}

#[test]
fn the_command_tells_clean_from_damaged_and_from_unchecked() {
    with_database(|db| async move {
        db.run("CREATE TABLE t (id int PRIMARY KEY, s text UNIQUE); INSERT INTO t VALUES (1, E'a\\nb')").await;
        db.run("CREATE TABLE sound (n int)").await;
        let printed = async |arguments: &[&str]| {
            let output = db.command(arguments).await;
            (output.status.code().expect("a status"), String::from_utf8(output.stdout).expect("text"))
        };
        assert_eq!(printed(&[]).await, (0, "checked: 2, problems: 0, not checked: 0\n".to_owned()));
        db.lose_entry("t_s_key").await;
        let report = "database postgres, table public.t: t_s_key
  missing entry: The index lacks the key (s)=(a\\nb) of the row with (id)=(1).
  repair: REINDEX INDEX public.t_s_key;
checked: 2, problems: 1, not checked: 0\n";
        assert_eq!(printed(&[]).await, (1, report.to_owned()));
        assert_eq!(printed(&["--table", "sound"]).await.0, 0);
        assert_eq!(printed(&["--database", "nowhere"]).await.0, 2);
        assert_eq!(printed(&["--table", "sound", "--table", "nothing"]).await.0, 2);

        let (status, report) = printed(&["--table", "t", "--table", "nothing", "--json"]).await;
        let report: Value = serde_json::from_str(&report).expect("JSON");
        assert_eq!((status, &report["checked"], &report["errors"][0]["table"]), (1, &json!(1), &json!("nothing")));
        assert_eq!(report["findings"][0]["repair"], "REINDEX INDEX public.t_s_key;");
    });
}

#[test]
fn only_owners_may_check_and_their_code_runs_as_them() {
    with_database(|db| async move {
        db.run(
            "CREATE ROLE keeper; CREATE ROLE reader; GRANT CREATE ON SCHEMA public TO keeper; SET ROLE keeper;
             CREATE FUNCTION who(n int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN current_user || n; END';
             CREATE FUNCTION is_keeper() RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN current_user = ''keeper''; END';
             CREATE TABLE t (id int PRIMARY KEY CHECK (is_keeper())); CREATE INDEX ON t (who(id));
             INSERT INTO t VALUES (1); GRANT SELECT ON t TO reader; CREATE VIEW v AS SELECT 1",
        )
        .await;
        assert_eq!(db.findings("t").await, "");
        db.run("RESET ROLE").await;
        assert_eq!(db.findings("t").await, "");
        assert_eq!(db.value("SELECT current_user").await, "postgres");
        for (statement, code) in [
            ("SET LOCAL ROLE reader; SELECT * FROM sharddb_check('t')", "42501"),
            ("SELECT * FROM sharddb_check('v')", "42809"),
            ("SELECT * FROM sharddb_check('t', -1)", "22023"),
            ("SELECT * FROM sharddb_check(1::oid::regclass)", "42P01"),
            ("CREATE TABLE fresh (); SELECT * FROM sharddb_check('fresh')", "55000"),
            ("GRANT CREATE ON DATABASE postgres TO keeper; SET LOCAL ROLE keeper; CREATE EXTENSION amcheck", "42501"),
        ] {
            assert_eq!(&error(&db.sql, statement).await[..5], code, "{statement}");
        }
    });
}
