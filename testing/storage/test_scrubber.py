import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import psycopg
import pytest
from servers import cluster, eventually
from volume_files import await_three_equal_replicas, refusal, until

FILL = "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t SELECT n, 'row ' || md5(n::text) FROM generate_series(1, 4000) n"
RIGHT_ROWS = "SELECT count(*) FROM t WHERE v = 'row ' || md5(k::text)"
FINDING = "SELECT error FROM sharddb.events WHERE what = 'scrub' ORDER BY event_id DESC"
# Passes that meet a restarting node make events, too.
DAMAGE = FINDING.replace("ORDER BY", "AND error NOT LIKE '% not checked%' ORDER BY")


def flip(folder, pattern):
    path = max(folder.glob(pattern), key=lambda path: path.stat().st_size)
    content = path.read_bytes().rstrip(b"\0")
    with path.open("r+b") as file:
        file.seek(len(content) // 2)
        file.write(bytes([content[len(content) // 2] ^ 0xFF]))


def crc32c(content):
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return (crc ^ 0xFFFFFFFF).to_bytes(4, "little")


@pytest.fixture(scope="module")
def nodes():
    engines = iter(["rocksdb", "fjall", "memory"])
    with cluster(3, lambda: ["--engine", next(engines), "--scrub-interval=2"]) as nodes:
        nodes[0].sql(FILL)
        await_three_equal_replicas(nodes[0])
        yield nodes


@contextmanager
def healed(nodes, node, finding):
    """Expects the volume of a node to be rebuilt, while every node gives the right answer or none."""
    number, stop = node.number(), threading.Event()
    volume = node.value(f"SELECT volume_id FROM sharddb.volumes WHERE node_id = {number} AND state = 'active'")

    def read(reader):
        while not stop.wait(0.5):
            with suppress(psycopg.OperationalError, psycopg.errors.DataCorrupted):
                assert reader.value(RIGHT_ROWS) == 4000

    with ThreadPoolExecutor() as pool:
        readers = pool.map(read, nodes)
        try:
            yield
            until(node, f"SELECT true FROM sharddb.events WHERE what = 'rebuild volume' AND reason = 'volume {volume} was damaged'")
        finally:
            stop.set()
            list(readers)
    assert finding in node.value(DAMAGE) and str(node.folder) not in node.value(DAMAGE)
    await_three_equal_replicas(node)
    assert (node.number(), node.value(RIGHT_ROWS)) == (number, 4000)
    eventually("the end of the old files", lambda: not (node.folder / "damaged").exists())


@pytest.mark.parametrize(
    ("at", "files", "finding"),
    [
        (0, "data/*.sst", ".sst"),
        pytest.param(1, "data/tables/*", "corrupt", marks=pytest.mark.slow),
        pytest.param(2, "raft/*", "Raft log", marks=pytest.mark.slow),
    ],
)
def test_a_flipped_byte_is_found_and_healed(nodes, at, files, finding):
    # This flushes the engine.
    nodes[at].stop()
    nodes[at].start()
    with healed(nodes, nodes[at], finding):
        flip(nodes[at].folder, files)


def test_a_volume_that_does_not_open_is_healed(nodes):
    with healed(nodes, nodes[0], "Raft log"):
        nodes[0].stop()
        flip(nodes[0].folder, "raft/*")
        assert "Raft log is damaged" in refusal(nodes[0].folder, "--no-repair", unchanged=nodes[0].folder / "raft")
        nodes[0].start()


def test_a_replica_that_differs_behind_good_checksums_is_healed(nodes):
    nodes[2].sql("CREATE TABLE u AS SELECT 'genuine'::text")
    await_three_equal_replicas(nodes[2])
    with healed(nodes, nodes[2], "differs from the majority"):
        nodes[2].stop()
        image = nodes[2].folder / "data/image"
        forged = image.read_bytes()[:-4].replace(b"genuine", b"forgery")
        image.write_bytes(forged + crc32c(forged))
        nodes[2].start()
    assert nodes[2].value("TABLE u") == "genuine"


def spoil(node, text):
    """Changes one byte of a row in the engine's files."""
    (path,) = [path for path in node.folder.glob("data/*.sst") if text in path.read_bytes()]
    path.write_bytes(path.read_bytes().replace(text, text.upper()))


@pytest.mark.slow
def test_three_damaged_volumes_are_rebuilt_from_the_good_copies_that_each_has():
    with cluster(3, lambda: ["--compression=none"]) as nodes:
        for table in "ab":
            rows = f"SELECT n, '{table}:' || n || repeat('.', 200) FROM generate_series(1, 600) n"
            nodes[0].sql(f"CREATE TABLE {table} (k int PRIMARY KEY, v text) WITH (shards = 2, shard_by = 'range'); INSERT INTO {table} {rows}")
        await_three_equal_replicas(nodes[0])
        expected = nodes[0].checksums("postgres")
        for node in nodes:
            node.stop()
        for node, row in zip(nodes, [b"a:300.", b"b:300.", b"b:300."], strict=True):
            spoil(node, row)
            node.arguments.append("--scrub-interval=1")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda node: node.start(), nodes))
        until(nodes[0], "SELECT count(*) = 3 FROM sharddb.volumes WHERE state = 'gone'")
        await_three_equal_replicas(nodes[0])
        assert nodes[0].checksums("postgres") == expected


def test_the_only_replica_is_reported_and_kept():
    with cluster(1, lambda: ["--scrub-interval=0"]) as (node,):
        node.sql(FILL)
        node.stop()
        flip(node.folder, "data/*.sst")
        node.start()
        assert node.error(RIGHT_ROWS).startswith("XX001")
        assert ".sst" in until(node, "SELECT error FROM sharddb.volumes") and ".sst" in node.value(FINDING)
        assert node.sql("SELECT volume_id, state FROM sharddb.volumes") == [(1, "active")]
        assert node.metric("storage_damaged") == node.json("cluster", "status")["damaged_volumes"] == 1
        assert node.value(f"{RIGHT_ROWS} AND k < 10") == 9


def test_a_pass_with_an_unreadable_file_is_reported_and_does_not_count():
    with cluster(1, lambda: ["--engine=fjall", "--scrub-interval=1"]) as (node,):
        node.stop()
        node.start()
        table, aside, stamp = next(node.folder.glob("data/tables/*")), node.folder / "aside", node.folder / "SCRUBBED"
        loop = node.folder / "loop"
        loop.symlink_to(table)
        aside.hardlink_to(table)
        loop.replace(table)
        assert f"data/tables/{table.name} was not checked" in until(node, FINDING)
        stamp.unlink(missing_ok=True)
        events = len(node.sql(FINDING))
        eventually("two more passes", lambda: len(node.sql(FINDING)) >= events + 2)
        assert not stamp.exists() and node.metric("storage_damaged") == 0
        aside.replace(table)
        eventually("a whole pass", stamp.exists)
