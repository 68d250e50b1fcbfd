"""The actors that read the rows back while the run goes on: from tables, indexes and columns, from restores, and at subscribers."""

import time
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from functools import partial

import tables
from actor import DATABASE, Actor, Run, Session
from audit import Audit
from model import Key, Snapshot, Value
from servers import Server
from tables import DEFINITION, EXTRA_COLUMNS, JOURNAL, LOADS, OBJECTS, PUBLISHED, SHARED, TABLES


class Auditor(Actor):
    rest_seconds = 2

    def step(self) -> None:
        self.session.sql("SET lock_timeout = '1s'")
        chosen = PUBLISHED if self.chance(0.3) else [self.dice.choice(list(TABLES)), SHARED, JOURNAL]
        Audit(self.soak, self.session).check([*chosen, OBJECTS])


@dataclass
class Backup:
    as_of: datetime
    began: float
    ended: float


class Archivist(Actor):
    """Extends a chain of backups, and restores it to the time of a backup or to one between two."""

    rest_seconds = 3

    def __init__(self, run: Run) -> None:
        super().__init__(run, "archivist", "postgres")
        self.location = run.folder / "backups"
        self.chain: list[Backup] = []
        self.restores = 0

    def step(self) -> None:
        self.back_up(full=self.chance(0.1))
        if self.chance(0.25 if self.soak.counts("checks")["restores"] else 1):
            last = self.dice.randrange(len(self.chain))
            self.restore(self.chain[max(0, last - 1)], self.chain[last])

    def back_up(self, full: bool = False) -> None:
        began = time.monotonic()
        [(_, _, as_of, _, kind)] = self.session.sql(
            f"BACKUP DATABASE {DATABASE} TO '{self.location}'{' WITH (full)' * full}"
        )
        self.chain = [*(self.chain if kind == "incremental" else []), Backup(as_of, began, time.monotonic())]
        self.soak.count("backups", kind)

    def restore(self, first: Backup, last: Backup) -> None:
        self.restores += 1
        name = f"restored_{self.restores}"
        # A full backup whose answer was lost may have ended the chain, and then times before it cannot be restored.
        listed = self.session.sql(f"SHOW BACKUPS IN '{self.location}'")
        is_whole = not any(row[1] == "full" and first.as_of < row[4] <= last.as_of for row in listed)
        at = last.as_of - (last.as_of - first.as_of) * self.dice.choice([0, self.dice.random()]) * is_whole
        self.session.sql(f"RESTORE DATABASE {DATABASE} AS {name} FROM '{self.location}' AS OF SYSTEM TIME '{at}'")
        earliest = last.began if at == last.as_of else first.began
        with closing(Session(self.soak, self.name, name)) as session:
            audit = Audit(self.soak, session)
            self.soak.retry(
                f"a read of {name}", lambda: audit.check([*PUBLISHED, OBJECTS, LOADS], (earliest, last.ended))
            )
        self.soak.count("checks", "restores")
        self.session.sql(f"DROP DATABASE {name} WITH (FORCE)")


class Subscriber(Actor):
    """A database of PostgreSQL that subscribes to some tables. It may lag, but must always be in a state that the publisher had."""

    rest_seconds = 1.5

    def __init__(self, run: Run, number: int, postgresql: Server, chosen: list[str]) -> None:
        super().__init__(run, f"subscriber_{number}")
        self.session = Session(run, self.name, self.name, postgresql.port)
        self.tables, self.complete_until = chosen, 0.0
        postgresql.sql(f"CREATE DATABASE {self.name}")
        extra = "".join(f", ADD {column} int" for column in EXTRA_COLUMNS)
        for table in TABLES:
            self.session.sql(f"CREATE TABLE {table} {DEFINITION}; ALTER TABLE {table} {extra[2:]}")
        self.session.sql(f"CREATE TABLE {SHARED} {tables.SHARED_DEFINITION}")
        self.session.sql(f"CREATE TABLE {JOURNAL} {tables.JOURNAL_DEFINITION}")

    def subscribe(self, publisher: Session) -> None:
        publish = f"CREATE PUBLICATION {self.name} FOR TABLE {', '.join(self.tables)}"
        self.soak.retry("a publication", lambda: publisher.sql(f"DROP PUBLICATION IF EXISTS {self.name}; {publish}"))
        slot = f"SELECT pg_create_logical_replication_slot('{self.name}', 'pgoutput')"
        exists = f"SELECT FROM pg_replication_slots WHERE slot_name = '{self.name}'"
        self.soak.retry("a slot", lambda: publisher.sql(exists) or publisher.sql(slot))
        members = self.dice.sample(self.soak.cluster.members, self.soak.cluster.size)
        hosts, ports = ",".join("127.0.0.1" for _ in members), ",".join(str(member.port) for member in members)
        source = f"host={hosts} port={ports} dbname={DATABASE} user=postgres"
        text = (
            f"CREATE SUBSCRIPTION {self.name} CONNECTION '{source}' PUBLICATION {self.name} WITH (create_slot = false)"
        )
        self.soak.retry("a subscription", lambda: self.session.sql(text))

    def is_stranded(self) -> bool:
        """Whether the connection broke while PostgreSQL dropped the slot of a table's first copy. It then asks for that slot for ever."""
        log = "pg_read_file(current_setting('data_directory') || '/../log')"
        line = "concat('could not drop replication slot \"pg_', srsubid, '_sync_', srrelid, '_')"
        return bool(self.session.sql(f"SELECT FROM pg_subscription_rel WHERE srsubstate = 'f' AND strpos({log}, {line}) > 0"))

    def subscribe_again(self) -> None:
        for change in ["DISABLE", "SET (slot_name = NONE)"]:
            self.soak.retry("a stopped subscription", partial(self.session.sql, f"ALTER SUBSCRIPTION {self.name} {change}"))
        for text in [f"DROP SUBSCRIPTION IF EXISTS {self.name}", f"TRUNCATE {', '.join(self.tables)}"]:
            self.soak.retry("an empty subscriber", partial(self.session.sql, text))
        drop = f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '{self.name}'"
        with closing(Session(self.soak, self.name)) as publisher:
            self.soak.retry("no slot", partial(publisher.sql, drop))
            self.subscribe(publisher)
        self.soak.count("events", "subscribe again")

    def step(self) -> None:
        self.read()

    def read(self) -> dict[Key, Value] | None:
        """Its rows, once it has copied all tables."""
        if self.session.sql("SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r'"):
            if self.is_stranded():
                self.subscribe_again()
            return None
        # In PostgreSQL an older snapshot sees nothing of a table that was truncated since, so the locks come first.
        begin = f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL lock_timeout = 300; LOCK {', '.join(self.tables)} IN ACCESS SHARE MODE"
        with self.session.transaction(begin):
            values = tables.read(self.session, self.tables)
        snapshot = Snapshot(self.tables, values, self.complete_until, time.monotonic(), lags=True)
        self.complete_until = self.soak.model.verify("the subscriber's tables", snapshot)
        self.soak.count("checks", "subscribers")
        return values
