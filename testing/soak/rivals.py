"""Actors with several sessions, each of which must heed what another has locked or changed: a parent, a sequence, a privilege."""

import time
from contextlib import suppress

from actor import Actor, Interrupted, Run, Session
from model import Finding

SCHEMA = [
    "CREATE TABLE IF NOT EXISTS parents (id int PRIMARY KEY) WITH (shards = 2)",
    "CREATE TABLE IF NOT EXISTS children (parent int REFERENCES parents)",
    "CREATE TABLE IF NOT EXISTS secrets ()",
    "CREATE SEQUENCE IF NOT EXISTS numbers",
    "DO $$ BEGIN CREATE ROLE guest; EXCEPTION WHEN duplicate_object THEN END $$",
]
FOREIGN_KEY_VIOLATION, INSUFFICIENT_PRIVILEGE = "23503", "42501"
# Long enough for a fault to come in between.
HOLD_SECONDS_MAX = 6
# More than all nodes take of a sequence between two calls of setval.
STRIDE = 1_000_000


class Rival(Actor):
    """Its other sessions are at nodes of their own choice."""

    rest_seconds = 1

    def __init__(self, run: Run, name: str) -> None:
        super().__init__(run, name)
        self.others = [Session(run, f"{name} {number}") for number in range(3)]

    def run(self) -> None:
        super().run()
        for session in self.others:
            session.close()


class Parent(Rival):
    """One session inserts a child, which only locks its parent, while another keeps trying to delete that."""

    parent = 0

    def step(self) -> None:
        self.parent += 1
        self.session.sql(f"INSERT INTO parents VALUES ({self.parent})")
        other, deadline = self.dice.choice(self.others), time.monotonic() + self.dice.uniform(0, HOLD_SECONDS_MAX)
        with suppress(Interrupted), self.session.transaction():
            self.session.sql(f"INSERT INTO children VALUES ({self.parent})")
            while time.monotonic() < deadline and not self.soak.ending.wait(0.1):
                with suppress(Interrupted):
                    other.sql(f"SET lock_timeout = '1s'; DELETE FROM parents WHERE id = {self.parent}", [FOREIGN_KEY_VIOLATION])
            self.session.sql("COMMIT")
        if orphans := other.sql("SELECT parent FROM children EXCEPT SELECT id FROM parents"):
            raise Finding(f"these children have no parent: {orphans}")
        self.soak.count("checks", "foreign keys")


class Numberer(Rival):
    """No value of a sequence comes twice, and none from below an acknowledged setval."""

    def __init__(self, run: Run, name: str) -> None:
        super().__init__(run, name)
        self.seen: set[int] = set()
        self.floor = self.last_set = 0

    def step(self) -> None:
        if self.chance(0.3):
            self.last_set += STRIDE
            self.session.sql(f"SELECT setval('numbers', {self.last_set})")
            self.floor = self.last_set
        for session in self.others:
            [(value,)] = session.sql("SELECT nextval('numbers')")
            if value in self.seen or value <= self.floor:
                raise Finding(f"nextval answers {value}, after setval to {self.floor} and {sorted(self.seen)[-5:]}")
            self.seen.add(value)
        [(last,)] = self.session.sql("SELECT last_value FROM numbers")
        if last < max(self.seen):
            raise Finding(f"last_value is {last}, but {max(self.seen)} was handed out")
        self.soak.count("checks", "sequences")


class Grantor(Rival):
    """Every session goes by the last GRANT or REVOKE that was acknowledged."""

    def step(self) -> None:
        grants = self.chance(0.5)
        self.session.sql("GRANT SELECT ON secrets TO guest" if grants else "REVOKE SELECT ON secrets FROM guest")
        for session in self.others:
            if self.may_read(session) != grants:
                raise Finding(f"a session does not heed {'GRANT' if grants else 'REVOKE'}")
        self.soak.count("checks", "grants")

    def may_read(self, session: Session) -> bool:
        try:
            session.sql("SET ROLE guest; SELECT FROM secrets", [INSUFFICIENT_PRIVILEGE])
        except Interrupted as error:
            if error.sqlstate != INSUFFICIENT_PRIVILEGE:
                raise
            return False
        return True
