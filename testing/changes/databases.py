"""The servers of one job, and the modes in which a script is played."""

import io
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from random import Random

import psycopg
import servers
from connection import SUCCESS, Connection, Lost, Refused
from judge import REPLAYS_MAX, Agreement, Difference, Judge
from model import ROLES, Case
from orders import CLUSTER, INDEX_IN_ORDER, LAY_OUT, random_order
from player import Player

SHARDDB_MODES = ["plain", "sharded", "shortcuts", "thresholds"]
# Checks the judge: a second database of PostgreSQL, with random physical orders and plans, must never be found to differ.
SELF_CHECK = "postgresql"
# Each transaction runs on the next node.
ALTERNATING = "alternating"
SHARDING = "SET sharddb.default_shards = 3"
SHORTCUTS = [
    "batches",
    "table_scan",
    "partial_rows",
    "prefetch",
    "early_checks",
    "child_search",
    "bulk_writes",
    "deferred_inserts",
    "dequeue",
    "sequence_blocks",
    "batched_subqueries",
    "runtime_filters",
]
# For a mode, its setting and the values from which a seed chooses.
SETTINGS = {"shortcuts": ("sharddb.disabled_shortcuts", [*SHORTCUTS, *["all"] * 4]), "thresholds": ("sharddb.small_thresholds", ["on"])}
# With few buffers, dropping or truncating a table has few to search.
POSTGRESQL_SETTINGS = "-c fsync=off -c synchronous_commit=off -c jit=off -c log_min_messages=fatal -c shared_buffers=32MB"
# A foreign key's triggers fire in the order of their names, which end in an OID. From here on all OIDs have ten digits.
FIRST_OID = 1_000_000_000


def keep_data_in(folder: str) -> None:
    # First, so that the ports are claimed in the temporary folder that other tests look at.
    servers.free_port()
    tempfile.tempdir = folder


def raise_oids(server: servers.Server) -> None:
    data = server.value("SHOW data_directory")
    for name, *arguments in (["pg_ctl", "stop"], ["pg_resetwal", "-o", str(FIRST_OID)], ["pg_ctl", "-l", f"{data}/../log", "restart"]):
        command = [str(servers.POSTGRESQL / name), "-D", data, *arguments]
        subprocess.run(command, user="postgres" if os.geteuid() == 0 else None, cwd=data, check=True, capture_output=True)


def new_database(server: servers.Server, name: str, *settings: str) -> str:
    server.sql(f"CREATE DATABASE {name}")
    for setting in ("search_path = app, public", *settings):
        server.sql(f"ALTER DATABASE {name} SET {setting}")
    return server.url(name)


def require_setting(connection: Connection, mode: str) -> None:
    """A server may take any value for a dotted name that it does not know, so it must also refuse a wrong one."""
    name, values = SETTINGS[mode]
    for value in [*values, "no such value"]:
        if (connection.simple(f"SET {name} = '{value}'")[-1].sqlstate == SUCCESS) != (value in values):
            raise SystemExit(f"the mode `{mode}` needs {name}, but the server {'refuses' if value in values else 'takes'} '{value}' for it")
    connection.must("RESET ALL")


class Databases:
    def __init__(self, postgresql: servers.Server, nodes: list[servers.Node], modes: list[str]) -> None:
        self.nodes = nodes
        version = postgresql.value("SHOW server_version")
        if not version.startswith("18"):
            raise SystemExit(f"the scripts need PostgreSQL 18, and this is {version}")
        for server in (postgresql, *nodes[-1:]):
            server.sql("; ".join(f"CREATE ROLE {role}" for role in ROLES))
        self.postgresql = self.on_postgresql(postgresql, "expected")
        self.players: dict[str, Player] = {}
        if SELF_CHECK in modes:
            self.players[SELF_CHECK] = self.on_postgresql(postgresql, "perturbed")
        # No statement on these few rows takes a second, so the timeout ends only those that would never end.
        settings = ["sharddb.postgresql_version = 18", "statement_timeout = '60s'"]
        if nodes:
            plain = Player(new_database(nodes[-1], "plain", *settings), False)
            self.players |= dict.fromkeys(SHARDDB_MODES, plain)
            self.players["sharded"] = Player(new_database(nodes[-1], "sharded", *settings), False, SHARDING)
        if ALTERNATING in modes:
            if len(nodes) < 2:
                raise SystemExit(f"the mode `{ALTERNATING}` needs several nodes")
            url = new_database(nodes[-1], ALTERNATING, *settings, "sharddb.disabled_shortcuts = sequence_blocks")
            self.players[ALTERNATING] = Player(url, False, others=[node.url(ALTERNATING) for node in nodes[:-1]])
        for mode in SETTINGS.keys() & modes:
            require_setting(self.players[mode].connection, mode)

    def on_postgresql(self, server: servers.Server, name: str) -> Player:
        # The shrinker can make a trigger recurse without end.
        player = Player(new_database(server, name, "statement_timeout = '20s'"), True)
        player.connection.must(f"{LAY_OUT}; {INDEX_IN_ORDER}; {CLUSTER}")
        return player

    def settings(self, mode: str, seed: int) -> str:
        if mode not in SETTINGS:
            return ""
        name, values = SETTINGS[mode]
        return f"SET {name} = '{Random(f'{mode} {seed}').choice(values)}'"

    def judge(self, case: Case, replays: int = REPLAYS_MAX) -> Judge:
        return Judge(self.postgresql, case, replays)

    def verdict(self, judge: Judge, mode: str, seed: int) -> Agreement | Difference:
        player, case, random = self.players[mode], judge.case, Random(f"orders {seed}")
        perturbed = [number for number, step in enumerate(case.steps, 1) if step.writes and mode == SELF_CHECK]
        try:
            got = player.play(case, self.settings(mode, seed), {number: random_order(random) for number in perturbed})
        except Refused as error:
            what = f"{error.sqlstate} in {'reading the state' if player.reached else 'a definition or in loading the rows'}"
            return Difference(player.reached, what, message=error.message)
        except (Lost, psycopg.OperationalError) as error:
            panics = [panic for node in self.nodes for panic in re.findall(r"panicked at (\S+)\n(.*)", node.log.read_text())]
            self.restart()
            what = f"the connection is lost{f' (panic at {panics[0][0]})' if panics else ''}"
            return Difference(player.reached, what, message=panics[0][1] if panics else str(error))
        return judge.verdict(got)

    def restart(self) -> None:
        for node in self.nodes:
            node.kill()
            node.start()
        for player in set(self.players.values()):
            player.reconnect()


@contextmanager
def databases(nodes: int, modes: list[str]) -> Iterator[Databases]:
    """With several nodes, the sessions are on one more: a gateway, which holds no shard."""
    stack = ExitStack()
    try:
        postgresql = stack.enter_context(servers.postgresql(POSTGRESQL_SETTINGS))
        raise_oids(postgresql)
        cluster = list(stack.enter_context(servers.cluster(nodes))) if set(modes) - {SELF_CHECK} else []
        if len(cluster) > 1:
            cluster.append(servers.Node(cluster[0].folder.with_name("gateway"), cluster[0], ["--role", "gateway"]))
            stack.callback(cluster[-1].kill)
        yield Databases(postgresql, cluster, modes)
    finally:
        # They print their logs as they end.
        with redirect_stdout(io.StringIO()):
            stack.close()
