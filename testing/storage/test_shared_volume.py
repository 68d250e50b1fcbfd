"""Shared volumes in a directory. SHARDDB_FAULTS says how often the primary is killed, and how often paused."""

import itertools
import os
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psycopg
import pytest
from servers import cluster, eventually
from volume_files import FAULTS, contents, refusal, sharddb, until

VOLUME = "FROM sharddb.volumes WHERE shared_name = 'pool'"


def create_table(node, name):
    until(node, f"SELECT state = 'active' {VOLUME}")
    node.sql(f"CREATE TABLE {name} (k int PRIMARY KEY) WITH (shards = 2, replication_factor = 1, replicas_in = 'shared_volume=pool')")
    shards = f"sharddb.shards WHERE shard_id IN (SELECT shard_id FROM sharddb.ranges WHERE table_name = '{name}')"
    until(node, f"SELECT bool_and(volumes = ARRAY(SELECT volume_id {VOLUME})) FROM {shards}")


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    return Path(sharddb("volume", "create", "pool", "--directory", tmp_path_factory.mktemp("pool"), "--size-gib=1"))


@pytest.fixture(scope="module")
def nodes(root, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    sharddb("key", "add", keys)
    with cluster(3, lambda: ["--shared-volume", str(root), "--key-file", str(keys)]) as nodes:
        yield {node.number(): node for node in nodes}


def roles(nodes):
    primary = nodes[until(nodes[1], f"SELECT node_id {VOLUME} AND state = 'active'")]
    return primary, next(node for node in nodes.values() if node is not primary)


def writable_files(node, root):
    """The inodes below a directory that a process has open for writing, deleted ones too."""
    found = set()
    for link in Path(f"/proc/{node.process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            if link.readlink().is_relative_to(root) and link.lstat().st_mode & 0o200:
                found.add(link.stat().st_ino)
    return found


def inodes(folder):
    return {entry.inode() for directory in (folder, folder / "data", folder / "raft") for entry in os.scandir(directory)}


def test_acknowledged_writes_outlive_their_primaries(nodes, root):
    create_table(nodes[1], "t")
    stop, keys, acknowledged = threading.Event(), itertools.count(step=2), list[tuple[int, float, float]]()

    def write(node):
        while not stop.wait(0.05):
            with suppress(psycopg.OperationalError), node.connect() as session:
                while not stop.wait(0.01):
                    key, began = next(keys), time.monotonic()
                    session.execute(f"INSERT INTO t VALUES ({key}), ({key + 1})")
                    acknowledged.append((key, began, time.monotonic()))
                    newest = acknowledged[-1][0]
                    assert session.execute(f"SELECT FROM t WHERE k = {newest}").rowcount == 1

    def await_writes():
        """Seconds until a write that begins from now on is acknowledged."""
        now = time.monotonic()
        return eventually("a write", lambda: next((ended - now for _, began, ended in acknowledged if began > now), None))

    def fail(fault):
        await_writes()
        primary, standby = roles(nodes)
        is_meta_leader = nodes[until(standby, "SELECT node_id FROM sharddb.nodes WHERE meta = 'leader'")] is primary
        primary.process.send_signal(fault)
        os.waitid(os.P_PID, primary.process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        print(f"{fault.name}{' of the meta leader' * is_meta_leader}: writes resume after {await_writes():.2f} s")
        if fault == signal.SIGKILL:
            primary.kill()
            primary.start()
            return
        held = writable_files(primary, root)
        eventually("no file in common", lambda: not held & inodes(root / "store"))
        primary.process.send_signal(signal.SIGCONT)
        eventually("the old primary's end", lambda: not held & writable_files(primary, root) or roles(nodes)[0] is primary)
        assert held and "is fenced" in primary.log.read_text()

    with ThreadPoolExecutor() as pool:
        writers = pool.map(write, nodes.values())
        try:
            for fault in [signal.SIGKILL, signal.SIGSTOP] * FAULTS:
                fail(fault)
            await_writes()
        finally:
            stop.set()
            for node in nodes.values():
                node.process.send_signal(signal.SIGCONT)
            list(writers)
    stored = {key for (key,) in nodes[1].sql("TABLE t")}
    print(len(acknowledged), "acknowledged writes")
    assert {key for key, _, _ in acknowledged} <= stored == {key ^ 1 for key in stored}
    assert nodes[1].value("SELECT count(*) FROM sharddb.events WHERE what = 'promote standby'") > 2 * FAULTS
    assert nodes[1].value("SELECT count(*) FROM sharddb.nodes") == 3
    assert not nodes[1].value(f"SELECT volumes && ARRAY(SELECT volume_id {VOLUME}) FROM sharddb.shards WHERE shard_id = 1")


def test_standbys_answer_stale_reads(nodes):
    create_table(nodes[1], "s")
    nodes[1].sql("INSERT INTO s SELECT generate_series(1, 5000)")

    def has_clock_passed_the_insert():
        # For some seconds after the meta group's leader was killed, commit timestamps are ahead of the clock.
        try:
            return nodes[1].value(f"SELECT count(*) FROM s AS OF SYSTEM TIME '{nodes[1].now()}'") == 5000
        except psycopg.errors.UndefinedTable:
            return False

    eventually("a time after the INSERT", has_clock_passed_the_insert)
    then = nodes[1].now()
    nodes[1].sql("DELETE FROM s WHERE k <= 10")

    def is_read_at_standby(query, answer):
        standby = roles(nodes)[1]
        with standby.connect() as session:
            session.execute(f"BEGIN AS OF SYSTEM TIME '{then}'; {query}")
            before = standby.metric("follower_reads_total")
            assert session.execute(query).fetchall() == [(answer,)]
            return standby.metric("follower_reads_total") > before

    eventually("a point read", lambda: is_read_at_standby("SELECT k FROM s WHERE k = 7", 7))
    eventually("a fragment", lambda: is_read_at_standby("SELECT count(DISTINCT k) FROM s", 5000))
    assert roles(nodes)[1].value("SELECT count(*) FROM s") == 4990


def test_a_volume_is_sized_copied_and_kept_from_strangers(tmp_path):
    root = Path(sharddb("volume", "create", "pool", "--directory", tmp_path / "pool", "--size-gib=1"))
    assert "is not empty" in sharddb("volume", "create", "other", "--directory", root, status=1)
    assert "letters, digits" in sharddb("volume", "create", "a,b", "--directory", tmp_path / "new", status=1)
    assert "is not a shared volume" in refusal(tmp_path / "new", "--shared-volume", tmp_path)

    def insert():
        try:
            return node.sql("INSERT INTO t VALUES (1) ON CONFLICT (k) DO UPDATE SET k = 1 RETURNING k")
        except psycopg.errors.DiskFull:
            return None

    with cluster(1, lambda: ["--shared-volume", str(root)]) as (node,):
        create_table(node, "t")
        with (root / "store/data/filler").open("w") as filler:
            filler.truncate(1 << 30)
        eventually("a full volume", lambda: not insert())
        sharddb("volume", "grow", root, "--size-gib=2")
        eventually("room", insert)
        assert "cannot shrink" in sharddb("volume", "grow", root, "--size-gib=1", status=1)
        os.remove(filler.name)

        copy = shutil.move(sharddb("volume", "snapshot", root), tmp_path / "copy")
        node.stop()
        assert "belongs to another cluster" in refusal(tmp_path / "stranger", "--shared-volume", root, unchanged=root)
        node.arguments[-1] = str(copy)
        node.start()
        assert until(node, "TABLE t") == 1

        # The original lacks what is written from now on.
        node.stop()
        node.arguments[-1], before = str(root), dict(contents(root))
        node.start()
        eventually("a refusal", lambda: "it is a copy, or not shared" in node.log.read_text())
        assert dict(contents(root)) == before
