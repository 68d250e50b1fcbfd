"""The actors that write rows: writers of the shared tables, and a loader of tables of its own."""

from collections import ChainMap
from collections.abc import Callable, MutableMapping, Sequence
from dataclasses import dataclass, field
from datetime import date

from actor import Actor, Run
from audit import Audit
from model import EXPIRED, Finding, Key, Row, Value, is_expired
from tables import COLUMNS, EXPIRING, IDS, JOURNAL, LOADS, ROWS, SHARED, SHARED_ROWS, TABLES, WRITERS

CHECK_VIOLATION = "23514"
# From this size on a value is stored out of line.
LARGE_BYTES = 32 << 10

Rows = MutableMapping[Key, Value]


@dataclass
class Statement:
    """Its text returns the id of every row that it finds."""

    text: str
    changes: dict[Key, Value]
    returns: set[int]
    # Rows that expiry may have deleted.
    may_miss: set[Key] = field(default_factory=set)
    copied: list[tuple[object, ...]] | None = None
    # It makes a row that the CHECK constraints refuse, if there is one.
    violates: bool = False


def literal(value: object) -> str:
    return "NULL" if value is None else str(value) if isinstance(value, int) else f"'{value}'"


class Writer(Actor):
    """Changes up to `width` of its own rows in a statement, and checks which rows each statement has found."""

    def __init__(self, run: Run, number: int, width: int, rest_seconds: float) -> None:
        super().__init__(run, f"writer-{number}")
        self.number, self.width, self.rest_seconds = number, width, rest_seconds
        self.ledger = run.model.ledger(self.name, lambda key: isinstance(key[1], int) and key[1] % WRITERS == number)
        # Goes into every value that a statement writes, so that no two versions of a row are equal.
        self.stamp = 0

    def fill(self, table: str) -> None:
        self.execute_alone(self.copy(self.ledger.values, table, ROWS // WRITERS))

    def step(self) -> None:
        contested = [table for table in self.soak.contested() if table in TABLES]
        if self.chance(0.6 if contested else 0.3):
            self.session.sql(f"SET lock_timeout = {self.dice.choice([100, 300, 1000])}")
            self.execute_alone(self.statement(self.ledger.values, contested))
            return
        level = self.pick({"READ COMMITTED": 4, "REPEATABLE READ": 1, "SERIALIZABLE": 1})
        rows = ChainMap({}, self.ledger.values)
        with self.session.transaction(f"BEGIN ISOLATION LEVEL {level}; SET LOCAL lock_timeout = 500"):
            for _ in range(self.dice.randint(1, 3)):
                if self.chance(0.1):
                    self.session.sql("SAVEPOINT s")
                    self.execute(self.statement(rows))
                    self.session.sql("ROLLBACK TO s")
                else:
                    rows.update(self.execute(self.statement(rows)))
            if self.chance(0.8):
                rows.update(self.execute(self.append_to_journal()))
            if self.chance(0.005) and rows.maps[0]:
                self.outlast_a_fault(next(iter(rows.maps[0]))[0])
            if self.chance(0.1):
                self.soak.count("transactions", "rolled back")
                return
            with self.committing(self.ledger, rows.maps[0], "transactions"):
                self.session.sql("COMMIT")

    def execute_alone(self, statement: Statement) -> None:
        """Outside a transaction block, unless the statement's effect is known only from its answer."""
        if statement.may_miss:
            with self.session.transaction(), self.committing(self.ledger, self.execute(statement), "transactions"):
                self.session.sql("COMMIT")
        else:
            with self.committing(self.ledger, statement.changes, "transactions"):
                self.execute(statement)

    def execute(self, statement: Statement) -> dict[Key, Value]:
        if statement.copied is not None:
            self.session.copy(statement.text, statement.copied)
            self.soak.count("rows", "copied", len(statement.copied))
            return statement.changes
        ids = [id for (id,) in self.session.sql(statement.text, [CHECK_VIOLATION] * statement.violates)]
        expired = {key for key in statement.may_miss if key[1] not in ids}
        expected = statement.returns - {id for _, id in expired}
        if sorted(ids) != sorted(expected):
            raise Finding(
                f"{statement.text:.300} found {len(ids)} rows, not {len(expected)}: see {set(ids) ^ expected}"
            )
        self.soak.count("rows", "written", len(ids))
        self.soak.count("rows", "found expired", len(expired))
        return statement.changes | dict.fromkeys(expired)

    def statement(self, rows: Rows, among: Sequence[str] = ()) -> Statement:
        table = self.dice.choice(among or list(TABLES))
        count = self.dice.randint(1, self.width)
        present = self.present(rows, table)
        # Such a row keeps every CHECK constraint from being added, so it must not last.
        if negative := [id for id, row in present.items() if row.b < 0]:
            return self.update(rows, table, negative)
        surplus = len(present) - ROWS // WRITERS
        some = self.dice.sample(list(present), min(count, len(present)))
        choices: dict[Callable[[], Statement], float] = {
            lambda: self.update(rows, table, some): 4,
            lambda: self.replace(rows, table, some[0]): 2 * bool(some),
            lambda: self.delete(rows, table, some[: count // 3 + 1]): 3 * (surplus > 0),
            lambda: self.copy(rows, table, count // 3 + 1): 2 * (surplus <= 0),
            lambda: self.upsert(table): 2,
            self.update_shared: 2,
        }
        return self.pick(choices)()

    def ids(self, table: str) -> list[int]:
        return [id for id in range(self.number, IDS, WRITERS) if (table, id) not in self.ledger.in_doubt]

    def present(self, rows: Rows, table: str) -> dict[int, Row]:
        return {id: row for id in self.ids(table) if isinstance(row := rows.get((table, id)), Row)}

    def absent(self, rows: Rows, table: str, count: int) -> list[int]:
        ids = [id for id in self.ids(table) if rows.get((table, id)) is None]
        return self.dice.sample(ids, min(count, len(ids)))

    def version(self, id: int, at: date | None, body: str) -> Row:
        unique = self.stamp * IDS + id
        return Row((id + self.stamp) % 600, 1000 + (id * 7 + self.stamp) % 9000, unique, f"n{unique}", at, body)

    def new_row(self, table: str, id: int) -> Row:
        self.stamp += 1
        at = self.pick({None: 10, date(2999, 1, 1): 10, EXPIRED: 2 * (table in EXPIRING)})
        return self.version(id, at, f"{self.stamp:8}" * (LARGE_BYTES // 8) if self.chance(0.002) else "")

    def on_rows(self, rows: Rows, table: str, ids: list[int], text: str, changes: dict[Key, Value]) -> Statement:
        condition = f"id = {ids[0]}" if len(ids) == 1 else f"id = ANY ('{{{','.join(map(str, ids))}}}')"
        # By another column, which may have an index.
        if len(ids) == 1 and self.chance(0.2) and isinstance(row := rows[table, ids[0]], Row):
            condition = self.dice.choice([f"u = {row.u}", f"note = '{row.note}'", f"b = {row.b} AND u + 0 = {row.u}"])
        may_miss: set[Key] = {(table, id) for id in ids if is_expired(rows[table, id])}
        return Statement(f"{text} WHERE {condition} RETURNING id", changes, set(ids), may_miss)

    def update(self, rows: Rows, table: str, ids: list[int]) -> Statement:
        """It also saves expired rows, if it comes in time."""
        self.stamp += 1
        stamp, unique = self.stamp, f"{self.stamp * IDS}::bigint + id"
        values = f"a = (id + {stamp}) % 600, b = 1000 + (id * 7 + {stamp}) % 9000, u = {unique}, note = 'n' || {unique}"
        old = {id: row for id in ids if isinstance(row := rows[table, id], Row)}
        changes: dict[Key, Value] = {(table, id): self.version(id, None, row.body) for id, row in old.items()}
        return self.on_rows(rows, table, ids, f"UPDATE {table} SET {values}, at = NULL", changes)

    def replace(self, rows: Rows, table: str, id: int) -> Statement:
        """Sets every column of a row, at times also its primary key."""
        may_move = self.chance(0.3) and not is_expired(rows[table, id])
        new_id = [*self.absent(rows, table, may_move), id][0]
        row = self.new_row(table, new_id)
        row = row._replace(b=-row.b) if self.chance(0.1) else row
        text = f"UPDATE {table} SET ({COLUMNS}) = ({', '.join(map(literal, (new_id, *row)))})"
        statement = self.on_rows(rows, table, [id], text, {(table, id): None, (table, new_id): row})
        statement.returns, statement.violates = {new_id}, row.b < 0
        return statement

    def delete(self, rows: Rows, table: str, ids: list[int]) -> Statement:
        return self.on_rows(rows, table, ids, f"DELETE FROM {table}", {(table, id): None for id in ids})

    def copy(self, rows: Rows, table: str, count: int) -> Statement:
        new = {id: self.new_row(table, id) for id in self.absent(rows, table, count)}
        changes: dict[Key, Value] = {(table, id): row for id, row in new.items()}
        return Statement(f"{table} ({COLUMNS})", changes, set(), copied=[(id, *row) for id, row in new.items()])

    def upsert(self, table: str) -> Statement:
        row = self.new_row(table, id := self.dice.choice(self.ids(table)))
        assignments = ", ".join(f"{column} = excluded.{column}" for column in Row._fields)
        text = f"INSERT INTO {table} ({COLUMNS}) VALUES ({', '.join(map(literal, (id, *row)))})"
        return Statement(f"{text} ON CONFLICT (id) DO UPDATE SET {assignments} RETURNING id", {(table, id): row}, {id})

    def append_to_journal(self) -> Statement:
        self.stamp += 1
        id = self.stamp * WRITERS + self.number
        text = f"INSERT INTO {JOURNAL} VALUES ({id}, {self.stamp}) RETURNING id"
        return Statement(text, {(JOURNAL, id): self.stamp}, {id})

    def update_shared(self) -> Statement:
        self.stamp += 1
        cell = self.dice.choice(self.ids(SHARED)[:3])
        id, column = cell // WRITERS, f"by_{self.number}"
        text = f"UPDATE {SHARED} SET {column} = {self.stamp} WHERE id = {id} RETURNING id"
        if id >= SHARED_ROWS:
            return self.upsert("plain")
        return Statement(text, {(SHARED, cell): self.stamp}, {id})


class Loader(Actor):
    """Creates, fills, truncates and drops a table, by the ways that write rows straight to new storage."""

    rest_seconds = 5

    def __init__(self, run: Run) -> None:
        super().__init__(run, "loader")
        self.ledger = run.model.ledger(self.name, lambda key: key[0] == LOADS)
        self.stamp = 0

    def step(self) -> None:
        table = f"load_{len(self.ledger.in_doubt)}"
        digest = self.ledger.values.get((LOADS, table))
        try:
            if digest == (0, 0, 0):
                self.fill_empty(table)
            elif digest and self.chance(0.3):
                text, after = self.dice.choice([("DROP TABLE", None), ("TRUNCATE", (0, 0, 0))])
                with self.committing(self.ledger, {(LOADS, table): after}, "loads"):
                    self.session.sql(f"{text} {table}")
            else:
                self.reload(table, exists=digest is not None)
        finally:
            # A commit in doubt could drop a table between the list of names and the read.
            if not self.ledger.in_doubt:
                Audit(self.soak, self.session).check([LOADS])

    def rows(self, width: int) -> tuple[list[tuple[int, int, str]], Value]:
        self.stamp += 1
        rows = [(id, self.stamp * IDS + id, "x" * width) for id in self.dice.sample(range(IDS), ROWS)]
        return rows, (ROWS, sum(row[1] for row in rows), ROWS * width)

    def fill_empty(self, table: str) -> None:
        # From 4 MiB on, the rows go to new storage that replaces the table's.
        rows, digest = self.rows((4 << 20) // ROWS + 100)
        with self.committing(self.ledger, {(LOADS, table): digest}, "loads"):
            self.session.copy(table, rows)

    def reload(self, table: str, exists: bool) -> None:
        rows, digest = self.rows(10)
        with self.session.transaction():
            create = f"CREATE TABLE {table} (id int PRIMARY KEY, v bigint UNIQUE, body text)"
            self.session.sql(f"TRUNCATE {table}" if exists else create)
            self.session.copy(table, rows)
            if self.chance(0.2):
                self.outlast_a_fault(table)
            if self.chance(0.3):
                self.soak.count("loads", "rolled back")
                return
            with self.committing(self.ledger, {(LOADS, table): digest}, "loads"):
                self.session.sql("COMMIT")
