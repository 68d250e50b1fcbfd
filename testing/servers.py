"""The processes of the tests in recovery/, operations/, analytics/ and storage/, each on free ports of the loopback interface."""

import fcntl
import glob
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg

BINARY = os.environ["SHARDDB_BINARY"]
POSTGRESQL = Path(os.environ.get("POSTGRESQL_BIN") or max(glob.glob("/usr/lib/postgresql/*/bin")))
# What has not come by then will not.
PATIENCE_SECONDS = 180
# As in server/tests/it/ports.rs, whose lock files these tests share: below the kernel's ephemeral ports, in blocks.
PORTS, BLOCK_PORTS = range(10_000, 27_000), 250


def claimed_ports() -> Iterator[int]:
    for first in PORTS[::BLOCK_PORTS]:
        path = Path(tempfile.gettempdir(), f"sharddb-test-ports-{first // BLOCK_PORTS}.lock")
        # Kept open until the process ends. Another user's file can be locked, but not written.
        lock = os.open(path, os.O_RDONLY if path.exists() else os.O_RDONLY | os.O_CREAT, 0o644)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
            continue
        yield from range(first, first + BLOCK_PORTS)


_ports, _choosing = claimed_ports(), threading.Lock()


def free_port() -> int:
    """A port that no other test and no outgoing connection gets, whether or not a server listens there."""
    with _choosing:
        for port in _ports:
            with socket.socket() as probe, suppress(OSError):
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
                return port
    raise AssertionError(f"no port in {PORTS} is free")


def eventually(what: str, is_so: Callable[[], object]) -> object:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (answer := is_so()):
        assert time.monotonic() < deadline, f"this did not come: {what}"
        time.sleep(0.1)
    return answer


class Server:
    port: int

    def url(self, database: str = "postgres", user: str = "postgres") -> str:
        return f"postgresql://{user}@127.0.0.1:{self.port}/{database}"

    def connect(self, database: str = "postgres", user: str = "postgres") -> psycopg.Connection:
        return psycopg.connect(self.url(database, user), autocommit=True)

    def sql(self, text: str, database: str = "postgres", user: str = "postgres") -> list[Any]:
        """The rows of the last statement."""
        with self.connect(database, user) as connection:
            cursor = connection.execute(text.encode())
            while cursor.nextset():
                pass
            return [] if cursor.description is None else cursor.fetchall()

    def value(self, text: str, database: str = "postgres") -> Any:
        return self.sql(text, database)[0][0]

    def error(self, text: str, database: str = "postgres", user: str = "postgres") -> str:
        try:
            self.sql(text, database, user)
        except psycopg.Error as error:
            return f"{error.sqlstate}: {error}"
        raise AssertionError(f"this has not failed: {text}")

    def now(self) -> str:
        """A time before every later commit, and after all earlier ones."""
        time.sleep(0.005)
        now = self.value("SELECT date_trunc('milliseconds', clock_timestamp())::text")
        time.sleep(0.005)
        return str(now)

    def tool(self, name: str, database: str, *arguments: str) -> str:
        done = subprocess.run(self.command(name, database, *arguments), capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def command(self, name: str, database: str, *arguments: str) -> list[str]:
        return [str(POSTGRESQL / name), *arguments, *["-d"] * (name != "pgbench"), self.url(database)]

    def dump(self, database: str) -> list[str]:
        """The sorted lines of schema and rows, without the positions of sequences, which may skip ahead."""
        lines = self.tool("pg_dump", database).splitlines()
        return sorted(line for line in lines if not line.startswith(("\\restrict", "\\unrestrict", "SELECT pg_catalog.setval")))

    def checksums(self, database: str, at: str | None = None) -> dict[str, Any]:
        with self.connect(database) as connection:
            connection.execute(f"BEGIN AS OF SYSTEM TIME '{at}'".encode() if at else b"BEGIN")
            tables = connection.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").fetchall()
            query = "SELECT count(*), sum(('x' || left(md5(ROW(t.*)::text), 8))::bit(32)::bigint) FROM {} t"
            return {name: connection.execute(query.format(name).encode()).fetchone() for (name,) in tables}


class Node(Server):
    def __init__(
        self, folder: Path, join: "Node | None" = None, more: Sequence[str] = (), auth: str = "trust", cache_mb: int | None = 64
    ) -> None:
        self.port, self.rpc, self.log = free_port(), f"127.0.0.1:{free_port()}", folder.with_suffix(".log")
        self.folder = folder
        self.arguments = [BINARY, "start", "--data", str(folder), "--sql-addr", f"127.0.0.1:{self.port}", "--rpc-addr", self.rpc]
        self.arguments += ["--cache-mb", str(cache_mb)] if cache_mb else []
        self.arguments += ["--http-addr", "127.0.0.1:0", "--auth", auth, *(["--join", join.rpc] if join else []), *more]
        self.start()

    def start(self) -> None:
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.arguments, stdout=log, stderr=log)
        eventually("a start", lambda: "ready" in self.log.read_text().splitlines() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()

    def http_port(self) -> int:
        return int(re.findall(r"http  http://.*:(\d+)", self.log.read_text())[0])

    def metric(self, name: str) -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port()}/metrics") as page:
            return int(re.findall(rf"\nsharddb_{name} (\d+)", page.read().decode())[0])

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait() == 0

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [BINARY, *arguments, "--sql-addr", f"127.0.0.1:{self.port}"]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=3 * PATIENCE_SECONDS)

    def json(self, *arguments: str) -> Any:
        done = self.run(*arguments, "--json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def number(self) -> int:
        return int(self.value(f"SELECT node_id FROM sharddb.nodes WHERE sql_address = '127.0.0.1:{self.port}'"))

    def job(self, job: int, column: str = "state") -> Any:
        return self.value(f"SELECT {column} FROM sharddb.jobs WHERE job_id = {job}")

    def memory(self, field: str) -> int:
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(int(line.split()[1]) << 10 for line in lines if line.startswith(field))


@contextmanager
def cluster(size: int, arguments: Callable[[], Sequence[str]] = tuple, cache_mb: int | None = 64) -> Iterator[list[Node]]:
    nodes: list[Node] = []
    with tempfile.TemporaryDirectory() as folder:
        try:
            for number in range(size):
                nodes.append(Node(Path(folder, str(number)), nodes[0] if nodes else None, arguments(), cache_mb=cache_mb))
            eventually("all replicas", lambda: size == 1 or "healthy" in nodes[0].run("cluster", "status").stdout)
            yield nodes
        finally:
            for node in nodes:
                node.kill()
                # pytest shows it if a test has failed.
                print(node.log.read_text()[-2000:])


@contextmanager
def postgresql(settings: str = "") -> Iterator[Server]:
    server = Server()
    server.port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(folder, user)

        def run(name: str, *arguments: str) -> None:
            command = [str(POSTGRESQL / name), "-D", f"{folder}/data", *arguments]
            subprocess.run(command, user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL)

        run("initdb", "-U", "postgres", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C")
        options = f"-p {server.port} -c listen_addresses=127.0.0.1 -k {folder} -c wal_level=logical -c wal_retrieve_retry_interval=200"
        run("pg_ctl", "-w", "-l", f"{folder}/log", "-o", f"{options} {settings}", "start")
        try:
            yield server
        finally:
            run("pg_ctl", "-m", "immediate", "stop")
            print(Path(folder, "log").read_text()[-1500:])


@contextmanager
def background(command: list[str]) -> Iterator[subprocess.Popen[bytes]]:
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield process
    finally:
        process.kill()
        process.wait()
