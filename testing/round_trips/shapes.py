"""Everyday statements, each with the serial round trips that it may take at a node that holds no shard.

test_budgets.py asserts the budgets, and bench/round_trips confirms the counts behind delayed links.
"""

import itertools
import select
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import psycopg
from servers import Server

ROWS = 3000
SCHEMA = f"""
CREATE TABLE accounts (id int PRIMARY KEY, email text UNIQUE, balance int NOT NULL DEFAULT 0);
CREATE TABLE counters (id int PRIMARY KEY, n int NOT NULL DEFAULT 0);
CREATE TABLE orders (id int PRIMARY KEY, account int NOT NULL REFERENCES accounts, total int);
CREATE TABLE members (id serial PRIMARY KEY, name text UNIQUE, account int REFERENCES accounts);
CREATE TABLE log (line text);
CREATE TABLE parents (id int PRIMARY KEY);
CREATE TABLE children (id int PRIMARY KEY, parent int NOT NULL REFERENCES parents ON DELETE CASCADE);
CREATE INDEX ON children (parent);
CREATE TABLE jobs (id int PRIMARY KEY, taken bool NOT NULL DEFAULT false);
CREATE INDEX ON jobs (id) WHERE NOT taken;
CREATE TABLE queue (id int PRIMARY KEY);
CREATE TABLE audited (id int PRIMARY KEY, n int NOT NULL DEFAULT 0);
CREATE TABLE audit (id bigserial PRIMARY KEY, audited int, n int);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO audit (audited, n) VALUES (NEW.id, NEW.n); RETURN NULL; END $$;
CREATE TRIGGER note AFTER UPDATE ON audited FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO accounts SELECT i, 'a' || i FROM generate_series(1, {ROWS}) i;
INSERT INTO counters SELECT i FROM generate_series(1, {ROWS}) i;
INSERT INTO audited SELECT i FROM generate_series(1, {ROWS}) i;
INSERT INTO jobs SELECT i FROM generate_series(1, {ROWS}) i;
INSERT INTO queue SELECT i FROM generate_series(1, {ROWS}) i;
INSERT INTO orders SELECT i, i, i FROM generate_series(1, {ROWS}) i;
"""


@dataclass(frozen=True)
class Shape:
    """In its SQL, `{first}` to `{last}` are new keys, as many as `{rows}`. Each statement is sent by itself."""

    name: str
    budget: int
    statements: tuple[str, ...]
    # Runs before, and is not counted.
    setup: str = ""
    # Its one statement is sent for each of the new keys, in a pipeline.
    is_pipeline: bool = False

    @property
    def has_rows(self) -> bool:
        return self.is_pipeline or any("{rows}" in sql or "{last}" in sql for sql in self.statements)


def shape(name: str, budget: int, *statements: str, setup: str = "", is_pipeline: bool = False) -> Shape:
    return Shape(name, budget, statements, setup, is_pipeline)


SOME = "generate_series(1, {rows}) i"
NEW = "generate_series({first}, {last}) i"
ADD = "UPDATE counters SET n = n + 1 WHERE id"
# The last statement waits until the locks of that commit are gone.
FAMILIES = f"""BEGIN; INSERT INTO parents SELECT i FROM {NEW};
    INSERT INTO children SELECT 3 * i + k, i FROM {NEW}, generate_series(0, 2) k; COMMIT;
    SELECT FROM parents p JOIN children c ON c.parent = p.id WHERE p.id >= {{first}} FOR UPDATE"""

