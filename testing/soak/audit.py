"""Compares one snapshot's rows with the model, and then its indexes and cached columns with those rows."""

import re
import time
from collections.abc import Collection

import tables
from actor import Run, Session
from model import Finding, Key, Row, Snapshot, Value, differences
from tables import COLUMNS, EXTRA_COLUMNS, EXTRA_VALUE, IDS, INDEXES, TABLES


def require_equal(what: str, expected: dict[Key, Value], found: dict[Key, Value]) -> None:
    if keys := [key for key in expected | found if expected.get(key) != found.get(key)]:
        raise Finding(f"{what}: {differences(keys, expected, found)}")


def require_same_rows(
    what: str, expected: Collection[tuple[object, ...]], found: Collection[tuple[object, ...]]
) -> None:
    lacking, stray = set(expected) - set(found), set(found) - set(expected)
    if lacking or stray or len(found) != len(expected):
        raise Finding(
            f"{what} gave {len(found)} rows for {len(expected)}; it lacks {lacking!s:.300}, and has {stray!s:.300}"
        )


class Audit:
    def __init__(self, run: Run, session: Session) -> None:
        self._run, self._session = run, session

    def check(self, chosen: Collection[str], interval: tuple[float, float] | None = None) -> dict[Key, Value]:
        """The rows must be those of a moment in the interval, by default that of this call."""
        began = time.monotonic()
        with self._session.transaction("BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL sharddb.columnar = off"):
            values = tables.read(self._session, chosen)
            snapshot = Snapshot(chosen, values, *(interval or (began, time.monotonic())))
            self._run.model.verify(f"{'a restore' if interval else 'a read'} of {', '.join(chosen)}", snapshot)
            if not (stored := [table for table in chosen if table in TABLES]):
                return values
            self._run.count("checks", "tables")
            objects = [name for (name,) in self._session.sql(tables.OBJECT_NAMES)]
            for table in stored:
                rows = {int(id): row for (of, id), row in values.items() if of == table and isinstance(row, Row)}
                self._check_table(table, rows, [name for name in objects if name.startswith(table)])
        return values

    def _check_table(self, table: str, rows: dict[int, Row], objects: list[str]) -> None:
        for name in objects:
            if index := re.match(f"{table}_index_([a-z]+)_", name):
                self._check_index(table, index[1], rows)
            elif name.startswith(f"{table}_check_") and (refused := [id for id, row in rows.items() if row.b <= 0]):
                raise Finding(f"{table} has rows that its constraint {name} refuses: {refused}")
        self._check_columns(table, rows, [column for column in EXTRA_COLUMNS if f"{table}_{column}" in objects])

    def _check_index(self, table: str, kind: str, rows: dict[int, Row]) -> None:
        index = INDEXES[kind]
        rows = {id: row for id, row in rows.items() if index.value(row) is not None}
        # With a limit, though above the number of rows, the planner follows the index through the whole table.
        source = f"FROM {table} WHERE {index.condition} ORDER BY {index.key} LIMIT {IDS}"
        # The first query may be answered from the entries alone, and the second one fetches each entry's row.
        query = f"SELECT id, {index.key} {source}"
        entries = self._session.sql(query)
        require_same_rows(query, [(id, index.value(row)) for id, row in rows.items()], entries)
        if entries != sorted(entries, key=lambda entry: entry[1]):
            raise Finding(f"{query} gave its rows out of order")
        fetching = f"SELECT {COLUMNS} {source}"
        require_same_rows(fetching, [(id, *row) for id, row in rows.items()], self._session.sql(fetching))
        if f"{table}_index_{kind}_" in str(self._session.sql(f"EXPLAIN {query}")):
            self._run.count("checks", "indexes")

    def _check_columns(self, table: str, rows: dict[int, Row], extra: list[str]) -> None:
        self._session.sql("SET LOCAL sharddb.columnar = on")
        # Without the large values, for which a scan would read rows.
        query = f"SELECT {', '.join([COLUMNS.removesuffix(', body'), *extra])} FROM {table}"
        expected = [(id, *row[:-1], *[EXTRA_VALUE] * len(extra)) for id, row in rows.items()]
        # This scan says whether the cache was in use already, and otherwise fills it.
        plan = self._session.sql(f"EXPLAIN (ANALYZE, VERBOSE) {query}")
        require_same_rows(f"with the columnar cache, {query}", expected, self._session.sql(query))
        if re.search(r"columnar=[1-9]", str(plan)):
            self._run.count("checks", "columnar cache")
        self._session.sql("SET LOCAL sharddb.columnar = off")
