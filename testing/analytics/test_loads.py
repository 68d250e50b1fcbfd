"""Staged COPY, index builds in several runs and ANALYZE of large tables."""

import os
from contextlib import contextmanager

import psycopg
import pytest
from servers import eventually

ROWS = 6000
TABLE = "CREATE TABLE t (id int PRIMARY KEY, n serial UNIQUE, note text)"
SUMS = "SELECT count(*), sum(id), count(*) FILTER (WHERE n = id AND length(note) = 1000) FROM t WHERE id > 0"
WHOLE = [(ROWS, ROWS * (ROWS + 1) // 2, ROWS)]


def storage(node):
    return node.value("SELECT relfilenode FROM pg_class WHERE relname = 't'")


@contextmanager
def copying(node, is_staged=True):
    """A COPY that has sent its rows, and ends with the block."""
    with node.connect() as connection, connection.cursor().copy("COPY t (id, note) FROM STDIN") as copy:
        copy.write("".join(f"{id}\t{'x' * 1000}\n" for id in range(1, ROWS + 1)))

        def has_arrived():
            connection.pgconn.flush()
            return not is_staged or node.value("SELECT sum(bytes) > 3e6 FROM sharddb.shards")

        eventually("the first load", has_arrived)
        yield copy


def test_staged_rows_appear_at_the_commit_and_outlive_a_crash(node):
    node.sql(f"{TABLE}; CREATE TABLE other (n int)")
    before = storage(node)
    with node.connect() as old:
        with copying(node):
            assert node.value("SELECT count(*) FROM t") == 0
            node.sql("GRANT SELECT ON t TO PUBLIC")
            old.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM other")
        assert storage(node) != before
        assert old.execute("SELECT count(*) FROM t").fetchall() == [(0,)]
        old.execute("INSERT INTO other VALUES (0)")
        with pytest.raises(psycopg.errors.SerializationFailure):
            old.execute("COMMIT")
    node.kill()
    node.start()
    assert node.sql(SUMS) == WHOLE
    assert node.sql("SELECT id, has_table_privilege('public', 't', 'SELECT') FROM t WHERE n = 77") == [(77, True)]


@pytest.mark.parametrize(
    ("statement", "rows"),
    [
        ("INSERT INTO t VALUES (0, 0)", 1),
        ("BEGIN; INSERT INTO t VALUES (0, 0)", 1),
        ("BEGIN; SELECT FROM t", 0),
        ("CREATE PUBLICATION p FOR ALL TABLES", 0),
    ],
)
def test_others_use_the_table_meanwhile(node, statement, rows):
    node.sql(TABLE)
    before = storage(node)
    with node.connect() as other:
        with copying(node):
            other.execute(statement)
        other.commit()
    assert (node.sql(SUMS), storage(node)) == (WHOLE, before)
    assert node.sql("SELECT count(*), (SELECT id FROM t WHERE n = 77) FROM t") == [(ROWS + rows, 77)]


def test_duplicates_leave_nothing(node):
    node.sql(TABLE)
    with pytest.raises(psycopg.errors.UniqueViolation), copying(node):
        node.sql("INSERT INTO t VALUES (5, 0)")
    assert node.sql("DELETE FROM t RETURNING id") == [(5,)]
    with pytest.raises(psycopg.errors.UniqueViolation, match=f"line {ROWS + 1}"), copying(node) as copy:
        copy.write("1\tagain\n")
    assert node.value("SELECT count(*) FROM t") == 0


def test_a_table_that_was_split_keeps_its_storage(node):
    node.sql(f"{TABLE}; ALTER TABLE t SPLIT AT VALUES (3000)")
    before = storage(node)
    with copying(node, is_staged=False):
        pass
    assert (node.sql(SUMS), storage(node)) == (WHOLE, before)


@pytest.mark.slow
def test_an_index_and_statistics_of_a_large_table(node):
    node.sql("CREATE TABLE t AS SELECT g id, g / 3 third, CASE WHEN g <= 100000 THEN g % 7 END few FROM generate_series(1, 150000) g")
    node.sql("INSERT INTO t VALUES (0, 5); DELETE FROM t WHERE id = 149999; CREATE INDEX ON t ((third % 25000))")
    query = "SELECT id FROM t WHERE third % 25000 IN (5, 24999)"
    assert "t_expr_idx" in str(node.sql(f"EXPLAIN {query}"))
    assert sorted(node.sql(query)) == sorted(node.sql(query.replace("third", "(third + 0)")))
    assert len(node.sql(query)) == 12
    node.sql("DROP INDEX t_expr_idx; ANALYZE t")
    few, _, third = node.sql("SELECT n_distinct, null_frac FROM pg_stats WHERE tablename = 't' ORDER BY attname")
    assert (*few, *third) == pytest.approx((7, 1 / 3, -1 / 3, 0), rel=0.1)


def test_a_loaded_table_is_scanned_in_parallel_before_it_has_statistics(node):
    def fragments(rows):
        before = node.metric("fragments_total")
        assert node.sql("SELECT count(*), sum(id) FROM t") == [(rows, rows * (rows + 1) // 2)]
        return node.metric("fragments_total") - before

    fill = "INSERT INTO t SELECT g, repeat('x', 1200) FROM generate_series({}, {}) g"
    node.sql("CREATE TABLE t (id int PRIMARY KEY, note text) WITH (autovacuum_enabled = false)")
    node.sql(fill.format(1, 500))
    assert fragments(500) == 1
    node.sql(fill.format(501, 12_000))
    eventually("the end of all intents", lambda: node.metric("intents") == 0)
    assert fragments(12_000) >= min(2, len(os.sched_getaffinity(0)))


@pytest.mark.parametrize(
    ("odd", "error"),
    [("9000,", None), ("x,", 'line 18001, column id: "x"'), ("1,", "line 18001"), ("9000,a\rb", "line 18001"), ("", "line 18001")],
)
def test_rows_that_are_parsed_in_parallel_keep_their_order_and_their_lines(node, odd, error):
    def load():
        records = (odd if id == 9000 else f'{id},"{"x" * 50}\n"' for id in range(12_000))
        with node.connect() as connection, connection.cursor().copy("COPY t (id, note) FROM STDIN (FORMAT csv)") as copy:
            copy.write("\n".join(records))

    node.sql(TABLE)
    if error:
        with pytest.raises(psycopg.Error, match=error):
            load()
    else:
        load()
    assert node.value("SELECT count(*) FROM t WHERE n = id + 1") == (0 if error else 12_000)


@pytest.mark.slow
def test_statistics_from_sampled_blocks(node):
    node.sql("""CREATE TABLE t (id int PRIMARY KEY, pair int, few int, note text) WITH (autovacuum_enabled = false);
        INSERT INTO t SELECT g, g / 2, nullif(g % 8, 0), repeat('x', 1800) FROM generate_series(1, 40000) g""")
    eventually("the end of all intents", lambda: node.metric("intents") == 0)
    node.sql("ANALYZE t")
    assert node.value("SELECT reltuples FROM pg_class WHERE relname = 't'") == pytest.approx(40_000, rel=0.03)
    few, key, _, pair = node.sql("SELECT n_distinct, null_frac FROM pg_stats WHERE tablename = 't' ORDER BY attname")
    assert (*few, *key, *pair) == pytest.approx((7, 1 / 8, -1, 0, -1 / 2, 0), rel=0.25)
    node.sql("DELETE FROM t WHERE id % 1000 > 0")
    node.sql("ANALYZE t")
    assert node.value("SELECT reltuples FROM pg_class WHERE relname = 't'") == 40
