"""Round trips are counted, not timed. Of some runs the lowest counts: another may fill a cache or meet a leader's move."""

import time

import pytest
import shapes
from servers import Node, cluster, eventually

RUNS = 5
# Runs in a row would all meet one burst of background work. A reader of the catalog pushes a DDL's commit, at three round trips.
PAUSE_SECONDS = 2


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
        if counts and min(counts) > shape.budget > 0:
            time.sleep(PAUSE_SECONDS)
        counts.append(shapes.run(connection, shape, rows)[0])
    return min(counts)


@pytest.mark.parametrize("shape", shapes.SHAPES, ids=lambda shape: shape.name)
def test_a_shape_is_within_its_budget(connection, shape):
    count = fewest(connection, shape, 50)
    assert 0 < count <= shape.budget
    if shape.has_rows:
        assert fewest(connection, shape, 500, enough=count + 3) <= count + 3


@pytest.mark.parametrize(
    "query",
    [
        "SELECT g, (SELECT n FROM counters WHERE id <= g ORDER BY id DESC LIMIT 1) FROM series",
        "SELECT g, n FROM series LEFT JOIN LATERAL (SELECT n FROM counters WHERE id <= g ORDER BY id DESC LIMIT 1) c ON true",
    ],
)
def test_the_runs_of_a_correlated_subquery_share_their_round_trips(connection, query):
    # The window keeps the query from the row interpreter.
    series = "WITH series AS (SELECT row_number() OVER ()::int - 1 AS g FROM generate_series(1, 200))"
    stored, rows = dict(connection.execute("SELECT id, n FROM counters")), []
    count = shapes.counted(connection, lambda: rows.extend(connection.execute(f"{series} {query} ORDER BY g")))[0]
    assert rows == [(g, stored[max(below)] if (below := [id for id in stored if id <= g]) else None) for g in range(200)]
    assert count <= 8


@pytest.mark.parametrize(
    "statement",
    [
        """SELECT id, n FROM accounts a LEFT JOIN LATERAL (SELECT count(*) AS n FROM orders WHERE id BETWEEN a.id AND a.id + 3) o ON true
        WHERE id > 100 ORDER BY id LIMIT {rows}""",
        """WITH next AS MATERIALIZED (SELECT id FROM counters ORDER BY id LIMIT {rows} FOR UPDATE SKIP LOCKED)
        UPDATE counters c SET n = c.n FROM next WHERE c.id = next.id""",
    ],
)
def test_a_longer_page_starts_no_plan_again(connection, statement):
    shape = shapes.shape("page", 0, statement)
    most = fewest(connection, shape, 15) + 1
    assert fewest(connection, shape, 150, enough=most) <= most


def test_a_new_table_has_its_shards_when_the_statement_returns(connection):
    for number in range(3):
        connection.execute(f"CREATE TABLE fresh{number} (id int PRIMARY KEY) WITH (shards = 4)")
        shards = f"SELECT count(DISTINCT sharddb_shard_of('fresh{number}', g)) FROM generate_series(1, 200) g"
        assert connection.execute(shards).fetchone() == (4,)


def test_a_pipeline_keeps_no_lock_on_a_row_that_it_does_not_change(gateway, connection):
    update = "UPDATE counters SET n = n WHERE id = %s::int AND id %% 2 = 0"
    free = "SELECT array_agg(id) FROM (SELECT id FROM counters WHERE id <= 20 ORDER BY id FOR UPDATE SKIP LOCKED) free"
    with connection.transaction(), connection.cursor() as cursor:
        cursor.executemany(update, [[key] for key in range(1, 21)])
        assert cursor.rowcount == 10
        eventually("the odd rows are free", lambda: gateway.value(free, connection.info.dbname) == list(range(1, 21, 2)))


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
