"""The same random transactions on PostgreSQL and on ShardDB give the same messages of `pgoutput`."""

import itertools
import os

import psycopg
import pytest
from pgoutput import until_now
from random_transactions import READINGS, SCHEMA, Statement, Statements
from servers import cluster

STORAGE_CHANGES = [
    "ALTER TABLE child SPLIT AT VALUES (10), (20)",
    "ALTER TABLE parent SET (shards = 3)",
    "ALTER TABLE twins SET (shards = 2)",
    "ALTER TABLE coded SPLIT AT VALUES (15)",
    "ALTER TABLE parted SET (shards = 2)",
    "ALTER TABLE parent SET (shards = 5)",
    "ALTER TABLE watched SPLIT AT VALUES (7)",
]


class Pair:
    def __init__(self, theirs, ours):
        self.theirs, self.ours, self.statements, self.xids = theirs, ours, {}, {}

    def run(self, text):
        """Whether it has succeeded, which both agree on."""

        def outcome(connection):
            try:
                connection.execute(text.encode())
            except psycopg.Error as error:
                return error
            return None

        theirs, ours = outcome(self.theirs), outcome(self.ours)
        # By class: of several rows that break different constraints, either may be found first.
        assert (theirs and theirs.sqlstate[:2]) == (ours and ours.sqlstate[:2]), f"{text}: {theirs} there, {ours} here"
        return ours is None

    def play(self, number, statements):
        """A message before each statement tells in the stream which changes are that statement's."""
        self.run("BEGIN")
        self.xids[str(number)] = self.ours.execute("SELECT txid_current()").fetchone()[0] % 2**32
        savepoints = 0
        for step in range(statements.randint(1, 8)):
            statement = self.statements[f"{number}.{step}"] = statements.statement()
            if savepoints == 0 and statement.text in ("ROLLBACK TO s", "RELEASE s"):
                continue
            savepoints += {"SAVEPOINT s": 1, "RELEASE s": -1}.get(statement.text, 0)
            self.run(f"SELECT pg_logical_emit_message(true, 'statement', '{number}.{step}')")
            # PostgreSQL gives a message the LSN of the next record, and may send a subtransaction's change first. This one it may.
            self.theirs.execute("SELECT pg_logical_emit_message(true, 'spacer', '')")
            # Most errors cost only their statement.
            is_guarded = not statement.text.endswith(" s") and statements.random() < 0.6
            if is_guarded:
                self.run("SAVEPOINT guard")
                self.run("RELEASE guard" if self.run(statement.text) else "ROLLBACK TO guard; RELEASE guard")
            elif not self.run(statement.text) and not (savepoints > 0 and self.run("ROLLBACK TO s")):
                break
        self.run("ROLLBACK" if statements.random() < 0.05 else "COMMIT")
        if statements.random() < 0.02:
            self.run(f"SELECT pg_logical_emit_message(false, 'alone', '{number}'::bytea)")

    def comparable(self, messages):
        """Each statement with its changes."""
        statement = Statement("")
        contents = (message.content for message in messages if message.content[:3] != ("M", 1, "spacer"))
        for is_change, group in itertools.groupby(contents, lambda content: content[0] in "IUDT"):
            run = list(group)
            if is_change:
                yield statement.text, run if statement.is_ordered else sorted(run, key=repr)
                continue
            for content in run:
                statement = self.statements[content[3]] if content[:3] == ("M", 1, "statement") else statement
                yield content


def check_positions(messages, xids):
    assert len({message.lsn for message in messages}) == len(messages)
    commits = [message.commit for message in messages if message.content[0] == "B"]
    assert commits == sorted(set(commits))
    begin, last = messages[0], 0
    for message in messages:
        if message.content[0] == "B":
            begin = message
        elif message.content[0] == "C":
            assert message.commit == begin.commit < message.lsn
        elif message.content[:2] != ("M", 0):
            assert last < message.lsn < begin.commit
        if message.content[:3] == ("M", 1, "statement"):
            assert begin.xid == xids[message.content[3].split(".")[0]]
        last = message.lsn


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_random_transactions_give_postgresqls_messages(postgresql, full, size):
    seed, count = int(os.environ.get("SHARDDB_FEED_SEED", size)), 5000 if full else 150
    statements = Statements(seed)
    with cluster(size) as nodes:
        for server in (postgresql, nodes[0]):
            server.sql(SCHEMA)
            for slot in range(len(READINGS)):
                server.sql(f"SELECT pg_create_logical_replication_slot('slot_{slot}', 'pgoutput')")
        with postgresql.connect() as theirs, nodes[-1].connect() as ours:
            theirs.execute("SET synchronous_commit = off")
            pair, storage_changes = Pair(theirs, ours), iter(STORAGE_CHANGES if size > 1 else [])
            for number in range(count):
                pair.play(number, statements)
                if number % (count // len(STORAGE_CHANGES)) == 5 and (change := next(storage_changes, None)):
                    nodes[0].sql(change)
        kinds: set[str] = set()
        for slot, publications in enumerate(READINGS):
            expected = until_now(postgresql, "postgres", f"slot_{slot}", publications)
            got = until_now(nodes[slot % size], "postgres", f"slot_{slot}", publications)
            for there, here in itertools.zip_longest(pair.comparable(expected), pair.comparable(got)):
                assert here == there, f"seed {seed}, {publications}"
            check_positions(got, pair.xids)
            kinds.update(message.content[0] for message in got)
            print(f"{publications}: {len(got)} equal messages, {postgresql.value('SHOW server_version')}")
            # Whoever resumes at a change gets its transaction again, with the same positions, also from another node.
            middle = next(message for message in got[len(got) // 2 :] if message.content[0] in "IUD")
            again = until_now(nodes[-1], "postgres", f"slot_{slot}", publications, middle.lsn)
            assert middle in again and again == got[-len(again) :]
        assert kinds == set("BCIUDTM")
