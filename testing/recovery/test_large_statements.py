"""UPDATE and DELETE that flush many times, asked of a gateway of three nodes, with a fault in the middle."""

import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from servers import Node, cluster, eventually

ROWS = 8000
SUM = "SELECT count(*), sum(k) FROM t"
UPDATE = "UPDATE t SET k = k + 1"


@pytest.fixture(scope="module")
def shared():
    with cluster(3) as nodes:
        nodes.append(Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        yield nodes


@pytest.fixture
def nodes(shared):
    gateway = shared[3]
    gateway.sql(f"""CREATE TABLE t (id int PRIMARY KEY, k int, note text); CREATE INDEX ON t (k);
        ALTER TABLE t SPLIT AT VALUES (1000);
        INSERT INTO t SELECT g, 0, repeat('x', 1800) FROM generate_series(1, {ROWS}) g""")
    await_no_intents(shared)
    yield shared
    await_no_intents(shared)
    done = gateway.run("check", "--database", "postgres", "--table", "t")
    assert done.returncode == 0, done.stdout + done.stderr
    gateway.sql("DROP TABLE t")


def intents(nodes):
    return max(node.metric("intents") for node in nodes[:3])


def await_no_intents(nodes):
    eventually("the end of all intents", lambda: intents(nodes) == 0)


def update_with(nodes, fault):
    """Strikes after the first flush. A lock on a later row keeps the statement from ending before that."""
    with ThreadPoolExecutor() as pool, nodes[3].connect() as connection, nodes[3].connect() as blocker:
        with blocker.transaction(force_rollback=True):
            blocker.execute(f"SELECT FROM t WHERE id = {ROWS - 2000} FOR UPDATE")
            statement = pool.submit(connection.execute, UPDATE)
            while intents(nodes) < 1000:
                assert not statement.done(), statement.exception()
                time.sleep(0.005)
            fault(connection)
        return statement.result().rowcount


def test_each_statement_sees_all_of_the_one_before(nodes):
    with nodes[3].connect() as connection, connection.transaction():
        connection.execute(f"UPDATE t SET k = 10 WHERE id > {ROWS - 100}")
        assert connection.execute(UPDATE).rowcount == ROWS
        assert connection.execute(UPDATE + " WHERE k = 1").rowcount == ROWS - 100
        assert connection.execute("DELETE FROM t WHERE k = 2").rowcount == ROWS - 100
    assert nodes[3].sql(SUM) == [(100, 1100)]


@pytest.mark.slow
def test_a_split_loses_nothing(nodes):
    assert update_with(nodes, lambda _: nodes[0].sql("ALTER TABLE t SPLIT AT VALUES (3000), (5500), (7000)")) == ROWS
    assert nodes[3].sql(SUM) == [(ROWS, ROWS)]


def test_a_cancelled_one_leaves_nothing(nodes):
    with pytest.raises(psycopg.errors.QueryCanceled):
        update_with(nodes, lambda connection: connection.cancel())
    assert nodes[3].sql(SUM) == [(ROWS, 0)]


def test_a_killed_leader_leaves_all_or_nothing(nodes):
    number = nodes[3].value(f"SELECT leader FROM sharddb.shards WHERE shard_id = sharddb_shard_of('t', {ROWS})")
    leader = next(node for node in nodes if node.number() == number)
    try:
        count = update_with(nodes, lambda _: leader.kill())
    except psycopg.errors.SerializationFailure:
        count = 0
    finally:
        leader.start()
    assert count in (0, ROWS) and nodes[3].sql(SUM) == [(ROWS, count)]


@pytest.mark.slow
def test_the_intents_of_a_killed_gateway_are_swept(nodes):
    with nodes[3].connect() as connection:
        connection.execute("BEGIN; " + UPDATE)
        assert intents(nodes) > ROWS
        nodes[3].kill()
        connection.close()
    nodes[3].start()
    await_no_intents(nodes)
    assert nodes[3].sql(SUM) == [(ROWS, 0)]
