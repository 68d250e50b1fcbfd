"""Registers through the key-value API, while leaders are killed and replicas move. SHARDDB_FAULTS says how often."""

import itertools
import math
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
from kv_client import Client, entry, listening
from servers import cluster, eventually

KEYS = [b"a", b"z"]
DICE = random.Random(1)


def is_linearizable(writes, reads):
    """The test of Gibbons and Korach for a register whose values are written once. Operations are (value, start, end)."""
    starts = {value: start for value, start, _ in writes}
    if any(end < starts.get(value, math.inf) for value, _, end in reads):
        return False
    zones = dict.fromkeys(starts, (math.inf, -math.inf))
    for value, start, end in writes + reads:
        zones[value] = min(zones[value][0], end), max(zones[value][1], start)
    # The register holds a value all through a forward zone, and at some moment of a backward one.
    forward = sorted((end, start) for end, start in zones.values() if end < start)
    backward = [(start, end) for end, start in zones.values() if start <= end]
    overlaps = any(later[0] < earlier[1] for earlier, later in itertools.pairwise(forward))
    return not overlaps and not any(low < start and end < high for start, end in backward for low, high in forward)


def test_the_checker_finds_stale_flickering_and_invented_reads():
    writes = [(1, 0, 1), (2, 2, 9)]
    assert is_linearizable(writes, [(1, 3, 4), (2, 5, 6)])
    for reads in ([(1, 10, 11)], [(2, 3, 4), (1, 5, 6)], [(3, 3, 4)], [(2, 0, 1)]):
        assert not is_linearizable(writes, reads)


def test_registers_stay_linearizable_and_batches_atomic():
    stop, values, acknowledged = threading.Event(), itertools.count(), list[bytes]()
    histories: list[tuple[list, list]] = [([(b"", 0, 0)], []) for _ in ("one key", "two keys")]

    def operate(client):
        is_batch, start = DICE.randrange(2), time.monotonic()
        writes, reads = histories[is_batch]
        if DICE.random() < 0.6:
            found = client.BatchGet(shard, keys=KEYS).entries if is_batch else [client.Get(shard, key=b"k").entry]
            assert len(found) == 1 + is_batch and found[0].value == found[-1].value
            reads.append((found[0].value, start, time.monotonic()))
            return
        # One that fails may take effect at any later time.
        writes.append(write := [value := b"%d" % next(values), start, math.inf])
        if is_batch:
            client.BatchPut(shard, entries=[entry(key, value) for key in KEYS])
        else:
            client.Put(shard, entry=entry(b"k", value))
        write[2] = time.monotonic()
        acknowledged.append(value)

    def work(client):
        while not stop.wait(0.01):
            try:
                operate(client)
            except grpc.RpcError as error:
                assert error.code().name in ("UNAVAILABLE", "UNKNOWN", "ABORTED", "DEADLINE_EXCEEDED"), error
                stop.wait(0.2)

    def await_writes():
        enough = len(acknowledged) + 30
        eventually("writes", lambda: len(acknowledged) > enough)

    def place():
        return nodes[0].sql("SELECT shard_id, leader, replicas FROM sharddb.ranges WHERE table_name = 'shard_1' ORDER BY 1")[0]

    def move():
        number, _, replicas = place()
        free = min(set(numbered) - set(replicas), default=0)
        return nodes[0].run("shard", "move", str(number), "--from", str(DICE.choice(replicas)), "--to", str(free)).returncode == 0

    with cluster(4, listening) as nodes, ThreadPoolExecutor(4) as pool:
        clients, numbered = [Client(node) for node in nodes], {node.number(): node for node in nodes}
        shard = clients[0].new()
        clients[0].BatchPut(shard, entries=map(entry, KEYS))
        nodes[0].sql("ALTER TABLE sharddb_kv.shard_1 SPLIT AT VALUES ('m')")
        workers = pool.map(work, clients)
        try:
            for _ in range(int(os.environ.get("SHARDDB_FAULTS", "1"))):
                await_writes()
                eventually("a move", move)
                leader = numbered[eventually("a leader", lambda: place()[1])]
                leader.kill()
                await_writes()
                leader.start()
            await_writes()
        finally:
            stop.set()
            list(workers)
    for writes, reads in histories:
        print(len(writes), "writes and", len(reads), "reads")
        assert reads and is_linearizable(writes, reads)
