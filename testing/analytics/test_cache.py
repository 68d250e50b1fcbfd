"""The columnar cache gives the rows of the row store, at every snapshot."""

import random
import re
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from servers import cluster, eventually

ROWS = 20_000
TABLE = f"""CREATE TABLE t (id int PRIMARY KEY, n int, price numeric(12,2), kind text, note text);
    INSERT INTO t SELECT 2 * g, g % 100, g / 7.0, nullif('k' || g % 5, 'k0'), md5(g::text) FROM generate_series(1, {ROWS}) g"""
QUERIES = [
    "SELECT count(*), sum(n), sum(id) FROM t",
    "SELECT kind, sum(price), max(note) FROM t WHERE n < 50 GROUP BY 1 ORDER BY 1",
    "SELECT * FROM t WHERE n = 7 AND kind <> 'k1'",
    "SELECT count(*), sum(price) FROM t WHERE id BETWEEN 9001 AND 30001",
]


def cached_rows(node, query="SELECT sum(n) FROM t"):
    return sum(map(int, re.findall(r"columnar=(\d+)", str(node.sql(f"EXPLAIN (ANALYZE, VERBOSE) {query}")))))


def both_ways(connection, query):
    answers = []
    for mode in ["on", "off"]:
        connection.execute(f"SET sharddb.columnar = {mode}")
        answers.append(repr(connection.execute(query).fetchall()))
    assert answers[0] == answers[1], query


def check(node):
    with node.connect() as connection:
        for query in QUERIES:
            both_ways(connection, query)


def files(node):
    return list(node.folder.glob("columns/*"))


def test_it_is_built_by_scans_and_survives_writes(node):
    node.sql(f"{TABLE}; ANALYZE t")
    assert "Storage: columnar" in str(node.sql("EXPLAIN SELECT sum(n) FROM t"))
    assert "columnar" not in str(node.sql("EXPLAIN SELECT * FROM t"))
    assert "columnar" not in str(node.sql("SET sharddb.columnar = off; EXPLAIN SELECT sum(n) FROM t"))
    assert [cached_rows(node), cached_rows(node)] == [0, ROWS]
    node.sql("DELETE FROM t WHERE id <= 20; INSERT INTO t VALUES (1, 1), (100001, 1); UPDATE t SET n = 0 WHERE n = 9")
    assert cached_rows(node) == ROWS - 8
    eventually("its size", lambda: node.value("SELECT sum(columnar_bytes) > 0 FROM sharddb.shards"))


def test_a_scan_caches_other_narrow_columns_too(node):
    node.sql(f"{TABLE}; ALTER TABLE t ADD more int DEFAULT 5; ANALYZE t")
    assert cached_rows(node) == 0
    narrow, wide = "SELECT sum(price), max(kind), sum(more) FROM t", "SELECT max(note) FROM t"
    assert [cached_rows(node, query) for query in [narrow, wide, wide]] == [ROWS, 0, ROWS]
    with node.connect() as connection:
        both_ways(connection, narrow)


