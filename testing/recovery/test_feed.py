"""PostgreSQL and its tools as consumers of the change feed and of exported snapshots."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import psycopg
import pytest
from pgoutput import stream, until_now
from servers import POSTGRESQL, background, cluster, eventually

SUMS = """SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
    (SELECT sum(bbalance) FROM pgbench_branches), (SELECT coalesce(sum(delta), 0) FROM pgbench_history)"""
TABLES = """
    CREATE TYPE mood AS ENUM ('sad');
    CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, feels mood, big text, twice int GENERATED ALWAYS AS (id * 2) STORED);
    CREATE TABLE child (id int GENERATED ALWAYS AS IDENTITY, parent int REFERENCES parent, doc json);
    ALTER TABLE child REPLICA IDENTITY FULL;
    CREATE TABLE coded (id int PRIMARY KEY, code int NOT NULL UNIQUE);
    ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key;
    CREATE TABLE twins (n int, at timestamptz);
    ALTER TABLE twins REPLICA IDENTITY FULL"""
CHANGES = [
    "INSERT INTO parent VALUES (1, 'a', 'sad', repeat('ü', 100000)), (2, NULL, NULL, ''); INSERT INTO child (parent) VALUES (1)",
    "ALTER TYPE mood ADD VALUE 'glad'",
    "UPDATE parent SET feels = 'glad', code = E'b\\t\\\\' WHERE id = 1",
    "UPDATE parent SET id = 3 WHERE id = 2; UPDATE child SET parent = 3",
    "INSERT INTO coded VALUES (1, 1), (2, 2)",
    "UPDATE coded SET code = 9 WHERE id = 1; DELETE FROM coded WHERE id = 2",
    "INSERT INTO twins VALUES (1, NULL), (1, NULL), (1, NULL), (2, '2020-01-01')",
    "DELETE FROM twins WHERE ctid = (SELECT ctid FROM twins WHERE n = 1 LIMIT 1); UPDATE twins SET n = 5 WHERE n = 2",
    "TRUNCATE coded; INSERT INTO coded SELECT n, n FROM generate_series(1, 2500) n",
    "ALTER TABLE parent ALTER big TYPE varchar(200000); UPDATE parent SET code = 'c' WHERE id = 3",
]


def is_ready(subscriber, database="postgres"):
    return subscriber.value("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel", database)


def test_every_kind_of_change_goes_there_and_back(node, database, postgresql):
    """From ShardDB to PostgreSQL, and from there to another database of ShardDB."""
    node.sql("CREATE DATABASE back")
    for server, name in [(node, database), (postgresql, "postgres"), (node, "back")]:
        server.sql(f"{TABLES}; CREATE PUBLICATION everything FOR ALL TABLES", name)
    node.sql("INSERT INTO twins VALUES (0, now())", database)
    postgresql.sql(f"CREATE SUBSCRIPTION there CONNECTION '{node.url(database)}' PUBLICATION everything")
    node.sql(f"CREATE SUBSCRIPTION back CONNECTION '{postgresql.url()}?password=hush' PUBLICATION everything", "back")
    eventually("the copies", lambda: is_ready(postgresql) and is_ready(node, "back"))
    for server, name in [(postgresql, "postgres"), (node, "back")]:
        server.sql(CHANGES[1], name)
    for change in CHANGES:
        node.sql(change, database)
    expected = node.checksums(database)
    eventually("equal tables there", lambda: postgresql.checksums("postgres") == expected)
    eventually("equal tables back", lambda: node.checksums("back") == expected)
    assert node.sql("SELECT slot_name, active, wal_status FROM pg_replication_slots") == [("there", True, "reserved")]
    assert node.error("SELECT pg_drop_replication_slot('there')").startswith("55006")
    assert "hush" not in str(node.sql("SELECT s::text FROM pg_subscription s UNION ALL SELECT j::text FROM sharddb.jobs j"))

    node.sql("INSERT INTO coded VALUES (-1, -1)", "back")
    postgresql.sql("INSERT INTO coded VALUES (-1, -2)")
    postgresql.sql("INSERT INTO coded VALUES (-3, -3)")
    failure = "SELECT max(error) FROM sharddb.jobs WHERE what = 'subscription'"
    eventually("a conflict", lambda: node.value(failure))
    lsn = node.value(failure).split(" at ")[1].split(":")[0]
    node.sql(f"ALTER SUBSCRIPTION back SKIP (lsn = '{lsn}')", "back")
    eventually("the next transaction", lambda: node.value("SELECT min(code) FROM coded", "back") == -3)
    assert node.error("DROP DATABASE back").startswith("55006")
    node.sql("DROP SUBSCRIPTION back", "back")
    postgresql.sql("DROP SUBSCRIPTION there")
    assert node.sql("TABLE pg_replication_slots") == postgresql.sql("TABLE pg_replication_slots") == []


def test_pg_recvlogical_resumes_until_its_slot_is_lost(node, database, tmp_path):
    node.sql("CREATE TABLE t (v text); CREATE TABLE other (v text); CREATE PUBLICATION p FOR TABLE t", database)
    node.tool("pg_recvlogical", database, "--slot", "s", "--plugin", "pgoutput", "--create-slot")

    def receive(value):
        node.sql(f"INSERT INTO t VALUES ('{value}'); INSERT INTO other VALUES ('hidden')", database)
        end, file = node.value("SELECT pg_current_wal_lsn()::text"), tmp_path / value
        options = ["-o", "proto_version=1", "-o", "publication_names=p", "--endpos", end, "--no-loop", "--file", str(file)]
        node.tool("pg_recvlogical", database, "--slot", "s", "--start", *options)
        return [word for word in ["first", "second", "hidden"] if word.encode() in file.read_bytes()]

    assert (receive("first"), receive("second")) == (["first"], ["second"])
    node.sql("ALTER SYSTEM RELEASE PROTECTED TIMESTAMP 'slot s'")
    assert node.value("SELECT wal_status FROM pg_replication_slots WHERE slot_name = 's'") == "lost"
    node.tool("pg_recvlogical", database, "--slot", "s", "--drop-slot")


@pytest.mark.slow
def test_postgresql_follows_tpc_b_across_a_kill_and_a_split(postgresql, full, tmp_path):
    with cluster(3) as nodes:
        source = nodes[0]
        postgresql.tool("pgbench", "postgres", "-i", "-I", "dtp")
        source.tool("pgbench", "postgres", "-i", *([] if full else ["-I", "dtp"]))
        if not full:
            source.sql("""INSERT INTO pgbench_branches VALUES (1, 0); INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 1, 0;
                INSERT INTO pgbench_accounts SELECT generate_series(1, 2000), 1, 0""")
        script = tmp_path / "tpcb.sql"
        accounts = 100000 if full else 2000
        builtin = subprocess.run([POSTGRESQL / "pgbench", "--show-script", "tpcb-like"], capture_output=True, text=True, check=True).stderr
        script.write_text(builtin.replace("100000 * :scale", str(accounts)))
        source.sql("CREATE PUBLICATION bench FOR ALL TABLES; ALTER TABLE pgbench_accounts SPLIT AT VALUES (1000)")
        leaders = "SELECT max(leader) FROM sharddb.ranges WHERE table_name = 'pgbench_accounts'"
        leader = eventually("a leader", lambda: source.value(leaders))
        victim = next(node for node in nodes if node.number() == leader)
        survivor = next(node for node in nodes if node is not victim)
        load = survivor.command("pgbench", "postgres", "-n", "-c", "2", "-T", "600", "-R", "300" if full else "20", "-f", str(script))

        def follow(transactions):
            """Looks at the subscriber's snapshots until it has so many more."""
            goal = postgresql.value("SELECT count(*) FROM pgbench_history") + transactions

            def has_them():
                assert len(set(postgresql.sql(SUMS)[0])) == 1
                return postgresql.value("SELECT count(*) FROM pgbench_history") >= goal

            eventually("more transactions", has_them)

        with background(load):
            # The feed comes from the node that is killed, and then from another.
            hosts = f"host=127.0.0.1,127.0.0.1 port={victim.port},{survivor.port} user=postgres"
            postgresql.sql(f"CREATE SUBSCRIPTION bench CONNECTION '{hosts}' PUBLICATION bench")
            eventually("the copies", lambda: is_ready(postgresql))
            follow(2000 if full else 20)
            victim.kill()
        with background(load):
            follow(2000 if full else 20)
            survivor.sql("ALTER TABLE pgbench_accounts SPLIT AT VALUES (500), (1500)")
            follow(2000 if full else 20)
        eventually("equal tables", lambda: postgresql.checksums("postgres") == survivor.checksums("postgres"))
        postgresql.sql("DROP SUBSCRIPTION bench")

        with psycopg.connect(survivor.url()) as exporter:
            exporter.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            snapshot, before = exporter.execute("SELECT pg_export_snapshot()").fetchall()[0][0], survivor.sql(SUMS)
            survivor.sql("UPDATE pgbench_branches SET bbalance = 1; DROP TABLE pgbench_tellers")
            third = next(node for node in nodes if node not in (victim, survivor))
            third.tool("pg_dump", "postgres", "-Fd", "-j2", "--snapshot", snapshot, "-f", str(tmp_path / "dump"))
        postgresql.sql("CREATE DATABASE dumped")
        postgresql.tool("pg_restore", "dumped", "--no-publications", str(tmp_path / "dump"))
        assert postgresql.sql(SUMS, "dumped") == before


