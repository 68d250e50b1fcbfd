"""Far round trips in `sharddb demo --regions`, from a region without the oracle, and the loss of the oracle's region."""

import itertools
import os
import re
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg
from servers import BINARY, Server, eventually

FAR_SECONDS, RUNS, RESUMPTION_SECONDS_MAX = 0.06, 21, 10
# A change of a table or a move of its shard ends its leases until their next renewal.
RENEWAL_SECONDS = 2
HOME = "region = sharddb_region()"
INSERT = "INSERT INTO visits (id, page) VALUES ({new}, '/')"
TRANSFER = "UPDATE wide SET n = n - 1 WHERE id = 1; UPDATE wide SET n = n + 1 WHERE id = 2"
SCHEMA = [
    "CREATE TABLE wide (id int PRIMARY KEY, n int) WITH (shards = 3, replicas_in = 'region=us')",
    "INSERT INTO wide SELECT g, 0 FROM generate_series(1, 300) g",
    "INSERT INTO visits (id, page) SELECT g, '/' FROM generate_series(1, 300) g",
    "CREATE TABLE ledger (id int PRIMARY KEY) WITH (survival_goal = 'region', leader_in = 'region=eu')",
]
# Each has a budget of far round trips.
SHAPES = [
    ("a row at home", 0, f"SELECT * FROM visits WHERE {HOME} AND id = 7"),
    ("rows at home in one shard", 0, f"SELECT page, count(*) FROM visits WHERE {HOME} GROUP BY page"),
    ("rows at home in three shards", 0, "SELECT sum(n) FROM wide"),
    ("a leased row", 0, "SELECT * FROM rates WHERE currency = 'USD'"),
    ("a leased table", 0, "SELECT sum(euros) FROM rates"),
    ("a join of both", 0, "SELECT sum(n * euros) FROM wide, rates"),
    ("an insert at home", 1, INSERT),
    ("an update of ten rows at home", 1, f"UPDATE visits SET page = '/a' WHERE {HOME} AND id <= 10"),
    ("a transaction at home in several shards", 1, f"BEGIN; SELECT sum(n) FROM wide; {TRANSFER}; {INSERT}; COMMIT"),
    ("rows of all regions", 2, "SELECT count(*) FROM visits"),
]
MISPLACED = """
    SELECT count(*) FROM sharddb.shards s, sharddb.nodes n
    WHERE n.node_id = ANY (s.replicas) AND n.locality NOT LIKE s.replicas_in || '%'
        OR n.node_id = s.leader AND n.locality NOT LIKE s.leader_in || '%'
        OR n.meta = 'leader' AND n.locality NOT LIKE 'region=eu%'
        OR (s.survival_goal = 'region' OR s.read_leases)
            AND 3 > (SELECT count(DISTINCT left(locality, 9)) FROM sharddb.nodes WHERE node_id = ANY (s.replicas))"""


class DemoNode(Server):
    def __init__(self, port: str, process: str, region: str) -> None:
        self.port, self.process, self.region = int(port), int(process), region


@contextmanager
def demo() -> Iterator[list[DemoNode]]:
    with subprocess.Popen([BINARY, "demo", "--regions"], stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            banner = "".join(itertools.takewhile(lambda line: line != "ready\n", process.stdout))
            yield [DemoNode(*found) for found in re.findall(r":(\d+)/postgres  \(process (\d+)\)  region=(\w+)", banner)]
        finally:
            process.terminate()


def seconds(connection: psycopg.Connection, text: str) -> float:
    began = time.monotonic()
    for statement in text.split("; "):
        connection.execute(statement.encode())
    return time.monotonic() - began


def resumption(survivor: Server, lost: list[DemoNode]) -> float:
    """Stopped processes are silent, as behind a cut."""
    with survivor.connect() as connection:
        for row in range(RUNS):
            connection.execute("INSERT INTO ledger VALUES (%s)", [row])
        for node in lost:
            os.kill(node.process, signal.SIGSTOP)
        waited = seconds(connection, f"INSERT INTO ledger VALUES ({RUNS})")
    assert survivor.value("SELECT array_agg(id ORDER BY id) FROM ledger") == list(range(RUNS + 1))
    return waited


def main() -> int:
    new, misses = itertools.count(1000), 0
    with demo() as nodes:
        home = [node for node in nodes if node.region == "us"]
        for statement in [*SCHEMA, "ALTER TABLE rates SET (leader_in = 'region=ap')"]:
            home[0].sql(statement)
        is_busy = "SELECT count(*) FROM sharddb.jobs WHERE state = 'running'"
        eventually("the placement", lambda: not nodes[0].value(MISPLACED) and not nodes[0].value(is_busy))
        time.sleep(RENEWAL_SECONDS)
        print("median at the slowest of the region's three nodes")
        connections = [node.connect() for node in home]
        for name, budget, text in SHAPES:
            runs = [[seconds(each, text.format(new=next(new))) for _ in range(RUNS)] for each in connections]
            median = max(map(statistics.median, runs))
            trips = int(median / FAR_SECONDS)
            misses += trips > budget
            print(f"{name:42}{median * 1000:7.1f} ms  {trips} far, of at most {budget}", flush=True)
        waited = resumption(home[0], [node for node in nodes if node.region == "eu"])
        print(f"a write after the loss of the region that leads it and has the oracle: {waited:.1f} s")
    return int(misses > 0 or waited > RESUMPTION_SECONDS_MAX)


if __name__ == "__main__":
    sys.exit(main())
