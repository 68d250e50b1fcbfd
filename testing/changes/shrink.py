"""Makes a case smaller for as long as it shows the same difference, and writes it as a script for psql."""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import TypeVar

from connection import SUCCESS
from judge import Difference
from markup import render, simplifications
from model import EXTENSIONS, ROLES, Case, Definition, Protocol, Step, family
from player import Outcome, Player, inserts, with_parameters

T = TypeVar("T")
# A round that removes nothing ends the shrinking. A fourth hardly ever removes more.
ROUNDS_MAX = 3
COLUMNS = (
    "SELECT relname, attname FROM pg_class c JOIN pg_attribute ON attrelid = c.oid "
    "WHERE relnamespace = 'app'::regnamespace AND relkind IN ('r', 'p') AND attnum > 0"
)


def instead(items: tuple[T, ...], place: int, *others: T) -> tuple[T, ...]:
    return (*items[:place], *others, *items[place + 1 :])


def simpler_steps(step: Step) -> Iterator[Step]:
    yield from step.parts
    for place in range(len(step.statements)) if len(step.statements) > 1 else []:
        yield replace(step, statements=instead(step.statements, place))
    if step.protocol is not Protocol.SIMPLE:
        yield replace(step, protocol=Protocol.SIMPLE)
    if step.role:
        yield replace(step, role="")
    for place, sql in enumerate(step.statements):
        yield from (replace(step, statements=instead(step.statements, place, text), parts=()) for text in simplifications(sql))
    yield from (replace(step, copy_data=data) for data in simplifications(step.copy_data))


def simpler_definitions(definition: Definition) -> Iterator[Definition]:
    return (replace(definition, sql=sql) for sql in simplifications(definition.sql))


class Shrinker:
    def __init__(self, postgresql: Player, case: Case, differs: Callable[[Case], object]) -> None:
        self.postgresql, self.case, self.differs = postgresql, case, differs
        self.tried: set[Case] = set()

    def shrink(self) -> Case:
        """The script and the rows come first, since another schema has to be created for each try."""
        for _ in range(ROUNDS_MAX):
            before = self.case
            self.remove("steps")
            self.simplify("steps", simpler_steps)
            self.remove_tables()
            self.remove_unnamed()
            self.remove("definitions")
            self.remove("rows")
            self.simplify("definitions", simpler_definitions)
            self.remove_unnamed()
            if self.case == before:
                break
        return self.case

    def remove_tables(self) -> None:
        """Each with everything that names it."""
        for name in sorted({family(row.table) for row in self.case.rows}, reverse=True):
            if not any(name in sql for step in self.case.steps for sql in step.statements):
                self.attempt(replace(self.case, definitions=tuple(kept for kept in self.case.definitions if name not in kept.sql)))

    def remove_unnamed(self) -> None:
        """All the functions, views and domains that nothing uses, in one try."""
        used = render(" ".join(sql for step in self.case.steps for sql in step.statements))
        kept: list[Definition] = []
        for definition in reversed(self.case.definitions):
            sql = render(definition.sql)
            named = re.match(r"CREATE (?:FUNCTION|PROCEDURE|VIEW|DOMAIN|SEQUENCE) (\w+)", sql)
            if not named or named[1] in used:
                kept.insert(0, definition)
                used += sql
        self.attempt(replace(self.case, definitions=tuple(kept)))

    def remove(self, part: str) -> None:
        for size in (3, 1) if len(getattr(self.case, part)) > 12 else (1,):
            end = len(getattr(self.case, part))
            while end > 0:
                items, start = getattr(self.case, part), max(0, end - size)
                self.attempt(replace(self.case, **{part: items[:start] + items[end:]}))
                end = min(start, len(getattr(self.case, part)))

    def simplify(self, part: str, simpler: Callable[[T], Iterator[T]]) -> None:
        place = tried = 0
        while place < len(items := getattr(self.case, part)):
            candidates = list(simpler(items[place]))
            if tried >= len(candidates):
                place, tried = place + 1, 0
            elif not self.attempt(replace(self.case, **{part: instead(items, place, candidates[tried])})):
                tried += 1

    def attempt(self, candidate: Case) -> bool:
        if candidate == self.case or candidate in self.tried:
            return False
        self.tried.add(candidate)
        valid = self.made_valid(candidate)
        if not valid or not self.differs(valid):
            return False
        self.case = valid
        return True

    def made_valid(self, case: Case) -> Case | None:
        """Without the definitions and values that need something which is gone. None if the rows violate a constraint."""
        postgresql = self.postgresql
        if not case.definitions:
            return None
        refused = postgresql.build(case.definitions)
        definitions = tuple(definition for definition in case.definitions if definition not in refused)
        postgresql.built, postgresql.refused = definitions, {}
        columns = set(postgresql.connection.must(COLUMNS))
        rows = [replace(row, values=tuple(value for value in row.values if (row.table, value[0]) in columns)) for row in case.rows]
        case = Case(definitions, tuple(row for row in rows if row.values), case.steps)
        checks = [*inserts(case.rows), *(definition.orphans for definition in definitions if definition.orphans)]
        emptying = [f"DELETE FROM ONLY {table}" for table in postgresql.tables]
        answers = postgresql.connection.simple("; ".join(["BEGIN", "SET LOCAL session_replication_role = replica", *emptying, *checks]))
        postgresql.connection.must("ROLLBACK")
        return case if all(answer.sqlstate == SUCCESS and not answer.rows for answer in answers) else None


