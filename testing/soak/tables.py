"""The tables of the workload, and how their contents are read into the model's keys and values."""

from collections.abc import Callable, Collection
from typing import NamedTuple

from actor import Session
from model import Key, Row, Value

# The writer of a row is its id modulo this.
WRITERS = 5
# More than the 2,048 from which an index or a load is written straight to storage.
ROWS = 2600
# Twice as many ids as rows, so that deleted keys are soon used again.
IDS = 2 * ROWS
TABLES = {
    "plain": "",
    "ranged": "WITH (shards = 2, shard_by = 'range', ttl = '1 day', ttl_column = at)",
    "hashed": "WITH (shards = 2, ttl = '1 day', ttl_column = at)",
}
EXPIRING = [table for table, options in TABLES.items() if "ttl" in options]
DEFINITION = "(id int PRIMARY KEY, a int, b int, u bigint, note text, at date, body text)"
COLUMNS = "id, a, b, u, note, at, body"

# All writers update the same rows here, each its own column. In the model, each cell is a key.
SHARED, SHARED_ROWS = "shared", 50
SHARED_DEFINITION = f"(id int PRIMARY KEY, {', '.join(f'by_{writer} int' for writer in range(WRITERS))})"

# Most transactions add a row here. Nothing overwrites it, so a loss is never hidden by a later change.
JOURNAL, JOURNAL_DEFINITION = "journal", "(id int PRIMARY KEY, stamp int)"
PUBLISHED = [*TABLES, SHARED, JOURNAL]

# Columns that DDL adds and drops. A subscriber has them all from the start.
MIGRATORS = 2
EXTRA_COLUMNS = [f"extra_{number}_{migrator}" for number in range(3) for migrator in range(MIGRATORS)]
EXTRA_VALUE = 7

# Tables of the model only: the names of indexes, constraints and added columns; and a digest of each table that is loaded whole.
OBJECTS, LOADS = "objects", "loads"
OBJECT_NAMES = """
    SELECT relname::text FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indisvalid AND relname ~ '_index_.*[0-9]$'
    UNION ALL SELECT conname::text FROM pg_constraint WHERE conname ~ '_check_[0-9]'
    UNION ALL SELECT relname || '_' || attname FROM pg_attribute JOIN pg_class ON oid = attrelid WHERE attname ~ '^extra_[0-9]'"""


class Index(NamedTuple):
    definition: str
    # Its first key in SQL, and the same for the model, where None stands for a row that has no entry.
    key: str
    value: Callable[[Row], int | str | None]
    may_be_unique: bool = False
    condition: str = "true"


INDEXES = {
    "a": Index("(a)", "a", lambda row: row.a),
    "b": Index("(b DESC, a)", "b", lambda row: row.b),
    "u": Index("(u)", "u", lambda row: row.u, may_be_unique=True),
    "note": Index("(note)", "note", lambda row: row.note, may_be_unique=True),
    "sum": Index("((u + 1))", "u + 1", lambda row: row.u + 1, may_be_unique=True),
    "part": Index(
        "((b + 1)) WHERE a % 9 > 0", "b + 1", lambda row: row.b + 1 if row.a % 9 else None, condition="a % 9 > 0"
    ),
}


def read(session: Session, tables: Collection[str]) -> dict[Key, Value]:
    """The keys and values of some tables of the model."""
    values: dict[Key, Value] = {}
    for table in tables:
        for key, value in _entries(session, table):
            # A key that came twice must not pass for one that came once.
            values[(table, key) if (table, key) not in values else (table, f"{key} again")] = value
    return values


def _entries(session: Session, table: str) -> list[tuple[int | str, Value]]:
    if table == OBJECTS:
        return [(name, 1) for (name,) in session.sql(OBJECT_NAMES)]
    if table == LOADS:
        digest = "SELECT count(*), coalesce(sum(v), 0), coalesce(sum(length(body)), 0) FROM {}"
        names = session.sql("SELECT tablename FROM pg_tables WHERE tablename ~ '^load_'")
        return [(name, tuple(map(int, session.sql(digest.format(name))[0]))) for (name,) in names]
    if table == JOURNAL:
        return session.sql(f"SELECT id, stamp FROM {JOURNAL}")
    if table == SHARED:
        rows = session.sql(f"SELECT * FROM {SHARED}")
        return [
            (row[0] * WRITERS + writer, cell) for row in rows for writer, cell in enumerate(row[1:]) if cell is not None
        ]
    return [(row[0], Row(*row[1:])) for row in session.sql(f"SELECT {COLUMNS} FROM {table}")]
