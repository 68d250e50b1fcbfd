"""What all actors share: the state of a run, a session that records its statements, and which errors are a correct database's."""

import random
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

import psycopg
from model import Finding, Key, Ledger, Model, Outcome, Value
from nodes import Cluster
from servers import PATIENCE_SECONDS

DATABASE = "soak"
# After these the transaction has certainly not committed.
REFUSALS = {
    "40001": "serialization_failure",
    "40P01": "deadlock_detected",
    "55P03": "lock_not_available",
    "57014": "query_canceled",
}
# After these it may have, as after a connection that broke.
INTERRUPTIONS = {
    "40003": "statement_completion_unknown",
    "08006": "connection_failure",
    "57P01": "admin_shutdown",
    "57P03": "cannot_connect_now",
}
# Allowed only while the test has damaged a file.
DATA_CORRUPTED = "XX001"
# Time for the next fault to come and go, unless that is a repair.
OPEN_SECONDS_MAX = 12

Answer = TypeVar("Answer")


class Interrupted(Exception):
    """A statement has failed in a way that a correct database may."""

    def __init__(self, message: str, outcome: Outcome, sqlstate: str | None = None) -> None:
        super().__init__(message)
        self.outcome, self.sqlstate = outcome, sqlstate


class Abandoned(Exception):
    """Another actor has a finding, so there is no use in waiting."""


class Run:
    """One seed's cluster, model, counts and findings."""

    def __init__(self, seed: int, folder: Path, cluster: Cluster, faults: Sequence[str]) -> None:
        self.seed, self.folder, self.cluster, self.model = seed, folder, cluster, Model()
        self.findings: list[str] = []
        self.ending = threading.Event()
        self.faults, self.faults_begun = faults, 0
        # The table of each actor that keeps a transaction open. Faults and writers are drawn to these.
        self.open_tables: dict[str, str] = {}
        # The statement of each session that waits for an answer, and when it was sent.
        self.unanswered: dict[Session, tuple[float, str]] = {}
        self._counts: Counter[tuple[str, str]] = Counter()
        self._lock = threading.Lock()
        self._history = (folder / "history.log").open("w", buffering=1)

    def count(self, group: str, what: str, times: int = 1) -> None:
        with self._lock:
            self._counts[group, what] += times

    def counts(self, group: str) -> Counter[str]:
        with self._lock:
            return Counter({what: count for (of, what), count in self._counts.items() if of == group})

    def contested(self) -> list[str]:
        return sorted(self.open_tables.copy().values())

    def record(self, actor: str, text: str) -> None:
        now = time.time()
        with self._lock:
            # After a finding, actors are not waited for.
            if not self._history.closed:
                self._history.write(
                    f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 1000):03} {actor} {text}\n"
                )

    @contextmanager
    def reporting(self, actor: str) -> Iterator[None]:
        """Whatever goes wrong inside is a finding, and ends the run."""
        try:
            yield
        except Abandoned:
            pass
        except Exception as error:  # noqa: BLE001
            text = str(error) if isinstance(error, Finding) else traceback.format_exc()
            self.findings.append(f"{actor}: {text}")
            self.record(actor, f"FINDING {text}")
            self.ending.set()

    def until(self, what: str, attempt: Callable[[], Answer]) -> Answer:
        """The first true answer. Errors that faults cause count as none."""
        deadline, obstacle = time.monotonic() + PATIENCE_SECONDS, ""
        while not self.findings:
            try:
                if answer := attempt():
                    return answer
            except Interrupted as error:
                obstacle = f"; the last error was {error}"
            if time.monotonic() > deadline:
                raise Finding(f"this did not come in {PATIENCE_SECONDS} s: {what}{obstacle}")
            time.sleep(0.3)
        raise Abandoned

    def retry(self, what: str, action: Callable[[], object]) -> None:
        self.until(what, lambda: [action()])

    def close(self) -> None:
        with self._lock:
            self._history.close()


