"""A server under test: loads the tables into a database of their own, and times statements there.

Statements go straight to libpq, so that the driver adds little to either server's time.
"""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

import psycopg
import workload
from psycopg import pq
from workload import Statement

# The database, and the role that schema.sql creates.
NAME = "sharddb_cliffs"
INT4, UNSPECIFIED = 23, 0
QUERY_CANCELED = b"57014"

Row = tuple[bytes | None, ...]


@dataclass
class Run:
    """One execution of a shape. After a timeout, `seconds` is a lower bound."""

    seconds: float = 0.0
    # The command tag and the rows of each statement.
    results: list[tuple[bytes | None, list[Row]]] = field(default_factory=list)
    timed_out: bool = False
    error: str | None = None

    @property
    def finished(self) -> bool:
        return not self.timed_out and self.error is None


class Session:
    """A connection to the loaded database."""

    def __init__(self, connection: psycopg.Connection, timeout: float) -> None:
        self.connection = connection
        self.timeout = f"SET statement_timeout = {max(1, round(timeout * 1000))}"
        connection.execute(self.timeout)

    def analyze(self) -> None:
        self.connection.execute("SET statement_timeout = 0")
        self.connection.execute("VACUUM ANALYZE")
        self.connection.execute(self.timeout)

    def values(self, rows: int, seed: int) -> dict[str, str]:
        result = self.connection.execute(workload.values_query(rows, seed)).pgresult
        assert result is not None
        return {text(result.fname(at)): text(result.get_value(0, at)) for at in range(result.nfields)}

    def run(self, statements: list[Statement], in_transaction: bool) -> Run:
        """Runs statements until one fails. BEGIN and ROLLBACK are not timed."""
        run = Run()
        if in_transaction:
            self.connection.execute("BEGIN")
        for statement in statements:
            if run.finished:
                self.execute(statement, run)
        if in_transaction:
            self.connection.execute("ROLLBACK")
        return run

    def execute(self, statement: Statement, run: Run) -> None:
        libpq, sql = self.connection.pgconn, statement.sql.encode()
        values = [value.encode() for value in statement.parameters or []]
        types = [INT4 if workload.is_integer(value) else UNSPECIFIED for value in statement.parameters or []]
        start = time.perf_counter()
        result = libpq.exec_(sql) if statement.parameters is None else libpq.exec_params(sql, values, types)
        run.seconds += time.perf_counter() - start
        if result.status != pq.ExecStatus.FATAL_ERROR:
            rows = [tuple(result.get_value(row, at) for at in range(result.nfields)) for row in range(result.ntuples)]
            run.results.append((result.command_status, rows if is_ordered(statement.sql) else sorted(rows, key=repr)))
        elif result.error_field(pq.DiagnosticField.SQLSTATE) == QUERY_CANCELED:
            run.timed_out = True
        else:
            run.error = text(result.error_message).partition("\n")[0]


def text(value: bytes | None) -> str:
    return (value or b"").decode()


def is_ordered(sql: str) -> bool:
    """Whether a statement promises an order: it fetches from a cursor, or has ORDER BY outside all parentheses."""
    removed = 1
    while removed:
        sql, removed = re.subn(r"\([^()]*\)", "", sql)
    return sql.startswith("FETCH") or "ORDER BY" in sql.upper()


def drop(url: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"DROP DATABASE IF EXISTS {NAME} WITH (FORCE)")
        connection.execute(f"DROP ROLE IF EXISTS {NAME}")


@contextmanager
def empty(url: str) -> Iterator[psycopg.Connection]:
    """A connection to a new database, which is dropped afterwards."""
    drop(url)
    with psycopg.connect(url, autocommit=True) as connection:
        # ShardDB compares text by bytes.
        connection.execute(f"CREATE DATABASE {NAME} TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C'")
    try:
        with psycopg.connect(url, dbname=NAME, autocommit=True, prepare_threshold=None) as connection:
            connection.execute("SET timezone = 'UTC'")
            # Compiling a misestimated plan would make PostgreSQL's time grow, and so excuse a cliff.
            connection.execute("SET jit = off")
            yield connection
    finally:
        drop(url)


@contextmanager
def loaded(url: str, rows: int, shards: int, timeout: float, is_wide: bool) -> Iterator[Session]:
    """A session on newly loaded tables without statistics, which are dropped afterwards."""
    with empty(url) as connection:
        for statement in workload.wide_schema(rows) if is_wide else []:
            connection.execute(statement)
        if shards > 1:
            connection.execute(f"SET sharddb.default_shards = {shards}")
        for statement in workload.schema(rows):
            connection.execute(statement)
        yield Session(connection, timeout)