SHAPES = [
    shape("a row by key", 1, "SELECT * FROM accounts WHERE id = 7"),
    shape("a row by a unique column", 3, "SELECT * FROM accounts WHERE email = 'a2007'"),
    shape(
        "a page of 20 with a join",
        4,
        "SELECT o.id, a.email FROM orders o JOIN accounts a ON a.id = o.account WHERE o.id > 100 ORDER BY o.id LIMIT 20",
    ),
    shape("INSERT by key", 3, "INSERT INTO counters VALUES ({first})"),
    shape("UPDATE by key", 3, f"{ADD} = 7"),
    shape("upsert by key", 3, "INSERT INTO counters VALUES (7) ON CONFLICT (id) DO UPDATE SET n = counters.n + 1"),
    shape("INSERT without a key", 3, "INSERT INTO log VALUES ('line')"),
    shape("INSERT with serial, unique and foreign keys", 4, "INSERT INTO members (name, account) VALUES ('m{first}', 7)"),
    shape("a block that updates two rows", 4, "BEGIN", f"{ADD} = 7", f"{ADD} = 8", "COMMIT"),
    shape(
        "SERIALIZABLE: read one row, update another",
        5,
        "BEGIN ISOLATION LEVEL SERIALIZABLE",
        "SELECT n FROM counters WHERE id = 7",
        f"{ADD} = 8",
        "COMMIT",
    ),
    shape("UPDATE of many rows", 5, f"{ADD} <= {{rows}}"),
    shape("FOR UPDATE of many rows", 5, "SELECT * FROM counters WHERE id <= {rows} FOR UPDATE"),
    shape(
        "MERGE",
        6,
        f"""MERGE INTO counters c USING (SELECT CASE i % 2 WHEN 0 THEN i ELSE {{first}} + i END FROM {SOME}) s (id) ON c.id = s.id
        WHEN MATCHED THEN UPDATE SET n = c.n + 1 WHEN NOT MATCHED THEN INSERT VALUES (s.id)""",
    ),
    shape("INSERT with a foreign key", 5, f"INSERT INTO orders SELECT i, i - {{first}} + 1, 0 FROM {NEW}"),
    shape("upserts by key", 5, f"INSERT INTO counters SELECT i FROM {SOME} ON CONFLICT (id) DO UPDATE SET n = counters.n + 1"),
    shape(
        "upserts by a unique column",
        6,
        f"""INSERT INTO accounts SELECT {{first}} + i, 'a' || 1000 + i FROM {SOME}
        ON CONFLICT (email) DO UPDATE SET balance = accounts.balance + 1""",
    ),
    shape("UPDATE of a unique column", 7, "UPDATE accounts SET email = {first} || '.' || id WHERE id <= {rows}"),
    shape("UPDATE with an audit trigger", 8, "UPDATE audited SET n = n + 1 WHERE id <= {rows}"),
    shape("a pipeline of INSERTs", 6, "INSERT INTO orders VALUES (%s, 7, 0)", is_pipeline=True),
    shape("a pipeline of UPDATEs", 6, f"{ADD} = $1::int % {ROWS} + 1", is_pipeline=True),
    shape("a pipeline of UPDATEs with keys in their texts", 6, f"{ADD} = {{key}} % {ROWS} + 1", is_pipeline=True),
    shape(
        "a PL/pgSQL loop of INSERTs",
        6,
        "DO $$ BEGIN FOR i IN {first}..{last} LOOP INSERT INTO orders VALUES (i, 7, 0); END LOOP; END $$",
    ),
    shape("DELETE of one parent, with cascade", 7, "DELETE FROM parents WHERE id = {first}", setup=FAMILIES),
    shape("DELETE of parents, with cascade", 9, "DELETE FROM parents WHERE id BETWEEN {first} AND {last}", setup=FAMILIES),
    shape(
        "SKIP LOCKED: deleting a job",
        5,
        "DELETE FROM queue WHERE id = (SELECT id FROM queue ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
    ),
    shape(
        "SKIP LOCKED: marking a job, found by an index",
        5,
        """UPDATE jobs SET taken = true
        WHERE id = (SELECT id FROM jobs WHERE NOT taken ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id""",
    ),
    shape(
        "a temporary table",
        5,
        "CREATE TEMPORARY TABLE scratch (id int PRIMARY KEY)",
        "INSERT INTO scratch SELECT generate_series(1, 50)",
        "SELECT count(*) FROM scratch",
        "DROP TABLE scratch",
    ),
    shape("ADD COLUMN", 14, "ALTER TABLE counters ADD COLUMN more{first} int"),
    # Last: its new shards make the balancer move leaders, and a request to a former leader is sent again.
    shape("CREATE TABLE", 8, "CREATE TABLE t{first} (id serial PRIMARY KEY, name text UNIQUE)"),
]

_firsts = itertools.count(10 * ROWS, ROWS)


@contextmanager
def loaded(server: Server, shards: int) -> Iterator[psycopg.Connection]:
    """A session on a database of its own."""
    server.sql(f"CREATE DATABASE shards_{shards}")
    with psycopg.connect(server.url(f"shards_{shards}"), autocommit=True, prepare_threshold=None) as connection:
        if shards > 1:
            connection.execute(f"SET sharddb.default_shards = {shards}".encode())
        connection.execute(SCHEMA.encode())
        connection.execute("ANALYZE")
        yield connection


def counted(connection: psycopg.Connection, work: Callable[[], object]) -> tuple[int, float]:
    """The round trips and the seconds that some work takes."""

    def count() -> int:
        return int(connection.execute("SELECT sharddb_round_trips()").fetchall()[0][0])

    before, began = count(), time.perf_counter()
    work()
    seconds = time.perf_counter() - began
    return count() - before, seconds


def send_at_once(connection: psycopg.Connection, sql: str, keys: range) -> None:
    """A pipeline in one write, as a JDBC batch is. `executemany` sends each run by itself, and the server keeps up with that."""
    raw = connection.pgconn
    raw.enter_pipeline_mode()
    for key in keys:
        raw.send_query_params(sql.format(key=key).encode(), [str(key).encode()] * ("$1" in sql))
    raw.pipeline_sync()
    while True:
        # A wait inside of libpq would stop the other threads, which may be carrying the links.
        while (is_sending := raw.flush()) or raw.is_busy():
            select.select([raw.socket], [raw.socket] * is_sending, [])
            raw.consume_input()
        result = raw.get_result()
        if result is not None and result.status == psycopg.pq.ExecStatus.PIPELINE_SYNC:
            break
        assert result is None or result.command_tuples == 1, result.error_message
    raw.exit_pipeline_mode()


def run(connection: psycopg.Connection, shape: Shape, rows: int) -> tuple[int, float]:
    first = next(_firsts)
    keys = {"first": first, "last": first + rows - 1, "rows": rows}

    def work() -> None:
        if shape.is_pipeline and "%s" not in shape.statements[0]:
            send_at_once(connection, shape.statements[0], range(first, first + rows))
            return
        if shape.is_pipeline:
            connection.cursor().executemany(shape.statements[0].encode(), [[first + at] for at in range(rows)])
            return
        for sql in shape.statements:
            connection.execute(sql.format(**keys).encode())

    if shape.setup:
        connection.execute(shape.setup.format(**keys).encode())
    return counted(connection, work)
