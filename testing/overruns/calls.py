"""Calls every function, operator, aggregate and cast with large and awkward arguments, under a timeout on a node of 1 GB.

A call overruns if the node computes for a second beyond the timeout, or has more than 1.25 GB. The time is the node's processor
time, which other programs on the machine do not change.
"""

import argparse
import itertools
import math
import os
import random
import re
import select
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import psycopg
from arguments import KEYWORDS, POLYMORPHIC, Argument, arguments
from servers import Node

TIMEOUT_SECONDS, OVERRUN_SECONDS, MEGABYTES_MAX = 0.3, 1.0, 1280
# Of the combinations in which several arguments are awkward at once.
COMBINATIONS_MAX = 100
# Arguments of this length and more are stored, so that making them takes nothing from the time of a call.
STORED_LENGTH = 18
# Nobody can call functions with these, or only with a text that a cast is called with, too.
UNCALLABLE = {"internal", "cstring", "cstring[]", "pg_ddl_command", "pg_node_tree", "unknown", "anyenum", "void"}
UNCALLABLE |= {"pg_dependencies", "pg_mcv_list", "pg_ndistinct", "refcursor", "trigger"}
# They end the session that calls them.
SKIPPED = {"pg_terminate_backend"}

FUNCTIONS = """
    SELECT p.proname, p.prokind, p.proretset, o.oprname, p.provariadic <> 0,
        ARRAY(SELECT format_type(t, NULL) FROM unnest(p.proargtypes::oid[]) WITH ORDINALITY u(t, n) ORDER BY n)
    FROM pg_proc p LEFT JOIN pg_operator o ON o.oprcode::oid = p.oid WHERE p.pronargs > 0 ORDER BY 1, 6, 4"""
CASTS = """
    SELECT format_type(castsource, NULL), format_type(casttarget, NULL) FROM pg_cast
    UNION SELECT * FROM (SELECT format_type(oid, NULL) FROM pg_type WHERE typtype IN ('b', 'r', 'm') AND (typelem = 0 OR oid IN (1007, 1009))) t(name),
        LATERAL (VALUES ('text')) s ORDER BY 1, 2"""


@dataclass(frozen=True)
class Routine:
    name: str
    types: tuple[str, ...]
    # A query with a placeholder for each argument.
    query: str

    def __str__(self) -> str:
        return f"{self.name}({', '.join(self.types)})"


def query_of(name: str, kind: str, is_set: bool, operator: str | None, is_variadic: bool, types: tuple[str, ...]) -> str:
    if operator:
        return f"SELECT pg_column_size({'{} ' * (len(types) - 1)}{operator} {{}})"
    places = ["{}"] * len(types)
    if is_variadic and types[-1].endswith("[]"):
        places[-1] = "VARIADIC {}"
    call = f'"{name}"({", ".join(places)})'
    if kind in "aw":
        return f"SELECT count(v::text) FROM (SELECT {call}{' OVER ()' * (kind == 'w')} FROM generate_series(1, 3000)) t(v)"
    return f"SELECT count(*) FROM (SELECT {call}) t" if is_set else f"SELECT pg_column_size({call})"


def routines(node: Node) -> Iterator[Routine]:
    for name, kind, is_set, operator, is_variadic, declared in node.sql(FUNCTIONS):
        actual = {name: types for names, types in POLYMORPHIC.items() for name in names}
        for types in sorted({tuple(actual.get(name, (name, name))[at] for name in declared) for at in (0, 1)}):
            if name not in SKIPPED and not UNCALLABLE.intersection(types):
                yield Routine(name, types, query_of(name, kind, is_set, operator, is_variadic, types))
    pairs = node.sql(CASTS)
    for source, target in sorted({*pairs, *((target, source) for source, target in pairs if target == "text")}):
        if not UNCALLABLE.intersection((source, target)):
            yield Routine(f"cast to {target}", (source,), f"SELECT pg_column_size({{}}::{target})")


def combinations(routine: Routine) -> list[tuple[Argument, ...]]:
    """Each argument with harmless others, all huge ones together, and a sample of the rest."""
    words = [word for names, words in KEYWORDS.items() if re.fullmatch(names, routine.name) for word in words]
    keywords = [Argument(f"'{word}'", "text") for word in words]
    choices = [arguments(name) + keywords * (name == "text") for name in routine.types]
    harmless = [tuple(choice[0] for choice in choices)]
    harmless += [(*harmless[0][:at], word, *harmless[0][at + 1 :]) for at, choice in enumerate(choices) for word in keywords if word in choice]
    chosen = [(*others[:at], one, *others[at + 1 :]) for others in harmless for at, choice in enumerate(choices) for one in choice]
    chosen.append(tuple(next((one for one in choice if one.is_huge), choice[0]) for choice in choices))
    usual = [[one for one in choice if not one.is_huge] for choice in choices]
    chooser = random.Random(str(routine))
    if math.prod(map(len, usual)) <= COMBINATIONS_MAX:
        chosen += itertools.product(*usual)
    else:
        chosen += [tuple(map(chooser.choice, usual)) for _ in range(COMBINATIONS_MAX)]
    return list(dict.fromkeys(chosen))


