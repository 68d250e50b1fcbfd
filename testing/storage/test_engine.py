import resource
from pathlib import Path

import pytest
from servers import Node, cluster
from volume_files import await_three_equal_replicas, refusal, sharddb, until

STARTS = [
    ("--compaction universal --compression none", "kCompactionStyleUniversal", "kNoCompression"),
    ("--compression lz4hc --compaction-rate-mb 5", "kCompactionStyleLevel", "kLZ4HCCompression"),
    ("", "kCompactionStyleLevel", "kLZ4Compression"),
]


def test_settings_reach_the_engine_and_may_change_at_any_start():
    with cluster(1) as (node,):
        usual, engine = node.arguments, Path(node.arguments[3], "data")
        node.sql("CREATE TABLE t (n int)")
        for count, (flags, compaction, compression) in enumerate(STARTS, 1):
            node.sql("INSERT INTO t SELECT generate_series(1, 1000)")
            node.stop()
            node.arguments = usual + flags.split()
            node.start()
            assert node.value("SELECT count(*) FROM t") == count * 1000
            options = max(engine.glob("OPTIONS-*")).read_text().split()
            assert options.count(f"compaction_style={compaction}") == options.count(f"compression={compression}") == 3
            assert ("rate_limiter: 0x" in (engine / "LOG").read_text()) == ("rate" in flags)


def test_open_files_and_threads_follow_what_the_node_has() -> None:
    with cluster(1, cache_mb=None) as (node,):
        usual = node.arguments
        high = min(16000, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        starts = [(1000, "--memory 1GB --processors 1", 125, 2), (high, "--memory 256MB --processors 12", min(1638, high // 8), 6)]
        for limit, flags, files, jobs in starts:
            node.stop()
            node.arguments = ["prlimit", f"--nofile={limit}", *usual, *flags.split()]
            node.start()
            options = max((node.folder / "data").glob("OPTIONS-*")).read_text().split()
            assert {f"max_open_files={files}", f"max_background_jobs={jobs}"} <= set(options)


def test_each_volume_keeps_its_engine(tmp_path):
    with cluster(1, lambda: ["--data", str(tmp_path), "--engine=fjall,memory"]) as (node,):
        node.sql("CREATE TABLE t (k text PRIMARY KEY) WITH (shards = 4); INSERT INTO t SELECT generate_series(1, 100)")
        until(node, "SELECT min(replicas) > 1 FROM sharddb.volumes")
        node.kill()
        assert "has the engine fjall, not rocksdb" in refusal(node.folder, "--engine=rocksdb")
        assert "one for each data directory" in refusal(node.folder, "--engine=fjall,memory")
        assert "settings of RocksDB" in refusal(node.folder, "--compression=none", unchanged=node.folder / "data")
        node.arguments.pop()
        node.start()
        assert node.sql("SELECT engine FROM sharddb.volumes ORDER BY volume_id") == [("fjall",), ("memory",)]
        assert node.value("SELECT sum(k::int) FROM t") == 5050


@pytest.mark.parametrize("engines", ["rocksdb fjall memory", pytest.param("fjall memory rocksdb", marks=pytest.mark.slow)])
def test_a_mixed_cluster_ends_with_equal_replicas(tmp_path, engines):
    sharddb("key", "add", tmp_path / "keys")
    flags = [["--engine", engine, *["--key-file", str(tmp_path / "keys")] * (engine != "fjall")] for engine in engines.split()]
    with cluster(1, lambda: flags[0]) as nodes:
        nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY, v text) WITH (shards = 2); CREATE INDEX ON t (v)")
        nodes[0].sql("INSERT INTO t SELECT n, md5(n::text) FROM generate_series(1, 5000) n")
        # This truncates the log, so that the others need snapshots.
        nodes[0].stop()
        nodes[0].start()
        nodes.extend(Node(tmp_path / more[1], nodes[0], more) for more in flags[1:])
        await_three_equal_replicas(nodes[0])
        assert "sending a snapshot" in nodes[0].log.read_text()
        nodes[1].sql("UPDATE t SET v = 'new' WHERE k % 50 = 0; DELETE FROM t WHERE k > 4900")
        await_three_equal_replicas(nodes[0])
        nodes[0].kill()
        assert until(nodes[2], "SELECT count(*) FROM t WHERE v = 'new'") == 98
