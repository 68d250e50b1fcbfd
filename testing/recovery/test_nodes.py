"""What one node changes holds at the others, and what one waits for holds up nothing unrelated."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from servers import cluster, eventually


@pytest.fixture(scope="module")
def nodes():
    with cluster(3) as nodes:
        yield nodes


@pytest.mark.parametrize(
    "change", ["SELECT setval('s', 999)", "ALTER SEQUENCE s RESTART 1000", "ALTER SEQUENCE s START 1000; TRUNCATE t RESTART IDENTITY"]
)
def test_every_node_follows_a_sequence_that_was_set(nodes, change):
    nodes[0].sql("DROP TABLE IF EXISTS t; CREATE TABLE t (id int); CREATE SEQUENCE s OWNED BY t.id")
    taken = [node.value("SELECT nextval('s')") for node in nodes]
    assert all(node.value("SELECT last_value FROM s") >= max(taken) for node in nodes)
    nodes[0].sql(change)
    taken = [node.value("SELECT nextval('s')") for node in reversed(nodes)]
    assert taken[0] == min(taken) == 1000 and len(set(taken)) == len(nodes)


def test_ddl_costs_another_database_no_round_trip(nodes):
    nodes[0].sql("CREATE DATABASE busy")
    for node in nodes:
        with node.connect() as connection:
            before = connection.execute("SELECT sharddb_round_trips()").fetchone()
            nodes[0].sql("CREATE TABLE t (id int); DROP TABLE t; CREATE TABLE IF NOT EXISTS u ()", "busy")
            nodes[1].sql("ANALYZE u", "busy")
            assert connection.execute("SELECT sharddb_round_trips()").fetchone() == before


def test_new_statistics_cost_another_table_no_round_trip(nodes):
    nodes[0].sql("CREATE TABLE measured (id int); CREATE TABLE quiet (id int PRIMARY KEY)")
    for rows, node in enumerate(nodes, 1):
        with node.connect() as connection:

            def cost():
                before = connection.execute("SELECT sharddb_round_trips()").fetchone()[0]
                connection.execute("SELECT * FROM quiet WHERE id = 1")
                return before, connection.execute("SELECT sharddb_round_trips()").fetchone()[0] - before

            cost()
            before, usual = cost()
            nodes[0].sql("INSERT INTO measured VALUES (1); ANALYZE measured")
            assert cost() == (before + usual, usual)
            assert connection.execute("SELECT reltuples FROM pg_class WHERE relname = 'measured'").fetchone() == (rows,)


def test_an_open_change_of_a_role_holds_up_only_changes_of_memberships(node):
    node.sql("CREATE ROLE one; CREATE ROLE two; CREATE ROLE three; CREATE ROLE four")
    with node.connect() as connection:
        connection.execute("BEGIN; ALTER ROLE one SET work_mem = '1MB'")
        node.sql("SET lock_timeout = '5s'; ALTER ROLE two LOGIN; GRANT two TO three")
        connection.execute("GRANT four TO one")
        assert node.error("SET lock_timeout = '100ms'; GRANT one TO four").startswith("55P03")


def test_a_role_is_not_dropped_while_another_database_gives_it_something(node, database):
    node.sql("CREATE ROLE wanted; CREATE TABLE t ()", database)
    with node.connect(database) as connection, ThreadPoolExecutor() as pool:
        connection.execute("BEGIN; GRANT SELECT ON t TO wanted")
        dropping = pool.submit(node.error, "DROP ROLE wanted")
        eventually("a wait", lambda: node.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"))
        connection.execute("COMMIT")
        assert dropping.result().startswith("2BP01")


def test_a_copy_of_a_template_holds_up_no_other_ddl(node, database):
    node.sql("CREATE TABLE t AS SELECT 1 AS n", database)
    node.sql("BEGIN; UPDATE t SET n = 2; PREPARE TRANSACTION 'in the way'", database)
    with ThreadPoolExecutor() as pool:
        copying = pool.submit(node.sql, f"CREATE DATABASE copied TEMPLATE {database}")
        try:
            eventually("a wait", lambda: node.value("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"))
            node.sql("SET statement_timeout = '30s'; CREATE TABLE unrelated ()")
        finally:
            node.sql("COMMIT PREPARED 'in the way'", database)
        copying.result()
    assert node.value("SELECT n FROM t", "copied") == 2


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_read_as_of_a_time_has_the_commits_just_after_a_restart(end):
    with cluster(1) as [node]:
        node.sql("CREATE TABLE t (id int)")
        getattr(node, end)()
        node.start()
        node.sql("INSERT INTO t VALUES (1)")
        assert node.value(f"SELECT count(*) FROM t AS OF SYSTEM TIME '{node.now()}'") == 1


@pytest.mark.slow
def test_stale_reads_go_on_without_a_majority():
    with cluster(3) as nodes, nodes[2].connect() as connection:
        nodes[0].sql("CREATE TABLE t AS SELECT 1 AS n")
        connection.execute("SET sharddb.max_staleness = '20s'")
        eventually("the table", lambda: connection.execute("SELECT to_regclass('t')").fetchone()[0])
        for second in range(30):
            if second == 24:
                nodes[0].kill()
                nodes[1].kill()
            assert connection.execute("SELECT sum(n) FROM t").fetchone() == (1,)
            time.sleep(1)