@pytest.mark.slow
def test_a_transaction_larger_than_the_feeds_memory_arrives_whole(node, database, postgresql):
    for server, name in [(node, database), (postgresql, "postgres")]:
        server.sql("CREATE TABLE t (id int PRIMARY KEY, v text)", name)
    node.sql("CREATE PUBLICATION p FOR TABLE t", database)
    postgresql.sql(f"CREATE SUBSCRIPTION large CONNECTION '{node.url(database)}' PUBLICATION p WITH (copy_data = false, enabled = false)")
    node.sql("INSERT INTO t VALUES (0, 'before'), (-1, 'gone')", database)
    node.sql("INSERT INTO t SELECT n, repeat(md5(n::text), 900) FROM generate_series(1, 1300) n; DELETE FROM t WHERE id = -1", database)
    node.sql("UPDATE t SET v = 'after' WHERE id < 2", database)
    postgresql.sql("ALTER SUBSCRIPTION large ENABLE")

    def has_all():
        assert postgresql.value("SELECT count(*) FROM t") in (0, 2, 1301)
        return postgresql.value("SELECT count(*) FROM t WHERE v = 'after'") == 2

    eventually("all transactions", has_all)
    assert postgresql.checksums("postgres") == node.checksums(database)
    postgresql.sql("DROP SUBSCRIPTION large")


