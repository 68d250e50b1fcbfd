"""Each node is a region of its own, so every round trip is a far one. The oracle is in `eu`."""

import subprocess

import psycopg
import pytest
import shapes
from servers import cluster, eventually

REGIONS = ["eu", "us", "ap"]
HOME = "region = sharddb_region()"
JOINED_UPDATE = f"UPDATE visits v SET n = r.n FROM rates r WHERE {HOME} AND r.id = v.id"
RULE = "replicas_in, leader_in, read_replicas_in, read_leases, survival_goal"


def within(region):
    return f"replication_factor = 1, replicas_in = 'region={region}', survival_goal = 'node'"


def await_shard(node, key, condition):
    query = f"SELECT bool_and({condition}) FROM sharddb.shards WHERE shard_id = sharddb_shard_of({key})"
    eventually(query, lambda: node.value(query))


def await_trips(connection, text, budget):
    """Answers the rows. Until then caches fill, leases are granted, and intents are resolved."""
    cursors: list[psycopg.Cursor] = []

    def work():
        cursors.extend(connection.execute(statement, prepare=False) for statement in text.split("; "))

    eventually(f"{text} in {budget} round trips", lambda: shapes.counted(connection, work)[0] <= budget)
    return cursors[-1].fetchall() if cursors[-1].description else None


@pytest.fixture(scope="module")
def nodes():
    names = iter(REGIONS)
    with cluster(3, lambda: ["--locality", f"region={next(names)}"]) as nodes:
        eu = nodes[0]
        assert eu.json("cluster", "status")["survives"] == "region"
        eu.sql("ALTER SYSTEM SET meta_leader_in = 'region=eu'")
        eu.sql("ALTER SYSTEM SET survival_goal = 'region'")
        columns = "region text DEFAULT sharddb_region(), id int, n int, PRIMARY KEY (region, id)"
        eu.sql(f"CREATE TABLE visits ({columns}) PARTITION BY LIST (region)")
        for name in REGIONS:
            eu.sql(f"CREATE TABLE visits_{name} PARTITION OF visits FOR VALUES IN ('{name}') WITH ({within(name)})")
        options = f"{within('ap')}, read_replicas_in = 'region=us|region=eu', read_leases = on"
        eu.sql(f"CREATE TABLE rates (id int PRIMARY KEY, n int) WITH ({options}); INSERT INTO rates VALUES (1, 0)")
        for node, name in zip(nodes, REGIONS, strict=True):
            await_shard(eu, f"'visits_{name}', '{name}', 1", f"replicas = '{{{node.number()}}}'")
            node.sql("INSERT INTO visits (id, n) SELECT g, 0 FROM generate_series(1, 20) g")
        await_shard(eu, "'rates', 1", "replicas = '{3}' AND cardinality(learners) = 2 AND state = 'active'")
        yield nodes


@pytest.mark.parametrize(
    ("text", "budget", "rows"),
    [
        (f"SELECT region FROM visits WHERE {HOME} AND id = 1", 0, [("us",)]),
        ("SELECT id FROM visits WHERE region = 'us' ORDER BY id DESC LIMIT 2", 0, [(20,), (19,)]),
        (f"SELECT sum(id) FROM visits WHERE {HOME}", 0, [(210,)]),
        ("SELECT id FROM rates WHERE id = 1", 0, [(1,)]),
        ("SELECT count(*) FROM rates JOIN visits_us USING (id)", 0, [(1,)]),
        (f"UPDATE visits SET n = 0 WHERE {HOME} AND id < 5", 1, None),
        (f"BEGIN; {JOINED_UPDATE}; DELETE FROM visits_us WHERE -id IN (SELECT id FROM rates); COMMIT", 1, None),
        (f"BEGIN; DELETE FROM visits WHERE {HOME} AND id = 9; INSERT INTO visits (id, n) VALUES (9, 0); COMMIT", 1, None),
    ],
)
def test_work_at_home_stays_there(nodes, text, budget, rows):
    with nodes[1].connect() as connection:
        assert await_trips(connection, text, budget) == rows


def test_a_foreign_key_with_the_region_is_checked_at_home(nodes):
    eu, parts = nodes[0], {"shops": "", "orders": ", FOREIGN KEY (region, parent) REFERENCES shops ON DELETE CASCADE"}
    for table, key in parts.items():
        columns = f"region text, id int, parent int, PRIMARY KEY (region, id){key}"
        eu.sql(f"CREATE TABLE {table} ({columns}) PARTITION BY LIST (region)")
        for node, name in zip(nodes[:2], REGIONS, strict=False):
            eu.sql(f"CREATE TABLE {table}_{name} PARTITION OF {table} FOR VALUES IN ('{name}') WITH ({within(name)})")
            await_shard(eu, f"'{table}_{name}', '{name}', 1", f"replicas = '{{{node.number()}}}'")
    inserts = "; ".join(f"INSERT INTO {table} VALUES ('us', 1, 1)" for table in parts)
    with nodes[1].connect() as connection:
        await_trips(connection, f"BEGIN; {inserts}; DELETE FROM shops WHERE region = 'us' AND id = 1; COMMIT", 1)
        assert connection.execute("SELECT count(*) FROM orders").fetchall() == [(0,)]
        connection.execute("DROP TABLE orders, shops")