class Session:
    """A connection to a random node, which is made anew after it has broken."""

    def __init__(self, run: Run, name: str, database: str = DATABASE, port: int | None = None) -> None:
        self._run, self._name, self._database, self._port = run, name, database, port
        self._dice = random.Random(f"{run.seed} session {name}")
        self._connection: psycopg.Connection | None = None
        self._node = ""

    def __str__(self) -> str:
        return f"{self._name} at {self._node}"

    @contextmanager
    def _statement(self, text: str, refusals: Collection[str]) -> Iterator[psycopg.Connection]:
        began, result = time.monotonic(), "ok"
        try:
            self._run.unanswered[self] = began, text
            yield self._connect()
        except psycopg.Error as error:
            result = f"{error.sqlstate} {' '.join(str(error).split()):.300}"
            raise self._judge(error, refusals, f"{result}, from {text:.300}") from None
        finally:
            self._run.unanswered.pop(self, None)
            self._run.record(self._name, f"{self._node} {time.monotonic() - began:.3f}s {text:.500} => {result}")

    def _connect(self) -> psycopg.Connection:
        if self._connection is None or self._connection.closed:
            member = self._dice.choice(self._run.cluster.members)
            self._node = "postgresql" if self._port else member.folder.name
            url = f"postgresql://postgres@127.0.0.1:{self._port or member.port}/{self._database}"
            self._connection = psycopg.connect(url, autocommit=True, prepare_threshold=None, connect_timeout=10)
        return self._connection

    def _judge(self, error: psycopg.Error, refusals: Collection[str], text: str) -> Exception:
        state = error.sqlstate
        self._run.count("errors", state or "disconnected")
        if state in REFUSALS or state in refusals:
            return Interrupted(text, Outcome.ABORTED, state)
        is_disconnected = state is None and isinstance(error, psycopg.OperationalError)
        if is_disconnected or state in INTERRUPTIONS or (state == DATA_CORRUPTED and self._run.cluster.is_damaged):
            self.close()
            return Interrupted(text, Outcome.UNKNOWN)
        return Finding(f"unexpected error {text}")

    def sql(self, text: str, refusals: Collection[str] = ()) -> list[Any]:
        """The rows of the first statement. `refusals` are further SQLSTATEs with which it may fail."""
        with self._statement(text, refusals) as connection:
            cursor = connection.execute(text.encode())
            return cursor.fetchall() if cursor.description is not None else []

    def copy(self, table: str, rows: Iterable[Sequence[object]]) -> None:
        text = f"COPY {table} FROM STDIN"
        with self._statement(text, ()) as connection, connection.cursor().copy(text.encode()) as copy:
            for row in rows:
                copy.write_row(row)

    @contextmanager
    def transaction(self, begin: str = "BEGIN") -> Iterator[None]:
        """Rolls back unless the block has committed."""
        try:
            self.sql(begin)
            yield
        finally:
            if self._connection and self._connection.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
                self.sql("ROLLBACK")

    @contextmanager
    def cancelled_after(self, seconds: float) -> Iterator[None]:
        self.sql("SELECT")
        timer = threading.Timer(seconds, self._cancel, [self._connect()])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()

    def _cancel(self, connection: psycopg.Connection) -> None:
        try:
            connection.cancel_safe(timeout=5)
        except psycopg.Error as error:
            self._run.record(self._name, f"the cancel request failed: {error}")

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None


class Actor(threading.Thread):
    """Takes one step after the other until the run ends. Its choices follow from the seed and its name."""

    # The mean time between two steps.
    rest_seconds: float

    def __init__(self, run: Run, name: str, database: str = DATABASE) -> None:
        super().__init__(name=name, daemon=True)
        self.soak, self.session = run, Session(run, name, database)
        self.dice = random.Random(f"{run.seed} {name}")

    def run(self) -> None:
        with self.soak.reporting(self.name):
            while not self.soak.ending.wait(self.dice.uniform(0, 2 * self.rest_seconds)):
                try:
                    self.step()
                except Interrupted:
                    self.soak.ending.wait(0.1)
                # Or all sessions would end up at the node that has run longest.
                if self.chance(0.05):
                    self.session.close()
        self.session.close()

    def step(self) -> None:
        raise NotImplementedError

    def chance(self, probability: float) -> bool:
        return self.dice.random() < probability

    def pick(self, weights: Mapping[Answer, float]) -> Answer:
        return self.dice.choices(list(weights), list(weights.values()))[0]

    def outlast_a_fault(self, table: str) -> None:
        """Waits, as a client with an open transaction on a table may, until the next fault is over."""
        self.soak.open_tables[self.name] = table
        fault, deadline = self.soak.faults_begun + 1, time.monotonic() + OPEN_SECONDS_MAX * bool(self.soak.faults)
        while (
            self.soak.counts("faults").total() < fault
            and time.monotonic() < deadline
            and not self.soak.ending.wait(0.1)
        ):
            pass
        # Time for the others to find the new leaders.
        self.soak.ending.wait(self.dice.uniform(0, 3))
        del self.soak.open_tables[self.name]

    @contextmanager
    def committing(self, ledger: Ledger, changes: Mapping[Key, Value], group: str) -> Iterator[None]:
        """Surrounds the statement that commits these changes."""
        commit, outcome = ledger.propose(changes), Outcome.UNKNOWN
        try:
            yield
            outcome = Outcome.COMMITTED
        except Interrupted as error:
            outcome = error.outcome
            raise
        finally:
            ledger.settle(commit, outcome)
            self.soak.count(group, outcome.value)
