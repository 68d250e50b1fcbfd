"""The servers of one job, and the modes in which a script is played."""

import io
import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from random import Random

import psycopg
import servers
from connection import Lost, Refused
from judge import REPLAYS_MAX, Agreement, Difference, Judge
from model import ROLES, Case
from orders import LAY_OUT, random_order
from player import Player

SHARDDB_MODES = ["plain", "sharded", "shortcuts", "thresholds"]
# Checks the judge: a second database of PostgreSQL, with random physical orders and plans, must never be found to differ.
SELF_CHECK = "postgresql"
SHARDING = "SET sharddb.default_shards = 3"
SHORTCUTS = "SELECT unnest(enumvals) FROM pg_settings WHERE name = 'sharddb.disabled_shortcuts'"
POSTGRESQL_SETTINGS = "-c fsync=off -c synchronous_commit=off -c full_page_writes=off -c jit=off -c log_min_messages=fatal"
# A foreign key's triggers fire in the order of their names, which end in an OID. From here on all OIDs have ten digits.
FIRST_OID = 1_000_000_000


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
        self.shortcuts = [name for (name,) in nodes[-1].sql(SHORTCUTS) if name != "all"] if "shortcuts" in modes else []
        if "shortcuts" in modes and not self.shortcuts:
            raise SystemExit("this server lists no values of sharddb.disabled_shortcuts; leave out the mode `shortcuts`")
        if "thresholds" in modes:
            nodes[-1].sql("SHOW sharddb.small_thresholds")

    def on_postgresql(self, server: servers.Server, name: str) -> Player:
        # The shrinker can make a trigger recurse without end.
        player = Player(new_database(server, name, "statement_timeout = '20s'"), True)
        player.connection.must(LAY_OUT)
        return player

    def settings(self, mode: str, seed: int) -> str:
        if mode == "shortcuts":
            random = Random(f"shortcuts {seed}")
            return f"SET sharddb.disabled_shortcuts = '{'all' if random.random() < 0.3 else random.choice(self.shortcuts)}'"
        return "SET sharddb.small_thresholds = on" if mode == "thresholds" else ""

    def judge(self, case: Case, replays: int = REPLAYS_MAX) -> Judge:
        return Judge(self.postgresql, case, replays)

    def verdict(self, judge: Judge, mode: str, seed: int) -> Agreement | Difference:
        player, case, random = self.players[mode], judge.case, Random(f"orders {seed}")
        perturbed = [number for number, step in enumerate(case.steps, 1) if step.writes and mode == SELF_CHECK]
        try:
            got = player.play(case, self.settings(mode, seed), {number: random_order(random) for number in perturbed})
        except Refused as error:
            what = f"{error.sqlstate} in a definition, in loading rows or in reading them"
            player.built = player.built if player.refused else None
            return Difference(len(case.steps), what, message=error.message)
        except (Lost, psycopg.OperationalError) as error:
            return Difference(len(case.steps), "the connection is lost", message=f"{error}\n{self.restart()}")
        return judge.verdict(got)

    def restart(self) -> str:
        """Returns the ends of the nodes' logs."""
        logs = "\n".join(node.log.read_text()[-1500:] for node in self.nodes)
        for node in self.nodes:
            node.kill()
            node.start()
        for player in set(self.players.values()):
            player.reconnect()
        return logs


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