def test_the_arms_of_a_union_are_cached_and_filtered_by_a_join(node):
    node.sql(f"{TABLE}; CREATE TABLE u AS TABLE t; CREATE TABLE wanted AS SELECT 7 n; ANALYZE t, u, wanted")
    query = "SELECT count(*), sum(id) FROM (SELECT id, n FROM t UNION ALL SELECT id, n FROM u) s JOIN wanted USING (n)"
    assert [cached_rows(node, query), cached_rows(node, query)] == [0, 2 * ROWS]
    for disabled, sent in [("", 2 * ROWS // 100), ("runtime_filters", 2 * ROWS)]:
        setting = f"SET sharddb.disabled_shortcuts = '{disabled}'"
        assert f"Rows from Shards: {sent + 1}'" in str(node.sql(f"{setting}; EXPLAIN ANALYZE {query}"))
        assert node.sql(f"{setting}; {query}") == node.sql("SELECT 2 * count(*), 2 * sum(id) FROM t WHERE n = 7")


def test_a_with_query_reads_only_what_its_readers_want(node):
    node.sql(f"{TABLE}; ANALYZE t")
    query = "WITH w AS {} (SELECT id, n FROM t) SELECT count(*) FROM w a JOIN w b USING (id) WHERE a.n = 1 AND b.n = 2"
    for kept, sent in [("", 2 * ROWS // 100), ("MATERIALIZED", ROWS)]:
        assert f"Rows from Shards: {sent}'" in str(node.sql(f"EXPLAIN ANALYZE {query.format(kept)}"))


def test_a_constant_for_the_key_of_a_left_join_narrows_both_sides(node):
    node.sql(f"{TABLE}; ANALYZE t")
    query = "SELECT max(a.id), max(b.id) FROM t a LEFT JOIN t b ON a.n = b.n AND a.id + 0 = b.id WHERE a.n = 7"
    assert str(node.sql(f"EXPLAIN {query}")).count("(n = 7)") == 2


def test_a_lookup_join_uses_the_index_of_a_table_that_has_grown(node):
    node.sql("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = false); CREATE INDEX ON t (n)")
    fill = "INSERT INTO t SELECT g, g FROM generate_series({}) g"
    node.sql(f"{fill.format('1, 500')}; ANALYZE t; {fill.format(f'501, {ROWS}')}")
    query = "SELECT sum(id), rank() OVER () FROM generate_series(1, 20) g JOIN t ON n = g"
    assert "Lookup Join" in str(node.sql(f"EXPLAIN {query}"))
    assert node.sql(query) == [(210, 1)]
    assert node.value("SELECT idx_scan > 0 FROM pg_stat_user_indexes WHERE indexrelname = 't_n_idx'")


def test_changes_of_few_rows_find_them_in_the_cache(node):
    node.sql(f"{TABLE}; CREATE TABLE wanted AS SELECT generate_series(0, 99, 3) n; ANALYZE t, wanted")
    change = "UPDATE t SET price = price + 1 WHERE {} AND n + 0 IN (SELECT n FROM wanted) RETURNING id, price"
    few, many = change.format("n = 9"), change.format("n > 9")
    for statement in [many, few]:
        node.sql(f"BEGIN; {statement}; ROLLBACK")
        assert bool(files(node)) == (statement == few)
    with node.connect() as connection:
        for at in range(1, 4):
            connection.execute(f"DELETE FROM t WHERE id = {at * 200 + 18}; INSERT INTO t VALUES ({at * 10_000 + 1}, 9, 1)")
            answers = []
            for mode in ["on", "off"]:
                connection.execute(f"BEGIN; SET LOCAL sharddb.columnar = {mode}; UPDATE t SET n = 9 WHERE id = {at * 2}")
                answers.append([sorted(connection.execute(few)), connection.execute("SELECT sum(price * id) FROM t").fetchone()])
                connection.execute("ROLLBACK")
            assert answers[0] == answers[1] and len(answers[0][0]) == ROWS // 100 + 1


def test_old_snapshots_own_writes_and_ddl(node):
    node.sql(f"{TABLE}; ANALYZE t")
    dice = random.Random(1)
    changes = [
        "UPDATE t SET n = 7, price = price + 1, kind = 'new' WHERE id BETWEEN {0} AND {0} + 40",
        "DELETE FROM t WHERE id BETWEEN {0} AND {0} + 40",
        "INSERT INTO t VALUES ({0}, 7, 1.5, 'k2', repeat('x', {0})) ON CONFLICT DO NOTHING",
    ]
    ddl = [
        "ALTER TABLE t ADD more int DEFAULT 5",
        "ALTER TABLE t ALTER n TYPE bigint",
        "UPDATE t SET n = n + 1 WHERE id < 6000",
        "ALTER TABLE t DROP more, ADD more text DEFAULT 'x'",
        "UPDATE t SET price = 'NaN' WHERE n = 3",
        "TRUNCATE t",
    ]
    for statement in ddl:
        with node.connect() as old, node.connect() as writer:
            old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t LIMIT 1")
            for query in dice.sample(QUERIES, 2):
                writer.execute("; ".join(change.format(dice.randrange(2 * ROWS)) for change in changes))
                writer.execute("BEGIN; " + dice.choice(changes).format(dice.randrange(2 * ROWS)))
                for connection in dice.sample([old, writer], 2):
                    both_ways(connection, query)
                writer.execute(dice.choice(["COMMIT", "ROLLBACK"]))
        node.sql(statement)
    assert node.sql("SET sharddb.columnar = on; SELECT count(*) FROM t") == [(0,)]


def test_sums_hold_while_segments_are_built_under_transfers_and_splits(node):
    node.sql(f"{TABLE}; ANALYZE t")
    total, stop = node.value("SET sharddb.columnar = off; SELECT sum(n) FROM t"), threading.Event()

    def transfer(seed):
        dice, count = random.Random(seed), 0
        with node.connect() as connection:
            while not stop.is_set():
                a, b = sorted(dice.sample(range(2, 2 * ROWS, 2), 2))
                connection.execute(f"UPDATE t SET n = n + 5 WHERE id = {a}; UPDATE t SET n = n - 5 WHERE id = {b}")
                count += 1
        return count

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(transfer, seed) for seed in range(2)]
        try:
            for at, column in enumerate(["n", "id", "price", "kind", "note"], 1):
                assert {node.value(f"SELECT sum(n), count({column}) FROM t") for _ in range(10)} == {total}
                node.sql(f"ALTER TABLE t SPLIT AT VALUES ({at * 7001})")
        finally:
            stop.set()
    assert all(writer.result() for writer in writers) and cached_rows(node) > 0


@pytest.mark.parametrize("disk_mb", [0, 2, 100])
def test_a_table_that_does_not_fit_the_memory_is_cached_as_far_as_the_disk_allows(disk_mb):
    with cluster(1, lambda: ["--columnar-mb=1", f"--columnar-disk-mb={disk_mb}"]) as [node]:
        node.sql("CREATE TABLE t AS SELECT g n, repeat(md5(g::text), 4) note FROM generate_series(1, 50000) g; ANALYZE t")
        query = "SELECT sum(n), max(note) FROM t"
        with node.connect() as connection:
            both_ways(connection, query)
        assert cached_rows(node, query) in ([50000] if disk_mb == 100 else range(1, 50000))
        assert sum(file.stat().st_size for file in files(node)) <= disk_mb << 20


def test_it_survives_a_restart_with_its_changes_and_is_exact_after_a_kill(node):
    node.sql(f"{TABLE}; ANALYZE t")
    check(node)
    node.sql("DELETE FROM t WHERE id <= 20; UPDATE t SET n = 7, note = repeat('x', 3000) WHERE id = 30000")
    node.stop()
    node.start()
    assert [cached_rows(node, query) for query in QUERIES[:2]] == [ROWS - 10] * 2
    check(node)
    node.sql("UPDATE t SET n = 7 WHERE id = 100")
    node.kill()
    node.start()
    # That change was replayed. The next is not: the engine is flushed for the record of another table's segment.
    node.sql("CREATE TABLE other AS SELECT 1 n; UPDATE t SET n = 7 WHERE id = 20000")
    check(node)
    (manifest,) = node.folder.glob("data/MANIFEST-*")
    size = manifest.stat().st_size
    node.sql("SET sharddb.columnar = on; SELECT n FROM other GROUP BY 1")
    eventually("a flush", lambda: manifest.stat().st_size > size)
    node.kill()
    node.start()
    assert cached_rows(node) > 0
    check(node)


def test_files_may_be_damaged_or_deleted_and_go_with_their_rows(node):
    def flip():
        for file in files(node):
            content = bytearray(file.read_bytes())
            content[::1000] = bytes(byte ^ 1 for byte in content[::1000])
            file.write_bytes(content)

    node.sql(f"{TABLE}; ANALYZE t")
    total = node.value("SELECT sum(n) FROM t")
    for harm in [flip, lambda: shutil.rmtree(node.folder / "columns")]:
        node.stop()
        (node.folder / "columns" / "1000").write_text("left by a crash")
        node.start()
        assert "1000" not in [file.name for file in files(node)]
        harm()
        assert node.value("SELECT sum(n) FROM t") == total
        assert [cached_rows(node), cached_rows(node)] == [0, ROWS]
    node.sql("DELETE FROM t WHERE id > 100; SET sharddb.columnar = on; COMMIT; SELECT sum(n) FROM t")
    assert files(node)
    node.sql("DELETE FROM t")
    eventually("no files", lambda: not files(node) and not node.metric("columnar_disk_bytes"))


@pytest.mark.slow
def test_a_new_leader_has_the_columns():
    with cluster(3) as nodes:
        nodes[-1].sql(f"{TABLE}; ANALYZE t")
        cached_rows(nodes[-1])
        eventually("the followers' segments", lambda: min(len(files(node)) for node in nodes) >= 3)
        nodes[-1].sql("DELETE FROM t WHERE id <= 20")
        leader = nodes[-1].value("SELECT leader FROM sharddb.ranges WHERE table_name = 't'")
        *others, lost = sorted(nodes, key=lambda node: node.number() == leader)
        lost.kill()
        assert cached_rows(others[0]) == ROWS - 10
        check(others[0])
        assert sum(node.metric("raft_elections_total") for node in others) > 0