class Subject:
    """The node, which is started again after a call that had to be ended by force."""

    def __init__(self, folder: Path) -> None:
        self.node = Node(folder, more=["--memory", "1GB"], cache_mb=None)
        self.stored: dict[Argument, str] = {}
        for (name,) in self.node.sql("SELECT name FROM pg_available_extensions"):
            self.node.sql(f'CREATE EXTENSION IF NOT EXISTS "{name}" CASCADE')
        self.node.sql(f"CREATE ROLE caller LOGIN; ALTER ROLE caller SET statement_timeout = '{TIMEOUT_SECONDS}s'")
        self.session = self.node.connect(user="caller")

    def expression(self, argument: Argument) -> str:
        value = f"({argument.sql})::{argument.type}" if argument.type != "record" else argument.sql
        if len(argument.sql) < STORED_LENGTH or argument.type == "record":
            return value
        if argument not in self.stored:
            table = f"argument_{len(self.stored)}"
            self.node.sql(f"CREATE TABLE {table} AS SELECT {value} AS v; GRANT SELECT ON {table} TO caller")
            self.stored[argument] = f"(SELECT v FROM {table})"
        return self.stored[argument]

    def seconds(self) -> float:
        fields = Path(f"/proc/{self.node.process.pid}/stat").read_text().rsplit(") ", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def megabytes(self) -> int:
        found = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.node.process.pid}/status").read_text())
        return int(found[1]) >> 10 if found else 0

    def is_computing(self) -> bool:
        """Whether a thread runs that outlives the statement. Those of the storage have names of their own."""
        for thread in Path(f"/proc/{self.node.process.pid}/task").iterdir():
            try:
                if re.search(r"\(sharddb(-query)?\) R", (thread / "stat").read_text()):
                    return True
            except (FileNotFoundError, ProcessLookupError):
                continue
        return False

    def call(self, query: str) -> tuple[str, str | None]:
        """The SQLSTATE, and how it has overrun."""
        Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5")
        connection, before, state = self.session.pgconn, self.seconds(), None
        connection.send_query(query.encode())
        while True:
            try:
                select.select([connection.socket], [], [], 0.01)
                if state is None:
                    connection.consume_input()
                    state = self.result()
            except psycopg.OperationalError:
                return "", self.restarted(f"the connection was lost {re.findall('panicked at .*', self.node.log.read_text())}")
            if self.megabytes() > MEGABYTES_MAX:
                return "", self.restarted(f"over {MEGABYTES_MAX} MB")
            if self.seconds() - before > TIMEOUT_SECONDS + OVERRUN_SECONDS:
                return "", self.restarted(f"over {OVERRUN_SECONDS} s beyond the timeout")
            if state is not None and (state != "57014" or not self.is_computing()):
                return state, None

    def result(self) -> str | None:
        connection, state = self.session.pgconn, "00000"
        if connection.is_busy():
            return None
        while result := connection.get_result():
            if result.error_field(psycopg.pq.DiagnosticField.SEVERITY) == b"FATAL":
                raise psycopg.OperationalError
            state = (result.error_field(psycopg.pq.DiagnosticField.SQLSTATE) or b"00000").decode()
        return state

    def restarted(self, why: str) -> str:
        self.node.kill()
        self.node.start()
        self.session = self.node.connect(user="caller")
        return why


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", help="only routines in whose name and types this is found")
    parser.add_argument("--every", type=int, default=1, help="only every so-manieth routine")
    parser.add_argument("--first", type=int, default=0, help="beginning with this one")
    options = parser.parse_args()
    states: Counter[str] = Counter()
    failed = 0
    with tempfile.TemporaryDirectory() as folder:
        subject = Subject(Path(folder, "node"))
        try:
            chosen = [one for one in routines(subject.node) if re.search(options.only, str(one))][options.first :: options.every]
            unknown = sorted({name for routine in chosen for name in routine.types if not arguments(name)})
            for routine in (one for one in chosen if all(map(arguments, one.types))):
                for combination in combinations(routine):
                    state, overrun = subject.call(routine.query.format(*map(subject.expression, combination)))
                    states[state] += 1
                    if overrun:
                        failed += 1
                        print(f"{routine}: {overrun} with {'; '.join(one.sql[-70:] for one in combination)}", flush=True)
                        break
        finally:
            subject.node.kill()
    print(f"{states.total()} calls: {states['00000']} answered, {states['57014']} timed out, {states['53200']} had no memory")
    if unknown:
        print(f"arguments.py lacks the types {', '.join(unknown)}")
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return int(failed > 0 or bool(unknown) or not chosen)


if __name__ == "__main__":
    sys.exit(main())
