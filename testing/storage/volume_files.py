"""What the tests of volumes share."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg
from servers import BINARY, PATIENCE_SECONDS, Node, eventually

FAULTS = int(os.environ.get("SHARDDB_FAULTS", "1"))


def sharddb(*arguments: object, status: int = 0) -> str:
    """What a command prints."""
    done = subprocess.run([BINARY, *map(str, arguments)], capture_output=True, text=True, check=False, timeout=PATIENCE_SECONDS)
    assert done.returncode == status, done.stderr
    return (done.stderr if status else done.stdout).strip()


def contents(folder: Path) -> Iterator[tuple[Path, bytes]]:
    for directory, _, names in os.walk(folder):
        for name in set(names) - {"LOCK", "BALLAST"}:
            # Sockets, and files that a running node has just removed.
            with suppress(OSError):
                yield Path(directory, name), Path(directory, name).read_bytes()


def refusal(folder: Path, *flags: object, unchanged: Path | None = None) -> str:
    """Why a node does not start. It must have written nothing."""
    before = dict(contents(unchanged or folder))
    addresses = [f"--{kind}-addr=127.0.0.1:0" for kind in ("sql", "rpc", "http")]
    reason = sharddb("start", "--data", folder, *addresses, *flags, status=1)
    assert dict(contents(unchanged or folder)) == before
    return reason.splitlines()[-1]


def until(node: Node, query: str) -> Any:
    """The first value of a query, once that is true. Nodes may restart meanwhile."""

    def answer() -> object:
        with suppress(psycopg.OperationalError):
            return next((row[0] for row in node.sql(query)), None)
        return None

    return eventually(query, answer)


def await_three_equal_replicas(node: Node) -> None:
    until(node, "SELECT bool_and(cardinality(replicas) = 3 AND state = 'active') FROM sharddb.shards WHERE state <> 'deleted'")
    eventually("equal replicas", lambda: node.run("shard", "verify").returncode == 0)
