"""A node that has lost files says so, and is rebuilt under another identity or stays out."""

import shutil
import signal
import time

import pytest
from servers import Node, cluster, eventually
from volume_files import await_three_equal_replicas, refusal, until

ROWS = "SELECT count(*) FROM t"


def copy(source, target):
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("BALLAST", ".s.PGSQL*"))


def remove(folder, names):
    for path in (folder / name for name in names.split()):
        shutil.rmtree(path) if path.is_dir() else path.unlink()


@pytest.fixture(scope="module")
def directories(tmp_path_factory):
    """That of a single node after its first start, and after a second one that ended with a crash."""
    older = tmp_path_factory.mktemp("lost") / "older"
    with cluster(1) as (node,):
        node.sql("CREATE TABLE t AS SELECT 1 AS k")
        node.stop()
        copy(node.folder, older)
        node.start()
        node.sql("INSERT INTO t SELECT generate_series(2, 1000)")
        node.kill()
        yield older, node.folder


@pytest.mark.parametrize(
    ("lost", "restored", "said"),
    [
        ("data", "", "data/ is missing"),
        ("raft", "", "raft/ is missing"),
        ("data raft", "", "raft/ is missing"),
        ("EXTENT data", "", "data/ is missing"),
        ("EXTENT raft", "", "raft/ is missing"),
        ("NODE", "", "no file NODE"),
        ("NODE data raft", "", "no file NODE"),
        ("data", "data", "data/ is older"),
        ("raft", "raft", "the Raft log ends after"),
        ("data raft", "data raft", "data/ is older"),
    ],
)
def test_a_single_node_says_what_is_lost_at_every_start(directories, tmp_path, lost, restored, said):
    (older, newer), folder = directories, tmp_path / "node"
    copy(newer, folder)
    remove(folder, lost)
    for name in restored.split():
        copy(older / name, folder / name)
    for _ in range(2):
        reason = refusal(folder, unchanged=folder / "snapshots")
        assert said in reason and "--join" in reason


def await_rebuild(node, volume):
    until(node, f"SELECT true FROM sharddb.events WHERE what = 'rebuild volume' AND reason = 'volume {volume} was damaged'")
    await_three_equal_replicas(node)
    return node.value(f"SELECT error FROM sharddb.events WHERE what = 'scrub' AND reason = 'volume {volume} was checked'")


def test_members_that_have_lost_files_come_back_as_others(tmp_path):
    with cluster(3) as (first, second, third):
        first.sql("CREATE TABLE t AS SELECT 1 AS k")

        # The copy knows of the latest start, so only the length of its log tells.
        third.stop()
        copy(third.folder, tmp_path / "older")
        third.start()
        third.sql("INSERT INTO t VALUES (2)")
        await_three_equal_replicas(first)
        # Heartbeats carry the length, five times a second, and nothing shows that one has arrived.
        time.sleep(1)
        third.kill()
        shutil.copy(third.folder / "NODE", tmp_path / "older")
        shutil.rmtree(third.folder)
        copy(tmp_path / "older", third.folder)
        third.start()
        assert "the Raft log ends after" in await_rebuild(third, 3)

        second.kill()
        remove(second.folder, "data raft")
        second.start()
        assert "raft/ is missing" in await_rebuild(second, 2)

        first.kill()
        assert until(third, ROWS) == 2


def stops(node):
    """Why a node that is started ends by itself."""
    try:
        node.start()
    except AssertionError:
        assert node.process.poll() is not None
    eventually("the node's end", lambda: node.process.poll() is not None)
    return node.log.read_text().splitlines()[-1]


def test_a_founder_that_has_lost_its_disk_founds_no_second_cluster():
    with cluster(2) as (first, second):
        first.kill()
        shutil.rmtree(first.folder)
        assert "calls this address as that of its node 1" in stops(first)

        # A peer that calls late.
        shutil.rmtree(first.folder)
        second.process.send_signal(signal.SIGSTOP)
        first.start()
        second.process.send_signal(signal.SIGCONT)
        eventually("the founder's end", lambda: first.process.poll() is not None)
        assert "has founded a second cluster" in refusal(first.folder, unchanged=first.folder / "raft")
        (first.folder / "SECOND_CLUSTER").unlink()
        first.start()
        assert first.value("SELECT count(*) FROM sharddb.nodes") == 1


def test_a_founder_does_not_go_on_from_a_copy_that_knows_no_other_node(tmp_path):
    with cluster(1) as (first,):
        first.stop()
        copy(first.folder, tmp_path / "alone")
        first.start()
        second = Node(tmp_path / "second", first)
        try:
            first.kill()
            shutil.rmtree(first.folder)
            copy(tmp_path / "alone", first.folder)
            assert "it is an older copy" in stops(first)
        finally:
            second.kill()
        assert "it is an older copy" in stops(first)