def bound(marked: str) -> str:
    """With its parameters in \\bind. That cannot pass NULL, which is written into the text."""
    sql, parameters = with_parameters(marked)
    places = [place for place, value in enumerate(parameters, 1) if value is not None]
    sql = re.sub(r"\$(\d+)", lambda found: f"${places.index(int(found[1])) + 1}" if int(found[1]) in places else "NULL", sql)
    return " ".join([sql, "\\bind", *(f"'{value}'" for value in parameters if value is not None)])


def for_psql(step: Step) -> list[str]:
    if step.protocol is Protocol.SIMPLE:
        lines = [" \\; ".join(map(render, step.statements)) + ";", *[render(step.copy_data), "\\."] * bool(step.copy_data)]
    else:
        send = "\\sendpipeline" if step.protocol is Protocol.PIPELINE else "\\g"
        lines = [f"{bound(sql)} {send}" for sql in step.statements]
        lines = ["\\startpipeline", *lines, "\\endpipeline"] if step.protocol is Protocol.PIPELINE else lines
    return [f"SET ROLE {step.role};", *lines, "RESET ROLE;"] if step.role else lines


def described(server: str, outcome: Outcome, other: Outcome) -> list[str]:
    answers = [
        f"{answer.tag} {list(answer.rows) or ''}".strip() if answer.sqlstate == SUCCESS else answer.sqlstate for answer in outcome.answers
    ]
    lines = [f"{server}: {'; '.join(answers)} {' / '.join(outcome.error.splitlines()[:2])}".strip()]
    own = Counter(outcome.state.rows + outcome.state.sequences) - Counter(other.state.rows + other.state.sequences)
    lines += [f"  only here: {' '.join(own.elements())}"] * bool(own)
    lines += [f"  shows a hidden row of {', '.join(sorted(outcome.leaked))}"] * bool(outcome.leaked)
    return lines + [f"  log: {entry}" for entry in outcome.log if outcome.log != other.log]


def queries_that_differ(expected: Outcome, got: Outcome) -> list[str]:
    if expected.sqlstate != got.sqlstate:
        return []
    tables = {row.partition("(")[0] for row in set(expected.state.rows) ^ set(got.state.rows)}
    sequences = {sequence.split()[0] for sequence in set(expected.state.sequences) ^ set(got.state.sequences)}
    queries = [f"SELECT x FROM ONLY {name} x ORDER BY 1;" for name in sorted(tables)]
    queries += [f"SELECT last_value, is_called FROM {name};" for name in sorted(sequences)]
    return queries + ["SELECT entry FROM log ORDER BY n;"] * (expected.log != got.log)


def reproduction(case: Case, settings: list[str], outcomes: list[Outcome], difference: Difference) -> str:
    """For an empty database. `outcomes` are PostgreSQL's."""
    early = [render(definition.sql) for definition in case.definitions if not definition.after_rows]
    late = [render(definition.sql).replace("SCHEMA app", "SCHEMA public") for definition in case.definitions if definition.after_rows]
    lines = [f"{sql};" for sql in (*early, *inserts(case.rows), *late)]
    for number, step in enumerate(case.steps[: difference.step], 1):
        sent = for_psql(step)
        recovery = [f"{sql};" for sql in outcomes[number].recovery] if number < difference.step else []
        lines += [*sent[:-1], *recovery, sent[-1]] if step.role else [*sent, *recovery]
    if difference.expected and difference.got:
        lines += queries_that_differ(difference.expected, difference.got)
    text = "\n".join(lines)
    header = [f"CREATE EXTENSION {name};" for name in EXTENSIONS if name in text]
    header += [f"CREATE ROLE {name};" for name in ROLES if re.search(rf"(TO|ROLE|,) {name}\b", text)]
    notes = [difference.message] if difference.message else []
    if difference.expected and difference.got:
        notes += described("PostgreSQL", difference.expected, difference.got) + described("ShardDB", difference.got, difference.expected)
    return "\n".join(
        [*(f"{sql};" for sql in settings if sql), *header, text, *(f"-- {line}" for note in notes for line in note.splitlines())]
    )
