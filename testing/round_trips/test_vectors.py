"""A trained vector index at a gateway of three nodes. The corpus has small ones, and bench/vectors has large ones."""

import math
import random

import pytest
import shapes
from servers import Node, cluster, eventually

ROWS, DIMENSIONS = 6000, 8
RANDOM = random.Random(1)
VECTORS = [[RANDOM.randrange(-999, 999) for _ in range(DIMENSIONS)] for _ in range(ROWS + 10)]
FILE = "SELECT pg_relation_filenode('nearest')"


@pytest.fixture(scope="module")
def nodes():
    with cluster(3) as nodes:
        nodes.append(gateway := Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        gateway.sql("CREATE EXTENSION vector")
        gateway.sql(f"CREATE TABLE items (id int PRIMARY KEY, label int, v vector({DIMENSIONS})) WITH (shards = 3)")
        gateway.sql("CREATE INDEX nearest ON items USING hnsw (v vector_l2_ops)")
        untrained = gateway.value(FILE)
        with gateway.connect() as connection:
            with connection.cursor().copy("COPY items FROM STDIN") as copy:
                for at in range(ROWS):
                    copy.write_row((at, at % 100, str(VECTORS[at])))

            def is_trained_beside_writes():
                at = RANDOM.randrange(ROWS)
                for vector in [VECTORS[at - 1], VECTORS[at]]:
                    connection.execute(f"UPDATE items SET v = '{vector}' WHERE id = {at}")
                return gateway.value(FILE) != untrained

            connection.execute("ANALYZE items")
            eventually("a retraining", is_trained_beside_writes)
        yield nodes


def search(connection, query, condition="true"):
    return [at for (at,) in connection.execute(f"SELECT id FROM items WHERE {condition} ORDER BY v <-> '{query}' LIMIT 10")]


def recall(connection, ids=range(ROWS), condition="true"):
    hits = 0
    for query in VECTORS[ROWS:]:
        found, ranked = search(connection, query, condition), sorted(ids, key=lambda at: math.dist(VECTORS[at], query))
        assert len(found) == 10 and found == [at for at in ranked if at in found]
        hits += len(set(found) & set(ranked[:10]))
    return hits / 100


FILTERS = pytest.mark.parametrize(("ids", "condition"), [(range(ROWS), "true"), (range(7, ROWS, 100), "label = 7")])


@FILTERS
def test_a_retrained_index_finds_the_nearest(nodes, ids, condition):
    with nodes[-1].connect() as connection:
        assert recall(connection, ids, condition) > 0.9


def test_a_lowered_bound_ends_a_search_with_the_rows_that_it_has(nodes: list[Node]) -> None:
    with nodes[-1].connect() as connection:
        connection.execute("CREATE TABLE listed AS TABLE items; CREATE INDEX ON listed USING ivfflat (v) WITH (lists = 50)")
        for table, bound in [("items", "hnsw.max_scan_tuples = 1500"), ("listed", "ivfflat.max_probes = 10")]:
            rare = f"SELECT id FROM {table} WHERE label + 0 = 7 ORDER BY v <-> '{VECTORS[-1]}' LIMIT 60"
            every = connection.execute(rare).fetchall()
            connection.execute(f"SET {bound}")
            some = connection.execute(rare).fetchall()
            assert len(every) == 60 and 0 < len(some) < 40 and some == [row for row in every if row in some]
            nearest = f"SELECT count(*) FROM (SELECT FROM {table} ORDER BY v <-> '{VECTORS[-1]}' LIMIT %d) s"
            assert connection.execute(nearest % 10).fetchall() == [(10,)]
            assert 10 < connection.execute(nearest % 5000).fetchall()[0][0] < 3000


@FILTERS
def test_a_search_finds_the_nearest_in_four_round_trips(nodes, ids, condition):
    with nodes[-1].connect() as connection:
        # Centroids that were trained beside writes differ from run to run, and with them the rows that a search comes upon.
        connection.execute("REINDEX INDEX nearest")
        assert recall(connection, ids, condition) > 0.9
        assert min(shapes.counted(connection, lambda: search(connection, VECTORS[-1], condition))[0] for _ in range(3)) <= 4


def test_a_stable_routine_leaves_a_search_to_the_index(nodes):
    with nodes[-1].connect() as connection:
        body = "BEGIN RAISE NOTICE 'called'; RETURN 7; END"
        connection.execute(f"CREATE FUNCTION my_label() RETURNS int LANGUAGE plpgsql STABLE AS $${body}$$")
        calls: list[object] = []
        connection.add_notice_handler(calls.append)
        connection.execute("SET hnsw.ef_search = 1")
        for query in VECTORS[ROWS:]:
            assert search(connection, query, "label <> my_label()") == search(connection, query, "label <> 7")
        assert len(calls) == len(VECTORS) - ROWS


def test_the_setting_trades_recall(nodes):
    with nodes[-1].connect() as connection:
        connection.execute("SET hnsw.ef_search = 1")
        assert 0.3 < recall(connection) < 1
        connection.execute("SET enable_indexscan = off")
        assert recall(connection) == 1


def test_cached_entries_follow_transactions(nodes):
    query = VECTORS[-1]
    with nodes[-1].connect() as reader, nodes[-1].connect() as old, nodes[0].connect() as writer:
        old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        before = search(old, query)
        writer.execute(f"BEGIN; DELETE FROM items WHERE id = {before[0]}; INSERT INTO items VALUES (-1, -1, '{query}')")
        assert search(writer, query) == [-1, *before[1:]]
        writer.execute("PREPARE TRANSACTION 'swap'")
        assert search(reader, query) == before
        writer.execute("COMMIT PREPARED 'swap'")
        assert [search(each, query) for each in [old, reader, old]] == [before, [-1, *before[1:]], before]
        writer.execute(f"UPDATE items SET id = {before[0]}, v = '{VECTORS[before[0]]}' WHERE id = -1")
        assert search(reader, query) == before


def test_the_index_is_whole_after_a_restore_and_a_concurrent_build(nodes, tmp_path):
    node, problems = nodes[0], "SELECT problem FROM sharddb_check('items', 0)"
    node.sql(f"BACKUP DATABASE postgres TO '{tmp_path}'")
    node.json("restore", "--from", str(tmp_path), "--database", "postgres", "--as", "restored")
    with node.connect("restored") as connection:
        assert recall(connection) > 0.9
        connection.execute("CREATE INDEX CONCURRENTLY ON items USING ivfflat (v) WITH (lists = 20)")
        assert connection.execute(problems).fetchall() == []
        connection.execute("DROP INDEX nearest")
        assert recall(connection) > 0.9


def test_searches_go_on_without_any_one_node(nodes):
    with nodes[-1].connect() as connection:
        for node in nodes[:3]:
            node.kill()
            assert recall(connection) > 0.9
            node.start()


def nearest_ids(connection, table, order, condition="true"):
    """Those that a search finds, and the entries that it reads."""
    read = f"SELECT sum(idx_tup_read)::int FROM pg_stat_user_indexes WHERE relname = '{table}'"
    [(before,)] = connection.execute(read)
    found = connection.execute(f"SELECT id, {order} FROM {table} WHERE {condition} ORDER BY {order} LIMIT 10").fetchall()
    return found, connection.execute(read).fetchall()[0][0] - before


def measured(connection, table, orders, condition="true"):
    """The recall of some searches, by distances since these may tie, and the most entries that one has read."""
    searches = [nearest_ids(connection, table, order, condition) for order in orders]
    connection.execute("SET enable_indexscan = off")
    exact = [nearest_ids(connection, table, order, condition)[0] for order in orders]
    connection.execute("RESET enable_indexscan")
    assert [len(found) for found, _ in searches] == [len(right) for right in exact]
    hits = sum(distance <= right[-1][1] for (found, _), right in zip(searches, exact, strict=True) for _, distance in found)
    return hits / sum(map(len, exact)), max(read for _, read in searches)


def test_a_tenants_search_reads_only_that_tenant(nodes):
    with nodes[-1].connect() as connection:
        connection.execute("""CREATE TABLE owned AS SELECT id, CASE WHEN id < 3000 THEN 0 ELSE id % 999 + 1 END AS tenant, v FROM items;
            CREATE INDEX ON owned USING hnsw (tenant, v vector_l2_ops); UPDATE owned SET tenant = NULL WHERE id % 500 = 1""")
        orders = [f"v <-> '{query}'" for query in VECTORS[ROWS : ROWS + 4]]
        for condition in ["tenant = 0", "tenant = 7", "tenant IS NULL", "tenant = 0 AND id % 2 = 0"]:
            [(rows,)] = connection.execute(f"SELECT count(*) FROM owned WHERE {condition.split(' AND')[0]}")
            share, read = measured(connection, "owned", orders, condition)
            assert share >= 0.95 and 0 < read <= 3 * rows, condition
        for condition in ["tenant = 5000", "tenant = 5000000000", "tenant = (SELECT NULL::int)"]:
            assert nearest_ids(connection, "owned", orders[0], condition) == ([], 0)
        assert len(nearest_ids(connection, "owned", orders[0], "tenant IN (7, 8, 9, 10)")[0]) == 10
        assert connection.execute("SELECT problem FROM sharddb_check('owned', 0)").fetchall() == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sql_type", "operator", "kind"),
    [("vector", "<+>", "l1"), ("bit", "<~>", "hamming"), ("bit", "<%>", "jaccard")]
    + [("sparsevec", *each) for each in [("<->", "l2"), ("<=>", "cosine"), ("<#>", "ip"), ("<+>", "l1")]],
)
def test_each_distance_has_an_index(nodes, sql_type, operator, kind):
    """Each value mixes two of 50 topics, which each have some positions."""
    draw, size = random.Random(2), {"vector": 64, "bit": 256, "sparsevec": 30000}[sql_type]
    topics = [draw.sample(range(size), 40) for _ in range(50)]

    def value():
        weights = {at: draw.randint(1, 9) for topic in draw.sample(topics, 2) for at in draw.sample(topic, 20)}
        if sql_type == "sparsevec":
            return "{" + ",".join(f"{at + 1}:{weight}" for at, weight in weights.items()) + f"}}/{size}"
        return str([weights.get(at, 0) for at in range(size)]) if sql_type == "vector" else "".join("01"[at in weights] for at in range(size))

    table = f"{sql_type}_{kind}"
    with nodes[-1].connect() as connection:
        connection.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, v {sql_type}({size}))")
        with connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
            for at in range(ROWS):
                copy.write_row((at, value()))
        connection.execute(f"CREATE INDEX ON {table} USING hnsw (v {table}_ops); UPDATE {table} SET v = NULL WHERE id < 9")
        share, read = measured(connection, table, [f"v {operator} '{value()}'" for _ in range(10)])
        print(f"{table}: recall {share}")
        assert share >= 0.9 and read > 0
        assert connection.execute(f"SELECT problem FROM sharddb_check('{table}', 0)").fetchall() == []
