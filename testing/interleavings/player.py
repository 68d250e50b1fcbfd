"""Plays a schedule on one server. A step begins only when each earlier one has ended or waits for a lock."""

import os
import random
import select
import signal
import time
from dataclasses import dataclass, field

import psycopg
import schedules
from psycopg import pq
from schedules import Step

SCHEMA = "sharddb_interleavings"
# Between two looks at who waits.
POLL_SECONDS = 0.002
# What a woken session needs to run to its next wait.
HEAD_START_SECONDS = 0.02
# A step that neither ends nor waits for another session by then has hung.
PATIENCE_SECONDS = 60


@dataclass
class Played:
    # In the order in which they began: a step of a waiting session is put off.
    steps: list[Step] = field(default_factory=list)
    # By position in `steps`: a command tag or a SQLSTATE.
    answers: dict[int, str] = field(default_factory=dict)
    waited: set[int] = field(default_factory=set)
    # The sessions have waited for each other in a cycle, and the schedule was abandoned.
    has_cycle: bool = False
    state: list[tuple[object, ...]] = field(default_factory=list)

    def lines(self) -> list[str]:
        shown = [
            f"{step.session}> {step.sql} -> {'waits, ' * (at in self.waited)}{self.answers.get(at)}"
            for at, step in enumerate(self.steps)
        ]
        return [*shown, str(self.state)]


class Player:
    def __init__(self, url: str, settings: str) -> None:
        self.admin = psycopg.connect(url, autocommit=True)
        self.admin.execute(f"DROP SCHEMA IF EXISTS {SCHEMA} CASCADE; CREATE SCHEMA {SCHEMA}")
        self.sessions = [psycopg.connect(url, autocommit=True) for _ in range(schedules.SESSIONS_MAX)]
        for connection in [self.admin, *self.sessions]:
            connection.execute(f"SET search_path = {SCHEMA}; {settings}")
        self.session_of = {connection.info.backend_pid: at for at, connection in enumerate(self.sessions)}
        # The position of the step that each busy session runs.
        self.running: dict[int, int] = {}
        # Making the tables anew costs more than a schedule, so it is done only after DDL.
        self.has_changed_tables = True

    def close(self) -> None:
        for connection in self.sessions:
            connection.close()
        self.admin.execute(f"DROP SCHEMA {SCHEMA} CASCADE")
        self.admin.close()

    def play(self, steps: list[Step], dice: random.Random | None = None) -> Played:
        """With dice, waiting sessions wake in a random order. That takes a PostgreSQL whose processes are ours to signal."""
        self.admin.execute(schedules.TABLES if self.has_changed_tables else schedules.RESET)
        self.has_changed_tables = any(schedules.is_ddl(step) for step in steps)
        played, left = Played(), list(steps)
        while left or self.running:
            step = next((step for step in left if step.session not in self.running), None)
            if step is None:
                played.has_cycle = True
                self.abandon()
                return played
            left.remove(step)
            paused = dice.sample(list(self.running), len(self.running)) if dice and len(self.running) > 1 else []
            self.running[step.session] = len(played.steps)
            played.steps.append(step)
            self.send(step, paused)
            self.settle(played)
        played.state = self.admin.execute(schedules.STATE).fetchall()
        return played

    def send(self, step: Step, paused: list[int]) -> None:
        pids = [self.sessions[session].info.backend_pid for session in paused]
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            self.sessions[step.session].pgconn.send_query(step.sql.encode())
        finally:
            for pid in pids:
                time.sleep(HEAD_START_SECONDS)
                os.kill(pid, signal.SIGCONT)

    def settle(self, played: Played) -> None:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while self.running:
            sockets = [self.sessions[session].pgconn.socket for session in self.running]
            if select.select(sockets, [], [], POLL_SECONDS)[0]:
                self.take_answers(played)
            elif self.all_wait():
                played.waited.update(self.running.values())
                return
            elif time.monotonic() > deadline:
                raise TimeoutError("\n".join(["a step has hung:", *played.lines()]))

    def take_answers(self, played: Played) -> None:
        for session, at in list(self.running.items()):
            connection = self.sessions[session].pgconn
            connection.consume_input()
            if not connection.is_busy():
                played.answers[at] = answer_of(connection)
                del self.running[session]

    def all_wait(self) -> bool:
        """Locks of a transaction that has ended are on their way out, so a wait for one does not count."""
        pids = [self.sessions[session].info.backend_pid for session in self.running]
        found = self.admin.execute("SELECT " + ", ".join(f"pg_blocking_pids({pid})" for pid in pids)).fetchone()
        return all(any(self.is_open(pid) for pid in blockers) for blockers in found or [])

    def is_open(self, pid: int) -> bool:
        session = self.session_of.get(pid)
        return session is not None and self.sessions[session].pgconn.transaction_status != pq.TransactionStatus.IDLE

    def abandon(self) -> None:
        while self.running:
            for session in self.running:
                self.admin.execute(f"SELECT pg_cancel_backend({self.sessions[session].info.backend_pid})")
            self.settle(Played())
        for connection in self.sessions:
            # The first may meet a cancel request that came late.
            while connection.pgconn.exec_(b"ROLLBACK").status != pq.ExecStatus.COMMAND_OK:
                if connection.closed:
                    raise ConnectionError("a session was lost")


def answer_of(connection: pq.abc.PGconn) -> str:
    answer = b""
    while (result := connection.get_result()) is not None:
        answer = result.error_field(pq.DiagnosticField.SQLSTATE) or result.command_status or b""
    return answer.decode()