def test_no_way_of_reading_misses_a_commit_of_another_region(nodes):
    far, upsert = "SELECT max(n) FROM visits_ap", "ON CONFLICT (region, id) DO UPDATE"
    nodes[0].sql(f"CREATE FUNCTION far() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN ({far}); END'")
    ways = [
        ("rates", "SELECT n FROM rates WHERE id = 1"),
        ("rates", "SELECT max(n) FROM rates"),
        ("visits", "SELECT max(n) FROM visits_us"),
        ("visits_ap", "SELECT max(n) FROM visits"),
        ("visits_ap", f"SELECT ({far}) FROM visits_us LIMIT 1"),
        ("visits_ap", "SELECT far() FROM visits_us LIMIT 1"),
        ("visits_ap", f"WITH m AS MATERIALIZED ({far}) SELECT max FROM m, visits_us LIMIT 1"),
        ("visits_ap", "UPDATE visits_us SET n = n WHERE id < 2 RETURNING far()"),
        ("visits_ap", f"UPDATE visits_us SET n = n WHERE id < 2 RETURNING ({far})"),
        ("visits_ap", f"INSERT INTO visits_us TABLE visits_us LIMIT 1 {upsert} SET n = ({far}) RETURNING n"),
        ("visits_ap", f"UPDATE visits SET n = ({far}) WHERE {HOME} AND id < 2 RETURNING n"),
    ]
    with nodes[1].connect() as reader, nodes[2].connect() as writer:
        for value, (table, query) in enumerate(ways * 2, 1):
            await_trips(reader, "SELECT * FROM rates", 0)
            writer.execute(f"UPDATE {table} SET n = {value}")
            assert reader.execute(query).fetchall() == [(value,)], query


def test_a_read_under_a_lease_sees_the_transactions_own_writes(nodes):
    with nodes[1].connect() as connection:
        connection.execute("BEGIN; UPDATE rates SET n = 100; INSERT INTO rates VALUES (2, 200)")
        assert await_trips(connection, "SELECT sum(n) FROM rates", 0) == [(300,)]
        assert await_trips(connection, "SELECT n FROM rates ORDER BY id DESC LIMIT 2", 0) == [(200,), (100,)]
        connection.execute("ROLLBACK")


def test_a_local_read_sees_the_ddl_of_another_region(nodes):
    with nodes[1].connect() as reader, nodes[2].connect() as writer:
        for query in ["SELECT * FROM rates", "SELECT * FROM rates WHERE id = 1"]:
            for change, rest in [("ADD more int DEFAULT 5", (5,)), ("DROP more", ())]:
                await_trips(reader, query, 0)
                writer.execute(f"ALTER TABLE rates {change}")
                assert reader.execute(query, prepare=False).fetchall()[0][2:] == rest


@pytest.mark.parametrize(
    ("statement", "state"),
    [
        ("ALTER TABLE rates SET (read_replicas_in = 'region=mars')", "55000"),
        ("ALTER TABLE rates SET (survival_goal = 'zone')", "55000"),
        ("ALTER TABLE rates RESET (survival_goal)", "55000"),
        ("ALTER TABLE rates SET (survival_goal = 'planet')", "22023"),
        ("ALTER TABLE rates SET (read_leases = 'perhaps')", "22023"),
        ("ALTER SYSTEM SET meta_leader_in = 'region=mars'", "55000"),
        ("ALTER SYSTEM SET meta_replicas_in = 'region=eu'", "55000"),
        ("ALTER SYSTEM SET replication_factor = 1", "55000"),
        ("SET sharddb.region = 'mars'; INSERT INTO visits (id) VALUES (1)", "23514"),
    ],
)
def test_what_cannot_be_met_changes_nothing(nodes, statement, state):
    rules = f"SELECT DISTINCT {RULE}, current_setting('meta_leader_in') FROM sharddb.shards ORDER BY {RULE}"
    before = nodes[1].sql(rules)
    assert nodes[1].error(statement).startswith(state)
    assert nodes[1].sql(rules) == before


def test_a_rule_survives_truncate_a_dump_and_a_backup(nodes, tmp_path):
    node, rule = nodes[1], (None, "region=us", "region=ap", True, "zone")
    for name in ["ruled", "dumped"]:
        node.sql(f"CREATE DATABASE {name}")
    options = "leader_in = 'region=us', read_replicas_in = 'region=ap', read_leases = true, survival_goal = 'zone'"
    node.sql(f"CREATE TABLE whole (id int PRIMARY KEY) PARTITION BY RANGE (id) WITH ({options})", "ruled")
    node.sql("CREATE TABLE part PARTITION OF whole DEFAULT", "ruled")
    node.sql("TRUNCATE whole; INSERT INTO whole VALUES (1)", "ruled")
    psql = node.command("psql", "dumped", "-q", "-v", "ON_ERROR_STOP=1")
    subprocess.run(psql, input=node.tool("pg_dump", "ruled"), text=True, check=True)
    node.sql(f"BACKUP DATABASE ruled TO '{tmp_path}'")
    node.json("restore", "--from", str(tmp_path), "--database", "ruled", "--as", "restored")
    for name in ["ruled", "dumped", "restored"]:
        query = f"SELECT {RULE} FROM sharddb.shards, whole WHERE shard_id = sharddb_shard_of('part', id)"
        assert node.sql(query, name) == [rule], name


def test_a_lost_holder_delays_a_write_and_its_replica_follows_the_rule(nodes):
    eu, us, ap = nodes
    assert eu.json("cluster", "status")["survives"] == "nothing"
    eu.sql("ALTER SYSTEM SET meta_leader_in = 'region=ap'")
    eventually("the oracle's move", lambda: eu.value("SELECT meta FROM sharddb.nodes WHERE node_id = 3") == "leader")
    with us.connect() as connection:
        await_trips(connection, "SELECT * FROM rates", 0)
    us.kill()
    ap.sql("UPDATE rates SET n = -1")
    us.start()
    assert [node.value("SELECT min(n) FROM rates") for node in nodes] == [-1] * 3
    eu.sql("ALTER TABLE rates SET (read_replicas_in = 'region=us')")
    await_shard(eu, "'rates', 1", "learners = '{2}'")