def test_a_long_transaction_keeps_its_order_and_has_a_position_for_each_change(node, database):
    node.sql("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (shards = 3); CREATE PUBLICATION p FOR TABLE t", database)
    node.sql("SELECT pg_create_logical_replication_slot('long', 'pgoutput')", database)
    node.sql("""INSERT INTO t SELECT n, 0 FROM generate_series(3000, 1, -1) n;
        DO $$ BEGIN FOR step IN 1..400 LOOP UPDATE t SET n = step WHERE id = step % 7 + 1; END LOOP; END $$""", database)
    messages = until_now(node, database, "long", "p")
    rows = [(int(message.content[2][1]), int(message.content[2][2])) for message in messages[1:-1]]
    assert rows == [(n, 0) for n in range(3000, 0, -1)] + [(step % 7 + 1, step) for step in range(1, 401)]
    positions = [message.lsn for message in messages]
    assert positions == sorted(set(positions))
    node.sql("SELECT pg_drop_replication_slot('long')")


def test_a_table_that_is_published_under_load_is_followed_exactly(postgresql):
    with cluster(3) as nodes:
        table = "CREATE TABLE counters (id int PRIMARY KEY, n int); CREATE TABLE steps (id int)"
        postgresql.sql(table)
        nodes[0].sql(f"{table}; INSERT INTO counters SELECT generate_series(1, 4), 0")
        is_done = Event()

        def write(number):
            with nodes[number % 3].connect() as session:
                while not is_done.is_set():
                    with session.transaction():
                        session.execute("UPDATE counters SET n = n + 1 WHERE id = %s", [number])
                        session.execute("INSERT INTO steps VALUES (%s)", [number])

        with ThreadPoolExecutor(4) as pool:
            writers = pool.map(write, range(1, 5))
            try:
                eventually("writes", lambda: nodes[1].value("SELECT min(n) FROM counters") > 2)
                nodes[1].sql("CREATE PUBLICATION p FOR TABLE counters, steps")
                postgresql.sql(f"CREATE SUBSCRIPTION busy CONNECTION '{nodes[2].url()}' PUBLICATION p")
                eventually("the copies", lambda: is_ready(postgresql))
                nodes[0].sql("ALTER TABLE counters SET (shards = 2)")
            finally:
                is_done.set()
            list(writers)
        eventually("equal tables", lambda: postgresql.checksums("postgres") == nodes[0].checksums("postgres"))
        postgresql.sql("DROP SUBSCRIPTION busy")


