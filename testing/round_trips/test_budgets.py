"""Round trips are counted, not timed. Of some runs the lowest counts: another may fill a cache or meet a leader's move."""

import pytest
import shapes
from servers import Node, cluster

RUNS = 5
# Shapes that miss their budget, with the most that they may take until they meet it. The test fails once one does.
OVER_BUDGET = {
    "SKIP LOCKED: marking a job, found by an index": 6,
    "a temporary table": 50,
    "CREATE TABLE": 30,
    "ADD COLUMN": 30,
}


@pytest.fixture(scope="module")
def gateway():
    with cluster(3) as nodes:
        node = Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"])
        yield node
        node.kill()


@pytest.fixture(scope="module", params=[1, 3], ids=["plain", "three shards"])
def connection(request, gateway):
    with shapes.loaded(gateway, request.param) as connection:
        yield connection


def fewest(connection, shape, rows, enough=0):
    counts: list[int] = []
    while len(counts) < RUNS and min(counts, default=enough + 1) > enough:
        counts.append(shapes.run(connection, shape, rows)[0])
    return min(counts)


@pytest.mark.parametrize("shape", shapes.SHAPES, ids=lambda shape: shape.name)
def test_a_shape_is_within_its_budget(connection, shape):
    count = fewest(connection, shape, 50)
    if shape.name in OVER_BUDGET:
        assert shape.budget < count <= OVER_BUDGET[shape.name]
        pytest.xfail(f"{count} round trips, with a budget of {shape.budget}")
    assert 0 < count <= shape.budget
    if shape.has_rows:
        assert fewest(connection, shape, 500, enough=count + 3) <= count + 3


def test_explain_and_pg_stat_statements_show_the_count(connection):
    connection.execute("CREATE EXTENSION pg_stat_statements")
    update = "UPDATE counters SET n = n + 2 WHERE id = 9"
    shown = "SELECT calls, round_trips FROM pg_stat_statements s JOIN pg_database d ON d.oid = dbid"
    connection.execute("SELECT pg_stat_statements_reset()")
    total = sum(shapes.counted(connection, lambda: connection.execute(update))[0] for _ in range(3))
    [(calls, counted)] = connection.execute(f"{shown} WHERE datname = current_database() AND query LIKE 'UPDATE%'")
    # The total also has those of the queries that ask for it, if the catalog has changed meanwhile.
    assert calls == 3
    assert 3 * calls <= counted <= total

    # A snapshot, then a fragment at each shard.
    explain = "EXPLAIN (ANALYZE, FORMAT JSON) SELECT count(*) FROM orders"
    assert min(connection.execute(explain).fetchone()[0][0]["Round Trips"] for _ in range(RUNS)) == 2
