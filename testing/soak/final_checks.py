"""What must hold once the actors have stopped and every fault is undone."""

import tables
from actor import DATABASE, Run, Session
from audit import Audit, require_equal
from model import Finding, Key, Value
from readers import Archivist, Subscriber
from tables import EXPIRING, LOADS, OBJECTS, PUBLISHED


class FinalChecks:
    def __init__(self, run: Run, archivist: Archivist, subscribers: list[Subscriber]) -> None:
        self.run, self.archivist, self.subscribers = run, archivist, subscribers
        self.session = Session(run, "final")

    def check(self) -> None:
        run = self.run
        run.until("a healthy cluster at the end", run.cluster.is_healthy)
        run.retry("locks on all tables and rows", self.lock_everything)
        run.until("the expiry of all expired rows", self.has_expired)
        audit = Audit(run, self.session)
        run.retry("a read of the schema", lambda: audit.check([OBJECTS, LOADS]))
        values = run.until("a read of all tables", lambda: audit.check(PUBLISHED))
        for subscriber in self.subscribers:
            self.await_subscriber(subscriber, values)
        archivist = self.archivist
        run.retry("the last backup", archivist.back_up)
        run.retry("the last restore", lambda: archivist.restore(archivist.chain[-1], archivist.chain[-1]))
        run.until("a comparison of all replicas", self.compare_replicas)
        run.retry("the list of events", self.check_events)
        self.run_check_command()
        self.session.close()

    def lock_everything(self) -> None:
        """No lock or intent has outlived its transaction."""
        with self.session.transaction("BEGIN; SET LOCAL lock_timeout = '5s'"):
            for table in PUBLISHED:
                self.session.sql(f"SELECT id FROM {table} FOR UPDATE")
                self.session.sql(f"LOCK {table}")

    def has_expired(self) -> bool:
        return not any(self.session.sql(f"SELECT FROM {table} WHERE at < now() LIMIT 1") for table in EXPIRING)

    def await_subscriber(self, subscriber: Subscriber, values: dict[Key, Value]) -> None:
        values = {key: value for key, value in values.items() if key[0] in subscriber.tables}
        try:
            self.run.until(f"all rows at {subscriber.name}", lambda: subscriber.read() == values)
        except Finding as finding:
            require_equal(str(finding), values, tables.read(subscriber.session, subscriber.tables))
            raise

    def compare_replicas(self) -> bool:
        rows = self.session.sql(
            "SELECT shard_id, node_id, agrees FROM sharddb.replica_checksums WHERE role <> 'learner'"
        )
        if differing := [row[:2] for row in rows if row[2] is False]:
            raise Finding(f"these replicas, by shard and node, differ from their leaders: {differing}")
        is_complete = bool(rows) and all(row[2] for row in rows)
        self.run.count("checks", "replicas", is_complete)
        return is_complete

    def check_events(self) -> None:
        """Counts what the cluster has done, and refuses a repair for which the test gave no cause."""
        events = dict(self.session.sql("SELECT what, count(*) FROM sharddb.events WHERE outcome = 'done' GROUP BY 1"))
        for what, count in events.items():
            self.run.count("events", what, count)
        faults = self.run.counts("faults")
        if events.get("rebuild volume", 0) > faults["damage"] + faults["lose-disk"]:
            raise Finding(f"{events['rebuild volume']} volumes were rebuilt after these faults: {dict(faults)}")

    def run_check_command(self) -> None:
        done = self.run.cluster.members[0].run("check", "--database", DATABASE)
        if done.returncode != 0:
            raise Finding(f"sharddb check ended with status {done.returncode}: {done.stdout}{done.stderr}")
        self.run.count("checks", "sharddb check")
