"""Bulk work as tasks on three nodes, asked of a gateway: its results, and what faults in the middle leave of them."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest
from pgoutput import until_now
from servers import Node, cluster, eventually

SUM = "SELECT count(*), sum(id), sum(k), sum(length(note)) FROM {}"


class Cluster:
    def __init__(self, workers, gateway, rows):
        self.workers, self.gateway, self.rows = workers, gateway, rows

    @contextmanager
    def by_tasks(self):
        """Fails unless the workers run tasks meanwhile, and the gateway has to take over none."""
        nodes = [self.gateway, *self.workers]
        before = [node.metric("tasks_total") for node in nodes]
        yield
        own, *others = (node.metric("tasks_total") - count for node, count in zip(nodes, before, strict=True))
        assert own == 0 < sum(others)

    def busy_worker(self, statement):
        while not statement.done():
            for node in self.workers:
                if node.metric("remote_tasks"):
                    return node
            time.sleep(0.005)
        raise AssertionError(f"no task was seen: {statement.exception()}")

    def heal(self):
        eventually("all replicas", lambda: "healthy" in self.gateway.run("cluster", "status").stdout)

    def check(self, table):
        done = self.gateway.run("check", "--database", "postgres", "--table", table)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def shared(request):
    rows = 600_000 if request.config.getoption("--full") else 20_000
    with cluster(3) as nodes:
        nodes.append(Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        nodes[3].sql("ALTER SYSTEM SET autovacuum = off")
        nodes[3].sql(f"""CREATE TABLE origin (id int PRIMARY KEY, k int, note text) WITH (shards = 3);
            INSERT INTO origin SELECT g, g % 97, repeat(md5(g::text), 12) FROM generate_series(1, {rows}) g""")
        yield Cluster(nodes[:3], nodes[3], rows)


@pytest.fixture
def tasks(shared):
    shared.gateway.sql("CREATE TABLE t (LIKE origin INCLUDING ALL) WITH (shards = 3); INSERT INTO t SELECT id, k, left(note, 32) FROM origin")
    yield shared
    shared.gateway.sql("DROP TABLE t")


def test_indexes_and_rewrites_have_every_row(tasks):
    node = tasks.gateway
    node.sql(f"UPDATE t SET note = repeat(note, CASE WHEN id = {tasks.rows} THEN 100000 ELSE 3000 END) WHERE id > {tasks.rows} - 9")
    before = node.sql(SUM.format("t"))
    for text in ["UNIQUE INDEX ON t (upper(left(note, 32))) WHERE k > 70", "INDEX CONCURRENTLY ON t ((k + 1)) WHERE k < 9"]:
        with tasks.by_tasks():
            node.sql(f"CREATE {text}")
    with tasks.by_tasks():
        node.sql("ALTER TABLE t ALTER id TYPE bigint")
    assert node.value("SELECT reltuples FROM pg_class WHERE relname = 't'") == tasks.rows
    # Tasks would see neither the transaction's row nor its function.
    node.sql("UPDATE t SET k = -k WHERE id % 1000 = 0; CREATE INDEX ON t (k) WHERE k < 0; UPDATE t SET k = -k WHERE k < 0")
    node.sql("""CREATE FUNCTION abs(int) RETURNS int IMMUTABLE RETURN -$1; SET search_path = public, pg_catalog;
        CREATE INDEX ON t (abs(k)) WHERE k = 5""")
    assert node.sql(SUM.format("t")) == before
    tasks.check("t")


def test_errors_of_tasks_are_those_of_one_node(tasks):
    node = tasks.gateway
    # The last rows of the scan, which the gateway does not read itself.
    (first,), (second,) = node.sql("SELECT id FROM t")[-2:]
    node.sql(f"UPDATE t SET k = 70000 WHERE id IN ({first}, {second})")
    for how in ["", "CONCURRENTLY"]:
        error = node.error(f"CREATE UNIQUE INDEX {how} ON t (k) WHERE k > 100")
        assert error.startswith("23505") and "Key (k)=(70000) is duplicated" in error
    assert node.error("ALTER TABLE t ALTER k TYPE smallint").startswith("22003")
    eventually("no new index", lambda: node.value("SELECT count(*) FROM pg_indexes WHERE tablename = 't'") == 1)


def test_a_build_shows_its_progress_and_its_tasks_end_with_it(tasks):
    view = "SELECT relid::regclass::text, command, tuples_done > 0 FROM pg_stat_progress_create_index"
    tasks.gateway.sql("CREATE ROLE stranger LOGIN")
    with tasks.gateway.connect() as session, ThreadPoolExecutor() as pool:
        build = pool.submit(session.execute, "CREATE INDEX ON t (md5(repeat(note, 200)))")
        worker = tasks.busy_worker(build)
        assert worker.sql(view) == [("t", "CREATE INDEX", True)]
        assert worker.sql(view, user="stranger") == [(None, None, None)]
        session.cancel()
        assert isinstance(build.exception(), psycopg.errors.QueryCanceled)
        assert worker.sql(view) == []
    eventually("the end of the tasks", lambda: not any(node.metric("remote_tasks") for node in tasks.workers))


def test_statistics_are_merged_from_the_shards(shared):
    node = shared.gateway
    node.sql("CREATE TABLE wide WITH (shards = 3) AS SELECT g, nullif(g % 10, 0) k FROM generate_series(1, 110000) g")
    with shared.by_tasks():
        node.sql("ANALYZE wide")
    assert node.value("SELECT reltuples FROM pg_class WHERE relname = 'wide'") == 110_000
    unique, few = node.sql("SELECT n_distinct, null_frac FROM pg_stats WHERE tablename = 'wide' ORDER BY attname")
    assert unique == pytest.approx((-1, 0), abs=0.15) and few == pytest.approx((9, 0.1), abs=0.02)
    node.sql("DROP TABLE wide")


def test_a_chain_of_backups_is_restored(shared, tmp_path):
    node = shared.gateway
    node.sql("UPDATE origin SET note = repeat(note, 5000) WHERE id = 7; SELECT lo_from_bytea(77, 'large')")
    with shared.by_tasks():
        node.sql(f"BACKUP DATABASE postgres TO '{tmp_path}'")
    for _ in range(2):
        node.sql("UPDATE origin SET k = k + 1 WHERE id % 4 = 0")
    with shared.by_tasks():
        node.sql(f"BACKUP DATABASE postgres TO '{tmp_path}'")
    with shared.by_tasks():
        node.sql(f"RESTORE DATABASE postgres AS twin FROM '{tmp_path}'")
    assert node.sql(SUM.format("origin"), "twin") == node.sql(SUM.format("origin"))
    assert node.value("SELECT lo_get(77)", "twin") == b"large"
    node.sql("DROP DATABASE twin")


def test_a_directory_that_only_the_gateway_sees_gets_every_file(shared, tmp_path):
    """`/proc/self/cwd` is another directory for each process."""
    node, home = shared.gateway, os.getcwd()
    node.stop()
    os.chdir(tmp_path)
    try:
        node.start()
    finally:
        os.chdir(home)
    node.sql("BACKUP DATABASE postgres TO '/proc/self/cwd' WITH (standalone)")
    assert node.metric("tasks_total") > 0
    assert node.value(f"VERIFY BACKUPS IN '{tmp_path}'") == 1


@pytest.mark.slow
def test_each_ends_right_when_a_worker_is_killed(shared, tmp_path):
    node = shared.gateway
    for text in [f"BACKUP DATABASE postgres TO '{tmp_path}'", f"RESTORE TABLE origin AS back FROM '{tmp_path}'", "CREATE INDEX ON back (k)"]:
        with ThreadPoolExecutor() as pool:
            statement = pool.submit(node.sql, text)
            victim = shared.busy_worker(statement)
            victim.kill()
            try:
                statement.result()
            finally:
                victim.start()
        shared.heal()
    assert node.json("backup", "verify", "--from", str(tmp_path))["files"] == len(list(tmp_path.glob("data/*/*")))
    assert node.sql(SUM.format("back")) == node.sql(SUM.format("origin"))
    shared.check("back")
    node.sql("DROP TABLE back")


@pytest.mark.slow
def test_a_build_ends_right_when_its_shards_are_split(tasks):
    node = tasks.gateway
    shards = "SELECT shard_id FROM sharddb.shards WHERE table_name = 't'"
    before = node.sql(shards)
    with ThreadPoolExecutor() as pool:
        build = pool.submit(node.sql, "CREATE INDEX ON t (md5(repeat(note, 50)))")
        worker = tasks.busy_worker(build)
        for (shard,) in before:
            worker.sql(f"ALTER SYSTEM SPLIT SHARD {shard}")
        eventually("the splits", lambda: len(node.sql(shards)) == 2 * len(before))
        build.result()
    tasks.check("t")


@pytest.mark.slow
def test_a_backup_begins_again_when_its_own_node_is_killed(shared, tmp_path):
    node, victim = shared.gateway, shared.workers[1]
    job = victim.value(f"BACKUP DATABASE postgres TO '{tmp_path}' WITH (detached, rate = '{shared.rows // 10}kB')")
    eventually("a file", lambda: list(tmp_path.glob("data/*/0")))
    victim.kill()
    try:
        eventually("the end", lambda: node.job(job) != "running")
    finally:
        victim.start()
    assert node.job(job) == "done"
    assert node.json("backup", "verify", "--from", str(tmp_path))["files"] == len(list(tmp_path.glob("data/*/*")))
    shared.heal()


@pytest.mark.slow
def test_a_worker_that_wakes_after_the_commit_changes_nothing(tasks):
    node = tasks.gateway
    with ThreadPoolExecutor() as pool:
        build = pool.submit(node.sql, "CREATE INDEX ON t (k) WHERE k < 5")
        sleeper = tasks.busy_worker(build)
        sleeper.process.send_signal(signal.SIGSTOP)
        try:
            build.result()
            node.sql("DELETE FROM t WHERE k < 4")
        finally:
            sleeper.process.send_signal(signal.SIGCONT)
    eventually("the end of its task", lambda: sleeper.metric("remote_tasks") == 0)
    tasks.heal()
    tasks.check("t")


def test_a_feed_and_a_backup_find_the_few_of_many_shards_that_have_changed(shared, tmp_path):
    node = shared.gateway
    node.sql("CREATE DATABASE sparse")
    node.sql("CREATE TABLE t (id int PRIMARY KEY) WITH (shards = 12); CREATE PUBLICATION p FOR TABLE t", "sparse")
    node.sql("SELECT pg_create_logical_replication_slot('s', 'pgoutput')", "sparse")
    for rows in range(4):
        node.sql(f"INSERT INTO t SELECT {10 * rows} + generate_series(1, {rows})", "sparse")
        assert sum(message.content[0] == "I" for message in until_now(node, "sparse", "s", "p")) == sum(range(rows + 1))
        node.sql(f"BACKUP DATABASE sparse TO '{tmp_path}'")
    node.sql(f"RESTORE TABLE t AS twin FROM '{tmp_path}'", "sparse")
    assert node.value("SELECT count(*) FROM twin", "sparse") == 6
