"""Debezium misses no change of a cluster, whenever it restarts and whichever node is killed."""

import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
from collections import defaultdict
from contextlib import suppress
from itertools import count
from pathlib import Path

import psycopg
from servers import cluster, eventually

SCHEMA = """
    CREATE TABLE items (batch int, n int, PRIMARY KEY (batch, n)) WITH (shards = 3);
    CREATE TABLE accounts (id int PRIMARY KEY, version int) WITH (shards = 3);
    CREATE TABLE outbox (batch int PRIMARY KEY);
    INSERT INTO items SELECT 0, generate_series(1, 1000);
    INSERT INTO accounts SELECT generate_series(1, 20), 0"""
RESTARTS, KILLS = 20, 10


class Connector:
    def __init__(self, folder):
        self.folder, self.events = folder, folder / "events"
        self.events.touch()

    def start(self, node):
        self.node = node
        with (self.folder / "connector.log").open("a") as log:
            command = [sys.executable, Path(__file__).with_name("connector.py"), str(node.port), self.folder]
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def stop(self, is_orderly):
        if is_orderly:
            self.process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self.process.wait(30)
        if self.process.poll() is None:
            eventually("whole offsets", self.is_paused_with_whole_offsets)
        self.process.kill()
        self.process.wait()

    def is_paused_with_whole_offsets(self):
        """Kafka's store rewrites its file in place. A kill in between would cost a new snapshot, which could hide a loss."""
        self.process.send_signal(signal.SIGSTOP)
        time.sleep(0.05)
        offsets = self.folder / "offsets"
        # How Java's serialization ends a map.
        if not offsets.exists() or offsets.read_bytes().endswith(b"}x"):
            return True
        self.process.send_signal(signal.SIGCONT)
        return False

    def wait_for(self, what, is_so):
        """Starts it again if it ends meanwhile, as Kafka Connect would."""

        def look():
            if self.process.poll() is not None:
                self.start(self.node)
            return is_so()

        eventually(what, look)

    def wait_for_more(self):
        size = self.events.stat().st_size
        self.wait_for("more events", lambda: self.events.stat().st_size > size)


def write(nodes, chance, is_done):
    for batch in count(1):
        if is_done.wait(0.1):
            return
        rows, account = chance.choice([1, 2, 5, 30, 300]), chance.randint(1, 20)
        with suppress(psycopg.OperationalError):
            chance.choice(nodes).sql(f"""
                INSERT INTO outbox VALUES ({batch}); UPDATE accounts SET version = version + 1 WHERE id = {account};
                INSERT INTO items SELECT {batch}, generate_series(1, {rows});
                UPDATE accounts SET version = version + 1 WHERE id = {account}; DELETE FROM outbox WHERE batch = {batch}""")


def check(events, node):
    seen = defaultdict(set)
    for table, operation, row in events:
        seen[table, operation].add(tuple(row.values()))
    items = set(node.sql("TABLE items"))
    assert seen["items", "r"] | seen["items", "c"] == items
    assert not seen["items", "r"] & seen["items", "c"]
    assert seen["outbox", "c"] == seen["outbox", "d"] == {(batch,) for batch, _ in seen["items", "c"]}
    first = dict(seen["accounts", "r"])
    assert seen["accounts", "u"] == {(id_, step + 1) for id_, last in node.sql("TABLE accounts") for step in range(first[id_], last)}
    print(f"{sum(map(len, seen.values()))} changes in {len(events)} events")


def test_debezium_misses_nothing(tmp_path):
    seed = int(os.environ.get("SHARDDB_FEED_SEED", random.randrange(10**6)))
    print(f"seed {seed}")
    chance, connector, is_done = random.Random(seed), Connector(tmp_path), threading.Event()
    with cluster(3) as nodes:
        nodes[0].sql(SCHEMA)
        writer = threading.Thread(target=write, args=(nodes, random.Random(seed), is_done))
        writer.start()
        try:
            connector.start(nodes[-1])
            connector.wait_for("the end of the snapshot", lambda: connector.events.read_text().count('"c"') > 100)
            for fault in chance.sample(["restart", "kill"], counts=[RESTARTS, KILLS], k=RESTARTS + KILLS):
                connector.wait_for_more()
                time.sleep(chance.expovariate(2))
                if fault == "restart":
                    connector.stop(is_orderly=chance.random() < 0.5)
                    connector.start(chance.choice(nodes))
                else:
                    victim = chance.choice([connector.node, *nodes])
                    victim.kill()
                    victim.start()
            is_done.set()
            writer.join()
            nodes[0].sql("INSERT INTO outbox VALUES (-1); INSERT INTO items VALUES (-1, 1); DELETE FROM outbox")
            connector.wait_for("the last change", lambda: '["outbox", "d", {"batch": -1}]' in connector.events.read_text())
        finally:
            is_done.set()
            connector.stop(is_orderly=False)
            print((tmp_path / "connector.log").read_text()[-3000:])
        check([json.loads(line) for line in connector.events.read_text().splitlines()], nodes[0])
