"""What the database must hold, and whether a snapshot agrees with that. It knows no SQL and no server.

Every key is written by one actor, which commits one transaction after the other and records them in its ledger. So a right
snapshot shows a prefix of each ledger: at least the commits acknowledged before the read began, and none sent after it ended.

A commit of unknown outcome may take effect at any later time, but only as a whole, and stays once it was seen. Its keys are never
written again, so it cannot be confused with another.
"""

import threading
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from datetime import date
from enum import Enum
from typing import NamedTuple

EXPIRED = date(2000, 1, 1)
# Enough to see a pattern in a finding.
DIFFERENCES_SHOWN = 5


class Finding(Exception):
    """The database has done what a correct one does not."""


class Row(NamedTuple):
    a: int
    b: int
    u: int
    note: str
    at: date | None
    body: str


# A table, and a row's id or an object's name.
Key = tuple[str, int | str]
# None stands for a key that does not exist.
Value = Row | int | tuple[int, ...] | None


def is_expired(value: Value) -> bool:
    return isinstance(value, Row) and value.at == EXPIRED


def matches(expected: Value, found: Value) -> bool:
    return expected == found or (found is None and is_expired(expected))


def differences(keys: Collection[Key], expected: Mapping[Key, Value], found: Mapping[Key, Value]) -> str:
    shown = sorted(keys, key=str)[:DIFFERENCES_SHOWN]
    lines = [f"\n  {key}: expected {expected.get(key)!s:.150}, found {found.get(key)!s:.150}" for key in shown]
    return f"{len(keys)} keys differ{''.join(lines)}"


class Outcome(Enum):
    UNKNOWN = "unknown"
    COMMITTED = "committed"
    ABORTED = "aborted"


@dataclass
class Commit:
    before: dict[Key, Value]
    after: dict[Key, Value]
    sent: float
    answered: float = float("inf")
    outcome: Outcome = Outcome.UNKNOWN
    # The end of the first read that saw it while its outcome was unknown.
    seen: float = float("inf")


@dataclass(frozen=True)
class Snapshot:
    """All keys of some tables, as of one moment between two readings of `time.monotonic`."""

    tables: Collection[str]
    values: Mapping[Key, Value]
    earliest: float
    latest: float
    # A subscriber need not have a commit of unknown outcome just because the publisher has shown it.
    lags: bool = False


class Ledger:
    """The commits of one actor. That actor may read `values` and `in_doubt` without the lock, as it alone changes them."""

    def __init__(self, name: str, owns: Callable[[Key], bool]) -> None:
        self.name, self.owns = name, owns
        self.values: dict[Key, Value] = {}
        self.in_doubt: set[Key] = set()
        self._commits: list[Commit] = []
        self._lock = threading.Lock()

    def propose(self, changes: Mapping[Key, Value]) -> Commit:
        """To be called before the statement that commits is sent."""
        assert all(self.owns(key) and key not in self.in_doubt for key in changes)
        with self._lock:
            commit = Commit({key: self.values.get(key) for key in changes}, dict(changes), time.monotonic())
            self._commits.append(commit)
        return commit

    def settle(self, commit: Commit, outcome: Outcome) -> None:
        with self._lock:
            commit.answered, commit.outcome = time.monotonic(), outcome
            if outcome is Outcome.COMMITTED:
                self.values.update(commit.after)
            elif outcome is Outcome.UNKNOWN:
                self.in_doubt.update(commit.after)
            elif commit.seen < float("inf"):
                raise Finding(
                    f"{self.name} was told that a commit failed, but a reader saw it: {list(commit.after)[:9]}"
                )

    def verify(self, snapshot: Snapshot) -> float:
        """Finds the shortest prefix that explains a snapshot. Returns a time before which it has every acknowledged commit."""
        found = {key: value for key, value in snapshot.values.items() if self.owns(key)}
        with self._lock:
            first = sum(commit.answered < snapshot.earliest for commit in self._commits)
            replay = Replay(snapshot, found, self._values_before(first))
            for commit in self._commits[:first]:
                if commit.outcome is Outcome.UNKNOWN:
                    replay.apply_if_seen(commit)
            closest = replay.report()
            for commit in self._commits[first:]:
                if not replay.wrong:
                    return replay.accept(commit.sent)
                if commit.sent > snapshot.latest:
                    break
                if commit.outcome is Outcome.COMMITTED:
                    replay.apply(commit)
                elif commit.outcome is Outcome.UNKNOWN:
                    replay.apply_if_seen(commit)
                if len(replay.wrong) < closest[0]:
                    closest = replay.report()
            if replay.wrong:
                raise Finding(f"no state of {self.name} explains it; in the closest, {closest[1]}")
            return replay.accept(snapshot.latest)

    def _values_before(self, position: int) -> dict[Key, Value]:
        values = dict(self.values)
        for commit in reversed(self._commits[position:]):
            if commit.outcome is Outcome.COMMITTED:
                values.update(commit.before)
        return values


class Replay:
    """Steps through one ledger's commits, and keeps the keys on which it differs from a snapshot."""

    def __init__(self, snapshot: Snapshot, found: dict[Key, Value], values: dict[Key, Value]) -> None:
        self._snapshot, self._found, self._values = snapshot, found, values
        self._seen: list[Commit] = []
        self.wrong = set(self._mismatches(dict.fromkeys(found) | values))

    def _mismatches(self, values: Mapping[Key, Value]) -> list[Key]:
        tables, found = self._snapshot.tables, self._found
        return [key for key, value in values.items() if key[0] in tables and not matches(value, found.get(key))]

    def apply(self, commit: Commit) -> None:
        self._values.update(commit.after)
        self.wrong.difference_update(commit.after)
        self.wrong.update(self._mismatches(commit.after))

    def apply_if_seen(self, commit: Commit) -> None:
        was_seen = commit.seen < self._snapshot.earliest and not self._snapshot.lags
        if was_seen or (self._mismatches(commit.before) and not self._mismatches(commit.after)):
            self.apply(commit)
            self._seen.append(commit)

    def report(self) -> tuple[int, str]:
        return len(self.wrong), differences(self.wrong, self._values, self._found)

    def accept(self, complete_until: float) -> float:
        for commit in self._seen:
            commit.seen = min(commit.seen, self._snapshot.latest)
        return min(complete_until, self._snapshot.latest)


class Model:
    def __init__(self) -> None:
        self._ledgers: list[Ledger] = []

    def ledger(self, name: str, owns: Callable[[Key], bool]) -> Ledger:
        self._ledgers.append(Ledger(name, owns))
        return self._ledgers[-1]

    def verify(self, what: str, snapshot: Snapshot) -> float:
        """Raises a finding, or returns a time before which the snapshot has every acknowledged commit."""
        try:
            if strays := [key for key in snapshot.values if not any(ledger.owns(key) for ledger in self._ledgers)]:
                raise Finding(differences(strays, {}, snapshot.values))
            return min(ledger.verify(snapshot) for ledger in self._ledgers)
        except Finding as finding:
            raise Finding(f"{what}: {finding}") from None
