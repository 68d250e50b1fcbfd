"""Plays a case in one database of one server, and records the outcome of each step."""

import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby
from random import Random

from connection import SUCCESS, AlternatingConnection, Answer, Connection, Parameters, Refused
from markup import literal, render
from model import (
    BEFORE_STATEMENT,
    EXTENSIONS,
    ROLES,
    SECRET,
    SEQUENCE_START,
    Case,
    Definition,
    Protocol,
    Row,
    Step,
    family,
)
from orders import LAID_OUT, Order
from psycopg import pq
from servers import eventually

RELATIONS = "SELECT relname, relkind FROM pg_class WHERE relnamespace = 'app'::regnamespace AND relkind IN ('r', 'S') ORDER BY 1"
# The state is not read after these, so that a statement can also be the first of its transaction or savepoint.
CHANGE_NOTHING = ("BEGIN", "SAVEPOINT s", "SET CONSTRAINTS ALL DEFERRED", "DECLARE", "CLOSE")


@dataclass(frozen=True)
class State:
    # Each row after the name of its table, sorted.
    rows: tuple[str, ...] = ()
    sequences: tuple[str, ...] = ()
    log_length: int = 0
    # The rows in the order in which the server has scanned them.
    scanned: tuple[str, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Outcome:
    answers: tuple[Answer, ...]
    state: State
    # What the step has appended to the log.
    log: tuple[str, ...] = ()
    # The secrets of the tables that are hidden from the step, where an error, a notice or a plan has held them.
    leaked: frozenset[str] = field(default=frozenset(), compare=False)
    error: str = field(default="", compare=False)
    # What the player has sent after an error.
    recovery: tuple[str, ...] = field(default=(), compare=False)

    @property
    def sqlstate(self) -> str:
        return self.answers[-1].sqlstate if self.answers else SUCCESS


def inserts(rows: Sequence[Row]) -> list[str]:
    statements = []
    for table, group in groupby(rows, lambda row: row.table):
        values = [dict(row.values) for row in group]
        tuples = ", ".join(f"({', '.join(map(literal, row.values()))})" for row in values)
        statements.append(f"INSERT INTO {table} ({', '.join(values[0])}){' OVERRIDING SYSTEM VALUE' * ('n' in values[0])} VALUES {tuples}")
    return statements


def with_parameters(marked: str, vary: Random | None = None) -> tuple[str, Parameters]:
    parameters: Parameters = []
    return render(marked, parameters, vary), parameters


def with_statement_triggers_first(log: tuple[str, ...]) -> tuple[str, ...]:
    """PostgreSQL does not define whether a WITH query runs before or after the BEFORE STATEMENT triggers of its reader."""
    early = sorted(entry.split(" sees ")[0] for entry in log if entry.startswith(BEFORE_STATEMENT))
    return (*early, *(entry for entry in log if not entry.startswith(BEFORE_STATEMENT)))


class Player:
    def __init__(self, url: str, is_postgresql: bool, creation: str = "", others: Sequence[str] = ()) -> None:
        """`creation` is a setting under which the tables are created. Transactions alternate between `url` and the `others`."""
        self.url, self.is_postgresql, self.creation, self.others = url, is_postgresql, creation, others
        self.connection = self.connect()
        # The definitions in the database, unless a script has changed them, and the server's errors for those that it refused.
        self.built: tuple[Definition, ...] | None = None
        self.refused: dict[Definition, Refused] = {}
        self.loaded: tuple[tuple[Row, ...], State] | None = None
        self.tables: list[str] = []
        self.sequences: list[str] = []
        self.state, self.last_entry, self.reached = State(), 0, 0
        for name in EXTENSIONS:
            self.connection.must(f"CREATE EXTENSION IF NOT EXISTS {name} SCHEMA public")

    def connect(self) -> Connection:
        return AlternatingConnection([self.url, *self.others]) if self.others else Connection(self.url)

    def reconnect(self) -> None:
        self.connection.close()
        self.connection, self.built = self.connect(), None

    def await_recovery(self) -> None:
        eventually("the recovery of a server", lambda: pq.PGconn.ping(self.url.encode()) == pq.Ping.OK)
        self.reconnect()

    def build(self, definitions: tuple[Definition, ...]) -> dict[Definition, Refused]:
        if self.built == definitions:
            return self.refused
        # PostgreSQL keeps the plans of dropped functions until the session ends, and searches them at every DDL statement.
        self.reconnect()
        must = self.connection.must
        must("DROP SCHEMA IF EXISTS app CASCADE")
        must(f"CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO {', '.join(ROLES)}")
        self.refused, self.loaded = {}, None
        if self.creation:
            must(self.creation)
        statements = [render(definition.sql) for definition in definitions]
        # One transaction is faster. Only if it fails is each definition tried alone.
        if self.connection.simple("; ".join(statements))[-1].sqlstate != SUCCESS:
            for definition, sql in zip(definitions, statements, strict=True):
                try:
                    must(sql)
                except Refused as error:
                    self.refused[definition] = error
        if self.is_postgresql:
            must("CALL index_in_order()")
        self.built = definitions
        self.find_relations()
        return self.refused

    def find_relations(self) -> None:
        found = self.connection.must(RELATIONS)
        self.tables = [str(name) for name, kind in found if kind == "r"]
        self.sequences = [str(name) for name, kind in found if kind == "S" and name != "log_n_seq"]

    def restart_sequences(self) -> list[str]:
        calls = ", ".join(f"setval('{name}', {SEQUENCE_START}, false)" for name in self.sequences)
        return [f"SELECT {calls}"] if calls else []

    def load(self, rows: tuple[Row, ...]) -> Outcome:
        # A replay on PostgreSQL must begin with the same heap. Otherwise only what the last script has changed is loaded again.
        known = self.loaded[1] if self.loaded and self.loaded[0] == rows and not self.is_postgresql else None
        changed = {family(name) for name in self.tables}
        if known:
            before, now = Counter(known.rows), Counter(self.state.rows)
            changed = {family(row) for row in (before - now) + (now - before)} | ({family("log")} if self.state.log_length else set())
        statements = [f"DELETE FROM ONLY {table}" for table in self.tables if family(table) in changed]
        statements += inserts([row for row in rows if family(row.table) in changed])
        statements += [] if known and known.sequences == self.state.sequences else self.restart_sequences()
        self.loaded = None
        if statements:
            self.connection.must("; ".join(["SET LOCAL session_replication_role = replica", *statements]))
        if known:
            self.state, self.last_entry = known, 0
        else:
            self.read_state()
        self.loaded = rows, self.state
        return Outcome((), self.state)

    def read_state(self) -> tuple[str, ...]:
        """Returns the new entries of the log."""
        parts = [f"SELECT 0::bigint, '{name}' || x::text FROM ONLY {name} x" for name in self.tables if name != "log"]
        parts += [f"SELECT -1::bigint, '{name} ' || (last_value + is_called::int)::text FROM {name}" for name in self.sequences]
        parts += ["SELECT n, entry FROM log"] * ("log" in self.tables)
        found = [(int(n or 0), text or "") for n, text in self.connection.must_prepared(" UNION ALL ".join(parts) or "SELECT 0, ''")]
        rows, log = tuple(text for n, text in found if n == 0), sorted(entry for entry in found if entry[0] > 0)
        self.state = State(tuple(sorted(rows)), tuple(sorted(text for n, text in found if n < 0)), len(log), rows)
        entries = tuple(text for n, text in log if n > self.last_entry)
        self.last_entry = log[-1][0] if log else 0
        return entries

    def play(
        self, case: Case, settings: str = "", orders: Mapping[int, Order] = {}, goes_on: Callable[[int, Outcome], bool] | None = None
    ) -> list[Outcome]:
        """The outcomes of loading the rows, and of the steps, which are thus numbered from 1. An order is imposed before its step."""
        self.reached = 0
        if refused := self.build(case.definitions):
            raise next(iter(refused.values()))
        outcomes = [self.load(case.rows)]
        connection, has_ddl, relations = self.connection, False, (self.tables, self.sequences)
        try:
            if settings:
                connection.must(settings)
            for number, step in enumerate(case.steps, 1):
                self.reached = number
                if number in orders:
                    connection.must(orders[number].preparation())
                has_ddl |= step.is_ddl
                outcomes.append(self.step(step, orders.get(number), has_ddl))
                if has_ddl and connection.is_idle and step.kind != "ROLLBACK":
                    self.built = None
                if goes_on and not goes_on(number, outcomes[-1]):
                    break
        except Refused:
            self.reconnect()
            raise
        self.tables, self.sequences = relations
        if not connection.is_idle:
            connection.must("ROLLBACK")
            self.loaded = None
        if settings or orders:
            connection.must("RESET ALL")
        return outcomes

    def step(self, step: Step, order: Order | None, has_ddl: bool) -> Outcome:
        connection = self.connection
        if step.role:
            connection.must(f"SET ROLE {step.role}")
        connection.notices.clear()
        connection.error = ""
        answers = [answer for answer in self.send(step, order) if answer.rows != LAID_OUT]
        error, said = connection.error, [connection.error, *connection.notices]
        if step.kind == "EXPLAIN":
            said.append(str(answers[0].rows))
            answers = [answers[0]._replace(rows=())]
        leaked = frozenset(re.findall(rf"{SECRET}(t\d)", "\n".join(said))) & step.hidden if step.role else frozenset()
        recovery = self.leave_failed_transaction() if error and not connection.is_idle else []
        if step.role:
            connection.must("RESET ROLE")
        if has_ddl and (error or step.is_ddl or step.kind.startswith(("ROLLBACK", "COMMIT"))):
            self.find_relations()
            # Otherwise PostgreSQL's functions fail on a changed type or not, depending on what the session has run before.
            if self.is_postgresql:
                connection.must("DISCARD PLANS")
        # How many numbers a failed statement has drawn is not compared.
        for sql in self.restart_sequences() if error else []:
            connection.must(sql)
            recovery.append(sql)
        log = () if step.kind in CHANGE_NOTHING else self.read_state()
        if step.has_with:
            log = with_statement_triggers_first(log)
        if not step.is_ordered:
            answers = [answer._replace(rows=tuple(sorted(answer.rows, key=str))) for answer in answers]
        return Outcome(tuple(answers), self.state, log, leaked, error, tuple(recovery))

    def send(self, step: Step, order: Order | None) -> list[Answer]:
        vary = Random(order.seed) if order and order.seed else None
        statements = list(step.statements)
        if order and not step.is_ddl:
            for place in range(len(statements) - 1, 0, -1):
                statements.insert(place, f"SELECT {replace(order, insists=False).call()}")
        if step.protocol is Protocol.PIPELINE:
            return self.connection.pipeline([with_parameters(sql, vary) for sql in statements])
        if step.protocol is Protocol.EXTENDED:
            return self.connection.extended(*with_parameters(statements[0], vary))
        between = f"PERFORM {replace(order, insists=False).call()}; " if order else ""
        return self.connection.simple("; ".join(render(sql, None, vary, between) for sql in statements), render(step.copy_data))

    def leave_failed_transaction(self) -> list[str]:
        if self.connection.simple("ROLLBACK TO s")[-1].sqlstate == SUCCESS:
            return ["ROLLBACK TO s"]
        self.connection.must("ROLLBACK")
        self.connection.must("BEGIN")
        return ["ROLLBACK", "BEGIN"]