def test_a_consumer_that_only_reports_is_kept(node, database):
    node.sql("CREATE TABLE t (v text); CREATE PUBLICATION p FOR TABLE t", database)
    node.sql("SELECT pg_create_logical_replication_slot('slow', 'pgoutput')", database)
    node.sql("INSERT INTO t SELECT repeat('x', 20000) FROM generate_series(1, 1500)", database)
    wire = psycopg.pq.PGconn.connect(f"{node.url(database)}?replication=database&options=-cwal_sender_timeout%3D3s".encode())
    wire.send_query(b"START_REPLICATION SLOT slow LOGICAL 0/0 (proto_version '1', publication_names 'p')")
    assert wire.get_result().status == psycopg.pq.ExecStatus.COPY_BOTH

    def report():
        wire.put_copy_data(b"r" + bytes(33))
        wire.flush()

    for _ in range(50):
        report()
        time.sleep(0.1)
    kinds: list[bytes] = []
    while b"C" not in kinds[-1:]:
        report()
        kinds.append(bytes(wire.get_copy_data(0)[1][25:26]))
    assert kinds.count(b"I") == 1500
    wire.finish()


def test_the_first_slot_waits_for_a_writer_and_the_publication_does_not(node, database):
    node.sql("CREATE TABLE t (id int PRIMARY KEY)", database)
    with node.connect(database) as writer, ThreadPoolExecutor() as pool:
        with writer.transaction():
            writer.execute("INSERT INTO t VALUES (1)")
            node.sql("CREATE PUBLICATION p FOR TABLE t", database)
            slot = pool.submit(node.sql, "SELECT pg_create_logical_replication_slot('first', 'pgoutput')", database)
            running = "SELECT FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_create%'"
            eventually("its wait", lambda: node.sql(running))
            writer.execute("INSERT INTO t VALUES (2)")
            assert not slot.done()
        slot.result()
        writer.execute("INSERT INTO t VALUES (3); DELETE FROM t WHERE id = 3")
    assert [message.content[0] for message in until_now(node, database, "first", "p")] == list("BIDC")


def test_a_slot_without_journals_changes_over_without_a_gap(node, database):
    """As one from before cluster version 3 does."""
    node.sql("""CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t;
        SELECT pg_create_logical_replication_slot('early', 'pgoutput')""", database)
    node.sql("INSERT INTO t VALUES (2), (1), (3); DELETE FROM t WHERE id = 3", database)
    with stream(node.url(database), "early", "p") as messages:
        before = [next(messages).content for _ in range(4)]
    node.sql("INSERT INTO t VALUES (5), (4)", database)
    contents = [message.content for message in until_now(node, database, "early", "p")]
    assert contents[:4] == before
    assert [content[2][1] for content in contents if content[0] == "I"] == ["1", "2", "5", "4"]


def test_a_change_that_a_publication_could_not_send_is_refused(node, database):
    node.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1); CREATE PUBLICATION p", database)
    node.sql("SELECT pg_create_logical_replication_slot('strict', 'pgoutput', true)", database)
    for beside_the_identity in ("WHERE (n > 0)", "(n)"):
        node.sql(f"ALTER PUBLICATION p SET TABLE t {beside_the_identity}", database)
        assert [node.error(change, database)[:5] for change in ("UPDATE t SET n = 1", "DELETE FROM t")] == ["42P10"] * 2
