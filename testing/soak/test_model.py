"""The model accepts the snapshots of a correct database, and no others."""

import time

import pytest
from model import EXPIRED, Finding, Key, Model, Outcome, Row, Snapshot, Value


class History:
    def __init__(self):
        self.model = Model()
        self.ledger = self.model.ledger("writer", lambda key: key[1] != "foreign")

    def commit(self, outcome=Outcome.COMMITTED, **changes):
        commit = self.ledger.propose({("t", key): value for key, value in changes.items()})
        if outcome:
            self.ledger.settle(commit, outcome)
        return commit

    def allows(self, earliest=None, latest=None, **values):
        found: dict[Key, Value] = {("t", key): value for key, value in values.items()}
        try:
            self.model.verify(
                "a read", Snapshot(["t"], found, earliest or time.monotonic(), latest or time.monotonic())
            )
        except Finding:
            return False
        return True


@pytest.fixture
def history():
    history = History()
    history.commit(x=1, y=1)
    return history


def test_a_lost_stale_stray_or_aborted_row_is_found(history):
    history.commit(x=2)
    history.commit(Outcome.ABORTED, y=3)
    assert history.allows(x=2, y=1)
    for wrong in [
        {"x": 2},
        {"x": 1, "y": 1},
        {"x": 2, "y": 3},
        {"x": 2, "y": 1, "z": 1},
        {"x": 2, "y": 1, "foreign": 1},
    ]:
        assert not history.allows(**wrong)


def test_a_read_beside_commits_sees_a_prefix_of_whole_ones(history):
    began = time.monotonic()
    history.commit(x=2, y=2)
    history.commit(z=3)
    ended = time.monotonic()
    history.commit(x=None)
    for right in [{"x": 1, "y": 1}, {"x": 2, "y": 2}, {"x": 2, "y": 2, "z": 3}]:
        assert history.allows(began, ended, **right)
    for wrong in [{}, {"x": 2, "y": 1}, {"x": 1, "y": 1, "z": 3}, {"y": 2, "z": 3}]:
        assert not history.allows(began, ended, **wrong)


def test_an_unknown_outcome_is_either_as_a_whole_and_stays_once_seen(history):
    history.commit(Outcome.UNKNOWN, x=2, y=None)
    history.commit(z=3)
    assert history.allows(x=1, y=1, z=3)
    assert not history.allows(x=2, y=1, z=3)
    assert history.allows(x=2, z=3)
    assert not history.allows(x=1, y=1, z=3)


def test_a_commit_that_was_seen_must_not_fail(history):
    commit = history.commit(None, x=2)
    assert history.allows(x=2, y=1)
    with pytest.raises(Finding):
        history.ledger.settle(commit, Outcome.ABORTED)


def test_only_an_expired_row_may_vanish(history):
    live, expired = (Row(1, 1, 1, "", at, "") for at in (None, EXPIRED))
    history.commit(x=live, y=expired)
    assert history.allows(x=live, y=expired) and history.allows(x=live)
    assert not history.allows(y=expired)
