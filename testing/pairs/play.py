"""One play: the first transaction runs up to a boundary, a fault strikes, the second one runs as far as it can, and the first goes on."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

import psycopg
from servers import Server, eventually

COMMITTED, RETRY, UNKNOWN = "committed", "retry", "unknown"
ENDINGS = {"40001": RETRY, "40P01": RETRY, "40003": UNKNOWN, "08006": UNKNOWN, "57P01": UNKNOWN, None: UNKNOWN}
# An election and a node's lease fit in.
FAULT_SECONDS = 7
# The fault lasts for so long after the first transaction has gone on.
OVERLAP_SECONDS = 0.2
WAITS = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"

Steps = Sequence[str]
Fault = Callable[[], AbstractContextManager[None]]


def read_sections() -> dict[str, list[str]]:
    sections: dict[str, list[str]] = {}
    for line in Path(__file__).with_name("operations.sql").read_text().splitlines():
        if line.startswith("["):
            section = sections.setdefault(line.strip("[]"), [])
        elif line and not line.startswith("--"):
            section.append(line)
    return sections


SECTIONS = read_sections()
OPERATIONS = [name for name in SECTIONS if name not in ("setup", "reset", "warm up", "state")]


def transaction(operation: str, who: int) -> Steps:
    first, *rest = (line.replace("$who", str(who)) for line in SECTIONS[operation])
    return [f"BEGIN; {first}", *rest, "COMMIT"]


@dataclass
class Transcript:
    answers: list[object] = field(default_factory=list)
    # One of the three above, or a SQLSTATE that says something about the data.
    ending: str = COMMITTED

    def run(self, connection: psycopg.Connection, steps: Steps) -> None:
        for text in (text for step in steps for text in step.split("; ")):
            if self.ending != COMMITTED:
                return
            try:
                cursor = connection.execute(text.encode())
                self.answers.append(cursor.fetchall() if cursor.description else None)
            except psycopg.Error as error:
                self.ending = ENDINGS.get(error.sqlstate, str(error.sqlstate))
                connection.close()


@dataclass
class Played:
    first: Transcript
    second: Transcript
    state: list[object]
    # The second had ended before the first went on.
    is_second_early: bool = field(compare=False)


def section(server: Server, name: str) -> list[object]:
    def attempt() -> Transcript | None:
        told = Transcript()
        with server.connect() as connection:
            told.run(connection, SECTIONS[name])
        assert told.ending in (COMMITTED, RETRY, UNKNOWN), f"{name} fails with {told.ending}"
        return told if told.ending == COMMITTED else None

    told = eventually(name, attempt)
    assert isinstance(told, Transcript)
    return told.answers


def play(servers: Sequence[Server], steps: Steps, others: Steps, boundary: int, fault: Fault | None = None) -> Played:
    """The first transaction runs on the first server, and the second on the last, which a fault must spare."""
    section(servers[-1], "reset")
    for server in servers:
        section(server, "warm up")
    first, second = Transcript(), Transcript()
    with ThreadPoolExecutor(2) as pool, servers[-1].connect() as other, servers[0].connect() as own:
        first.run(own, steps[:boundary])
        if fault:
            with fault():
                running, deadline = pool.submit(second.run, other, others), time.monotonic() + FAULT_SECONDS
                eventually("a deadline", lambda: running.done() or time.monotonic() > deadline)
                is_early, rest = running.done(), pool.submit(first.run, own, steps[boundary:])
                time.sleep(OVERLAP_SECONDS)
            rest.result()
        else:
            running = pool.submit(second.run, other, others)
            eventually("the end or a wait of the second", lambda: running.done() or servers[0].value(WAITS))
            is_early = running.done()
            first.run(own, steps[boundary:])
        running.result()
    states = [section(server, "state") for server in servers]
    assert all(state == states[0] for state in states), f"the nodes disagree: {states}"
    return Played(first, second, states[0], is_early)
