"""Restarts of a cluster's nodes and the clients that live through them, for test_restarts.py and bench/restart."""

import http.client
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

import psycopg
from servers import Node, eventually

ACCOUNTS_OF_BRANCH, TELLERS_OF_BRANCH = 100_000, 10
TPC_B = [
    "UPDATE pgbench_accounts SET abalance = abalance + %(delta)s WHERE aid = %(aid)s",
    "SELECT abalance FROM pgbench_accounts WHERE aid = %(aid)s",
    "UPDATE pgbench_tellers SET tbalance = tbalance + %(delta)s WHERE tid = %(tid)s",
    "UPDATE pgbench_branches SET bbalance = bbalance + %(delta)s WHERE bid = %(bid)s",
    "INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (%(tid)s, %(bid)s, %(aid)s, %(delta)s, now())",
]


def readiness(node: Node) -> int:
    probe = http.client.HTTPConnection("127.0.0.1", node.http_port())
    probe.request("GET", "/readyz")
    return probe.getresponse().status


def start_until_ready(node: Node) -> None:
    node.start()
    eventually("readiness", lambda: readiness(node) == 200)


@dataclass
class Tally:
    """What the clients have seen."""

    # Of each transaction that has committed, with the time to reconnect before it.
    seconds: list[float] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    # The ports of the nodes that have sent a client away.
    reconnects: list[int] = field(default_factory=list)


class Client:
    """Runs TPC-B through a list of hosts. It repeats nothing but a BEGIN of which a stopping node says that it was not executed."""

    def __init__(self, ports: list[int], branches: int, accounts: int, tally: Tally) -> None:
        self.url = f"postgresql://postgres@{','.join(f'127.0.0.1:{port}' for port in ports)}/postgres"
        self.branches, self.accounts, self.tally = branches, accounts, tally
        self.connection = psycopg.connect(self.url, autocommit=True)

    def begin(self) -> None:
        if not self.connection.closed:
            port = self.connection.info.port
            try:
                self.connection.execute("BEGIN")
                return
            except psycopg.errors.AdminShutdown as error:
                if not error.diag.message_detail:
                    raise
                self.tally.reconnects.append(port)
        self.connection = psycopg.connect(self.url, autocommit=True)
        self.connection.execute("BEGIN")

    def run(self, is_over: threading.Event) -> None:
        while not is_over.is_set():
            ranges = {"aid": self.accounts, "tid": self.branches * TELLERS_OF_BRANCH, "bid": self.branches}
            values = {name: random.randint(1, last) for name, last in ranges.items()} | {"delta": random.randint(-5000, 5000)}
            began = time.monotonic()
            try:
                self.begin()
                for statement in TPC_B:
                    self.connection.execute(statement.encode(), values)
                self.connection.execute("COMMIT")
                self.tally.seconds.append(time.monotonic() - began)
            except psycopg.Error as error:
                self.tally.failures.append(f"{error.sqlstate}: {error}")
                self.connection.close()
                is_over.wait(0.1)
        self.connection.close()


def create_tables(node: Node, branches: int, accounts: int, shards: int) -> None:
    node.sql(f"""
        CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int);
        CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, tbalance int);
        CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, abalance int, filler text) WITH (shards = {shards});
        CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp)""")
    node.sql(f"INSERT INTO pgbench_branches SELECT generate_series(1, {branches}), 0")
    node.sql(f"INSERT INTO pgbench_tellers SELECT generate_series(1, {branches * TELLERS_OF_BRANCH}), 0")
    node.sql(f"INSERT INTO pgbench_accounts SELECT n, 0, md5(n::text) || md5((-n)::text) FROM generate_series(1, {accounts}) n")


@contextmanager
def tpc_b(nodes: list[Node], clients: int, branches: int, accounts: int) -> Iterator[Tally]:
    """Each client prefers another node. At the end the tables must hold just what was acknowledged, unless something has failed."""
    ports, tally, is_over = [node.port for node in nodes], Tally(), threading.Event()
    lists = [ports[at % len(ports) :] + ports[: at % len(ports)] for at in range(clients)]
    with ThreadPoolExecutor(clients) as pool:
        try:
            running = [pool.submit(Client(hosts, branches, accounts, tally).run, is_over) for hosts in lists]
            yield tally
        finally:
            is_over.set()
        for client in running:
            client.result()
    sums = [f"SELECT sum({name[0]}balance) FROM pgbench_{name}" for name in ["accounts", "tellers", "branches"]]
    assert {nodes[0].value(query) for query in sums} == {nodes[0].value("SELECT sum(delta) FROM pgbench_history")}
    assert tally.failures or nodes[0].value("SELECT count(*) FROM pgbench_history") == len(tally.seconds)


def restart_in_turn(nodes: list[Node], tally: Tally, transactions: int) -> None:
    """Takes the next node once the last is ready, and so many further transactions have ended."""

    def let_work() -> None:
        goal = len(tally.seconds) + len(tally.failures) + transactions
        eventually("transactions", lambda: len(tally.seconds) + len(tally.failures) >= goal)

    for node in nodes:
        let_work()
        node.stop()
        let_work()
        start_until_ready(node)
    let_work()


def change_accounts(node: Node, accounts: int, every: int) -> None:
    """Changes every so manyth account, each in a transaction of its own."""
    with node.connect() as connection:
        for aid in range(every, accounts + 1, every):
            connection.execute("UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = %s", [aid])


def await_equal_replicas(node: Node) -> None:
    eventually("equal replicas", lambda: node.value("SELECT bool_and(agrees IS TRUE) FROM sharddb.replica_checksums"))
